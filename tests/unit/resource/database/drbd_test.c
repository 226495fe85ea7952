/* What is read of DRBD, what is done next, and what the kernel is told of the other copy. */
#include "resource/database/drbd/drbd.h"

#include "base/text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static struct drbd_state state_of(const char *text)
{
        struct drbd_state s;

        drbd_state_read(text, &s);
        return s;
}

static void test_state_is_read(void **state)
{
        /* 8.4 */
        struct drbd_state s = state_of(
                "exists resource name:shop role:Primary suspended:no write-ordering:flush\n"
                "exists connection name:shop peer-node-id:0 conn-name:peer connection:Connected role:Secondary "
                "congested:no\n"
                "exists device name:shop volume:0 minor:0 disk:UpToDate size:130996 read:0 written:4\n"
                "exists peer-device name:shop peer-node-id:0 conn-name:peer volume:0 replication:SyncSource "
                "peer-disk:Inconsistent resync-suspended:no received:0 sent:4 out-of-sync:1024 pending:0 unacked:0\n"
                "exists -\n");
        assert_true(s.known && s.primary && !s.frozen && !s.peer_primary);
        assert_int_equal(s.link, DRBD_LINKED);
        assert_int_equal(s.disk, DRBD_UP_TO_DATE);
        assert_int_equal(s.peer_disk, DRBD_INCONSISTENT);
        assert_int_equal(s.missing, 1024 * 1024);

        s = state_of("exists resource name:shop role:Primary suspended:no-data,fencing\n"
                     "exists connection name:shop connection:Connecting role:Unknown\n"
                     "exists device name:shop volume:0 minor:0 disk:Consistent\n"
                     "exists peer-device name:shop replication:Off peer-disk:DUnknown\n");
        assert_true(s.frozen);
        assert_int_equal(s.link, DRBD_SEEKING);
        assert_int_equal(s.disk, DRBD_CONSISTENT);
        assert_int_equal(s.peer_disk, DRBD_UNSEEN);

        /* no connection is told of when it has given up */
        s = state_of("exists resource name:shop role:Secondary suspended:no\n"
                     "exists device name:shop volume:0 minor:0 disk:Diskless\nexists -\n");
        assert_int_equal(s.link, DRBD_ALONE);
        assert_int_equal(s.disk, DRBD_NO_DISK);
        assert_false(state_of("exists -\n").known);
        assert_false(state_of("").known);
}

/* Lines in the form of DRBD 9.2 and its programs, as their own tests have them. */
static void test_state_is_read_of_drbd_9(void **state)
{
        struct drbd_state s = state_of(
                "exists resource name:shop role:Secondary suspended:no force-io-failures:no write-ordering:flush "
                "may_promote:no promotion_score:10101\n"
                "exists connection name:shop peer-node-id:1 conn-name:beta connection:Connected role:Primary "
                "congested:no ap-in-flight:0 rs-in-flight:20\n"
                "exists device name:shop volume:0 minor:0 backing_dev:/dev/vg0/shop disk:UpToDate client:no open:no "
                "quorum:yes size:1048576 read:10 written:15 al-writes:1 bm-writes:0 upper-pending:0 lower-pending:0 "
                "al-suspended:no blocked:no\n"
                "exists peer-device name:shop peer-node-id:1 conn-name:beta volume:0 replication:Established "
                "peer-disk:UpToDate peer-client:no resync-suspended:no received:5 sent:10 out-of-sync:0 pending:0 "
                "unacked:0\n"
                "exists path name:shop peer-node-id:1 conn-name:beta local:ipv4:10.0.0.1:7789 peer:ipv4:10.0.0.2:7789 "
                "established:yes\n"
                "exists -\n");
        assert_true(s.known && !s.primary && s.peer_primary && !s.frozen && !s.busy);
        assert_true(s.link == DRBD_LINKED && s.disk == DRBD_UP_TO_DATE && s.peer_disk == DRBD_UP_TO_DATE);

        s = state_of(
                "exists resource name:shop role:Primary suspended:fencing,quorum force-io-failures:no "
                "write-ordering:flush may_promote:no promotion_score:10101\n"
                "exists connection name:shop peer-node-id:1 conn-name:beta connection:Connecting role:Unknown\n"
                "exists device name:shop volume:0 minor:0 backing_dev:/dev/vg0/shop disk:UpToDate client:no "
                "open:yes quorum:yes size:1048576 read:10 written:15 al-writes:1 bm-writes:0 upper-pending:2 "
                "lower-pending:1 al-suspended:no blocked:no\n"
                "exists peer-device name:shop peer-node-id:1 conn-name:beta volume:0 replication:Off "
                "peer-disk:DUnknown peer-client:no resync-suspended:no received:0 sent:0 out-of-sync:2500\n");
        assert_true(s.primary && s.frozen && s.busy && s.link == DRBD_SEEKING && s.peer_disk == DRBD_UNSEEN);
        assert_int_equal(s.missing, 2500 * 1024);

        /* told to stand alone, it has the other one all the same */
        s = state_of(
                "exists resource name:shop role:Secondary suspended:no\n"
                "exists connection name:shop peer-node-id:1 conn-name:beta connection:StandAlone role:Unknown\n"
                "exists device name:shop volume:0 minor:0 backing_dev:none disk:Diskless client:no open:no "
                "quorum:yes\n");
        assert_true(s.link == DRBD_ALONE && s.disk == DRBD_NO_DISK);
        uint64_t g[DRBD_GENERATIONS];
        assert_true(
                drbd_generations_read("8B1C8B5A2A9B1C3E:0000000000000000:5F1C8B5A2A9B1C3E:0000000000000000:"
                                      "1:1:0:0:0:0:0:1:0:0:0:1\n",
                                      g));
        assert_true(g[0] == 0x8B1C8B5A2A9B1C3E && g[2] == 0x5F1C8B5A2A9B1C3E);
}

