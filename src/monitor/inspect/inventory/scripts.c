/* Finds the scripts of a program that no package has installed, so that no version shows whether two nodes have the
 * same ones. The processes are not consulted, so that all nodes get the same result. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>

#define SCRIPTS_MAX     100
#define SCRIPT_SIZE_MAX (128 << 10)
#define FIRST_LOGIN_UID 1000
#define SCRIPT_NAMES    "*.@(cgi|js|lua|php|pl|pm|py|rb|sh|wsgi)"
#define LOCAL_SOFTWARE  "/@(home|opt|srv|usr/local|var/lib|var/www)/*"

#define COMMAND_SEPARATORS "\n;&|(`"
#define COMMAND_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-._"
#define COMMAND_PREFIXES   "do elif else exec if then until while"

struct script_search {
        const struct inspection *in;
        struct program *program;
        json_t *found;
};

bool inventory_is_script_name(const char *path)
{
        return fnmatch(SCRIPT_NAMES, path, FNM_EXTMATCH) == 0;
}

/* Stores the path without symbolic links. */
static bool resolve(const struct script_search *s, const char *name, char path[static PATH_MAX],
                    struct stat *ret_st)
{
        return name[0] == '/' && inventory_is_local(s->in, name) && realpath(name, path) &&
               text_is_sanitized(path) && inventory_is_local(s->in, path) && stat(path, ret_st) == 0;
}

/* Adds the paths at which the commands of a shell script can be. Any word that follows a separator counts as one. */
static void add_shell_commands(json_t *named, const char *text)
{
        static const char *const directories[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                                  "/usr/bin"};

        for (const char *at = text; *at; at += strcspn(at, COMMAND_SEPARATORS)) {
                at += strspn(at, COMMAND_SEPARATORS " \t");
                int n = (int)strspn(at, COMMAND_CHARACTERS);
                for (; at[n] == ' ' && text_has_word(COMMAND_PREFIXES, PATH_FORMAT("%.*s", n, at));
                     n = (int)strspn(at, COMMAND_CHARACTERS))
                        at += n + strspn(at + n, " ");
                if (*at == '#')
                        at += strcspn(at, "\n");
                for (size_t i = 0; n > 0 && n <= NAME_MAX && at[n] != '=' && i < ARRAY_SIZE(directories); i++)
                        json_object_set_new(named, PATH_FORMAT("%s/%.*s", directories[i], n, at),
                                            json_true());
        }
}

/* The programs that a script calls must exist on a standby too. */
static void add_called_programs(const struct script_search *s, const char *text)
{
        json_auto_t *named = json_object();
        const char *path;
        json_t *unused;
        struct stat st;

        inventory_add_embedded_paths(named, text, strlen(text));
        if (fnmatch("#!*[/ ]?(ba|da)sh?( *)", PATH_FORMAT("%.*s", (int)strcspn(text, "\n"), text),
                    FNM_EXTMATCH) == 0)
                add_shell_commands(named, text);
        json_object_foreach (named, path, unused) {
                if (inspect_stat(s->in, path, &st) && S_ISREG(st.st_mode) && st.st_mode & S_IXUSR)
                        json_object_set_new(s->program->paths, path, json_true());
        }
}

/* A file of a system account might be generated, like a compiled template. */
static void add_script(const struct script_search *s, const char *name)
{
        auto_free char *text = nullptr;
        char path[PATH_MAX];
        struct stat st;

        if (json_object_size(s->found) == SCRIPTS_MAX || !resolve(s, name, path, &st) ||
            !S_ISREG(st.st_mode) || st.st_size > SCRIPT_SIZE_MAX ||
            (st.st_uid > 0 && st.st_uid < FIRST_LOGIN_UID) || inventory_is_transient(path) ||
            fnmatch(LOCAL_SOFTWARE, path, FNM_EXTMATCH) != 0 || json_object_get(s->found, path) ||
            file_read_all(path, SCRIPT_SIZE_MAX, &text) < 0 ||
            (!text_starts_with(text, "#!") && !inventory_is_script_name(path)))
                return;
        json_object_set_new(s->found, path, json_true());
        add_called_programs(s, text);
}

static void add_directory(const struct script_search *s, const char *directory)
{
        glob_t found;

        if (inventory_is_system_directory(directory) || text_ends_with(directory, "bin") ||
            fnmatch("/@(srv|home?(/*))", directory, FNM_EXTMATCH | FNM_PATHNAME) == 0 ||
            glob(PATH_FORMAT("%s/{,app/,inc*/,lib/,src/}*.*", directory), GLOB_BRACE, nullptr, &found) != 0)
                return;
        for (char **path = found.gl_pathv; *path; path++)
                if (inventory_is_script_name(*path))
                        add_script(s, *path);
        globfree(&found);
}

/* Adds a directory of scripts, or a script with those beside it. */
static void add_software(const struct script_search *s, const char *name)
{
        char path[PATH_MAX];
        struct stat st;

        if (!resolve(s, name, path, &st) || fnmatch(LOCAL_SOFTWARE, path, FNM_EXTMATCH) != 0 ||
            json_object_size(inventory_find_owners(s->program, path)) > 0)
                return;
        add_script(s, path);
        if (json_object_get(s->found, path))
                *strrchr(path, '/') = '\0';
        add_directory(s, path);
}

static void add_file(const struct script_search *s, const char *path)
{
        struct stat st;

        if (inspect_stat(s->in, path, &st) && S_ISREG(st.st_mode) &&
            (st.st_mode & S_IXUSR || inventory_is_script_name(path)))
                add_software(s, path);
}

json_t *inventory_list_scripts(const struct inspection *in, struct program *p)
{
        const struct script_search s = {in, p, json_object()};
        json_auto_t *named = json_copy(p->paths), *packages = json_copy(p->packages),
                    *plugins = json_object();
        const char *name;
        json_t *unused;

        for (size_t i = 0; p->unit && i < json_array_size(p->argv); i++)
                add_file(&s, PATH_FORMAT("%s/%s", json_get_string(p->unit, "WorkingDirectory"),
                                         string_at(p->argv, i)));
        json_object_foreach (named, name, unused) {
                add_file(&s, name);
                add_file(&s, PATH_FORMAT("%s/index.php", name));
        }
        json_object_update(packages, inventory_find_hosted_packages(in, p));
        json_object_foreach (packages, name, unused) {
                inspect_add_plugins(in, name, plugins);
        }
        /* The order decides which scripts exceed the limit. */
        auto_free char *text = json_dumps(plugins, JSON_SORT_KEYS);
        json_auto_t *sorted = text ? json_loads(text, 0, nullptr) : nullptr;
        json_object_foreach (sorted, name, unused) {
                add_software(&s, name);
        }
        return s.found;
}
