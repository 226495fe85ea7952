/* Simulates the mirrors of group0 (mirror_model.h). */
#include "scenarios/mirror_model.h"

#include "cluster/replication/mirror_timeline.h"
#include "world/world_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define TICK span_ms(100)

static instant node_clock(const struct world *w, uint8_t node)
{
        return machine_clock(w, &w->machine[node]);
}

static bool is_online(const struct mirror_model *m, uint8_t observer, uint8_t node)
{
        char text[CLUSTER_TEXT_SIZE];
        struct world *w = m->s->w;

        return cluster_node_state(world_node_cluster(w, observer), node, node_clock(w, observer), text,
                                  sizeof(text)) != NODE_OFFLINE;
}

static bool can_talk(const struct mirror_model *m, uint8_t a, uint8_t b)
{
        return world_node_cluster(m->s->w, a) && world_node_cluster(m->s->w, b) && is_online(m, a, b) &&
               is_online(m, b, a);
}

/* --- haven-mirror --- */

static void begin_timeline(struct mirror_model *m, struct model_copy *c, uint64_t floor)
{
        struct mirror_copy *status = &c->process.status;

        floor = floor > c->seen ? floor : c->seen;
        if (status->chosen)
                floor = timeline_advance(floor, TIMELINE_DECISION_SHIFT, 1);
        *status = (struct mirror_copy){.is_primary = true,
                                       .changed_timeline = timelines_last_changed(&c->history)};
        c->seen = c->opened = timelines_next_id(&c->history, floor, (uint16_t)world_random(m->s->w, 1 << 16));
        c->damaged = false;
        timelines_set_version(&c->history, (struct version_stamp){.timeline = c->opened, .version = 1});
}

static void serve(struct mirror_model *m, struct model_copy *c, int k)
{
        span now = world_now(m->s->w);

        if (m->writes[k] && world_random(m->s->w, 5) == 0) {
                struct version_stamp stamp = timelines_newest(&c->history);
                stamp.version++;
                timelines_set_version(&c->history, stamp);
                assert(m->write_count < MODEL_WRITES_MAX);
                m->write[m->write_count++] = (struct model_write){.mirror = k, .stamp = stamp, .at = now};
        }
        for (size_t i = 0; i < m->write_count; i++)
                if (m->write[i].mirror == k && m->write[i].stamp.timeline == c->opened)
                        m->write[i].served_until = now;
}

static bool has_changes_of_fork(const struct model_copy *c, const struct model_copy *primary)
{
        for (size_t i = 0; i < c->history.count; i++)
                if (c->history.entries[i].version > 1 &&
                    !timelines_may_include(&primary->history, c->history.entries[i].timeline))
                        return true;
        return false;
}

static void check_given_up_writes(struct mirror_model *m, uint8_t node, int k,
                                  const struct model_copy *primary)
{
        span allowed = span_add(span_add(MODEL_LOSS, MIRROR_CONFIRM_INTERVAL), span_s(1));

        for (size_t i = 0; i < m->write_count && !m->operator_decided; i++) {
                const struct model_write *w = &m->write[i];
                if (w->mirror == k && timelines_contain(&m->copy[node][k].history, w->stamp) &&
                    !timelines_contain(&primary->history, w->stamp))
                        scenario_expect(m->s, span_sub(w->served_until, w->at).us <= allowed.us,
                                        "node %u gives up a write that was made at %.1f s", node,
                                        (double)w->at.us / 1e6);
        }
}

