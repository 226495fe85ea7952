/* Decides which instance of a promotable resource may be promoted. Each node decides for its own instance,
 * from the agent's promotion scores and from the standing that each node publishes. A node whose instance may
 * not be promoted is ineligible for the group, so placement chooses among the others. */
#include "resource/types/ocf/promotable_internal.h"

#include "base/text.h"
#include "resource/types/ocf/crm_tools.h"

#include <stdlib.h>
#include <string.h>

#define SCORE_NONE     (-1000001)
#define SCORE_INFINITY 1000000
#define ELECTED_SCORE  "100"
/* How long an instance with durable data gives way to one that does not get promoted. */
#define DEFERRAL_MAX span_s(60)

const char *promotion_get_attribute(const struct promotable_resource *p, int node, const char *prefix)
{
        char name[CRM_TEXT_SIZE];

        text_format(name, sizeof(name), "%s%s", prefix, p->r.config.name);
        return crm_tools_get_attribute(p->r.context, promotable_node_name(p, node), name);
}

void promotion_set_attribute(const struct promotable_resource *p, const char *prefix, const char *value)
{
        const char *old = promotion_get_attribute(p, p->r.context->setup.self, prefix);
        char name[CRM_TEXT_SIZE];

        if (old && value ? strcmp(old, value) == 0 : old == value)
                return;
        text_format(name, sizeof(name), "%s%s", prefix, p->r.config.name);
        crm_tools_set_local_attribute(p->r.context, name, value);
}

static long get_score(const struct promotable_resource *p, int node)
{
        const char *text = promotion_get_attribute(p, node, "master-");

        if (!text || !text[0])
                return SCORE_NONE;
        if (strcmp(text, "INFINITY") == 0 || strcmp(text, "+INFINITY") == 0)
                return SCORE_INFINITY;
        return strcmp(text, "-INFINITY") == 0 ? -SCORE_INFINITY : strtol(text, nullptr, 10);
}

static char get_role(const struct promotable_resource *p, int node)
{
        return crm_tools_get_role(p->r.context, p->r.config.name, promotable_node_name(p, node));
}

static bool is_candidate(const struct promotable_resource *p, int node)
{
        return get_role(p, node) == 'u' && get_score(p, node) >= 0;
}

/* The agent mariadb gives a score only to the primary. Once no node has a score, a health check elects the
 * instance with the most transactions. A missing score is therefore no objection to a replica. */
static bool has_election(const struct promotable_resource *p)
{
        return strcmp(p->r.config.ocf.agent, "heartbeat:mariadb") == 0;
}

/* A switchover replaces the election. A score that the agent has meanwhile given to another instance would
 * prevent the next one. */
static void correct_election(const struct promotable_resource *p, int primary)
{
        if (p->change == CHANGE_PROMOTE && !p->operation.has_run)
                promotion_set_attribute(p, "master-", ELECTED_SCORE);
        else if (p->role == ROLE_UNPROMOTED && primary >= 0 && get_score(p, primary) >= 0)
                promotion_set_attribute(p, "master-", nullptr);
}

enum election_phase promotion_election_phase(const struct promotable_resource *p)
{
        enum election_phase phase = ELECTION_OPEN;

        if (!has_election(p) || p->role != ROLE_UNPROMOTED || p->standing != STANDING_SURVIVOR ||
            promotion_find_primary(p) >= 0 || get_score(p, p->r.context->setup.self) != SCORE_NONE)
                return ELECTION_NONE;
        for (int n = -1; (n = promotion_next_peer(p, n)) >= 0;) {
                if (is_candidate(p, n))
                        return ELECTION_NONE;
                if (get_score(p, n) != SCORE_NONE)
                        phase = ELECTION_AWAITS_STOP;
        }
        return phase;
}

static bool is_last_primary(const struct promotable_resource *p)
{
        return last_primary_get(p) == p->r.context->setup.self;
}

bool promotion_is_crashed_last_primary(const struct promotable_resource *p)
{
        return ocf_has_crashed_as_primary(p->instance) && is_last_primary(p) && last_primary_is_certain(p) &&
               promotion_find_primary(p) < 0;
}

bool promotion_is_restarted(const struct promotable_resource *p)
{
        return p->standing < STANDING_SURVIVOR && p->standing != STANDING_STALE;
}

bool promotion_can_replace(const struct promotable_resource *p, int node)
{
        return get_role(p, node) == 'u' &&
               (has_election(p) || promotion_get_standing(p, node) == STANDING_EMPTY);
}

