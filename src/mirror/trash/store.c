/* The layout on disk that the trash and the quarantine share. Other threads may remove files during a walk. */
#include "mirror/trash/trash.h"

#include "base/array.h"
#include "base/directory.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "mirror/apply/apply.h"
#include "mirror/net/protocol.h"
#include "mirror/request/format.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#define MINUTE_FORMAT "%Y-%m-%d_%H.%M."

/* Returns true if only this process's user can write to the trash directory `fd`. The check is needed because
 * a user with write access to the work area's parent could substitute a work area of their own, with forged
 * files that a restore would then install. */
static bool is_writable_only_by_self(int fd)
{
        struct stat st;

        return fstat(fd, &st) == 0 && st.st_uid == geteuid() && !(st.st_mode & (S_IWGRP | S_IWOTH));
}

static bool quarantine_trash(const struct mirror_tree *tree)
{
        int quarantine_fd = tree->work_fd[WORK_DIR_QUARANTINE];
        time_t now = time(nullptr);
        char name[64];
        struct tm tm;

        strftime(name, sizeof(name), "%Y-%m-%d_%H.%M.%S-" TRASH_DIRECTORY, localtime_r(&now, &tm));
        if (renameat2(quarantine_fd, "../" TRASH_DIRECTORY, quarantine_fd, name, RENAME_NOREPLACE) == -1)
                return false;
        log_warning(
                "%s: moved the saved copies of deleted files to %s/aside/%s, because another user could have changed them. 'haven mirror restore' cannot restore these files; check and copy them manually if you need them",
                tree->path, tree->work_path, name);
        return true;
}

