/* Runs `compose config`, and reduces its output to a project (project.h). */
#include "resource/compose/project.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/container/docker.h"
#include "base/container/running.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define OUTPUT_SIZE     (4 << 20)
#define INPUTS_MAX      64
#define COMPOSE_TIMEOUT span_s(120)
/* Version 1 prints only YAML. It is a Python program, so this module is installed. */
#define YAML_TO_JSON "import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout, default=str)"
/* Version 1 would wait only 60 s for the engine. This is the longest `start-timeout`, so that the setting decides. */
#define PATIENCE_VARIABLE "COMPOSE_HTTP_TIMEOUT=3600"

static char output[OUTPUT_SIZE];

/* --- Running Compose --- */

/* `docker compose` is a program in one of the first five directories, and also works without `docker`. */
const char *compose_find_program(void)
{
        static const char *const programs[] = {"/root/.docker/cli-plugins/docker-compose",
                                               "/usr/local/lib/docker/cli-plugins/docker-compose",
                                               "/usr/local/libexec/docker/cli-plugins/docker-compose",
                                               "/usr/lib/docker/cli-plugins/docker-compose",
                                               "/usr/libexec/docker/cli-plugins/docker-compose",
                                               "/usr/local/bin/docker-compose",
                                               "/usr/bin/docker-compose"};

        for (size_t i = 0; i < ARRAY_SIZE(programs); i++)
                if (access(programs[i], X_OK) == 0)
                        return programs[i];
        return nullptr;
}

static const char *get_first_file(const json_t *project)
{
        const char *file = json_string_value(json_array_get(json_object_get(project, "files"), 0));

        assert(file);
        return file;
}

static const char *format_beside(char path[static PATH_MAX + 1], const char *file, const char *name)
{
        return path_format(path, "%.*s/%s", (int)(strrchr(file, '/') - file), file, name);
}
#define BESIDE(file, name) format_beside((char[PATH_MAX + 1]){0}, file, name)

void compose_build_command(const json_t *project, char *const *words, struct compose_command *ret_command)
{
        const json_t *files = json_object_get(project, "files");
        const char *first = get_first_file(project);
        char **word = ret_command->argv;

        *ret_command = (struct compose_command){.env = {CHILD_PATH_VARIABLE, "LC_ALL=C.UTF-8", "HOME=/root",
                                                        PATIENCE_VARIABLE, ret_command->directory}};
        text_format(ret_command->directory, sizeof(ret_command->directory), "PWD=%.*s",
                    (int)(strrchr(first, '/') - first), first);
        *word++ = (char *)json_get_string(project, "program");
        for (size_t i = 0; i < json_array_size(files); i++) {
                *word++ = "-f";
                *word++ = (char *)json_string_value(json_array_get(files, i));
        }
        while (*words)
                *word++ = *words++;
}

void compose_build_up_command(const json_t *project, bool keeps_containers, json_t *services,
                              struct compose_command *ret_command)
{
        char *words[COMPOSE_SERVICES_MAX + 8] = {"up", "-d", "--no-build"}, **word = words + 3;
        const char *name;
        json_t *unused;

        if (!json_get_bool(project, "is_version_1"))
                *word++ = "--pull=never";
        if (keeps_containers)
                *word++ = "--no-recreate";
        *word++ = "--";
        json_object_foreach (services, name, unused) {
                *word++ = (char *)name;
        }
        compose_build_command(project, words, ret_command);
}

const char *compose_find_error(char *text)
{
        const char *found = "it has printed no reason";

        for (char *line; (line = strsep(&text, "\r\n"));) {
                line += strspn(line, " \t");
                if (line[0] && !text_starts_with(line, "Encountered errors") &&
                    !text_starts_with(line, "ERROR: Encountered errors"))
                        found = text_sanitize(line);
        }
        return found;
}

/* Leaves standard output, or with `errors` all output, in `output`. */
static bool run_compose(const json_t *project, char *const *words, bool errors)
{
        struct compose_command command;

        compose_build_command(project, words, &command);
        struct child_run run = {.argv = command.argv,
                                .env = command.env,
                                .limit = COMPOSE_TIMEOUT,
                                .errors = errors,
                                .output = output,
                                .size = sizeof(output)};
        return child_run(&run) == 0 && run.status == 0;
}

