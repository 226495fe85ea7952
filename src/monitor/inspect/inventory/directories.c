/* Finds the directories of a program, and decides which of them hold its state. The weaker the evidence for a
 * directory is, the more a file in it must show that the program has written it. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#define ENTRIES_MAX    2000 /* that are examined in one directory tree */
#define DEPTH_MAX      16
#define REMEMBERED_MAX 100

enum evidence {
        EVIDENCE_OPEN,
        EVIDENCE_WRITTEN,
        EVIDENCE_UNIT,
        EVIDENCE_OWNED,
        EVIDENCE_PACKAGE,
        EVIDENCE_NAMED,
        EVIDENCE_LOGIN,
        EVIDENCE_WRITABLE
};
static const char *const evidence_names[] = {"open",    "written", "unit",  "owned",
                                             "package", "named",   "login", "writable"};

struct examination {
        const struct inspection *in;
        struct program *program;
        enum evidence evidence;
        int entries_left;
        struct stat file; /* the file that shows the directory to be state */
};

static bool contains_replicated_path(const struct inspection *in, const char *directory)
{
        const char *path;
        json_t *unused;

        json_object_foreach (in->replicated, path, unused) {
                if (path_is_within(path, directory))
                        return true;
        }
        return false;
}

/* A program with root's privileges can write under any name. If it has workers with another account, a change among
 * installed files is more likely a deployment. */
static bool is_written_by_program(const struct examination *x, const char *path, const struct stat *st)
{
        const struct program *p = x->program;
        bool has_root = json_object_get(p->accounts, "root"),
             has_nobody = json_object_get(p->accounts, "nobody");
        bool is_new = p->started_us && inspect_time_us(st->st_ctim) > p->started_us;

        if (x->evidence <= EVIDENCE_OWNED || inventory_has_user(p->accounts, st->st_uid))
                return true;
        if (x->evidence == EVIDENCE_PACKAGE)
                return has_root;
        if (x->evidence == EVIDENCE_LOGIN)
                return has_root && is_new && st->st_uid != 0;
        if (x->evidence != EVIDENCE_NAMED)
                return false;
        if (has_nobody && st->st_uid == json_get_integer(json_object_get(p->accounts, "nobody"), "uid"))
                return true;
        return has_root && is_new && (json_object_size(p->accounts) == 1 || !inspect_is_installed(path));
}

/* An empty file of the program's account is waiting for the next save. One of root is usually a package's marker. */
static bool is_data_file(const struct examination *x, const char *path, const struct stat *st)
{
        const json_t *open = json_object_get(x->program->open_files, path);

        if (!S_ISREG(st->st_mode))
                return false;
        if (open)
                return json_is_true(open);
        return (st->st_size > 0 || inventory_has_user(x->program->accounts, st->st_uid)) &&
               is_written_by_program(x, path, st) && !inventory_is_packaged(x->program, path, st);
}

static bool is_state(const json_t *directories, const char *path)
{
        return json_has_string(json_object_get(directories, path), "content", "state");
}

/* NOLINTBEGIN(misc-no-recursion): `levels` and the length of the replicated paths limit the depth. */

static bool has_data_file(struct examination *x, const char *directory, int levels)
{
        auto_closedir DIR *d = opendir(directory);
        char path[PATH_MAX];

        if (!d || faccessat(dirfd(d), "CACHEDIR.TAG", F_OK, 0) == 0)
                return false;
        for (const struct dirent *e; x->entries_left-- > 0 && (e = directory_next(d));) {
                text_format(path, sizeof(path), "%s/%s", directory, e->d_name);
                if (inventory_is_transient_name(e->d_name) || !inventory_is_local(x->in, path) ||
                    (x->evidence >= EVIDENCE_NAMED && is_state(x->program->directories, path)) ||
                    fstatat(dirfd(d), e->d_name, &x->file, AT_SYMLINK_NOFOLLOW) == -1)
                        continue;
                if (S_ISDIR(x->file.st_mode) ? levels > 1 && has_data_file(x, path, levels - 1)
                                             : is_data_file(x, path, &x->file))
                        return true;
        }
        return false;
}

static void add_directory(struct examination x, const char *name);

static void add_subdirectories(const struct examination *x, const char *directory)
{
        auto_closedir DIR *d = opendir(directory);
        int left = REMEMBERED_MAX;

        for (const struct dirent *e; left-- > 0 && (e = directory_next(d));)
                if (e->d_type != DT_LNK)
                        add_directory(*x, PATH_FORMAT("%s/%s", directory, e->d_name));
}

