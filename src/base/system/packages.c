/* Reads the databases of dpkg and ucf, or asks rpm (packages.h). A package is an object with the fields of dpkg's status
 * file, in which words are separated by spaces. `conffiles` and `checksums` are {PATH: checksum}. */
#include "base/system/packages.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DATABASE      "/var/lib/dpkg"
#define RPM           "/usr/bin/rpm"
#define DOCUMENTATION "/usr/share/@(doc*|man|info|locale)?(/*)"
#define TOOL_TIMEOUT  span_s(10)
#define CHECKSUMS_MAX 8 /* that a process computes in search of damage */
#define MD5_LENGTH    32
#define EMPTY_CHECKSUMS                                                                                      \
        "d41d8cd98f00b204e9800998ecf8427e e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

/* --- dpkg --- */

static void parse_status(json_t *packages, char *text)
{
        json_t *fields = nullptr, *conffiles = nullptr;

        for (char *rest = text, *value, *name = ""; (value = strsep(&rest, "\n"));) {
                const char *field = strsep(&value, " ");
                if (!field[0]) {
                        const char *path = conffiles ? strsep(&value, " ") : nullptr;
                        if (path && value && !strchr(value, ' ')) /* A further word marks an obsolete file. */
                                json_object_set_new(conffiles, path, json_string(value));
                        continue;
                }
                conffiles = nullptr;
                if (strcmp(field, "Conffiles:") == 0) {
                        json_object_set_new(fields, "conffiles", json_object());
                        conffiles = json_object_get(fields, "conffiles");
                } else if (value && strcmp(field, "Package:") == 0) {
                        name = value;
                        fields = nullptr;
                } else if (value && strcmp(field, "Status:") == 0 && !strstr(value, "config-files") &&
                           !strstr(value, "not-installed")) {
                        json_object_set_new(packages, name,
                                            json_pack("{s:s, s:s}", field, value, "Source:", name));
                        fields = json_object_get(packages, name);
                } else if (text_has_word("Architecture: Priority: Source: Version:", field)) {
                        json_object_set_new(fields, field, json_string(strsep(&value, " ")));
                } else if (value && text_has_word("Depends: Recommends:", field)) {
                        for (char *c = strpbrk(value, ",:"); c; c = strpbrk(c, ",:"))
                                *c = ' ';
                        json_object_set_new(fields, field, json_string(value));
                }
        }
}

/* Returns {NAME: package}. */
static json_t *get_dpkg_packages(void)
{
        static json_t *packages;
        auto_free char *text = nullptr;

        if (!packages && file_read_all(DATABASE "/status", SIZE_MAX, &text) > 0) {
                packages = json_object();
                parse_status(packages, text);
        }
        return packages;
}

static const char *find_info_file(const char *name, const char *suffix, char path[static PATH_MAX])
{
        text_format(path, PATH_MAX, DATABASE "/info/%s.%s", name, suffix);
        if (access(path, F_OK) == -1)
                text_format(path, PATH_MAX, DATABASE "/info/%s:%s.%s", name,
                            json_get_string(json_object_get(get_dpkg_packages(), name), "Architecture:"),
                            suffix);
        return path;
}

/* Returns {PATH: WORD} of a file with the lines "WORD PATH". */
static json_t *read_table(const char *file)
{
        auto_free char *text = nullptr;
        json_t *table = json_object();
        char absolute[PATH_MAX];

        (void)file_read_all(file, SIZE_MAX, &text);
        for (char *rest = text, *path; (path = strsep(&rest, "\n"));) {
                const char *word = strsep(&path, " \t");
                if (!path)
                        continue;
                text_format(absolute, sizeof(absolute), "/%s", path + strspn(path, " \t/"));
                json_object_set_new(table, absolute, json_string(word));
        }
        return table;
}

/* --- rpm --- */

/* Returns the output, or NULL. The caller frees it. */
static char *query_rpm(const char *mode, const char *format, const char *subject)
{
        char *text = nullptr;

        if (get_dpkg_packages() || access(RPM, X_OK) == -1)
                return nullptr;
        struct child_run run = {.argv = (char *[]){RPM, (char *)mode, "--queryformat", (char *)format, "--",
                                                   (char *)subject, nullptr},
                                .limit = TOOL_TIMEOUT};

        if (child_run_and_read(&run, &text))
                return text;
        free(text);
        return nullptr;
}

