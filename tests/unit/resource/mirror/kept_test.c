/* Which deleted files a replica keeps when space runs out, and what it records about their directories and owners. */
#include "scene.h"

#include "base/text.h"
#include "mirror/trash/trash.h"

#include <errno.h>
#include <pwd.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#define KEPT     "../.haven/tree/deleted"
#define LIMIT    (1 << 20)
#define DAY_MS   86400000
#define NAMELESS 4000001 /* an ID that has no name on any machine */

static struct trash *trash;
static struct id_map owners;

static int begin(void **state)
{
        play_begin(&p);
        trash = trash_new(DAY_MS, LIMIT);
        return trash ? 0 : -1;
}

static int end(void **state)
{
        id_map_clear(&owners);
        play_end(&p);
        return 0;
}

static bool keep(const char *path)
{
        const struct mirror_tree *tree = &p.node[0].m.tree;

        return trash_add_file(trash, tree, &owners, tree->root, path, path, false);
}

/* Deletes files of three times the limit. */
static void flood(const char *dir, int uid)
{
        char text[256];

        text_format(text, sizeof(text),
                    "mkdir -p %s; cd %s; head -c 3M /dev/urandom | split -d -b 64K - f; chown %d f*", dir,
                    dir, uid);
        sh(0, text);
        for (int i = 0; i < 48; i++) {
                text_format(text, sizeof(text), "%s/f%02d", dir, i);
                assert_true(keep(text));
        }
}

static void check_limit(void)
{
        sh(0, "test $(find " KEPT " -type f -exec cat {} + | wc -c) -le 1048576");
}

static void deletions_of_one_user_spare_the_files_of_another(void **state)
{
        sh(0, "mkdir -p vhosts/small; echo page >vhosts/small/index; chown 1001 vhosts/small/index");
        assert_true(keep("vhosts/small/index"));
        flood("vhosts/large", 1002);
        sh(0, "cd " KEPT
              "; test -e */vhosts/small/index; test -e */vhosts/large/f47; test ! -e */vhosts/large/f00");
        check_limit();
}

static void deletions_in_one_site_spare_the_files_of_another(void **state)
{
        sh(0, "mkdir small; echo page >small/index; chown 33 small/index");
        assert_true(keep("small/index"));
        flood("large", 33);
        flood("second", 33);
        sh(0, "cd " KEPT "; test -e */small/index; test -e */large/f47; test -e */second/f47");
        check_limit();
}

static atomic_bool holds_count, is_count_held;

/* The thread that counts the used space calls this for each directory. */
ssize_t held_fgetxattr(int fd, const char *name, void *value, size_t size) __asm__("__wrap_fgetxattr");

ssize_t held_fgetxattr(int fd, const char *name, void *value, size_t size)
{
        while (holds_count && gettid() != getpid()) {
                is_count_held = true;
                usleep(1000);
        }
        return syscall(SYS_fgetxattr, fd, name, value, size);
}

static void files_that_arrive_during_a_count_are_charged_once(void **state)
{
        sh(0, "echo page >index; head -c 640K /dev/urandom >first");
        holds_count = true;
        assert_true(keep("index"));
        for (int i = 0; i < 60000 && !is_count_held; i++)
                usleep(1000);
        assert_true(is_count_held && keep("first"));
        holds_count = false;
        sh(0, "head -c 256K /dev/urandom >second");
        assert_true(keep("second"));
        sh(0, "cd " KEPT "; test -e */index; test -e */first; test -e */second");
}

static void a_large_file_does_not_displace_smaller_shares(void **state)
{
        sh(0,
           "mkdir small large; head -c 300K /dev/urandom >small/f; head -c 900K /dev/urandom >large/f; echo a >large/a");
        assert_true(keep("small/f") && keep("large/a"));
        assert_false(keep("large/f"));
        sh(0, "cd " KEPT "; test -e */small/f; test -e */large/a");
}

/* The files of a deleted directory are held back, and can arrive after it. A new minute would make the directory the oldest entry. */
static void a_deleted_directory_outlasts_the_files_of_its_share(void **state)
{
        while (time(nullptr) % 60 >= 45)
                usleep(100000);
        trash_add_directory(trash, &p.node[0].m.tree, nullptr, "large/late",
                            &(struct item){.type = ITEM_DIRECTORY, .mode = 0750, .uid = 33});
        flood("large", 33);
        sh(0, "test -d " KEPT "/*/large/late");
}

