/* Builds the parameters with which haven-core calls haven-nfs. */
#include "resource/types/nfs/nfs.h"

#include "base/net/ip.h"
#include "base/text.h"

#include <errno.h>

#define HOSTNAME_SIZE 64 /* The maximum size of a host name, including the NUL. */

/* Adds the parameter `state`, the directory in which the NFS server records its clients for lock recovery. By
 * default it lies on the group's file system, next to the exported files. */
static void add_state_directory_parameter(struct variable_list *list, const struct config_group *g,
                                          const struct config_resource *c)
{
        const struct config_resource *disk = g ? config_first_filesystem(g) : nullptr;

        if (c->nfs.state_directory[0])
                variable_list_add(list, "state=%s", c->nfs.state_directory);
        else
                variable_list_add(list, "state=%s/.nfs-%s", disk ? disk->name : c->nfs.exports[0], c->name);
}

/* Adds a parameter that lists the mount points or the virtual IPs of the group, one per line. */
static void add_resources_parameter(struct variable_list *list, const char *name,
                                    const struct config_group *g, enum resource_type_id kind)
{
        const char *separator = "";
        char address[IP_TEXT_SIZE];

        variable_list_add(list, "%s=", name);
        for (size_t i = 0; g && i < g->resource_count; i++) {
                const struct config_resource *c = &g->resource[i];
                if (c->kind != kind)
                        continue;
                variable_list_extend(list, separator,
                                     kind == RESOURCE_ADDRESS ? ip_format(&c->address.ip, address) : c->name);
                separator = "\n";
        }
}

char **nfs_build_environment(const struct program_resource *p, const struct agent_call *call)
{
        static const char *const squash[] = {[NFS_SQUASH_ROOT] = "Root_Squash",
                                             [NFS_SQUASH_ALL] = "All_Squash",
                                             [NFS_SQUASH_NONE] = "No_Root_Squash"};
        const struct config_resource *c = &p->r.config;
        const struct config_group *g = resource_find_group(&p->r);
        struct variable_list list = {0};
        char record[PATH_MAX], address[IP_TEXT_SIZE] = "", host[HOSTNAME_SIZE];

        /* The server name must be the same on all nodes, and differ from that of any other NFS server. */
        text_format(host, sizeof(host), "%08x-%s-%s", text_hash(p->r.context->setup.config->cluster), c->name,
                    p->r.group);
        variable_list_add_lines(&list, "exports", c->nfs.exports);
        variable_list_add_lines(&list, "clients", c->nfs.clients);
        variable_list_add(&list, "record=%s", resource_state_path(&p->r, "nfs", record));
        variable_list_add(&list, "name=%s", host);
        variable_list_add(&list, "address=%s", c->nfs.ip.family ? ip_format(&c->nfs.ip, address) : "");
        variable_list_add(&list, "port=%d", c->nfs.port);
        variable_list_add(&list, "squash=%s", squash[c->nfs.squash]);
        variable_list_add(&list, "read_only=%d", c->nfs.read_only);
        variable_list_add(&list, "lease=%lld", (long long)(span_to_ms(c->nfs.client_lease) / 1000));
        add_state_directory_parameter(&list, g, c);
        add_resources_parameter(&list, "filesystems", g, RESOURCE_FILESYSTEM);
        variable_list_add(&list, "nfsv3=%d", c->nfs.nfsv3);
        add_resources_parameter(&list, "virtual_ips", g, RESOURCE_ADDRESS);
        return agent_build_helper_environment(call, "haven:nfs", &list);
}

int nfs_update_exports(struct resource *r, const struct config_resource *config)
{
        char **exports = resource_strv_copy(config->nfs.exports);
        char **clients = resource_strv_copy(config->nfs.clients);
        bool is_copied = exports && clients;

        argv_free(is_copied ? r->config.nfs.exports : exports);
        argv_free(is_copied ? r->config.nfs.clients : clients);
        if (!is_copied)
                return -ENOMEM;
        r->config.nfs = config->nfs;
        r->config.nfs.exports = exports;
        r->config.nfs.clients = clients;
        if (r->state == RESOURCE_STARTED)
                program_run_health_check_now(r);
        return 0;
}
