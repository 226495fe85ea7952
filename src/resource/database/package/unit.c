/* Reads the replaced unit with `systemctl show` (unit.h). */
#include "resource/database/package/unit.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/file.h"
#include "base/json.h"
#include "base/text.h"
#include "resource/database/package/unit_syntax.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEXT_SIZE_MAX   65536
#define OPEN_TIMEOUT    span_s(10)
#define REFRESH_TIMEOUT span_s(1)
#define OPEN_FILES_MAX  524288 /* systemd's default hard limit. */

static const struct {
        const char *name;
        int resource;
} limits[] = {{"LimitCPU", RLIMIT_CPU},
              {"LimitFSIZE", RLIMIT_FSIZE},
              {"LimitDATA", RLIMIT_DATA},
              {"LimitSTACK", RLIMIT_STACK},
              {"LimitCORE", RLIMIT_CORE},
              {"LimitNOFILE", RLIMIT_NOFILE},
              {"LimitAS", RLIMIT_AS},
              {"LimitNPROC", RLIMIT_NPROC},
              {"LimitMEMLOCK", RLIMIT_MEMLOCK},
              {"LimitSIGPENDING", RLIMIT_SIGPENDING},
              {"LimitMSGQUEUE", RLIMIT_MSGQUEUE},
              {"LimitNICE", RLIMIT_NICE},
              {"LimitRTPRIO", RLIMIT_RTPRIO}};

static struct {
        char name[2 * DATA_NAME_SIZE + 32]; /* "" if there is no unit. */
        json_t *properties;                 /* Of the last successful query. */
        json_t *environment;
        json_t *files; /* For each environment file, its text and change time when it was last read. */
        char obstacle[DATA_TEXT_SIZE];
} unit;

