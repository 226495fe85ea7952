/* Moves paths into and out of a volume, and mounts them.
 *
 * The directories at the root of the volume's file system are its catalog. KEY is a path with colons for its slashes.
 *
 *     paths/KEY           the data of a path that the volume holds
 *     paths/optionsKEY    a symbolic link whose text is the path's mount options
 *     incoming/KEY/NODE   an incomplete copy of a path whose data is still on the own disk of NODE
 *     trash/              directories that are being deleted
 *
 * Only the catalog decides where the data of a path is, and one rename() changes that on both nodes. */
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/compat/mount_api.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/directory_users.h"
#include "base/system/mount_visibility.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "storage/volume/copy.h"
#include "storage/volume/local_path.h"
#include "storage/volume/metadata.h"
#include "storage/volume/protection.h"
#include "storage/volume/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define PASSES_MAX    5
#define QUICK_PASS_MS 200

struct catalog {
        const struct volume *volume;
        int paths, incoming, trash;
};

#define KEY(path)         replace_character((char[NAME_MAX + 1]){0}, path, '/', ':')
#define MANIFEST(c, path) PATH_FORMAT("%s/manifest%s", (c)->volume->run_dir, KEY(path))
#define OPTIONS(path)     PATH_FORMAT("options%s", KEY(path))
#define OWN_COPY(c, path) PATH_FORMAT("%s/%s", KEY(path), (c)->volume->node)

static char *replace_character(char to[static NAME_MAX + 1], const char *text, char old, char new)
{
        text_copy(to, NAME_MAX + 1, text);
        for (char *at = to; (at = strchr(at, old));)
                *at = new;
        return to;
}

static int open_directory(int parent, const char *name)
{
        int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        volume_require(fd != -1, "open %s in the volume", name);
        return fd;
}

static int provide_directory(int parent, const char *name)
{
        if (!volume_has_entry(parent, name))
                volume_require(mkdirat(parent, name, 0700) == 0 && fsync(parent) == 0, "write to the volume");
        return open_directory(parent, name);
}

/* The descriptors stay open until the process exits. */
static struct catalog open_catalog(const struct volume *v)
{
        auto_close int root = open_directory(AT_FDCWD, v->root);
        struct stat st, device;

        if (fstat(root, &st) != 0 || stat(v->device, &device) != 0 || st.st_dev != device.st_rdev)
                agent_fail(AGENT_NOT_RUNNING, "%s is not mounted on %s", v->device, v->root);
        return (struct catalog){v, provide_directory(root, "paths"), provide_directory(root, "incoming"),
                                provide_directory(root, "trash")};
}

static DIR *open_listing(int parent, const char *name)
{
        DIR *list = fdopendir(open_directory(parent, name));

        volume_require(list != nullptr, "read the volume");
        return list;
}

/* Reads the next key of a listing as a path. Returns false at the end. */
static bool next_path(DIR *list, char path[static NAME_MAX + 1])
{
        const struct dirent *e;

        errno = 0;
        while ((e = directory_next(list)) && e->d_name[0] != ':')
                continue;
        volume_require(e || errno == 0, "read the volume");
        return e && replace_character(path, e->d_name, ':', '/');
}

static bool is_held(const struct catalog *c, const char *path)
{
        return volume_has_entry(c->paths, KEY(path));
}

static void append_path(char **list, const char *path)
{
        size_t count = 0;

        while (list[count])
                count++;
        if (count < VOLUME_PATHS_MAX && !text_is_listed(path, list))
                volume_require((list[count] = strdup(path)) != nullptr, "list the paths");
}

/* Returns true if `path` is strictly within a listed path. */
static bool is_below_listed(const char *path, char *const *list)
{
        for (; *list; list++)
                if (path_is_within(path, *list) && strcmp(path, *list) != 0)
                        return true;
        return false;
}

char *const *catalog_complete_paths(const struct volume *v)
{
        static char *all[VOLUME_PATHS_MAX + 1];
        const struct catalog c = open_catalog(v);
        auto_closedir DIR *held = open_listing(c.paths, "."), *incoming = open_listing(c.incoming, ".");
        char path[NAME_MAX + 1];

        while (next_path(held, path))
                if (!is_below_listed(path, v->paths))
                        append_path(all, path);
        while (next_path(incoming, path))
                if (!volume_has_entry(c.incoming, OWN_COPY(&c, path)))
                        append_path(all, path);
        for (char *const *wanted = v->paths; *wanted; wanted++)
                if (!is_below_listed(*wanted, all))
                        append_path(all, *wanted);
        return all;
}