int trash_open(const struct mirror_tree *tree, bool create)
{
        for (int attempt = 0;; attempt++) {
                if (create)
                        (void)mkdirat(tree->work_fd[WORK_DIR_QUARANTINE], "../" TRASH_DIRECTORY, 0700);
                auto_close int fd = openat(tree->work_fd[WORK_DIR_QUARANTINE], "../" TRASH_DIRECTORY,
                                           O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
                if (fd == -1)
                        return -errno;
                if (is_writable_only_by_self(fd))
                        return take_fd(&fd);
                if (attempt > 0 || !quarantine_trash(tree))
                        return -EPERM;
        }
}

void trash_format_generation(int64_t seconds, int digit, char name[static TRASH_GENERATION_SIZE])
{
        time_t when = (time_t)seconds;
        struct tm tm;

        gmtime_r(&when, &tm);
        size_t n = strftime(name, TRASH_GENERATION_SIZE - 1, MINUTE_FORMAT, &tm);
        text_format(name + n, TRASH_GENERATION_SIZE - n, "%d", digit);
}

int64_t trash_parse_generation_time(const char *name)
{
        struct tm tm = {0};
        const char *end = strptime(name, MINUTE_FORMAT, &tm);

        return end == name + TRASH_GENERATION_SIZE - 2 && *end && (end[1] == '\0' || end[1] == '/')
                       ? timegm(&tm)
                       : -1;
}

static int64_t minute_end_ns(const char *name)
{
        char generation[TRASH_GENERATION_SIZE];

        text_copy(generation, sizeof(generation), name);
        return (trash_parse_generation_time(generation) + 60) * NS_PER_SECOND;
}

bool trash_find_next_generation(int trash, const char *after, char name[static TRASH_GENERATION_SIZE])
{
        auto_listing struct dir_listing names = {0};

        (void)dir_listing_read(trash, ".", &names);
        for (size_t i = 0; i < names.count; i++)
                if (strcmp(names.name[i], after) > 0 && trash_parse_generation_time(names.name[i]) >= 0)
                        return text_copy(name, TRASH_GENERATION_SIZE, names.name[i]);
        return false;
}

/* Reads the deletion time and mtime from an extended attribute of a directory in the trash. The directory's
 * own timestamps are useless, because adding entries changes them. */
static bool read_times_xattr(int fd, const char *attribute, int64_t *ret_deleted_ns, int64_t *ret_mtime)
{
        char text[64], *end;
        ssize_t n = fgetxattr(fd, attribute, text, sizeof(text) - 1);

        if (n <= 0)
                return false;
        text[n] = '\0';
        *ret_deleted_ns = strtoll(text, &end, 10);
        *ret_mtime = strtoll(end, nullptr, 10);
        return true;
}

struct walk_state {
        int trash;
        bool quarantine;
        const char *top;
        trash_entry_fn *on_entry;
        void *user;
        /* the latest possible deletion time in the per-minute directory (generation) that is being walked */
        int64_t latest_ns;
        char **stack; /* the directories that have not been visited yet */
        size_t count, capacity;
        bool stopped;
        int error;
};

static void push_directory(struct walk_state *w, const char *id)
{
        if (ARRAY_RESERVE(w->stack, w->capacity, w->count + 1) && (w->stack[w->count] = strdup(id)))
                w->count++;
        else
                w->error = -ENOMEM;
}

static struct trash_entry entry_from_id(const char *id)
{
        size_t n = strcspn(id, "/");

        return (struct trash_entry){.id = id, .path = id + n + (id[n] == '/')};
}

static void visit_name(struct walk_state *w, int fd, const char *dir, const char *name)
{
        char id[ITEM_PATH_SIZE];

        if (!item_path_join(dir, name, id))
                return;
        struct trash_entry e = entry_from_id(id);
        bool below = request_path_is_below(e.path, w->top);
        if (!below && !request_path_is_below(w->top, e.path))
                return;
        if (fstatat(fd, name, &e.st, AT_SYMLINK_NOFOLLOW) == -1) {
                w->error = errno == ENOENT ? w->error : -errno;
        } else if (S_ISDIR(e.st.st_mode)) {
                push_directory(w, id);
        } else if (below) {
                /* The ctime is the time of the deletion, but removing another hard link later changes it too.
                 * The trash has one directory per minute of deletion, so limit the time to the end of that
                 * minute. */
                int64_t ctime = item_timespec_ns(&e.st.st_ctim);

                e.deleted = true;
                e.deleted_ns = ctime < w->latest_ns ? ctime : w->latest_ns;
                e.mtime = item_timespec_ns(&e.st.st_mtim);
                w->stopped = !w->on_entry(w->user, &e);
        }
}

static void visit_directory(struct walk_state *w, const char *id)
{
        struct trash_entry e = entry_from_id(id);
        auto_closedir DIR *d = tree_open_stream(w->trash, id);
        int fd = d ? dirfd(d) : -1;

        if (!d || fstat(fd, &e.st) == -1) {
                w->error = errno == ENOENT || errno == ENOTDIR ? w->error : -errno;
                return;
        }
        e.deleted = read_times_xattr(fd, TRASH_DELETED_XATTR, &e.deleted_ns, &e.mtime);
        e.has_attributes = e.deleted || read_times_xattr(fd, TRASH_PARENT_XATTR, &e.deleted_ns, &e.mtime);
        /* A directory in the quarantine has its original attributes, unless these were unknown. */
        e.has_attributes |=
                w->quarantine && e.path[0] && (e.st.st_uid != geteuid() || (e.st.st_mode & 07777) != 0700);
        w->stopped = !w->on_entry(w->user, &e);
        for (const struct dirent *child; !w->stopped && (child = directory_next(d));)
                visit_name(w, fd, id, child->d_name);
}

static int walk_generations(struct walk_state *w, const char *prefix)
{
        auto_listing struct dir_listing names = {0};

        w->error = dir_listing_read(w->trash, ".", &names);
        for (size_t i = 0; i < names.count && !w->stopped; i++) {
                const char *name = names.name[i];

                if (name[0] == '.' || trash_is_quarantine_id(name) != w->quarantine ||
                    !text_starts_with(name, prefix))
                        continue;
                w->latest_ns = w->quarantine ? INT64_MAX : minute_end_ns(name);
                push_directory(w, name);
                while (w->count > 0) {
                        char *id = w->stack[--w->count];

                        if (!w->stopped)
                                visit_directory(w, id);
                        free(id);
                }
        }
        free(w->stack);
        return w->error;
}

int trash_walk(int trash, const char *prefix, const char *top, trash_entry_fn *on_entry, void *user)
{
        struct walk_state w = {.trash = trash, .top = top, .on_entry = on_entry, .user = user};

        return walk_generations(&w, prefix);
}

int trash_walk_quarantine(const struct mirror_tree *tree, const char *top, trash_entry_fn *on_entry,
                          void *user)
{
        struct walk_state w = {.trash = tree->work_fd[WORK_DIR_QUARANTINE],
                               .quarantine = true,
                               .top = top,
                               .on_entry = on_entry,
                               .user = user};

        return walk_generations(&w, "");
}

bool trash_is_quarantine_id(const char *id)
{
        return trash_parse_generation_time(id) < 0;
}

bool trash_can_trust_quarantined(const struct mirror_tree *tree, const char *id)
{
        char generation[ITEM_NAME_SIZE];

        text_format(generation, sizeof(generation), "%.*s", (int)strcspn(id, "/"), id);
        return is_writable_only_by_self(tree->work_fd[WORK_DIR_QUARANTINE]) &&
               !strstr(generation, "-" TRASH_DIRECTORY); /* See quarantine_trash(). */
}

int trash_open_entry(int trash, const char *id, struct item *ret_item)
{
        int fd = entry_open(trash, id, ret_item);
        int64_t deleted_ns;

        if (fd >= 0 && ret_item->type == ITEM_DIRECTORY &&
            !read_times_xattr(fd, TRASH_DELETED_XATTR, &deleted_ns, &ret_item->mtime))
                (void)read_times_xattr(fd, TRASH_PARENT_XATTR, &deleted_ns, &ret_item->mtime);
        return fd;
}

int trash_make_directories(int store, const struct mirror_tree *tree, const char *id,
                           trash_new_directory_fn *on_new, const void *user)
{
        int fd = tree_open_below(store, id);
        char part[ITEM_PATH_SIZE];

        if (fd != -ENOENT)
                return fd;
        fd = tree_open_below(store, "");
        for (size_t used = 0, n; id[used] && fd >= 0; used += n + (id[used + n] == '/')) {
                auto_close int above = fd;
                auto_item struct item is = {0};

                n = strcspn(id + used, "/");
                text_format(part, sizeof(part), "%.*s", (int)(used + n), id);
                bool is_new = mkdirat(above, part + used, 0700) == 0;
                fd = is_new || errno == EEXIST ? tree_open_below(above, part + used) : -errno;
                if (!is_new || fd < 0)
                        continue;
                auto_close int original = entry_open(tree->root, entry_from_id(part).path, &is);
                on_new(user, fd, part, original >= 0 && is.type == ITEM_DIRECTORY ? &is : nullptr);
        }
        return fd;
}

/* --- Adding to the quarantine --- */

#define VERSIONS_MAX 1000 /* of one path under one date */

static void copy_directory_attributes(const void *user, int fd, const char *id, const struct item *original)
{
        if (original)
                (void)apply_file_attributes(fd, original);
}

static int make_quarantine_directory(const struct mirror_tree *tree, char *generation, int version,
                                     const char *dir)
{
        char id[ITEM_PATH_SIZE], suffix[16] = "";
        time_t now = time(nullptr);
        struct tm tm;

        if (!generation[0])
                strftime(generation, QUARANTINE_GENERATION_SIZE, "%Y-%m-%d_%H.%M.%S", localtime_r(&now, &tm));
        if (version > 0)
                text_format(suffix, sizeof(suffix), ".%03d", version);
        if (text_format(id, sizeof(id), "%s%s/%s", generation, suffix, dir) + ITEM_NAME_SIZE >= sizeof(id))
                return -ENAMETOOLONG;
        return trash_make_directories(tree->work_fd[WORK_DIR_QUARANTINE], tree, id, copy_directory_attributes,
                                      nullptr);
}

int quarantine_prepare(const struct mirror_tree *tree, char generation[static QUARANTINE_GENERATION_SIZE],
                       const char *dir)
{
        auto_close int fd = make_quarantine_directory(tree, generation, 0, dir);

        return fd == -ENOSPC || fd == -EDQUOT ? fd : 0;
}

int quarantine_add(const struct mirror_tree *tree, char generation[static QUARANTINE_GENERATION_SIZE],
                   int from, const char *file, const char *path)
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        int error = faccessat(from, file, F_OK, AT_SYMLINK_NOFOLLOW) == -1 ? -errno : -EEXIST;

        for (int version = 0; version < VERSIONS_MAX && error == -EEXIST; version++) {
                auto_close int at = make_quarantine_directory(tree, generation, version, dir);

                error = at < 0 ? at : renameat2(from, file, at, name, RENAME_NOREPLACE) == -1 ? -errno : 0;
                /* A file is in the way of a directory, or an operator has just removed the directory. */
                if (error == -ENOTDIR || error == -ELOOP || error == -ENOENT)
                        error = -EEXIST;
        }
        return error;
}

