/* The same on the copies: what they may drop, believe, claim, and have to leave alone. */
#include "scene.h"

#include "base/text.h"
#include "mirror/fs/write_protect.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static void changes_that_no_event_tells(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;

        sh(1, "rm a/x");
        f->next_full_scan_ms = 0; /* a minute later */
        assert_true(replica_scan_tree(f));
        assert_int_equal(replica_pull_changes(f), 0);
        assert_true(has(1, "one", true));
}

/* Else it would be the truth after the next takeover (M11). */
static void changed_by_hand_while_it_rests(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;
        struct timespec now;

        clock_gettime(CLOCK_MONOTONIC, &now);
        busy_files_start_cooldown(p.node[1].m.busy_files, "a", "x", item_timespec_ns(&now), 60000000000);
        sh(1, "echo by hand >a/x");
        usleep(20000);
        path_set_add_dir(&p.node[1].m.dirty_paths, "a"); /* the last event of it */
        assert_true(replica_scan_tree(f));
        assert_int_equal(replica_pull_changes(f), 0);
        assert_true(has(1, "by hand", true));
        busy_files_remove(p.node[1].m.busy_files, "a", "x");
        f->next_busy_scan_ms = 0; /* a while later */
        assert_true(replica_scan_tree(f));
        assert_int_equal(replica_pull_changes(f), 0);
        assert_true(has(1, "one", true));
        assert_true(is_aside(1, "by hand"));
}

/* Between the look at the own tree and the exchange there is always a moment (M13). */
static void changed_by_hand_as_it_is_replaced(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;

        sh(0, "echo newer >a/x");
        play_look(&p);
        assert_true(replica_scan_tree(f));
        sh(1, "echo by hand >a/x");
        assert_int_equal(replica_pull_changes(f), 0);
        assert_true(has(1, "newer", true));
        assert_true(is_aside(1, "by hand"));
}

/* Its program goes on, and does not know (M13). */
static void written_late_by_a_former_owner(void **state)
{
        char path[300];

        text_format(path, sizeof(path), "%s/a/x", p.node[0].path);
        int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
        play_lead(&p, 1);
        sh(1, "echo newer >a/x");
        play_level(&p);
        assert_int_equal(write(fd, "late\n", 5), 5);
        close(fd);
        assert_true(has(0, "newer", true));
        assert_true(is_aside(0, "late"));
}

/* Too large to come with its news: what the owner has by then is another file (M12). */
static void changed_since_it_was_told(void **state)
{
        sh(0, "dd if=/dev/urandom of=a/big bs=100k count=1 status=none");
        play_look(&p);
        sh(0, "echo torn | dd of=a/big conv=notrunc status=none");
        assert_false(play_follow(&p, 1));
        sh(1, "test ! -e a/big");
        play_level(&p);
        assert_true(has(1, "torn", true));
}

static void a_new_directory_comes_with_its_files(void **state)
{
        sh(0, "mkdir -p 0/1/2; echo three >0/1/2/z; echo four >0/1/y");
        play_look(&p);
        assert_true(play_follow(&p, 1));
}

static bool add_name(void *user, const struct queued_change *w)
{
        strcat(user, w->name);
        return true;
}

/* A page is not there before the picture in it that was written first (M15). */
static void files_come_in_the_order_of_their_changes(void **state)
{
        static const struct {
                const char *name;
                int64_t at;
        } files[] = {{"a", 3}, {"b", 1}, {"c", 2}};
        struct manifest *m = p.node[1].m.manifest;
        struct queued_change w = {.item.type = ITEM_FILE, .dir = "a"};
        char order[8] = "";

        manifest_begin(m);
        change_queue_clear(m);
        for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
                text_copy(w.name, sizeof(w.name), files[i].name);
                w.sort_key = files[i].at;
                change_queue_put(m, &w);
        }
        change_queue_for_each(m, BATCH_FILES, CHANGE_WAITING, add_name, order);
        change_queue_clear(m);
        assert_int_equal(manifest_commit(m), 0);
        assert_string_equal(order, "bca");
}

