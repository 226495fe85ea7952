/* Compares a program's configuration files with those on the group's owner. Only names and digests are sent. */
#include "monitor/inspect/inspect.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>

#define FILES_MAX     200 /* for each program */
#define FILE_SIZE_MAX (1 << 20)
#define DEPTH_MAX     4

static const char *const ignored_names[] = {".*",
                                            "*~",
                                            "*.bak",
                                            "*.old",
                                            "*.orig",
                                            "*.dpkg-*",
                                            "*.ucf-*",
                                            "*.rpm*",
                                            "*.db",
                                            "*.lmdb",
                                            "*.jnl",
                                            "rndc.key",
                                            "ssh_host_*",
                                            "unbound_server.*",
                                            "unbound_control.*",
                                            "*snakeoil*",
                                            "dh.pem",
                                            "dovecot.key",
                                            "dovecot.pem"};

struct file_set {
        const struct inspection *in;
        struct program *program;
        json_t *digests; /* {PATH: digest} */
        bool is_partial;
        bool scans; /* Whether the files are searched for the paths and servers that they name. */
};

bool inspect_is_compared_name(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(ignored_names); i++)
                if (fnmatch(ignored_names[i], name, 0) == 0)
                        return false;
        return text_is_sanitized(name);
}

static int is_compared(const struct dirent *entry)
{
        return inspect_is_compared_name(entry->d_name);
}

/* Finds the paths and the servers that a configuration file names. The syntax of the file is unknown, so any
 * word counts that looks like an absolute path or like HOST:PORT. A wrong guess is harmless, because only what
 * exists on the owner is compared. */

#define SEPARATORS      " \t\r;\"',=(){}<>"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define PATHS_MAX       100
#define BACKENDS_MAX    16

