/* Connects the cluster state machine to the databases of groups with replicated data. The desired replication
 * state is passed to each database before it starts and after every change. The database's reports are passed
 * back to the state machine. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/text.h"
#include "cluster/placement/what_if.h"
#include "config/resource/replicas.h"
#include "config/resource_type.h"
#include "resource/database/persistent_state.h"
#include "resource/types/database/database.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void core_copies_keys(struct core *core, const struct keyring *keys)
{
        key_for_data(keys, core->data_secret);
}

static bool is_of(const struct config_group *g, int node)
{
        return memchr(g->node, node, g->node_count) != NULL;
}

/* Returns whether the local database server should be stopped because the group is stopped (`haven stop`).
 * The primary stops first, and the replicas stop when there is no primary left to replicate from. */
static bool rests(const struct core *core, const struct config_group *g, const struct cluster_copies *wish)
{
        const struct assignment *a = document_group_const(cluster_document(core->brain), g->id);

        return (a ? a->admin == GROUP_DISABLED : g->initial_state == INITIAL_STOPPED) &&
               wish->follow == NODE_NONE && !cluster_holds(core->brain, g->id);
}

static bool has_alternative(const struct core *core, uint8_t group)
{
        struct placement p[CLUSTER_GROUPS_MAX];

        what_if(core->brain, &(struct what_if){.lost = 1ULL << core->self, .group = CLUSTER_GROUPS_MAX}, p,
                NULL);
        return p[group].to != NODE_NONE && p[group].why != PLACEMENT_LEAST_BAD &&
               p[group].why != PLACEMENT_WAITS;
}

static struct copy_placement placement_of(const struct core *core, uint8_t group)
{
        const struct assignment *a =
                document_group_at(cluster_document(core->brain), core->config->group[group].id, group);
        const struct copy_view *view = engine_copy(core->engine, group);
        struct copy_placement p = {0};

        if (a && a->owner == core->self && a->from != NODE_NONE && a->from != core->self &&
            cluster_group_on(core->brain, group, a->from, instant_now()) == GROUP_STARTED &&
            would_switch_over(core->brain, group, a->from))
                p.switchover = a->epoch;
        if (!epoch_none(p.switchover) || (view && view->unresponsive))
                p.alternative = has_alternative(core, group);
        return p;
}

void core_copies_turn(struct core *core)
{
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                if (!core->settings->group[i].copies)
                        continue;
                struct cluster_copies wish = cluster_copies(core->brain, (uint8_t)i);
                struct copy_placement placement = placement_of(core, (uint8_t)i);
                engine_copy_place(core->engine, (int)i, &placement);
                engine_copies(core->engine, (int)i, is_of(g, core->self) ? &wish : NULL,
                              rests(core, g, &wish));
        }
}

void core_copy_said(struct core *core, int group)
{
        static const enum copy_state states[DATA_COPIES] = {
                [DATA_COPY_UNKNOWN] = COPY_UNKNOWN, [DATA_COPY_NONE] = COPY_NONE,
                [DATA_COPY_FOUND] = COPY_FOUND,     [DATA_COPY_MARKED] = COPY_MARKED,
                [DATA_COPY_STALE] = COPY_STALE,
        };
        const struct copy_view *v = engine_copy(core->engine, group);

        if (!v || !v->heard)
                return;
        core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_COPY_STATE,
                                                 .group = (uint8_t)group,
                                                 .copy = states[v->is.data],
                                                 .position = v->is.position,
                                                 .text = v->is.text});
        core_health_room(core, group, v->is.full);
        core_reading_look(core);
        /* Report the state of the replicas whenever the server has an epoch. This includes a server that is
         * not the primary yet but is about to be promoted, because it may first have to learn from the state
         * machine which replicas it need not wait for. */
        if (epoch_none(v->is.epoch) || v->is.answers_unknown)
                return;
        core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_COPIES,
                                                 .group = (uint8_t)group,
                                                 .epoch = v->is.epoch,
                                                 .seen = {.revision = v->revision,
                                                          .waits = v->is.waits,
                                                          .complete = v->is.complete,
                                                          .answers = v->is.answers}});
}