/* Else a copy counts that a power cut takes back (M17). */
static void nothing_counts_before_it_is_on_the_disk(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;
        uint64_t before = timelines_newest(&f->applier.local_history).version;

        sh(0, "echo newer >a/x");
        play_look(&p);
        assert_int_equal(replica_pull_changes(f), 0);
        assert_true(has(1, "newer", true));
        assert_int_equal(timelines_newest(&f->applier.local_history).version, before);
        assert_int_equal(apply_flush(&f->applier), 0);
        assert_int_equal(timelines_newest(&f->applier.local_history).version, p.node[0].lead.scan.version);
}

/* What was replaced is not kept until nobody writes for a moment: there may be none all day. */
static void news_without_a_pause(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;
        char command[1024];

        for (int i = 0; i < 12; i++) {
                text_format(command, sizeof(command), "echo %d >a/x", i);
                sh(0, command);
                play_look(&p);
                f->applier.sync_duration = SPAN_ZERO;
                f->applier.unsynced_since = INSTANT_LONG_AGO; /* it has lasted */
                assert_int_equal(replica_pull_changes(f), 0);
                while (f->applier.sync_running && !atomic_load(&f->applier.bg_sync_done))
                        usleep(1000);
        }
        text_format(command, sizeof(command), "test $(ls '%s/held' | wc -l) -le 4",
                    p.node[1].m.tree.work_path);
        assert_int_equal(system(command), 0);
}

/* Nor is it late for ever where a sync takes longer than it takes the owner to have news. */
static void news_on_a_slow_disk(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;
        int64_t level = f->caught_up_ms;
        char command[64];

        for (int i = 0; i < 6; i++) {
                text_format(command, sizeof(command), "echo %d >a/x", i);
                sh(0, command);
                play_look(&p);
                f->applier.sync_duration = span_s(1);
                f->applier.unsynced_since = INSTANT_LONG_AGO;
                while (i % 2 == 0 && f->applier.sync_running && !atomic_load(&f->applier.bg_sync_done))
                        usleep(1000);
                atomic_store(&f->applier.bg_sync_done, i % 2 == 1); /* it takes two turns */
                assert_int_equal(replica_pull_changes(f), 0);
        }
        assert_true(f->caught_up_ms > level);
}

static bool disk_is_full, disk_has_no_size; /* as far as anybody asks */

int statvfs(const char *path, struct statvfs *ret)
{
        struct statfs is = {0};
        int r = statfs(path, &is);

        *ret = (struct statvfs){.f_frsize = (unsigned long)is.f_bsize,
                                .f_blocks = disk_has_no_size ? 0 : is.f_blocks,
                                .f_bfree = disk_is_full || disk_has_no_size ? 0 : is.f_bfree};
        return r;
}

/* What an owner had would pass for a change by hand, and be kept for good. */
static void nothing_comes_that_cannot_be_written_down(void **state)
{
        struct node *n = &p.node[1];

        sh(0, "echo newer >a/x");
        play_look(&p);
        disk_is_full = true;
        atomic_store(&n->m.shutdown_requested, true); /* nor does it wait for room */
        bool level = play_follow(&p, 1);
        disk_is_full = false;
        atomic_store(&n->m.shutdown_requested, false);
        assert_false(level);
        assert_true(n->follow.applier.disk_full);
        assert_non_null(strstr(n->follow.applier.error_text, n->manifest)); /* whose disk it is */
        assert_true(has(1, "one", true));
        play_level(&p);
        assert_true(has(1, "newer", true));
        /* what had no room all the same is looked at when there is some */
        sh(1, "rm a/x");
        n->follow.applier.needs_rescan = true;
        assert_int_equal(replica_pull_changes(&n->follow), 0);
        assert_true(replica_scan_tree(&n->follow));
        assert_int_equal(replica_pull_changes(&n->follow), 0);
        assert_true(has(1, "newer", true));
}

/* As a tmpfs without a limit, on a machine that has no disk. */
static void who_tells_no_size_has_room(void **state)
{
        sh(0, "echo newer >a/x");
        play_look(&p);
        disk_has_no_size = true;
        bool level = play_follow(&p, 1);
        disk_has_no_size = false;
        assert_true(level);
}

