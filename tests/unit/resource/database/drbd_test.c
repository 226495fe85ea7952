/* What is read of DRBD, what is done next, and what the kernel is told of the other copy. */
#include "database/drbd/drbd.h"

#include "base/path.h"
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

        drbd_state_parse_events(text, &s);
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
        assert_true(s.exists && s.primary && !s.io_suspended && !s.peer_primary);
        assert_int_equal(s.connection, DRBD_CONNECTED);
        assert_int_equal(s.disk, DRBD_DISK_UP_TO_DATE);
        assert_int_equal(s.peer_disk, DRBD_DISK_INCONSISTENT);
        assert_int_equal(s.out_of_sync_bytes, 1024 * 1024);

        s = state_of("exists resource name:shop role:Primary suspended:no-data,fencing\n"
                     "exists connection name:shop connection:Connecting role:Unknown\n"
                     "exists device name:shop volume:0 minor:0 disk:Consistent\n"
                     "exists peer-device name:shop replication:Off peer-disk:DUnknown\n");
        assert_true(s.io_suspended);
        assert_int_equal(s.connection, DRBD_CONNECTING);
        assert_int_equal(s.disk, DRBD_DISK_CONSISTENT);
        assert_int_equal(s.peer_disk, DRBD_DISK_UNKNOWN);

        /* no connection is told of when it has given up */
        s = state_of("exists resource name:shop role:Secondary suspended:no\n"
                     "exists device name:shop volume:0 minor:0 disk:Diskless\nexists -\n");
        assert_int_equal(s.connection, DRBD_STANDALONE);
        assert_int_equal(s.disk, DRBD_DISK_DETACHED);
        assert_false(state_of("exists -\n").exists);
        assert_false(state_of("").exists);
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
        assert_true(s.exists && !s.primary && s.peer_primary && !s.io_suspended && !s.io_pending);
        assert_true(s.connection == DRBD_CONNECTED && s.disk == DRBD_DISK_UP_TO_DATE &&
                    s.peer_disk == DRBD_DISK_UP_TO_DATE);

        s = state_of(
                "exists resource name:shop role:Primary suspended:fencing,quorum force-io-failures:no "
                "write-ordering:flush may_promote:no promotion_score:10101\n"
                "exists connection name:shop peer-node-id:1 conn-name:beta connection:Connecting role:Unknown\n"
                "exists device name:shop volume:0 minor:0 backing_dev:/dev/vg0/shop disk:UpToDate client:no "
                "open:yes quorum:yes size:1048576 read:10 written:15 al-writes:1 bm-writes:0 upper-pending:2 "
                "lower-pending:1 al-suspended:no blocked:no\n"
                "exists peer-device name:shop peer-node-id:1 conn-name:beta volume:0 replication:Off "
                "peer-disk:DUnknown peer-client:no resync-suspended:no received:0 sent:0 out-of-sync:2500\n");
        assert_true(s.primary && s.io_suspended && s.io_pending && s.connection == DRBD_CONNECTING &&
                    s.peer_disk == DRBD_DISK_UNKNOWN);
        assert_int_equal(s.out_of_sync_bytes, 2500 * 1024);

        /* told to stand alone, it has the other one all the same */
        s = state_of(
                "exists resource name:shop role:Secondary suspended:no\n"
                "exists connection name:shop peer-node-id:1 conn-name:beta connection:StandAlone role:Unknown\n"
                "exists device name:shop volume:0 minor:0 backing_dev:none disk:Diskless client:no open:no "
                "quorum:yes\n");
        assert_true(s.connection == DRBD_STANDALONE && s.disk == DRBD_DISK_DETACHED);
        uint64_t g[DRBD_GENERATION_COUNT];
        assert_true(
                drbd_generations_parse("8B1C8B5A2A9B1C3E:0000000000000000:5F1C8B5A2A9B1C3E:0000000000000000:"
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

        drbd_state_parse_proc(text, 0, &s);
        assert_false(s.exists);
        drbd_state_parse_proc(text, 1, &s);
        assert_true(s.exists && !s.primary && s.peer_primary && !s.io_suspended &&
                    s.connection == DRBD_CONNECTED);
        assert_true(s.disk == DRBD_DISK_INCONSISTENT && s.peer_disk == DRBD_DISK_UP_TO_DATE &&
                    s.out_of_sync_bytes == 2048 * 1024 && !s.io_pending);
        drbd_state_parse_proc(text, 10, &s);
        assert_true(s.primary && s.io_suspended && s.io_pending && s.connection == DRBD_CONNECTING &&
                    s.peer_disk == DRBD_DISK_UNKNOWN);
        drbd_state_parse_proc(
                " 0: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   s-----\n    ns:0 oos:4\n", 0,
                &s);
        assert_true(s.io_suspended && s.connection == DRBD_STANDALONE && s.out_of_sync_bytes == 4096);
        drbd_state_parse_proc(text, 2, &s);
        assert_false(s.exists);
}

static void test_generations_are_read(void **state)
{
        uint64_t g[DRBD_GENERATION_COUNT];

        assert_true(drbd_generations_parse(
                "F1C4D0B9A3E2C451:0000000000000000:1111111111111111:2222222222222222:1:1:1:1:0:0:0\n", g));
        assert_true(g[0] == 0xF1C4D0B9A3E2C450 && g[1] == 0 && g[3] == 0x2222222222222222);
        assert_true(drbd_generations_parse(
                "0000000000000004:0000000000000000:0000000000000000:0000000000000000:0:0:0:0:0:0:0\n", g));
        assert_int_equal(g[0], DRBD_GENERATION_JUST_CREATED);
        assert_false(drbd_generations_parse("No valid meta data found", g));
        assert_false(drbd_generations_parse("F1C4D0B9A3E2C451:0000", g));
}

#define ON       .exists = true
#define GOOD     ON, .disk = DRBD_DISK_UP_TO_DATE
#define TOGETHER GOOD, .connection = DRBD_CONNECTED, .peer_disk = DRBD_DISK_UP_TO_DATE
#define APART    GOOD, .connection = DRBD_CONNECTING, .peer_disk = DRBD_DISK_UNKNOWN
#define LEADS    .goal = DATA_GOAL_PRIMARY
#define FOLLOWS  .goal = DATA_GOAL_REPLICA

static const struct {
        struct drbd_state s;
        struct drbd_desired_state w;
        enum drbd_action deed;
} plan_cases[] = {
        {{0}, {FOLLOWS}, DRBD_ACTION_UP},
        {{0}, {.goal = DATA_GOAL_DOWN}, DRBD_ACTION_NONE},
        /* K18: no role connects a disk that might have gone back in time. */
        {{0}, {FOLLOWS, .holds_connection = true}, DRBD_ACTION_UP_STANDALONE},
        {{0}, {LEADS, .holds_connection = true}, DRBD_ACTION_UP_STANDALONE},
        {{GOOD}, {FOLLOWS, .holds_connection = true}, DRBD_ACTION_NONE},
        {{GOOD}, {LEADS, .holds_connection = true}, DRBD_ACTION_WAIT},
        {{GOOD}, {LEADS, .holds_connection = true, .peer_removed = true}, DRBD_ACTION_PROMOTE},
        {{GOOD, .primary = true}, {LEADS, .holds_connection = true, .peer_removed = true}, DRBD_ACTION_NONE},
        {{TOGETHER}, {FOLLOWS, .holds_connection = true}, DRBD_ACTION_NONE},
        {{TOGETHER}, {FOLLOWS, .must_reset = true}, DRBD_ACTION_DOWN},
        {{APART, .primary = true},
         {LEADS, .resync_peer = true, .peer_removed = true},
         DRBD_ACTION_DISCONNECT},
        {{GOOD, .primary = true},
         {LEADS, .resync_peer = true, .peer_removed = true},
         DRBD_ACTION_INVALIDATE_PEER},
        /* K17: a slow replica is disconnected only after it has left the set. */
        {{TOGETHER, .primary = true}, {LEADS, .peer_slow = true}, DRBD_ACTION_NONE},
        {{TOGETHER, .primary = true},
         {LEADS, .peer_slow = true, .peer_removed = true},
         DRBD_ACTION_DISCONNECT},
        /* K2: who was away comes back when that is noted, for DRBD would let the owner go on at once */
        {{0}, {FOLLOWS, .stay_disconnected = true}, DRBD_ACTION_UP_STANDALONE},
        {{GOOD, .connection = DRBD_CONNECTING}, {FOLLOWS, .stay_disconnected = true}, DRBD_ACTION_DISCONNECT},
        {{GOOD, .connection = DRBD_STANDALONE}, {FOLLOWS, .stay_disconnected = true}, DRBD_ACTION_WAIT},
        {{0}, {FOLLOWS, .in_sync_set = true}, DRBD_ACTION_UP_STANDALONE},
        {{ON, .disk = DRBD_DISK_CONSISTENT}, {FOLLOWS, .in_sync_set = true}, DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_OUTDATED}, {FOLLOWS, .in_sync_set = true}, DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_CONSISTENT}, {FOLLOWS}, DRBD_ACTION_CONNECT},
        {{GOOD, .connection = DRBD_STANDALONE}, {FOLLOWS, .in_sync_set = true}, DRBD_ACTION_CONNECT},
        /* a planned move: nobody leads, both are in step */
        {{TOGETHER}, {LEADS}, DRBD_ACTION_PROMOTE},
        {{TOGETHER, .peer_primary = true}, {LEADS}, DRBD_ACTION_WAIT},
        /* taking over from a machine of which DRBD has not heard yet that it is gone */
        {{TOGETHER, .peer_primary = true}, {LEADS, .peer_removed = true}, DRBD_ACTION_DISCONNECT},
        {{GOOD, .connection = DRBD_STANDALONE}, {LEADS, .peer_removed = true}, DRBD_ACTION_PROMOTE},
        {{APART}, {LEADS, .peer_removed = true}, DRBD_ACTION_PROMOTE},
        /* K4: the other copy counts, so nothing begins without it */
        {{APART}, {LEADS}, DRBD_ACTION_WAIT},
        {{GOOD, .connection = DRBD_STANDALONE}, {LEADS}, DRBD_ACTION_CONNECT},
        /* what is not whole is never written */
        {{ON, .disk = DRBD_DISK_INCONSISTENT}, {LEADS, .peer_removed = true}, DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_INCONSISTENT},
         {LEADS, .peer_removed = true, .force_primary = true},
         DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_OUTDATED}, {LEADS, .peer_removed = true}, DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_DETACHED},
         {LEADS, .peer_removed = true, .force_primary = true},
         DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_ATTACHING}, {LEADS, .peer_removed = true}, DRBD_ACTION_WAIT},
        /* but by a person's order, or the first time */
        {{ON, .disk = DRBD_DISK_OUTDATED},
         {LEADS, .peer_removed = true, .force_primary = true},
         DRBD_ACTION_FORCE_PROMOTE},
        {{ON, .disk = DRBD_DISK_INCONSISTENT, .never_synced = true},
         {LEADS, .peer_removed = true, .force_primary = true},
         DRBD_ACTION_FORCE_PROMOTE},
        /* a forced promotion never coincides with a handshake */
        {{ON, .disk = DRBD_DISK_INCONSISTENT, .never_synced = true, .connection = DRBD_CONNECTING},
         {LEADS, .peer_removed = true, .force_primary = true},
         DRBD_ACTION_DISCONNECT},
        {{ON, .disk = DRBD_DISK_OUTDATED, .connection = DRBD_CONNECTING},
         {LEADS, .peer_removed = true, .force_primary = true},
         DRBD_ACTION_DISCONNECT},
        {{ON, .disk = DRBD_DISK_INCONSISTENT, .never_synced = true, .connection = DRBD_CONNECTED},
         {LEADS, .peer_removed = true, .force_primary = true},
         DRBD_ACTION_FORCE_PROMOTE},
        /* the primary */
        {{TOGETHER, .primary = true}, {LEADS}, DRBD_ACTION_NONE},
        {{TOGETHER, .primary = true}, {LEADS, .peer_removed = true}, DRBD_ACTION_NONE},
        {{TOGETHER, .primary = true},
         {LEADS, .peer_removed = true, .peer_unreachable = true},
         DRBD_ACTION_DISCONNECT},
        {{GOOD, .connection = DRBD_STANDALONE, .primary = true},
         {LEADS, .peer_removed = true},
         DRBD_ACTION_CONNECT},
        {{APART, .primary = true, .io_suspended = true}, {LEADS}, DRBD_ACTION_WAIT},
        {{APART, .primary = true, .io_suspended = true}, {LEADS, .peer_removed = true}, DRBD_ACTION_WAIT},
        {{APART, .primary = true, .io_suspended = true},
         {LEADS, .peer_removed = true, .no_fence_request = true},
         DRBD_ACTION_RESUME_IO},
        {{APART, .primary = true, .io_suspended = true},
         {LEADS, .may_fail_writes = true},
         DRBD_ACTION_DETACH},
        {{APART, .primary = true, .io_suspended = true, .io_pending = true},
         {LEADS, .may_fail_writes = true},
         DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_DETACHED, .connection = DRBD_CONNECTING, .primary = true,
          .io_suspended = true},
         {LEADS, .may_fail_writes = true},
         DRBD_ACTION_RESUME_IO},
        {{ON, .detaching = true, .primary = true, .io_suspended = true},
         {LEADS, .may_fail_writes = true},
         DRBD_ACTION_WAIT},
        {{ON, .detaching = true, .primary = true, .io_suspended = true}, {FOLLOWS}, DRBD_ACTION_WAIT},
        {{ON, .detaching = true, .primary = true, .io_suspended = true},
         {FOLLOWS, .detach_overdue = true},
         DRBD_ACTION_RESUME_IO},
        /* the others */
        {{TOGETHER, .primary = true}, {FOLLOWS}, DRBD_ACTION_DEMOTE},
        {{APART, .primary = true, .io_suspended = true}, {FOLLOWS}, DRBD_ACTION_DETACH},
        {{APART, .primary = true, .io_suspended = true, .io_pending = true}, {FOLLOWS}, DRBD_ACTION_WAIT},
        {{ON, .disk = DRBD_DISK_DETACHED}, {FOLLOWS}, DRBD_ACTION_DOWN},
        {{GOOD, .connection = DRBD_STANDALONE}, {FOLLOWS}, DRBD_ACTION_CONNECT},
        {{GOOD, .connection = DRBD_STANDALONE},
         {FOLLOWS, .discard_local_writes = true},
         DRBD_ACTION_DISCARD_MY_DATA},
        {{TOGETHER}, {FOLLOWS}, DRBD_ACTION_NONE},
        {{APART}, {FOLLOWS}, DRBD_ACTION_NONE},
        {{TOGETHER, .primary = true}, {.goal = DATA_GOAL_DOWN}, DRBD_ACTION_DEMOTE},
        {{TOGETHER}, {.goal = DATA_GOAL_DOWN}, DRBD_ACTION_DOWN},
};