static const char *classify(struct examination *x, const char *path)
{
        if (inventory_is_transient(path))
                return "transient";
        if (path_is_within(path, "/etc") && x->evidence > EVIDENCE_WRITTEN)
                return "configuration";
        /* Mirrors cannot be nested, so the remainder of a partly replicated directory is named in pieces. */
        bool is_divided = contains_replicated_path(x->in, path);
        x->entries_left = ENTRIES_MAX;
        if (has_data_file(x, path, is_divided ? 1 : DEPTH_MAX))
                return "state";
        x->file = (struct stat){0};
        if (is_divided)
                add_subdirectories(x, path);
        /* A queue is empty most of the time. */
        return !is_divided && path_is_within(path, "/var/spool") && x->evidence <= EVIDENCE_OWNED ? "state"
                                                                                                  : "empty";
}

static bool is_within_state(const json_t *directories, const char *path)
{
        char parent[PATH_MAX];

        text_copy(parent, sizeof(parent), path);
        for (char *slash; (slash = strrchr(parent, '/')); *slash = '\0')
                if (is_state(directories, parent))
                        return true;
        return false;
}

static json_t *record(const struct examination *x, const char *path, const char *content)
{
        json_t *entry = json_pack("{s:s, s:s}", "content", content, "evidence", evidence_names[x->evidence]);

        json_object_set_new(x->program->directories, path, entry);
        return json_object_get(x->program->directories, path);
}

static void add_directory(struct examination x, const char *name)
{
        json_t *written = inspect_ensure_object(x.program->memory, "written");
        char path[PATH_MAX];
        struct stat st;

        if (name[0] != '/' || !inventory_is_local(x.in, name) || !realpath(name, path) ||
            !text_is_sanitized(path) || !inventory_is_local(x.in, path) ||
            inventory_is_system_directory(path) || stat(path, &st) == -1 || !S_ISDIR(st.st_mode) ||
            is_within_state(x.program->directories, path))
                return;
        if (x.evidence > EVIDENCE_OWNED && inventory_has_user(x.program->accounts, st.st_uid))
                x.evidence = EVIDENCE_OWNED;
        const json_t *known = json_object_get(x.program->directories, path);
        if (known &&
            json_get_enum(known, "evidence", evidence_names, ARRAY_SIZE(evidence_names)) <= (int)x.evidence)
                return;
        const char *content = classify(&x, path);
        if (strcmp(content, "state") != 0) {
                if (x.evidence < EVIDENCE_NAMED)
                        record(&x, path, content);
                return;
        }
        json_object_set_new(record(&x, path, content), "written_us",
                            json_integer(inspect_time_us(x.file.st_mtim)));
        /* This evidence ends when the program stops, but its files remain. */
        if ((x.evidence == EVIDENCE_OPEN ||
             (x.evidence >= EVIDENCE_NAMED && !inventory_has_user(x.program->accounts, x.file.st_uid))) &&
            json_object_size(written) < REMEMBERED_MAX)
                json_object_set_new(written, path, json_true());
}

/* NOLINTEND(misc-no-recursion) */

/* A store can keep its journals in a directory that is named like one for logs. Returns whether the file is such a journal. */
static bool add_journal_directory(const struct examination *x, const char *file)
{
        char path[PATH_MAX];

        if (x->evidence != EVIDENCE_OPEN || !inventory_is_journal_name(basename(file)) ||
            path_is_within(file, "/var/log"))
                return false;
        text_copy(path, sizeof(path), file);
        for (char *slash; (slash = strrchr(path, '/')); *slash = '\0')
                if (inventory_is_transient_name(slash + 1) && strstr(slash, "log") &&
                    !inventory_is_transient(PATH_FORMAT("%.*s", (int)(slash - path), path)))
                        return record(x, path, "state");
        return false;
}

/* Adds the directory of a file that the program writes. A file in a directory of the machine stands for itself. */
static void add_file(const struct examination *x, const char *file)
{
        const char *parent = PATH_FORMAT("%.*s", (int)(strrchr(file, '/') - file), file);
        struct stat st;

        if (!inventory_is_local(x->in, file) || stat(file, &st) == -1 || !S_ISREG(st.st_mode) ||
            add_journal_directory(x, file))
                return;
        bool is_data = !inventory_is_transient(file) && is_data_file(x, file, &st);
        if (is_data && inventory_is_system_directory(parent))
                json_object_set_new(record(x, file, "state"), "is_file", json_true());
        else if (is_data || inventory_is_transient(parent))
                add_directory(*x, parent);
}

/* A store spreads its files over directories that are named by a hash or a date. */
static bool is_shard_name(const char *name)
{
        return !name[strspn(name, "0123456789abcdef-")] &&
               (strpbrk(name, "0123456789") || (strlen(name) <= 2 && strcmp(name, "db") != 0));
}

