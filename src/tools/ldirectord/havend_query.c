/* Asks the local havend whether one of its directors (load balancers) uses the same configuration file, so
 * that haven-ldirectord does not compete with it for the kernel's IPVS table. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/json.h"
#include "base/text.h"
#include "state/connection.h"
#include "state/daemon_status.h"
#include "state/paths.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#define REQUEST_TIMEOUT_S 15

static const char *get_socket_path(void)
{
        const char *path = getenv("HAVEN_SOCKET");

        return path ? path : PATH_RUN_DEFAULT "/" PATH_SOCKET;
}

/* Connects `fd` to havend, and returns whether havend is running. A havend that does not accept the
 * connection in time, or that has too many clients, counts as running. */
static bool probe_havend(int fd)
{
        int error = havend_connect(fd, get_socket_path(), span_s(REQUEST_TIMEOUT_S));

        return !error || error == EAGAIN || havend_is_running(get_socket_path());
}

/* Sends a command to havend, and returns the reply, which the caller releases. Returns NULL if there is no
 * reply. `ret_runs` is set to whether havend is running. */
static json_t *query_havend(const char *command, bool *ret_runs)
{
        struct timeval timeout = {.tv_sec = REQUEST_TIMEOUT_S};
        struct control_connection c = {.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
        json_t *answer = nullptr;

        *ret_runs = false;
        if (c.fd == -1)
                return nullptr;
        /* The send timeout also limits connect(). */
        setsockopt(c.fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
        *ret_runs = probe_havend(c.fd);
        if (*ret_runs)
                answer = connection_request(&c, json_pack("{s:s}", "command", command), REQUEST_TIMEOUT_S);
        connection_close(&c);
        return answer;
}

static bool uses_config_file(const json_t *director, const char *config)
{
        char *real = realpath(config, nullptr);
        const json_t *file;
        bool found = false;
        size_t i;

        json_array_foreach (json_object_get(director, "files"), i, file) {
                char *resolved = realpath(json_string_value(file), nullptr);
                found |= real && resolved && strcmp(real, resolved) == 0;
                free(resolved);
        }
        free(real);
        return found;
}

bool ldirectord_is_havend_running(void)
{
        return havend_is_running(get_socket_path());
}

enum havend_config_usage ldirectord_query_havend_config_use(const char *config, char who[static 128])
{
        bool runs;
        json_auto_t *answer = query_havend("lvs", &runs);
        const json_t *lvs = json_object_get(answer, "lvs"), *director;
        enum havend_config_usage found = runs && !lvs ? HAVEND_USAGE_UNKNOWN : HAVEND_USAGE_NONE;
        size_t i;

        text_copy(who, 128, json_get_string(answer, "error"));
        json_array_foreach (json_object_get(lvs, "directors"), i, director) {
                if (found != HAVEND_USAGE_NONE || !uses_config_file(director, config))
                        continue;
                found = json_has_string(director, "state", "active") ? HAVEND_USAGE_ACTIVE
                        : json_get_bool(director, "ready")           ? HAVEND_USAGE_STANDBY
                                                                     : HAVEND_USAGE_STOPPED;
                snprintf(who, 128, "director %s of group %s", json_get_string(director, "name"),
                         json_get_string(director, "group"));
        }
        return found;
}