static void test_state_is_read_of_the_kernel(void **state)
{
        static const char text[] =
                "version: 8.4.11 (api:1/proto:86-101)\nsrcversion: 059B1B470318F053F5077D5 \n"
                " 0: cs:Unconfigured\n"
                " 1: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----\n"
                "    ns:0 nr:12 dw:12 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:2048\n"
                "\t[===>....] sync'ed: 21.1% (2048/4096)K\n"
                "10: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----\n"
                "    ns:0 nr:12 dw:12 dr:0 al:0 bm:0 lo:3 pe:0 ua:0 ap:4 ep:1 wo:f oos:0\n";
        struct drbd_state s;

        drbd_state_read_kernel(text, 0, &s);
        assert_false(s.known);
        drbd_state_read_kernel(text, 1, &s);
        assert_true(s.known && !s.primary && s.peer_primary && !s.frozen && s.link == DRBD_LINKED);
        assert_true(s.disk == DRBD_INCONSISTENT && s.peer_disk == DRBD_UP_TO_DATE &&
                    s.missing == 2048 * 1024 && !s.busy);
        drbd_state_read_kernel(text, 10, &s);
        assert_true(s.primary && s.frozen && s.busy && s.link == DRBD_SEEKING && s.peer_disk == DRBD_UNSEEN);
        drbd_state_read_kernel(
                " 0: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   s-----\n    ns:0 oos:4\n", 0,
                &s);
        assert_true(s.frozen && s.link == DRBD_ALONE && s.missing == 4096);
        drbd_state_read_kernel(text, 2, &s);
        assert_false(s.known);
}

static void test_generations_are_read(void **state)
{
        uint64_t g[DRBD_GENERATIONS];

        assert_true(drbd_generations_read(
                "F1C4D0B9A3E2C451:0000000000000000:1111111111111111:2222222222222222:1:1:1:1:0:0:0\n", g));
        assert_true(g[0] == 0xF1C4D0B9A3E2C450 && g[1] == 0 && g[3] == 0x2222222222222222);
        assert_true(drbd_generations_read(
                "0000000000000004:0000000000000000:0000000000000000:0000000000000000:0:0:0:0:0:0:0\n", g));
        assert_int_equal(g[0], DRBD_JUST_MADE);
        assert_false(drbd_generations_read("No valid meta data found", g));
        assert_false(drbd_generations_read("F1C4D0B9A3E2C451:0000", g));
}

#define ON       .known = true
#define GOOD     ON, .disk = DRBD_UP_TO_DATE
#define TOGETHER GOOD, .link = DRBD_LINKED, .peer_disk = DRBD_UP_TO_DATE
#define APART    GOOD, .link = DRBD_SEEKING, .peer_disk = DRBD_UNSEEN
#define LEADS    .goal = DATA_LEAD
#define FOLLOWS  .goal = DATA_FOLLOW

