/* Searches the local disks for the directories that the services' accounts can write.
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
#include <sys/xattr.h>
#include <unistd.h>

/* The unit of work is reading one name, which takes about 0.3 microseconds. */
#define DIRECTORY_WORK  40
#define USUAL_WORK      20000
#define RUN_WORK        100000
#define RUN_TIME        span_s(1)  /* for a slow disk */
#define SINGLE_RUN_TIME span_s(5)  /* if no later run continues */
#define PAUSE_PER_RUN   span_s(60) /* after a walk, for each run beyond the first that it took */
#define DEPTH_MAX       24
#define FOUND_MAX       1000

struct walk {
        const struct inspection *in;
        const json_t *accounts;
        json_t *found;
        json_t *cursor; /* the offset in each directory at which the walk was interrupted, the innermost first */
        int64_t work;
        instant deadline;
};

static bool has_acl(const char *path)
{
        return lgetxattr(path, "system.posix_acl_access", NULL, 0) > 0;
}

/* Records the directory if it is writable. Returns whether its subdirectories must be searched. */
static bool visit(struct walk *w, const char *path, const struct stat *st)
{
        bool is_own = inventory_has_user(w->accounts, st->st_uid) && !inventory_is_system_directory(path);

        if ((inventory_is_writable_by(w->accounts, st) || st->st_mode & S_IWOTH ||
             (st->st_mode & S_IWGRP && has_acl(path))) &&
            json_object_size(w->found) < FOUND_MAX)
                json_object_set_new(w->found, path, json_true());
        if (is_own || inventory_is_transient_name(basename(path)) ||
            (path_is_within(path, "/usr") && strcmp(path, "/usr") != 0 &&
             strrchr(path, '/') == path + strlen("/usr") && strcmp(path, "/usr/local") != 0))
                return false;
        /* In a container's root or a backup of a machine, the same numbers stand for other accounts. */
        return (st->st_mode & S_IXOTH || inventory_has_group(w->accounts, st->st_gid) || has_acl(path)) &&
               access(PATH_FORMAT("%s/etc/passwd", path), F_OK) == -1;
}

/* Returns false if the walk was interrupted. `directory` is "" for the root. */
/* NOLINTNEXTLINE(misc-no-recursion): `levels` limits the depth. */
static bool walk_directory(struct walk *w, const char *directory, int levels)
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
        for (const struct dirent *e; (e = directory_next(d)); offset = telldir(d)) {
                bool is_complete = --w->work > 0;
                if (is_complete && (e->d_type == DT_DIR || e->d_type == DT_UNKNOWN)) {
                        w->work = instant_reached(instant_now(), w->deadline) ? 0 : w->work - DIRECTORY_WORK;
                        text_format(path, sizeof(path), "%s/%s", directory, e->d_name);
                        if (text_is_sanitized(e->d_name) && inventory_is_local(w->in, path) &&
                            fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                            S_ISDIR(st.st_mode) && visit(w, path, &st) && levels > 1)
                                is_complete = walk_directory(w, path, levels - 1);
                }
                if (!is_complete) {
                        json_array_append_new(w->cursor, json_integer(offset));
                        return false;
                }
                json_array_clear(w->cursor); /* The interrupted subdirectory might have been removed. */
        }
        return true;
}

static void search_usual_place(struct walk w, const char *path, int levels)
{
        w.work = USUAL_WORK;
        if (inventory_is_local(w.in, path))
                (void)walk_directory(&w, path, levels);
}

/* The walk omits /usr, where a document root can be. */
static void search_usual_places(const struct walk *w, const struct program *programs, size_t count)
{
        static const char *const parents[] = {"/var/lib", "/var/spool", "/var/www", "/var/cache",
                                              "/var/log", "/srv",       "/opt",     "/home"};
        const char *path;
        json_t *unused;

        for (size_t i = 0; i < ARRAY_SIZE(parents); i++)
                search_usual_place(*w, parents[i], 1);
        for (const struct program *p = programs; p < programs + count; p++)
                json_object_foreach(p->paths, path, unused)
                {
                        if (path_is_within(path, "/usr/share") && !inventory_is_system_directory(path))
                                search_usual_place(*w, path, 2);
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
        bool is_complete = walk_directory(w, "", DEPTH_MAX);
        json_object_set_new(memory, "runs", json_integer(is_complete ? 0 : runs + 1));
        if (is_complete) {
                json_array_clear(w->cursor);
                json_object_set_new(memory, "due", json_integer(instant_now().us + runs * PAUSE_PER_RUN.us));
        }
}

json_t *inventory_search(struct inspection *in, const struct program *programs, size_t count)
{
        json_t *found = inspect_ensure_object(in->memory, "writable"), *unused;
        json_auto_t *accounts = json_object();
        struct walk w = {.in = in,
                         .accounts = accounts,
                         .found = found,
                         .deadline = instant_add(instant_now(), RUN_TIME)};
        const char *path;
        void *next;

        json_object_foreach_safe(found, next, path, unused)
        {
                if (!inventory_is_local(in, path) || access(path, F_OK) == -1)
                        json_object_del(found, path);
        }
        for (size_t i = 0; i < count; i++)
                json_object_update(accounts, programs[i].accounts);
        json_object_del(accounts, "root");
        json_object_del(accounts, "nobody");
        if (json_object_size(accounts) == 0)
                return found;
        search_usual_places(&w, programs, count);
        continue_walk(&w, inspect_ensure_object(in->memory, "walk"));
        if (json_object_size(found) == FOUND_MAX)
                inspect_report_skipped(in, "state", "only %d writable directories are searched for state",
                                       FOUND_MAX);
        else if (in->is_single_run && json_array_size(w.cursor) > 0)
                inspect_report_skipped(in, "state",
                                       "not all directories could be searched for state within 5 s");
        return found;
}
