/* Parses, prints and compares the agent and parameters of OCF resources, and lists the agents that are known
 * to own data. */
#include "config/resource/ocf.h"

#include "base/text.h"
#include "config/output/secret.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PARAMETERS_MAX 256 /* The largest agent has about fifty. */

/* The name must be valid as part of an environment variable's name, because agents are usually shell scripts
 * that receive their parameters in the environment. */
bool parameter_is_name(const char *word)
{
        size_t n = 0;

        while (isalnum((unsigned char)word[n]) || word[n] == '_')
                n++;
        return n > 0 && word[n] == '\0';
}

/* The agent's name. */

static bool is_file_name(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (!isalnum((unsigned char)text[i]) && (i == 0 || !strchr("._-+", text[i])))
                        return false;
        return n > 0;
}

static int agent_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        /* Pacemaker's tools write the prefix "ocf:". */
        const char *name = strncmp(text, "ocf:", 4) == 0 ? text + 4 : text;
        size_t provider = strcspn(name, ":");

        if (name[provider] == '\0' && is_file_name(name, provider)) {
                snprintf(why, size, "has no provider; write PROVIDER:TYPE, for example heartbeat:%.64s",
                         name);
                return -EINVAL;
        }
        if (!is_file_name(name, provider) ||
            !is_file_name(name + provider + 1, strlen(name + provider + 1))) {
                snprintf(why, size,
                         "is not a valid OCF agent name; write PROVIDER:TYPE, for example heartbeat:IPaddr2");
                return -EINVAL;
        }
        if (!text_copy(FIELD(char, w, to), (size_t)w->most, name)) {
                snprintf(why, size, "is too long; the maximum is %lld characters", (long long)w->most - 1);
                return -EINVAL;
        }
        return 0;
}

static void agent_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (FIELD(char, w, from)[0])
                texts_add(to, "%s", FIELD(char, w, from));
}

const struct value_type type_ocf_agent = {"an OCF agent name", agent_set, agent_put};

/* The agent's parameters. */

static size_t count_of(const struct config_resource *r)
{
        size_t n = 0;

        while (r->ocf.parameters && r->ocf.parameters[n])
                n++;
        return n;
}

void parameter_take(struct tree *t, const struct entry *e, struct config_resource *r)
{
        size_t n = count_of(r);

        if (e->value_count != 1) {
                tree_mistake(
                        t, e->place, "%s requires exactly one value, but has %zu values%s", e->word,
                        e->value_count,
                        e->value_count
                                ? "; to pass a list to the agent, write the list as one quoted string, as "
                                  "in \"a b\""
                                : "");
                return;
        }
        if (n == PARAMETERS_MAX) {
                tree_mistake(t, e->place, "too many agent parameters; the maximum is %d", PARAMETERS_MAX);
                return;
        }
        r->ocf.parameters = memory_grow(r->ocf.parameters, n + 2, sizeof(*r->ocf.parameters));
        r->ocf.parameter_place = memory_grow(r->ocf.parameter_place, n + 1, sizeof(*r->ocf.parameter_place));
        r->ocf.parameters[n + 1] = NULL;
        char *text = NULL;
        if (asprintf(&text, "%s=%s", e->word, e->value[0].text) == -1)
                abort();
        /* Keep the parameters sorted by name. Their order in the file has no meaning, so it must not affect
         * the comparison of two files. */
        for (; n > 0 && strcmp(r->ocf.parameters[n - 1], text) > 0; n--) {
                r->ocf.parameters[n] = r->ocf.parameters[n - 1];
                r->ocf.parameter_place[n] = r->ocf.parameter_place[n - 1];
        }
        r->ocf.parameters[n] = text;
        r->ocf.parameter_place[n] = e->place;
}

void parameters_print(const struct config_resource *r, const char *indent, FILE *to)
{
        for (size_t i = 0; i < count_of(r); i++) {
                const char *text = r->ocf.parameters[i], *value = strchr(text, '=') + 1;
                fprintf(to, "%s%.*s = ", indent, (int)(value - text - 1), text);
                quoted_print(value, to);
                fputc('\n', to);
        }
}