static void test_plans(void **state)
{
        static const struct {
                struct drbd_state s;
                struct drbd_wish w;
                enum drbd_deed deed;
        } rows[] = {
                {{0}, {FOLLOWS}, DRBD_UP},
                {{0}, {.goal = DATA_DOWN}, DRBD_REST},
                /* K2: who was away comes back when that is noted, for DRBD would let the owner go on at once */
                {{0}, {FOLLOWS, .counted = true}, DRBD_UP_ALONE},
                {{ON, .disk = DRBD_CONSISTENT}, {FOLLOWS, .counted = true}, DRBD_WAIT},
                {{ON, .disk = DRBD_OUTDATED}, {FOLLOWS, .counted = true}, DRBD_WAIT},
                {{ON, .disk = DRBD_CONSISTENT}, {FOLLOWS}, DRBD_CONNECT},
                {{GOOD, .link = DRBD_ALONE}, {FOLLOWS, .counted = true}, DRBD_CONNECT},
                /* a planned move: nobody leads, both are in step */
                {{TOGETHER}, {LEADS}, DRBD_PRIMARY},
                {{TOGETHER, .peer_primary = true}, {LEADS}, DRBD_WAIT},
                /* taking over from a machine of which DRBD has not heard yet that it is gone */
                {{TOGETHER, .peer_primary = true}, {LEADS, .alone = true}, DRBD_CUT},
                {{GOOD, .link = DRBD_ALONE}, {LEADS, .alone = true}, DRBD_PRIMARY},
                {{APART}, {LEADS, .alone = true}, DRBD_PRIMARY},
                /* K4: the other copy counts, so nothing begins without it */
                {{APART}, {LEADS}, DRBD_WAIT},
                {{GOOD, .link = DRBD_ALONE}, {LEADS}, DRBD_CONNECT},
                /* what is not whole is never written */
                {{ON, .disk = DRBD_INCONSISTENT}, {LEADS, .alone = true}, DRBD_WAIT},
                {{ON, .disk = DRBD_INCONSISTENT}, {LEADS, .alone = true, .chosen = true}, DRBD_WAIT},
                {{ON, .disk = DRBD_OUTDATED}, {LEADS, .alone = true}, DRBD_WAIT},
                {{ON, .disk = DRBD_NO_DISK}, {LEADS, .alone = true, .chosen = true}, DRBD_WAIT},
                {{ON, .disk = DRBD_COMING}, {LEADS, .alone = true}, DRBD_WAIT},
                /* but by a person's order, or the first time */
                {{ON, .disk = DRBD_OUTDATED}, {LEADS, .alone = true, .chosen = true}, DRBD_PRIMARY_CHOSEN},
                {{ON, .disk = DRBD_INCONSISTENT, .fresh = true},
                 {LEADS, .alone = true, .chosen = true},
                 DRBD_PRIMARY_CHOSEN},
                /* a forced promotion never coincides with a handshake */
                {{ON, .disk = DRBD_INCONSISTENT, .fresh = true, .link = DRBD_SEEKING},
                 {LEADS, .alone = true, .chosen = true},
                 DRBD_CUT},
                {{ON, .disk = DRBD_OUTDATED, .link = DRBD_SEEKING},
                 {LEADS, .alone = true, .chosen = true},
                 DRBD_CUT},
                {{ON, .disk = DRBD_INCONSISTENT, .fresh = true, .link = DRBD_LINKED},
                 {LEADS, .alone = true, .chosen = true},
                 DRBD_PRIMARY_CHOSEN},
                /* the primary */
                {{TOGETHER, .primary = true}, {LEADS}, DRBD_REST},
                {{TOGETHER, .primary = true}, {LEADS, .alone = true}, DRBD_REST},
                {{TOGETHER, .primary = true}, {LEADS, .alone = true, .dropped = true}, DRBD_CUT},
                {{GOOD, .link = DRBD_ALONE, .primary = true}, {LEADS, .alone = true}, DRBD_CONNECT},
                {{APART, .primary = true, .frozen = true}, {LEADS}, DRBD_WAIT},
                {{APART, .primary = true, .frozen = true}, {LEADS, .alone = true}, DRBD_WAIT},
                {{APART, .primary = true, .frozen = true},
                 {LEADS, .alone = true, .unasked = true},
                 DRBD_RESUME},
                {{APART, .primary = true, .frozen = true}, {LEADS, .lost = true}, DRBD_DETACH},
                {{APART, .primary = true, .frozen = true, .busy = true}, {LEADS, .lost = true}, DRBD_WAIT},
                {{ON, .disk = DRBD_NO_DISK, .link = DRBD_SEEKING, .primary = true, .frozen = true},
                 {LEADS, .lost = true},
                 DRBD_RESUME},
                {{ON, .detaching = true, .primary = true, .frozen = true}, {LEADS, .lost = true}, DRBD_WAIT},
                {{ON, .detaching = true, .primary = true, .frozen = true}, {FOLLOWS}, DRBD_WAIT},
                {{ON, .detaching = true, .primary = true, .frozen = true},
                 {FOLLOWS, .detach_overdue = true},
                 DRBD_RESUME},
                /* the others */
                {{TOGETHER, .primary = true}, {FOLLOWS}, DRBD_SECONDARY},
                {{APART, .primary = true, .frozen = true}, {FOLLOWS}, DRBD_DETACH},
                {{APART, .primary = true, .frozen = true, .busy = true}, {FOLLOWS}, DRBD_WAIT},
                {{ON, .disk = DRBD_NO_DISK}, {FOLLOWS}, DRBD_DOWN},
                {{GOOD, .link = DRBD_ALONE}, {FOLLOWS}, DRBD_CONNECT},
                {{GOOD, .link = DRBD_ALONE}, {FOLLOWS, .yields = true}, DRBD_YIELD},
                {{TOGETHER}, {FOLLOWS}, DRBD_REST},
                {{APART}, {FOLLOWS}, DRBD_REST},
                {{TOGETHER, .primary = true}, {.goal = DATA_DOWN}, DRBD_SECONDARY},
                {{TOGETHER}, {.goal = DATA_DOWN}, DRBD_DOWN},
        };

        for (size_t i = 0; i < COUNT(rows); i++) {
                struct drbd_plan p = drbd_plan(&rows[i].s, &rows[i].w);
                if (p.deed != rows[i].deed)
                        fail_msg("row %zu: %d, not %d", i, p.deed, rows[i].deed);
                assert_true((p.deed == DRBD_WAIT) == (p.why != NULL));
        }
}

