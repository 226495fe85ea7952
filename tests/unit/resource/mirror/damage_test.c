/* Damage on the primary destroys no intact copy, and its repair loses no write (M27). */
#include "scene.h"

#include "base/text.h"
#include "mirror/integrity/checker.h"
#include "mirror/integrity/repair.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

/* --- injected events; the linker redirects the library's calls to these functions --- */

static const char *before_exchange; /* a script that runs in the primary's tree */
static bool opens_before_exchange;
static bool in_subvolume; /* a file cannot be exchanged with one in the work area */
static int writer = -1;
static uint64_t unreadable_inode;

int injected_renameat2(int from_dir, const char *from, int to_dir, const char *to,
                       unsigned flags) __asm__("__wrap_renameat2");
ssize_t injected_pread(int fd, void *bytes, size_t n, off_t offset) __asm__("__wrap_pread64");
ssize_t injected_checked_pread(int fd, void *bytes, size_t n, off_t offset,
                               size_t room) __asm__("__wrap___pread64_chk");

int injected_renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
        if (flags & RENAME_EXCHANGE && in_subvolume && from_dir != to_dir) {
                errno = EXDEV;
                return -1;
        }
        if (flags & RENAME_EXCHANGE) {
                if (before_exchange)
                        sh(0, before_exchange);
                if (opens_before_exchange)
                        writer = openat(to_dir, to, O_WRONLY | O_APPEND | O_CLOEXEC);
                before_exchange = nullptr;
                opens_before_exchange = false;
        }
        return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, flags);
}

ssize_t injected_pread(int fd, void *bytes, size_t n, off_t offset)
{
        struct stat st;

        if (unreadable_inode && fstat(fd, &st) == 0 && st.st_ino == unreadable_inode) {
                errno = EIO;
                return -1;
        }
        return preadv(fd, &(struct iovec){.iov_base = bytes, .iov_len = n}, 1, offset);
}

ssize_t injected_checked_pread(int fd, void *bytes, size_t n, off_t offset, size_t room)
{
        return injected_pread(fd, bytes, n, offset);
}

static atomic_bool sync_fails; /* once */
static bool attributes_fail;

int injected_syncfs(int fd) __asm__("__wrap_syncfs");
ssize_t injected_fgetxattr(int fd, const char *name, void *value, size_t size) __asm__("__wrap_fgetxattr");

int injected_syncfs(int fd)
{
        errno = EIO;
        return atomic_exchange(&sync_fails, false) ? -1 : (int)syscall(SYS_syncfs, fd);
}

ssize_t injected_fgetxattr(int fd, const char *name, void *value, size_t size)
{
        errno = EIO;
        return attributes_fail ? -1 : syscall(SYS_fgetxattr, fd, name, value, size);
}

/* --- helpers --- */

static int end(void **state)
{
        struct damaged_file d;

        while (damage_next(0, &d))
                damage_remove(d.inode);
        unreadable_inode = 0;
        in_subvolume = false;
        return scene_end(state);
}

static bool never_stops(void *user, uint64_t bytes)
{
        return true;
}

static void open_checker(int node, struct checker *c)
{
        char why[TREE_ERROR_SIZE];

        *c = (struct checker){.mirror = &p.node[node].m, .progress = never_stops};
        assert_true(checker_open(c, p.node[node].path, why));
}

static uint64_t inode_on(int node, const char *path)
{
        struct stat st;

        assert_int_equal(fstatat(p.node[node].m.tree.root, path, &st, 0), 0);
        return st.st_ino;
}

/* Changes a/x from "one" to "rot" as a disk would, and lets a scrub find that. */
static struct damaged_file damage_on(int node)
{
        struct mirror *m = &p.node[node].m;
        struct checker_cursor at;
        struct checker c;
        struct damaged_file d;
        struct stat st;
        struct manifest_row r;

        sh(node, "touch -r a/x ../time; echo rot >a/x; touch -r ../time a/x");
        assert_int_equal(tree_stat(&m->tree, m->tree.root, "a/x", &st), 0);
        manifest_begin(m->manifest);
        manifest_update_inode(m->manifest, "a", "x", st.st_ino, item_timespec_ns(&st.st_ctim));
        assert_int_equal(manifest_commit(m->manifest), 0);
        open_checker(node, &c);
        assert_int_equal(checker_find_file(&c, "a/x", &at, &r), 1);
        assert_int_equal(checker_verify_file(&c, at.dir, &r, &d), CHECKER_MISMATCH);
        manifest_row_destroy(&r);
        checker_close(&c);
        return d;
}

