/* `haven restart`: restarts havend without moving any group, and waits until it responds again. With
 * arguments, the command restarts a resource instead (simple_requests.c). */
#include "tools/cli/connection.h"

#include "base/instant.h"
#include "base/json.h"
#include "state/daemon_status.h"

#include <stdlib.h>
#include <unistd.h>

/* seconds to wait for havend to respond again; generous, because a restart takes well under a second */
#define RESTART_TIMEOUT_S 10
/* Seconds that `haven detach` waits for havend to exit. The time is long because havend first waits for the
 * election of a new leader and for systemd. */
#define EXIT_TIMEOUT_S   60
#define POLL_INTERVAL_MS 20

/* Identifies the running haven-core process, so that a restart can be detected. Returns the sequence number
 * that havend gave to the process, and stores in *ret_boot the number of times that havend has been started.
 * Returns -1 if there is no response. */
static json_int_t fetch_core_generation(const char *socket, json_int_t *ret_boot)
{
        json_auto_t *answer = cli_send_quietly(socket, "command", "status", CLI_QUERY_TIMEOUT_S);
        json_int_t core = -1;
        json_t *node, *nodes = json_object_get(json_object_get(answer, "view"), "nodes");
        size_t i;

        json_array_foreach (nodes, i, node) {
                if (!json_get_bool(node, "self"))
                        continue;
                core = json_get_integer(node, "core");
                *ret_boot = (json_int_t)strtoull(json_get_string(node, "boot"), nullptr, 16);
        }
        return core;
}

static enum cli_status restart_havend(const struct command *command, const struct arguments *a)
{
        json_int_t boot = 0, boot_after = 0, core, before = fetch_core_generation(a->socket, &boot);

        enum cli_status status = cli_command(a->socket, json_pack("{s:s}", "command", command->name));
        if (status != CLI_OK)
                return status;
        instant end = instant_add(instant_now(), span_s(RESTART_TIMEOUT_S));
        do {
                usleep(POLL_INTERVAL_MS * 1000);
                core = fetch_core_generation(a->socket, &boot_after);
                if (core != -1 && (core != before || boot_after != boot)) {
                        printf("havend was restarted; no group has moved\n");
                        return CLI_OK;
                }
        } while (instant_before(instant_now(), end));
        return core == -1
                       ? cli_fail(
                                 "havend does not respond after the restart; see the system log ('journalctl -u havend')")
                       : cli_fail(
                                 "havend was not restarted; see the system log ('journalctl -u havend') for the cause");
}

enum cli_status command_restart(const struct command *command, const struct arguments *a)
{
        return a->count > 0 ? command_restart_resource(command, a) : restart_havend(command, a);
}

/* Implements `haven detach`, which makes havend exit while the groups keep running. If havend cannot complete
 * its exit, it starts a new haven-core process. The appearance of such a process therefore means that the
 * command has failed. */
enum cli_status command_detach(const struct command *command, const struct arguments *a)
{
        json_int_t boot = 0, boot_after = 0, before = fetch_core_generation(a->socket, &boot);

        enum cli_status status = cli_command(a->socket, json_pack("{s:s}", "command", command->name));
        if (status != CLI_OK)
                return status;
        instant end = instant_add(instant_now(), span_s(EXIT_TIMEOUT_S));
        while (!havend_is_detached(a->socket)) {
                json_int_t core = fetch_core_generation(a->socket, &boot_after);
                if (core != -1 && (core != before || boot_after != boot))
                        return cli_fail(
                                "the node is not detached: havend is running again and has adopted the groups; see the system log ('journalctl -u havend') for the cause");
                if (instant_reached(instant_now(), end))
                        return cli_fail(
                                "cannot confirm that the node is detached; see the system log ('journalctl -u havend')");
                usleep(POLL_INTERVAL_MS * 1000);
        }
        printf("havend has exited; the groups on this node keep running without monitoring or failover until you start havend again\n");
        return CLI_OK;
}