/* K2: the other copy does not count when the document says so, in an epoch of ours, and never else. */
static void test_kernel_is_told_what_the_document_says(void **state)
{
        const struct drbd_state apart = {APART, .primary = true, .frozen = true},
                                back = {TOGETHER, .primary = true};
        const struct drbd_wish alone = {LEADS, .alone = true}, waits = {LEADS},
                               follows = {FOLLOWS, .alone = true};

        assert_int_equal(drbd_answer(&apart, &alone, true), DRBD_COUNTS_NOT);
        assert_int_equal(drbd_answer(&apart, &waits, true), DRBD_NOT_YET);
        assert_int_equal(drbd_answer(&apart, &alone, false), DRBD_NOT_KNOWN);
        assert_int_equal(drbd_answer(&apart, &follows, true), DRBD_NOT_KNOWN);
        assert_int_equal(drbd_answer(&back, &alone, true), DRBD_NOT_KNOWN);
}

static void test_room_for_what_only_one_has(void **state)
{
        struct drbd_volume v;

        assert_true(
                drbd_volume_read("  WARNING: a device is slow.\n  vg0/files/1073741824/3221225472/\n", &v));
        assert_string_equal(v.group, "vg0");
        assert_string_equal(v.name, "files");
        assert_string_equal(v.pool, "");
        assert_true(drbd_volume_room(&v, 0) > v.size); /* it never fills */
        v.spare = 300 << 20;
        assert_int_equal(drbd_volume_room(&v, 50 << 20), drbd_volume_least(&v, 50 << 20));
        assert_int_equal(drbd_volume_room(&v, 100 << 20), 0);
        assert_true(drbd_volume_read("  vg0/thin/1073741824/0/pool\n", &v));
        assert_string_equal(v.pool, "pool");
        assert_false(drbd_volume_read("  Volume group \"x\" not found\n", &v));
        assert_false(drbd_volume_read("", &v));
}

/* What keep.c asks of the loop: here nothing is run. */
int data_job_start(struct data *d, const char *name, char *const argv[], char *const environment[])
{
        return -ENOSYS;
}

