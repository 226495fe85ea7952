/* `haven version`: prints the versions of this tool and of the running havend. */
#include "base/revision.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"

static void print_version(const char *program, const char *version, const char *revision)
{
        cli_result_set(program,
                       json_pack("{s:s, s:s}", "version", version, "revision", revision ? revision : ""));
        if (revision && *revision)
                printf("%s %s (revision %s)\n", program, version, revision);
        else
                printf("%s %s\n", program, version);
}

enum cli_status command_version(const struct command *command, const struct arguments *a)
{
        json_t *answer = cli_request_quietly(a->socket, "status");
        const char *runs = json_string_value(json_object_get(answer, "version"));
        char release[VERSION_MESSAGE_SIZE];

        (void)command;
        print_version("haven", HAVEN_VERSION, HAVEN_REVISION);
        if (runs)
                print_version(
                        "havend", runs,
                        json_string_value(json_object_get(json_object_get(answer, "view"), "revision")));
        if (answer && cli_daemon_version_differs(answer, release))
                printf("%s\n", release);
        json_decref(answer);
        return CLI_OK;
}
