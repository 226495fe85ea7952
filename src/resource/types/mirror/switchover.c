/* Ensures that the switchover of a mirror loses no files (mirror rule M21 in docs/internals/mirror-rules.md).
 *
 * The target catches up while the primary is still serving. The primary then stops and sends its last
 * changes. If the next primary has not received them, the old one publishes its last position, and no node
 * with a lower position takes over. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* If the primary takes longer than this to stop in a switchover, it tells the other nodes not to take over
 * for now. A slow stop might be killed before the final replication position is published, and a node that
 * lacks the last changes could then take over. */
#define SLOW_STOP_THRESHOLD span_s(1)
/* The longest time that a switchover waits for the target to catch up. It must be less than 90 s, because
 * during a shutdown havend waits only that long for its groups to begin stopping. */
#define CATCH_UP_TIMEOUT span_s(60)
#define NO_STOP_POSITION "none"

/* --- The target --- */

static instant get_catch_up_deadline(const struct mirror_resource *m)
{
        return instant_add(m->catch_up.since, span_min(m->r.config.start_timeout, CATCH_UP_TIMEOUT));
}

struct wait mirror_delays_switchover(struct resource *r, struct engine_epoch epoch)
{
        struct mirror_resource *m = (struct mirror_resource *)r;
        struct mirror_catch_up *c = &m->catch_up;

        if (m->status.fork.timeline)
                return NO_WAIT; /* This node does not follow the primary, so it cannot catch up. */
        if ((c->epoch.term != epoch.term || c->epoch.n != epoch.n) && m->planned &&
            mirror_has_remote_primary(m))
                *c = (struct mirror_catch_up){.epoch = epoch, .since = instant_now()};
        bool has_timed_out = c->timed_out_at.us != INSTANT_LONG_AGO.us;
        if (c->since.us == INSTANT_LONG_AGO.us && !has_timed_out)
                return NO_WAIT;
        return wait_until(has_timed_out ? INSTANT_NEVER : get_catch_up_deadline(m),
                          "the mirror %s has caught up", r->config.name);
}

void mirror_check_catch_up_progress(struct mirror_resource *m)
{
        struct mirror_catch_up *c = &m->catch_up;
        instant since = instant_max(c->since, c->timed_out_at), now = instant_now();
        /* The switchover's target has caught up once it has all changes that the primary has offered so far
         * (`all_received_at`). Waiting to be fully up to date might never end: if the service keeps rewriting
         * a file, the primary can read that file only after the service has stopped. */
        bool caught_up = instant_before(since, m->all_received_at);

        if (since.us == INSTANT_LONG_AGO.us)
                return;
        if (caught_up) {
                m->switchover_accepted_at = since;
                m->attempted_epoch = m->owner_epoch;
        }
        if (caught_up || !m->planned || !mirror_has_remote_primary(m)) {
                c->since = c->timed_out_at = INSTANT_LONG_AGO;
                resource_report_phrase(
                        &m->r, RESOURCE_EV_INFO, "%s",
                        caught_up
                                ? "has caught up with the primary"
                                : "has stopped catching up for the switchover, because the switchover is no longer pending or the mirror has no primary");
        } else if (c->since.us != INSTANT_LONG_AGO.us && instant_before(get_catch_up_deadline(m), now)) {
                c->since = INSTANT_LONG_AGO;
                c->timed_out_at = now;
        }
}

/* --- The note with the last position of a stopped primary: "LINE VERSION NODE" --- */

static void format_stop_note_name(const struct mirror_resource *m, char name[static MIRROR_NOTE_NAME_SIZE])
{
        text_format(name, MIRROR_NOTE_NAME_SIZE, "mirror-stop %s %s", m->r.group, m->r.config.name);
}

static const char *read_stop_position_note(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char name[MIRROR_NOTE_NAME_SIZE];

        format_stop_note_name(m, name);
        return setup->notes ? setup->notes->get(setup->user, name) : nullptr;
}

static int write_stop_position_note(const struct mirror_resource *m, const char *text)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char name[MIRROR_NOTE_NAME_SIZE];

        format_stop_note_name(m, name);
        return setup->notes ? setup->notes->put(setup->user, name, text) : 0;
}

