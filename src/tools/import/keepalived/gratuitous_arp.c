/* Imports the periodic gratuitous ARP settings of a keepalived VRRP instance. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <string.h>

#define GARP_REPEAT_MAX 20

/* Converts keepalived's periodic gratuitous ARP settings (garp_master_refresh). haven uses one configuration
 * on all nodes, so if the nodes' files differ, the shortest interval and the highest repeat count are
 * used. */
void ka_convert_garp_refresh(struct keepalived_importer *k, const struct ka_instance *i,
                             struct import_item *address)
{
        const struct directive *shortest = NULL;
        int repeat = 1, first = -1;
        bool differs = false;

        for (int n = 0; n < k->node_count; n++) {
                if (!i->block[n])
                        continue;
                const struct directive *d =
                        ka_find_setting(k, n, i->block[n], "garp_master_refresh", "vrrp_garp_master_refresh");
                int copies = ka_parse_int(ka_find_setting(k, n, i->block[n], "garp_master_refresh_repeat",
                                                          "vrrp_garp_master_refresh_repeat"),
                                          1);
                int seconds = ka_parse_int(d, 0);
                first = first < 0 ? seconds : first;
                differs |= seconds != first;
                if (seconds > 0 && (!shortest || seconds < ka_parse_int(shortest, 0)))
                        shortest = d;
                if (seconds > 0 && copies > repeat)
                        repeat = copies;
        }
        if (!shortest)
                return;
        import_set_value(k->im, address, "announce-interval", "%ds", ka_parse_int(shortest, 0));
        if (repeat > 1)
                import_set_value(k->im, address, "announce-repeat", "%d",
                                 repeat < GARP_REPEAT_MAX ? repeat : GARP_REPEAT_MAX);
        if (differs)
                import_add_remark(
                        k->im, REMARK_CHANGED, shortest->location, NULL,
                        "garp_master_refresh differs between the nodes; haven uses the shortest interval on all nodes");
        if (repeat > GARP_REPEAT_MAX)
                import_add_remark(k->im, REMARK_CHANGED, shortest->location, NULL,
                                  "garp_master_refresh_repeat was reduced to haven's maximum of %d",
                                  GARP_REPEAT_MAX);
}