struct search {
        const char *path;
        char id[ITEM_PATH_SIZE];
        bool deleted, described;
};

static bool match(void *user, const struct trash_entry *e)
{
        struct search *s = user;

        if (strcmp(e->path, s->path) != 0)
                return true;
        text_copy(s->id, sizeof(s->id), e->id);
        s->deleted = e->deleted;
        s->described = e->has_attributes;
        return false;
}

static struct search find_kept(const char *path)
{
        struct search s = {.path = path};
        int dir = trash_open(&p.node[0].m.tree, false);

        assert_int_equal(trash_walk(dir, "", "", match, &s), 0);
        close(dir);
        assert_true(s.id[0]);
        return s;
}

static const char *attribute(const char *path, const char *name)
{
        static char value[256];
        char full[2 * ITEM_PATH_SIZE];

        text_format(full, sizeof(full), "%s/" KEPT "/%s", p.node[0].path, find_kept(path).id);
        ssize_t n = lgetxattr(full, name, value, sizeof(value) - 1);
        value[n > 0 ? n : 0] = '\0';
        return value;
}

static void the_directories_of_a_kept_file_keep_their_attributes(void **state)
{
        require_trusted_attributes();
        sh(0, "mkdir -p a/b; echo x >a/b/f; chown 1234:2345 a/b; chmod 2710 a/b; touch -d @1700000000 a");
        assert_true(keep("a/b/f"));
        sh(0, "test \"$(stat -c '%a %u %g' " KEPT "/*/a/b)\" = '2710 1234 2345'");
        struct search s = find_kept("a/b");
        assert_true(s.described && !s.deleted);
        assert_string_equal(strchr(attribute("a", "trusted.haven.parent"), ' '), " 1700000000000000000");
}

static void hear(uint32_t id, const char *name)
{
        uint8_t bytes[64];
        struct writer w;
        struct reader r;

        writer_init(&w, bytes, sizeof(bytes));
        writer_put_u8(&w, 0);
        writer_put_u32(&w, id);
        writer_put_u16(&w, (uint16_t)strlen(name));
        writer_put_bytes(&w, name, strlen(name));
        reader_init(&r, bytes, (size_t)(w.at - bytes));
        id_map_receive_name(&owners, &r);
}

static uint32_t daemon_id(void)
{
        const struct passwd *user = getpwnam("daemon");

        assert_non_null(user);
        return user->pw_uid;
}

static void a_kept_file_has_the_names_that_the_primary_used(void **state)
{
        char expected[64];

        require_trusted_attributes();
        owners = (struct id_map){.by_name = true, .loaded = true};
        sh(0, "touch f g; ln -s f l; chown -h daemon:4000001 f g l");
        hear(daemon_id(), "only-on-the-primary");
        assert_true(keep("f") && keep("l"));
        text_format(expected, sizeof(expected), "u %u only-on-the-primary\ng 4000001 \n", daemon_id());
        assert_string_equal(attribute("f", "trusted.haven.owners"), expected);
        assert_string_equal(attribute("l", "trusted.haven.owners"), expected);

        hear(4242, "daemon");
        assert_true(keep("g"));
        text_format(expected, sizeof(expected), "u %u :\ng 4000001 \n", daemon_id());
        assert_string_equal(attribute("g", "trusted.haven.owners"), expected);
}

static void a_restore_refuses_an_owner_that_is_in_doubt(void **state)
{
        char why[256] = "";

        owners = (struct id_map){.by_name = true};
        hear(4242, "daemon");
        assert_int_equal(
                id_map_check_restore(&owners, &(struct item){.uid = 4242, .gid = NAMELESS}, why, sizeof(why)),
                0);
        hear(4242, "a-former-customer");
        assert_int_equal(id_map_check_restore(&owners, &(struct item){.uid = 4242}, why, sizeof(why)),
                         -ESRCH);
        assert_non_null(strstr(why, "user a-former-customer does not exist"));
        hear(daemon_id(), "");
        assert_int_equal(id_map_check_restore(&owners, &(struct item){.uid = daemon_id()}, why, sizeof(why)),
                         -ESRCH);
        assert_non_null(strstr(why, "now belongs to daemon"));
}

