/* What a mirror leaves alone, each node having its own: databases, sockets; and disks of virtual machines, which it names. */
#include "scene.h"

#include "base/text.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* The replica `node` cannot store a change and reports no position. Node 2 receives everything. */
static void check_obstructed(int node)
{
        const struct applier *c = &p.node[node].follow.applier;

        play_look(&p);
        for (int i = 0; i < 5; i++) {
                (void)play_follow(&p, node);
                (void)play_follow(&p, 2);
        }
        assert_false(play_follow(&p, node));
        assert_true(play_follow(&p, 2));
        assert_non_null(strstr(c->error_text, "is in the way"));
        assert_int_equal(p.node[node].m.status.position.timeline, 0);
}

static void own_things_stay_where_they_are(void **state)
{
        sh(1, "mkdir a/run; mkfifo a/run/fifo");
        play_level(&p);
        sh(0, "rm -r a");
        play_level(&p);
        sh(1, "test -p a/run/fifo; test ! -e a/x");
        sh(0, "echo file >a");
        play_look(&p);
        play_follow(&p, 1);
        sh(1, "test -p a/run/fifo");
}

/* A dump that was unpacked into the wrong directory: a database to the owner once its sign is there, and soon away again. */
static void what_was_left_alone_and_is_gone_goes(void **state)
{
        p.node[0].lead.scan.new_database_age_ns = 0; /* it has been there for long */
        sh(0, "mkdir -p pg/base db/sub; echo early >db/sub/page");
        play_level(&p);
        sh(0, "mkdir -p pg/base pg/global; echo 15 >pg/PG_VERSION; mkdir -p db/mysql; echo x >db/ibdata1");
        play_level(&p);
        sh(1, "test -d pg/base; test ! -e pg/PG_VERSION");
        sh(0, "rm -r pg db");
        play_level(&p);
        sh(1, "test ! -e pg; test ! -e db");
        assert_true(is_aside(1, "early"));
}

/* Its sign comes after some of its files, and before others. */
static void a_database_that_is_made_leaves_nothing_on_the_copies(void **state)
{
        sh(0, "mkdir -p db/mysql; echo log >db/log; echo row >db/mysql/table");
        play_level(&p);
        sh(1, "test -e db/mysql/table");
        sh(0, "mkdir -p db/mysql; echo x >db/ibdata1; echo more >db/mysql/more");
        play_level(&p);
        sh(1, "test -d db; test -z \"$(ls db)\"");
        assert_false(is_aside(1, "row"));
        assert_non_null(strstr(p.node[0].lead.scan.skipped_text, "db is a database"));
}

static void a_database_made_in_a_mirrored_directory_is_not_told(void **state)
{
        sh(0, "mkdir -p pg");
        play_level(&p);
        sh(0, "mkdir -p pg/base pg/global; echo 15 >pg/PG_VERSION; echo row >pg/table");
        look_into("pg");
        play_follow(&p, 1);
        play_level(&p);
        sh(1, "test -z \"$(ls pg)\"");
}

/* It has its own way to be on both. */
static void a_copy_s_own_database_stays(void **state)
{
        sh(0, "mkdir pg; mkdir -p pg/base pg/global; echo 15 >pg/PG_VERSION");
        sh(1, "mkdir pg; mkdir -p pg/base pg/global; echo 15 >pg/PG_VERSION; echo row >pg/table");
        play_level(&p);
        sh(0, "rm -r pg");
        play_level(&p);
        sh(1, "test -e pg/table");
}

/* Each node's was made when the other one's was known as such. */
static void a_copy_s_own_database_stays_where_the_owner_has_files(void **state)
{
        sh(0,
           "mkdir pg db; mkdir -p pg/base pg/global; echo 15 >pg/PG_VERSION; mkdir -p db/mysql; echo x >db/ibdata1");
        play_level(&p);
        sh(1,
           "mkdir -m 700 pg db; mkdir -p pg/base pg/global; echo 15 >pg/PG_VERSION; echo row >pg/table; mkdir -p db/mysql; echo row >db/ibdata1");
        play_level(&p);
        sh(0, "rm -r pg db; mkdir pg; echo new >pg/table; echo new >db"); /* as while a backup is restored */
        check_obstructed(1);
        sh(1, "grep -q row pg/table; grep -q row db/ibdata1; test $(stat -c %a pg) = 700");
        sh(2, "grep -q new pg/table; grep -q new db");
}