static json_t *read_rpm_package(const char *name)
{
        auto_free char *text = query_rpm(
                "-q", "%{EVR}\n%{INSTALLTIME}\n[%{FILEFLAGS:fflags} %{FILEDIGESTS} %{FILENAMES}\n]", name);
        char *rest = text;
        const char *version = strsep(&rest, "\n"), *time = strsep(&rest, "\n");

        if (!rest)
                return json_null();
        json_t *conffiles = json_object(), *checksums = json_object();
        for (char *path; (path = strsep(&rest, "\n"));) {
                const char *flags = strsep(&path, " "), *checksum = strsep(&path, " ");
                if (!path || strchr(flags, 'g')) /* The package does not ship a "ghost" file. */
                        continue;
                json_object_set_new(checksums, path, json_string(checksum));
                if (strchr(flags, 'c'))
                        json_object_set_new(conffiles, path, json_string(checksum));
        }
        return json_pack("{s:s, s:s, s:I, s:o, s:o}", "Status:", "install ok installed", "Version:", version,
                         "time", (json_int_t)strtoll(time, nullptr, 10), "conffiles", conffiles, "checksums",
                         checksums);
}

static void add_rpm_owners(json_t *own, json_t *files)
{
        const char *path;
        json_t *unused;

        json_object_foreach (files, path, unused) {
                auto_free char *names = query_rpm("-qf", "%{NAME}\n", path);
                char *rest = names;
                const char *name = strsep(&rest, "\n");
                if (name && !text_has_word("bash coreutils util-linux", name))
                        json_object_set_new(own, name, json_true());
        }
}

/* --- Single packages --- */

static json_t *get_package(const char *name)
{
        static json_t *of_rpm;

        if (get_dpkg_packages())
                return json_object_get(get_dpkg_packages(), name);
        if (!of_rpm)
                of_rpm = json_object();
        if (!json_object_get(of_rpm, name))
                json_object_set_new(of_rpm, name, read_rpm_package(name));
        return json_is_object(json_object_get(of_rpm, name)) ? json_object_get(of_rpm, name) : nullptr;
}

/* Returns the paths of a package, one per line, or NULL. The caller frees them. */
static char *read_paths(const char *name)
{
        char *text, file[PATH_MAX];
        const char *path;
        json_t *unused;
        size_t size;

        if (get_dpkg_packages()) {
                (void)file_read_all(find_info_file(name, "list", file), SIZE_MAX, &text);
                return text;
        }
        FILE *to = memory_stream_open(&text, &size);
        json_t *checksums = json_object_get(get_package(name), "checksums");
        json_object_foreach (checksums, path, unused) {
                fprintf(to, "%s\n", path);
        }
        fclose(to);
        return text;
}

const char *packages_get_version(const char *name)
{
        return json_get_string(get_package(name), "Version:");
}

const char *packages_get_state(const char *name)
{
        const char *last = strrchr(json_get_string(get_package(name), "Status:"), ' ');

        return !last ? "" : strstr(last, "triggers-") ? "installed" : last + 1;
}

int64_t packages_get_install_time(const char *name)
{
        char file[PATH_MAX];
        struct stat st;

        return stat(find_info_file(name, "list", file), &st) == 0
                       ? st.st_mtime
                       : json_get_integer(get_package(name), "time");
}

int64_t packages_get_generation(void)
{
        int64_t sum = 0;
        struct stat st;
        glob_t found;

        if (glob("{" DATABASE "/status,/var/lib/rpm/{Packages*,rpmdb.sqlite}}", GLOB_BRACE, nullptr,
                 &found) != 0)
                return 0;
        for (char **path = found.gl_pathv; *path; path++)
                sum += stat(*path, &st) == 0 ? (int64_t)st.st_mtime + st.st_mtim.tv_nsec : 0;
        globfree(&found);
        return sum;
}

void packages_add_paths(const char *name, json_t *paths)
{
        auto_free char *text = read_paths(name);

        for (char *rest = text, *path; (path = strsep(&rest, "\n"));)
                if (text_starts_with(path, "/etc/") || text_starts_with(path, "/srv/") ||
                    text_starts_with(path, "/var/"))
                        json_object_set_new(paths, path, json_true());
}