/* Nodes of two releases are together while a cluster gets the newer one. */
static void what_a_later_release_tells_is_left_alone(void **state)
{
        struct manifest *m = p.node[0].m.manifest;
        struct manifest_row r;

        manifest_begin(m);
        assert_true(manifest_get(m, "a", "x", &r));
        r.item.type = ITEM_TYPE_COUNT;
        manifest_put(m, "a", &r);
        manifest_row_destroy(&r);
        assert_int_equal(manifest_commit(m), 0);
        p.node[1].follow.needs_full_listing = true;
        assert_true(play_follow(&p, 1));
        assert_true(has(1, "one", true));
}

/* Its owner is a virtual machine that goes on from an older picture of its memory. */
static void who_knows_more_than_its_owner_is_told_all(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;

        sh(0, "echo newer >a/x");
        play_look(&p);
        f->received_version += 100;
        assert_int_equal(replica_pull_changes(f), 0);
        assert_true(has(1, "newer", true));
}

/* A bad sector in the older one must not keep the newer one away. */
static void an_older_file_that_cannot_be_read(void **state)
{
        struct node *n = &p.node[1];
        char path[300];
        struct stat st;

        sh(0, "dd if=/dev/urandom of=a/big bs=1M count=2 status=none");
        play_level(&p);
        text_format(path, sizeof(path), "%s/a/big", n->path);
        assert_int_equal(truncate(path, 1 << 20), 0); /* reads end as at an error */
        assert_int_equal(stat(path, &st), 0);
        manifest_begin(n->m.manifest);
        manifest_update_inode(n->m.manifest, "a", "big", st.st_ino, item_timespec_ns(&st.st_ctim));
        assert_int_equal(manifest_commit(n->m.manifest), 0);
        sh(0, "echo more >>a/big");
        play_look(&p);
        assert_int_equal(replica_pull_changes(&n->follow), 0);
        assert_int_equal(n->follow.applier.unfinished, 0);
        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(st.st_size, (2 << 20) + 5);
}

static bool can_write(const char *dir)
{
        char path[400];

        text_format(path, sizeof(path), "%s/written", dir);
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        return fd != -1 && close(fd) == 0 && unlink(path) == 0;
}

/* In mounts of its own: which of them is not as it should be; 0: all are. */
static int play_mounts(void)
{
        const struct mirror_tree *t = &p.node[0].m.tree;
        char link[300], path[300], inner[300], why[TREE_ERROR_SIZE];
        struct mirror_tree by_link;

        if (write_protect_set(t, true) != 0 || can_write(t->path) || write_protect_set(t, false) != 0 ||
            !can_write(t->path))
                return 1;
        /* a disk that somebody mounts over it meanwhile is not ours to unmount */
        if (mount("disk", t->path, "tmpfs", 0, nullptr) == -1)
                return 2;
        (void)write_protect_set(t, false);
        (void)write_protect_set(t, true);
        if (tree_is_available(t) || !can_write(t->path) || umount(t->path) == -1)
                return 3;
        /* what is mounted in it is not to be hidden, however one gets there */
        text_format(link, sizeof(link), "%s/link", p.place);
        text_format(path, sizeof(path), "%s/0/tree", link);
        text_format(inner, sizeof(inner), "%s/a", t->path);
        if (symlink(p.place, link) == -1 || mount("disk", inner, "tmpfs", 0, nullptr) == -1 ||
            tree_open(path, &by_link, why) < 0)
                return 4;
        if (write_protect_set(&by_link, true) != -EBUSY || umount(inner) == -1)
                return 5;
        tree_close(&by_link);
        /* one that is a link itself stays writable */
        text_format(path, sizeof(path), "%s/name", p.place);
        if (symlink(t->path, path) == -1 || tree_open(path, &by_link, why) < 0 ||
            write_protect_set(&by_link, true) == 0 || !can_write(path))
                return 9;
        tree_close(&by_link);
        return 0;
}