static bool describe_dropped(void *user, const struct trash_entry *e)
{
        char *text = user;

        text_format(text + strlen(text), 128 - strlen(text), "%s,%lld;", e->path, (long long)e->mtime);
        return true;
}

static void records_of_dropped_files_keep_their_format_and_expire(void **state)
{
        int dir = trash_open(&p.node[0].m.tree, true);
        char text[128] = "";

        trash_dropped_add(dir, "a/b c", 1700000000000000000, 7);
        trash_dropped_add(dir, "other", 1700000000000000001, 8);
        sh(0,
           "cd " KEPT "; touch dropped-2023-11-14_22.14.0.incomplete; "
           "printf '1700000000000000000 7 a/b c\\000%s 8 other\\000' 1700000000000000001 | cmp - dropped-2023-11-14_22.13.0");
        assert_int_equal(trash_dropped_walk(dir, "a", describe_dropped, text), 0);
        assert_string_equal(text, "a/b c,7;,0;");
        trash_dropped_expire(dir, 1700000050000000000);
        sh(0, "test $(ls " KEPT ") = dropped-2023-11-14_22.14.0.incomplete");
        close(dir);
}

static void an_exceeded_quota_costs_only_that_user_s_files(void **state)
{
        sh(0,
           "mkdir a; head -c 400K /dev/urandom | split -d -b 100K - a/f; echo page >a/other; chown 1001 a/f*");
        assert_true(keep("a/other") && keep("a/f00") && keep("a/f01") && keep("a/f02") && keep("a/f03"));
        trash_shrink_share(trash, "a/new", 1001);
        sh(0, "cd " KEPT "; test -e */a/other; test $(ls */a/f* | wc -l) = 2; grep -q a/f0 dropped-*");
}

static void a_forward_step_of_the_clock_expires_nothing(void **state)
{
        const int64_t hour = 3600000000000, day = 24 * hour;
        struct trash_clock c = {0};

        assert_int_equal(trash_expiry_time(&c, 100 * day, hour, day), 99 * day);
        assert_int_equal(trash_expiry_time(&c, 100 * day + hour, 2 * hour, day), 99 * day + hour);
        assert_int_equal(trash_expiry_time(&c, 90 * day, 3 * hour, day), 89 * day);
        assert_int_equal(trash_expiry_time(&c, 200 * day, 4 * hour, day), -1);
        assert_int_equal(trash_expiry_time(&c, 201 * day - hour, day + 3 * hour, day), -1);
        assert_int_equal(trash_expiry_time(&c, 201 * day, day + 4 * hour, day), 200 * day);
}

/* The size limit shows when the thread has run. */
static void a_start_with_a_clock_far_ahead_expires_nothing(void **state)
{
        close(trash_open(&p.node[0].m.tree, true));
        sh(0, "cd " KEPT
              "; mkdir 2023-11-14_22.14.0; head -c 2M /dev/urandom | split -d -b 64K - 2023-11-14_22.14.0/f");
        trash_attach(trash, &p.node[0].m.tree);
        sh(0, "cd " KEPT
              "; timeout 60 sh -c 'while test $(find . -name \"f*\" | wc -l) -gt 16; do sleep 1; done'; "
              "test $(find . -name 'f*' | wc -l) -ge 15");
}

#define KEEPING(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                KEEPING(deletions_of_one_user_spare_the_files_of_another),
                KEEPING(deletions_in_one_site_spare_the_files_of_another),
                KEEPING(files_that_arrive_during_a_count_are_charged_once),
                KEEPING(a_large_file_does_not_displace_smaller_shares),
                KEEPING(a_deleted_directory_outlasts_the_files_of_its_share),
                KEEPING(the_directories_of_a_kept_file_keep_their_attributes),
                KEEPING(a_kept_file_has_the_names_that_the_primary_used),
                KEEPING(records_of_dropped_files_keep_their_format_and_expire),
                cmocka_unit_test(a_forward_step_of_the_clock_expires_nothing),
                KEEPING(a_start_with_a_clock_far_ahead_expires_nothing),
                KEEPING(an_exceeded_quota_costs_only_that_user_s_files),
                KEEPING(a_restore_refuses_an_owner_that_is_in_doubt),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