/* --- The names of owners --- */

/* maximum size of TRASH_OWNERS_XATTR; the last IDs of a very long ACL are omitted */
#define OWNER_RECORD_SIZE      2048
#define OWNER_LINE_PREFIX_SIZE 16
/* A symbolic link is open with O_PATH, which fsetxattr() does not accept. */
#define FD_PATH(fd) PATH_FORMAT("/proc/self/fd/%d", fd)
/* stored for a local ID to which several of the primary's IDs map; ":" cannot be a valid name */
#define AMBIGUOUS_NAME ":"

struct owner_record {
        char text[OWNER_RECORD_SIZE];
        struct id_map *id_map;
        struct channel *channel;
        int error;
};

static size_t format_owner_line_prefix(const struct identity *i, char key[static OWNER_LINE_PREFIX_SIZE])
{
        return text_format(key, OWNER_LINE_PREFIX_SIZE, "%c %u ", i->is_group ? 'g' : 'u', i->id);
}

/* Looks up the user or group ID of `i` in `text`, the value of TRASH_OWNERS_XATTR, and sets `i->name`.
 * Returns false if the ID is not listed. */
static bool find_recorded_name(const char *text, struct identity *i)
{
        char key[OWNER_LINE_PREFIX_SIZE];
        size_t n = format_owner_line_prefix(i, key);

        for (const char *end; (end = strchr(text, '\n')); text = end + 1)
                if (strncmp(text, key, n) == 0) {
                        text_format(i->name, sizeof(i->name), "%.*s", (int)(end - text - (ptrdiff_t)n),
                                    text + n);
                        return true;
                }
        return false;
}