/* A service that runs on a copy, with mounts of its own, has to be able to write once this node is the owner. */
static int play_service(void)
{
        const char *path = p.node[0].path;
        char why[TREE_ERROR_SIZE], byte = 0;
        struct mirror_tree t;
        int up[2], status;

        if (mount(nullptr, "/", nullptr, MS_REC | MS_SHARED, nullptr) == -1 ||
            mount("disk", path, "tmpfs", 0, nullptr) == -1 || tree_open(path, &t, why) < 0 ||
            write_protect_set(&t, true) != 0 || write_protect_set(&t, true) != 0 || can_write(path) ||
            socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, up) == -1)
                return 6;
        pid_t service = fork();
        if (service == 0)
                _exit(unshare(CLONE_NEWNS) == -1 ||
                      mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) == -1 || can_write(path) ||
                      write(up[1], &byte, 1) != 1 || read(up[1], &byte, 1) != 1 || !can_write(path));
        if (read(up[0], &byte, 1) != 1 || write_protect_set(&t, false) != 0 || !can_write(path) ||
            write(up[0], &byte, 1) != 1 || waitpid(service, &status, 0) != service || status != 0)
                return 7;
        return tree_is_available(&t) ? 0 : 8; /* the disk itself stays */
}

static void mounts_of_others_stay(void **state)
{
        int status;
        pid_t child = fork();

        if (child == 0) {
                if (unshare(CLONE_NEWNS) == -1 ||
                    mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == -1)
                        _exit(77);
                int wrong = play_mounts();
                _exit(wrong ? wrong : play_service());
        }
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFEXITED(status));
        if (WEXITSTATUS(status) == 77)
                skip(); /* nobody may mount here */
        assert_int_equal(WEXITSTATUS(status), 0);
}

/* Else it takes over, and the files that it never got go everywhere. */
static void half_a_copy_is_none(void **state)
{
        play_lead(&p, 0); /* the files are of an earlier timeline now */
        sh(1, "rm a/x; mkdir a/x; mkfifo a/x/fifo");
        play_look(&p);
        assert_false(play_follow(&p, 1));
        sh(1, "rm -r a/x");
        play_level(&p);
}

static void names_of_one_file_leave_nothing_aside(void **state)
{
        sh(0, "ln a/x b/link; ln a/x b/third");
        play_level(&p);
        sh(0, "echo changed >a/x; rm b/third; ln a/x b/fourth");
        play_level(&p);
        sh(1, "test a/x -ef b/link; test a/x -ef b/fourth");
        sh(0, "rm a/x b/link b/fourth");
        play_level(&p);
        for (int i = 1; i < NODES; i++)
                assert_false(is_aside(i, "."));
}

/* Only another timeline puts aside what is held back (M14). */
static void a_copy_that_starts_anew_leaves_nothing_aside(void **state)
{
        sh(0, "echo newer >a/x");
        play_look(&p);
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
        assert_true(has(1, "one", false));
        play_crash(&p, 1);
        play_level(&p);
        assert_false(is_aside(1, "."));
}

/* A restart of the owner, too, leaves nothing aside where somebody writes a log meanwhile (M9). */
static void a_file_that_has_grown_lacks_nothing(void **state)
{
        play_crash(&p, 0);
        sh(0, "echo more >>a/x");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(has(1, "more", true));
        assert_false(is_aside(1, "."));
}

/* What is done on the owner is found where the kernel tells of it. False: it tells this node nothing. */
static bool do_watched(const char *text)
{
        struct node *n = &p.node[0];

        n->m.file_events = file_events_new(&n->m.tree);
        if (!n->m.file_events)
                return false;
        sh(0, text);
        for (int i = 0; i < 3; i++) {
                usleep(20000);
                primary_scan_and_publish(&n->lead);
        }
        file_events_free(n->m.file_events);
        n->m.file_events = nullptr;
        return true;
}

/* Between two looks: no manifest ever had it. */
static void written_through_a_name_that_came_and_went(void **state)
{
        if (!do_watched(
                    "ln a/x b/link; echo changed >b/link; rm b/link; ln a/x b/link; echo again >b/link; mv b/link ../link"))
                skip();
        sh(0, "rm ../link");
        play_follow(&p, 1);
        sh(1, "test \"$(cat a/x)\" = again");
}

