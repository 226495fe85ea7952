/* Makes a haven-core skip years of heartbeats: once the file /run/aged exists, its sequence numbers continue
 * just below their maximum. The linker's option --wrap inserts this function. */
#include "cluster/cluster_internal.h"

#include <unistd.h>

typeof(cluster_build_message) build_message __asm__("__real_cluster_build_message");
typeof(cluster_build_message) build_aged_message __asm__("__wrap_cluster_build_message");

void build_aged_message(struct cluster *c, instant now, uint8_t to, struct message *m)
{
        if (unlink("/run/aged") == 0)
                c->peer[to].next_seq = UINT32_MAX - 10;
        build_message(c, now, to, m);
}
