/* Finds a program's own packages and their configuration, and the paths that its code names. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/packages.h"
#include "base/text.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>

#define CODE_SIZE_MAX   (4 << 20)
#define ANSWERS_MAX     400
#define EMBEDDED_MAX    200
#define PATH_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-"
/* These paths describe the machine, or a package puts files there for other programs than its own. */
#define SYSTEM_CONFIGURATION                                                                                         \
        "/etc/@(*.d|*-release|*_version|NetworkManager|X11|alternatives|apparmor|apt|avahi|cron*|dbus-1|"            \
        "fail2ban|fstab|group|haven|hostname|hosts*|init|ld.so.*|localtime|logcheck|machine-id|mailname|monit|mtab|" \
        "network|nsswitch.conf|passwd|pki|ppp|resolv*|runit|security|shadow|skel|ssl|sv|systemd|udev|ufw|xdg)"

static void add_file(const struct inspection *in, json_t *files, const char *path)
{
        struct stat st;

        if (inspect_stat(in, path, &st) && S_ISREG(st.st_mode))
                json_object_set_new(files, path, json_true());
}

/* The processes are not consulted, so that all nodes get the same result. */
static json_t *list_program_files(const struct inspection *in, const struct program *p)
{
        json_t *files = json_object();

        add_file(in, files, json_get_string(p->unit, "FragmentPath"));
        add_file(in, files, json_get_string(p->unit, "SourcePath"));
        for (size_t i = 0; i < json_array_size(p->argv); i++)
                if (fnmatch("/@(bin|lib|opt|sbin|usr)/*", string_at(p->argv, i), FNM_EXTMATCH) == 0)
                        add_file(in, files, string_at(p->argv, i));
        return files;
}

/* Returns the result of packages_find_own(), which belongs to `memory`. That function reads the lists of all packages. */
static json_t *find_owners(json_t *memory, json_t *files, bool with_dependencies)
{
        json_auto_t *question = json_pack("[I, O]", (json_int_t)packages_get_generation(), files);

        if (!json_equal(question, json_object_get(memory, "question"))) {
                json_object_set(memory, "question", question);
                json_object_set_new(memory, "packages", packages_find_own(files, with_dependencies));
        }
        return json_object_get(memory, "packages");
}

void inventory_find_packages(const struct inspection *in, struct program *p)
{
        json_auto_t *files = list_program_files(in, p);
        const char *name;
        json_t *unused;

        json_object_update(p->packages, find_owners(inspect_ensure_object(p->memory, "own"), files, true));
        json_object_foreach (p->packages, name, unused) {
                packages_add_paths(name, p->package_paths);
        }
}

json_t *inventory_find_owners(const struct program *p, const char *path)
{
        json_t *answers = inspect_ensure_object(p->memory, "shipped");
        json_auto_t *files = json_pack("{s:b}", path, true);

        if (json_object_size(answers) > ANSWERS_MAX)
                json_object_clear(answers);
        return find_owners(inspect_ensure_object(answers, path), files, false);
}

bool inventory_is_packaged(const struct program *p, const char *path, const struct stat *st)
{
        static json_t *shipped; /* the paths of the packages that were found before */
        json_t *unused;
        const char *name;

        if (json_object_get(p->package_paths, path))
                return true;
        if (st->st_mtime >= st->st_ctime) /* A shipped file has the time at which its package was built. */
                return false;
        if (!shipped)
                shipped = json_object();
        if (json_object_get(shipped, path) || !text_is_sanitized(path))
                return json_object_get(shipped, path);
        json_t *packages = inventory_find_owners(p, path);
        json_object_foreach (packages, name, unused) {
                packages_add_paths(name, shipped);
        }
        return json_object_get(shipped, path);
}

bool inventory_is_own_configuration(const char *path)
{
        return text_starts_with(path, "/etc/") && !TEXT_IS_ONE_OF(path, "/etc/default", "/etc/sysconfig") &&
               fnmatch(SYSTEM_CONFIGURATION, path, FNM_EXTMATCH | FNM_PATHNAME | FNM_LEADING_DIR) != 0;
}

static void add_own_configuration(json_t *found, json_t *paths)
{
        const char *path;
        json_t *unused;

        json_object_foreach (paths, path, unused) {
                if (inventory_is_own_configuration(path) && !inventory_find_enclosing(found, path))
                        json_object_set_new(found, path, json_true());
        }
}

json_t *inventory_list_configuration(const struct program *p)
{
        const json_t *of_unit = json_object_get(p->unit, "ConfigurationDirectory");
        json_t *found = json_object(), *unused;
        const char *name;

        for (size_t i = 0; i < json_array_size(of_unit); i++)
                json_object_set_new(found, PATH_FORMAT("/etc/%s", string_at(of_unit, i)), json_true());
        add_own_configuration(found, p->package_paths);
        json_object_foreach (p->packages, name, unused) {
                json_auto_t *files = packages_list_configuration(name);
                add_own_configuration(found, files);
        }
        return found;
}