static void test_plans(void **state)
{
        for (size_t i = 0; i < ARRAY_SIZE(plan_cases); i++) {
                struct drbd_plan p = drbd_plan_next_action(&plan_cases[i].s, &plan_cases[i].w);
                if (p.action != plan_cases[i].deed)
                        fail_msg("row %zu: %d, not %d", i, p.action, plan_cases[i].deed);
                assert_true((p.action == DRBD_ACTION_WAIT) == (p.wait_reason != nullptr));
        }
}

/* K2: the other copy does not count when the document says so, in an epoch of ours, and never else. */
static void test_fence_handler_follows_the_cluster_state(void **state)
{
        const struct drbd_state apart = {APART, .primary = true, .io_suspended = true},
                                back = {TOGETHER, .primary = true};
        const struct drbd_desired_state alone = {LEADS, .peer_removed = true}, waits = {LEADS},
                                        follows = {FOLLOWS, .peer_removed = true};

        assert_int_equal(drbd_choose_fence_reply(&apart, &alone, true), DRBD_FENCE_PEER_OUTDATED);
        assert_int_equal(drbd_choose_fence_reply(&apart, &waits, true), DRBD_FENCE_PENDING);
        assert_int_equal(drbd_choose_fence_reply(&apart, &alone, false), DRBD_FENCE_PEER_UNKNOWN);
        assert_int_equal(drbd_choose_fence_reply(&apart, &follows, true), DRBD_FENCE_PEER_UNKNOWN);
        assert_int_equal(drbd_choose_fence_reply(&back, &alone, true), DRBD_FENCE_PEER_UNKNOWN);
}

