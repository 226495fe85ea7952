/* Asks the local havend whether one of its directors uses the same configuration file, so that
 * haven-ldirectord does not compete with it for the table. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/json.h"
#include "base/text.h"
#include "state/daemon_status.h"
#include "state/connection.h"
#include "state/paths.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#define PATIENCE_S 15

static const char *havend_socket(void)
{
        const char *path = getenv("HAVEN_SOCKET");

        return path ? path : PATH_RUN_DEFAULT "/" PATH_SOCKET;
}

/* Connects `fd` to havend, and returns whether havend is running. A havend that does not accept the
 * connection in time, or that has too many clients, counts as running. */
static bool find_havend(int fd)
{
        int error = havend_connect(fd, havend_socket(), span_s(PATIENCE_S));

        return !error || error == EAGAIN || havend_lives(havend_socket());
}

/* Sends a command to havend, and returns the reply, which the caller releases. Returns NULL if there is no
 * reply. `ret_runs` is set to whether havend is running. */
static json_t *ask_havend(const char *command, bool *ret_runs)
{
        struct timeval patience = {.tv_sec = PATIENCE_S};
        struct connection c = {.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
        json_t *answer = NULL;

        *ret_runs = false;
        if (c.fd == -1)
                return NULL;
        /* The send timeout also limits connect(). */
        setsockopt(c.fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
        *ret_runs = find_havend(c.fd);
        if (*ret_runs)
                answer = connection_request(&c, json_pack("{s:s}", "command", command), PATIENCE_S);
        connection_close(&c);
        return answer;
}

static bool follows(const json_t *director, const char *config)
{
        char *real = realpath(config, NULL);
        const json_t *file;
        bool found = false;
        size_t i;

        json_array_foreach(json_object_get(director, "files"), i, file)
        {
                char *its = realpath(json_string_value(file), NULL);
                found |= real && its && strcmp(real, its) == 0;
                free(its);
        }
        free(real);
        return found;
}

bool cluster_is_there(void)
{
        return havend_lives(havend_socket());
}

enum cluster_answer cluster_ask(const char *config, char who[static 128])
{
        bool runs;
        json_t *answer = ask_havend("lvs", &runs), *director;
        const json_t *lvs = json_object_get(answer, "lvs");
        enum cluster_answer found = runs && !lvs ? CLUSTER_SILENT : CLUSTER_NONE;
        size_t i;

        text_copy(who, 128, json_get_string(answer, "error"));
        json_array_foreach(json_object_get(lvs, "directors"), i, director)
        {
                if (found != CLUSTER_NONE || !follows(director, config))
                        continue;
                found = strcmp(json_get_string(director, "state"), "active") == 0 ? CLUSTER_ACTIVE
                        : json_is_true(json_object_get(director, "ready"))        ? CLUSTER_STANDBY
                                                                                  : CLUSTER_RESTS;
                snprintf(who, 128, "director %s of group %s", json_get_string(director, "name"),
                         json_get_string(director, "group"));
        }
        json_decref(answer);
        return found;
}