int promotion_next_peer(const struct promotable_resource *p, int node)
{
        const struct engine_setup *s = &p->r.context->setup;
        const struct config_group *g = resource_find_group(&p->r);

        while (g && ++node < (int)s->config->node_count)
                if (node != s->self && memchr(g->node, node, g->node_count) &&
                    !resource_is_peer_absent(&p->r, node))
                        return node;
        return -1;
}

int promotion_get_standing(const struct promotable_resource *p, int node)
{
        const char *text = promotion_get_attribute(p, node, "haven-standing-");

        return text && text[0] >= '0' && text[0] <= '0' + STANDING_PRIMARY ? text[0] - '0' : -1;
}

/* The role of a node outlives a power cut, but its standing does not. */
int promotion_find_primary(const struct promotable_resource *p)
{
        for (int n = -1; (n = promotion_next_peer(p, n)) >= 0;) {
                int standing = promotion_get_standing(p, n);
                if (get_role(p, n) == 'p' && (standing < 0 || standing == STANDING_PRIMARY))
                        return n;
        }
        return -1;
}

/* Returns true if the server has all of its acknowledged writes after a restart. */
static bool is_durable(const struct promotable_resource *p)
{
        return p->server == AGENT_SERVER_POSTGRESQL || p->server == AGENT_SERVER_MYSQL;
}

static enum standing compute_standing(const struct promotable_resource *p, bool has_primary)
{
        if (p->role == ROLE_UNKNOWN)
                return p->standing;
        if (p->role == ROLE_PROMOTED)
                return STANDING_PRIMARY;
        if (p->role != ROLE_UNPROMOTED) {
                bool was_last = is_last_primary(p) ||
                                ocf_replication_find_demoted_node(p) == p->r.context->setup.self;
                /* The Redis agent copies the primary's data during its start action. */
                if (p->server == AGENT_SERVER_REDIS && p->instance->state != RESOURCE_STOPPED &&
                    (has_primary || p->standing == STANDING_STALE))
                        return STANDING_STALE;
                return was_last && !has_primary && p->start_failures == 0 ? STANDING_FORMER : STANDING_NONE;
        }
        /* A replica counts from the start, because its primary can fail before the first query. */
        if (has_primary)
                return p->replication.broken && is_durable(p) ? STANDING_STALE : STANDING_SURVIVOR;
        if (p->standing == STANDING_PRIMARY || (p->standing == STANDING_STALE && !is_durable(p)))
                return STANDING_SURVIVOR;
        enum standing standing = p->standing;
        if (standing == STANDING_NONE || standing == STANDING_FORMER)
                standing = is_last_primary(p) ? STANDING_FORMER : STANDING_NONE;
        /* In a new cluster, all instances are empty and have no standing to lose. A demoted primary has lost
         * nothing either. */
        return p->replication.empty && !p->demoted && ocf_replication_is_current(p) &&
                               standing != STANDING_NONE
                       ? STANDING_EMPTY
                       : standing;
}

void promotion_update_standing(struct promotable_resource *p)
{
        int primary = promotion_find_primary(p);
        bool has_primary = primary >= 0;

        last_primary_record(p, primary);
        if (has_election(p))
                correct_election(p, primary);
        if (has_primary || p->role != ROLE_UNPROMOTED)
                p->primary_seen_at = instant_now();
        if (has_primary || p->role == ROLE_PROMOTED || !p->should_run)
                p->deferring_since = INSTANT_LONG_AGO;
        p->standing = compute_standing(p, has_primary);
        if (!has_primary && p->role != ROLE_PROMOTED && !promotion_is_restarted(p) &&
            last_primary_was_missed(p))
                p->standing = STANDING_NONE;
        last_primary_publish_wait(p);
        /* No node may wait for an instance that is not going to start, unless it has the newest data. */
        bool absent = p->standing < STANDING_SURVIVOR && !is_last_primary(p) &&
                      (!p->should_run || p->r.maintenance || p->start_failures > 1);
        promotion_set_attribute(p, "haven-standing-",
                                (char[]){(char)('0' + (absent ? STANDING_EMPTY : p->standing)), '\0'});
}

static bool has_deferred_too_long(struct promotable_resource *p)
{
        if (p->deferring_since.us == INSTANT_LONG_AGO.us)
                p->deferring_since = instant_now();
        return promotable_has_elapsed(p->deferring_since, DEFERRAL_MAX);
}

/* Returns the reason to give way to a replica that has kept running, or NULL. Unless the server is known to
 * be durable, there is no time limit, because a restarted instance might be empty. */