static void move_to_trash(const struct catalog *c, int from, const char *path)
{
        struct stat st;

        (void)unlink(MANIFEST(c, path));
        volume_require(
                fstatat(from, KEY(path), &st, 0) == 0 &&
                        renameat(from, KEY(path), c->trash, PATH_FORMAT("%ju", (uintmax_t)st.st_ino)) == 0 &&
                        fsync(from) == 0,
                "remove %s from the volume", path);
}

void catalog_empty_trash(const struct volume *v)
{
        const struct catalog c = open_catalog(v);
        auto_closedir DIR *list = open_listing(c.trash, ".");

        for (const struct dirent *e; (e = directory_next(list));)
                copy_remove(c.trash, e->d_name);
}

/* --- Mounts --- */

static bool is_mounted(const struct catalog *c, const char *path)
{
        struct stat visible, held;

        return lstat(path, &visible) == 0 && fstatat(c->paths, KEY(path), &held, 0) == 0 &&
               visible.st_dev == held.st_dev && visible.st_ino == held.st_ino;
}

/* `is_bound` means that the volume itself is mounted on the path. */
static void refuse_other_mounts(const char *path, bool is_bound)
{
        struct mount_table t;

        errno = -mount_table_read("/proc/self/mountinfo", &t);
        volume_require(errno == 0, "read the mount table");
        const struct mount_entry *below = mount_find_visible_below(&t, path);
        if (!is_bound && mount_find_visible_at(&t, path))
                agent_fail(AGENT_FAILED, "%s is a mount point; list the directories in it instead", path);
        if (below)
                agent_fail(AGENT_FAILED,
                           "%s contains the mount point %s; unmount it, or list other directories", path,
                           below->point);
        mount_table_free(&t);
}

static size_t find_users(const char *directory, enum directory_use use,
                         pid_t ret_pid[static DIRECTORY_USERS_MAX])
{
        ssize_t count = directory_users_find(directory, use, ret_pid);

        volume_require(count >= 0, "read /proc");
        return (size_t)count;
}

/* Returns a text such as "redis-server (pid 812)", which is valid until the next call. */
static const char *describe_user(pid_t pid)
{
        static char text[64];
        char name[32];

        (void)proc_read_name(pid, name, sizeof(name));
        text_format(text, sizeof(text), "%s (pid %d)", name, pid);
        return text;
}

/* A server that was started on the placeholder would keep serving it. The server gets no chance to save its state,
 * which would overwrite the volume's. Its replacement finds the volume mounted. */
