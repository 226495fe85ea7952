/* Searches the local disks for the directories that the services' accounts can write, and for the files that
 * the services of root have written.
 *
 * Each run reads the usual places, and continues a walk through all others for a limited time. The cost of a run
 * therefore does not depend on the number of files. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/instant.h"
#include "base/path.h"
#include "base/text.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sys/xattr.h>
#include <unistd.h>

/* The unit of work is reading one name, which takes about 0.3 microseconds. */
#define DIRECTORY_WORK  40
#define FILE_WORK       6
#define WRITER_WORK     150 /* to determine the writer of a file */
#define USUAL_WORK      20000
#define RUN_WORK        100000
#define RUN_TIME        span_s(1)  /* for a slow disk */
#define SINGLE_RUN_TIME span_s(5)  /* if no later run continues */
#define PAUSE_PER_RUN   span_s(60) /* after a walk, for each run beyond the first that it took */
#define PAUSED_RUNS_MAX 30         /* The next walk must still find a file recent. */
#define DEPTH_MAX       24
#define FOUND_MAX       1000
#define SAMPLE_WORK     (16 * (FILE_WORK + 1))   /* for the files of one directory */
#define CHANGED_WORK    (2000 * (FILE_WORK + 1)) /* likewise, if a file was recently created in it */
#define WRITERS_MAX     8                        /* that are determined in one directory */

struct walk {
        const struct inspection *in;
        const json_t *accounts;
        json_t *found;
        const struct program *programs;
        size_t count;
        unsigned targets;
        json_t *cursor; /* the offset in each directory at which the walk was interrupted, the innermost first */
        int64_t work;
        instant deadline;
};

/* What is looked for in a directory */
enum target { TARGET_WRITABLE = 1, TARGET_WRITTEN = 2 };

static bool has_acl(const char *path)
{
        return lgetxattr(path, "system.posix_acl_access", nullptr, 0) > 0;
}

static void find_written_files(struct walk *w, const char *directory, const struct stat *st)
{
        auto_closedir DIR *d = opendir(directory);
        int64_t end =
                w->work - (inventory_is_recent(inspect_time_us(st->st_mtim)) ? CHANGED_WORK : SAMPLE_WORK);
        int writers = 0;
        char path[PATH_MAX];

        for (const struct dirent *e; w->work-- > end && writers < WRITERS_MAX && (e = directory_next(d));) {
                if (e->d_type != DT_REG && e->d_type != DT_UNKNOWN)
                        continue;
                text_format(path, sizeof(path), "%s/%s", directory, e->d_name);
                w->work -= FILE_WORK;
                writers += inventory_is_local(w->in, path) &&
                           inventory_attribute_file(w->programs, w->count, dirfd(d), path);
        }
        w->work -= DIRECTORY_WORK / 2 + writers * WRITER_WORK;
}

/* Examines the directory for the targets in the mask. Returns those for which its subdirectories must be searched. */
static unsigned visit(struct walk *w, const char *path, const struct stat *st, unsigned targets)
{
        bool is_own = inventory_has_user(w->accounts, st->st_uid) && !inventory_is_system_directory(path);

        if (targets & TARGET_WRITABLE &&
            (inventory_is_writable_by(w->accounts, st) || st->st_mode & S_IWOTH ||
             (st->st_mode & S_IWGRP && has_acl(path))) &&
            json_object_size(w->found) < FOUND_MAX)
                json_object_set_new(w->found, path, json_true());
        if (is_own || inventory_is_transient_name(basename(path)) ||
            (path_is_within(path, "/usr") && strcmp(path, "/usr") != 0 &&
             strrchr(path, '/') == path + strlen("/usr") && strcmp(path, "/usr/local") != 0))
                return 0;
        if (!(st->st_mode & S_IXOTH || inventory_has_group(w->accounts, st->st_gid) || has_acl(path)))
                targets &= st->st_uid == 0 ? TARGET_WRITTEN : 0;
        if (targets & TARGET_WRITTEN && inventory_belongs_to_machine(path))
                targets &= TARGET_WRITABLE;
        /* In a container's root or a backup of a machine, the same numbers stand for other accounts. */
        if (!targets || access(PATH_FORMAT("%s/etc/passwd", path), F_OK) == 0)
                return 0;
        bool is_resumed = json_array_size(w->cursor) > 0;
        if (targets & TARGET_WRITTEN && !is_resumed)
                find_written_files(w, path, st);
        return targets;
}