/* Returns {PATH: true} of the modules that the configuration names, and of the start pages of its document roots. */
static json_t *list_hosted_code(const struct inspection *in, const struct program *p)
{
        json_t *files = json_object(), *unused;
        const char *path;
        struct stat st;
        glob_t found;

        json_object_foreach (p->paths, path, unused) {
                /* A package can assemble its document root in /var, from files or links. */
                char target[PATH_MAX];
                if (inventory_is_local(in, path) && realpath(PATH_FORMAT("%s/index.php", path), target))
                        add_file(in, files, target);
                if (!path_is_within(path, "/usr") || !inspect_stat(in, path, &st))
                        continue;
                if (text_ends_with(path, ".so"))
                        add_file(in, files, path);
                if (!S_ISDIR(st.st_mode) || glob(PATH_FORMAT("%s/index.*", path), 0, nullptr, &found) != 0)
                        continue;
                for (char **page = found.gl_pathv; *page; page++)
                        add_file(in, files, *page);
                globfree(&found);
        }
        return files;
}

/* A package also lists the directories above its own, such as /etc/php, which it shares with other packages. */
static void add_innermost_configuration(const struct inspection *in, json_t *found, const char *package)
{
        json_auto_t *paths = json_object(), *innermost = json_object(),
                    *files = packages_list_configuration(package);
        const char *path;
        json_t *unused;
        struct stat st;

        packages_add_paths(package, paths);
        json_object_update(paths, files);
        json_object_foreach (paths, path, unused) {
                if (!inventory_is_own_configuration(path) || !inspect_stat(in, path, &st))
                        continue;
                if (S_ISDIR(st.st_mode))
                        json_object_del(innermost,
                                        PATH_FORMAT("%.*s", (int)(strrchr(path, '/') - path), path));
                json_object_set_new(innermost, path, json_true());
        }
        add_own_configuration(found, innermost);
}

json_t *inventory_find_hosted_packages(const struct inspection *in, const struct program *p)
{
        json_auto_t *files = list_hosted_code(in, p);

        return find_owners(inspect_ensure_object(p->memory, "hosted"), files, false);
}

json_t *inventory_list_hosted_configuration(const struct inspection *in, const struct program *p)
{
        json_t *packages = inventory_find_hosted_packages(in, p), *found = json_object(), *unused;
        const char *name;

        json_object_foreach (packages, name, unused) {
                if (!json_object_get(p->packages, name))
                        add_innermost_configuration(in, found, name);
        }
        return found;
}

void inventory_add_embedded_paths(json_t *found, const char *text, size_t size)
{
        for (const char *at = text;
             json_object_size(found) < EMBEDDED_MAX && (at = memchr(at, '/', size - (size_t)(at - text)));) {
                size_t length = strspn(at, PATH_CHARACTERS), n = length;
                while (n > 0 && at[n - 1] == '/')
                        n--;
                if ((at == text || strchr("\"' =>", at[-1])) && n > strlen("/srv") &&
                    !memmem(at, n, "/..", 3))
                        json_object_set_new(found, PATH_FORMAT("%.*s", (int)n, at), json_true());
                at += length;
        }
}

/* Returns whether the paths in the file say nothing about the program, as with a shell. files.c reads those in /etc. */
static bool is_generic(const struct program *p, const char *path)
{
        return path_is_within(path, "/etc") ||
               fnmatch("@(?(ba|da)sh|env|perl*|php*|python*|ruby*)", basename(path), FNM_EXTMATCH) == 0 ||
               (json_object_size(p->packages) == 0 && fnmatch("?(/usr)/?(s)bin/*", path, FNM_EXTMATCH) == 0);
}

json_t *inventory_list_embedded_paths(const struct inspection *in, const struct program *p)
{
        const char *directory = p->unit ? json_get_string(p->unit, "WorkingDirectory")
                                        : json_get_string(p->settings, "directory");
        json_t *found = json_object(), *value;
        const char *name;
        struct stat st;

        json_object_foreach (p->environment, name, value) {
                inventory_add_embedded_paths(found, json_string_value(value), json_string_length(value));
        }
        for (size_t i = 0; i < json_array_size(p->argv); i++) {
                const char *word = string_at(p->argv, i),
                           *path = word[0] == '/' ? word : PATH_FORMAT("%s/%s", directory, word);
                auto_free char *code = nullptr;
                inventory_add_embedded_paths(found, word, strlen(word));
                if (is_generic(p, path) || !inventory_is_local(in, path) || !inspect_stat(in, path, &st) ||
                    !S_ISREG(st.st_mode) || st.st_size > CODE_SIZE_MAX)
                        continue;
                ssize_t n = file_read_all(path, CODE_SIZE_MAX, &code);
                if (n > 0)
                        inventory_add_embedded_paths(found, code, (size_t)n);
        }
        return found;
}

json_t *inventory_list_needed_packages(const struct program *p, const json_t *files)
{
        json_t *packages = packages_find_needed(json_get_string(p->unit, "FragmentPath"), files);

        json_object_update(packages, p->packages);
        return packages;
}

json_t *inventory_describe_packages(const struct inspection *in, const struct program *p)
{
        json_t *packages = inventory_list_needed_packages(p, p->paths), *unused;
        const char *name;

        json_object_foreach (packages, name, unused) {
                bool is_own = json_object_get(p->packages, name);
                json_object_set_new(
                        packages, name,
                        json_pack("{s:b, s:s, s:s, s:O*, s:o*}", "is_own", is_own, "version",
                                  packages_get_version(name), "state", packages_get_state(name), "damaged",
                                  packages_list_damage(name, json_object_get(in->request, "provided")),
                                  "changed", is_own ? packages_list_changed_configuration(name) : nullptr));
        }
        return packages;
}