static void test_snapshot_has_room_for_diverged_data(void **state)
{
        struct drbd_volume v;

        assert_true(
                drbd_volume_parse("  WARNING: a device is slow.\n  vg0/files/1073741824/3221225472/\n", &v));
        assert_string_equal(v.group, "vg0");
        assert_string_equal(v.name, "files");
        assert_string_equal(v.pool, "");
        assert_true(drbd_snapshot_size(&v, 0) > v.size); /* it never fills */
        v.group_free_bytes = 300 << 20;
        assert_int_equal(drbd_snapshot_size(&v, 50 << 20), drbd_snapshot_min_size(&v, 50 << 20));
        assert_int_equal(drbd_snapshot_size(&v, 100 << 20), 0);
        assert_true(drbd_volume_parse("  vg0/thin/1073741824/0/pool\n", &v));
        assert_string_equal(v.pool, "pool");
        assert_false(drbd_volume_parse("  Volume group \"x\" not found\n", &v));
        assert_false(drbd_volume_parse("", &v));
}

/* What keep.c asks of the loop: here nothing is run. */
int data_job_start(struct data_context *d, const char *name, char *const argv[], char *const environment[])
{
        return -ENOSYS;
}

void data_set_status(struct data_context *d, const char *format, ...)
{
}

enum data_step_result data_fail_step(struct data_context *d, const char *format, ...)
{
        return DATA_STEP_FAILED;
}