/* Returns false if the walk was interrupted. `directory` is "" for the root. */
/* NOLINTNEXTLINE(misc-no-recursion): `levels` limits the depth. */
static bool walk_directory(struct walk *w, const char *directory, int levels, unsigned targets)
{
        auto_closedir DIR *d = opendir(directory[0] ? directory : "/");
        size_t resumed = json_array_size(w->cursor);
        long offset = resumed ? (long)json_integer_value(json_array_get(w->cursor, resumed - 1)) : 0;
        char path[PATH_MAX];
        struct stat st;

        if (resumed && d) {
                seekdir(d, offset);
                json_array_remove(w->cursor, resumed - 1);
        }
        for (const struct dirent *e; d && (e = directory_next(d)); offset = telldir(d)) {
                bool is_complete = --w->work > 0;
                if (is_complete && (e->d_type == DT_DIR || e->d_type == DT_UNKNOWN)) {
                        w->work = instant_reached(instant_now(), w->deadline) ? 0 : w->work - DIRECTORY_WORK;
                        text_format(path, sizeof(path), "%s/%s", directory, e->d_name);
                        bool is_searched = text_is_sanitized(e->d_name) && inventory_is_local(w->in, path) &&
                                           fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                                           S_ISDIR(st.st_mode);
                        unsigned below = is_searched ? visit(w, path, &st, targets) : 0;
                        if (below && levels > 1)
                                is_complete = walk_directory(w, path, levels - 1, below);
                }
                if (!is_complete) {
                        json_array_append_new(w->cursor, json_integer(offset));
                        return false;
                }
                json_array_clear(w->cursor); /* The interrupted subdirectory might have been removed. */
        }
        return true;
}

static void search_usual_place(struct walk w, const char *path, int levels, unsigned target)
{
        w.work = USUAL_WORK;
        if (w.targets & target && inventory_is_local(w.in, path))
                (void)walk_directory(&w, path, levels, target);
}

/* The walk omits /usr, where a document root can be. */
static void search_usual_places(const struct walk *w)
{
        static const char *const parents[] = {"/var/lib", "/var/spool", "/var/www", "/var/cache",
                                              "/var/log", "/srv",       "/opt",     "/home"};
        const char *path;
        json_t *unused;

        for (size_t i = 0; i < ARRAY_SIZE(parents); i++)
                search_usual_place(*w, parents[i], 1, TARGET_WRITABLE);
        search_usual_place(*w, "/var/lib", 1, TARGET_WRITTEN);
        for (const struct program *p = w->programs; p < w->programs + w->count; p++)
                json_object_foreach (p->paths, path, unused) {
                        if (path_is_within(path, "/usr/share") && !inventory_is_system_directory(path))
                                search_usual_place(*w, path, 2, TARGET_WRITABLE);
                }
}

static void continue_walk(struct walk *w, json_t *memory)
{
        if (!json_equal(json_object_get(memory, "accounts"), w->accounts) ||
            !json_equal(json_object_get(memory, "replicated"), w->in->replicated)) {
                json_object_clear(memory);
                json_object_set(memory, "accounts", (json_t *)w->accounts);
                json_object_set(memory, "replicated", w->in->replicated);
                json_object_set_new(memory, "cursor", json_array());
        }
        if (instant_now().us < json_get_integer(memory, "due"))
                return;
        json_int_t runs = json_get_integer(memory, "runs");
        w->cursor = json_object_get(memory, "cursor");
        w->work = w->in->is_single_run ? INT64_MAX : RUN_WORK;
        w->deadline = instant_add(instant_now(), w->in->is_single_run ? SINGLE_RUN_TIME : RUN_TIME);
        bool is_complete = walk_directory(w, "", DEPTH_MAX, w->targets);
        json_object_set_new(memory, "runs", json_integer(is_complete ? 0 : runs + 1));
        if (is_complete) {
                json_array_clear(w->cursor);
                json_object_set_new(
                        memory, "due",
                        json_integer(instant_now().us + MIN(runs, PAUSED_RUNS_MAX) * PAUSE_PER_RUN.us));
        }
}

json_t *inventory_search(struct inspection *in, const struct program *programs, size_t count)
{
        json_t *found = inspect_ensure_object(in->memory, "writable"), *unused;
        json_auto_t *accounts = json_object();
        struct walk w = {.in = in,
                         .accounts = accounts,
                         .found = found,
                         .programs = programs,
                         .count = count,
                         .deadline = instant_add(instant_now(), RUN_TIME)};
        const char *path;
        void *next;

        json_object_foreach_safe (found, next, path, unused) {
                if (!inventory_is_local(in, path) || access(path, F_OK) == -1)
                        json_object_del(found, path);
        }
        for (size_t i = 0; i < count; i++) {
                json_object_update(accounts, programs[i].accounts);
                w.targets |= inventory_can_find_writes(&programs[i]) ? TARGET_WRITTEN : 0;
        }
        json_object_del(accounts, "root");
        json_object_del(accounts, "nobody");
        w.targets |= json_object_size(accounts) > 0 ? TARGET_WRITABLE : 0;
        if (!w.targets)
                return found;
        search_usual_places(&w);
        continue_walk(&w, inspect_ensure_object(in->memory, "walk"));
        if (json_object_size(found) == FOUND_MAX)
                inspect_report_skipped(in, "state", "only %d writable directories are searched for state",
                                       FOUND_MAX);
        else if (in->is_single_run && json_array_size(w.cursor) > 0)
                inspect_report_skipped(in, "state",
                                       "not all directories could be searched for state within 5 s");
        return found;
}