static uint32_t append_owner_name(void *user, bool is_group, uint32_t id)
{
        struct owner_record *r = user;
        struct identity i = {.is_group = is_group, .id = id};
        size_t used = strlen(r->text);
        char key[OWNER_LINE_PREFIX_SIZE];

        if (id == 0 || find_recorded_name(r->text, &i))
                return id;
        int error = id_map_reverse_lookup(r->id_map, &i);
        const char *name = error == -ENOTUNIQ ? AMBIGUOUS_NAME : i.name;
        if (error != -EAGAIN && used + format_owner_line_prefix(&i, key) + strlen(name) + 1 < sizeof(r->text))
                text_format(r->text + used, sizeof(r->text) - used, "%s%s\n", key, name);
        return id;
}

void trash_record_owners(struct id_map *replica, int fd, const struct item *is)
{
        struct owner_record r = {.id_map = replica};

        id_map_visit_item_ids(is, append_owner_name, &r);
        if (r.text[0])
                (void)setxattr(FD_PATH(fd), TRASH_OWNERS_XATTR, r.text, strlen(r.text), 0);
        else
                (void)removexattr(FD_PATH(fd), TRASH_OWNERS_XATTR);
}

static uint32_t send_owner_name(void *user, bool is_group, uint32_t id)
{
        struct owner_record *r = user;
        struct identity i = {.is_group = is_group, .id = id};

        if (id == 0 || r->error)
                return id;
        if (!find_recorded_name(r->text, &i) && identity_find_name(&i, true) == IDENTITY_PENDING)
                r->error = -EAGAIN;
        else if (strcmp(i.name, AMBIGUOUS_NAME) == 0)
                r->error = -ENOTUNIQ;
        else
                proto_send_owner_name(r->channel, &i);
        return id;
}