enum data_step_result data_fail_state_write(struct data_context *d, int error)
{
        return DATA_STEP_FAILED;
}

void data_log_event(struct data_context *d, const char *format, ...)
{
}

uint64_t data_now_ms(void)
{
        return 0;
}

#define NUMBER   "f1c4d0b9a3e2c450"
#define SNAPSHOT "vg0/shop.haven-7.1-20261224-040000"

/* What is remembered when a job has ended, of a snapshot that was begun. */
static void end_job(const char *name, const char *said, struct data_persistent_state *ret_memory)
{
        static struct data_context d;
        struct drbd_snapshot k = {0};
        char path[] = "/tmp/haven-drbd-XXXXXX";
        int fd = mkstemp(path);

        assert_true(fd != -1);
        close(fd);
        d = (struct data_context){.persistent = {.note = NUMBER "?" SNAPSHOT}, .job = {.name = name}};
        text_copy(d.settings.memory, sizeof(d.settings.memory), path);
        text_copy(d.job.output_tail, sizeof(d.job.output_tail), said);
        assert_false(drbd_snapshot_exists(&d.persistent));
        drbd_snapshot_handle_job_result(&d, &k, 0);
        assert_int_equal(data_state_load(&d.settings, ret_memory), 0);
        drbd_snapshot_forget(&d);
        assert_string_equal(d.persistent.note, NUMBER);
        assert_false(drbd_snapshot_exists(&d.persistent));
        unlink(PATH_FORMAT("%s.spare", path));
        unlink(path);
}

