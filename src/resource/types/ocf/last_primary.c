/* Finds out which instance of a promotable resource was the primary last, and makes a restarted instance wait for
 * that one. A note has the name of its node. Unlike the attributes, notes outlive a power cut, but a node that was
 * offline has an outdated one. The replicated state says which nodes might have a newer note (rule 54). */
#include "resource/types/ocf/promotable_internal.h"

#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "resource/types/ocf/accept_loss.h"
#include "resource/types/ocf/crm_tools.h"

#include <string.h>

#define PRIMARY_NOTE "primary/%s"
/* A node sets its note to WAITING, and `haven move --accept-loss` changes that to ACCEPTED. */
#define WAIT_NOTE "waiting/%s/%s"
#define WAITING   "waiting"
#define ACCEPTED  "accepted"

static struct engine_owner_history get_history(const struct promotable_resource *p)
{
        const struct engine_setup *s = &p->r.context->setup;

        return s->get_owner_history ? s->get_owner_history(s->user, p->r.group)
                                    : (struct engine_owner_history){.is_known = true};
}

static bool is_earlier(struct engine_epoch a, struct engine_epoch b)
{
        return a.term != b.term ? a.term < b.term : a.n < b.n;
}

int last_primary_get(const struct promotable_resource *p)
{
        const char *name = crm_tools_get_note(p->r.context, PRIMARY_NOTE, p->r.config.name);
        int node = name ? config_find_node(p->r.context->setup.config, name) : -1;

        return node >= 0 && resource_is_allowed_on(&p->r, node) ? node : -1;
}

static void set_last_primary(const struct promotable_resource *p, int node)
{
        if (last_primary_get(p) != node)
                crm_tools_put_note(p->r.context, node < 0 ? nullptr : promotable_node_name(p, node),
                                   PRIMARY_NOTE, p->r.config.name);
}

static bool has_wait_note(const struct promotable_resource *p, const char *value)
{
        const char *text = crm_tools_get_note(p->r.context, WAIT_NOTE, p->r.config.name,
                                              promotable_node_name(p, p->r.context->setup.self));

        return text && strcmp(text, value) == 0;
}

static void set_wait_note(const struct promotable_resource *p, const char *value)
{
        crm_tools_put_note(p->r.context, value, WAIT_NOTE, p->r.config.name,
                           promotable_node_name(p, p->r.context->setup.self));
}

void last_primary_begin(struct promotable_resource *p)
{
        p->primary_epoch = get_history(p).last_run;
        if (last_primary_is_loss_accepted(p))
                set_wait_note(p, nullptr);
}

void last_primary_record(struct promotable_resource *p, int primary)
{
        bool own = p->change == CHANGE_PROMOTE ? p->role != ROLE_FAILED
                                               : p->role == ROLE_PROMOTED && p->r.state == RESOURCE_STARTED;
        struct engine_epoch epoch = own ? p->r.epoch : p->owner_epoch;

        if ((own || (primary >= 0 && primary == p->owner)) && is_earlier(p->primary_epoch, epoch)) {
                p->primary_epoch = epoch;
                p->replication.has_joined = p->replication.replicating;
        }
        if (own && promotable_has_lease(p))
                set_last_primary(p, p->r.context->setup.self);
}

void last_primary_undo_promotion(const struct promotable_resource *p)
{
        if (promotable_has_lease(p) && last_primary_get(p) == p->r.context->setup.self)
                set_last_primary(p, p->previous_primary);
}

bool last_primary_was_missed(const struct promotable_resource *p)
{
        return is_earlier(p->primary_epoch, get_history(p).last_run);
}

/* Returns an offline node that might have had the last primary, or -1. */
static int find_absent_owner(const struct promotable_resource *p)
{
        const struct engine_setup *s = &p->r.context->setup;
        struct engine_owner_history history = get_history(p);
        int last = last_primary_get(p);

        if (!history.is_known && last < 0)
                return -1; /* The resource has just been added to its group. */
        for (int n = 0; n < (int)s->config->node_count; n++)
                if (n != s->self && (n == last || history.recent_owners >> n & 1) &&
                    resource_is_allowed_on(&p->r, n) && resource_is_peer_absent(&p->r, n))
                        return n;
        return -1;
}

