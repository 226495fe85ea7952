/* The client side of havend's control socket for `haven`, including the messages that explain a failed
 * connection or request. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "state/daemon_status.h"
#include "state/paths.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* How long cli_connection_reconnect() keeps trying before it concludes that havend has exited rather than
 * restarted. */
#define RECONNECT_TIMEOUT span_s(5)

/* Adds a hint if a witness has its socket on this machine, because the operator may have logged in to the
 * witness instead of a node. */
static void print_witness_hint(const char *path)
{
        const char *slash = strrchr(path, '/');
        const char *witness =
                PATH_FORMAT("%.*s%s", slash ? (int)(slash - path) + 1 : 0, path, PATH_WITNESS_SOCKET);

        if (access(witness, F_OK) == 0)
                fprintf(stderr, "; to query the witness on this machine, run 'haven -s %s status'", witness);
}

/* Returns advice for the user when havend is not running. A missing configuration file gets its own message,
 * because in that case `systemctl start havend` reports success without starting anything. */
static const char *no_daemon_advice(const char *path)
{
        if (havend_is_detached(path))
                return "this node is detached, so its groups are not monitored; start havend with 'haven check && systemctl start havend'";
        if (strcmp(path, CLI_DEFAULT_SOCKET) == 0 && access(CLI_DEFAULT_CONFIG, F_OK) == -1 &&
            errno == ENOENT)
                return "this machine is not a cluster node, because " CLI_DEFAULT_CONFIG
                       " does not exist; use 'haven join' to join a cluster, or see the example in 'man "
                       "haven.conf'";
        return "start havend with 'haven check && systemctl start havend', or specify its socket with -s";
}

static enum cli_status report_connect_failure(const char *path, int error)
{
        switch (error) {
        case ENOENT:
                if (havend_is_running(path)) {
                        fprintf(stderr,
                                "haven: havend is running, but its socket %s was deleted; 'systemctl reload havend' "
                                "recreates the socket without stopping any group\n",
                                path);
                        return CLI_NO_DAEMON;
                }
                [[fallthrough]];
        case ECONNREFUSED:
        case ENOTSOCK:
        case ENOTDIR:
                fprintf(stderr, "haven: cannot connect to havend at %s (%s); %s", path, strerror(error),
                        no_daemon_advice(path));
                print_witness_hint(path);
                fputc('\n', stderr);
                return CLI_NO_DAEMON;
        case EACCES:
        case EPERM: return cli_fail("permission denied on %s; try again with sudo", path);
        default: return cli_fail("cannot connect to %s: %s", path, strerror(error));
        }
}

enum cli_status cli_connection_open(struct control_connection *c, const char *path, bool quiet)
{
        int error = connection_open(c, path, CORE_RESTART_TIMEOUT);

        return !error ? CLI_OK : quiet ? CLI_NO_DAEMON : report_connect_failure(path, error);
}

enum cli_status cli_connection_reconnect(struct control_connection *c, const char *path)
{
        instant until = instant_add(instant_now(), RECONNECT_TIMEOUT);

        connection_close(c);
        do {
                /* Sleep first, so that a server that accepts and closes every connection does not cause a
                 * busy loop. */
                usleep(100000);
                if (cli_connection_open(c, path, true) == CLI_OK)
                        return CLI_OK;
        } while (instant_before(instant_now(), until));
        fprintf(stderr, "haven: havend has exited; see 'systemctl status havend'\n");
        return CLI_NO_DAEMON;
}

bool cli_connection_reopen_if_unread(struct control_connection *c, const char *path, int error)
{
        if (error != -ECONNRESET)
                return false;
        connection_close(c);
        return cli_connection_open(c, path, true) == CLI_OK;
}

enum cli_status cli_report_connection_error(int error, int timeout_s)
{
        if (error == -EAGAIN)
                return cli_fail(
                        "havend did not respond within %d s; the machine may be overloaded; see 'haven "
                        "events' and the system log",
                        timeout_s);
        if (error == -ENODATA || error == -ECONNRESET || error == -EPIPE) {
                fprintf(stderr,
                        "haven: havend exited before it responded; run 'haven status' to see whether the "
                        "command took effect\n");
                return CLI_NO_DAEMON;
        }
        return cli_fail(
                "communication with havend failed: %s; run 'haven status' to see whether havend is running and whether the command took effect",
                strerror(-error));
}

json_t *cli_send_quietly(const char *socket, const char *key, const char *value, int timeout_s)
{
        struct control_connection c;

        if (cli_connection_open(&c, socket, true) != CLI_OK)
                return nullptr;
        json_t *answer = connection_request(&c, json_pack("{s:s}", key, value), timeout_s);
        connection_close(&c);
        return answer;
}

json_t *cli_request_quietly(const char *socket, const char *command)
{
        return cli_send_quietly(socket, "command", command, CLI_QUIET_REQUEST_TIMEOUT_S);
}

