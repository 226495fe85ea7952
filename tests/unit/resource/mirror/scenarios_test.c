/* What has broken a model of the rules, each by its name, on real directories: at the owner. */
#include "scene.h"

#include "base/file.h"
#include "base/text.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static void moved_and_old_name_used_again(void **state)
{
        sh(0, "mv a/x b/moved; echo new >a/x");
        for (int i = 0; i < 4; i++) { /* as long as b is not looked at */
                look_into("a");
                play_follow(&p, 1);
        }
        assert_true(has(1, "new", true));
        assert_true(has(1, "one", true) || has(1, "one", false)); /* M6, M14: b was not looked at yet */
        play_lead(&p, 1);                                         /* the owner dies at this moment */
        assert_true(has(1, "one", true) || is_aside(1, "one"));
        play_level(&p);
        assert_true(has(1, "one", true) || has(1, "one", false));
}

/* Else each file is missing for a moment that is on its way to another directory. */
static void a_missing_name_is_told_one_look_later(void **state)
{
        sh(0, "mv a/x b/moved");
        look_into("a");
        play_follow(&p, 1);
        sh(1, "test -e a/x");
        look_into("a");
        play_follow(&p, 1);
        sh(1, "test ! -e a/x");
}

/* A copy that never had it must not pass for whole: nobody would look for it elsewhere. */
static void what_is_out_of_sight_does_not_count(void **state)
{
        sh(0, "echo three >a/z");
        look_into("a");
        sh(0, "mv a/z b/z");
        look_into("a");
        look_into("a");
        assert_false(play_follow(&p, 2));
        play_level(&p);
        assert_true(has(2, "three", true));
}

static void takeover_amid_a_change_of_old_files(void **state)
{
        play_lead(&p, 0); /* the files are of an earlier timeline now */
        play_level(&p);
        sh(0, "echo new >a/x");
        look_into("a");
        play_follow(&p, 1); /* the old content may still be on its way to another name */
        play_lead(&p, 1);
        play_level(&p); /* nobody waits for a content that nobody has any more */
}

/* While it is filled again, it must not pass for the newest. */
static void former_owner_follows(void **state)
{
        assert_true(p.node[0].m.last_primary_timeline != 0);
        play_lead(&p, 1);
        sh(1, "echo newer >a/x");
        play_look(&p);
        play_follow(&p, 0);
        assert_true(p.node[0].m.last_primary_timeline == 0);
        play_crash(&p, 0);
        assert_true(p.node[0].m.last_primary_timeline == 0);
}

static void restart_with_old_manifest(void **state)
{
        char command[1024];

        text_format(command, sizeof(command), "cp '%s' '%s.old'", p.node[0].manifest, p.node[0].manifest);
        assert_int_equal(system(command), 0);
        sh(0, "echo newest >a/newest");
        play_level(&p);
        play_crash(&p, 0);
        manifest_close(p.node[0].m.manifest);
        text_format(command, sizeof(command), "mv '%s.old' '%s'; rm -f '%s-wal' '%s-shm'", p.node[0].manifest,
                    p.node[0].manifest, p.node[0].manifest, p.node[0].manifest);
        assert_int_equal(system(command), 0);
        assert_int_equal(manifest_open(p.node[0].manifest, true, &p.node[0].m.manifest), 0);
        play_lead(&p, 0);
        play_level(&p);
        for (int i = 0; i < NODES; i++)
                assert_true(has(i, "newest", true));
}

/* Its newest file has changed a moment ago, and is read later than the others. */
static void restart_amid_a_change(void **state)
{
        char command[1024];

        text_format(command, sizeof(command), "cp '%s' '%s.old'", p.node[0].manifest, p.node[0].manifest);
        assert_int_equal(system(command), 0);
        sh(0, "echo newest >a/newest");
        play_level(&p);
        text_format(command, sizeof(command), "%s/a/newest", p.node[0].path);
        play_crash(&p, 0);
        manifest_close(p.node[0].m.manifest);
        int fd = open(command, O_WRONLY | O_CLOEXEC);
        pid_t writer = fork();
        if (writer == 0) {
                for (int i = 0; i < 100 && pwrite(fd, "n", 1, 0) == 1; i++)
                        usleep(1000);
                _exit(0);
        }
        close(fd);
        text_format(command, sizeof(command), "mv '%s.old' '%s'; rm -f '%s-wal' '%s-shm'", p.node[0].manifest,
                    p.node[0].manifest, p.node[0].manifest, p.node[0].manifest);
        assert_int_equal(system(command), 0);
        assert_int_equal(manifest_open(p.node[0].manifest, true, &p.node[0].m.manifest), 0);
        play_lead(&p, 0);
        play_follow(&p, 1);
        assert_int_equal(waitpid(writer, nullptr, 0), writer);
        assert_true(has(1, "newest", true));
}