static void mount_path(const struct catalog *c, struct local_path *p)
{
        static pid_t users[DIRECTORY_USERS_MAX];
        size_t count = find_users(p->path, USE_WRITING, users);

        refuse_other_mounts(p->path, false);
        local_path_retire(p);
        auto_close int data = open_directory(c->paths, KEY(p->path));
        auto_close int placeholder = local_path_open_directory(p);
        auto_close int tree = open_tree(data, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
        volume_require(tree != -1, "mount %s", p->path);
        /* A later change of the options would not reach other mount namespaces. */
        protection_apply_options(p, c->paths, OPTIONS(p->path), tree);
        for (size_t i = 0; i < count; i++) {
                agent_log_event("killing %s, which uses this node's own %s instead of the volume",
                                describe_user(users[i]), p->path);
                (void)kill(users[i], SIGKILL);
        }
        volume_require(
                move_mount(tree, "", placeholder, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) == 0,
                "mount %s", p->path);
}

/* An earlier release has mounted the path without its options. */
static void restrict_mounted_path(const struct catalog *c, const char *path)
{
        if (volume_has_entry(c->paths, OPTIONS(path)))
                return;
        auto_local_path p = local_path_open(path);
        auto_close int mounted = local_path_open_directory(&p);
        protection_apply_options(&p, c->paths, OPTIONS(path), mounted);
}

void catalog_verify_mounts(const struct volume *v)
{
        const struct catalog c = open_catalog(v);
        auto_closedir DIR *list = open_listing(c.paths, ".");
        char path[NAME_MAX + 1];

        while (next_path(list, path))
                if (!is_mounted(&c, path))
                        agent_fail(AGENT_NOT_RUNNING, "%s is no longer mounted from the volume", path);
}

/* Records that the data of a new path is on this node. Returns false if the other node has recorded that before. */
static bool claim_path(const struct catalog *c, const char *path)
{
        auto_close int claims = provide_directory(c->incoming, KEY(path));
        auto_closedir DIR *list = open_listing(claims, ".");
        const struct dirent *claim = directory_next(list);

        if (claim && strcmp(claim->d_name, c->volume->node) != 0) {
                volume_print_fact("elsewhere", "the files of %s are still only on %s", path, claim->d_name);
                return false;
        }
        close(provide_directory(claims, c->volume->node));
        if (!volume_has_entry(AT_FDCWD, path)) {
                struct local_path created = local_path_open(path);
                local_path_close(&created);
        }
        return true;
}

/* A path that cannot be moved into the volume must stay usable, so it is opened only if its switch has begun. */
static void undo_switch(const char *path)
{
        char side[PATH_MAX];

        if (!volume_has_entry(AT_FDCWD,
                              PATH_FORMAT("%s/" SIDE_SWITCHING, local_path_format_side(path, side))))
                return;
        auto_local_path p = local_path_open(path);
        local_path_restore(&p);
}

static void settle_incoming_paths(const struct catalog *c)
{
        auto_closedir DIR *list = open_listing(c->incoming, ".");
        char path[NAME_MAX + 1];
        size_t count = 0;

        while (next_path(list, path)) {
                if (!is_held(c, path))
                        undo_switch(path);
                if (is_held(c, path) || !text_is_listed(path, c->volume->paths))
                        move_to_trash(c, c->incoming, path);
        }
        for (char *const *wanted = c->volume->paths; *wanted; wanted++) {
                (void)unlink(MANIFEST(c, *wanted));
                if (!is_held(c, *wanted) && claim_path(c, *wanted)) {
                        undo_switch(*wanted);
                        count++;
                }
        }
        volume_print_fact("incoming", "%zu", count);
}

void catalog_mount(const struct volume *v)
{
        const struct catalog c = open_catalog(v);
        auto_closedir DIR *list = open_listing(c.paths, ".");
        char path[NAME_MAX + 1], hashes[VOLUME_HASHES_SIZE] = "";
        size_t used = 0, outgoing = 0;

        /* A killed switch can have left a change of the catalog that is not durable yet. */
        volume_require(fsync(c.paths) == 0, "write to the volume");
        while (next_path(list, path)) {
                store_set_in_use(v, true);
                (void)unlink(MANIFEST(&c, path));
                used += text_format(hashes + used, sizeof(hashes) - used, "%08" PRIx32 " ", text_hash(path));
                outgoing += !text_is_listed(path, v->paths);
                if (is_mounted(&c, path)) {
                        restrict_mounted_path(&c, path);
                        continue;
                }
                if (agent_get_parameter("VOLUME_SERVICES_RUN")[0])
                        agent_fail(AGENT_NOT_RUNNING, "%s is not mounted from the volume", path);
                auto_local_path p = local_path_open(path);
                mount_path(&c, &p);
        }
        settle_incoming_paths(&c);
        owners_schedule_scan(v);
        store_set_in_use(v, used > 0);
        volume_print_fact("outgoing", "%zu", outgoing);
        volume_print_fact("paths", "%s", hashes);
}

void catalog_follow(const struct volume *v, const char *held)
{
        store_set_in_use(v, held[0] != '\0');
        for (char *const *path = v->paths; *path; path++) {
                if (!text_has_word(held, PATH_FORMAT("%08" PRIx32, text_hash(*path))))
                        continue;
                refuse_other_mounts(*path, false);
                auto_local_path p = local_path_open(*path);
                local_path_retire(&p);
                health_check_placeholder(*path);
        }
}

/* --- Processes outside the group --- */

[[noreturn]] static void fail_because_of_user(const char *path, pid_t pid)
{
        agent_fail(
                AGENT_FAILED,
                "%s uses %s, and does not stop with the group; stop that process, or add its service to the group",
                describe_user(pid), path);
}

static void refuse_users(const struct catalog *c, const char *path, const char *directory,
                         enum directory_use use)
{
        static pid_t users[DIRECTORY_USERS_MAX];

        if (find_users(directory, use, users) == 0)
                return;
        (void)file_write_text(PATH_FORMAT("%s/user", c->volume->run_dir), PATH_FORMAT("%d", users[0]), 0600);
        fail_because_of_user(path, users[0]);
}

/* The services are not stopped again while the cause of the last refusal remains. */
static void refuse_known_user(const struct catalog *c, const char *path)
{
        pid_t pid = (pid_t)file_read_number(PATH_FORMAT("%s/user", c->volume->run_dir), 0);

        if (pid > 0 && directory_users_include(pid, path, USE_ANY))
                fail_because_of_user(path, pid);
}

/* --- Copying --- */

/* Repeats the copy for as long as the passes become much shorter. */
static void copy_while_in_use(const struct catalog *c, const char *path, int from, int to)
{
        const struct copy_request request = {from, to, path, MANIFEST(c, path), false};
        int64_t before = INT64_MAX;

        refuse_known_user(c, path);
        health_require_room(path, from, to);
        for (int i = 0; i < PASSES_MAX; i++) {
                int64_t began = clock_now_ms(CLOCK_MONOTONIC);
                copy_tree(&request);
                int64_t took = clock_now_ms(CLOCK_MONOTONIC) - began;
                if (took < QUICK_PASS_MS || took > before / 2)
                        break;
                before = took;
        }
}

static void copy_in(const struct catalog *c, struct local_path *p)
{
        auto_close int from = local_path_open_directory(p);
        auto_close int to = open_directory(c->incoming, OWN_COPY(c, p->path));

        refuse_other_mounts(p->path, false);
        protection_require_for_adding(c->volume, p->path);
        copy_while_in_use(c, p->path, from, to);
        /* A reload that removes the volume must be refused well before the switch begins. */
        store_set_in_use(c->volume, true);
}

static void copy_out(const struct catalog *c, struct local_path *p)
{
        refuse_other_mounts(p->path, true);
        protection_require_for_removing(c->volume, p);
        if (!local_path_has_side_entry(p, SIDE_RETURNING))
                (void)unlink(MANIFEST(c, p->path));
        auto_close int from = open_directory(c->paths, KEY(p->path));
        auto_close int to = local_path_open_side_entry(p, SIDE_RETURNING);
        copy_while_in_use(c, p->path, from, to);
}

/* The directory loses its name before the last pass, so that nothing new can write to it. */
static void switch_in(const struct catalog *c, struct local_path *p)
{
        refuse_other_mounts(p->path, false);
        refuse_users(c, p->path, p->path, USE_WRITING);
        store_set_in_use(c->volume, true);
        local_path_withdraw(p);
        local_path_lock_placeholder(p);
        refuse_users(c, p->path, PATH_FORMAT("%s/" SIDE_SWITCHING, p->side_path), USE_WRITING_INDIRECTLY);
        auto_close int from = local_path_open_side_entry(p, SIDE_SWITCHING);
        auto_close int to = open_directory(c->incoming, OWN_COPY(c, p->path));
        copy_tree(&(struct copy_request){from, to, p->path, MANIFEST(c, p->path), true});
        volume_require(protection_record_options(p, c->paths, OPTIONS(p->path)) &&
                               renameat(c->incoming, OWN_COPY(c, p->path), c->paths, KEY(p->path)) == 0 &&
                               fsync(c->paths) == 0,
                       "add %s to the volume", p->path);
        agent_log_event("%s is now in the volume", p->path);
}

static void switch_out(const struct catalog *c, struct local_path *p)
{
        refuse_users(c, p->path, p->path, USE_ANY);
        volume_require(umount2(PATH_FORMAT("%s/%s", DESCRIPTOR_PATH(p->parent), p->name), UMOUNT_NOFOLLOW) ==
                               0,
                       "unmount %s", p->path);
        local_path_lock_placeholder(p);
        refuse_users(c, p->path, PATH_FORMAT("%s/paths/%s", c->volume->root, KEY(p->path)),
                     USE_WRITING_INDIRECTLY);
        auto_close int from = open_directory(c->paths, KEY(p->path));
        auto_close int to = local_path_open_side_entry(p, SIDE_RETURNING);
        copy_tree(&(struct copy_request){from, to, p->path, MANIFEST(c, p->path), true});
        local_path_install_copy(p);
        move_to_trash(c, c->paths, p->path);
        (void)unlinkat(c->paths, OPTIONS(p->path), 0);
        agent_log_event("%s has left the volume, and is now only on %s", p->path, c->volume->node);
}

typedef void transfer_fn(const struct catalog *c, struct local_path *p);

/* Removed paths have a round of their own, because an added path can overlap them or need their space. */
static void transfer_paths(const struct volume *v, transfer_fn *out, transfer_fn *in)
{
        const struct catalog c = open_catalog(v);
        auto_closedir DIR *list = open_listing(c.paths, ".");
        char path[NAME_MAX + 1];
        bool removes = false;

        while (next_path(list, path)) {
                if (text_is_listed(path, v->paths))
                        continue;
                auto_local_path p = local_path_open(path);
                out(&c, &p);
                removes = true;
        }
        for (char *const *wanted = v->paths; !removes && *wanted; wanted++) {
                if (is_held(&c, *wanted))
                        continue;
                auto_local_path p = local_path_open(*wanted);
                in(&c, &p);
        }
}

static void wait_for_verification(void)
{
        const char *path = agent_get_parameter("VOLUME_HOLD");
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);

        volume_require(fd == -1 ? errno == ENOENT : flock(fd, LOCK_EX) == 0, "lock %s", path);
}

void catalog_copy(const struct volume *v)
{
        wait_for_verification();
        transfer_paths(v, copy_out, copy_in);
}

void catalog_switch(const struct volume *v)
{
        transfer_paths(v, switch_out, switch_in);
}