static json_t *convert_yaml_output(char why[static COMPOSE_ERROR_SIZE])
{
        auto_close int input = memory_file_create("config", output, strlen(output));
        struct child_run run = {
                .argv = (char *[]){"/usr/bin/python3", "-X", "utf8", "-I", "-c", YAML_TO_JSON, nullptr},
                .limit = COMPOSE_TIMEOUT,
                .input = input,
                .output = output,
                .size = sizeof(output)};

        text_copy(why, COMPOSE_ERROR_SIZE,
                  "cannot read the output of Compose 1; install python3-yaml, or Compose 2");
        return input >= 0 && child_run(&run) == 0 && run.status == 0 ? json_loads(output, 0, nullptr)
                                                                     : nullptr;
}

/* Asking a Python program for its version would cost another second. */
static bool is_version_1(const json_t *project)
{
        char line[128];

        (void)file_read_line(json_get_string(project, "program"), line, sizeof(line));
        return (text_starts_with(line, "#!") && strstr(line, "python")) ||
               (run_compose(project, (char *[]){"version", "--short", nullptr}, false) &&
                text_starts_with(output, "1."));
}

static json_t *read_model(const json_t *project, char why[static COMPOSE_ERROR_SIZE])
{
        bool is_yaml = json_get_bool(project, "is_version_1");

        if (run_compose(project, (char *[]){"config", is_yaml ? nullptr : "--format=json", nullptr}, false)) {
                text_copy(why, COMPOSE_ERROR_SIZE, "cannot read the output of 'docker compose config'");
                return is_yaml ? convert_yaml_output(why) : json_loads(output, 0, nullptr);
        }
        (void)run_compose(project, (char *[]){"config", "-q", nullptr}, true);
        /* Version 1 explains an error in several lines, and version 2 prints warnings before it. */
        text_format(why, COMPOSE_ERROR_SIZE, "Compose rejects %s: %s", get_first_file(project),
                    is_yaml ? text_sanitize(output) : compose_find_error(output));
        return nullptr;
}

/* --- The files --- */

