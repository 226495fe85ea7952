/* The settings and the descriptor of the resource type `nfs`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource/nfs.h"
#include "config/resource_section.h"

#include <string.h>

static const char *const schema_nfs_squash_modes[] = {"root", "all", "none", nullptr};

static const struct config_setting settings_table[] = {
        {"nfs", "export", &value_type_exports, .is_list = true, .required = true,
         .offset = RESOURCE_FIELD(nfs.exports), .max = 512, .help = "directories that clients may mount"},
        {"nfs", "clients", &value_type_clients, .is_list = true, .offset = RESOURCE_FIELD(nfs.clients),
         .max = 64, .default_value = "", .original_default = "",
         .help = "addresses and networks that may mount the exports; default: all"},
        {"nfs", "nfsv3", &value_type_bool, .offset = RESOURCE_FIELD(nfs.nfsv3), .default_value = "no",
         .original_default = "", .help = "whether clients may also use NFS version 3"},
        {"nfs", "read-only", &value_type_bool, .offset = RESOURCE_FIELD(nfs.read_only), .default_value = "no",
         .original_default = "", .help = "whether the exports are read-only"},
        {"nfs", "squash", &value_type_choice, .choices = schema_nfs_squash_modes,
         .offset = RESOURCE_FIELD(nfs.squash), .default_value = "root", .original_default = "",
         .help = "client users that are mapped to the user nobody"},
        {"nfs", "address", &value_type_ip, .offset = RESOURCE_FIELD(nfs.ip), .default_value = "",
         .original_default = "", .help = "address to listen on; default: all"},
        {"nfs", "port", &value_type_port, .offset = RESOURCE_FIELD(nfs.port), .default_value = "2049",
         .original_default = "", .help = "TCP port to listen on"},
        {"nfs", "state", &value_type_path, .offset = RESOURCE_FIELD(nfs.state_directory), .max = 256,
         .default_value = "", .original_default = "",
         .help = "directory for client recovery state; default: .nfs-NAME on the first file system"},
        {"nfs", "lease", &value_type_span, .offset = RESOURCE_FIELD(nfs.client_lease), .min = 5 * SECOND,
         .max = HOUR, .default_value = "30s", .original_default = "",
         .help = "time for which an unresponsive client keeps its locks"},
        DURATION_SETTING("nfs", "monitor-interval", status_interval, DAY, "10s",
                         "interval between health checks"),
        DURATION_SETTING("nfs", "monitor-timeout", status_timeout, HOUR, "20s",
                         "timeout for one health check"),
        DURATION_SETTING("nfs", "start-timeout", start_timeout, HOUR, "1m", "timeout for starting"),
        DURATION_SETTING("nfs", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping"),
};

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_nfs_resource *x = &a->nfs, *y = &b->nfs;

        return ip_equal(&x->ip, &y->ip) && x->port == y->port &&
               strcmp(x->state_directory, y->state_directory) == 0 && x->nfsv3 == y->nfsv3 &&
               x->client_lease.us == y->client_lease.us;
}

const struct resource_type resource_type_nfs = {
        .name = "nfs",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {RESOURCE_FIELD(nfs.exports), RESOURCE_FIELD(nfs.clients)},
        .ip_offset = RESOURCE_FIELD(nfs.ip),
        .validate_all = config_validate_nfs,
        .same_instance = same_instance,
        .has_cgroup = true,
        .is_separable = true,
        .probed_on_standby = true,
};