void core_copies_recall(struct core *core)
{
        struct data_settings s = {0};
        char path[PATH_SIZE + 2 * NAME_SIZE + 16], name[DATA_NAME];

        text_copy(s.cluster, sizeof(s.cluster), core->config->cluster);
        text_copy(s.node[0].name, sizeof(s.node[0].name), core->options.node);
        for (size_t i = 0; i < core->config->group_count; i++) {
                struct config_group *g = &core->config->group[i];
                /* A database is always the group's first resource. */
                struct config_resource *r = g->resource;
                if (!config_copy(g) || !config_copy_path(r)[0] || !is_of(g, core->self))
                        continue;
                text_format(path, sizeof(path), "%s/%s.%s/memory", core->data_dir, g->name, r->name);
                if (access(path, F_OK) == 0)
                        /* This node already has a record of the database under its configured name, so the
                         * database was not renamed. */
                        continue;
                text_copy(s.group, sizeof(s.group), g->name);
                text_copy(s.data, sizeof(s.data), config_copy_path(r));
                data_memory_find(&s, core->data_dir, name);
                if (!name[0])
                        continue;
                log_warning(
                        "group %s: %s %s was renamed to %s in %s, but its existing data is stored under the old name, so haven keeps using the old name %s; restore that name in the file",
                        g->name, resource_kind_name(r->kind), name, r->name, core->options.config, name);
                text_copy(r->name, sizeof(r->name), name);
        }
}

char *core_copies_names(const struct core *core)
{
        char *text = NULL;
        size_t size;
        FILE *to = open_memstream(&text, &size);

        if (!to)
                abort();
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct config_resource *r = config_copy(g);
                const struct copy_view *v = engine_copy(core->engine, (int)i);
                if (r && v && v->is.data == DATA_COPY_MARKED)
                        fprintf(to, "%s %s %s %s\n", g->name, resource_kind_name(r->kind), r->name,
                                config_copy_path(r));
        }
        fclose(to);
        return text;
}

/* A database cannot be renamed, because its resource name identifies the data. The name is stored in a marker
 * file next to the data, and in each node's record of the database. Under a new name, every node would treat
 * its copy as data that does not belong to the cluster. */
bool core_copies_keep_names(const char *names, const struct config *fresh, FILE *to)
{
        char *text = strdup(names), *rest = text, *data;
        bool keep = true;

        if (!text)
                abort();
        while ((data = strsep(&rest, "\n")) && *data) {
                const char *group = strsep(&data, " "), *kind = strsep(&data, " "),
                           *name = strsep(&data, " ");
                int same = config_find_group(fresh, group);
                const struct config_resource *r = same < 0 ? NULL : config_copy(&fresh->group[same]);

                if (!r || !data || strcmp(resource_kind_name(r->kind), kind) != 0 ||
                    strcmp(config_copy_path(r), data) != 0 || strcmp(r->name, name) == 0)
                        continue;
                fprintf(to,
                        "group %s: %s %s cannot be renamed to %s, because haven identifies its existing data by the old name; keep the old name\n",
                        group, kind, name, r->name);
                keep = false;
        }
        free(text);
        return keep;
}

/* --- Status output --- */

static const char *role_on(const struct core *core, int group, int node)
{
        static const char *const roles[DATA_ROLES] = {
                [DATA_ROLE_STARTING] = "starting", [DATA_ROLE_FOLLOWER] = "follows",
                [DATA_ROLE_LEADER] = "leads",      [DATA_ROLE_DOWN] = "down",
                [DATA_ROLE_FAILED] = "failed",
        };
        const struct copy_view *own = engine_copy(core->engine, group);
        char text[NOTE_TEXT];

        if (node == core->self)
                return own && own->heard ? roles[own->is.role] : "unknown";
        if (cluster_node(core->brain, (uint8_t)node, instant_now(), text, sizeof(text)) == NODE_OFFLINE)
                return "offline";
        if (cluster_group_on(core->brain, (uint8_t)group, (uint8_t)node, instant_now()) == GROUP_STARTED)
                return "leads";
        switch (cluster_copy_on(core->brain, (uint8_t)group, (uint8_t)node).state) {
        case COPY_UNKNOWN: return "unknown";
        case COPY_NONE: return "none";
        default: return "follows";
        }
}

