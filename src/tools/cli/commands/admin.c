/* `haven apply`, `haven edit`, `haven copy`, `haven rotate-key` and `haven report`. This file checks the arguments; haven-admin does the
 * work (tools/admin/admin.h). */
#include "tools/cli/connection.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/instant.h"
#include "base/text.h"
#include "state/paths.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static const char *build_run_dir_path(const struct arguments *a, const char *name,
                                      char path[static 2 * PATH_SIZE])
{
        char socket[PATH_SIZE];

        text_copy(socket, sizeof(socket), a->socket);
        text_format(path, 2 * PATH_SIZE, "%s%s%s", dirname(socket), name[0] ? "/" : "", name);
        return path;
}

/* Replaces this process with haven-admin, which runs the command `name`. Consumes `arguments`. Returns only
 * on failure. */
static enum cli_status exec_haven_admin(const struct arguments *a, const char *name, json_t *arguments)
{
        char program[PATH_SIZE], run_dir[2 * PATH_SIZE];
        struct control_connection c;

        if (!arguments)
                return cli_fail(
                        "an argument is not valid UTF-8; check the encoding of the terminal with 'locale'");
        json_object_set_new(arguments, "json", json_boolean(a->given[OPTION_JSON]));
        json_object_set_new(arguments, "user", json_string(cli_user_name()));
        auto_free char *text = json_dumps(arguments, JSON_COMPACT);
        json_decref(arguments);
        enum cli_status status = geteuid() == 0
                                         ? cli_connection_open(&c, a->socket, false)
                                         : cli_fail("only root can run this command; try again with sudo");
        if (status == CLI_OK) {
                connection_close(&c);
                int error = -path_find_program("haven-admin", program);
                if (!error)
                        execl(program, program, name, build_run_dir_path(a, "", run_dir), text, nullptr);
                status = cli_fail(
                        "cannot run haven-admin: %s; it is missing if haven was built with -Dmirror=disabled",
                        strerror(error ? error : errno));
        }
        return status;
}

enum cli_status command_apply(const struct command *command, const struct arguments *a)
{
        const char *within = a->value[OPTION_CONFIRM], *restore = a->value[OPTION_RESTORE];
        const char *removed = a->value[OPTION_REMOVE_NODE];
        span confirm = SPAN_ZERO;
        char *end = nullptr;
        json_int_t number = restore ? strtoll(restore, &end, 10) : 0;

        if (within && (span_parse(within, &confirm) != 0 || confirm.us < span_s(1).us))
                return command_usage_error(
                        command, "--confirm: '%s' is not a duration of at least 1s, such as 60s or 5m",
                        within);
        if (restore && (number <= 0 || *end))
                return command_usage_error(
                        command, "--restore: '%s' is not a version number; see 'haven apply --list'",
                        restore);
        if (restore && a->count)
                return command_usage_error(command, "FILE cannot be combined with --restore");
        if (removed && (a->count || restore || within))
                return command_usage_error(
                        command, "--remove-node cannot be combined with FILE, --restore or --confirm");
        if (removed && !removed[0])
                return command_usage_error(command, "--remove-node: NODE is empty");
        if (a->given[OPTION_LIST] &&
            (a->count || restore || removed || within || a->given[OPTION_FORCE] || a->given[OPTION_DRY_RUN]))
                return command_usage_error(command, "--list can be combined only with --json");
        if (a->count && !a->positional[0][0])
                return command_usage_error(command, "FILE is empty");
        if (strcmp(command->name, "edit") == 0 && a->given[OPTION_JSON] && !a->given[OPTION_YES])
                return command_usage_error(command, "--json requires --yes");
        if (a->given[OPTION_LIST])
                return exec_haven_admin(a, "history", json_object());
        return exec_haven_admin(a, command->name,
                                json_pack("{s:s, s:s, s:I, s:I, s:b, s:b, s:b, s:b, s:b}", "file",
                                          a->count ? a->positional[0] : "", "remove_node",
                                          removed ? removed : "", "restore", number, "confirm_ms",
                                          (json_int_t)span_to_ms(confirm), "force", a->given[OPTION_FORCE],
                                          "dry_run", a->given[OPTION_DRY_RUN], "no_wait",
                                          a->given[OPTION_NO_WAIT], "replace_files",
                                          a->given[OPTION_REPLACE_FILES], "yes", a->given[OPTION_YES]));
}

static int exec_apply(const void *arguments)
{
        return command_apply(command_find("apply"), arguments);
}

bool cli_apply_config_file(const char *socket, const char *path)
{
        const struct arguments a = {
                .socket = socket, .count = 1, .positional = (char *[]){(char *)path, nullptr}};

        fflush(stdout);
        return child_wait(child_fork(exec_apply, &a)) == 0;
}

bool cli_apply_is_unconfirmed(const struct arguments *a)
{
        char path[2 * PATH_SIZE];

        return access(build_run_dir_path(a, PATH_APPLY_DEADLINE, path), F_OK) == 0;
}

static int exec_confirm(const void *arguments)
{
        return exec_haven_admin(arguments, "confirm", json_object());
}

enum cli_status cli_confirm_apply(const struct arguments *a)
{
        if (!cli_result_is_capturing())
                return exec_confirm(a);
        /* Run haven-admin in a child, because this process must remain to print the JSON result. */
        int status = child_wait(child_fork(exec_confirm, &(struct arguments){.socket = a->socket}));
        if (status < 0)
                return cli_fail("cannot run haven-admin: %s", strerror(-status));
        return cli_result_mark_changed_if_ok(WIFEXITED(status) ? (enum cli_status)WEXITSTATUS(status)
                                                               : CLI_FAILED);
}

enum cli_status command_copy(const struct command *command, const struct arguments *a)
{
        json_t *paths;

        if (a->given[OPTION_JSON] && !a->given[OPTION_YES] && !a->given[OPTION_DRY_RUN])
                return command_usage_error(command, "--json requires --yes or --dry-run");
        paths = json_array();
        for (int i = 0; i < a->count; i++) {
                size_t n = strlen(a->positional[i]);
                n -= n > 1 && a->positional[i][n - 1] == '/'; /* as the shell's completion writes it */
                if (json_array_append_new(paths, json_stringn(a->positional[i], n)) != 0) {
                        json_decref(paths);
                        return exec_haven_admin(a, "copy", nullptr);
                }
        }
        return exec_haven_admin(a, "copy",
                                json_pack("{s:o, s:b, s:b, s:b, s:b}", "paths", paths, "dry_run",
                                          a->given[OPTION_DRY_RUN], "yes", a->given[OPTION_YES], "force",
                                          a->given[OPTION_FORCE], "if_missing", a->given[OPTION_IF_MISSING]));
}

enum cli_status command_rotate_key(const struct command *command, const struct arguments *a)
{
        return exec_haven_admin(a, "rotate-key", json_object());
}

enum cli_status command_report(const struct command *command, const struct arguments *a)
{
        time_t now = time(nullptr);
        char name[64];
        struct tm tm;

        strftime(name, sizeof(name), "haven-report-%Y%m%d-%H%M%S.tar", localtime_r(&now, &tm));
        return exec_haven_admin(a, "report", json_pack("{s:s}", "file", a->count ? a->positional[0] : name));
}
