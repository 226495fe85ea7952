/* Reads a unit's properties from systemd, and finds what would keep the unit from starting. haven-core itself
 * reports a systemd that does not answer, and a unit that cannot be loaded. */
#include "monitor/inspect/inspect.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/system/libsystemd.h"
#include "base/text.h"

#include <errno.h>
#include <grp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SYSTEMD_NAME    "org.freedesktop.systemd1"
#define SYSTEMD_ANALYZE "/usr/bin/systemd-analyze"
#define CONDITIONS_MAX  32

static struct libsystemd lib;

static sd_bus *get_bus(void)
{
        static sd_bus *bus;
        static bool tried;

        if (!tried && libsystemd_has_manager() && libsystemd_load(&lib) == 0)
                (void)libsystemd_open_bus(&lib, &bus);
        tried = true;
        return bus;
}

/* Converts the next value of the message, or returns NULL at the end of its container. Every container except
 * a variant becomes an array, and a number becomes null. */
/* NOLINTNEXTLINE(misc-no-recursion): D-Bus limits the depth. */
static json_t *read_value(sd_bus_message *m)
{
        union {
                const char *text;
                int flag;
                uint64_t number;
        } value = {0};
        const char *contents;
        char type;

        if (lib.sd_bus_message_peek_type(m, &type, &contents) <= 0)
                return nullptr;
        if (strchr("arev", type)) {
                if (lib.sd_bus_message_enter_container(m, type, contents) <= 0)
                        return nullptr;
                json_t *result = type == 'v' ? read_value(m) : json_array();
                for (json_t *item; type != 'v' && (item = read_value(m));)
                        json_array_append_new(result, item);
                lib.sd_bus_message_exit_container(m);
                return result;
        }
        if (lib.sd_bus_message_read_basic(m, type, &value) <= 0)
                return nullptr;
        json_t *result = type == 's'   ? json_string(value.text)
                         : type == 'b' ? json_boolean(value.flag)
                                       : nullptr;
        return result ? result : json_null();
}

/* Returns one property of a unit, or a list of pairs with all of them if `name` is NULL. */
static json_t *query_unit(const char *unit, const char *interface, const char *name)
{
        sd_bus *bus = get_bus();
        sd_bus_message *reply = nullptr;
        char *path = nullptr;

        if (!bus || lib.sd_bus_path_encode("/org/freedesktop/systemd1/unit", unit, &path) < 0)
                return nullptr;
        int error = lib.sd_bus_call_method(bus, SYSTEMD_NAME, path, "org.freedesktop.DBus.Properties",
                                           name ? "Get" : "GetAll", nullptr, &reply, name ? "ss" : "s",
                                           interface, name);
        json_t *value = error < 0 ? nullptr : read_value(reply);
        lib.sd_bus_message_unref(reply);
        free(path);
        return value;
}

const char *unit_state(const char *unit, const char *name)
{
        static char text[32];
        json_auto_t *value = query_unit(unit, SYSTEMD_NAME ".Unit", name);

        text_copy(text, sizeof(text), json_is_string(value) ? json_string_value(value) : "");
        return text;
}

const char *unit_cgroup(const char *name, char *path, size_t size)
{
        json_auto_t *value = query_unit(name, SYSTEMD_NAME ".Service", "ControlGroup");

        path[0] = '\0';
        if (json_string_length(value) > 0)
                text_format(path, size, "/sys/fs/cgroup%s", json_string_value(value));
        return path;
}

bool unit_is_unavailable(const char *name)
{
        json_auto_t *triggers = query_unit(name, SYSTEMD_NAME ".Unit", "TriggeredBy");

        for (size_t i = 0; i < json_array_size(triggers); i++)
                if (strcmp(unit_state(string_at(triggers, i), "ActiveState"), "active") == 0)
                        return false;
        return TEXT_IS_ONE_OF(unit_state(name, "ActiveState"), "inactive", "failed") ||
               strcmp(unit_state(name, "SubState"), "auto-restart") == 0;
}