bool last_primary_is_certain(const struct promotable_resource *p)
{
        const struct engine_setup *s = &p->r.context->setup;

        return s->notes->is_synced(s->user) && find_absent_owner(p) < 0;
}

/* A primary that has only lost its lease still has the writes in its memory that this replica has never received. */
static bool has_missed_running_primary(const struct promotable_resource *p, int last)
{
        return ocf_replication_is_joining(p) && last >= 0 && last != p->r.context->setup.self &&
               !ocf_replication_has_final_position(p) &&
               (resource_is_peer_absent(&p->r, last) || promotion_get_standing(p, last) >= STANDING_SURVIVOR);
}

/* Returns the other node whose instance must be promoted first, or -1. */
static int find_awaited_node(const struct promotable_resource *p)
{
        int self = p->r.context->setup.self, absent = find_absent_owner(p), last = last_primary_get(p);

        if (promotion_find_primary(p) >= 0)
                return -1;
        if (!promotion_is_restarted(p))
                return has_missed_running_primary(p, last) ? last : -1;
        if (absent >= 0)
                return absent;
        if (last < 0 || last == self || ocf_replication_has_final_position(p) ||
            promotion_can_replace(p, last))
                return -1;
        return last;
}

void last_primary_publish_wait(const struct promotable_resource *p)
{
        bool has_primary = p->role == ROLE_PROMOTED || promotion_find_primary(p) >= 0;
        bool waits = p->role == ROLE_UNPROMOTED && find_awaited_node(p) >= 0;

        if (last_primary_is_loss_accepted(p) ? has_primary : has_wait_note(p, WAITING) != waits)
                set_wait_note(p, waits ? WAITING : nullptr);
}

static void format_remedy(const struct promotable_resource *p, int awaited,
                          char text[static PROBLEM_TEXT_SIZE])
{
        text_format(text, PROBLEM_TEXT_SIZE,
                    "%s %s, or accept the loss with 'haven move %s %s --accept-loss'",
                    resource_is_peer_absent(&p->r, awaited) ? "start" : "let haven promote the instance on",
                    promotable_node_name(p, awaited), p->r.group,
                    promotable_node_name(p, p->r.context->setup.self));
}

const char *last_primary_wait_reason(struct promotable_resource *p)
{
        const struct engine_setup *s = &p->r.context->setup;
        int node = find_awaited_node(p);
        char remedy[PROBLEM_TEXT_SIZE];

        if (node < 0)
                return promotion_is_restarted(p) && !s->notes->is_synced(s->user)
                               ? "the other nodes have not reported their last primary yet"
                               : nullptr;
        format_remedy(p, node, remedy);
        text_format(p->text, sizeof(p->text), "%s might have newer data; %s", promotable_node_name(p, node),
                    remedy);
        return p->text;
}

bool last_primary_report_wait(const struct promotable_resource *p, const struct problem_sink *to)
{
        int node = find_awaited_node(p);
        char remedy[PROBLEM_TEXT_SIZE];

        if (node < 0)
                return false;
        format_remedy(p, node, remedy);
        problem_set_remedy(problem_raise(to, &problem_instance_not_promotable, "%s might have newer data",
                                         promotable_node_name(p, node)),
                           "%s", remedy);
        return true;
}

bool last_primary_is_loss_accepted(const struct promotable_resource *p)
{
        return has_wait_note(p, ACCEPTED);
}

/* The node takes the place of the last primary, so the other instances now wait for it. */
bool last_primary_accept_loss(const struct engine_note_store *notes, void *user, const char *resource,
                              const char *node)
{
        char wait[CRM_TEXT_SIZE], primary[CRM_TEXT_SIZE];

        text_format(wait, sizeof(wait), WAIT_NOTE, resource, node);
        text_format(primary, sizeof(primary), PRIMARY_NOTE, resource);
        return notes->get(user, wait) && notes->put(user, primary, node) == 0 &&
               notes->put(user, wait, ACCEPTED) == 0;
}