/* --- failed syncs and reads --- */

static void no_sync_counts_after_a_failure_until_the_files_are_verified(void **state)
{
        struct mirror_primary *primary = &p.node[0].lead;
        struct damaged_file d;
        struct checker c;

        sh(0, "echo new >a/new");
        play_look(&p);
        sync_fails = true;
        for (int i = 0; i < 2; i++)
                primary_flush_tree_to_disk(primary);
        assert_true(primary->synced_version < primary->scan.version);
        unreadable_inode = inode_on(0, "a/new");
        open_checker(0, &c);
        scrub_verify_unsynced_files(&c);
        checker_close(&c);
        assert_true(damage_get(unreadable_inode, &d) && d.automatic);
        primary_flush_tree_to_disk(primary);
        assert_int_equal(primary->synced_version, primary->scan.version);
}

static void an_unreadable_attribute_is_not_taken_for_absent(void **state)
{
        const struct mirror_tree *tree = &p.node[0].m.tree;
        auto_free uint8_t *extra = nullptr;
        size_t size;

        if (fsetxattr(tree->root, "user.a", "b", 1, 0) == -1)
                skip();
        attributes_fail = true;
        int error = tree_get_xattrs(tree->root, &extra, &size);
        attributes_fail = false;
        assert_int_equal(error, -EIO);
}

static void the_log_of_an_unreadable_database_is_not_published(void **state)
{
        sh(0, "printf 'SQLite format 3\\0' >a/db; touch a/db-wal");
        unreadable_inode = inode_on(0, "a/db");
        look_into("a");
        (void)play_follow(&p, 1);
        sh(1, "test ! -e a/db-wal");
}

/* --- writes to a damaged file --- */

static void expect_kept_after(const char *change, const char *check)
{
        (void)damage_on(0);
        sh(0, change);
        play_look(&p);
        assert_true(play_follow(&p, 1) || play_follow(&p, 1));
        sh(1, check);
        assert_true(is_aside(1, "one"));

        uint64_t line = p.node[0].lead.scan.timeline;
        sh(0, "for f in $(grep -rl rot .); do echo later >>$f; done; echo new >b/y");
        play_level(&p);
        assert_true(is_aside(2, "one")); /* this replica has missed the first change */
        assert_int_equal(p.node[0].lead.scan.timeline, line);
        sh(1, "test $(find ../.haven/tree/aside -type f | wc -l) = 1");
}

static void an_append_to_a_damaged_file_keeps_the_intact_copies(void **state)
{
        expect_kept_after("echo more >>a/x", "grep -q more a/x");
}

static void editing_a_damaged_file_keeps_the_intact_copies(void **state)
{
        expect_kept_after("sed -i 's/$/ edited/' a/x", "grep -q edited a/x");
}

static void renaming_and_writing_a_damaged_file_keeps_the_intact_copies(void **state)
{
        expect_kept_after("mv a/x b/z; echo more >>b/z", "grep -q more b/z; test ! -e a/x");
}

static void deleting_a_damaged_file_keeps_the_intact_copies(void **state)
{
        expect_kept_after("rm a/x", "test ! -e a/x");
}

static void deleting_the_directory_of_a_damaged_file_keeps_the_intact_copies(void **state)
{
        expect_kept_after("cp -a a new; rm -r a", "test ! -e a");
}

static void renaming_the_directory_of_a_damaged_file_quarantines_nothing(void **state)
{
        (void)damage_on(0);
        sh(0, "mv a new; sleep 0.05");
        play_level(&p);
        sh(1, "grep -q one new/x");
        assert_false(is_aside(1, "one"));
}

static void a_slow_scan_finds_the_renamed_directory_of_a_damaged_file(void **state)
{
        (void)damage_on(0);
        sh(0, "mv a new; sleep 0.05");
        scan_slowly();
        play_level(&p);
        sh(1, "grep -q one new/x; test ! -e a");
        assert_false(is_aside(1, "one"));
}

static void a_slow_scan_keeps_the_intact_copies_of_a_deleted_file(void **state)
{
        (void)damage_on(0);
        sh(0, "rm -r a");
        scan_slowly();
        play_level(&p);
        sh(1, "test ! -e a");
        assert_true(is_aside(1, "one"));
}

static void renaming_a_damaged_file_quarantines_nothing(void **state)
{
        (void)damage_on(0);
        sh(0, "mv a/x b/z; sleep 0.05");
        play_level(&p);
        sh(1, "grep -q one b/z");
        assert_false(is_aside(1, "one"));
}