/* As at a bad sector: what says nothing of its files has not lost them (M2). */
static void a_directory_that_cannot_be_read(void **state)
{
        struct rlimit files, none;

        assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
        none = files;
        none.rlim_cur = 3;
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
        for (int i = 0; i < 3; i++)
                look_into("a");
        uint64_t errors = p.node[0].lead.scan.errors;
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
        assert_int_equal(errors, 1);
        play_follow(&p, 1);
        assert_true(has(1, "one", true));
}

static void unmounted_in_mid_look(void **state)
{
        char away[300];

        text_format(away, sizeof(away), "%s.away", p.node[0].path);
        assert_int_equal(rename(p.node[0].path, away), 0);
        assert_int_equal(mkdir(p.node[0].path, 0755), 0);
        assert_false(tree_is_available(&p.node[0].m.tree));
        play_look(&p); /* M2: through the root that was opened */
        play_follow(&p, 1);
        assert_true(has(1, "one", true));
        assert_int_equal(rmdir(p.node[0].path), 0);
        assert_int_equal(rename(away, p.node[0].path), 0);
}

static void two_names_one_stale(void **state)
{
        sh(0, "ln a/x b/link");
        play_level(&p);
        sh(0, "echo changed >a/x");
        look_into("a"); /* b/link has the new content, too, and nobody has looked */
        play_follow(&p, 1);
        assert_true(has(1, "changed", true));
        primary_scan_and_publish(&p.node[0].lead); /* it goes on where the other names are */
        play_follow(&p, 1);
        sh(1, "test \"$(cat b/link)\" = changed; test a/x -ef b/link");
}

/* One machine has it beside the tree, another in it. */
static void work_areas_are_not_told(void **state)
{
        sh(0, "mkdir -p .haven/aside; echo mine >.haven/aside/mine");
        path_set_add_dir(&p.node[0].m.dirty_paths, ".haven"); /* somebody has tidied up in it */
        play_level(&p);
        sh(1, "test ! -e .haven; test -e a/x");
        assert_true(tree_is_reserved_path(".haven/held", "1"));
        assert_false(tree_is_reserved_path("a", ".haven"));
        assert_false(tree_is_reserved_path("", ".haven2"));
}

/* The disk with the manifest is full as the look finds where a file has gone: the copies must not take it for removed (M6). */
static void found_and_not_written_down(void **state)
{
        struct node *n = &p.node[0];
        struct rlimit size, none;

        sh(0, "mv a/x b/moved");
        look_into("a");
        n->m.file_events = file_events_new(&n->m.tree);
        if (!n->m.file_events)
                skip();
        look_into("a"); /* it is told as gone from there */
        assert_int_equal(getrlimit(RLIMIT_FSIZE, &size), 0);
        none = size;
        none.rlim_cur = 0;
        signal(SIGXFSZ, SIG_IGN);
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
        look_into("b");
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &size), 0);
        file_events_free(n->m.file_events);
        n->m.file_events = nullptr;
        for (int i = 0; i < 3; i++)
                play_follow(&p, 1);
        assert_true(has(1, "one", true) || has(1, "one", false));
        play_level(&p);
        assert_true(has(1, "one", true));
}

/* Runs a full scan. Returns true if it schedules the next one after `interval_ms`, or after the pause that its own
 * duration requires. The result does not depend on the speed of the machine. */
static bool full_scan_recurs_after(int64_t interval_ms, bool is_complete)
{
        struct mirror_primary *l = &p.node[0].lead;
        int64_t began = mirror_now_ms();

        assert_int_equal(primary_scan_full(l), is_complete);
        int64_t pause = MIN((is_complete ? 500 : 10) * l->full_scan_duration_ms, 1800000);
        int64_t ended = l->next_full_scan_ms - MAX(interval_ms, pause);
        return ended >= began + l->full_scan_duration_ms && ended <= mirror_now_ms();
}

