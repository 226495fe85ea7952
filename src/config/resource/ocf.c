/* Parses, prints and compares the agent and parameters of OCF resources, and lists the agents that are known
 * to own data. */
#include "config/resource/ocf.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/output/secret.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define PARAMETERS_MAX 256 /* The OCF agent with the most parameters has about fifty. */

/* The name must be valid as part of an environment variable's name, because agents are usually shell scripts
 * that receive their parameters in the environment. */
bool config_ocf_is_parameter_name(const char *word)
{
        size_t n = 0;

        while (isalnum((unsigned char)word[n]) || word[n] == '_')
                n++;
        return n > 0 && word[n] == '\0';
}

/* Parsing and printing the name of the OCF agent. */

static bool is_file_name(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (!isalnum((unsigned char)text[i]) && (i == 0 || !strchr("._-+", text[i])))
                        return false;
        return n > 0;
}

static int parse_agent(const struct config_setting *setting, const struct setting_target *to,
                       const char *text, char *why, size_t size)
{
        /* Pacemaker's tools write the prefix "ocf:". */
        const char *name = text_starts_with(text, "ocf:") ? text + 4 : text;
        size_t provider = strcspn(name, ":");

        if (name[provider] == '\0' && is_file_name(name, provider))
                return value_reject(
                        why, size, "has no provider; write PROVIDER:TYPE, for example heartbeat:%.64s", name);
        if (!is_file_name(name, provider) || !is_file_name(name + provider + 1, strlen(name + provider + 1)))
                return value_reject(
                        why, size,
                        "is not a valid OCF agent name; write PROVIDER:TYPE, for example heartbeat:IPaddr2");
        if (!text_copy(SETTING_FIELD(char, setting, to), (size_t)setting->max, name))
                return value_reject(why, size, "is too long; the maximum is %lld characters",
                                    (long long)setting->max - 1);
        return 0;
}

static void format_agent(const struct config_setting *setting, const struct setting_target *from,
                         struct value_strings *to)
{
        if (SETTING_FIELD(char, setting, from)[0])
                value_strings_add(to, "%s", SETTING_FIELD(char, setting, from));
}

const struct value_type value_type_ocf_agent = {"an OCF agent name", parse_agent, format_agent};

/* Storing, printing and comparing the parameters of the OCF agent. */

static size_t count_parameters(const struct config_resource *r)
{
        size_t n = 0;

        while (r->ocf.parameters && r->ocf.parameters[n])
                n++;
        return n;
}

void config_ocf_add_parameter(struct config_tree *t, const struct config_entry *e, struct config_resource *r)
{
        size_t n = count_parameters(r);

        if (e->value_count != 1) {
                config_error(
                        t, e->place, "%s requires exactly one value, but has %zu values%s", e->keyword,
                        e->value_count,
                        e->value_count
                                ? "; to pass a list to the agent, write the list as one quoted string, as "
                                  "in \"a b\""
                                : "");
                return;
        }
        if (n == PARAMETERS_MAX) {
                config_error(t, e->place, "too many agent parameters; the maximum is %d", PARAMETERS_MAX);
                return;
        }
        r->ocf.parameters = config_xreallocarray(r->ocf.parameters, n + 2, sizeof(*r->ocf.parameters));
        r->ocf.parameter_place =
                config_xreallocarray(r->ocf.parameter_place, n + 1, sizeof(*r->ocf.parameter_place));
        r->ocf.parameters[n + 1] = nullptr;
        char *text = config_xasprintf("%s=%s", e->keyword, e->value[0].text);
        /* Keep the parameters sorted by name. Their order in the file has no meaning, so it must not affect
         * the comparison of two files. */
        for (; n > 0 && strcmp(r->ocf.parameters[n - 1], text) > 0; n--) {
                r->ocf.parameters[n] = r->ocf.parameters[n - 1];
                r->ocf.parameter_place[n] = r->ocf.parameter_place[n - 1];
        }
        r->ocf.parameters[n] = text;
        r->ocf.parameter_place[n] = e->place;
}