static const char *defer_to_survivor(struct promotable_resource *p)
{
        if (p->standing >= STANDING_SURVIVOR)
                return nullptr;
        for (int n = -1; (n = promotion_next_peer(p, n)) >= 0;) {
                bool survivor = promotion_get_standing(p, n) == STANDING_SURVIVOR;
                bool candidate = is_candidate(p, n) || (has_election(p) && get_role(p, n) == 'u');
                if (!survivor || !candidate || (is_durable(p) && has_deferred_too_long(p)))
                        continue;
                text_format(
                        p->text, sizeof(p->text),
                        "the replica on %s has kept running and takes precedence ('haven standby %s' gives "
                        "up its data)",
                        promotable_node_name(p, n), promotable_node_name(p, n));
                return p->text;
        }
        return nullptr;
}

/* Some agents start a server as a primary for a moment, during which a replica could copy its empty data. */
const char *promotion_start_blocked_reason(struct promotable_resource *p)
{
        if (promotion_find_primary(p) >= 0 ||
            ocf_replication_find_demoted_node(p) == p->r.context->setup.self)
                return nullptr;
        for (int n = -1; !is_durable(p) && (n = promotion_next_peer(p, n)) >= 0;)
                if (promotion_get_standing(p, n) == STANDING_STALE && !has_deferred_too_long(p))
                        return "a starting replica is still connected to this node";
        return defer_to_survivor(p);
}

static const char *compare_with_peers(struct promotable_resource *p, long own_score)
{
        /* A replica with a higher score may be waiting for this instance. */
        if (p->server == AGENT_SERVER_REDIS && p->standing == STANDING_SURVIVOR && is_last_primary(p))
                return nullptr;
        for (int n = -1; (n = promotion_next_peer(p, n)) >= 0;) {
                int standing = promotion_get_standing(p, n);
                if (standing > (int)p->standing && standing < STANDING_SURVIVOR &&
                    (get_role(p, n) == '-' || is_candidate(p, n)) && !has_deferred_too_long(p)) {
                        text_format(p->text, sizeof(p->text), "the instance on %s might have newer data",
                                    promotable_node_name(p, n));
                        return p->text;
                }
                if ((standing < 0 || standing == (int)p->standing) && is_candidate(p, n) &&
                    get_score(p, n) > own_score)
                        return "another node has a higher promotion score";
        }
        return defer_to_survivor(p);
}

static const char *switchover_blocked_reason(struct promotable_resource *p)
{
        if (p->planned && p->replication.broken) {
                text_format(p->text, sizeof(p->text), "the replica does not replicate: %s",
                            p->replication.error);
                return p->text;
        }
        return p->replication.target == TARGET_DECLINED ? "the replica has not caught up with the primary"
                                                        : nullptr;
}

const char *promotion_blocked_reason(struct promotable_resource *p)
{
        int self = p->r.context->setup.self, demoted = ocf_replication_find_demoted_node(p);
        long score = get_score(p, self);
        bool has_primary = promotion_find_primary(p) >= 0;
        bool complete = demoted == self || ocf_replication_has_final_position(p);
        bool switches = has_primary || complete || ocf_replication_is_accepted_target(p);

        if (score < 0 && !(score == SCORE_NONE && has_election(p) && switches))
                return score == SCORE_NONE ? "the agent has set no promotion score on this node"
                                           : "the agent has set a negative promotion score on this node";
        if (has_primary)
                return switchover_blocked_reason(p);
        if (last_primary_is_loss_accepted(p))
                return nullptr;
        const char *wait = last_primary_wait_reason(p);
        if (wait || complete)
                return wait;
        if (demoted >= 0 && (p->standing == STANDING_SURVIVOR || p->standing == STANDING_STALE)) {
                text_format(
                        p->text, sizeof(p->text),
                        "the replica lacks the last writes of %s; bring that node online, or accept the loss "
                        "with 'haven move %s %s --accept-loss'",
                        promotable_node_name(p, demoted), p->r.group, promotable_node_name(p, self));
                return p->text;
        }
        /* The target of a switchover outranks a higher score, which the demoted primary often keeps. */
        return ocf_replication_is_accepted_target(p) ? nullptr : compare_with_peers(p, score);
}

/* The scores of the other nodes count too, because some agents give a promotion score to only one of several
 * replicas. A replica without a score is not a problem as long as another replica has one. */
bool promotion_has_candidate(const struct promotable_resource *p)
{
        bool found = get_score(p, p->r.context->setup.self) >= 0 ||
                     (has_election(p) && promotion_find_primary(p) >= 0);

        for (int n = -1; !found && (n = promotion_next_peer(p, n)) >= 0;)
                found = is_candidate(p, n);
        return found;
}