static void test_snapshot_is_recorded(void **state)
{
        struct data_persistent_state m;

        end_job("lvcreate", "", &m);
        assert_string_equal(m.note, NUMBER " " SNAPSHOT);
        assert_true(drbd_snapshot_exists(&m));
        /* haven was replaced while it was made */
        end_job("lvs of it", "  WARNING: a device is slow.\n  shop.haven-7.1-20261224-040000/shop\n", &m);
        assert_string_equal(m.note, NUMBER " " SNAPSHOT);
        end_job("lvs of it", "  WARNING: a device is slow.\n", &m); /* there is none */
        assert_string_equal(m.note, NUMBER);
        end_job("lvs of it", "  shop.haven-7.1-20261224-040000/\n", &m);
        assert_string_equal(m.note, NUMBER);
}

/* Whoever could not be asked has not said that there is none. */
static void test_failed_lookup_keeps_the_snapshot(void **state)
{
        static struct data_context d = {
                .persistent = {.note = NUMBER "?" SNAPSHOT},
                .job = {.name = "lvs of it", .status = 5 << 8, .output_tail = "a lock is held"},
                .ipc_fd = -1};
        struct drbd_snapshot k = {0};

        drbd_snapshot_handle_job_result(&d, &k, 0);
        assert_string_equal(d.persistent.note, NUMBER "?" SNAPSHOT);
        assert_true(k.failure_logged);
        assert_true(k.retry_at > data_now_ms()); /* it is asked again, and not at once */
}

static void test_a_disk_without_snapshots_is_overwritten_only_on_request(void **state)
{
        static struct data_context d = {.settings = {.disk = "/dev/no-such-disk", .keep = true},
                                        .ipc_fd = -1};
        struct drbd_snapshot k = {0};

        assert_int_equal(drbd_snapshot_create(&d, &k, false), DATA_STEP_FAILED);
        assert_true(k.failure_logged);
        assert_int_equal(drbd_snapshot_create(&d, &k, true), DATA_STEP_DONE);
        d.settings.keep = false;
        assert_int_equal(drbd_snapshot_create(&d, &k, false), DATA_STEP_DONE);
}