static void replicate(struct mirror_model *m, uint8_t node, int k, int from)
{
        struct model_copy *c = &m->copy[node][k], *primary = from < 0 ? nullptr : &m->copy[from][k];
        struct mirror_copy *status = &c->process.status;

        status->is_primary = status->connected = false;
        if (!primary || !primary->process.status.is_primary || m->stalled[node][k] ||
            !can_talk(m, node, (uint8_t)from))
                return;
        if (c->seen > primary->opened) {
                begin_timeline(m, primary, c->seen);
                return;
        }
        if (!c->process.decision.yields &&
            timelines_is_fork(&primary->history, primary->opened, c->seen, c->strict) &&
            has_changes_of_fork(c, primary)) {
                struct timelines common = c->history;
                timelines_intersect(&common, &primary->history);
                struct version_stamp base = timelines_newest(&common);
                status->fork_timeline = primary->opened;
                status->fork_base =
                        (struct mirror_position){.timeline = base.timeline, .version = base.version};
                c->strict = true;
                return;
        }
        if (c->seen != primary->opened)
                check_given_up_writes(m, node, k, primary);
        c->history = primary->history;
        c->files = primary->files;
        c->seen = primary->opened;
        c->opened = 0;
        c->strict = c->damaged = false;
        *status = (struct mirror_copy){.connected = true, .up_to_date_at = node_clock(m->s->w, node)};
}

/* --- The resource driver --- */

/* Does what core_mirrors_update() does. */
static void set_owner(const struct mirror_model *m, uint8_t node, struct mirror_memory *memory)
{
        const struct cluster *cluster = world_node_cluster(m->s->w, node);
        const struct assignment *a = document_find_group_const(cluster_document(cluster), world_group_id(0));
        instant now = node_clock(m->s->w, node);

        if (!a)
                return;
        enum group_state from = a->from == NODE_NONE || a->from == node
                                        ? GROUP_STOPPED
                                        : cluster_group_state_on_node(cluster, 0, a->from, now);
        bool ended = a->owner == NODE_NONE ||
                     (a->owner == node && a->owner_boot != cluster_incarnation(cluster, node).boot);
        if (from == GROUP_STARTED || from == GROUP_STOPPING)
                mirror_placement_set_owner(memory, node, a->from, a->from_epoch, now);
        else
                mirror_placement_set_owner(memory, node, ended ? -1 : a->owner, a->epoch, now);
}

static void decide(struct mirror_model *m, uint8_t node, int k, enum mirror_duty duty)
{
        struct world *w = m->s->w;
        struct model_copy *c = &m->copy[node][k];
        struct version_stamp position = timelines_newest(&c->history);
        struct mirror_facts f = {.now = node_clock(w, node),
                                 .self = node,
                                 .loss = MODEL_LOSS,
                                 .start_wait = MODEL_START_WAIT,
                                 .weak_arbiter = m->weak_arbiter,
                                 .duty = duty,
                                 .served = c->process.served,
                                 .copy = c->process.status,
                                 .last_use = m->last_use[node][k],
                                 .stopped_node = -1};

        f.last_use.continues = world_node_runs_group(w, node, 0) &&
                               epoch_equal(f.last_use.epoch, world_group_epoch(w, node, 0));
        f.skips_database = m->skips_database && k == 0;
        f.database_node = f.last_use.node;
        f.copy.content = position.timeline ? MIRROR_CONTENT_COPY
                         : c->files        ? MIRROR_CONTENT_FOUND
                                           : MIRROR_CONTENT_EMPTY;
        f.copy.position =
                (struct mirror_position){.timeline = position.timeline, .version = position.version};
        f.copy.opened = c->opened;
        f.copy.damaged = c->damaged;
        for (uint8_t i = 0; i < m->nodes; i++) {
                if (i == node)
                        continue;
                instant heard = cluster_get_peer_liveness(world_node_cluster(w, node), i).heard;
                if (can_talk(m, node, i))
                        memcpy(c->note[i], m->copy[i][k].note[i], MIRROR_REPORT_SIZE);
                f.peer[f.peer_count++] =
                        (struct mirror_peer){.node = i,
                                             .offline = !is_online(m, node, i),
                                             .overdue = span_between(heard, f.now).us > span_ms(250).us,
                                             .heard = heard,
                                             .report = mirror_report_parse(c->note[i])};
        }
        set_owner(m, node, &c->process.memory);
        c->process.decision = mirror_placement_decide(&c->process.memory, &f);
        mirror_report_format(&c->process.decision.report, c->note[node]);
}

