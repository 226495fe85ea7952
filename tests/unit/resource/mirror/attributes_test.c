/* Owners, security attributes, file flags, symbolic links, and notices about skipped paths. */
#include "scene.h"

#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/fs/attributes.h"

#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/xattr.h>
#include <unistd.h>

#define LABEL "security.NTACL"

static const char *path_of(int node, const char *name)
{
        static char path[512];

        text_format(path, sizeof(path), "%s/%s", p.node[node].path, name);
        return path;
}

static bool is_labeled(int node, const char *name)
{
        return getxattr(path_of(node, name), LABEL, nullptr, 0) == 3;
}

static void security_attributes_are_reported_or_replicated(void **state)
{
        if (setxattr(path_of(0, "a/x"), LABEL, "acl", 3, 0) == -1)
                skip();
        assert_int_equal(setxattr(path_of(0, "b"), LABEL, "acl", 3, 0), 0);
        play_level(&p);
        assert_true(attributes_has_unreplicated());
        assert_false(is_labeled(1, "a/x"));

        attributes_set_security_mode(MIRROR_SECURITY_REPLICATE);
        p.same = true;
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_labeled(1, "a/x") && is_labeled(1, "b"));
        assert_int_equal(removexattr(path_of(0, "b"), LABEL), 0);
        play_level(&p);
        assert_false(is_labeled(1, "b"));
        assert_false(is_aside(1, "one"));
        attributes_set_security_mode(MIRROR_SECURITY_REPORT);
}

static void an_earlier_release_gets_no_security_attributes(void **state)
{
        uint8_t extra[] = "security.selinux\0\0\1xuser.a\0\0\2yz";
        struct item is = {.type = ITEM_FILE, .extra = extra, .extra_size = sizeof(extra) - 1}, stripped;

        assert_int_equal(attributes_strip_security(&is, &stripped), 0);
        assert_int_equal(stripped.extra_size, 11);
        assert_memory_equal(stripped.extra, "user.a\0\0\2yz", 11);
        item_destroy(&stripped);
}

/* A recorded PROTO_OWNER_NAME message: user 4242 is called daemon. */
static void ids_are_translated_in_owners_and_acls(void **state)
{
        static const uint8_t message[] = {0, 0, 0, 0x10, 0x92, 0, 6, 'd', 'a', 'e', 'm', 'o', 'n'};
        uint8_t acl[] = "system.posix_acl_access\0\0\24\2\0\0\0\2\0\4\0\x92\x10\0\0\10\0\4\0\x92\x10\0\0";
        struct item is = {
                .type = ITEM_FILE, .uid = 4242, .gid = 4242, .extra = acl, .extra_size = sizeof(acl) - 1};
        struct reader r;
        const struct passwd *daemon = getpwnam("daemon");
        struct manifest *m = p.node[2].m.manifest;
        struct id_map o = {0};

        assert_non_null(daemon);
        id_map_begin(&o, m, true);
        reader_init(&r, message, sizeof(message));
        id_map_receive_name(&o, &r);
        id_map_translate(&o, &is);
        assert_int_equal(is.uid, daemon->pw_uid);
        assert_int_equal(is.gid, 4242);
        assert_int_equal(acl[34] | acl[35] << 8, daemon->pw_uid);
        assert_int_equal(acl[42] | acl[43] << 8, 4242);
        assert_true(id_map_refresh(&o, m, false, false));
        assert_false(id_map_refresh(&o, m, true, true));
        id_map_begin(&o, m, false);
        assert_true(id_map_refresh(&o, m, false, false));
        id_map_end(&o);
}

static void an_immutable_file_does_not_stop_replication(void **state)
{
        char command[600];

        text_format(command, sizeof(command), "chattr +i %s 2>/dev/null", path_of(1, "a/x"));
        if (system(command) != 0)
                skip();
        sh(1, "chattr +i b");
        sh(0, "echo changed >a/x; rm b/y");
        play_level(&p);
        play_level(&p);
        sh(1, "grep -q changed a/x; test ! -e b/y");
}

static void a_link_may_be_older_than_1970(void **state)
{
        sh(0, "ln -s a/x old; touch -h -d @-1000.5 old");
        play_level(&p);
        sh(1, "test $(stat -c %.1Y old) = -1000.5");
}

static void a_link_follows_its_target_after_chown(void **state)
{
        struct stat link, file;

        sh(0,
           "mkdir -p releases/2; for i in $(seq 50); do echo $i >releases/2/$i; done; ln -s ../releases/2 a/current; sleep 0.05; chown -R 1 releases");
        play_level(&p);
        assert_int_equal(lstat(path_of(2, "a/current"), &link), 0);
        for (int i = 1; i <= 50; i++) {
                char name[32];
                text_format(name, sizeof(name), "releases/2/%d", i);
                assert_int_equal(lstat(path_of(2, name), &file), 0);
                assert_true(item_timespec_ns(&file.st_ctim) <= item_timespec_ns(&link.st_ctim));
        }
}

