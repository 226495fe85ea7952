/* Combines the configured nodes and receivers with the state of their connections, for request handlers on
 * the primary. */
#include "resource/mirror/request/replica_list.h"

#include "base/text.h"

#include <string.h>

static size_t add_replicas_from_name_list(const char *names, struct configured_replica *to, size_t count)
{
        for (size_t n; (n = strcspn(names, " ")) > 0 && count < MIRROR_REPLICAS_MAX;
             names += n + (names[n] == ' ')) {
                to[count] = (struct configured_replica){0};
                text_format(to[count].name, sizeof(to[count].name), "%.*s", (int)n, names);
                count++;
        }
        return count;
}

size_t request_list_replicas(const struct mirror_request *r,
                             struct configured_replica ret[static MIRROR_REPLICAS_MAX])
{
        struct connected_replica connected[SERVER_REPLICAS_MAX];
        size_t connections = mirror_server_get_replicas(r->mirror->server, connected);
        size_t count = add_replicas_from_name_list(
                r->settings->receivers, ret, add_replicas_from_name_list(r->node.desired.others, ret, 0));

        /* Use the newest connection, because a replica that has reconnected may still have its old one
         * too. */
        for (size_t i = 0; i < count; i++)
                for (size_t k = 0; k < connections; k++)
                        if (strcmp(connected[k].node, ret[i].name) == 0 &&
                            connected[k].last_request_ms >= ret[i].state.last_request_ms) {
                                ret[i].connected = true;
                                ret[i].state = connected[k];
                        }
        return count;
}