/* Returns the value of the parameter that the NAME=VALUE string `like` names, or NULL. */
static const char *find(const struct config_resource *r, const char *like)
{
        size_t n = strcspn(like, "=") + 1;

        for (size_t i = 0; i < count_of(r); i++)
                if (strncmp(r->ocf.parameters[i], like, n) == 0)
                        return r->ocf.parameters[i] + n;
        return NULL;
}

static void tell(const char *text, const char *old, const char *fresh, const char *who, FILE *to)
{
        int n = (int)strcspn(text, "=");
        char *name = strndup(text, (size_t)n);

        if (!name)
                abort();
        char *before = secret_parameter(name, old ? old : ""),
             *after = secret_parameter(name, fresh ? fresh : "");
        if (strcmp(before, after) == 0) {
                fprintf(to, "%s: %s: changed\n", who, name);
        } else {
                fprintf(to, "%s: %s ", who, name);
                quoted_print(before, to);
                fputs(" -> ", to);
                quoted_print(after, to);
                fputc('\n', to);
        }
        free(before);
        free(after);
        free(name);
}

int parameters_compare(const struct config_resource *a, const struct config_resource *b, const char *who,
                       FILE *to)
{
        int count = 0;

        for (size_t i = 0; i < count_of(a); i++) {
                const char *old = strchr(a->ocf.parameters[i], '=') + 1,
                           *fresh = find(b, a->ocf.parameters[i]);
                if (fresh && strcmp(old, fresh) == 0)
                        continue;
                count++;
                if (to)
                        tell(a->ocf.parameters[i], old, fresh, who, to);
        }
        for (size_t i = 0; i < count_of(b); i++) {
                if (find(a, b->ocf.parameters[i]))
                        continue;
                count++;
                if (to)
                        tell(b->ocf.parameters[i], NULL, strchr(b->ocf.parameters[i], '=') + 1, who, to);
        }
        return count;
}

/* Agents that own data. */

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
static const char *const shared_types[] = {"nfs",       "nfs4", "cifs",  "smb3",   "smbfs", "ceph",
                                           "glusterfs", "gfs2", "ocfs2", "lustre", "tmpfs"};

static bool is_one_of(const char *agent, const char *const *list, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (strcmp(agent, list[i]) == 0)
                        return true;
        return false;
}

bool ocf_owns_data(const struct config_resource *r)
{
        const char *type = find(r, "fstype=");

        if (r->ocf.promotable || r->ocf.live_migration)
                /* Only one node at a time may have the promoted instance, or run the migratable resource. */
                return true;
        for (size_t i = 0;
             type && strcmp(r->ocf.agent, "heartbeat:Filesystem") == 0 && i < COUNT(shared_types); i++)
                if (strcmp(type, shared_types[i]) == 0)
                        return false;
        return is_one_of(r->ocf.agent, disk_agents, COUNT(disk_agents)) ||
               is_one_of(r->ocf.agent, data_agents, COUNT(data_agents));
}

/* Every file system of the group must use SCSI reservations, and no OCF agent may manage a disk or be
 * promotable. Databases in the group are assumed to keep their data on those file systems.
 *
 * The cluster must also be unable to split. If both sides of a partition continued, they would keep taking
 * the disks from each other, and clients would get I/O errors from the side that has just lost them. */
bool config_disks_shut_out(const struct config *c, const struct config_group *g)
{
        if (config_may_split(c))
                return false;
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if ((r->kind == RESOURCE_FILESYSTEM && r->filesystem.guard != DISK_GUARD_RESERVATION) ||
                    config_as_ocf(r)->promotable ||
                    (r->kind == RESOURCE_OCF && is_one_of(r->ocf.agent, disk_agents, COUNT(disk_agents))))
                        return false;
        }
        return config_filesystem(g) != NULL;
}

const struct config_resource *ocf_data_of(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_FILESYSTEM ||
                    (g->resource[i].kind == RESOURCE_OCF && ocf_owns_data(&g->resource[i])))
                        return &g->resource[i];
        return NULL;
}
