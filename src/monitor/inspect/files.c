/* Compares the configuration files that a program reads with those on the group's owner. The search begins at
 * its command line or else at its packages, and follows what the files include.
 * Only names and digests are sent. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "monitor/inspect/file_tree.h"

#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>

#define FILES_MAX     1000 /* for each program */
#define FILE_SIZE_MAX (1 << 20)
#define DEPTH_MAX     16
#define ALL_ENTRIES   "?*" /* Matches like "*", but is distinct from the pattern of a program. */

#define BACKUP_NAMES                                                                                         \
        "@(*~|#*#|*.@(bak|backup|old|orig|save)?([-._0-9]*([-_0-9]))|*.@(dpkg|ucf)-*|*.rpm@(new|save|orig))"
/* The digests of `same` must equal those of earlier releases, which take such a copy for an ordinary file. */
#define DATED_NAMES "*.*[-._]20[0-9][0-9]?(-)[01][0-9]?(-)[0-3][0-9]*([-_0-9])"
/* Debian links the files that are in use out of *-available. Each machine generates the others. */
#define IGNORED_NAMES                                                                                        \
        "@(*-available|*.db|*.lmdb|*.jnl|rndc.key|ssh_host_*|unbound_@(server|control).*|*snakeoil*|"        \
        "dh.pem|dovecot.key|dovecot.pem)"

struct file_set {
        struct inspection *in;
        struct program *program;
        json_t *digests; /* {PATH: digest} */
        bool is_partial;
        bool only_scans; /* same.c compares these files, and limits their number and size. */
        int depth;
        char base[PATH_MAX]; /* The directory to which relative names refer, or "". */
};

bool inspect_is_backup(const char *path)
{
        return fnmatch(BACKUP_NAMES, basename(path), FNM_EXTMATCH) == 0;
}

static void add_pattern(struct file_set *set, const char *pattern, bool scans);

/* Finds the paths and the servers that a configuration file names. The syntax of the file is unknown, so any
 * word counts that looks like an absolute path or like HOST:PORT. A wrong guess is harmless, because only what
 * exists on the owner is compared. */

#define SEPARATORS      " \t\r;\"',=(){}<>"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

static void program_add_path(struct program *p, const char *word)
{
        char path[512];
        size_t n = strcspn(word, "*?[$%");

        while (word[n] && n > 0 && word[n] != '/') /* A pattern stands for its directory. */
                n--;
        while (n > 0 && word[n - 1] == '/')
                n--;
        if (word[0] != '/' || n == 0 || n >= sizeof(path))
                return;
        text_format(path, sizeof(path), "%.*s", (int)n, word);
        if (!strstr(path, "/..") && !strstr(path, "//") && text_is_sanitized(path))
                json_object_set_new(p->paths, path, json_true());
}

/* Returns the length of the host at the start of `text`, or 0. A number is not a host, but a time or a size. */
static size_t measure_host(const char *text)
{
        size_t n = text[0] == '[' ? strspn(text, "[0123456789abcdefABCDEF:") : strspn(text, HOST_CHARACTERS);

        if (text[0] == '[')
                return text[n] == ']' ? n + 1 : 0;
        return n < 200 && n > strspn(text, "0123456789") ? n : 0;
}

static void add_host(const struct file_set *set, const char *text, size_t length)
{
        char name[256];

        text_format(name, sizeof(name), "%.*s", (int)length, text);
        json_object_set(set->program->hosts, name, json_object_get(set->in->hosts, name));
}

/* NOLINTBEGIN(misc-no-recursion): DEPTH_MAX limits the depth. */

/* Adds the files that a word names. Unless they are included, only a single file counts, such as a certificate;
 * those directly in /etc describe the machine. */