static void events_lost_in_mid_look(void **state)
{
        struct mirror *m = &p.node[0].m;

        m->file_events = file_events_new(&m->tree);
        if (!m->file_events)
                skip(); /* the kernel tells nothing here */
        m->dirty_paths.needs_full_scan = true;
        assert_true(full_scan_recurs_after(1000, false));
        assert_true(full_scan_recurs_after(60000, true));
        file_events_free(m->file_events);
        m->file_events = nullptr;
}

static void written_through_a_name_that_is_gone(void **state)
{
        sh(0, "ln a/x b/link; ln a/x b/other");
        play_level(&p);
        sh(0, "echo changed >b/link; rm b/link");
        for (int i = 0; i < 3; i++)
                look_into("b");
        primary_scan_and_publish(&p.node[0].lead);
        play_follow(&p, 1);
        sh(1, "test \"$(cat a/x)\" = changed; test ! -e b/link");
        sh(0, "echo again >b/other; mv b/y b/other");
        look_into("b");
        primary_scan_and_publish(&p.node[0].lead);
        play_follow(&p, 1);
        sh(1, "test \"$(cat a/x)\" = again");
}

/* As a new release of a site comes: nothing happens in it any more. */
static void a_directory_takes_the_place_of_another(void **state)
{
        sh(0, "mkdir -p new/c empty; echo three >new/c/x");
        play_level(&p);
        sh(0, "mv a old; mv new a; mv -T b empty");
        for (int i = 0; i < 3; i++)
                look_into("");
        play_follow(&p, 1);
        sh(1,
           "test \"$(cat a/c/x old/x empty/y)\" = \"$(printf 'three\none\ntwo')\"; test ! -e a/x; test ! -e b");
}

/* What is read within a tick of the clock may be half of what that tick brings (M4). */
static void a_young_file_is_put_off(void **state)
{
        struct mirror_primary *l = &p.node[0].lead;
        bool put_off = false;

        for (int i = 0; i < 1000 && !put_off; i++) { /* a busy machine may take longer than it is young */
                sh(0, "echo young >a/x");
                path_set_add_dir(&p.node[0].m.dirty_paths, "a");
                primary_scan_and_publish(l);
                put_off = l->scan.deferred > 0;
        }
        assert_true(put_off);
}

/* A site's new release is there before the link that leads to it (M15). */
static void a_link_comes_after_what_it_leads_to(void **state)
{
        struct manifest *m = p.node[0].m.manifest;
        struct manifest_row page, link;

        sh(0, "mkdir next; echo page >next/page; ln -s next now");
        play_look(&p);
        assert_true(manifest_get(m, "next", "page", &page));
        assert_true(manifest_get(m, "", "now", &link));
        assert_true(link.ctime >= page.ctime);
        manifest_row_destroy(&page);
        manifest_row_destroy(&link);
}

/* Half of a large file is not worth sending while the rest is being written. */
static void a_large_new_file_is_waited_for(void **state)
{
        struct busy_files *b = busy_files_new();

        assert_false(busy_files_record_deferral(b, "a", "log", 1, 0));
        assert_false(busy_files_record_deferral(b, "a", "film", 1, 1 << 20));
        assert_true(busy_files_record_deferral(b, "a", "log", 1000000000, 0));
        assert_false(busy_files_record_deferral(b, "a", "film", 1000000000, 1 << 30));
        /* It is waited for as long as it grows quickly, and for ten seconds after that (M37). */
        assert_false(busy_files_record_deferral(b, "a", "film", 11000000000, 1ULL << 40));
        assert_true(busy_files_record_deferral(b, "a", "film", 21000000001, 1ULL << 40));
        assert_true(busy_files_record_deferral(b, "a", "log", 11000000000, 50 << 20));
        busy_files_free(b);
}

/* It is no new one, and until it is told no copy has it anywhere (M6). */
static void a_large_file_is_moved_while_it_is_written(void **state)
{
        char path[300];
        struct manifest_row r;

        sh(0, "dd if=/dev/urandom of=a/log bs=1M count=30 status=none");
        play_level(&p);
        text_format(path, sizeof(path), "%s/a/log", p.node[0].path);
        int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
        sh(0, "mv a/log b/log.1");
        for (int i = 0; i < 3; i++)
                look_into("a");
        look_into("b");
        close(fd);
        assert_true(manifest_get(p.node[0].m.manifest, "b", "log.1", &r));
        manifest_row_destroy(&r);
}

