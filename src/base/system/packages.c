/* Reads dpkg's database (packages.h). */
#include "base/system/packages.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <fnmatch.h>
#include <sys/stat.h>

#define DATABASE      "/var/lib/dpkg"
#define DOCUMENTATION "/usr/share/@(doc*|man|info|locale)?(/*)"

/* Returns {NAME: {FIELD: text}}. The words of a field are separated by spaces. */
static json_t *get_packages(void)
{
        static json_t *packages;
        auto_free char *text = NULL;
        json_t *fields = NULL;

        if (packages || file_read_all(DATABASE "/status", SIZE_MAX, &text) < 0)
                return packages;
        packages = json_object();
        for (char *rest = text, *value, *name = ""; (value = strsep(&rest, "\n"));) {
                const char *field = strsep(&value, " ");
                for (char *c = value ? strpbrk(value, ",:") : NULL; c; c = strpbrk(c, ",:"))
                        *c = ' ';
                if (value && strcmp(field, "Package:") == 0) {
                        name = value;
                        fields = NULL;
                } else if (value && strcmp(field, "Status:") == 0 && !strstr(value, "config-files") &&
                           !strstr(value, "not-installed")) {
                        fields = json_object();
                        json_object_set_new(packages, name, fields);
                } else if (text_has_word("Architecture: Depends: Recommends:", field)) {
                        json_object_set_new(fields, field, json_string(value));
                }
        }
        return packages;
}

/* Returns the paths of a package, one per line, or NULL. The caller frees them. */
static char *read_paths(const char *name, const json_t *fields)
{
        const char *architecture = json_get_string(fields, "Architecture:");
        char *text;

        if (file_read_all(PATH_FORMAT(DATABASE "/info/%s.list", name), SIZE_MAX, &text) < 0)
                (void)file_read_all(PATH_FORMAT(DATABASE "/info/%s:%s.list", name, architecture), SIZE_MAX,
                                    &text);
        return text;
}

/* NOLINTNEXTLINE(misc-no-recursion): each package is visited once. */
static void add_with_dependencies(json_t *needed, const char *names)
{
        char *copy = strdup(names);

        for (char *rest = copy, *name; (name = strsep(&rest, " "));) {
                const json_t *fields = json_object_get(get_packages(), name);
                if (fields && !json_object_get(needed, name) &&
                    json_object_set_new(needed, name, json_true()) == 0)
                        add_with_dependencies(needed, json_get_string(fields, "Depends:"));
        }
        free(copy);
}

json_t *packages_find_needed(const char *unit_file, const json_t *files)
{
        json_t *needed = json_object(), *fields;
        const char *name, *server = NULL;
        struct stat st;

        json_object_foreach(get_packages(), name, fields)
        {
                auto_free char *paths = read_paths(name, fields);
                for (char *rest = paths, *path; (path = strsep(&rest, "\n")) && path[0];) {
                        /* /lib can be a link to /usr/lib. */
                        if (strstr(path, "/lib/systemd/system/") &&
                            strcmp(basename(path), basename(unit_file)) == 0)
                                server = name;
                        else if (!json_object_get(files, path) || stat(path, &st) == -1 ||
                                 !S_ISREG(st.st_mode))
                                continue;
                        add_with_dependencies(needed, name);
                        add_with_dependencies(needed, json_get_string(fields, "Recommends:"));
                }
        }
        json_object_foreach(get_packages(), name, fields)
        {
                if (server && text_has_word(json_get_string(fields, "Depends:"), server))
                        add_with_dependencies(needed, name);
        }
        return needed;
}

const char *packages_find_damage(const char *name, const json_t *skipped)
{
        json_t *fields = json_object_get(get_packages(), name);
        auto_free char *paths =
                fields && !json_object_get(fields, "damage") ? read_paths(name, fields) : NULL;
        const char *link = NULL, *damage = json_get_string(fields, "damage");
        struct stat st;

        for (char *rest = paths, *path; !damage[0] && (path = strsep(&rest, "\n"));) {
                bool counts = (path_is_within(path, "/usr") || path_is_within(path, "/opt")) &&
                              !(link && path_is_within(path, link)) &&
                              fnmatch(DOCUMENTATION, path, FNM_EXTMATCH) != 0;
                for (size_t i = 0; i < json_array_size(skipped); i++)
                        counts &= !path_is_within(path, json_string_value(json_array_get(skipped, i)));
                if (counts && (lstat(path, &st) == -1 || (strstr(path, "bin/") && !(st.st_mode & S_IXUSR))))
                        damage = path;
                else if (counts && S_ISLNK(st.st_mode))
                        link = path; /* It might lead into a skipped directory. */
        }
        json_object_set_new(fields, "damage", json_string(damage));
        return fields ? json_get_string(fields, "damage") : NULL;
}
