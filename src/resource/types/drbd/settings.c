/* The settings and the descriptor of the resource type `drbd`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"

#include <string.h>

static const struct config_setting settings_table[] = {
        {"drbd", "disk", &value_type_path, .required = true, .offset = RESOURCE_FIELD(drbd.disk), .max = 256,
         .help = "the backing partition or volume, which is the same on every node"},
        {"drbd", "device", &value_type_path, .offset = RESOURCE_FIELD(drbd.device), .max = 256,
         .default_value = "/dev/drbd0", .original_default = "",
         .help = "DRBD device that file systems and applications use"},
        {"drbd", "port", &value_type_int, .offset = RESOURCE_FIELD(drbd.port), .min = 1, .max = 65535,
         .default_value = "7789", .original_default = "", .help = "TCP port for replication"},
        {"drbd", "link", &value_type_int, .offset = RESOURCE_FIELD(drbd.link), .min = 1, .max = LINKS_MAX,
         .default_value = "1", .original_default = "",
         .help = "which entry of each node's address list is used for replication"},
        {"drbd", "keep", &value_type_bool, .offset = RESOURCE_FIELD(drbd.keep), .default_value = "yes",
         .original_default = "", .help = "whether to snapshot diverged data before it is overwritten"},
        DURATION_SETTING("drbd", "start-timeout", start_timeout, HOUR, "1m", "timeout for becoming writable"),
        DURATION_SETTING("drbd", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping"),
};

static bool same_server(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_drbd_resource *x = &a->drbd, *y = &b->drbd;

        return strcmp(x->device, y->device) == 0 && strcmp(x->disk, y->disk) == 0 && x->port == y->port &&
               x->link == y->link;
}

const struct resource_type resource_type_drbd = {
        .name = "drbd",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .same_instance = resource_always_same_instance,
        .same_server = same_server,
        .is_replicated = true,
        .ignores_addresses = true,
};