static void written_through_a_name_that_another_file_took(void **state)
{
        if (!do_watched("ln a/x b/link; echo changed >b/link; mv b/y b/link"))
                skip();
        play_follow(&p, 1);
        sh(1, "test \"$(cat a/x)\" = changed; test \"$(cat b/link)\" = two");
}

/* As when a site gets a directory for each release. What somebody has put there stays, alone. */
static void a_link_takes_the_place_of_a_directory(void **state)
{
        sh(0, "mkdir -p a/c/d; echo three >a/c/d/z");
        play_level(&p);
        sh(2, "echo by hand >a/c/mine");
        sh(0, "mv a first; ln -s first a");
        play_level(&p);
        sh(1, "test -h a; test $(cat a/x) = one; test $(cat a/c/d/z) = three");
        assert_false(is_aside(1, "."));
        assert_true(is_aside(2, "by hand"));
        assert_false(is_aside(2, "one"));
        assert_false(is_aside(2, "three"));
}

/* A new owner's timeline contains the ones before: what it replaces was theirs, and nobody's own change (M9). */
static void a_takeover_leaves_nothing_aside(void **state)
{
        play_lead(&p, 1);
        sh(1, "echo newer >a/x; rm b/y");
        play_level(&p);
        for (int i = 0; i < NODES; i++)
                assert_false(is_aside(i, "."));
}

/* The owner dies before it has seen where a file went, and there it is removed (M9). */
static void what_was_out_of_sight_is_lacked(void **state)
{
        sh(0, "mv a/x b/moved");
        for (int i = 0; i < 3; i++)
                look_into("a");
        play_crash(&p, 0);
        sh(0, "rm b/moved");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(1, "one"));
}

/* No event tells of it (M11). */
static void changed_by_hand_while_it_was_off(void **state)
{
        play_crash(&p, 1);
        sh(1, "echo by hand >a/x");
        play_level(&p);
        assert_true(has(1, "one", true));
        assert_true(is_aside(1, "by hand"));
}

/* It had changed a file, and has it no more when it is the owner again: the others' older one has been replaced by nothing that
 * there is (M9). */
static void what_is_lacked_has_replaced_nothing(void **state)
{
        sh(0, "echo more >>a/x");
        play_look(&p); /* and nobody asks */
        play_lead(&p, 1);
        sh(0, "rm a/x");
        play_lead(&p, 0); /* without having followed */
        play_level(&p);
        assert_true(is_aside(1, "one"));
        assert_true(is_aside(2, "one"));
        sh(0, "echo newer >a/x");
        play_level(&p);
        sh(0, "echo newest >a/x");
        play_level(&p);
        assert_false(is_aside(1, "newer")); /* which has nothing to do with it */
}

static void what_is_lacked_had_another_name(void **state)
{
        sh(0, "mv a/x b/moved");
        play_look(&p);
        sh(0, "echo more >>b/moved");
        play_look(&p);
        play_lead(&p, 1);
        sh(0, "rm b/moved");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(1, "one"));
}

static void what_is_lacked_has_changed_places(void **state)
{
        sh(0, "mv a/x new; mv b/y a/x; mv new b/y");
        play_look(&p);
        sh(0, "echo more >>b/y");
        play_look(&p);
        play_lead(&p, 1);
        sh(0, "rm b/y");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(1, "one"));
}

/* As in a file that says "on" or "off": what has come again is nobody's last one. */
static void what_has_come_again_is_not_lacked(void **state)
{
        char command[1024];

        play_crash(&p, 0);
        sh(0, "echo off >a/x");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(1, "one"));
        text_format(command, sizeof(command), "rm -r '%s/aside/'*", p.node[1].m.tree.work_path);
        assert_int_equal(system(command), 0);
        sh(0, "echo one >a/x");
        play_level(&p);
        sh(0, "echo off >a/x");
        play_level(&p);
        assert_false(is_aside(1, "one"));
}