static void refuse_promotion(struct world *w, uint8_t node)
{
        struct machine *machine = &w->machine[node];

        machine_process_event(w, machine,
                              &(struct cluster_event){.type = CLUSTER_EV_EPOCH_ENDED,
                                                      .group = (uint8_t)machine_group_index(w, machine, 0),
                                                      .epoch = world_group_epoch(w, node, 0)});
}

static void step_copy(struct mirror_model *m, uint8_t node, int k)
{
        struct world *w = m->s->w;
        struct model_copy *c = &m->copy[node][k];
        struct model_process *p = &c->process;
        bool runs = world_node_runs_group(w, node, 0);

        p->promoted &= runs && epoch_equal(p->served, world_group_epoch(w, node, 0));
        decide(m, node, k,
               p->promoted ? MIRROR_DUTY_SERVING
               : runs      ? MIRROR_DUTY_ASSIGNED
                           : MIRROR_DUTY_NONE);
        bool promotes = runs && !p->promoted && p->decision.verdict.obstacle == MIRROR_READY;
        bool is_source = p->decision.source == node;
        if (runs && !p->promoted && !promotes)
                refuse_promotion(w, node);
        if (promotes || (is_source && !p->is_source) || (p->promoted && p->status.chosen)) {
                begin_timeline(m, c, p->promoted ? 0 : p->decision.timeline_floor);
                c->strict |= p->decision.verdict.alone;
        }
        p->is_source = is_source;
        p->promoted |= promotes;
        p->served = p->promoted ? world_group_epoch(w, node, 0) : p->served;
        if (p->promoted || is_source)
                p->status.up_to_date_at = node_clock(w, node);
        else
                replicate(m, node, k,
                          p->decision.source >= 0   ? p->decision.source
                          : p->memory.owner == node ? -1
                                                    : p->memory.owner);
}

static bool is_serving(const struct mirror_model *m, uint8_t node)
{
        return m->copy[node][0].process.promoted &&
               (m->copy[node][1].process.promoted || m->removed[node][1]);
}

static void update_last_use(struct mirror_model *m, uint8_t node, int k)
{
        struct mirror_last_use *last = &m->last_use[node][k];

        if (is_serving(m, node))
                *last = (struct mirror_last_use){.epoch = world_group_epoch(m->s->w, node, 0),
                                                 .node = node,
                                                 .mirrored = !m->removed[node][k]};
        for (uint8_t i = 0; i < m->nodes; i++)
                if (i != node && can_talk(m, node, i) && m->last_use[i][k].node != node &&
                    epoch_compare(m->last_use[i][k].epoch, last->epoch) >= 0)
                        *last = m->last_use[i][k];
}

static void step_node(struct mirror_model *m, uint8_t node)
{
        bool ready = true, preferred = true;

        for (int k = 0; k < MODEL_MIRRORS; k++) {
                update_last_use(m, node, k);
                if (m->removed[node][k])
                        continue;
                step_copy(m, node, k);
                ready &= m->copy[node][k].process.decision.verdict.obstacle == MIRROR_READY;
                preferred &= !m->copy[node][k].process.decision.less_preferred;
        }
        for (int k = 0; k < MODEL_MIRRORS && is_serving(m, node); k++)
                if (!m->removed[node][k])
                        serve(m, &m->copy[node][k], k);
        if (ready != m->ready[node])
                world_set_prerequisite_missing(m->s->w, node, 0, !ready);
        if (preferred == m->degraded[node])
                world_set_degraded(m->s->w, node, 0, !preferred);
        m->ready[node] = ready;
        m->degraded[node] = !preferred;
}

/* --- The interface --- */