static bool is_stop_position_propagating(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char name[MIRROR_NOTE_NAME_SIZE];
        int node;

        format_stop_note_name(m, name);
        return setup->notes && setup->notes->is_propagating(setup->user, name, &node);
}

static int publish_stop_position(const struct mirror_resource *m, uint64_t line, uint64_t version)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char text[64 + NAME_SIZE];

        text_format(text, sizeof(text), "%llu %llu %s", (unsigned long long)line, (unsigned long long)version,
                    setup->config->node[setup->self].name);
        return write_stop_position_note(m, text);
}

int mirror_read_stop_position(const struct mirror_resource *m, struct mirror_position *ret)
{
        const char *text = read_stop_position_note(m);
        int at = 0;

        if (!text || sscanf(text, "%" SCNu64 " %" SCNu64 " %n", &ret->timeline, &ret->version, &at) != 2)
                return -1;
        return config_find_node(m->r.context->setup.config, text + at);
}

void mirror_clear_stop_position(const struct mirror_resource *m)
{
        const char *text = read_stop_position_note(m);

        if (text && strcmp(text, NO_STOP_POSITION) != 0)
                (void)write_stop_position_note(m, NO_STOP_POSITION);
}

/* --- The primary --- */

void mirror_stop_begin(struct mirror_resource *m)
{
        if (m->stop.was_primary)
                return; /* This is a retry of a failed stop; keep its state. */
        bool led = m->promotion_approved && m->status.opened != 0 && m->status.role != MIRROR_ROLE_FAILED;
        m->stop = (struct mirror_stop_state){.was_primary = led,
                                             .planned = led && m->planned &&
                                                        m->owner != m->r.context->setup.self,
                                             .since = instant_now()};
        m->promotion_approved = false;
}

/* Tells the other nodes the replication position of this node's last change after it has stopped being the
 * primary, so that no node with an older position takes over. Returns false if the position must be published
 * but that has failed; the caller then tries again later. */
static bool publish_final_position(struct mirror_resource *m)
{
        const struct mirror_handover_result *h = &m->status.handover;
        bool known = m->has_status && h->line != 0,
             gone = m->has_status && m->status.role == MIRROR_ROLE_FAILED;
        bool safe = known && h->successor;

        /* A published final position keeps nodes with older files from taking over. That is unnecessary if
         * all replicas have caught up. It would be harmful if this node has lost its directory, because the
         * other nodes could never fetch the missing changes. */
        if (gone || (known && h->all))
                mirror_clear_stop_position(m);
        else if (m->stop.planned &&
                 publish_stop_position(m, known ? h->line : m->status.opened,
                                       known ? h->version : MIRROR_VERSION_UNPUBLISHED) < 0 &&
                 !safe)
                return false;
        m->stop.awaiting_propagation = m->stop.planned && (m->stop.failover_blocked || !safe);
        m->stop.demoted = true;
        if (!safe && !gone && m->desired.others[0] && !m->decision.yields)
                resource_report_phrase(
                        &m->r, RESOURCE_EV_INFO, "stopped before its last changes were replicated; %s",
                        m->stop.planned
                                ? "keep this node online until the group has started here again, because haven will not start the group on a node that is missing these changes"
                                : "if another node takes over, this node will move the unreplicated files to its "
                                  "quarantine directory (see 'haven files')");
        return true;
}

void mirror_finish_stop_if_safe(struct mirror_resource *m, bool ended)
{
        struct mirror_stop_state *s = &m->stop;

        if (m->r.state != RESOURCE_STOPPING)
                return;
        if (!ended && !s->demoted) {
                if (s->planned && !s->failover_blocked &&
                    span_between(s->since, instant_now()).us > SLOW_STOP_THRESHOLD.us)
                        s->failover_blocked =
                                publish_stop_position(m, m->status.opened, MIRROR_VERSION_UNPUBLISHED) == 0;
                return;
        }
        if ((s->was_primary && !s->demoted && !publish_final_position(m)) ||
            (s->awaiting_propagation && is_stop_position_propagating(m)))
                return;
        *s = (struct mirror_stop_state){0};
        resource_report(&m->r, RESOURCE_EV_STOPPED, "%s", m->has_status ? m->status.text : "");
}