/* A server with a configuration or a data directory of its own is not the one that the package's unit runs. */
static void find_unit_name(const char *engine, const struct data_settings *s)
{
        char version[DATA_NAME_SIZE], cluster[DATA_NAME_SIZE];

        if (strcmp(engine, "mysql") == 0 && access("/usr/lib/systemd/system/mysqld.service", F_OK) == 0 &&
            access("/usr/lib/systemd/system/mysql.service", F_OK) == -1)
                engine = "mysqld"; /* The name in RPM packages. */
        if (strcmp(engine, "postgresql") != 0) {
                if (!s->disk[0] &&
                    (!s->config[0] || text_has_word("/etc/mysql/my.cnf /etc/my.cnf", s->config)))
                        text_format(unit.name, sizeof(unit.name), "%s.service", engine);
        } else if (sscanf(s->config, "/etc/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2 ||
                   sscanf(s->data, "/var/lib/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2) {
                text_format(unit.name, sizeof(unit.name), "postgresql@%s-%s.service", version, cluster);
        } else if (sscanf(s->data, "/var/lib/pgsql/%31[0-9]", version) == 1) {
                text_format(unit.name, sizeof(unit.name), "postgresql-%s.service", version);
        } else if (strcmp(s->data, "/var/lib/pgsql/data") == 0) {
                text_copy(unit.name, sizeof(unit.name), "postgresql.service");
        }
}

static const char *property(const char *name)
{
        return json_get_string(unit.properties, name);
}

static void query_properties(span limit)
{
        static char output[TEXT_SIZE_MAX];
        struct child_run run = {.argv = (char *[]){"systemctl", "show", "--", unit.name, NULL},
                                .search_path = true,
                                .env = (char *[]){CHILD_PATH_VARIABLE, NULL},
                                .limit = limit,
                                .output = output,
                                .size = sizeof(output)};

        if (child_run(&run) != 0 || run.status != 0 || run.used == sizeof(output) - 1) {
                text_format(unit.obstacle, sizeof(unit.obstacle),
                            "'systemctl show %s' has failed, so changes to that unit are not applied",
                            unit.name);
                return;
        }
        json_decref(unit.properties);
        unit.properties = unit_parse_properties(output);
        if (!text_has_word("loaded masked", property("LoadState")))
                json_object_clear(unit.properties);
}

static void read_environment_file(const char *path, bool optional)
{
        static char text[TEXT_SIZE_MAX];
        struct stat st = {0};
        int error = stat(path, &st) == 0 ? 0 : errno;
        ssize_t n = error ? -error : file_read(path, text, sizeof(text) - 1);
        json_int_t changed = (json_int_t)st.st_ctim.tv_sec * 1000000000 + st.st_ctim.tv_nsec;

        if (n >= 0)
                json_object_set_new_nocheck(unit.files, path,
                                            json_pack("{s:o, s:I}", "text",
                                                      json_stringn_nocheck(text, (size_t)n), "changed",
                                                      changed));
        else if (n == -ENOENT)
                json_object_del(unit.files, path);
        const json_t *known = json_object_get(unit.files, path);
        if (n == -EACCES && !error && (!known || json_get_integer(known, "changed") != changed))
                text_format(
                        unit.obstacle, sizeof(unit.obstacle),
                        "only root can read the changed file %s; run 'haven restart' on this node, and restart the server again",
                        path);
        else if (n < 0 && n != -EACCES && !(n == -ENOENT && optional))
                text_format(unit.obstacle, sizeof(unit.obstacle),
                            "cannot read %s, an environment file of %s: %s", path, unit.name,
                            strerror((int)-n));
        unit_parse_environment_file(json_get_string(known, "text"), unit.environment);
}

/* Each line of EnvironmentFiles has the form "PATH (ignore_errors=yes)". */
static void read_environment(void)
{
        static char files[TEXT_SIZE_MAX];
        char *at = files, *line;

        json_object_clear(unit.environment);
        unit_parse_assignments(property("Environment"), unit.environment);
        text_copy(files, sizeof(files), property("EnvironmentFiles"));
        while ((line = strsep(&at, "\n")) != NULL) {
                char *end = strstr(line, " (ignore_errors=");
                if (end == NULL)
                        continue;
                *end = '\0';
                read_environment_file(line, strstr(end + 1, "=yes") != NULL);
        }
}

static rlim_t get_limit(const char *name, const char *suffix, rlim_t otherwise)
{
        char key[32];

        text_format(key, sizeof(key), "%s%s", name, suffix);
        const char *value = property(key);
        return !value[0]                        ? otherwise
               : strcmp(value, "infinity") == 0 ? RLIM_INFINITY
                                                : (rlim_t)strtoull(value, NULL, 10);
}

static rlim_t lower(rlim_t a, rlim_t b)
{
        return a < b ? a : b;
}

/* systemd reduces a limit of open files to the kernel's maximum. */
static rlim_t get_hard_limit(size_t i, rlim_t otherwise)
{
        rlim_t wanted = get_limit(limits[i].name, "", otherwise);

        if (limits[i].resource != RLIMIT_NOFILE)
                return wanted;
        return lower(wanted, (rlim_t)file_read_number("/proc/sys/fs/nr_open", (long long)wanted));
}

static void raise_hard_limits(void)
{
        for (size_t i = 0; i < ARRAY_SIZE(limits); i++) {
                struct rlimit now;
                if (getrlimit(limits[i].resource, &now) != 0)
                        continue;
                struct rlimit wanted = {now.rlim_cur, get_hard_limit(i, now.rlim_max)};
                if (wanted.rlim_max > now.rlim_max && setrlimit(limits[i].resource, &wanted) != 0)
                        text_format(
                                unit.obstacle, sizeof(unit.obstacle),
                                "%s=%s of %s exceeds havend's own limit of %llu; raise that limit in havend.service, or run 'haven restart' if the unit has changed",
                                limits[i].name, property(limits[i].name), unit.name,
                                (unsigned long long)now.rlim_max);
        }
}

static const char *read_unit(span limit)
{
        unit.obstacle[0] = '\0';
        if (!unit.name[0] || access("/run/systemd/system", F_OK) != 0)
                return NULL;
        query_properties(limit);
        read_environment();
        raise_hard_limits();
        return unit.obstacle[0] ? unit.obstacle : NULL;
}

void data_unit_open(const char *engine, const struct data_settings *s)
{
        unit.environment = json_object();
        unit.files = json_object();
        find_unit_name(engine, s);
        (void)read_unit(OPEN_TIMEOUT);
}

/* Some units of MariaDB and MySQL create /run/mysqld with a command, and a masked unit has no settings. Nested
 * directories are left out, because the server's user could redirect their path. */
void data_unit_create_runtime_directories(uid_t uid, gid_t gid)
{
        bool needs_mysqld = json_object_size(unit.properties) > 0 && !strstr(unit.name, "postgresql");
        const char *mode = property("RuntimeDirectoryMode");
        char names[DATA_PATH_SIZE], path[DATA_PATH_SIZE + 8], *at = names, *name;

        text_format(names, sizeof(names), "%s %s", needs_mysqld ? "mysqld" : "",
                    property("RuntimeDirectory"));
        while ((name = strsep(&at, " ")) != NULL) {
                text_format(path, sizeof(path), "/run/%s", name);
                if (name[0] && !strchr(name, '/') && mkdir(path, 0700) == 0 && lchown(path, uid, gid) == 0)
                        (void)chmod(path, mode[0] ? (mode_t)strtoul(mode, NULL, 8) : 0755);
        }
}

const char *data_unit_refresh(void)
{
        return read_unit(REFRESH_TIMEOUT);
}

void data_unit_forget(void)
{
        unit.name[0] = '\0';
        json_object_clear(unit.properties);
        json_object_clear(unit.environment);
}

const char *data_unit_getenv(const char *name)
{
        return json_string_value(json_object_get(unit.environment, name));
}

const char *data_unit_required_paths(void)
{
        return property("RequiresMountsFor");
}

void data_unit_apply(void)
{
        const char *name;
        json_t *value;

        json_object_foreach(unit.environment, name, value)
        {
                setenv(name, json_string_value(value), 1);
        }
        for (size_t i = 0; i < ARRAY_SIZE(limits); i++) {
                struct rlimit l;
                if (getrlimit(limits[i].resource, &l) != 0)
                        continue;
                l.rlim_max = lower(l.rlim_max, get_hard_limit(i, l.rlim_max));
                l.rlim_cur = lower(l.rlim_max, get_limit(limits[i].name, "Soft", l.rlim_cur));
                /* MariaDB keeps the soft limit if it cannot get as many descriptors as it asks for. */
                if (limits[i].resource == RLIMIT_NOFILE && l.rlim_cur < OPEN_FILES_MAX)
                        l.rlim_cur = lower(l.rlim_max, OPEN_FILES_MAX);
                (void)setrlimit(limits[i].resource, &l);
        }
}

/* --- haven check --- */

static bool is_applied(const char *directive)
{
        for (size_t i = 0; i < ARRAY_SIZE(limits); i++)
                if (strcmp(directive, limits[i].name) == 0)
                        return true;
        return text_has_word(
                "Environment EnvironmentFile RequiresMountsFor RuntimeDirectory RuntimeDirectoryMode "
                "Description Documentation WantedBy Alias",
                directive);
}

static void print_ignored_directives(const char *path)
{
        static char text[TEXT_SIZE_MAX];
        char ignored[DATA_TEXT_SIZE] = "", *at = text, *line;
        ssize_t n = strncmp(path, "/etc/", 5) == 0 ? file_read(path, text, sizeof(text) - 1) : 0;
        size_t used = 0;
        bool continued = false;

        text[n > 0 ? n : 0] = '\0';
        while ((line = strsep(&at, "\n")) != NULL) {
                bool begins = !continued;
                continued = line[0] && line[strlen(line) - 1] == '\\';
                line += strspn(line, " \t");
                if (!begins || strchr("#;[", line[0]) || !strchr(line, '='))
                        continue;
                line[strcspn(line, " \t=")] = '\0';
                if (!is_applied(line) && !text_has_word(ignored, line))
                        used += text_format(ignored + used, sizeof(ignored) - used, "%s%s", used ? " " : "",
                                            line);
        }
        if (used)
                printf("haven starts the server without %s, and ignores these settings in %s: %s\n",
                       unit.name, path, text_sanitize(ignored));
}

void data_unit_print_differences(void)
{
        static char paths[TEXT_SIZE_MAX];
        char *at = paths, *path;

        if (unit.obstacle[0])
                printf("%s\n", text_sanitize(unit.obstacle));
        text_format(paths, sizeof(paths), "%s %s", property("FragmentPath"), property("DropInPaths"));
        /* The files in service.d belong to all services. */
        while ((path = strsep(&at, " ")) != NULL)
                if (!strstr(path, "/service.d/"))
                        print_ignored_directives(path);
}