int trash_send_owners(struct channel *w, int fd, const struct item *is)
{
        struct owner_record r = {.channel = w};

        (void)getxattr(FD_PATH(fd), TRASH_OWNERS_XATTR, r.text, sizeof(r.text) - 1);
        id_map_visit_item_ids(is, send_owner_name, &r);
        return r.error;
}

/* --- The records of dropped files --- */

#define PREFIX            "dropped-"
#define INCOMPLETE_SUFFIX ".incomplete"
#define LOG_NAME_SIZE     48
#define LOG_BYTES_MAX     (64 << 20) /* for all minutes together */

static _Atomic uint64_t dropped_count;

/* Replaces the log by an empty file, which fits on a full disk. */
static void mark_incomplete(int trash, const char *log)
{
        (void)unlinkat(trash, log, 0);
        (void)mknodat(trash, PATH_FORMAT("%s" INCOMPLETE_SUFFIX, log), S_IFREG | 0600, 0);
}

void trash_dropped_add(int trash, const char *path, int64_t deleted_ns, int64_t mtime)
{
        char log[LOG_NAME_SIZE] = PREFIX, record[ITEM_PATH_SIZE + 48];
        size_t n = 1 + text_format(record, sizeof(record), "%lld %lld %s", (long long)deleted_ns,
                                   (long long)mtime, path);

        dropped_count++;
        trash_format_generation(deleted_ns / NS_PER_SECOND, 0, log + strlen(PREFIX));
        auto_close int fd = openat(trash, log, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (fd == -1 || write(fd, record, n) != (ssize_t)n)
                mark_incomplete(trash, log);
}

uint64_t trash_dropped_take_count(void)
{
        return atomic_exchange(&dropped_count, 0);
}

void trash_dropped_expire(int trash, int64_t until_ns)
{
        auto_listing struct dir_listing names = {0};
        int64_t bytes = 0;
        struct stat st;

        (void)dir_listing_read(trash, ".", &names);
        for (size_t i = names.count; i-- > 0;) {
                const char *log = names.name[i], *minute = text_skip_prefix(log, PREFIX);

                if (!minute)
                        continue;
                if (minute_end_ns(minute) <= until_ns)
                        (void)unlinkat(trash, log, 0);
                else if (fstatat(trash, log, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size > 0 &&
                         (bytes += st.st_size) > LOG_BYTES_MAX)
                        mark_incomplete(trash, log);
        }
}

static int read_log(int trash, const char *log, const char *top, trash_entry_fn *on_entry, void *user)
{
        int fd = openat(trash, log, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        FILE *f = fd == -1 ? nullptr : fdopen(fd, "r");
        char *record = nullptr, *end;
        size_t size = 0;

        if (!f) {
                cleanup_close(&fd);
                return errno == ENOENT ? 0 : -errno;
        }
        for (bool more = true; more && getdelim(&record, &size, '\0', f) > 0;) {
                struct trash_entry e = {.deleted_ns = strtoll(record, &end, 10)};

                e.mtime = strtoll(end, &end, 10);
                e.path = end + (*end == ' ');
                more = !e.path[0] || !request_path_is_below(e.path, top) || on_entry(user, &e);
        }
        free(record);
        int error = ferror(f) ? -EIO : 0;
        fclose(f);
        return error;
}

int trash_dropped_walk(int trash, const char *top, trash_entry_fn *on_entry, void *user)
{
        auto_listing struct dir_listing names = {0};
        int error = dir_listing_read(trash, ".", &names);

        for (size_t i = 0; i < names.count; i++) {
                const char *log = names.name[i], *minute = text_skip_prefix(log, PREFIX);

                if (minute && strstr(log, INCOMPLETE_SUFFIX))
                        (void)on_entry(
                                user, &(struct trash_entry){.path = "", .deleted_ns = minute_end_ns(minute)});
                else if (minute && !error)
                        error = read_log(trash, log, top, on_entry, user);
        }
        return error;
}