static const struct drbd_resource_file good_file = {.version = 8,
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

static void test_both_drbd_versions_accept_the_resource_file(void **state)
{
        static const char *const versions[] = {"8.4.11", "9.2.14"};
        struct data_settings s = settings();
        char text[DRBD_RESOURCE_FILE_MAX], said[8192], path[] = "/tmp/haven-drbd-XXXXXX";

        if (system("command -v drbdadm >/dev/null") != 0)
                skip();
        text_copy(s.node[1].address, sizeof(s.node[1].address), "10.0.0.2");
        int fd = mkstemp(path);
        assert_true(fd != -1);
        for (size_t i = 0; i < ARRAY_SIZE(versions); i++) {
                struct drbd_resource_file f = good_file;
                f.version = (unsigned)(versions[i][0] - '0');
                size_t n = drbd_resource_file_format(&s, &f, text);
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
        struct drbd_resource_file f = good_file;
        char text[DRBD_RESOURCE_FILE_MAX], device[DATA_PATH_SIZE], disk[DATA_PATH_SIZE];

        size_t n = drbd_resource_file_format(&s, &f, text);
        assert_true(n > 0 && n == strlen(text));
        assert_non_null(strstr(text, "resource \"shop\" {\n"));
        assert_non_null(strstr(text, "    disk \"/dev/vg0/shop\";\n"));
        assert_non_null(strstr(text, "disk {\n        fencing resource-and-stonith;\n"));
        assert_non_null(strstr(text, "fence-peer \"/usr/libexec/haven/haven-drbd fence-peer "
                                     "/var/lib/haven-data/files.shop/ask\";\n"));
        assert_non_null(strstr(text, "on \"web1.example.org\" {\n        address 10.0.0.1:7789;\n"));
        assert_non_null(strstr(text, "on \"web2\" {\n        address ipv6 [fd00::2]:7789;\n"));
        assert_null(strstr(text, "node-id"));

        assert_true(drbd_resource_file_parse(text, device, disk));
        assert_string_equal(device, "/dev/drbd0");
        assert_string_equal(disk, "/dev/vg0/shop");
        assert_false(drbd_resource_file_parse("resource shop {\n    device /dev/drbd0;\n}\n", device, disk));
        assert_false(drbd_resource_file_parse("", device, disk));

        f.version = 9;
        drbd_resource_file_format(&s, &f, text);
        assert_non_null(strstr(text, "auto-promote no;"));
        assert_non_null(strstr(text, "node-id 1;"));

        text_copy(s.disk, sizeof(s.disk), "/dev/a\"; handlers { x \"reboot");
        assert_int_equal(drbd_resource_file_format(&s, &f, text), 0);
        text_copy(s.disk, sizeof(s.disk), "/dev/vg0/shop");
        f.socket = "/var/lib/my haven/ask; reboot";
        assert_int_equal(drbd_resource_file_format(&s, &f, text), 0);
}

static void test_unsafe_options_are_found(void **state)
{
        struct drbd_state s;

        drbd_state_parse_proc(" 0: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate B r-----\n", 0, &s);
        assert_true(s.asynchronous);
        drbd_state_parse_proc("500: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----\n", 500,
                              &s);
        assert_true(s.exists && !s.asynchronous);
        assert_true(drbd_options_are_safe("net {\n}\ndisk {\n    fencing  \tresource-and-stonith;\n}\n"));
        assert_false(drbd_options_are_safe(
                "net {\n    protocol  \tA;\n    fencing  \tresource-and-stonith;\n}\n"));
        assert_false(drbd_options_are_safe("net {\n}\ndisk {\n}\n"));
}

static void test_no_part_of_the_secret_is_shown(void **state)
{
        char text[] =
                "89abcdef00 'drbdsetup connect 1234 --shared-secret=0123456789abcdef00' --shared-secret=012345678";

        drbd_hide_secret(text, "0123456789abcdef00");
        assert_string_equal(
                text,
                "********** 'drbdsetup connect 1234 --shared-secret=******************' --shared-secret=*********");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_state_is_read),
                cmocka_unit_test(test_state_is_read_of_drbd_9),
                cmocka_unit_test(test_state_is_read_of_the_kernel),
                cmocka_unit_test(test_generations_are_read),
                cmocka_unit_test(test_plans),
                cmocka_unit_test(test_unsafe_options_are_found),
                cmocka_unit_test(test_fence_handler_follows_the_cluster_state),
                cmocka_unit_test(test_snapshot_has_room_for_diverged_data),
                cmocka_unit_test(test_snapshot_is_recorded),
                cmocka_unit_test(test_a_disk_without_snapshots_is_overwritten_only_on_request),
                cmocka_unit_test(test_failed_lookup_keeps_the_snapshot),
                cmocka_unit_test(test_both_drbd_versions_accept_the_resource_file),
                cmocka_unit_test(test_file),
                cmocka_unit_test(test_no_part_of_the_secret_is_shown),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