static bool is_file(const char *path)
{
        struct stat st;

        return stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

/* Without -f, which is how users run it, Compose merges an override file into a file with a default name. */
static json_t *list_files(char *const *files)
{
        static const char *const overrides[] = {"compose.override.yml", "compose.override.yaml",
                                                "docker-compose.override.yml",
                                                "docker-compose.override.yaml"};
        bool has_default_name =
                !files[1] && TEXT_IS_ONE_OF(strrchr(files[0], '/') + 1, "compose.yaml", "compose.yml",
                                            "docker-compose.yaml", "docker-compose.yml");
        json_t *list = json_array();

        for (char *const *file = files; *file; file++)
                json_array_append_new(list, json_string(*file));
        for (size_t i = 0; has_default_name && json_array_size(list) == 1 && i < ARRAY_SIZE(overrides); i++)
                if (is_file(BESIDE(files[0], overrides[i])))
                        json_array_append_new(list, json_string(BESIDE(files[0], overrides[i])));
        return list;
}

/* Compose's output does not name the files of `env_file`, `extends` and `include`. Each word of a compose file that is the
 * relative path of a file therefore counts as an input. An absolute path usually belongs to a container. */
static void add_inputs(json_t *inputs, const char *file)
{
        char real[PATH_MAX];
        auto_free char *text = nullptr;

        if (!is_file(file) || !realpath(file, real) || json_object_get(inputs, real) ||
            json_object_size(inputs) >= INPUTS_MAX)
                return;
        json_object_set_new(inputs, real, json_true());
        if (!(text_ends_with(file, ".yaml") || text_ends_with(file, ".yml")) ||
            file_read_all(file, OUTPUT_SIZE, &text) < 0)
                return;
        for (char *rest = text, *line; (line = strsep(&rest, "\r\n"));)
                for (char *word; (word = strsep(&line, " \t\"',[]{}")) && word[0] != '#';)
                        if (word[0] && (word[0] != '/' || text_ends_with(word, "env")))
                                add_inputs(inputs, word[0] == '/' ? word : BESIDE(file, word));
}

static void add_stamp(json_t *stamp, const char *path)
{
        struct stat st = {0};

        (void)stat(path, &st);
        json_object_set_new(stamp, path,
                            json_sprintf("%ju %jd.%ld", (uintmax_t)st.st_ino, (intmax_t)st.st_ctim.tv_sec,
                                         st.st_ctim.tv_nsec));
}

json_t *compose_stamp_inputs(const json_t *project, char *const *files)
{
        json_auto_t *all = list_files(files);
        json_t *stamp = json_object(), *unused;
        const char *path;

        for (size_t i = 0; i < json_array_size(all); i++)
                add_stamp(stamp, json_string_value(json_array_get(all, i)));
        add_stamp(stamp, BESIDE(files[0], ".env"));
        add_stamp(stamp, "/proc/self/exe");
        add_stamp(stamp, "/etc/docker/daemon.json");
        json_object_set(stamp, "files", all);
        add_stamp(stamp, compose_find_program() ? compose_find_program() : "");
        json_object_foreach (json_object_get(project, "inputs"), path, unused) {
                add_stamp(stamp, path);
        }
        return stamp;
}

/* Version 1 does not print the project's name and profiles. Returns `value`, which is "" if the variable is not set. */
static char *read_env_variable(const json_t *project, const char *name, char value[static PATH_MAX])
{
        auto_free char *text = nullptr;

        value[0] = '\0';
        (void)file_read_all(BESIDE(get_first_file(project), ".env"), OUTPUT_SIZE, &text);
        for (char *rest = text, *line; (line = strsep(&rest, "\r\n"));) {
                line += text_starts_with(line, "export ") ? strlen("export ") : 0;
                const char *after = text_skip_prefix(line + strspn(line, " "), name);
                if (after && after[strspn(after, " ")] == '=') {
                        after += strspn(after, " =\"'");
                        text_format(value, PATH_MAX, "%.*s", (int)strcspn(after, " \"'"), after);
                }
        }
        return value;
}

static const char *derive_name(const json_t *project, const json_t *model, char name[static PATH_MAX])
{
        const char *file = get_first_file(project), *end = strrchr(file, '/'),
                   *slash = memrchr(file, '/', (size_t)(end - file));
        char *to = name;

        if (json_copy_string(model, "name", name, PATH_MAX))
                return name;
        if (!read_env_variable(project, "COMPOSE_PROJECT_NAME", name)[0] && slash)
                text_format(name, PATH_MAX, "%.*s", (int)(end - slash - 1), slash + 1);
        for (const char *from = name; *from; from++)
                if (isalnum((unsigned char)*from) || *from == '-' || *from == '_')
                        *to++ = (char)tolower(*from);
        *to = '\0';
        return name;
}

/* --- The model --- */

/* Compose doubles each dollar sign in its output. Also removes a trailing slash, as the engine does. */
static json_t *parse_path(const char *text)
{
        char path[PATH_MAX];
        size_t n = 0;

        for (; *text && n < sizeof(path); text += text_starts_with(text, "$$") ? 2 : 1)
                path[n++] = *text;
        return json_stringn(path, n > 1 && path[n - 1] == '/' ? n - 1 : n);
}

static const char *find_engine_name(const json_t *project, const char *key, const json_t *definition,
                                    char name[static PATH_MAX])
{
        const json_t *external = json_object_get(definition, "external");

        if (!json_copy_string(definition, "name", name, PATH_MAX) &&
            !json_copy_string(external, "name", name, PATH_MAX))
                text_format(name, PATH_MAX, "%s%s%s",
                            json_is_true(external) ? "" : json_get_string(project, "name"),
                            json_is_true(external) ? "" : "_", key);
        return name;
}

static bool is_external(const json_t *definition)
{
        return json_get_bool(definition, "external") ||
               json_is_object(json_object_get(definition, "external"));
}

static json_t *describe_volume(const json_t *project, const char *name, const char *key,
                               const json_t *definition)
{
        const json_t *options = json_object_get(definition, "driver_opts");
        bool is_local = TEXT_IS_ONE_OF(json_get_string(definition, "driver"), "", "local"),
             is_plain = is_local && json_object_size(options) == 0;
        json_t *path =
                is_plain ? json_sprintf("%s/volumes/%s/_data", json_get_string(project, "docker_dir"), name)
                : is_local && strstr(json_get_string(options, "o"), "bind")
                        ? parse_path(json_get_string(options, "device"))
                        : nullptr;

        return json_pack("{s:s, s:o*, s:b, s:b}", "key", key, "path", path, "is_external",
                         is_external(definition), "is_plain", is_plain);
}

/* Version 1 keeps the short form, SOURCE:TARGET:OPTIONS. */
static json_t *expand_mount(json_t *mount)
{
        char text[2 * PATH_MAX], *rest = text;

        if (!json_is_string(mount))
                return json_incref(mount);
        text_copy(text, sizeof(text), json_string_value(mount));
        const char *source = strsep(&rest, ":"), *target = strsep(&rest, ":");
        return json_pack("{s:s, s:s, s:s, s:b}", "type", target && source[0] == '/' ? "bind" : "volume",
                         "source", target ? source : "", "target", target ? target : source, "read_only",
                         rest && text_list_contains(rest, "ro"));
}

static void add_mount(json_t *project, const json_t *model, const char *service, json_t *mounts,
                      json_t *written)
{
        json_auto_t *mount = expand_mount(written);
        const char *source = json_get_string(mount, "source");
        const json_t *definition = json_object_get(json_object_get(model, "volumes"), source);
        bool is_volume = json_has_string(mount, "type", "volume");
        char name[PATH_MAX];

        if (is_volume && !source[0])
                json_object_set_new(json_object_get(project, "anonymous"),
                                    PATH_FORMAT("%s:%s", service, json_get_string(mount, "target")),
                                    json_true());
        if (is_volume ? !source[0] : !json_has_string(mount, "type", "bind"))
                return;
        (void)find_engine_name(project, source, definition, name);
        if (is_volume)
                json_object_set_new(json_object_get(project, "volumes"), name,
                                    describe_volume(project, name, source, definition));
        json_array_append_new(mounts,
                              json_pack("{s:o, s:o, s:b, s:b}", "source",
                                        is_volume ? json_string(name) : parse_path(source), "target",
                                        parse_path(json_get_string(mount, "target")), "is_volume", is_volume,
                                        "is_writable", !json_get_bool(mount, "read_only")));
}

/* Secrets and configs are read-only bind mounts. */
static void add_file_mounts(const json_t *model, const json_t *service, const char *kind, json_t *mounts)
{
        const json_t *list = json_object_get(service, kind);

        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *use = json_array_get(list, i);
                const char *key =
                        json_is_string(use) ? json_string_value(use) : json_get_string(use, "source");
                const char *file =
                        json_get_string(json_object_get(json_object_get(model, kind), key), "file");
                if (file[0] == '/')
                        json_array_append_new(mounts, json_pack("{s:o}", "source", parse_path(file)));
        }
}