json_t *unit_command_line(const char *name)
{
        json_auto_t *commands = query_unit(name, SYSTEMD_NAME ".Service", "ExecStart");

        return json_incref(json_array_get(json_array_get(commands, 0), 1));
}

/* --- The command and its environment --- */

static void add_variable(json_t *environment, const char *assignment)
{
        const char *value = strchr(assignment, '=');
        char name[128];

        if (!value)
                return;
        text_format(name, sizeof(name), "%.*s", (int)(value - assignment), assignment);
        size_t n = strcspn(++value, "\r\n");
        bool quoted = n >= 2 && strchr("\"'", value[0]) && value[n - 1] == value[0];
        json_object_set_new(environment, name, json_stringn(value + quoted, quoted ? n - 2 : n));
}

static void read_environment_file(json_t *environment, const char *path)
{
        auto_fclose FILE *f = file_open_stream(path);
        char line[4096];

        while (f && fgets(line, sizeof(line), f)) {
                const char *start = line + strspn(line, " \t");
                if (!strchr("#;", *start))
                        add_variable(environment, start);
        }
}

/* Expands variables as systemd does: a word "$NAME" becomes the words of the value, and "${NAME}" is replaced
 * within a word. */
static void append_expanded(json_t *argv, const char *word, const json_t *environment)
{
        char text[4096], name[128], *rest;
        size_t used = 0;

        if (word[0] == '$' && word[1] != '{') {
                text_copy(text, sizeof(text), json_get_string(environment, word + 1));
                for (char *each = strtok_r(text, " \t", &rest); each; each = strtok_r(nullptr, " \t", &rest))
                        json_array_append_new(argv, json_string(each));
                return;
        }
        for (const char *start, *end; (start = strstr(word, "${")) && (end = strchr(start, '}'));
             word = end + 1) {
                text_format(name, sizeof(name), "%.*s", (int)(end - start - 2), start + 2);
                used += text_format(text + used, sizeof(text) - used, "%.*s%s", (int)(start - word), word,
                                    json_get_string(environment, name));
        }
        text_copy(text + used, sizeof(text) - used, word);
        json_array_append_new(argv, json_string(text));
}

static void load_unit(struct program *p, const char *name)
{
        json_auto_t *pairs = query_unit(name, "", nullptr);

        p->unit = json_object();
        for (size_t i = 0; i < json_array_size(pairs); i++)
                json_object_set(p->unit, string_at(json_array_get(pairs, i), 0),
                                json_array_get(json_array_get(pairs, i), 1));
        if (!json_has_string(p->unit, "LoadState", "loaded")) {
                json_decref(p->unit);
                p->unit = nullptr;
        } else if (json_get_string(p->unit, "ControlGroup")[0]) {
                text_format(p->cgroup, sizeof(p->cgroup), "/sys/fs/cgroup%s",
                            json_get_string(p->unit, "ControlGroup"));
        }
}

void program_load(struct program *p)
{
        const char *unit = json_get_string(p->settings, "unit");

        p->object = json_get_string(p->settings, "object");
        p->argv = json_array();
        p->environment = json_object();
        p->paths = json_object();
        p->backends = json_object();
        p->accounts = json_object();
        p->open_files = json_object();
        p->sockets = json_object();
        p->packages = json_object();
        p->package_paths = json_object();
        p->files = json_object();
        p->hosts = json_object();
        p->directories = json_object();
        p->units = json_object();
        text_copy(p->cgroup, sizeof(p->cgroup), json_get_string(p->settings, "cgroup"));
        if (unit[0])
                load_unit(p, unit);
        const json_t *variables = p->unit ? json_object_get(p->unit, "Environment")
                                          : json_object_get(p->settings, "environment");
        for (size_t i = 0; i < json_array_size(variables); i++)
                add_variable(p->environment, string_at(variables, i));
        const json_t *files = json_object_get(p->unit, "EnvironmentFiles");
        for (size_t i = 0; i < json_array_size(files); i++)
                read_environment_file(p->environment, string_at(json_array_get(files, i), 0));
        const json_t *words = json_array_get(json_array_get(json_object_get(p->unit, "ExecStart"), 0), 1);
        for (size_t i = 0; i < json_array_size(words); i++)
                append_expanded(p->argv, string_at(words, i), p->environment);
        json_array_extend(p->argv, json_object_get(p->settings, "argv"));
}