static void program_add_path(struct program *p, const char *word)
{
        char path[512];
        size_t n = strcspn(word, "*?[$%");

        while (word[n] && n > 0 && word[n] != '/') /* A pattern stands for its directory. */
                n--;
        while (n > 0 && word[n - 1] == '/')
                n--;
        if (word[0] != '/' || n == 0 || n >= sizeof(path) || json_object_size(p->paths) == PATHS_MAX)
                return;
        text_format(path, sizeof(path), "%.*s", (int)n, word);
        if (!strstr(path, "/.") && !strstr(path, "//") && text_is_sanitized(path))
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

static void add_word(struct program *p, char *word)
{
        char *scheme = strstr(word, "://"), *host = scheme ? scheme + strlen("://") : word, *end;
        char *slash = strchr(host, '/');

        /* A path can have a prefix, such as "unix:" or "hash:". */
        if (slash && (slash == host || strchr(":@", slash[-1]))) {
                slash[strcspn(slash, ":")] = '\0';
                program_add_path(p, slash);
                return;
        }
        size_t n = measure_host(host);
        if (n == 0 || host[n] != ':' || json_object_size(p->backends) == BACKENDS_MAX)
                return;
        unsigned long port = strtoul(host + n + 1, &end, 10);
        if (port == 0 || port > UINT16_MAX || (*end && *end != '/'))
                return;
        *end = '\0';
        json_object_set_new(p->backends, host, json_true());
}

/* Adds what a configuration file names to the program's `paths` and `backends`. Overwrites `text`. */
static void program_scan_configuration(struct program *p, char *text)
{
        char *lines, *words;

        for (char *line = strtok_r(text, "\n", &lines); line; line = strtok_r(NULL, "\n", &lines)) {
                line += strspn(line, " \t");
                if (line[0] == ';' || text_starts_with(line, "//") || !strpbrk(line, "/:"))
                        continue;
                for (char *word = strtok_r(line, SEPARATORS, &words); word && word[0] != '#';
                     word = strtok_r(NULL, SEPARATORS, &words))
                        add_word(p, word);
        }
}

static void add_file(struct file_set *set, const char *path)
{
        static char contents[FILE_SIZE_MAX + 1];
        char digest[DIGEST_TEXT_SIZE];
        struct stat st;

        if (set->is_partial || json_object_get(set->digests, path) || !text_is_sanitized(path) ||
            !inspect_stat(set->in, path, &st) || !S_ISREG(st.st_mode) || st.st_size > FILE_SIZE_MAX)
                return;
        ssize_t n = file_read(path, contents, FILE_SIZE_MAX);
        set->is_partial = json_object_size(set->digests) == FILES_MAX;
        if (n < 0 || set->is_partial)
                return;
        json_object_set_new(set->digests, path,
                            json_string(inspect_digest(set->in, contents, (size_t)n, digest)));
        contents[n] = '\0';
        /* Debian keeps unused files in directories such as sites-available. */
        if (set->scans && !strstr(path, "-available/"))
                program_scan_configuration(set->program, contents);
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX limits the depth. */
static void add_path(struct file_set *set, const char *path, int depth)
{
        char child[PATH_MAX];
        struct dirent **entries;
        struct stat st;

        if (set->is_partial || !text_starts_with(path, "/etc/") || !inspect_stat(set->in, path, &st))
                return;
        if (S_ISREG(st.st_mode))
                add_file(set, path);
        int count = S_ISDIR(st.st_mode) && depth < DEPTH_MAX ? scandir(path, &entries, is_compared, alphasort)
                                                             : -1;
        for (int i = 0; i < count; i++) {
                text_format(child, sizeof(child), "%s%s%s", path, path[strlen(path) - 1] == '/' ? "" : "/",
                            entries[i]->d_name);
                add_path(set, child, depth + 1);
                free(entries[i]);
        }
        if (count >= 0)
                free(entries);
}

/* Adds the paths in a list. An item may also be a list that begins with the path, or an option that ends with
 * it. */
static void add_paths(struct file_set *set, const json_t *list)
{
        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *item = json_array_get(list, i);
                const char *text = json_string_value(json_is_array(item) ? json_array_get(item, 0) : item);
                const char *path = text ? strchr(text, '/') : NULL;
                if (path && strlen(path) > strlen("/etc/"))
                        add_path(set, path, 0);
        }
}

/* Adds the files and directories that a unit has by convention. */
static void add_usual_paths(struct file_set *set, const char *unit)
{
        static const char *const parents[] = {"/var/lib", "/var/log", "/var/cache"};
        int length = (int)strcspn(unit, "@.");

        add_path(set, PATH_FORMAT("/etc/%.*s", length, unit), 0);
        add_path(set, PATH_FORMAT("/etc/%.*s.conf", length, unit), 0);
        for (size_t i = 0; i < ARRAY_SIZE(parents); i++)
                program_add_path(set->program, PATH_FORMAT("%s/%.*s", parents[i], length, unit));
}

static void collect_files(struct file_set *set, const struct program *p)
{
        const char *const *known = program_config_paths(p), *unit = json_get_string(p->unit, "Id"), *path;
        const json_t *drop_ins = json_object_get(p->unit, "DropInPaths");
        json_t *unused;

        add_path(set, json_get_string(p->unit, "FragmentPath"), 0);
        for (size_t i = 0; i < json_array_size(drop_ins); i++)
                if ((path = json_string_value(json_array_get(drop_ins, i))) &&
                    (text_starts_with(path, "/etc/") || text_starts_with(path, "/run/")))
                        add_file(set, path);
        set->scans = true;
        add_paths(set, json_object_get(p->unit, "EnvironmentFiles"));
        add_paths(set, p->argv);
        for (; known && *known; known++)
                add_path(set, *known, 0);
        if (strstr(unit, ".service"))
                add_usual_paths(set, unit);
        /* Named files, such as certificates. Those directly in /etc describe the machine. */
        set->scans = false;
        json_object_foreach(p->paths, path, unused)
        {
                if (text_starts_with(path, "/etc/") && strchr(path + 5, '/') &&
                    inspect_is_compared_name(basename(path)))
                        add_file(set, path);
        }
}

/* The database's own helper compares its configuration. PostgreSQL has a directory for each database in "base". */
static void add_data_directory(struct program *p, const char *data)
{
        program_add_path(p, data);
        program_add_path(p, PATH_FORMAT("%s/base", data));
}

static void report_file(struct inspection *in, const struct program *p, const char *path, const char *how)
{
        char object[PATH_MAX];

        if (inspect_is_same_path(p->group, path)) /* That is the problem same-path-differs. */
                return;
        text_format(object, sizeof(object), "file %s", path);
        inspect_report(in, "service-file-differs", p, object, "this file of %s %s %s", p->object, how,
                       json_get_string(p->group, "owner"));
}

static void compare_files(struct inspection *in, const struct program *p, const struct file_set *own,
                          const json_t *other)
{
        json_t *digests = json_object_get(other, "digests"), *digest;
        const char *path;

        json_object_foreach(digests, path, digest)
        {
                const json_t *local = json_object_get(own->digests, path);
                if (local ? !json_equal(local, digest) : !own->is_partial)
                        report_file(in, p, path,
                                    local ? "differs from that on" : "is missing or unused, unlike on");
        }
        json_object_foreach(own->digests, path, digest)
        {
                if (!json_object_get(digests, path) && !json_get_bool(other, "partial"))
                        report_file(in, p, path, "does not exist on");
        }
}

void inspect_files(struct inspection *in, struct program *p)
{
        const json_t *other = inspect_program_view(in, p, "files");
        bool is_owner = json_has_string(p->group, "owner", in->self);
        char key[DIGEST_TEXT_SIZE];

        if (json_get_string(p->settings, "data")[0])
                add_data_directory(p, json_get_string(p->settings, "data"));
        if (json_array_size(p->argv) == 0 || !(is_owner || other))
                return;
        struct file_set set = {.in = in, .program = p, .digests = json_object()};
        collect_files(&set, p);
        if (is_owner)
                json_object_set_new(inspect_group_member(in, p->group, "files"), p->object,
                                    json_pack("{s:s, s:O, s:b}", "key", inspect_digest(in, "", 0, key),
                                              "digests", set.digests, "partial", set.is_partial));
        else if (inspect_has_same_secret(in, other))
                compare_files(in, p, &set, other);
        json_decref(set.digests);
}