static void restoring_a_damaged_file_quarantines_nothing(void **state)
{
        uint64_t line = p.node[0].lead.scan.timeline;

        (void)damage_on(0);
        sh(0, "echo one >a/x");
        play_level(&p);
        assert_false(is_aside(1, "one"));
        assert_int_equal(p.node[0].lead.scan.timeline, line);
}

static void a_primary_that_stops_publishes_the_write_to_a_damaged_file(void **state)
{
        (void)damage_on(0);
        sh(0, "echo more >>a/x");
        primary_shut_down(&p.node[0].lead);
        assert_int_equal(p.node[0].m.handover.version, p.node[0].lead.scan.version);
        assert_true(play_follow(&p, 1) || play_follow(&p, 1));
        assert_true(has(1, "more", true));
        assert_true(is_aside(1, "one"));
}

static void append_line(int log)
{
        assert_int_equal(write(log, "line\n", 5), 5);
        busy_files_end_cooldowns(p.node[0].m.busy_files);
        usleep(20000);
        play_level(&p);
}

/* A write through an old mapping causes no event, and so stands in for the disk. */
static void damage_in_the_old_part_of_a_log_keeps_the_intact_copies(void **state)
{
        struct mirror *m = &p.node[0].m;
        struct manifest_row r;

        sh(0, "{ echo intact; head -c 2M /dev/urandom; } >a/log");
        play_level(&p);
        int fd = openat(m->tree.root, "a/log", O_RDWR | O_CLOEXEC), watch = append_watch_start(fd);
        char *disk = mmap(nullptr, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        assert_ptr_not_equal(disk, MAP_FAILED);
        close(fd);
        int log = openat(m->tree.root, "a/log", O_WRONLY | O_APPEND | O_CLOEXEC);
        append_line(log);
        append_line(log);
        bool observed = watch != -1 && append_watch_is_append_only(watch, log);
        close(watch);

        disk[0] = 'X';
        assert_true(manifest_get(m->manifest, "a", "log", &r));
        hash_begin(m->hash);
        hash_save_state(m->hash, r.item.hash); /* the next scan must read the whole file */
        manifest_row_destroy(&r);
        append_line(log);
        close(log);
        munmap(disk, 4096);
        if (!observed)
                skip();
        sh(1, "cmp a/log ../../0/tree/a/log");
        assert_true(is_aside(1, "^intact"));
}

/* --- rebuilt manifests --- */

static void rebuild_primary(void)
{
        struct checker c;

        play_crash(&p, 0);
        assert_int_equal(history_rebuild_manifest(&p.node[0].m), 0);
        open_checker(0, &c);
        scrub_recheck_damaged_files(&c);
        checker_close(&c);
        p.same = true;
        play_lead(&p, 0);
        play_level(&p);
}

static void expect_still_marked(void)
{
        struct checker c;

        open_checker(0, &c);
        scrub_recheck_damaged_files(&c);
        checker_close(&c);
        assert_int_equal(damage_count(), 1);
        sh(1, "grep -q one a/x");
}

static void a_rebuilt_manifest_remembers_damage(void **state)
{
        (void)damage_on(0);
        rebuild_primary();
        expect_still_marked();
}

static void a_rebuilt_manifest_remembers_damage_that_reads_differently(void **state)
{
        struct damaged_file d = damage_on(0);

        d.found[0] ^= 1;
        assert_true(damage_put(&d));
        rebuild_primary();
        expect_still_marked();
}

static void an_unreadable_file_does_not_block_a_rebuild(void **state)
{
        unreadable_inode = inode_on(0, "a/x");
        assert_int_equal(damage_on(0).kind, DAMAGE_UNREADABLE);
        alarm(60); /* the first scan would be repeated forever */
        rebuild_primary();
        alarm(0);
        expect_still_marked();
}

static void damage_is_remembered_while_the_manifest_is_erased(void **state)
{
        struct manifest *m = p.node[0].m.manifest;
        struct checker c;

        (void)damage_on(0);
        open_checker(0, &c);
        assert_int_equal(manifest_begin_rebuild(m), 0);
        scrub_recheck_damaged_files(&c);
        assert_int_equal(manifest_commit(m), 0);
        checker_close(&c);
        assert_int_equal(damage_count(), 1);
}

static void damage_is_remembered_when_the_manifest_is_replaced(void **state)
{
        struct checker c;

        (void)damage_on(1);
        sh(1, "rm ../manifest*");
        play_crash(&p, 1);
        assert_true(mirror_init_hash_seed(&p.node[1].m, p.node[0].m.seed));
        open_checker(1, &c);
        scrub_recheck_damaged_files(&c);
        checker_close(&c);
        assert_int_equal(damage_count(), 1);
}

/* --- applications that are active during a repair --- */

/* Returns whether a/x was repaired. */
static bool repair(void)
{
        struct mirror *m = &p.node[0].m;
        struct applier c = {.tree = &m->tree, .manifest = m->manifest, .hash = m->hash};
        struct damaged_file d = damage_on(0);
        int fd = repair_create_replacement(&m->tree, &d);

        assert_int_equal(write(fd, "one\n", 4), 4);
        const char *failure = repair_install_replacement(&c, &d, fd, &m->dirty_paths);
        path_set_clear(&c.modified_dirs);
        close(fd);
        assert_null(before_exchange);
        return !failure;
}

static void expect_survives_repair(const char *change, const char *check)
{
        before_exchange = change;
        assert_false(repair());
        sh(0, check);
        play_level(&p);
        sh(1, check);
}

static void an_undisturbed_repair_succeeds(void **state)
{
        assert_true(repair());
        sh(0, "grep -q one a/x");
        assert_true(is_aside(0, "rot"));
}

static void a_write_during_a_repair_stays_in_the_file(void **state)
{
        expect_survives_repair("echo order >>a/x", "grep -q order a/x");
}

static void a_write_during_a_repair_in_a_subvolume_stays_in_the_file(void **state)
{
        in_subvolume = true;
        expect_survives_repair("echo order >>a/x", "grep -q order a/x; test $(ls -A a) = x");
}

static void a_file_that_is_renamed_into_place_during_a_repair_stays(void **state)
{
        expect_survives_repair("echo new >a/new; mv a/new a/x", "grep -q new a/x");
}

static void chmod_during_a_repair_stays(void **state)
{
        expect_survives_repair("chmod 604 a/x", "test $(stat -c %a a/x) = 604");
}

static void a_file_that_is_deleted_during_a_repair_stays_deleted(void **state)
{
        expect_survives_repair("rm a/x", "test ! -e a/x");
}

static void a_file_that_is_opened_during_a_repair_stays_in_place(void **state)
{
        opens_before_exchange = true;
        assert_false(repair());
        assert_int_equal(write(writer, "order\n", 6), 6);
        close(writer);
        sh(0, "grep -q order a/x");
}

int main(int argc, char **argv)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, scene_begin, end)
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(no_sync_counts_after_a_failure_until_the_files_are_verified,
                                                scene_begin, end),
                cmocka_unit_test_setup_teardown(an_unreadable_attribute_is_not_taken_for_absent, scene_begin,
                                                end),
                cmocka_unit_test_setup_teardown(the_log_of_an_unreadable_database_is_not_published,
                                                scene_begin, end),
                CASE(an_append_to_a_damaged_file_keeps_the_intact_copies),
                CASE(editing_a_damaged_file_keeps_the_intact_copies),
                CASE(renaming_and_writing_a_damaged_file_keeps_the_intact_copies),
                CASE(deleting_a_damaged_file_keeps_the_intact_copies),
                CASE(deleting_the_directory_of_a_damaged_file_keeps_the_intact_copies),
                CASE(renaming_the_directory_of_a_damaged_file_quarantines_nothing),
                CASE(a_slow_scan_finds_the_renamed_directory_of_a_damaged_file),
                CASE(a_slow_scan_keeps_the_intact_copies_of_a_deleted_file),
                CASE(renaming_a_damaged_file_quarantines_nothing),
                CASE(restoring_a_damaged_file_quarantines_nothing),
                CASE(a_primary_that_stops_publishes_the_write_to_a_damaged_file),
                CASE(damage_in_the_old_part_of_a_log_keeps_the_intact_copies),
                CASE(a_rebuilt_manifest_remembers_damage),
                CASE(a_rebuilt_manifest_remembers_damage_that_reads_differently),
                CASE(an_unreadable_file_does_not_block_a_rebuild),
                CASE(damage_is_remembered_while_the_manifest_is_erased),
                CASE(damage_is_remembered_when_the_manifest_is_replaced),
                CASE(an_undisturbed_repair_succeeds),
                CASE(a_write_during_a_repair_stays_in_the_file),
                CASE(a_write_during_a_repair_in_a_subvolume_stays_in_the_file),
                CASE(a_file_that_is_renamed_into_place_during_a_repair_stays),
                CASE(chmod_during_a_repair_stays),
                CASE(a_file_that_is_deleted_during_a_repair_stays_deleted),
                CASE(a_file_that_is_opened_during_a_repair_stays_in_place),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
