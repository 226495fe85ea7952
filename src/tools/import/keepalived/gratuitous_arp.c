/* Imports the periodic gratuitous ARP settings of a keepalived VRRP instance. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <string.h>

#define REPEAT_MAX 20

/* haven uses one configuration on all nodes. If the nodes' files differ, the shortest interval and the
 * highest repeat count are used. */
void ka_draft_announcements(struct ka *k, const struct ka_instance *i, struct item *address)
{
        const struct directive *shortest = NULL;
        int repeat = 1, first = -1;
        bool differs = false;

        for (int n = 0; n < k->node_count; n++) {
                if (!i->of[n])
                        continue;
                const struct directive *d =
                        ka_setting(k, n, i->of[n], "garp_master_refresh", "vrrp_garp_master_refresh");
                int copies = ka_number(ka_setting(k, n, i->of[n], "garp_master_refresh_repeat",
                                                  "vrrp_garp_master_refresh_repeat"),
                                       1);
                int seconds = ka_number(d, 0);
                first = first < 0 ? seconds : first;
                differs |= seconds != first;
                if (seconds > 0 && (!shortest || seconds < ka_number(shortest, 0)))
                        shortest = d;
                if (seconds > 0 && copies > repeat)
                        repeat = copies;
        }
        if (!shortest)
                return;
        item_set(k->im, address, "announce-interval", "%ds", ka_number(shortest, 0));
        if (repeat > 1)
                item_set(k->im, address, "announce-repeat", "%d", repeat < REPEAT_MAX ? repeat : REPEAT_MAX);
        if (differs)
                remark(k->im, REMARK_OTHER, shortest->at, NULL,
                       "garp_master_refresh differs between the nodes; haven uses the shortest interval on all nodes");
        if (repeat > REPEAT_MAX)
                remark(k->im, REMARK_OTHER, shortest->at, NULL,
                       "garp_master_refresh_repeat was reduced to haven's maximum of %d", REPEAT_MAX);
}