bool cli_daemon_version_differs(const json_t *answer, char text[static VERSION_MESSAGE_SIZE])
{
        const char *runs = json_string_value(json_object_get(answer, "version"));

        if (runs && strcmp(runs, HAVEN_VERSION) == 0)
                return false;
        snprintf(text, VERSION_MESSAGE_SIZE,
                 "havend %.24s is running, but haven %s is installed; run 'haven restart' to switch to "
                 "the installed version without moving any group",
                 runs ? runs : "of an earlier release", HAVEN_VERSION);
        return true;
}

/* Returns true if havend has refused a request because it does not know the command or one of the request's
 * JSON members. This happens if havend is older than this program. */
static bool is_unknown_request_error(const json_t *answer)
{
        return TEXT_IS_ONE_OF(json_get_string(answer, "code"), "unknown-command", "unknown-member");
}

enum cli_status cli_report_refusal(const json_t *answer)
{
        const char *why = json_string_value(json_object_get(answer, "error"));
        char release[VERSION_MESSAGE_SIZE];
        bool differs = is_unknown_request_error(answer) && cli_daemon_version_differs(answer, release);

        if (json_is_string(json_object_get(answer, "code")))
                cli_result_set("code", json_string(json_get_string(answer, "code")));
        return cli_fail(
                "%s%s%s%s",
                why ? why : "havend rejected the request without giving a reason; see 'journalctl -u havend'",
                differs ? " (" : "", differs ? release : "", differs ? ")" : "");
}

static bool is_read_only_request(const json_t *request)
{
        return text_has_word("status checks lvs explain events foresee", json_get_string(request, "command"));
}

/* Closes the connection. */
static int send_and_receive(struct control_connection *c, json_t *request, int timeout_s, json_t **ret_answer)
{
        connection_set_timeout(c, timeout_s);
        int error = connection_send(c, json_incref(request));

        /* Read even after EPIPE, because havend may have sent its reason for closing. */
        if (!error || error == -EPIPE)
                error = connection_receive(c, ret_answer);
        connection_close(c);
        return error;
}

enum cli_status cli_exchange(const char *socket, json_t *request, int timeout_s, json_t **ret_answer)
{
        struct control_connection c;
        json_auto_t *answer = nullptr;

        *ret_answer = nullptr;
        if (!request)
                return cli_fail(
                        "an argument is not valid UTF-8; check the encoding of the terminal with 'locale'");
        enum cli_status status = cli_connection_open(&c, socket, false);
        if (status != CLI_OK) {
                json_decref(request);
                return status;
        }
        bool query = is_read_only_request(request);
        int error = send_and_receive(&c, request, timeout_s, &answer);
        if (query && cli_connection_reopen_if_unread(&c, socket, error))
                error = send_and_receive(&c, request, timeout_s, &answer);
        json_decref(request);
        /* Record for the --json result that the command may have changed something, unless havend has refused
         * it or has said that nothing changed. Even a command that got no response may have taken effect. */
        if (!query && !json_is_false(json_object_get(answer, "ok")) &&
            !json_is_false(json_object_get(answer, "changed")))
                cli_result_mark_changed();
        if (error == -EBADMSG)
                return cli_fail(
                        "invalid response on %s; check that this path is the control socket of havend",
                        socket);
        *ret_answer = json_incref(answer);
        return answer ? CLI_OK : cli_report_connection_error(error, timeout_s);
}

enum cli_status cli_request(const char *socket, json_t *request, int timeout_s, json_t **ret_answer)
{
        json_auto_t *answer = nullptr;
        enum cli_status status = cli_exchange(socket, request, timeout_s, &answer);

        if (answer && !json_get_bool(answer, "ok"))
                status = cli_report_refusal(answer);
        *ret_answer = status == CLI_OK ? json_incref(answer) : nullptr;
        return status;
}

enum cli_status cli_query(const char *socket, const char *name, json_t **ret_answer)
{
        return cli_request(socket, json_pack("{s:s}", "command", name), CLI_QUERY_TIMEOUT_S, ret_answer);
}

enum cli_status cli_command(const char *socket, json_t *request)
{
        json_auto_t *answer = nullptr;

        return cli_request(socket, request, CLI_COMMAND_TIMEOUT_S, &answer);
}

struct view *cli_decode_status(const json_t *answer)
{
        struct view *v = config_xcalloc(1, sizeof(*v));

        if (view_from_json(json_object_get(answer, "view"), v) == 0)
                return v;
        cli_fail("the response from havend contains no status; run 'haven version' to check whether "
                 "haven and havend are of different versions");
        free(v);
        return nullptr;
}

json_t *cli_add_force(const struct arguments *a, json_t *request)
{
        if (a->given[OPTION_FORCE])
                json_object_set_new(request, "force", json_true());
        return request;
}