static void an_uploaded_file_does_not_make_a_database(void **state)
{
        sh(0,
           "echo 15 >a/PG_VERSION; echo x >a/ibdata1; touch a/mysql a/base a/global PG_VERSION; echo picture >a/b.jpg");
        play_level(&p);
        sh(1, "test -e a/x; test -e a/b.jpg; test -e a/ibdata1");
}

static void a_socket_does_not_replace_another_notice(void **state)
{
        sh(0, "mkdir -p db/mysql; touch db/ibdata1; mkfifo a/control z");
        play_level(&p);
        assert_non_null(strstr(p.node[0].lead.scan.skipped_text, "db is a database"));
}

static void an_overlong_path_is_named(void **state)
{
        sh(0, "n=$(printf %0250d 0); mkdir -p $(for i in $(seq 17); do printf $n/; done)");
        play_level(&p);
        assert_non_null(strstr(p.node[0].lead.scan.skipped_text, "has a path of more than 4095 bytes"));
}

/* The first attribute leaves space for the name of the second and for 0 to 4 bytes of its 3-byte value. */
static void an_attribute_that_does_not_fit_is_omitted(void **state)
{
        static const char value[ITEM_EXTRA_MAX];
        const size_t header = sizeof("user.a") + 2;
        int fd = memfd_create("attributes", MFD_CLOEXEC);

        if (fsetxattr(fd, "user.b", value, 3, 0) == -1)
                skip(); /* tmpfs has user attributes since Linux 6.6 */
        for (size_t space = 0; space <= 4; space++) {
                size_t first = ITEM_EXTRA_MAX - 2 * header - space, size;
                uint8_t *extra;
                assert_int_equal(fsetxattr(fd, "user.a", value, first, 0), 0);
                assert_int_equal(tree_get_xattrs(fd, &extra, &size), 0);
                assert_int_equal(size, header + first + (space >= 3 ? header + 3 : 0));
                free(extra);
        }
        close(fd);
}

static void set_attributes(int fd, int count, size_t name_length)
{
        for (int i = 0; i < count; i++)
                if (fsetxattr(fd, PATH_FORMAT("user.%0*d", (int)name_length, i), "", 0, 0) == -1)
                        skip();
}

static void all_of_many_attributes_are_replicated(void **state)
{
        auto_close int fd = open(path_of(0, "a/x"), O_RDONLY | O_CLOEXEC);

        set_attributes(fd, 100, 2);
        play_level(&p);
        assert_int_equal(listxattr(path_of(1, "a/x"), nullptr, 0), flistxattr(fd, nullptr, 0));
}

/* The names exceed first the usual buffer, then the limit of an item, and then that of listxattr(). */
static void excess_attributes_are_reported_and_spare_the_acl(void **state)
{
        static const char acl[] =
                "\2\0\0\0\1\0\6\0\0\0\0\0\2\0\4\0\1\0\0\0\4\0\0\0\0\0\0\0\20\0\4\0\0\0\0\0\40\0\0\0\0\0\0\0";
        auto_close int fd = memfd_create("attributes", MFD_CLOEXEC);
        char cause[256];

        if (fsetxattr(fd, "system.posix_acl_access", acl, sizeof(acl) - 1, 0) == -1)
                skip();
        for (int count = 50; count <= 350; count += 150) {
                auto_free uint8_t *extra = nullptr;
                size_t size;
                set_attributes(fd, count, 200);
                assert_int_equal(tree_get_xattrs(fd, &extra, &size), 0);
                assert_true(size > 0);
                assert_string_equal((char *)extra, "system.posix_acl_access");
                attributes_report_unreplicated_fd(fd, "", "many");
                attributes_update_problem(true);
                assert_int_equal(mirror_problem_get("mirror-attributes-too-large", cause, sizeof(cause)),
                                 count > 50);
        }
        backlog_reset();
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(security_attributes_are_reported_or_replicated),
                cmocka_unit_test(an_earlier_release_gets_no_security_attributes),
                cmocka_unit_test(an_attribute_that_does_not_fit_is_omitted),
                TEST(all_of_many_attributes_are_replicated),
                cmocka_unit_test(excess_attributes_are_reported_and_spare_the_acl),
                TEST(ids_are_translated_in_owners_and_acls),
                TEST(an_immutable_file_does_not_stop_replication),
                TEST(a_link_may_be_older_than_1970),
                TEST(a_link_follows_its_target_after_chown),
                TEST(an_uploaded_file_does_not_make_a_database),
                TEST(a_socket_does_not_replace_another_notice),
                TEST(an_overlong_path_is_named),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