void program_free(struct program *p)
{
        json_decref(p->unit);
        json_decref(p->argv);
        json_decref(p->environment);
        json_decref(p->paths);
        json_decref(p->backends);
        json_decref(p->accounts);
        json_decref(p->open_files);
        json_decref(p->sockets);
        json_decref(p->packages);
        json_decref(p->package_paths);
        json_decref(p->embedded_paths);
        json_decref(p->files);
        json_decref(p->hosts);
        json_decref(p->directories);
        json_decref(p->units);
}

/* --- Obstacles to a start --- */

bool program_is_prepared(const struct program *p, const char *path)
{
        static const char *const lists[][2] = {{"RuntimeDirectory", "/run"},
                                               {"StateDirectory", "/var/lib/"},
                                               {"CacheDirectory", "/var/cache/"},
                                               {"LogsDirectory", "/var/log/"}};
        static const char *const dependencies[] = {"Requires", "Wants", "BindsTo"};
        const json_t *commands = json_object_get(p->unit, "ExecStartPre");
        /* No program creates the log directory of another. */
        bool found = (json_get_bool(p->settings, "after_program") && !text_starts_with(path, "/var/log/")) ||
                     json_get_bool(p->settings, "after_mount");

        /* If the program itself runs first, it only tests its configuration. */
        for (size_t i = 0; i < json_array_size(commands); i++)
                found |= strcmp(string_at(json_array_get(commands, i), 0), string_at(p->argv, 0)) != 0;
        for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
                found |= json_array_size(json_object_get(p->unit, lists[i][0])) && strstr(path, lists[i][1]);
        for (size_t i = 0; i < ARRAY_SIZE(dependencies); i++) {
                const json_t *units = json_object_get(p->unit, dependencies[i]);
                for (size_t k = 0; k < json_array_size(units); k++) {
                        const char *name = string_at(units, k), *type = strrchr(name, '.');
                        found |= type && text_has_word(".service .mount .automount", type) &&
                                 !text_has_word("-.mount tmp.mount systemd-tmpfiles-setup.service", name);
                }
        }
        return found;
}

/* Returns whether the path is now as it will be when the unit starts. */
static bool is_settled(const struct inspection *in, const struct program *p, const char *path)
{
        struct stat st;

        if (path[0] != '/' || inspect_is_provided(in, path) || text_starts_with(path, "/dev/") ||
            (json_get_bool(p->settings, "after_mount") && lstat(path, &st) == 0 && S_ISLNK(st.st_mode)))
                return false;
        return text_starts_with(path, "/etc/") || text_starts_with(path, "/usr/") ||
               !program_is_prepared(p, path);
}

static void require_path(struct inspection *in, const struct program *p, const char *setting,
                         const char *path)
{
        if (is_settled(in, p, path) && access(path, F_OK) == -1 && errno == ENOENT)
                inspect_report(in, "unit-cannot-start", p, nullptr,
                               "%s does not exist, but the unit names it in %s=", path, setting);
}

