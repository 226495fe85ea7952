/* Combines the configured nodes and receivers with the state of their connections, for request handlers on
 * the primary. */
#include "resource/mirror/request/replica_list.h"

#include "base/text.h"

#include <string.h>

static size_t add_names(const char *names, struct replica *to, size_t count)
{
        for (size_t n; (n = strcspn(names, " ")) > 0 && count < REPLICAS_MAX;
             names += n + (names[n] == ' ')) {
                to[count] = (struct replica){0};
                text_format(to[count].name, sizeof(to[count].name), "%.*s", (int)n, names);
                count++;
        }
        return count;
}

size_t replicas_of(const struct mirror_request *r, struct replica ret[static REPLICAS_MAX])
{
        struct receiver connected[RECEIVERS_MAX];
        size_t connections = serve_receivers(r->m->serve, connected);
        size_t count = add_names(r->settings->receivers, ret, add_names(r->node.want.others, ret, 0));

        /* Use the newest connection, because a replica that has reconnected may still have its old one
         * too. */
        for (size_t i = 0; i < count; i++)
                for (size_t k = 0; k < connections; k++)
                        if (strcmp(connected[k].node, ret[i].name) == 0 &&
                            connected[k].heard_ms >= ret[i].state.heard_ms) {
                                ret[i].connected = true;
                                ret[i].state = connected[k];
                        }
        return count;
}