void data_text(struct data *d, const char *format, ...)
{
}

void data_event(struct data *d, const char *format, ...)
{
}

uint64_t data_now_ms(void)
{
        return 0;
}

#define NUMBER   "f1c4d0b9a3e2c450"
#define SNAPSHOT "vg0/shop.haven-7.1-20261224-040000"

/* What is remembered when a job has ended, of a snapshot that was begun. */
static void end_job(const char *name, const char *said, struct data_memory *ret_memory)
{
        static struct data d;
        struct drbd_keep k = {0};
        char path[] = "/tmp/haven-drbd-XXXXXX";
        int fd = mkstemp(path);

        assert_true(fd != -1);
        close(fd);
        d = (struct data){.memory = {.note = NUMBER "?" SNAPSHOT}, .job = {.name = name}};
        text_copy(d.settings.memory, sizeof(d.settings.memory), path);
        text_copy(d.job.said, sizeof(d.job.said), said);
        assert_false(drbd_is_kept(&d.memory));
        drbd_keep_take(&d, &k, 0);
        assert_int_equal(data_memory_load(&d.settings, ret_memory), 0);
        drbd_keep_again(&d);
        assert_string_equal(d.memory.note, NUMBER);
        assert_false(drbd_is_kept(&d.memory));
        unlink(path);
}

static void test_what_is_kept_is_remembered(void **state)
{
        struct data_memory m;

        end_job("lvcreate", "", &m);
        assert_string_equal(m.note, NUMBER " " SNAPSHOT);
        assert_true(drbd_is_kept(&m));
        /* haven was replaced while it was made */
        end_job("lvs of it", "  WARNING: a device is slow.\n  shop.haven-7.1-20261224-040000/shop\n", &m);
        assert_string_equal(m.note, NUMBER " " SNAPSHOT);
        end_job("lvs of it", "  WARNING: a device is slow.\n", &m); /* there is none */
        assert_string_equal(m.note, NUMBER);
        end_job("lvs of it", "  shop.haven-7.1-20261224-040000/\n", &m);
        assert_string_equal(m.note, NUMBER);
}

/* Whoever could not be asked has not said that there is none. */
static void test_a_snapshot_that_cannot_be_looked_for_is_not_given_up(void **state)
{
        static struct data d = {.memory = {.note = NUMBER "?" SNAPSHOT},
                                .job = {.name = "lvs of it", .status = 5 << 8, .said = "a lock is held"},
                                .talk = -1};
        struct drbd_keep k = {0};

        drbd_keep_take(&d, &k, 0);
        assert_string_equal(d.memory.note, NUMBER "?" SNAPSHOT);
        assert_true(k.told);
        assert_true(k.next > data_now_ms()); /* it is asked again, and not at once */
}

static void test_a_disk_without_snapshots_is_overwritten_only_on_request(void **state)
{
        static struct data d = {.settings = {.disk = "/dev/no-such-disk", .keep = true}, .talk = -1};
        struct drbd_keep k = {0};

        assert_int_equal(drbd_keep(&d, &k, false), DATA_FAILED);
        assert_true(k.told);
        assert_int_equal(drbd_keep(&d, &k, true), DATA_DONE);
        d.settings.keep = false;
        assert_int_equal(drbd_keep(&d, &k, false), DATA_DONE);
}

static const struct drbd_file good_file = {.version = 8,
                                           .host = "web1.example.org",
                                           .device = "/dev/drbd0",
                                           .program = "/usr/libexec/haven/haven-drbd",
                                           .socket = "/var/lib/haven-data/files.shop/ask",
                                           .peer = 1,
                                           .secret = "0123abcd"};

static struct data_settings settings(void)
{
        struct data_settings s = {.resource = "shop", .disk = "/dev/vg0/shop", .port = 7789};

        s.node[0] = (struct data_node){.name = "web1", .address = "10.0.0.1"};
        s.node[1] = (struct data_node){.name = "web2", .address = "fd00::2"};
        return s;
}