/* Compose has rejected cycles. `depths` remembers the results. */
static json_int_t measure_depth(const json_t *services, const char *name, json_t *depths)
{
        json_int_t depth = 0;
        const char *other;
        json_t *unused;

        if (json_object_get(depths, name))
                return json_get_integer(depths, name);
        json_object_set_new(depths, name, json_integer(0));
        json_object_foreach (json_object_get(json_object_get(services, name), "depends_on"), other, unused) {
                json_int_t below = measure_depth(services, other, depths);
                depth = below >= depth ? below + 1 : depth;
        }
        json_object_set_new(depths, name, json_integer(depth));
        return depth;
}

static bool is_started(const json_t *project, const json_t *service)
{
        const json_t *profiles = json_object_get(service, "profiles");
        bool is_active = json_array_size(profiles) == 0 || !json_get_bool(project, "is_version_1");
        char active[PATH_MAX];

        for (size_t i = 0; !is_active && i < json_array_size(profiles); i++)
                is_active = text_list_contains(read_env_variable(project, "COMPOSE_PROFILES", active),
                                               json_string_value(json_array_get(profiles, i)));
        return is_active && json_get_integer_or(service, "scale", 1) > 0 &&
               json_get_integer_or(json_object_get(service, "deploy"), "replicas", 1) > 0;
}

static const char *find_restart_policy(const json_t *service)
{
        const json_t *policy = json_object_get(json_object_get(service, "deploy"), "restart_policy");
        const char *condition = json_get_string(policy, "condition");

        if (policy)
                return TEXT_IS_ONE_OF(condition, "", "any") ? "always"
                       : strcmp(condition, "none") == 0     ? "no"
                                                            : condition;
        return json_get_string(service, "restart")[0] ? json_get_string(service, "restart") : "no";
}