static void add_named_files(struct file_set *set, const char *word, bool is_included)
{
        char path[PATH_MAX];
        struct stat st;

        if (word[0] != '/' && (!set->base[0] || !(is_included || strchr(word, '.')) || strstr(word, "..")))
                return;
        text_format(path, sizeof(path), "%s%s%s", word[0] == '/' ? "" : set->base, word[0] == '/' ? "" : "/",
                    word);
        if (!text_starts_with(path, "/etc/"))
                return;
        if (is_included ||
            (strchr(path + strlen("/etc/"), '/') && inspect_stat(set->in, path, &st) && S_ISREG(st.st_mode)))
                add_pattern(set, path,
                            is_included || text_has_word(".conf .cfg .cf .ini .php .yml .yaml .toml",
                                                         strrchr(path, '.') ? strrchr(path, '.') : path));
}

static void add_word(struct file_set *set, char *word, bool is_included)
{
        struct program *p = set->program;
        char *scheme = strstr(word, "://"), *host = scheme ? scheme + strlen("://") : word, *end;
        char *slash = strchr(host, '/');

        /* A path can have a prefix, such as "unix:" or "hash:". */
        if (slash && (slash == host || strchr(":@", slash[-1]))) {
                slash[strcspn(slash, ":")] = '\0';
                program_add_path(p, slash);
                add_named_files(set, slash, is_included);
                return;
        }
        add_named_files(set, word, is_included);
        size_t n = measure_host(host);
        if (n > 0 && host[n] != ':' && json_object_size(set->in->hosts) > 0)
                add_host(set, host, n);
        if (n == 0 || host[n] != ':')
                return;
        unsigned long port = strtoul(host + n + 1, &end, 10);
        if (port == 0 || port > UINT16_MAX || (*end && *end != '/'))
                return;
        *end = '\0';
        json_object_set_new(p->backends, host, json_true());
}

/* Adds what a configuration file names. Overwrites `text`. */
static void scan_configuration(struct file_set *set, char *text)
{
        char *lines, *words;

        for (char *line = strtok_r(text, "\n", &lines); line; line = strtok_r(nullptr, "\n", &lines)) {
                bool is_included = false;
                for (char *word = strtok_r(line, SEPARATORS, &words); word && word[0] != '#';
                     word = strtok_r(nullptr, SEPARATORS, &words)) {
                        bool includes = !strchr(word, '/') &&
                                        (strcasestr(word, "include") || strcmp(word, "import") == 0);
                        add_word(set, word, is_included);
                        is_included = includes;
                }
        }
}

/* Removes comments, empty lines, and the spaces around each line. Returns the new length. */
static size_t remove_comments(char *text)
{
        char *end = text, *lines;

        for (char *line = strtok_r(text, "\r\n", &lines); line; line = strtok_r(nullptr, "\r\n", &lines)) {
                line += strspn(line, " \t");
                const char *comment = strstr(line, " # ");
                size_t n = comment ? (size_t)(comment - line) : strlen(line);
                while (n > 0 && strchr(" \t", line[n - 1]))
                        n--;
                if (n == 0 || strchr("#;", line[0]) || text_starts_with(line, "//"))
                        continue;
                if (end > text)
                        *end++ = '\n';
                end = (char *)memmove(end, line, n) + n;
        }
        *end = '\0';
        return (size_t)(end - text);
}

static void add_file(struct file_set *set, const char *path, bool scans)
{
        char digest[DIGEST_TEXT_SIZE];
        auto_free char *text = nullptr;
        ssize_t n = file_read_all(path, set->only_scans ? FILE_TREE_SMALL_BYTES : FILE_SIZE_MAX, &text);

        if (n < 0) {
                inspect_report_skipped(set->in, path, "%s is not compared: %s", path, strerror((int)-n));
                json_object_set_new(set->digests, path, json_string(""));
                return;
        }
        scans = scans && strlen(text) == (size_t)n;
        inspect_digest(set->in, text, scans ? remove_comments(text) : (size_t)n, digest);
        json_object_set_new(set->digests, path, json_string(digest));
        if (scans)
                scan_configuration(set, text);
}

/* Adds the files that match a shell pattern, and those in the directories that do. With `scans`, they are taken
 * for configuration files. A program reads a backup only if its own pattern matches the file. */
