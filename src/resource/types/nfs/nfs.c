/* Builds the parameters with which haven-core calls haven-nfs. */
#include "resource/types/nfs/nfs.h"

#include "base/net/ip.h"
#include "base/text.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PARAMETERS_MAX 13
#define HOSTNAME_SIZE  64 /* The maximum size of a host name, including the NUL. */

struct parameter_list {
        size_t count;
        char *text[PARAMETERS_MAX + 1]; /* NULL-terminated. */
        bool failed;
};

static void __attribute__((format(printf, 2, 3)))
add_parameter(struct parameter_list *p, const char *format, ...)
{
        va_list args;

        assert(p->count < PARAMETERS_MAX);
        va_start(args, format);
        if (vasprintf(&p->text[p->count], format, args) == -1)
                p->failed = true;
        else
                p->count++;
        va_end(args);
}

/* Adds the parameter `name`, whose value consists of `lines` separated by newlines. */
static void add_multiline_parameter(struct parameter_list *p, const char *name, char *const *lines)
{
        size_t size = strlen(name) + 2, used;

        for (char *const *l = lines; l && *l; l++)
                size += strlen(*l) + 1;
        char *text = malloc(size);
        if (!text) {
                p->failed = true;
                return;
        }
        used = text_format(text, size, "%s=", name);
        for (char *const *l = lines; l && *l; l++)
                used += text_format(text + used, size - used, "%s%s", l == lines ? "" : "\n", *l);
        p->text[p->count++] = text;
}

/* Adds the parameter `state`, the directory in which the NFS server records its clients for lock recovery. By
 * default it lies on the group's file system, next to the exported files. */
static void add_state_directory_parameter(struct parameter_list *p, const struct program_resource *of)
{
        const struct config *c = of->r.context->setup.config;
        int g = config_find_group(c, of->r.group);
        const struct config_resource *disk = g >= 0 ? config_first_filesystem(&c->group[g]) : NULL;

        if (of->r.config.nfs.state_directory[0])
                add_parameter(p, "state=%s", of->r.config.nfs.state_directory);
        else
                add_parameter(p, "state=%s/.nfs-%s", disk ? disk->name : of->r.config.nfs.exports[0],
                              of->r.config.name);
}

static void add_filesystems_parameter(struct parameter_list *p, const struct program_resource *of)
{
        const struct config *c = of->r.context->setup.config;
        int g = config_find_group(c, of->r.group);
        char *point[RESOURCES_MAX + 1] = {NULL};
        size_t n = 0;

        for (size_t i = 0; g >= 0 && i < c->group[g].resource_count && n < RESOURCES_MAX; i++)
                if (c->group[g].resource[i].kind == RESOURCE_FILESYSTEM)
                        point[n++] = (char *)c->group[g].resource[i].name;
        add_multiline_parameter(p, "filesystems", point);
}

static void add_virtual_ips_parameter(struct parameter_list *p, const struct program_resource *of)
{
        const struct config *c = of->r.context->setup.config;
        int g = config_find_group(c, of->r.group);
        char text[RESOURCES_MAX][IP_TEXT_SIZE], *address[RESOURCES_MAX + 1] = {NULL};
        size_t n = 0;

        for (size_t i = 0; g >= 0 && i < c->group[g].resource_count && n < RESOURCES_MAX; i++)
                if (c->group[g].resource[i].kind == RESOURCE_ADDRESS) {
                        ip_format(&c->group[g].resource[i].address.ip, text[n]);
                        address[n] = text[n];
                        n++;
                }
        add_multiline_parameter(p, "virtual_ips", address);
}

static void add_all_parameters(struct parameter_list *p, const struct program_resource *of)
{
        static const char *const squash[] = {[NFS_SQUASH_ROOT] = "Root_Squash",
                                             [NFS_SQUASH_ALL] = "All_Squash",
                                             [NFS_SQUASH_NONE] = "No_Root_Squash"};
        const struct config_resource *c = &of->r.config;
        char record[PROGRAM_PATH_SIZE], address[IP_TEXT_SIZE] = "", host[HOSTNAME_SIZE];

        program_state_file_path(of, "nfs", record);
        /* The server name must be the same on all nodes, and differ from that of any other NFS server. */
        text_format(host, sizeof(host), "%08x-%s-%s", text_hash(of->r.context->setup.config->cluster),
                    c->name, of->r.group);
        add_multiline_parameter(p, "exports", c->nfs.exports);
        add_multiline_parameter(p, "clients", c->nfs.clients);
        add_parameter(p, "record=%s", record);
        add_parameter(p, "name=%s", host);
        add_parameter(p, "address=%s", c->nfs.ip.family ? ip_format(&c->nfs.ip, address) : "");
        add_parameter(p, "port=%d", c->nfs.port);
        add_parameter(p, "squash=%s", squash[c->nfs.squash]);
        add_parameter(p, "read_only=%d", c->nfs.read_only);
        add_parameter(p, "lease=%lld", (long long)(span_to_ms(c->nfs.client_lease) / 1000));
        add_state_directory_parameter(p, of);
        add_filesystems_parameter(p, of);
        add_parameter(p, "nfsv3=%d", c->nfs.nfsv3);
        add_virtual_ips_parameter(p, of);
}

char **nfs_build_environment(const struct program_resource *p, const struct agent_call *call)
{
        struct parameter_list own = {0};
        struct config_resource as_agent = p->r.config;
        struct agent_call own_call = *call;

        add_all_parameters(&own, p);
        as_agent.kind = RESOURCE_OCF;
        as_agent.ocf = (struct config_ocf_resource){.agent = "haven:nfs", .parameters = own.text};
        own_call.resource = &as_agent;
        char **environment = own.failed ? NULL : agent_build_environment(&own_call);
        for (size_t i = 0; i < own.count; i++)
                free(own.text[i]);
        return environment;
}