void config_ocf_print_parameters(const struct config_resource *r, const char *indent, FILE *to)
{
        for (size_t i = 0; i < count_parameters(r); i++) {
                const char *text = r->ocf.parameters[i], *value = strchr(text, '=') + 1;
                fprintf(to, "%s%.*s = ", indent, (int)(value - text - 1), text);
                config_print_quoted(value, to);
                fputc('\n', to);
        }
}

const char *config_ocf_find_parameter(const struct config_resource *r, const char *like)
{
        size_t n = strcspn(like, "=") + 1;

        for (size_t i = 0; i < count_parameters(r); i++)
                if (strncmp(r->ocf.parameters[i], like, n) == 0)
                        return r->ocf.parameters[i] + n;
        return nullptr;
}

static void print_parameter_change(const char *text, const char *old, const char *fresh, const char *who,
                                   FILE *to)
{
        auto_free char *name = config_xasprintf("%.*s", (int)strcspn(text, "="), text);
        auto_free char *before = secret_mask_parameter(name, old ? old : ""),
                       *after = secret_mask_parameter(name, fresh ? fresh : "");
        if (strcmp(before, after) == 0) {
                fprintf(to, "%s: %s: changed\n", who, name);
        } else {
                fprintf(to, "%s: %s ", who, name);
                config_print_quoted(before, to);
                fputs(" -> ", to);
                config_print_quoted(after, to);
                fputc('\n', to);
        }
}

int config_ocf_diff_parameters(const struct config_resource *a, const struct config_resource *b,
                               const char *who, FILE *to)
{
        int count = 0;

        for (size_t i = 0; i < count_parameters(a); i++) {
                const char *old = strchr(a->ocf.parameters[i], '=') + 1,
                           *fresh = config_ocf_find_parameter(b, a->ocf.parameters[i]);
                if (fresh && strcmp(old, fresh) == 0)
                        continue;
                count++;
                if (to)
                        print_parameter_change(a->ocf.parameters[i], old, fresh, who, to);
        }
        for (size_t i = 0; i < count_parameters(b); i++) {
                if (config_ocf_find_parameter(a, b->ocf.parameters[i]))
                        continue;
                count++;
                if (to)
                        print_parameter_change(b->ocf.parameters[i], nullptr,
                                               strchr(b->ocf.parameters[i], '=') + 1, who, to);
        }
        return count;
}

/* OCF agents that manage data which only one node at a time may write. */

/* The agents in these two lists manage data that only one node at a time may write, so their group defaults
 * to exclusive = data. A group with only other agents defaults to exclusive = address. The user can override
 * either default with the group's `exclusive` setting. */
static const char *const disk_agents[] = {"heartbeat:Filesystem",
                                          "heartbeat:LVM",
                                          "heartbeat:LVM-activate",
                                          "heartbeat:Raid1",
                                          "heartbeat:mdraid",
                                          "heartbeat:ManageRAID",
                                          "heartbeat:ServeRAID",
                                          "heartbeat:ZFS",
                                          "heartbeat:crypt",
                                          "heartbeat:vdo-vol",
                                          "heartbeat:sfex",
                                          "heartbeat:gcp-pd-move",
                                          "heartbeat:openstack-cinder-volume",
                                          "heartbeat:iSCSILogicalUnit",
                                          "heartbeat:nvmet-namespace",
                                          "linbit:drbd"};
static const char *const data_agents[] = {
        /* Databases. */
        "heartbeat:pgsql", "heartbeat:pgsqlms", "heartbeat:mysql", "heartbeat:mariadb", "heartbeat:oracle",
        "heartbeat:db2", "heartbeat:sybaseASE", "heartbeat:SAPDatabase", "heartbeat:redis", "heartbeat:slapd",
        "heartbeat:eDir88", "heartbeat:ids", "heartbeat:minio", "heartbeat:rabbitmq-cluster",
        "heartbeat:nfsserver",
        /* Virtual machines and containers with a disk. */
        "heartbeat:VirtualDomain", "heartbeat:Xen", "heartbeat:lxc", "heartbeat:ManageVE",
        "heartbeat:vmware"};