static json_t *describe_service(json_t *project, const json_t *model, const char *name, const json_t *service)
{
        const json_t *written = json_object_get(service, "volumes");
        json_t *mounts = json_array(), *image = json_incref(json_object_get(service, "image"));
        json_auto_t *depths = json_object();

        for (size_t i = 0; i < json_array_size(written); i++)
                add_mount(project, model, name, mounts, json_array_get(written, i));
        add_file_mounts(model, service, "secrets", mounts);
        add_file_mounts(model, service, "configs", mounts);
        if (!image)
                image = json_sprintf("%s%c%s", json_get_string(project, "name"),
                                     json_get_bool(project, "is_version_1") ? '_' : '-', name);
        return json_pack("{s:o, s:s, s:I, s:b, s:o}", "image", image, "restart", find_restart_policy(service),
                         "depth", measure_depth(json_object_get(model, "services"), name, depths),
                         "shares_mounts", json_array_size(json_object_get(service, "volumes_from")) > 0,
                         "mounts", mounts);
}

static void add_model(json_t *project, const json_t *model)
{
        char name[PATH_MAX];
        const char *key;
        json_t *value;

        json_object_foreach (json_object_get(model, "services"), key, value) {
                if (is_started(project, value))
                        json_object_set_new(json_object_get(project, "services"), key,
                                            describe_service(project, model, key, value));
        }
        json_object_foreach (json_object_get(model, "networks"), key, value) {
                if (is_external(value))
                        json_object_set_new(json_object_get(project, "networks"),
                                            find_engine_name(project, key, value, name), json_true());
        }
}

static json_t *find_docker_directory(void)
{
        auto_docker_reply info = docker_call("GET /info", nullptr, DOCKER_TIMEOUT);
        const char *path =
                info.body ? json_get_string(info.body, "DockerRootDir") : container_find_docker_directory();
        char real[PATH_MAX];

        return json_string(realpath(path, real) ? real : path);
}

/* Under another name, the project would have other containers and empty volumes. */
static bool verify_project(const json_t *project, const json_t *model, char why[static COMPOSE_ERROR_SIZE])
{
        size_t count = json_object_size(json_object_get(project, "services"));
        char name[PATH_MAX];

        if (!json_has_string(project, "name", derive_name(project, model, name)))
                text_format(
                        why, COMPOSE_ERROR_SIZE,
                        COMPOSE_WRONG_NAME
                        " '%s'; write 'compose %s'. If you start it with '-p %s', add COMPOSE_PROJECT_NAME=%s to .env instead",
                        text_sanitize(name), name, json_get_string(project, "name"),
                        json_get_string(project, "name"));
        else if (count == 0 || count > COMPOSE_SERVICES_MAX)
                text_format(why, COMPOSE_ERROR_SIZE, "%s starts %zu services, but haven needs 1 to %d",
                            get_first_file(project), count, COMPOSE_SERVICES_MAX);
        else
                return true;
        return false;
}

json_t *compose_read_project(const char *name, char *const *files, char why[static COMPOSE_ERROR_SIZE])
{
        assert(files[0]);
        for (char *const *file = files; *file; file++)
                if (!is_file(*file)) {
                        text_format(why, COMPOSE_ERROR_SIZE, "the file %s does not exist", *file);
                        return nullptr;
                }
        if (!compose_find_program()) {
                text_copy(why, COMPOSE_ERROR_SIZE,
                          "Compose is not installed; install the package docker-compose");
                return nullptr;
        }
        json_auto_t *project =
                json_pack("{s:s, s:s, s:o, s:o, s:{}, s:{}, s:{}, s:{}, s:{}}", "name", name, "program",
                          compose_find_program(), "docker_dir", find_docker_directory(), "files",
                          list_files(files), "inputs", "services", "volumes", "anonymous", "networks");
        const json_t *all = json_object_get(project, "files");
        for (size_t i = 0; i < json_array_size(all); i++)
                add_inputs(json_object_get(project, "inputs"), json_string_value(json_array_get(all, i)));
        add_inputs(json_object_get(project, "inputs"), BESIDE(files[0], ".env"));
        json_object_set_new(project, "stamp", compose_stamp_inputs(project, files));
        json_object_set_new(project, "is_version_1", json_boolean(is_version_1(project)));
        json_auto_t *model = read_model(project, why);
        add_model(project, model);
        return model && verify_project(project, model, why) ? json_incref(project) : nullptr;
}