static void add_pattern(struct file_set *set, const char *pattern, bool scans)
{
        bool is_listing = text_ends_with(pattern, ALL_ENTRIES);
        struct stat st;
        glob_t found;

        if (inspect_is_provided(set->in, pattern) || glob(pattern, 0, nullptr, &found) != 0)
                return;
        set->depth++;
        for (char **path = found.gl_pathv; *path && !set->is_partial; path++) {
                if (json_object_get(set->digests, *path) || !text_is_sanitized(*path) ||
                    (is_listing && (inspect_is_backup(*path) ||
                                    fnmatch(DATED_NAMES, basename(*path), FNM_EXTMATCH) == 0)) ||
                    fnmatch(IGNORED_NAMES, basename(*path), FNM_EXTMATCH) == 0 ||
                    !inspect_stat(set->in, *path, &st))
                        continue;
                set->is_partial = (json_object_size(set->digests) == FILES_MAX && !set->only_scans) ||
                                  set->depth > DEPTH_MAX;
                if (S_ISREG(st.st_mode) && !set->is_partial)
                        add_file(set, *path, scans);
                else if (S_ISDIR(st.st_mode))
                        add_pattern(
                                set,
                                PATH_FORMAT("%s%s" ALL_ENTRIES, *path, text_ends_with(*path, "/") ? "" : "/"),
                                scans);
        }
        set->depth--;
        globfree(&found);
}

/* NOLINTEND(misc-no-recursion) */

/* Adds a file or directory at which the program begins to read. */
static void add_start(struct file_set *set, const char *path)
{
        struct stat st;

        if (!text_starts_with(path, "/etc/") || !path[strlen("/etc/")])
                return;
        if (inspect_stat(set->in, path, &st)) {
                int length = S_ISDIR(st.st_mode) ? (int)strlen(path) : (int)(strrchr(path, '/') - path);
                text_format(set->base, sizeof(set->base), "%.*s", length, path);
                if (text_has_word("/etc /etc/default /etc/sysconfig /etc/init.d", set->base))
                        set->base[0] = '\0';
        }
        add_pattern(set, path, true);
}

/* Adds the paths in a list. An item may also be a list that begins with the path, or an option that ends with
 * it. */
static void add_paths(struct file_set *set, const json_t *list)
{
        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *item = json_array_get(list, i);
                const char *path = strchr(json_is_array(item) ? string_at(item, 0) : string_at(list, i), '/');
                if (!path)
                        continue;
                program_add_path(set->program, path);
                add_start(set, path);
        }
}

/* Adds a path of the program's packages. An instance can have its own part of a directory, as postgresql@15-main has
 * /etc/postgresql/15/main. */
static void add_packaged_path(struct file_set *set, const char *path)
{
        const char *instance = strchr(json_get_string(set->program->unit, "Id"), '@');
        char own[PATH_MAX] = "";
        struct stat st;

        if (instance)
                text_format(own, sizeof(own), "%s%.*s", path, (int)(strrchr(instance, '.') - instance),
                            instance);
        for (char *c = strrchr(own, '@'); c; c = strchr(c, '-'))
                *c = '/';
        add_start(set, !strstr(own, "//") && inspect_stat(set->in, own, &st) ? own : path);
}

/* Adds the configuration that a program reads by default. */
static void add_default_configuration(struct file_set *set)
{
        json_auto_t *of_packages = inventory_list_configuration(set->program);
        const char *path;
        json_t *unused;

        json_object_foreach (of_packages, path, unused) {
                add_packaged_path(set, path);
        }
        json_object_foreach (set->program->embedded_paths, path, unused) {
                if (inventory_is_own_configuration(path))
                        add_start(set, path);
        }
}

/* Most paths in a script are those that it creates, so a script is not scanned like a configuration file. */
static void add_scripts(struct file_set *set)
{
        json_auto_t *scripts = inventory_list_scripts(set->in, set->program);
        char digest[DIGEST_TEXT_SIZE];
        const char *path;
        json_t *unused;

        json_object_foreach (scripts, path, unused) {
                auto_free char *text = nullptr;
                if (file_read_all(path, FILE_SIZE_MAX, &text) >= 0)
                        json_object_set_new(
                                set->digests, path,
                                json_string(inspect_digest(set->in, text, remove_comments(text), digest)));
        }
}

