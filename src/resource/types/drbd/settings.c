/* The settings and the descriptor of the resource type `drbd`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"

#include <string.h>

static const struct word words[] = {
        {"drbd", "disk", &type_path, .required = true, .offset = RESOURCE_FIELD(drbd.disk), .most = 256,
         .help = "the backing partition or volume, which is the same on every node"},
        {"drbd", "device", &type_path, .offset = RESOURCE_FIELD(drbd.device), .most = 256,
         .fallback = "/dev/drbd0", .at_first = "",
         .help = "DRBD device that file systems and applications use"},
        {"drbd", "port", &type_int, .offset = RESOURCE_FIELD(drbd.port), .least = 1, .most = 65535,
         .fallback = "7789", .at_first = "", .help = "TCP port for replication"},
        {"drbd", "link", &type_int, .offset = RESOURCE_FIELD(drbd.link), .least = 1, .most = LINKS_MAX,
         .fallback = "1", .at_first = "",
         .help = "which entry of each node's address list is used for replication"},
        {"drbd", "keep", &type_bool, .offset = RESOURCE_FIELD(drbd.keep), .fallback = "yes", .at_first = "",
         .help = "whether to snapshot diverged data before it is overwritten"},
        DURATION_WORD("drbd", "start-timeout", start_timeout, HOUR, "1m", "timeout for becoming writable"),
        DURATION_WORD("drbd", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping"),
};

static bool same_server(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_drbd_resource *x = &a->drbd, *y = &b->drbd;

        return strcmp(x->device, y->device) == 0 && strcmp(x->disk, y->disk) == 0 && x->port == y->port &&
               x->link == y->link;
}

const struct resource_type resource_type_drbd = {
        .name = "drbd",
        .words = words,
        .word_count = COUNT(words),
        .same_instance = resource_always_same,
        .same_server = same_server,
        .is_replicated = true,
        .ignores_addresses = true,
};