void packages_add_paths_named(const char *name, const char *names, json_t *paths)
{
        auto_free char *text = read_paths(name);

        for (char *rest = text, *path; (path = strsep(&rest, "\n")) && path[0];) {
                if (text_has_word(names, basename(path)) && fnmatch(DOCUMENTATION, path, FNM_EXTMATCH) != 0)
                        json_object_set_new(paths, path, json_true());
                else if (json_object_size(paths) > 0 &&
                         json_get_bool(paths, PATH_FORMAT("%.*s", (int)(basename(path) - path) - 1, path)))
                        json_object_set_new(paths, path, json_false());
        }
}

/* --- Changed files --- */

static bool differs_from_checksum(const char *path, const char *checksum)
{
        char *argv[] = {strlen(checksum) == MD5_LENGTH ? "/usr/bin/md5sum" : "/usr/bin/sha256sum",
                        (char *)path, nullptr};
        char output[128];

        return checksum[0] && child_run_tool(argv, TOOL_TIMEOUT, output, sizeof(output)) == 0 &&
               !strstr(output, checksum);
}

json_t *packages_list_configuration(const char *name)
{
        json_auto_t *registry = read_table("/var/lib/ucf/registry"),
                    *checksums = read_table("/var/lib/ucf/hashfile");
        json_t *files = json_object(), *unused;
        const char *path;

        json_object_update(files, json_object_get(get_package(name), "conffiles"));
        json_object_foreach (registry, path, unused) {
                if (json_has_string(registry, path, name))
                        json_object_set_new(files, path, json_string(json_get_string(checksums, path)));
        }
        return files;
}

json_t *packages_list_changed_configuration(const char *name)
{
        json_auto_t *files = packages_list_configuration(name);
        json_t *changed = json_array(), *checksum;
        const char *path;

        json_object_foreach (files, path, checksum) {
                if (access(path, F_OK) == -1 || differs_from_checksum(path, json_string_value(checksum)))
                        json_array_append_new(changed, json_string(path));
        }
        return changed;
}

/* Reading all files would take too long. An installed file has the time at which its package was built. */
static bool is_overwritten(const char *name, const char *path, const struct stat *st, int64_t installed_at)
{
        static int computed;
        char file[PATH_MAX];

        if (!S_ISREG(st->st_mode) || (st->st_size > 0 && st->st_mtime < installed_at))
                return false;
        json_t *package = get_package(name);
        if (!json_object_get(package, "checksums"))
                json_object_set_new(package, "checksums", read_table(find_info_file(name, "md5sums", file)));
        const char *checksum = json_get_string(json_object_get(package, "checksums"), path);
        return checksum[0] &&
               (st->st_size == 0 ? !text_has_word(EMPTY_CHECKSUMS, checksum)
                                 : computed++ < CHECKSUMS_MAX && differs_from_checksum(path, checksum));
}

static bool is_program(const char *path)
{
        return strstr(path, "bin/") && !path_is_within(path, "/usr/share");
}

json_t *packages_list_damage(const char *name, const json_t *skipped)
{
        json_t *fields = get_package(name);

        if (!fields || json_object_get(fields, "damage"))
                return json_object_get(fields, "damage");
        auto_free char *paths = read_paths(name);
        int64_t installed_at = packages_get_install_time(name);
        json_t *damage = json_array();
        const char *link = nullptr;
        struct stat st;

        for (char *rest = paths, *path;
             json_array_size(damage) < PACKAGES_DAMAGE_MAX && (path = strsep(&rest, "\n"));) {
                bool counts = (path_is_within(path, "/usr") || path_is_within(path, "/opt")) &&
                              !(link && path_is_within(path, link)) &&
                              fnmatch(DOCUMENTATION, path, FNM_EXTMATCH) != 0;
                for (size_t i = 0; i < json_array_size(skipped); i++)
                        counts &= !path_is_within(path, json_string_value(json_array_get(skipped, i)));
                if (counts && (lstat(path, &st) == -1 || (is_program(path) && !(st.st_mode & S_IXUSR)) ||
                               is_overwritten(name, path, &st, installed_at)))
                        json_array_append_new(damage, json_string(path));
                else if (counts && S_ISLNK(st.st_mode))
                        link = path; /* It might lead into a skipped directory. */
        }
        json_object_set_new(fields, "damage", damage);
        return json_object_get(fields, "damage");
}