static void add_hosted_configuration(struct file_set *set)
{
        json_auto_t *paths = inventory_list_hosted_configuration(set->in, set->program);
        const char *path;
        json_t *unused;

        json_object_foreach (paths, path, unused) {
                add_start(set, path);
        }
}

static void collect_files(struct file_set *set, struct program *p)
{
        const char *const *known = program_config_paths(p);
        const json_t *drop_ins = json_object_get(p->unit, "DropInPaths");

        add_paths(set, set->only_scans ? json_object_get(p->settings, "files") : p->argv);
        for (; known && *known; known++)
                if (**known == '/')
                        add_start(set, *known);
                else
                        add_named_files(set, *known, true);
        if (!set->base[0]) /* Nothing has named the program's directory. */
                add_default_configuration(set);
        if (text_starts_with(json_get_string(p->unit, "FragmentPath"), "/etc/"))
                add_pattern(set, json_get_string(p->unit, "FragmentPath"), true);
        for (size_t i = 0; i < json_array_size(drop_ins); i++)
                if (fnmatch("/@(etc|run)/*", string_at(drop_ins, i), FNM_EXTMATCH) == 0)
                        add_pattern(set, string_at(drop_ins, i), true);
        add_paths(set, json_object_get(p->unit, "EnvironmentFiles"));
        if (!set->only_scans) {
                add_hosted_configuration(set);
                add_scripts(set);
        }
        program_add_path(p, "/tmp");
        if (set->is_partial)
                inspect_report_skipped(set->in, p->object, "only %d files of %s, in %d levels, are compared",
                                       FILES_MAX, p->object, DEPTH_MAX);
}

/* The database's own helper compares its configuration. Local clients need the directory of the socket. */
static void add_database_paths(struct program *p, const char *data)
{
        program_add_path(p, data);
        program_add_path(p, text_starts_with(p->object, "postgresql") ? "/run/postgresql" : "/run/mysqld");
}

static void report_file(struct inspection *in, const struct program *p, const char *path, const char *how)
{
        if (inspect_is_same_path(p->group, path) && !inspect_is_backup(path)) /* That is same-path-differs. */
                return;
        inspect_report(in, "service-file-differs", p, PATH_FORMAT("file %s", path), "this file of %s %s %s",
                       p->object, how, json_get_string(p->group, "owner"));
}

static void compare_files(struct inspection *in, const struct program *p, const struct file_set *own,
                          const json_t *other)
{
        json_t *digests = json_object_get(other, "digests"), *digest;
        const char *path;

        json_object_foreach (digests, path, digest) {
                const json_t *local = json_object_get(own->digests, path);
                if (local ? !json_equal(local, digest) : !own->is_partial)
                        report_file(in, p, path,
                                    local ? "differs from that on"
                                    : access(path, F_OK) == -1
                                            ? "is missing, unlike on"
                                            : "is not executable or not included, unlike on");
        }
        json_object_foreach (own->digests, path, digest) {
                if (!json_object_get(digests, path) && !json_get_bool(other, "partial"))
                        report_file(in, p, path, "does not exist on");
        }
}

void inspect_files(struct inspection *in, struct program *p)
{
        const json_t *other = inspect_program_view(in, p, "configuration");
        bool is_owner = json_has_string(p->group, "owner", in->self);
        bool only_scans = json_object_get(p->settings, "files");
        char key[DIGEST_TEXT_SIZE];

        if (json_get_string(p->settings, "data")[0])
                add_database_paths(p, json_get_string(p->settings, "data"));
        if (json_array_size(p->argv) == 0 && !only_scans)
                return;
        struct file_set set = {.in = in, .program = p, .digests = p->files, .only_scans = only_scans};
        collect_files(&set, p);
        if (p->is_state_only)
                return;
        if (is_owner && !only_scans)
                json_object_set_new(inspect_group_member(in, p->group, "configuration"), p->object,
                                    json_pack("{s:s, s:O, s:b}", "key", inspect_digest(in, "", 0, key),
                                              "digests", set.digests, "partial", set.is_partial));
        else if (inspect_has_same_secret(in, other))
                compare_files(in, p, &set, other);
}
