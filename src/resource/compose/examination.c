/* Runs a container's health check at once. With its defaults, Docker needs a minute and a half to mark a container as
 * unhealthy, and a check of the group would have restarted the whole project by then. */
#include "resource/compose/helper.h"

#include "base/parse.h"
#include "base/path.h"

#include <string.h>

/* The group's check has already failed, so a slow answer counts as a failure too. */
#define ANSWER_TIMEOUT span_s(10)

/* Returns the command line of the container's health check, or NULL. */
static json_t *build_command(const json_t *container)
{
        const json_t *config = json_object_get(container, "Config"),
                     *shell = json_object_get(config, "Shell");
        json_t *test = json_object_get(json_object_get(config, "Healthcheck"), "Test");
        const char *form = json_string_value(json_array_get(test, 0)) ?: "";

        if (!TEXT_IS_ONE_OF(form, "CMD", "CMD-SHELL"))
                return nullptr;
        json_t *command = strcmp(form, "CMD") == 0     ? json_array()
                          : json_array_size(shell) > 0 ? json_deep_copy(shell)
                                                       : json_pack("[s, s]", "/bin/sh", "-c");
        for (size_t i = 1; i < json_array_size(test); i++)
                json_array_append(command, json_array_get(test, i));
        return command;
}

/* Returns {id, began}, or NULL if the check cannot be started. */
static json_t *begin_check(const json_t *container)
{
        json_t *command = build_command(container);

        if (!command)
                return nullptr;
        auto_docker_reply created =
                docker_call(PATH_FORMAT("POST /containers/%s/exec", json_get_string(container, "Id")),
                            json_pack("{s:o}", "Cmd", command), DOCKER_TIMEOUT);
        const char *id = json_get_string(created.body, "Id");
        if (!id[0])
                return nullptr;
        auto_docker_reply started = docker_call(PATH_FORMAT("POST /exec/%s/start", id),
                                                json_pack("{s:b}", "Detach", true), DOCKER_TIMEOUT);
        return started.error[0] ? nullptr
                                : json_pack("{s:s, s:I}", "id", id, "began", (json_int_t)instant_now().us);
}

static enum examination_result collect_check(const json_t *check)
{
        auto_docker_reply reply = docker_call(PATH_FORMAT("GET /exec/%s/json", json_get_string(check, "id")),
                                              nullptr, DOCKER_TIMEOUT);
        const json_t *status = json_object_get(reply.body, "ExitCode");

        if (reply.error[0])
                return EXAMINATION_NO_FAULT;
        if (!json_get_bool(reply.body, "Running") && json_is_integer(status))
                return json_integer_value(status) == 0 ? EXAMINATION_NO_FAULT : EXAMINATION_FAULT;
        return instant_reached(instant_now(),
                               instant_add((instant){json_get_integer(check, "began")}, ANSWER_TIMEOUT))
                       ? EXAMINATION_FAULT
                       : EXAMINATION_PENDING;
}

enum examination_result examination_step(const json_t *container, json_t *notes, json_int_t number)
{
        if (json_get_integer(notes, "examination") != number) {
                json_object_set_new(notes, "examination", json_integer(number));
                json_object_set_new(notes, "check", begin_check(container) ?: json_null());
        }
        if (!json_is_object(json_object_get(notes, "check")))
                return EXAMINATION_NO_FAULT;
        enum examination_result result = collect_check(json_object_get(notes, "check"));
        if (result != EXAMINATION_PENDING)
                json_object_del(notes, "check");
        return result;
}