/* Else each begins anew when it is another's turn, and none is ever told. */
static void two_hundred_busy_files(void **state)
{
        struct busy_files *b = busy_files_new();
        char name[16];

        for (int64_t now = 1; now < 1000000000; now += 100000000)
                for (int i = 0; i < 200; i++) {
                        text_format(name, sizeof(name), "log%d", i);
                        bool due = busy_files_record_deferral(b, "a", name, now, 0);
                        assert_true(due || now < 500000000);
                }
        busy_files_free(b);
}

static void moved_over_a_busy_file(void **state)
{
        struct timespec now;

        clock_gettime(CLOCK_MONOTONIC, &now);
        busy_files_start_cooldown(p.node[0].m.busy_files, "b", "y", item_timespec_ns(&now), 60000000000);
        sh(0, "mv a/x b/y");
        play_look(&p);
        play_follow(&p, 1);
        play_lead(&p, 1);
        assert_true(has(1, "one", true));
}

static void what_cannot_be_read_can_be_left(void **state)
{
        sh(0, "mkdir base global; touch PG_VERSION"); /* a database, which is never told */
        primary_scan_full(&p.node[0].lead);
        primary_scan_and_publish(&p.node[0].lead);
        assert_true(p.node[0].lead.read_error[0]); /* for status, until the next whole look */
        play_crash(&p, 0);
        atomic_store(&p.node[0].m.shutdown_requested, true);
        primary_role_run(&p.node[0].m); /* ends */
}

/* A write() that goes on for long has its time from the beginning: its end shows nowhere but in the event. */
static void read_while_it_is_written(void **state)
{
        struct node *n = &p.node[0];
        char path[300];
        struct manifest_row r;

        text_format(path, sizeof(path), "%s/a/x", n->path);
        int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
        assert_int_equal(write(fd, "half", 4), 4);
        look_into("a");
        assert_true(manifest_get(n->m.manifest, "a", "x", &r));
        assert_int_equal(r.item.size, 4);
        assert_int_equal(r.ctime, 0); /* so it is read again */
        manifest_row_destroy(&r);
        close(fd);
        look_into("a");
        assert_true(manifest_get(n->m.manifest, "a", "x", &r));
        assert_int_not_equal(r.ctime, 0);
        manifest_row_destroy(&r);
}

static time_t later;       /* seconds that the mirror takes to have passed, and files have not */
static void (*amid)(void); /* happens once, between the moments in which a look sees a file and opens it */

int clock_gettime(clockid_t clock, struct timespec *t)
{
        int r = (int)syscall(SYS_clock_gettime, clock, t);
        void (*happens)(void) = clock == CLOCK_MONOTONIC ? amid : nullptr;

        if (happens) {
                amid = nullptr;
                happens();
        }
        t->tv_sec += clock == CLOCK_REALTIME ? later : 0;
        return r;
}

/* The kernel dates a write through a mapping when the page was clean: a database that has one open for ever would
 * change its file under an old date. */