/* The same by its power: a file was being written, and is empty. */
static void what_a_power_cut_empties_has_replaced_nothing(void **state)
{
        play_lead(&p, 0); /* the files are of an earlier timeline now, and on the disk */
        play_level(&p);
        sh(0, "echo newer >a/x");
        play_look(&p);
        play_power_cut(&p, 0);
        sh(0, ": >a/x");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(1, "one"));
}

/* A copy that was away has the only one of a file that both owners since then should have had (M9). */
static void what_one_owner_lacked_the_next_lacks(void **state)
{
        play_crash(&p, 0);
        sh(0, "rm a/x");
        play_lead(&p, 0);
        while (!play_follow(&p, 1))
                ;
        play_lead(&p, 1);
        play_level(&p);
        assert_true(is_aside(2, "one"));
}

/* Two nodes may be the owner one after the other without hearing of each other (M10). */
static void an_older_timeline_is_not_followed(void **state)
{
        play_lead(&p, 1);
        play_lead(&p, 1);
        sh(1, "echo newer >a/x");
        play_look(&p);
        play_follow(&p, 2);
        uint64_t seen = p.node[1].lead.scan.timeline;
        play_lead(&p, 0); /* which was away */
        assert_true(p.node[0].lead.scan.timeline < seen);
        play_follow(&p, 2);
        assert_true(manifest_get_number(p.node[2].m.manifest, "seen") > seen);
}

/* Until it has all of the next owner's, what only it had told must not count (M18). */
static void a_former_owner_forgets_its_surplus(void **state)
{
        struct timelines mine;

        sh(0, "echo late >a/late");
        play_look(&p); /* and nobody asks */
        play_lead(&p, 1);
        sh(1, "echo newer >a/x");
        play_look(&p);
        sh(0, "rm a/x; mkdir a/x; mkfifo a/x/fifo");
        assert_false(play_follow(&p, 0));
        manifest_get_timelines(p.node[0].m.manifest, "mine", &mine);
        assert_true(mine.count > 0);
        for (size_t i = 0; i < mine.count; i++)
                assert_true(timelines_contain(&p.node[1].lead.history, mine.entries[i]));
        assert_true(is_aside(0, "late"));
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(names_of_one_file_leave_nothing_aside),
                TEST(changes_that_no_event_tells),
                TEST(changed_by_hand_while_it_rests),
                TEST(changed_by_hand_as_it_is_replaced),
                TEST(written_late_by_a_former_owner),
                TEST(changed_since_it_was_told),
                TEST(a_new_directory_comes_with_its_files),
                TEST(files_come_in_the_order_of_their_changes),
                TEST(nothing_counts_before_it_is_on_the_disk),
                TEST(news_without_a_pause),
                TEST(news_on_a_slow_disk),
                TEST(nothing_comes_that_cannot_be_written_down),
                TEST(who_tells_no_size_has_room),
                TEST(what_a_later_release_tells_is_left_alone),
                TEST(who_knows_more_than_its_owner_is_told_all),
                TEST(an_older_file_that_cannot_be_read),
                TEST(mounts_of_others_stay),
                TEST(half_a_copy_is_none),
                TEST(a_copy_that_starts_anew_leaves_nothing_aside),
                TEST(a_file_that_has_grown_lacks_nothing),
                TEST(written_through_a_name_that_came_and_went),
                TEST(written_through_a_name_that_another_file_took),
                TEST(a_link_takes_the_place_of_a_directory),
                TEST(a_takeover_leaves_nothing_aside),
                TEST(what_was_out_of_sight_is_lacked),
                TEST(changed_by_hand_while_it_was_off),
                TEST(what_is_lacked_has_replaced_nothing),
                TEST(what_is_lacked_had_another_name),
                TEST(what_is_lacked_has_changed_places),
                TEST(what_has_come_again_is_not_lacked),
                TEST(what_a_power_cut_empties_has_replaced_nothing),
                TEST(what_one_owner_lacked_the_next_lacks),
                TEST(an_older_timeline_is_not_followed),
                TEST(a_former_owner_forgets_its_surplus),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