/* No look has seen it as the owner's news come. */
static void a_database_made_on_a_copy_where_an_empty_directory_was(void **state)
{
        sh(0, "mkdir pg");
        play_level(&p);
        sh(1, "mkdir -p pg/base pg/global; echo 15 >pg/PG_VERSION; echo row >pg/table");
        sh(0, "rmdir pg");
        play_look(&p);
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
        sh(1, "grep -q row pg/table");
        play_level(&p);
        sh(1, "grep -q row pg/table");
}

/* What only the former owner has, and has not mounted when it comes back. Here its sign is that of a database. */
static void a_former_owner_s_mount_point_stays(void **state)
{
        sh(0, "mkdir disk; mkdir -p disk/mysql; touch disk/ibdata1");
        play_level(&p);
        play_lead(&p, 1);
        sh(0, "rm -r disk/ibdata1 disk/mysql");
        play_level(&p);
        sh(0, "test -d disk");
}

static void a_former_owner_s_database_stays_where_the_next_one_has_files(void **state)
{
        sh(0, "mkdir -m 700 disk; mkdir -p disk/mysql; touch disk/ibdata1");
        play_level(&p);
        play_lead(&p, 1);
        sh(1, "mkdir -m 755 disk; echo new >disk/file");
        check_obstructed(0);
        sh(0, "test ! -e disk/file; test $(stat -c %a disk) = 700");
        sh(2, "test -e disk/file");
}

/* Begins to write to the file as QEMU does: with its locks. */
static int run_machine(int node, const char *name, const char *writes)
{
        struct flock l = {.l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = 100, .l_len = 2};
        char path[512];

        text_format(path, sizeof(path), "%s/%s", p.node[node].path, name);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        assert_int_equal(fcntl(fd, F_OFD_SETLK, &l), 0);
        assert_int_equal(pwrite(fd, writes, strlen(writes), 0), (ssize_t)strlen(writes));
        return fd;
}

static void stop_machine(int fd)
{
        close(fd);
        usleep(1100000); /* such files are looked at once a second */
}

static void the_disk_of_a_machine_is_copied_when_that_has_stopped(void **state)
{
        const char *left = p.node[0].lead.scan.skipped_text;

        sh(0, "echo old >b/disk; echo old >b/other");
        play_level(&p);
        int fd = run_machine(0, "b/disk", "new");
        play_level(&p);
        assert_ptr_equal(strstr(left, "b/disk is the disk of a virtual machine"), left);
        sh(1, "grep -q old b/disk");
        p.same = true; /* haven-mirror begins anew */
        play_lead(&p, 0);
        play_level(&p);
        play_crash(&p, 2); /* and another copy is filled meanwhile */
        sh(2, "rm -r b");
        play_level(&p);
        sh(2, "test -e b/other; test ! -e b/disk");
        assert_int_equal(pwrite(fd, "now", 3, 0), 3);
        stop_machine(fd);
        play_level(&p);
        assert_string_equal(left, "");
        sh(1, "grep -q now b/disk");
        sh(2, "grep -q now b/disk");
        assert_false(is_aside(1, "old"));
}

static void a_planned_move_has_the_disk_of_a_machine_that_was_stopped(void **state)
{
        sh(0, "echo old >b/disk");
        play_level(&p);
        int fd = run_machine(0, "b/disk", "new");
        play_level(&p);
        close(fd);
        path_set_add_name(&p.node[0].m.dirty_paths, "b", "disk");
        primary_shut_down(&p.node[0].lead);
        play_follow(&p, 1);
        sh(1, "grep -q new b/disk");
}

static void the_disk_of_a_machine_that_is_gone_goes(void **state)
{
        sh(0, "mkdir vm; echo old >vm/disk");
        play_level(&p);
        int fd = run_machine(0, "vm/disk", "new");
        play_level(&p);
        stop_machine(fd);
        sh(0, "rm -r vm");
        play_level(&p);
        sh(1, "test ! -e vm");
        assert_false(is_aside(1, "old"));
}

