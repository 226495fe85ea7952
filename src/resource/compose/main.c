/* The entry point of haven-compose, its commands for other programs, and what its two helpers share (protocol.h). */
#include "resource/compose/helper.h"

#include "base/child/run.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/types/compose/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define ACTION_TIMEOUT span_s(60) /* A restart includes the container's time for stopping. */

bool helper_receive_command(json_t **command)
{
        static char text[COMPOSE_MESSAGE_SIZE];
        bool has_received = false;
        ssize_t n;

        while ((n = recv(COMPOSE_SOCKET_FD, text, sizeof(text), MSG_DONTWAIT)) > 0) {
                json_decref(*command);
                *command = json_loadb(text, (size_t)n, 0, nullptr);
                has_received = true;
        }
        if (n == 0 || (errno != EAGAIN && errno != EINTR))
                _exit(EXIT_SUCCESS);
        return has_received;
}

void helper_send_report(json_t **last, json_t *report)
{
        static char text[COMPOSE_MESSAGE_SIZE];

        if (!json_equal(*last, report)) {
                size_t n = json_encode_and_release(json_incref(report), text, sizeof(text));
                if (n == 0 || send(COMPOSE_SOCKET_FD, text, n, MSG_NOSIGNAL) < 0)
                        _exit(EXIT_FAILURE);
        }
        json_decref(*last);
        *last = report;
}

struct docker_reply helper_act_on_container(const json_t *container, const char *action, json_t *body)
{
        return docker_call(PATH_FORMAT("POST /containers/%s/%s", json_get_string(container, "Id"), action),
                           body, ACTION_TIMEOUT);
}

struct docker_reply helper_remove_container(const json_t *container)
{
        return docker_call(PATH_FORMAT("DELETE /containers/%s", json_get_string(container, "Id")), nullptr,
                           ACTION_TIMEOUT);
}

struct docker_reply helper_set_restart_policy(const json_t *container, const char *policy)
{
        size_t n = strcspn(policy, ":");
        uint32_t count = 0;

        (void)number_parse_u32(policy + n + (policy[n] == ':'), &count);
        return helper_act_on_container(container, "update",
                                       json_pack("{s:{s:s%, s:I}}", "RestartPolicy", "Name", policy, n,
                                                 "MaximumRetryCount", (json_int_t)count));
}

/* --- Commands --- */

static int fail(const char *why)
{
        fprintf(stderr, "%s\n", why);
        return EXIT_FAILURE;
}

static int print_json(const json_t *value)
{
        return json_dumpf(value, stdout, JSON_INDENT(2)) == 0 && puts("") >= 0 && fflush(stdout) == 0
                       ? EXIT_SUCCESS
                       : EXIT_FAILURE;
}

/* Version 1 records the files as they were typed. */
static json_t *split_files(const json_t *container)
{
        const char *directory = json_get_string(container, "directory");
        json_t *files = json_array();
        char text[PATH_MAX], real[PATH_MAX], *rest = text;

        json_copy_string(container, "files", text, sizeof(text));
        for (const char *file; (file = strsep(&rest, ","));) {
                const char *base = strrchr(file, '/') ? strrchr(file, '/') + 1 : file;
                if (file[0] == '/')
                        json_array_append_new(files, json_string(file));
                else if (realpath(PATH_FORMAT("%s/%s", directory, file), real) ||
                         realpath(PATH_FORMAT("%s/%s", directory, base), real))
                        json_array_append_new(files, json_string(real));
        }
        return files;
}

static int list_projects(void)
{
        json_auto_t *running = container_list_running(container_find_docker_directory());
        json_auto_t *seen = json_object(), *projects = json_array();

        for (size_t i = 0; i < json_array_size(running); i++) {
                const json_t *container = json_array_get(running, i);
                const char *name = json_get_string(container, "project");
                if (!name[0] || json_object_get(seen, name))
                        continue;
                json_object_set_new(seen, name, json_true());
                json_array_append_new(projects, json_pack("{s:s, s:o, s:s}", "name", name, "files",
                                                          split_files(container), "directory",
                                                          json_get_string(container, "directory")));
        }
        return print_json(projects);
}

static int describe_project(const char *name, char *const *files)
{
        char why[COMPOSE_ERROR_SIZE];
        json_auto_t *project = compose_read_project(name, files, why);

        if (!project)
                return fail(why);
        json_object_del(project, "stamp");
        json_object_update_new(project, compose_list_paths(project));
        return print_json(project);
}

/* Gives the containers their own restart policies again. */
static int release_project(const char *name, char *const *files, bool starts)
{
        char why[COMPOSE_ERROR_SIZE];
        json_auto_t *project = compose_read_project(name, files, why);
        json_auto_t *containers = project ? docker_inspect_project(name, why) : nullptr;
        struct compose_command up;

        if (!containers)
                return fail(why);
        for (size_t i = 0; i < json_array_size(containers); i++) {
                const json_t *container = json_array_get(containers, i),
                             *service = json_object_get(json_object_get(project, "services"),
                                                        container_service(container));
                if (!service || container_is_one_off(container))
                        continue;
                auto_docker_reply reply =
                        helper_set_restart_policy(container, json_get_string(service, "restart"));
                if (reply.error[0])
                        return fail(reply.error);
        }
        compose_build_up_command(project, true, nullptr, &up);
        struct child_run run = {.argv = up.argv, .env = up.env, .limit = SPAN_FOREVER, .foreground = true};
        return !starts || (child_run(&run) == 0 && run.status == 0) ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int discard_containers(const char *name)
{
        char why[DOCKER_ERROR_SIZE];
        json_auto_t *containers = docker_inspect_project(name, why);

        for (size_t i = 0; i < json_array_size(containers); i++) {
                auto_docker_reply reply = helper_remove_container(json_array_get(containers, i));
                if (reply.error[0])
                        return fail(reply.error);
        }
        return containers ? EXIT_SUCCESS : fail(why);
}

static bool are_files(char *const *words, int count)
{
        for (int i = 0; i < count; i++)
                if (words[i][0] != '/')
                        return false;
        return count > 0 && count <= COMPOSE_FILES_MAX;
}

int main(int argc, char **argv)
{
        const char *command = argc > 1 ? argv[1] : "";
        bool has_socket = fcntl(COMPOSE_SOCKET_FD, F_SETFD, FD_CLOEXEC) == 0;

        if (has_socket && argc == 4 && strcmp(command, "guard") == 0)
                guard_main(argv[2], argv[3]);
        if (has_socket && strcmp(command, "watch") == 0 && are_files(argv + 4, argc - 4))
                watcher_main(argv[2], argv[3], argv + 4);
        if (argc == 2 && strcmp(command, "list") == 0)
                return list_projects();
        if (argc == 3 && strcmp(command, "discard") == 0)
                return discard_containers(argv[2]);
        if (strcmp(command, "describe") == 0 && are_files(argv + 3, argc - 3))
                return describe_project(argv[2], argv + 3);
        if (TEXT_IS_ONE_OF(command, "release", "restore") && are_files(argv + 3, argc - 3))
                return release_project(argv[2], argv + 3, strcmp(command, "release") == 0);
        fputs("haven-compose is run by haven and cannot be used directly; see haven-compose(5)\n", stderr);
        return 2;
}