static void written_through_an_old_mapping(void **state)
{
        struct node *n = &p.node[0];
        struct statfs where;
        char path[300];
        struct manifest_row first, second;

        assert_int_equal(statfs(n->path, &where), 0);
        if (where.f_type == TMPFS_MAGIC)
                skip(); /* which dates the first write alone, whatever is done */
        text_format(path, sizeof(path), "%s/a/x", n->path);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        char *map = mmap(nullptr, 4, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        assert_ptr_not_equal(map, MAP_FAILED);
        close(fd);
        map[0] = 'O';
        later = 61;
        look_into("a");
        assert_true(manifest_get(n->m.manifest, "a", "x", &first));
        map[0] = 'A';
        look_into("a");
        later = 0;
        assert_true(manifest_get(n->m.manifest, "a", "x", &second));
        assert_int_not_equal(first.ctime, 0); /* it counted as read */
        assert_memory_not_equal(first.item.hash, second.item.hash, MIRROR_HASH_SIZE);
        manifest_row_destroy(&first);
        manifest_row_destroy(&second);
        munmap(map, 4);
}

static void write_new(const char *text)
{
        char path[300];

        text_format(path, sizeof(path), "%s/a/new", p.node[0].path);
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        assert_int_equal(write(fd, text, 4), 4);
        close(fd);
}

static void go_on_with_the_next(void)
{
        char from[300], to[300];

        text_format(from, sizeof(from), "%s/a/new", p.node[0].path);
        text_format(to, sizeof(to), "%s/a/done", p.node[0].path);
        assert_int_equal(rename(from, to), 0);
        write_new("2nd\n");
}

/* Who writes each file as "new" and then gives it its name: what is read may be the next one already. */
static void another_file_takes_the_name_amid_a_look(void **state)
{
        struct node *n = &p.node[0];

        if (!content_detect_fine_timestamps(n->m.tree.work_fd[WORK_DIR_STAGING]))
                skip(); /* so young a file is not read here */
        for (int i = 0; i < 3; i++) {
                write_new("1st\n");
                amid = go_on_with_the_next;
                path_set_add_name(&n->m.dirty_paths, "a", "new");
                primary_scan_and_publish(&n->lead);
                assert_null(amid);
                play_level(&p);
                sh(1, "test \"$(cat a/done a/new)\" = \"$(printf '1st\\n2nd')\"");
        }
        (void)content_detect_fine_timestamps(-1); /* as the others have it */
}

static void rewritten_all_the_time(void **state)
{
        char path[300];
        bool rests = false;

        sh(0, "dd if=/dev/zero of=a/big bs=1M count=16 status=none");
        play_level(&p);
        text_format(path, sizeof(path), "%s/a/big", p.node[0].path);
        pid_t writer = fork();
        if (writer == 0) {
                int fd = open(path, O_WRONLY | O_CLOEXEC);
                for (uint64_t i = 0; pwrite(fd, &i, sizeof(i), (off_t)(i * 4099 % (16 << 20))) > 0;)
                        i++;
                _exit(0);
        }
        for (int i = 0; i < 300 && !rests; i++) {
                struct timespec now;
                look_into("a");
                clock_gettime(CLOCK_MONOTONIC, &now);
                rests = busy_files_in_cooldown(p.node[0].m.busy_files, "a", "big", item_timespec_ns(&now));
        }
        kill(writer, SIGKILL);
        waitpid(writer, nullptr, 0);
        assert_true(rests); /* others have their turn */
}

static void moved_and_changed_again_and_again(void **state)
{
        sh(0, "mv a/x b/moved; echo more >>b/moved");
        play_look(&p);
        sh(0, "echo other >b/moved"); /* what was told can be had no more */
        play_follow(&p, 1);
        play_lead(&p, 1);
        assert_true(has(1, "one", true) || is_aside(1, "one"));
}

static void hand_change_then_takeover(void **state)
{
        sh(1, "rm a/x");
        p.node[1].m.dirty_paths.needs_full_scan = true;
        play_lead(&p, 1); /* it should have that file, and has not (M9) */
        sh(1, "echo other >a/x");
        play_level(&p);
        assert_true(has(2, "one", false) || has(0, "one", false));
        assert_true(has(2, "other", true));
}

static void mode_then_write_in_one_tick(void **state)
{
        for (int i = 0; i < 5; i++) {
                sh(0, "chmod 600 a/x; echo written >a/x; chmod 640 a/x; echo again >>a/x");
                play_level(&p);
                sh(1, "test \"$(stat -c %a a/x)\" = 640; test \"$(cat a/x)\" = 'written\nagain'");
                sh(0, "echo one >a/x");
                play_level(&p);
        }
}

static void power_cut_after_restart(void **state)
{
        sh(0, "echo confirmed >a/x");
        play_level(&p);
        /* the machine was off, nothing of this was synced, and the disk has something else */
        manifest_begin(p.node[0].m.manifest);
        manifest_set_bytes(p.node[0].m.manifest, "boot", "another", 7);
        assert_int_equal(manifest_commit(p.node[0].m.manifest), 0);
        play_crash(&p, 0);
        sh(0, ": >a/x");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(1, "confirmed")); /* M7: the good copy does not yield to what the cut has left */
}

static char on_disk[8]; /* of the first node's a/x: what it has had there since the last sync */

int syncfs(int fd)
{
        char path[300];

        if (fd == p.node[0].m.tree.root) {
                text_format(path, sizeof(path), "%s/a/x", p.node[0].path);
                (void)file_read(path, on_disk, sizeof(on_disk));
        }
        return (int)syscall(SYS_syncfs, fd);
}

/* The owner's process is started anew, then its power is cut. Of a file that is written in place the date may be on the disk and
 * the content not (M7). */