void mirror_model_run(struct mirror_model *m, span length)
{
        for (span end = span_add(world_now(m->s->w), length); world_now(m->s->w).us < end.us;) {
                world_run(m->s->w, TICK);
                for (uint8_t i = 0; i < m->nodes; i++)
                        if (world_node_cluster(m->s->w, i))
                                step_node(m, i);
        }
}

uint8_t mirror_model_server(const struct mirror_model *m)
{
        for (uint8_t i = 0; i < m->nodes; i++)
                if (is_serving(m, i))
                        return i;
        return NODE_NONE;
}

uint8_t mirror_model_await_service(struct mirror_model *m, span timeout)
{
        for (span end = span_add(world_now(m->s->w), timeout);
             world_now(m->s->w).us < end.us && mirror_model_server(m) == NODE_NONE;)
                mirror_model_run(m, TICK);
        return mirror_model_server(m);
}

struct mirror_model *mirror_model_new(struct scenario_context *s, uint8_t nodes, bool weak_arbiter)
{
        struct mirror_model *m = calloc(1, sizeof(*m));

        assert(m && nodes <= MODEL_NODES);
        m->s = s;
        m->nodes = nodes;
        m->weak_arbiter = weak_arbiter;
        for (int k = 0; k < MODEL_MIRRORS; k++) {
                for (uint8_t i = 0; i < nodes; i++) {
                        mirror_placement_init(&m->copy[i][k].process.memory, node_clock(s->w, i));
                        m->ready[i] = true;
                }
                begin_timeline(m, &m->copy[0][k], 0);
                m->copy[0][k].process.promoted = true;
                m->copy[0][k].process.served = world_group_epoch(s->w, 0, 0);
                for (uint8_t i = 1; i < nodes; i++)
                        replicate(m, i, k, 0);
                m->writes[k] = true;
        }
        mirror_model_run(m, span_s(10));
        return m;
}

void mirror_model_power_off(struct mirror_model *m, uint8_t node, unsigned loses)
{
        world_power_off(m->s->w, node);
        world_set_prerequisite_missing(m->s->w, node, 0, true);
        m->ready[node] = false;
        for (int k = 0; k < MODEL_MIRRORS; k++) {
                struct model_copy *c = &m->copy[node][k];
                struct version_stamp newest = timelines_newest(&c->history);
                if (loses & 1U << k && c->process.promoted && newest.version > 1) {
                        newest.version--;
                        timelines_set_version(&c->history, newest);
                        c->damaged = true;
                }
                c->process = (struct model_process){0};
        }
}

void mirror_model_power_on(struct mirror_model *m, uint8_t node)
{
        world_power_on(m->s->w, node);
        for (int k = 0; k < MODEL_MIRRORS; k++)
                mirror_placement_init(&m->copy[node][k].process.memory, node_clock(m->s->w, node));
}

void mirror_model_configure(struct mirror_model *m, uint8_t node, int k, bool present)
{
        assert(k > 0); /* The first mirror tells whether the group serves. */
        m->removed[node][k] = !present;
        m->copy[node][k].process = (struct model_process){0};
        mirror_placement_init(&m->copy[node][k].process.memory, node_clock(m->s->w, node));
}

void mirror_model_accept_loss(struct mirror_model *m, uint8_t node)
{
        m->operator_decided = true;
        for (int k = 0; k < MODEL_MIRRORS; k++)
                m->copy[node][k].process.status.chosen = true;
}

bool mirror_model_is_forked(const struct mirror_model *m, uint8_t node)
{
        return m->copy[node][0].process.status.fork_timeline || m->copy[node][1].process.status.fork_timeline;
}

bool mirror_model_has_last_writes(const struct mirror_model *m, uint8_t node)
{
        unsigned checked = 0;

        for (size_t i = m->write_count; i > 0; i--) {
                const struct model_write *w = &m->write[i - 1];
                if (!(checked & 1U << w->mirror) &&
                    !timelines_contain(&m->copy[node][w->mirror].history, w->stamp))
                        return false;
                checked |= 1U << w->mirror;
        }
        return true;
}