/* File system types that several nodes may mount at once. */
static const char *const shared_filesystem_types[] = {"nfs",       "nfs4", "cifs",  "smb3",   "smbfs", "ceph",
                                                      "glusterfs", "gfs2", "ocfs2", "lustre", "tmpfs"};

bool config_ocf_is_address(const struct config_resource *r)
{
        static const char *const agents[] = {"heartbeat:IPaddr",
                                             "heartbeat:IPaddr2",
                                             "heartbeat:IPv6addr",
                                             "heartbeat:VIPArip",
                                             "heartbeat:aliyun-vpc-move-ip",
                                             "heartbeat:aws-vpc-move-ip",
                                             "heartbeat:awseip",
                                             "heartbeat:awsvip",
                                             "heartbeat:azure-lb",
                                             "heartbeat:gcp-ilb",
                                             "heartbeat:gcp-vpc-move-ip",
                                             "heartbeat:gcp-vpc-move-route",
                                             "heartbeat:gcp-vpc-move-vip",
                                             "heartbeat:ocivip",
                                             "heartbeat:openstack-floating-ip",
                                             "heartbeat:openstack-virtual-ip"};

        return r->kind == RESOURCE_OCF && !r->ocf.promotable &&
               text_index(r->ocf.agent, agents, ARRAY_SIZE(agents)) >= 0;
}

bool config_ocf_manages_disk(const char *agent)
{
        return text_index(agent, disk_agents, ARRAY_SIZE(disk_agents)) >= 0;
}

bool config_ocf_is_data_server(const char *agent)
{
        return text_index(agent, data_agents, ARRAY_SIZE(data_agents)) >= 0 &&
               strcmp(agent, "heartbeat:nfsserver") != 0;
}

bool config_ocf_protects_data(const char *agent)
{
        static const char *const guards[] = {"heartbeat:sg_persist", "heartbeat:mpathpersist",
                                             "heartbeat:portblock", "heartbeat:lvmlockd",
                                             "pacemaker:controld"};

        return config_ocf_manages_disk(agent) ||
               text_index(agent, data_agents, ARRAY_SIZE(data_agents)) >= 0 ||
               text_index(agent, guards, ARRAY_SIZE(guards)) >= 0;
}

bool config_ocf_has_exclusive_data(const struct config_resource *r)
{
        const char *type = config_ocf_find_parameter(r, "fstype=");

        if (r->ocf.promotable || r->ocf.live_migration)
                /* Only one node at a time may have the promoted instance, or run the migratable resource. */
                return true;
        if (type && strcmp(r->ocf.agent, "heartbeat:Filesystem") == 0 &&
            text_index(type, shared_filesystem_types, ARRAY_SIZE(shared_filesystem_types)) >= 0)
                return false;
        return config_ocf_manages_disk(r->ocf.agent) ||
               text_index(r->ocf.agent, data_agents, ARRAY_SIZE(data_agents)) >= 0;
}

/* Every file system of the group must use SCSI reservations, and no OCF agent may manage a disk or be
 * promotable. Databases in the group are assumed to keep their data on those file systems.
 *
 * The cluster must also be safe from split brain. If both sides of a partition continued, they would keep
 * taking the disks from each other, and clients would get I/O errors from the side that has just lost
 * them. */
bool config_disks_fence_old_owner(const struct config *c, const struct config_group *g)
{
        if (config_risks_split_brain(c))
                return false;
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if ((r->kind == RESOURCE_FILESYSTEM && r->filesystem.guard != DISK_GUARD_RESERVATION) ||
                    config_as_ocf(r)->promotable ||
                    (r->kind == RESOURCE_OCF && config_ocf_manages_disk(r->ocf.agent)))
                        return false;
        }
        return config_first_filesystem(g) != nullptr;
}

const struct config_resource *config_find_exclusive_data_resource(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_FILESYSTEM ||
                    (g->resource[i].kind == RESOURCE_OCF && config_ocf_has_exclusive_data(&g->resource[i])))
                        return &g->resource[i];
        return nullptr;
}
