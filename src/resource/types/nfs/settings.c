/* The settings and the descriptor of the resource type `nfs`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource/nfs.h"
#include "config/resource_section.h"

#include <string.h>

static const char *const nfs_squashes[] = {"root", "all", "none", NULL};

static const struct word words[] = {
        {"nfs", "export", &type_exports, .list = true, .required = true,
         .offset = RESOURCE_FIELD(nfs.exports), .most = 512, .help = "directories that clients may mount"},
        {"nfs", "clients", &type_clients, .list = true, .offset = RESOURCE_FIELD(nfs.clients), .most = 64,
         .fallback = "", .at_first = "",
         .help = "addresses and networks that may mount the exports; default: all"},
        {"nfs", "nfsv3", &type_bool, .offset = RESOURCE_FIELD(nfs.nfsv3), .fallback = "no", .at_first = "",
         .help = "whether clients may also use NFS version 3"},
        {"nfs", "read-only", &type_bool, .offset = RESOURCE_FIELD(nfs.read_only), .fallback = "no",
         .at_first = "", .help = "whether the exports are read-only"},
        {"nfs", "squash", &type_choice, .choices = nfs_squashes, .offset = RESOURCE_FIELD(nfs.squash),
         .fallback = "root", .at_first = "", .help = "client users that are mapped to the user nobody"},
        {"nfs", "address", &type_ip, .offset = RESOURCE_FIELD(nfs.ip), .fallback = "", .at_first = "",
         .help = "address to listen on; default: all"},
        {"nfs", "port", &type_port, .offset = RESOURCE_FIELD(nfs.port), .fallback = "2049", .at_first = "",
         .help = "TCP port to listen on"},
        {"nfs", "state", &type_path, .offset = RESOURCE_FIELD(nfs.state_directory), .most = 256,
         .fallback = "", .at_first = "",
         .help = "directory for client recovery state; default: .nfs-NAME on the first file system"},
        {"nfs", "lease", &type_span, .offset = RESOURCE_FIELD(nfs.client_lease), .least = 5 * SECOND,
         .most = HOUR, .fallback = "30s", .at_first = "",
         .help = "time for which an unresponsive client keeps its locks"},
        DURATION_WORD("nfs", "monitor-interval", status_interval, DAY, "10s",
                      "interval between health checks"),
        DURATION_WORD("nfs", "monitor-timeout", status_timeout, HOUR, "20s", "timeout for one health check"),
        DURATION_WORD("nfs", "start-timeout", start_timeout, HOUR, "1m", "timeout for starting"),
        DURATION_WORD("nfs", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping"),
};

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_nfs_resource *x = &a->nfs, *y = &b->nfs;

        return resource_lists_equal(x->exports, y->exports) && resource_lists_equal(x->clients, y->clients) &&
               ip_equal(&x->ip, &y->ip) && x->port == y->port &&
               strcmp(x->state_directory, y->state_directory) == 0 && x->squash == y->squash &&
               x->read_only == y->read_only && x->nfsv3 == y->nfsv3 &&
               x->client_lease.us == y->client_lease.us;
}

const struct resource_type resource_type_nfs = {
        .name = "nfs",
        .words = words,
        .word_count = COUNT(words),
        .list_offsets = {RESOURCE_FIELD(nfs.exports), RESOURCE_FIELD(nfs.clients)},
        .ip_offset = RESOURCE_FIELD(nfs.ip),
        .validate_all = judge_nfs,
        .same_instance = same_instance,
        .has_cgroup = true,
        .is_separable = true,
        .probed_on_standby = true,
};