static void check_paths(struct inspection *in, const struct program *p)
{
        const json_t *files = json_object_get(p->unit, "EnvironmentFiles");
        const json_t *writable = json_object_get(p->unit, "ReadWritePaths");
        const json_t *first = json_array_get(json_object_get(p->unit, "ExecStartPre"), 0);

        for (size_t i = 0; i < json_array_size(files); i++) {
                const json_t *file = json_array_get(files, i);
                if (!json_is_true(json_array_get(file, 1)) && !strpbrk(string_at(file, 0), "*?["))
                        require_path(in, p, "EnvironmentFile", string_at(file, 0));
        }
        if (json_get_string(p->unit, "RootDirectory")[0] || json_get_string(p->unit, "RootImage")[0] ||
            json_array_size(json_object_get(p->unit, "BindPaths")) ||
            json_array_size(json_object_get(p->unit, "BindReadOnlyPaths")))
                return;
        /* An optional path has a prefix, and therefore does not begin with a slash. */
        require_path(in, p, "WorkingDirectory", json_get_string(p->unit, "WorkingDirectory"));
        for (size_t i = 0; i < json_array_size(writable); i++)
                require_path(in, p, "ReadWritePaths", string_at(writable, i));
        if (!json_is_true(json_array_get(first, 2)))
                require_path(in, p, "ExecStartPre", string_at(first, 0));
        const char *group = json_get_string(p->unit, "Group");
        if (group[strspn(group, "0123456789")] && !json_get_bool(p->unit, "DynamicUser") && !getgrnam(group))
                inspect_report(in, "unit-cannot-start", p, nullptr,
                               "the group %s does not exist, but the unit names it in Group=", group);
}

static void check_dependencies(struct inspection *in, const struct program *p, const char *setting)
{
        const json_t *units = json_object_get(p->unit, setting);

        for (size_t i = 0; i < json_array_size(units); i++) {
                const char *name = string_at(units, i);
                if (text_has_word("sysinit.target system.slice -.mount", name))
                        continue;
                const char *state = unit_state(name, "LoadState");
                if (state[0] && strcmp(state, "loaded") != 0)
                        inspect_report(in, "unit-cannot-start", p, nullptr,
                                       "the unit names %s in %s=, whose load state is '%s'", name, setting,
                                       state);
        }
}

/* Lets systemd-analyze evaluate the conditions or assertions. It exists from systemd 243 on. */
static void check_conditions(struct inspection *in, const struct program *p, const char *property)
{
        const json_t *list = json_object_get(p->unit, property);
        char words[CONDITIONS_MAX][512], output[2048];
        char *argv[CONDITIONS_MAX + 3] = {(char *)SYSTEMD_ANALYZE, (char *)"condition"};
        size_t count = 0;

        if (json_array_size(list) > CONDITIONS_MAX)
                inspect_report_skipped(in, p->object, "only %d conditions of %s are tested", CONDITIONS_MAX,
                                       p->object);
        for (size_t i = 0; i < json_array_size(list) && count < CONDITIONS_MAX; i++) {
                const json_t *c = json_array_get(list, i);
                bool triggers = json_is_true(json_array_get(c, 1));
                const char *value = string_at(c, 3);
                if (value[0] == '/' && !is_settled(in, p, value)) {
                        if (triggers) /* One triggering condition suffices, so the result is unknown. */
                                return;
                        continue;
                }
                text_format(words[count], sizeof(words[count]), "%s=%s%s%s", string_at(c, 0),
                            triggers ? "|" : "", json_is_true(json_array_get(c, 2)) ? "!" : "", value);
                argv[2 + count] = words[count];
                count++;
        }
        if (count == 0 || child_run_tool(argv, span_s(5), output, sizeof(output)) != 1)
                return;
        for (size_t i = 0; i < count; i++) {
                char failed[sizeof(words[i]) + 8];
                text_format(failed, sizeof(failed), "%s failed", words[i]);
                if (strstr(output, failed))
                        inspect_report(in, "unit-cannot-start", p, nullptr, "the unit's %s is not met",
                                       words[i]);
        }
}

void inspect_unit(struct inspection *in, const struct program *p)
{
        if (!p->unit)
                return;
        check_dependencies(in, p, "Requires");
        check_dependencies(in, p, "Requisite");
        check_dependencies(in, p, "BindsTo");
        check_paths(in, p);
        check_conditions(in, p, "Conditions");
        check_conditions(in, p, "Asserts");
}