void inventory_remember_write(const struct program *p, const char *file)
{
        json_t *written = inspect_ensure_object(p->memory, "written");
        size_t length = strlen(file);
        char path[PATH_MAX];
        bool climbs = true;

        text_copy(path, sizeof(path), file);
        for (char *slash; (slash = strrchr(path, '/'));) {
                *slash = '\0';
                if (access(PATH_FORMAT("%s/CACHEDIR.TAG", path), F_OK) == 0)
                        return;
                if (climbs && !inventory_is_system_directory(path) &&
                    !text_has_word("/home /srv /var/www", path))
                        length = strlen(path);
                climbs = climbs && is_shard_name(basename(path));
        }
        if (json_object_size(written) < REMEMBERED_MAX)
                json_object_set_new(written, PATH_FORMAT("%.*s", (int)length, file), json_true());
}

/* A service can compose the path of its state from its own name. */
static void add_namesake_directories(struct examination x)
{
        const char *unit = json_get_string(x.program->unit, "Id"), *suffix = strrchr(unit, '.');

        if (!suffix || !json_object_get(x.program->accounts, "root"))
                return;
        int length = (int)((strchr(unit, '@') ? strchr(unit, '@') : suffix) - unit);
        x.evidence = EVIDENCE_NAMED;
        add_directory(x, PATH_FORMAT("/var/lib/%.*s", length, unit));
        add_directory(x, PATH_FORMAT("/var/spool/%.*s", length, unit));
}

static void add_unit_directories(struct examination x)
{
        const json_t *unit = x.program->unit, *state = json_object_get(unit, "StateDirectory"),
                     *writable = json_object_get(unit, "ReadWritePaths");

        x.evidence = EVIDENCE_UNIT;
        for (size_t i = 0; i < json_array_size(state); i++)
                add_directory(x, PATH_FORMAT("/var/lib/%s", string_at(state, i)));
        x.evidence = EVIDENCE_NAMED;
        for (size_t i = 0; i < json_array_size(writable); i++)
                add_directory(x, strchrnul(string_at(writable, i), '/'));
        add_directory(x, strchrnul(unit ? json_get_string(unit, "WorkingDirectory")
                                        : json_get_string(x.program->settings, "directory"),
                                   '/'));
}

/* A server that lets users log in writes under their accounts, in processes that last only for a session. */
static void add_home_directories(struct examination x)
{
        if (!json_object_get(x.program->package_paths, "/etc/pam.d"))
                return;
        x.evidence = EVIDENCE_LOGIN;
        add_directory(x, "/home");
        add_directory(x, "/var/mail");
}

static bool can_hold_state(enum evidence evidence, const char *path)
{
        if (evidence == EVIDENCE_PACKAGE)
                return text_starts_with(path, "/srv/") ||
                       (text_starts_with(path, "/var/") && !inspect_is_installed(path));
        return evidence != EVIDENCE_NAMED ||
               fnmatch("/@(bin|boot|etc|lib|lib64|sbin|usr/!(local)|usr/local/@(bin|lib|sbin))", path,
                       FNM_EXTMATCH | FNM_PATHNAME | FNM_LEADING_DIR) != 0;
}

static void add_paths(struct examination x, enum evidence evidence, json_t *paths)
{
        const char *path;
        json_t *unused;

        x.evidence = evidence;
        json_object_foreach (paths, path, unused) {
                if (path[0] != '/' || !can_hold_state(evidence, path))
                        continue;
                if (evidence <= EVIDENCE_WRITTEN ||
                    (evidence == EVIDENCE_NAMED && !inspect_list_contains(x.program->argv, path)))
                        add_file(&x, path);
                if (evidence != EVIDENCE_OPEN)
                        add_directory(x, path);
        }
}

/* Leaves only the outermost directories with state, and notes in which of them a file is open. */
static void merge_directories(struct program *p)
{
        const char *path;
        json_t *value;
        void *next;

        json_object_foreach_safe (p->directories, next, path, value) {
                if (is_within_state(p->directories,
                                    PATH_FORMAT("%.*s", (int)(strrchr(path, '/') - path), path)))
                        json_object_del(p->directories, path);
        }
        json_object_foreach (p->open_files, path, value) {
                const char *directory = inventory_find_enclosing(p->directories, path);
                if (directory && json_is_true(value) && !inventory_is_transient(path))
                        json_object_set_new(json_object_get(p->directories, directory), "is_open",
                                            json_true());
        }
}

void inventory_find_directories(const struct inspection *in, struct program *p, json_t *writable)
{
        const struct examination x = {.in = in, .program = p};
        json_auto_t *written = json_copy(json_object_get(p->memory, "written"));

        add_paths(x, EVIDENCE_OPEN, p->open_files);
        add_paths(x, EVIDENCE_WRITTEN, written);
        add_unit_directories(x);
        add_paths(x, EVIDENCE_PACKAGE, p->package_paths);
        add_paths(x, EVIDENCE_WRITABLE, writable);
        add_paths(x, EVIDENCE_NAMED, p->paths);
        add_paths(x, EVIDENCE_NAMED, p->embedded_paths);
        add_namesake_directories(x);
        add_home_directories(x);
        merge_directories(p);
}