/* What DRBD's own programs would do by the file: those of 8.4 and of 9 are both in drbd-utils. */
static void order_of(const char *version, const char *file, char *said, size_t size)
{
        char command[512];

        snprintf(
                command, sizeof(command),
                "DRBD_DRIVER_VERSION_OVERRIDE=%s __DRBD_NODE__=web1.example.org drbdadm -c %s -d up shop 2>&1",
                version, file);
        FILE *from = popen(command, "r");
        assert_non_null(from);
        size_t n = fread(said, 1, size - 1, from);
        said[n] = '\0';
        if (pclose(from) != 0)
                fail_msg("%s: %s", version, said);
}

static void test_file_is_taken_by_both_versions(void **state)
{
        static const char *const versions[] = {"8.4.11", "9.2.14"};
        struct data_settings s = settings();
        char text[DRBD_FILE_MAX], said[8192], path[] = "/tmp/haven-drbd-XXXXXX";

        if (system("command -v drbdadm >/dev/null") != 0)
                skip();
        text_copy(s.node[1].address, sizeof(s.node[1].address), "10.0.0.2");
        int fd = mkstemp(path);
        assert_true(fd != -1);
        for (size_t i = 0; i < COUNT(versions); i++) {
                struct drbd_file f = good_file;
                f.version = (unsigned)(versions[i][0] - '0');
                size_t n = drbd_file_write(&s, &f, text);
                FILE *to = fopen(path, "w");
                assert_non_null(to);
                fprintf(to, "global { usage-count no; disable-ip-verification; }\n%.*s", (int)n, text);
                fclose(to);
                order_of(versions[i], path, said, sizeof(said));
                if (!strstr(said, "--fencing=resource-and-stonith") || !strstr(said, "/dev/vg0/shop") ||
                    !strstr(said, "10.0.0.2:7789"))
                        fail_msg("%s: %s", versions[i], said);
        }
        close(fd);
        unlink(path);
}

static void test_file(void **state)
{
        struct data_settings s = settings();
        struct drbd_file f = good_file;
        char text[DRBD_FILE_MAX], device[DATA_PATH], disk[DATA_PATH];

        size_t n = drbd_file_write(&s, &f, text);
        assert_true(n > 0 && n == strlen(text));
        assert_non_null(strstr(text, "resource shop {\n"));
        assert_non_null(strstr(text, "    disk \"/dev/vg0/shop\";\n"));
        assert_non_null(strstr(text, "disk {\n        fencing resource-and-stonith;\n"));
        assert_non_null(strstr(text, "fence-peer \"/usr/libexec/haven/haven-drbd fence-peer "
                                     "/var/lib/haven-data/files.shop/ask\";\n"));
        assert_non_null(strstr(text, "on web1.example.org {\n        address 10.0.0.1:7789;\n"));
        assert_non_null(strstr(text, "on web2 {\n        address ipv6 [fd00::2]:7789;\n"));
        assert_null(strstr(text, "node-id"));

        assert_true(drbd_file_read(text, device, disk));
        assert_string_equal(device, "/dev/drbd0");
        assert_string_equal(disk, "/dev/vg0/shop");
        assert_false(drbd_file_read("resource shop {\n    device /dev/drbd0;\n}\n", device, disk));
        assert_false(drbd_file_read("", device, disk));

        f.version = 9;
        drbd_file_write(&s, &f, text);
        assert_non_null(strstr(text, "auto-promote no;"));
        assert_non_null(strstr(text, "node-id 1;"));

        text_copy(s.disk, sizeof(s.disk), "/dev/a\"; handlers { x \"reboot");
        assert_int_equal(drbd_file_write(&s, &f, text), 0);
        text_copy(s.disk, sizeof(s.disk), "/dev/vg0/shop");
        f.socket = "/var/lib/my haven/ask; reboot";
        assert_int_equal(drbd_file_write(&s, &f, text), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_state_is_read),
                cmocka_unit_test(test_state_is_read_of_drbd_9),
                cmocka_unit_test(test_state_is_read_of_the_kernel),
                cmocka_unit_test(test_generations_are_read),
                cmocka_unit_test(test_plans),
                cmocka_unit_test(test_kernel_is_told_what_the_document_says),
                cmocka_unit_test(test_room_for_what_only_one_has),
                cmocka_unit_test(test_what_is_kept_is_remembered),
                cmocka_unit_test(test_a_disk_without_snapshots_is_overwritten_only_on_request),
                cmocka_unit_test(test_a_snapshot_that_cannot_be_looked_for_is_not_given_up),
                cmocka_unit_test(test_file_is_taken_by_both_versions),
                cmocka_unit_test(test_file),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
