/* Builds a struct cluster_settings from the configuration, for haven-core and for the validation of placement
 * constraints. */
#include "config/cluster_settings.h"

#include "base/text.h"
#include "config/resource/freeze.h"
#include "config/resource/replicas.h"

#include <string.h>

static void fill_replication_settings(const struct config *c, const struct config_resource *copy,
                                      struct cluster_group *to)
{
        if (!copy)
                return;
        to->replicated = true;
        to->resyncs_on_connect = resource_kind_uses_drbd(copy->kind);
        to->adopts_files = copy->kind == RESOURCE_VOLUME;
        /* MariaDB and MySQL get at most one synchronous replica, because their semi-synchronous replication waits for
         * only one acknowledgement. 0 means no limit. */
        to->sync_replicas_max = resource_kind_is_semisync(copy->kind) ? 1 : 0;
        text_copy(to->position_unit, sizeof(to->position_unit),
                  resource_kind_is_semisync(copy->kind) ? "transactions" : "bytes");
        to->strict = config_as_database(copy)->synchronous_strict;
        for (uint8_t i = 0; i < to->node_count; i++) {
                struct config_replica replica = config_replica_for_node(copy, c->node[to->node[i]].name);
                to->asynchronous |= (uint64_t)replica.asynchronous << to->node[i];
                to->never_promoted |= (uint64_t)replica.never_promote << to->node[i];
                to->promoted_by_move |= (uint64_t)replica.promoted_by_move << to->node[i];
        }
}

static void fill_group_settings(const struct config *c, const struct config_group *from,
                                struct cluster_group *to)
{
        memset(to, 0, sizeof(*to));
        text_copy(to->name, sizeof(to->name), from->name);
        to->id = from->id;
        to->node_count = (uint8_t)from->node_count;
        memcpy(to->node, from->node, from->node_count);
        memcpy(to->preference, from->preference, from->preference_count * sizeof(from->preference[0]));
        to->policy = from->policy;
        to->definition = from->digest;
        to->freeze_timeout = config_group_can_freeze(from) ? from->freeze_timeout : SPAN_ZERO;
        to->unresumable = config_group_is_unresumable(from);
        to->mirrors = config_has_mirror(from, nullptr);
        for (size_t i = 0; i < from->resource_count; i++) {
                to->promotable |= config_as_ocf(&from->resource[i])->promotable;
                to->remote_start |= config_as_address(&from->resource[i])->provider.type != PROVIDER_NONE;
        }
        to->exclusive_data = from->exclusive == EXCLUSIVE_DATA && !config_disks_fence_old_owner(c, from);
        to->everywhere = from->everywhere;
        to->migrates = from->resource_count == 1 && config_as_ocf(&from->resource[0])->live_migration;
        fill_replication_settings(c, config_replicated_resource(from), to);
}

static uint64_t group_names_to_mask(const struct config *c, char *const *names)
{
        uint64_t found = 0;

        for (; names && *names; names++) {
                int g = config_find_group(c, *names);
                found |= g >= 0 ? 1ULL << g : 0;
        }
        return found;
}

/* Records the `with` and `apart` constraints of group `g` in the bit masks of both groups involved, because
 * these constraints are symmetric. There is one exception: if `with` names an `everywhere` group, only `g` is
 * constrained, and that group is recorded in the mask `with_everywhere` of `g`. */
static void add_symmetric_constraints(struct cluster_settings *s, uint8_t g, uint64_t with, uint64_t apart)
{
        for (uint8_t o = 0; o < s->group_count; o++) {
                uint64_t other = 1ULL << o;
                if (with & other && s->group[o].everywhere) {
                        s->group[g].with_everywhere |= other;
                } else if (with & other) {
                        s->group[g].inherits_placement = true;
                        s->group[g].follows |= other;
                        s->group[g].with |= other;
                        s->group[o].with |= 1ULL << g;
                }
                if (apart & other) {
                        s->group[g].apart |= other;
                        s->group[o].apart |= 1ULL << g;
                }
        }
}

/* Makes the colocation constraint `with` transitive: if A runs with B, and B with C, then A runs with C. */
static void compute_colocation_closure(struct cluster_settings *s)
{
        for (bool grew = true; grew;) {
                grew = false;
                for (uint8_t g = 0; g < s->group_count; g++)
                        for (uint8_t o = 0; o < s->group_count; o++) {
                                if (!(s->group[g].with & 1ULL << o) ||
                                    !(s->group[o].with & ~s->group[g].with & ~(1ULL << g)))
                                        continue;
                                s->group[g].with |= s->group[o].with & ~(1ULL << g);
                                grew = true;
                        }
        }
}

/* Computes the transitive closure of `with_everywhere`, the set of `everywhere` groups that a group must run
 * with. If A needs the `everywhere` group B, and B needs the `everywhere` group C, then a failure of C stops
 * B. A therefore needs C too. */
static void make_with_everywhere_transitive(struct cluster_settings *s)
{
        for (uint8_t via = 0; via < s->group_count; via++)
                for (uint8_t g = 0; g < s->group_count; g++)
                        if (s->group[g].with_everywhere & 1ULL << via)
                                s->group[g].with_everywhere |= s->group[via].with_everywhere & ~(1ULL << g);
}

void config_to_cluster_settings(const struct config *c, struct cluster_settings *s)
{
        s->node_count = (uint8_t)c->node_count;
        for (size_t i = 0; i < c->node_count; i++) {
                text_copy(s->node_name[i], CLUSTER_NAME_SIZE, c->node[i].name);
                s->node_id[i] = c->node[i].id;
                s->vacant |= c->node[i].name[0] ? 0 : 1ULL << i;
                s->capacity[i] = (uint32_t)c->node[i].capacity;
                s->initial_standby |= c->node[i].initial_state == NODE_INITIAL_STANDBY ? 1ULL << i : 0;
        }
        s->group_count = (uint8_t)c->group_count;
        for (size_t i = 0; i < c->group_count; i++)
                fill_group_settings(c, &c->group[i], &s->group[i]);
        for (uint8_t i = 0; i < s->group_count; i++) {
                s->group[i].after = group_names_to_mask(c, c->group[i].after);
                s->group[i].restart_with = group_names_to_mask(c, c->group[i].restart_with);
                s->group[i].stop_with = group_names_to_mask(c, c->group[i].stop_with);
                add_symmetric_constraints(s, i, group_names_to_mask(c, c->group[i].with),
                                          group_names_to_mask(c, c->group[i].apart));
        }
        compute_colocation_closure(s);
        make_with_everywhere_transitive(s);
}
