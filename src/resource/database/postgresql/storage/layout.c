/* Moves the WAL and the tablespaces of a PostgreSQL data directory between their homes and haven's variants
 * (layout.h). Functions that return int return 0 or a negative errno. */
#include "resource/database/postgresql/storage/layout.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK      ".haven-"
#define INSIDE    "contents"
#define NEW       "new"
#define DISCARDED "discarded"
/* Prefix of the files "temporary-KIND.LINK", which record temporary variants. */
#define RECORD     "temporary-"
#define DIGITS     "0123456789"
#define TARGET_MAX (PG_PATH - 64) /* Leaves space for a suffix. */

struct part {
        const char *name;
        char link[PG_PATH], target[PG_PATH];
        /* Path of a symbolic link to the destination of a move. It exists only during the move, so that a
         * move can be resumed after a crash, and then replaces `link`. */
        char journal[PG_PATH];
        char prefix[16]; /* Prefix of a tablespace's directory for this major version; "" for the WAL. */
};

static bool starts_with(const char *text, const char *prefix)
{
        return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_number(const char *text)
{
        return text[0] != '\0' && text[strspn(text, DIGITS)] == '\0';
}

static void trim_slashes(char *path)
{
        for (size_t n = strlen(path); n > 1 && path[n - 1] == '/'; n--)
                path[n - 1] = '\0';
}

/* Reads the target of a symbolic link as an absolute path. Returns -EINVAL if the file is not a symbolic
 * link. */
static int read_link(const char *link, char to[static PG_PATH])
{
        char target[TARGET_MAX], joined[2 * PG_PATH], resolved[PATH_MAX];
        ssize_t n = readlink(link, target, sizeof(target));

        if (n == -1 || n == sizeof(target))
                return n == -1 ? -errno : -ENAMETOOLONG;
        target[n] = '\0';
        text_format(joined, sizeof(joined), "%.*s/%s", (int)(strrchr(link, '/') - link), link, target);
        const char *path = target[0] == '/' ? target : realpath(joined, resolved) != NULL ? resolved : joined;
        if (!text_copy(to, TARGET_MAX, path))
                return -ENAMETOOLONG;
        trim_slashes(to);
        return 0;
}

char *pg_layout_data(const struct data *d, const char *suffix, char to[static PG_PATH])
{
        char target[PG_PATH];

        text_copy(to, PG_PATH, d->settings.data);
        trim_slashes(to);
        for (int depth = 0; depth < 8 && read_link(to, target) == 0; depth++)
                text_copy(to, PG_PATH, target);
        size_t n = strlen(to);
        if (suffix != NULL)
                text_format(to + n, PG_PATH - n, ".%s", suffix);
        return to;
}

static bool is_below(const char *path, const char *directory)
{
        size_t n = strlen(directory);

        return strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

bool pg_layout_is_inside(const struct data *d, const char *path)
{
        char data[PATH_MAX], resolved[PATH_MAX];

        if (realpath(d->settings.data, data) != NULL && realpath(path, resolved) != NULL)
                return is_below(resolved, data);
        text_copy(data, sizeof(data), d->settings.data);
        trim_slashes(data);
        return is_below(path, data) || is_below(path, pg_layout_data(d, NULL, data));
}

static bool differs_from_parent(const char *path)
{
        char parent[PG_PATH + 4];
        struct stat here, above;

        text_format(parent, sizeof(parent), "%s/..", path);
        return stat(path, &here) == 0 && stat(parent, &above) == 0 && here.st_dev != above.st_dev;
}

/* statx() is preferred, because comparing device numbers misses a bind mount, and wrongly reports a btrfs
 * subvolume, which can be renamed. */
bool pg_is_mount_point(const char *path)
{
        struct statx st;

        if (statx(AT_FDCWD, path, 0, 0, &st) == 0 && st.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT)
                return st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
        return differs_from_parent(path);
}

/* Names of variants. */

/* Returns the suffix of a variant's path, such as ".haven-old.2", or NULL for any other path. */
static const char *suffix_of(const char *path)
{
        const char *suffix = NULL;

        for (const char *at = strstr(path, MARK); at != NULL; at = strstr(at + 1, MARK))
                suffix = at;
        if (suffix == NULL)
                return NULL;
        const char *kind = suffix + strlen(MARK), *dot = strchr(kind, '.');
        if (dot == NULL)
                return is_number(kind) || strcmp(kind, "old") == 0 ? suffix : NULL;
        bool is_known =
                starts_with(kind, "old.") || starts_with(kind, NEW ".") || starts_with(kind, DISCARDED ".");
        return is_known && is_number(dot + 1) ? suffix : NULL;
}

static bool is_temporary(const char *path)
{
        const char *suffix = suffix_of(path);

        return suffix != NULL && (starts_with(suffix, MARK NEW) || starts_with(suffix, MARK DISCARDED));
}

static void home_of(const char *path, char to[static PG_PATH])
{
        const char *suffix;

        text_copy(to, PG_PATH, path);
        while ((suffix = suffix_of(to)) != NULL) {
                to[suffix - to] = '\0';
                char *last = strrchr(to, '/');
                if (last != NULL && last != to && strcmp(last + 1, INSIDE) == 0)
                        *last = '\0';
        }
}

static bool can_have_sibling(const char *home)
{
        char parent[PG_PATH + 4];
        struct stat st;

        text_format(parent, sizeof(parent), "%s/..", home);
        return lstat(home, &st) == 0 && S_ISDIR(st.st_mode) && !pg_is_mount_point(home) &&
               !differs_from_parent(home) && access(parent, W_OK | X_OK) == 0 &&
               strcmp(strrchr(home, '/') + 1, INSIDE) != 0;
}

/* Writes the path of a variant up to and including ".haven-", on the file system of `path`, and returns its
 * length. */
static size_t variant_stem(const char *path, char to[static PG_PATH])
{
        const char *suffix = suffix_of(path);

        if (suffix != NULL)
                return text_format(to, PG_PATH, "%.*s" MARK, (int)(suffix - path), path);
        return text_format(to, PG_PATH, "%s%s" MARK, path, can_have_sibling(path) ? "" : "/" INSIDE);
}

static void unused_variant(const char *path, bool is_old, char to[static PG_PATH])
{
        size_t n = variant_stem(path, to);

        text_copy(to + n, PG_PATH - n, is_old ? "old" : "1");
        for (unsigned int i = 2; access(to, F_OK) == 0; i++)
                text_format(to + n, PG_PATH - n, "%s%u", is_old ? "old." : "", i);
}

static char *state_path(const struct data *d, const char *name, char to[static PG_PATH])
{
        const char *memory = d->settings.memory;

        text_format(to, PG_PATH, "%.*s/%s", (int)(strrchr(memory, '/') - memory), memory, name);
        return to;
}

static int record_read(const char *record, char to[static PG_PATH])
{
        ssize_t n = file_read(record, to, PG_PATH - 1);

        to[n > 0 ? n : 0] = '\0';
        return n < 0 ? (int)n : to[0] == '/' ? 0 : -EBADMSG;
}

/* Chooses the path of a temporary variant. The path is recorded next to the state file before the variant
 * exists, so that the variant is found after a crash. The number at the end of the path is a hash of the data
 * directory and the part's name, so that servers or parts with the same home get different paths. */
static int temporary_variant(const struct data *d, const char *name, const char *path, const char *kind,
                             char to[static PG_PATH])
{
        char text[PG_PATH], record[PG_PATH];
        size_t n = variant_stem(path, to);

        text_format(text, sizeof(text), "%s/%s", d->settings.data, name);
        text_format(to + n, PG_PATH - n, "%s.%u", kind, (unsigned int)text_id(text));
        text_format(text, sizeof(text), RECORD "%s.%s", kind, name);
        return file_replace(state_path(d, text, record), to, strlen(to), 0600);
}

/* Moving parts. */

/* Initializes `p` from the link called `name`. Returns -EINVAL or -ENOENT if there is no such link. */
static int part_read(const struct data *d, const char *name, struct part *p)
{
        bool is_wal = strcmp(name, PG_WAL_LINK) == 0;

        *p = (struct part){.name = name};
        text_format(p->link, sizeof(p->link), "%s/%s%s", d->settings.data, is_wal ? "" : "pg_tblspc/", name);
        text_format(p->journal, sizeof(p->journal), "%s/haven.moving.%s", d->settings.data, name);
        if (!is_wal)
                text_format(p->prefix, sizeof(p->prefix), "PG_%d_", pg_data_version(d));
        return read_link(p->link, p->target);
}

/* Returns true if a directory entry belongs to the part. A home may also contain lost+found, the
 * administrator's files, and the tablespace of another major version. */
static bool belongs_to(const struct part *p, const char *entry)
{
        static const char *const in_wal[] = {"archive_status", "summaries", "RECOVERYXLOG",
                                             "RECOVERYHISTORY"};
        size_t digits = strspn(entry, DIGITS "ABCDEF");

        if (p->prefix[0] != '\0')
                return starts_with(entry, p->prefix) && is_number(entry + strlen(p->prefix));
        for (size_t i = 0; i < COUNT(in_wal); i++)
                if (strcmp(entry, in_wal[i]) == 0)
                        return true;
        return (digits == 24 && (entry[digits] == '\0' || entry[digits] == '.')) ||
               (digits == 8 && strcmp(entry + digits, ".history") == 0) || starts_with(entry, "xlogtemp.") ||
               starts_with(entry, "pgsql_tmp.haven-");
}

/* Returns true if the part can be moved into `directory`, which must not already have files of that part. The
 * directory must not contain a variant with kept data either, because pg_rewind would delete it, like
 * everything that the primary does not have. */
static bool is_free(const struct part *p, const char *directory)
{
        DIR *dir = opendir(directory);
        const struct dirent *entry;
        char path[2 * PG_PATH];
        bool occupied = false;

        if (dir == NULL)
                return errno == ENOENT;
        while (!occupied && (entry = readdir(dir)) != NULL) {
                text_format(path, sizeof(path), "%s/%s", directory, entry->d_name);
                occupied = belongs_to(p, entry->d_name) ||
                           (suffix_of(path) != NULL && !is_temporary(path) && strcmp(path, p->target) != 0);
        }
        closedir(dir);
        return !occupied;
}

static int move_files(const struct part *p, const char *from, const char *to)
{
        char target[2 * PG_PATH];
        DIR *dir = opendir(from);
        int r = dir == NULL ? -errno : 0;

        while (dir != NULL && r == 0) {
                errno = 0;
                const struct dirent *entry = readdir(dir);
                if (entry == NULL) {
                        r = -errno;
                        break;
                }
                if (!belongs_to(p, entry->d_name))
                        continue;
                text_format(target, sizeof(target), "%s/%s", to, entry->d_name);
                if (access(target, F_OK) == 0)
                        r = -EEXIST;
                else if (renameat(dirfd(dir), entry->d_name, AT_FDCWD, target) == -1)
                        r = -errno;
        }
        if (dir != NULL)
                closedir(dir);
        if (r == 0)
                r = pg_sync(to);
        return r != 0 ? r : pg_sync(from);
}

static bool has_journal(const struct part *p)
{
        struct stat st;

        return lstat(p->journal, &st) == 0 || errno != ENOENT;
}

/* Carries out the move that the journal describes. A failed move is undone; if that fails too, the journal remains. */
static int finish_move(struct part *p, const char *to)
{
        int r = move_files(p, p->target, to);

        if (r == 0 && rename(p->journal, p->link) == -1)
                r = -errno;
        if (r != 0) {
                if (move_files(p, to, p->target) == 0 && unlink(p->journal) == 0)
                        (void)pg_sync_parent(p->journal);
                return r;
        }
        r = pg_sync_parent(p->link);
        if (r == 0)
                r = pg_sync_parent(p->journal);
        if (r == 0 && suffix_of(p->target) != NULL)
                (void)rmdir(p->target);
        text_copy(p->target, sizeof(p->target), to);
        return r;
}

static int make_like(const char *model, const char *path)
{
        struct stat st;

        if (stat(model, &st) == -1)
                return -errno;
        if (access(path, F_OK) == 0)
                return 0;
        int r = pg_make_directory(path);
        return r != 0 || chmod(path, st.st_mode & 07777) == 0 ? r : -errno;
}

/* Moves the files and redirects the link. */
static int move_part(struct part *p, const char *to)
{
        int r = is_free(p, to) ? make_like(p->target, to) : -EEXIST;

        if (r != 0)
                return r;
        r = symlink(to, p->journal) == 0 ? pg_sync_parent(p->journal) : -errno;
        if (r == 0)
                r = finish_move(p, to);
        if (r != 0 && suffix_of(to) != NULL && !has_journal(p))
                (void)rmdir(to);
        return r;
}

static const char *title_of(const struct part *p)
{
        return p->prefix[0] == '\0' ? "WAL" : "tablespace";
}

static bool report(struct data *d, const struct part *p, const char *to, int r)
{
        if (r != 0)
                data_text(d, "cannot move the %s files in %s to %s: %s", title_of(p), p->target, to,
                          data_error_text(-r));
        return r == 0;
}

static bool settle(struct data *d, struct part *p)
{
        char home[PG_PATH], to[PG_PATH];
        int r = read_link(p->journal, to) == 0 ? finish_move(p, to) : 0;

        if (r != 0 && has_journal(p))
                return report(d, p, to, r);
        if (suffix_of(p->target) == NULL)
                return true;
        home_of(p->target, home);
        r = move_part(p, home);
        if (r == 0 || has_journal(p))
                return report(d, p, home, r);
        if (!is_temporary(p->target))
                return true;
        unused_variant(p->target, false, to);
        if (!report(d, p, to, move_part(p, to)))
                return false;
        data_event(
                d,
                "the %s files remain in %s, because they cannot be moved to %s: %s; haven tries again at a later start of the server",
                title_of(p), to, home,
                r == -EEXIST ? "that directory contains files of a previous data directory" : strerror(-r));
        return true;
}

static bool keep_aside(struct data *d, struct part *p)
{
        char to[PG_PATH];

        if (pg_is_absent(p->target))
                return true;
        unused_variant(p->target, true, to);
        if (!report(d, p, to, move_part(p, to)))
                return false;
        data_event(d, "the %s files of the previous data directory are kept in %s", title_of(p), to);
        return true;
}

static bool discard(struct data *d, struct part *p)
{
        char to[PG_PATH];

        if (pg_is_absent(p->target))
                return true;
        int r = temporary_variant(d, p->name, p->target, DISCARDED, to);
        return report(d, p, to, r != 0 ? r : move_part(p, to));
}

typedef bool part_action(struct data *d, struct part *p);

static bool apply(struct data *d, const char *name, part_action *action)
{
        struct part p;
        int r = part_read(d, name, &p);

        if (r == 0)
                return pg_layout_is_inside(d, p.target) || action(d, &p);
        if (r == -EINVAL || r == -ENOENT)
                return true;
        data_text(d, "cannot read the symbolic link %s: %s", p.link, data_error_text(-r));
        return false;
}

static int is_oid(const struct dirent *entry)
{
        return is_number(entry->d_name);
}

/* Applies `action` to each part. The names are read first, because an action replaces the link. */
static bool each_part(struct data *d, part_action *action)
{
        char path[PG_PATH];
        struct dirent **entries = NULL;

        if (!pg_has_data(d))
                return true;
        int n = scandir(pg_path(d, "pg_tblspc", path), &entries, is_oid, alphasort);
        if (n == -1 && errno != ENOENT) {
                data_text(d, "cannot read %s: %s", path, data_error_text(errno));
                return false;
        }
        bool done = apply(d, PG_WAL_LINK, action);
        for (int i = 0; i < n; i++) {
                done = done && apply(d, entries[i]->d_name, action);
                free(entries[i]);
        }
        free(entries);
        return done;
}

char *pg_layout_wal_record(const struct data *d, char to[static PG_PATH])
{
        return state_path(d, "wal-directory", to);
}

int pg_layout_home(const struct data *d, const char *name, const char *on_primary, char to[static PG_PATH])
{
        char record[PG_PATH];
        struct part p;
        int r = part_read(d, name, &p);

        to[0] = '\0';
        if (on_primary != NULL && (r == -ENOENT || r == -EINVAL))
                r = text_copy(p.target, TARGET_MAX, on_primary) ? 0 : -ENAMETOOLONG;
        else if (r == -ENOENT)
                r = record_read(pg_layout_wal_record(d, record), p.target);
        if (r != 0)
                return r == -ENOENT || r == -EINVAL ? 0 : r;
        trim_slashes(p.target);
        if (on_primary != NULL || !pg_layout_is_inside(d, p.target))
                home_of(p.target, to);
        return 0;
}

static void record_wal_home(const struct data *d)
{
        char home[PG_PATH], record[PG_PATH], recorded[PG_PATH];

        if (pg_layout_home(d, PG_WAL_LINK, NULL, home) != 0)
                return;
        pg_layout_wal_record(d, record);
        if (home[0] == '\0')
                (void)unlink(record);
        else if (record_read(record, recorded) != 0 || strcmp(recorded, home) != 0)
                (void)file_replace(record, home, strlen(home), 0600);
}

int pg_layout_stage(const struct data *d, const char *name, const char *home, char to[static PG_PATH])
{
        return temporary_variant(d, name, home, NEW, to);
}

bool pg_layout_set_aside(struct data *d, bool keep)
{
        return pg_layout_settle(d) && each_part(d, keep ? keep_aside : discard);
}

bool pg_layout_settle(struct data *d)
{
        record_wal_home(d);
        return each_part(d, settle);
}

static bool may_be_in_use(const struct data *d, const char *name, const char *path)
{
        struct part p;
        struct stat linked, found;
        int r = part_read(d, name, &p);

        if (r != 0)
                return r != -ENOENT && r != -EINVAL;
        if (has_journal(&p) || stat(path, &found) == -1)
                return true;
        if (stat(p.link, &linked) == -1)
                return errno != ENOENT;
        return linked.st_dev == found.st_dev && linked.st_ino == found.st_ino;
}

size_t pg_layout_leftovers(const struct data *d, char (*ret_paths)[PG_PATH], size_t most)
{
        char record[PG_PATH];
        DIR *dir = opendir(state_path(d, "", record));
        const struct dirent *entry;
        size_t n = 0;

        while (dir != NULL && n < most && (entry = readdir(dir)) != NULL) {
                const char *dot = strchr(entry->d_name, '.');
                char *path = ret_paths[n];

                if (!starts_with(entry->d_name, RECORD) || dot == NULL)
                        continue;
                bool is_valid = (is_number(dot + 1) || strcmp(dot + 1, PG_WAL_LINK) == 0) &&
                                record_read(state_path(d, entry->d_name, record), path) == 0 &&
                                is_temporary(path);
                if (is_valid && pg_is_absent(path))
                        (void)unlink(record);
                else if (is_valid && !may_be_in_use(d, dot + 1, path))
                        n++;
        }
        if (dir != NULL)
                closedir(dir);
        return n;
}