/* Fills in how far the replica on `node` lags behind the primary; -1 means unknown. If this node is the
 * primary, it knows the lag from the replica's confirmations. Otherwise the lag is the difference between the
 * log positions that the nodes last reported. `most` is the log position of the primary. */
static void view_distance(const struct core *core, int group, int node, uint64_t most, struct view_copy *c)
{
        const struct copy_view *own = engine_copy(core->engine, group);
        bool told = own && own->is.role == DATA_ROLE_LEADER && own->is.told >> node & 1 &&
                    own->is.follower[node].stream != DATA_AWAY;
        /* A MariaDB primary knows what a replica has received, but not how much of it the replica has
         * applied. While such a replica is still applying changes, use the reported log positions instead. */
        bool unapplied = told && own->is.follower[node].behind_seconds > 0 &&
                         config_copy(&core->config->group[group])->kind == RESOURCE_MARIADB;

        c->behind = told && !unapplied            ? (int64_t)own->is.follower[node].behind_bytes
                    : c->position > 0 && most > 0 ? (int64_t)(most > c->position ? most - c->position : 0)
                                                  : -1;
        c->behind_seconds = told ? (int64_t)own->is.follower[node].behind_seconds : -1;
}

/* Returns an upper bound on the age of the data on this node's replica in microseconds, or -1 if it is
 * unknown. The bound grows while haven-data sends no reports. */
static int64_t local_lag_us(const struct config_group *g, const struct copy_view *own, bool synchronous)
{
        if (!own || !own->heard || own->is.role != DATA_ROLE_FOLLOWER)
                return -1;
        span age = span_between(own->heard_at, instant_now());
        if (config_copy(g)->kind == RESOURCE_DRBD) /* DRBD applies each write before it confirms the write. */
                return synchronous ? age.us : -1;
        return own->is.lag == DATA_LAG_UNKNOWN ? -1 : span_add(span_ms(own->is.lag), age).us;
}

void core_copies_view(const struct core *core, int group, struct view_group *v)
{
        const struct config_group *g = &core->config->group[group];
        const struct copy_view *own = engine_copy(core->engine, group);
        uint64_t current = cluster_copies(core->brain, (uint8_t)group).current, most = 0;

        if (!config_copy(g))
                return;
        text_copy(v->copies_unit, sizeof(v->copies_unit), core->settings->group[group].copies_unit);
        v->copy_count = (int)g->node_count;
        for (int i = 0; i < v->copy_count; i++) {
                struct view_copy *c = &v->copy[i];
                text_copy(c->node, sizeof(c->node), core->config->node[g->node[i]].name);
                text_copy(c->role, sizeof(c->role), role_on(core, group, g->node[i]));
                c->counts = current >> g->node[i] & 1;
                struct config_replica replica = config_replica_on(config_copy(g), c->node);
                c->asynchronous = replica.asynchronous;
                c->never_promoted = replica.never_promote;
                c->delay_us = replica.delay.us;
                c->position = cluster_copy_on(core->brain, (uint8_t)group, g->node[i]).position;
                c->lag_us = g->node[i] == core->self ? local_lag_us(g, own, c->counts) : -1;
                if (strcmp(c->role, "leads") == 0)
                        most = c->position;
                if (g->node[i] == core->self && own && own->heard)
                        text_copy(c->text, sizeof(c->text), own->is.text);
        }
        for (int i = 0; i < v->copy_count; i++)
                view_distance(core, group, g->node[i], most, &v->copy[i]);
}

uint32_t core_copies_digest(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        uint32_t digest = config_copy(g) ? (uint32_t)cluster_copies(core->brain, (uint8_t)group).current : 0;

        for (size_t i = 0; config_copy(g) && i < g->node_count; i++)
                digest = digest * 31 + text_id(role_on(core, group, g->node[i]));
        return digest;
}