/* --- The packages of a service --- */

/* Only packages from `source` are added, unless it is NULL. */
/* NOLINTNEXTLINE(misc-no-recursion): each package is visited once. */
static void add_with_dependencies(json_t *needed, const char *names, const char *source)
{
        char *copy = strdup(names);

        for (char *rest = copy, *name; (name = strsep(&rest, " "));) {
                const json_t *fields = json_object_get(get_dpkg_packages(), name);
                if (fields && (!source || json_has_string(fields, "Source:", source)) &&
                    !json_object_get(needed, name) &&
                    json_object_set_new(needed, name, json_boolean(source)) == 0)
                        add_with_dependencies(needed, json_get_string(fields, "Depends:"), source);
        }
        free(copy);
}

static bool is_base_system(const json_t *package)
{
        return json_has_string(package, "Priority:", "required");
}

/* /bin, /lib and /sbin can be links into /usr. */
static const char *skip_usr(const char *path)
{
        return path + (text_starts_with(path, "/usr/") ? strlen("/usr") : 0);
}

json_t *packages_find_own(json_t *files, bool with_dependencies)
{
        json_auto_t *wanted = json_object();
        json_t *own = json_object(), *value;
        const char *name;

        json_object_foreach (files, name, value) {
                json_object_set_new(wanted, skip_usr(name), json_true());
        }
        if (json_object_size(wanted) == 0)
                return own;
        add_rpm_owners(own, files);
        json_object_foreach (get_dpkg_packages(), name, value) {
                auto_free char *paths = is_base_system(value) ? nullptr : read_paths(name);
                for (char *rest = paths, *path; (path = strsep(&rest, "\n"));) {
                        if (!json_object_get(wanted, skip_usr(path)))
                                continue;
                        if (with_dependencies)
                                add_with_dependencies(own, name, json_get_string(value, "Source:"));
                        json_object_set_new(own, name, json_true());
                }
        }
        return own;
}

void packages_remove_shipped(json_t *paths)
{
        const char *name;
        json_t *unused;
        void *next;

        json_object_foreach_safe (paths, next, name, unused) {
                auto_free char *owners = query_rpm("-qf", "%{NAME}\n", name);
                if (owners)
                        json_object_del(paths, name);
        }
        json_object_foreach (get_dpkg_packages(), name, unused) {
                auto_free char *text = json_object_size(paths) > 0 ? read_paths(name) : nullptr;
                for (char *rest = text, *path; (path = strsep(&rest, "\n"));) {
                        json_object_del(paths, path);
                        if (text_starts_with(path, "/usr/"))
                                json_object_del(paths, skip_usr(path));
                        else
                                json_object_del(paths, PATH_FORMAT("/usr%s", path));
                }
        }
}

json_t *packages_find_needed(const char *unit_file, const json_t *files)
{
        json_t *needed = json_object(), *fields;
        const char *name, *server = nullptr;
        struct stat st;

        json_object_foreach (get_dpkg_packages(), name, fields) {
                auto_free char *paths = read_paths(name);
                for (char *rest = paths, *path; (path = strsep(&rest, "\n")) && path[0];) {
                        if (text_starts_with(skip_usr(path), "/lib/systemd/system/") &&
                            strcmp(basename(path), basename(unit_file)) == 0)
                                server = name;
                        else if (!json_object_get(files, path) || stat(path, &st) == -1 ||
                                 !S_ISREG(st.st_mode))
                                continue;
                        add_with_dependencies(needed, name, nullptr);
                        add_with_dependencies(needed, json_get_string(fields, "Recommends:"), nullptr);
                        json_object_set_new(needed, name, json_boolean(!is_base_system(fields)));
                }
        }
        json_object_foreach (get_dpkg_packages(), name, fields) {
                if (server && text_has_word(json_get_string(fields, "Depends:"), server))
                        add_with_dependencies(needed, name, nullptr);
        }
        return needed;
}