static void what_an_owner_has_told_is_on_the_disk_before_it_counts(void **state)
{
        struct node *n = &p.node[0];
        char path[300];
        struct stat st;

        text_copy(on_disk, sizeof(on_disk), "one\n");
        sh(0, "echo two | dd of=a/x conv=notrunc status=none");
        play_level(&p);
        play_lead(&p, 0);
        text_format(path, sizeof(path), "%s/a/x", n->path);
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        assert_int_equal(write(fd, on_disk, 4), 4);
        assert_int_equal(fstat(fd, &st), 0);
        close(fd);
        manifest_begin(n->m.manifest);
        manifest_update_inode(n->m.manifest, "a", "x", st.st_ino, item_timespec_ns(&st.st_ctim));
        assert_int_equal(manifest_commit(n->m.manifest), 0);
        play_power_cut(&p, 0);
        play_lead(&p, 0);
        play_level(&p);
        for (int i = 0; i < NODES; i++)
                sh(i, "test $(cat a/x) = two");
}

static void strangers_are_refused(void **state)
{
        static const char *const said[] = {"", "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
                                           "haven mirror 1\r\n"};
        struct channel_secret secret[2] = {{{7}}, {{8}}};
        uint8_t hello[CHANNEL_HELLO_SIZE];
        size_t which;
        int ends[2];

        for (size_t i = 0; i < ARRAY_SIZE(said); i++) {
                memset(hello, 'x', sizeof(hello));
                memcpy(hello, said[i], strlen(said[i]));
                assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
                assert_int_equal(write(ends[0], hello, sizeof(hello)), sizeof(hello));
                errno = 0;
                assert_null(channel_server_handshake(ends[1], secret, 2, &which));
                assert_int_equal(errno, EACCES);
                assert_int_equal(read(ends[0], hello, sizeof(hello)), 0); /* nor do they hear anything */
                close(ends[0]);
        }
}

/* Of which a message takes a millisecond or two: what is left of one must not count as nothing. */
static void a_fast_link_has_its_rate(void **state)
{
        static const _Atomic uint64_t rate = 20 << 20;
        static uint8_t bytes[40000];
        struct channel_secret secret = {{7}};
        struct reader message;
        size_t which;
        uint8_t tag;
        int ends[2];

        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
        pid_t other = fork();
        if (other == 0) {
                close(ends[0]);
                struct channel *w = channel_server_handshake(ends[1], &secret, 1, &which);
                while (w && channel_next_message(w, &tag, &message) == 0)
                        ;
                _exit(0);
        }
        close(ends[1]);
        struct channel *w = channel_client_handshake(ends[0], secret.bytes, 0);
        assert_non_null(w);
        channel_set_rate_limit(w, &rate);
        assert_int_equal(getrandom(bytes, sizeof(bytes), 0), sizeof(bytes));
        int64_t began = mirror_now_ms();
        for (size_t sent = 0; sent < 12 << 20; sent += sizeof(bytes))
                proto_send_file_data(w, 0, bytes, sizeof(bytes));
        assert_int_equal(channel_flush(w), 0);
        assert_true(mirror_now_ms() - began >= 480); /* 600, less what may leave at once */
        channel_close(w);
        assert_int_equal(waitpid(other, nullptr, 0), other);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(moved_and_old_name_used_again),
                TEST(a_missing_name_is_told_one_look_later),
                TEST(what_is_out_of_sight_does_not_count),
                TEST(takeover_amid_a_change_of_old_files),
                TEST(former_owner_follows),
                TEST(restart_with_old_manifest),
                TEST(restart_amid_a_change),
                TEST(a_directory_that_cannot_be_read),
                TEST(unmounted_in_mid_look),
                TEST(two_names_one_stale),
                TEST(work_areas_are_not_told),
                TEST(found_and_not_written_down),
                TEST(events_lost_in_mid_look),
                TEST(written_through_a_name_that_is_gone),
                TEST(a_directory_takes_the_place_of_another),
                TEST(a_young_file_is_put_off),
                TEST(a_link_comes_after_what_it_leads_to),
                cmocka_unit_test(a_large_new_file_is_waited_for),
                TEST(a_large_file_is_moved_while_it_is_written),
                cmocka_unit_test(two_hundred_busy_files),
                TEST(moved_over_a_busy_file),
                TEST(what_cannot_be_read_can_be_left),
                TEST(read_while_it_is_written),
                TEST(written_through_an_old_mapping),
                TEST(another_file_takes_the_name_amid_a_look),
                TEST(rewritten_all_the_time),
                TEST(moved_and_changed_again_and_again),
                TEST(hand_change_then_takeover),
                TEST(mode_then_write_in_one_tick),
                TEST(power_cut_after_restart),
                TEST(what_an_owner_has_told_is_on_the_disk_before_it_counts),
                cmocka_unit_test(strangers_are_refused),
                cmocka_unit_test(a_fast_link_has_its_rate),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