/* What was written since is on the former owner alone. */
static void the_next_owner_has_the_disk_as_it_was(void **state)
{
        sh(0, "echo old >b/disk");
        play_level(&p);
        int fd = run_machine(0, "b/disk", "new");
        play_level(&p);
        play_lead(&p, 1);
        play_level(&p);
        sh(1, "grep -q old b/disk");
        sh(0, "grep -q old b/disk");
        assert_true(is_aside(0, "new"));
        assert_false(is_aside(2, "old"));
        close(fd);
}

static void a_disk_that_is_moved_while_its_machine_runs(void **state)
{
        sh(0, "mkdir vm; echo old >vm/disk");
        play_level(&p);
        int fd = run_machine(0, "vm/disk", "new");
        sh(0, "mv vm/disk vm/moved");
        play_look(&p);
        play_follow(&p, 1);
        assert_true(is_aside(1, "old")); /* the only one as it was told */
        play_power_cut(&p, 0);
        close(fd);
        sh(0, ": >vm/moved");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(2, "old")); /* which was away */
}

static void the_disk_of_a_former_owner_is_kept_aside(void **state)
{
        sh(0, "mkdir vm; echo old >vm/disk");
        int fd = run_machine(0, "vm/disk", "new");
        play_level(&p);
        play_lead(&p, 1);
        sh(1, "rmdir vm");
        play_level(&p);
        sh(0, "test ! -e vm");
        assert_true(is_aside(0, "new"));
        close(fd);
}

/* Nobody has what the machine had written; so the newest that somebody has is not to go for an older one. */
static void an_older_disk_replaces_none(void **state)
{
        sh(0, "echo first >b/disk");
        play_level(&p);
        sh(0, "echo second >b/disk");
        play_look(&p);
        play_follow(&p, 2);
        int fd = run_machine(0, "b/disk", "third");
        play_look(&p);
        play_follow(&p, 1);
        play_lead(&p, 1);
        play_level(&p);
        sh(2, "grep -q first b/disk");
        assert_true(is_aside(2, "second"));
        close(fd);
}

static void the_disk_of_a_machine_that_runs_is_named(void **state)
{
        const char *left = p.node[0].lead.scan.skipped_text;
        char path[512];

        sh(0, "printf 'QFI\\373' >b/disk; truncate -s 1M b/disk");
        play_level(&p);
        assert_string_equal(left, ""); /* a template on a web server */
        text_format(path, sizeof(path), "%s/b/disk", p.node[0].path);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        /* The scan must come right after a write, which a slow computer can miss. A machine keeps writing. */
        for (int i = 0; i < 50 && !left[0]; i++) {
                assert_int_equal(pwrite(fd, "row", 3, 4096 + 3 * i), 3);
                play_level(&p);
        }
        assert_ptr_equal(strstr(left, "b/disk is a disk image that is written to"), left);
        close(fd);
        /* begins as qed's do, but for the fourth byte */
        text_format(path, sizeof(path), "%s/b/proof", p.node[0].path);
        sh(0, "touch b/disk; printf '%-200s' QED. >b/proof");
        fd = open(path, O_RDWR | O_CLOEXEC);
        assert_int_equal(pwrite(fd, "row", 3, 100), 3);
        play_level(&p);
        assert_string_equal(left, "");
        close(fd);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(own_things_stay_where_they_are),
                TEST(what_was_left_alone_and_is_gone_goes),
                TEST(a_database_that_is_made_leaves_nothing_on_the_copies),
                TEST(a_database_made_in_a_mirrored_directory_is_not_told),
                TEST(a_copy_s_own_database_stays),
                TEST(a_copy_s_own_database_stays_where_the_owner_has_files),
                TEST(a_database_made_on_a_copy_where_an_empty_directory_was),
                TEST(a_former_owner_s_mount_point_stays),
                TEST(a_former_owner_s_database_stays_where_the_next_one_has_files),
                TEST(the_disk_of_a_machine_is_copied_when_that_has_stopped),
                TEST(a_planned_move_has_the_disk_of_a_machine_that_was_stopped),
                TEST(the_disk_of_a_machine_that_is_gone_goes),
                TEST(the_next_owner_has_the_disk_as_it_was),
                TEST(a_disk_that_is_moved_while_its_machine_runs),
                TEST(the_disk_of_a_former_owner_is_kept_aside),
                TEST(an_older_disk_replaces_none),
                TEST(the_disk_of_a_machine_that_runs_is_named),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
