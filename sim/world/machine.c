/* Simulates one node. This file takes the role of haven-core: it builds the node's settings, passes events to
 * the state machine, and carries out the resulting actions. */
#include "world/arbiter_model.h"
#include "world/database.h"
#include "world/migration.h"
#include "world/renamed_variant.h"

#include "base/text.h"
#include "cluster/groups/detach.h"

#include <string.h>

static void do_todo(struct world *w, struct machine *m);
static void machine_end_core(struct world *w, struct machine *m);

/* --- Configuration --- */

uint32_t world_group_id(uint8_t group)
{
        static uint32_t id[WORLD_GROUPS];
        char text[8] = "group0";

        if (id[group] == 0) {
                text[5] = (char)('0' + group);
                id[group] = text_id(text);
        }
        return id[group];
}

static bool file_spreads(const struct world_config *c, uint32_t file, uint8_t g)
{
        return g > 0 && g == c->groups - 1 && !c->words && c->everywhere == !(file & FILE_TURNED);
}

static void make_group(const struct world_config *c, uint32_t file, uint8_t g, struct cluster_group *group)
{
        bool turned = (file & 2) && g == 0;

        *group = (struct cluster_group){.node_count = c->nodes, .everywhere = file_spreads(c, file, g)};
        group->data = c->data && !group->everywhere;
        group->copies = g < c->copies;
        group->freeze_timeout = group->data || group->everywhere ? SPAN_ZERO : c->freeze_timeout;
        group->uses_epoch = c->uses_epoch;
        group->failover_delay = c->failover_delay;
        group->remote_start = c->remote_start;
        if (group->copies && !(file & FILE_PLAIN)) {
                group->asynchronous = c->asynchronous;
                group->never_promoted = c->never_promoted | c->asynchronous;
                group->strict = c->strict;
        }
        snprintf(group->name, sizeof(group->name), "group%u", g);
        group->id = world_group_id(g);
        if (file & FILE_RENAMED && g == 0) {
                text_copy(group->name, sizeof(group->name), "renamed");
                group->id = text_id(group->name);
        }
        for (uint8_t i = 0; i < c->nodes; i++)
                group->node[i] = (uint8_t)((g + (turned ? c->nodes - i : i)) % c->nodes);
        if (group->everywhere && file & 2) /* removes the last node from the list */
                for (uint8_t i = 0, n = group->node_count--, to = 0; i < n; i++)
                        if (group->node[i] != c->nodes - 1)
                                group->node[to++] = group->node[i];
        group->failback = (g + (file & 1)) % 2 ? FAILBACK_NEVER : FAILBACK_AT_ONCE;
        group->forgive_after = c->unforgiving ? SPAN_ZERO : span_s(5);
        group->load = 1;
        group->migrates = c->migrates && g == 0;
        if (c->words & WORDS_WITH && g < 2)
                group->with = 3;
        group->follows = c->words & WORDS_WITH && g == 1;
        if (c->words & WORDS_APART && g % 2 == 0)
                group->apart = 5 & ~(1U << g);
        if (c->words & WORDS_AFTER && g == 1)
                group->after = 1;
        group->restart_with = c->words & WORDS_RESTART ? group->after : 0;
        group->instances = group->everywhere ? c->instances : 0;
        group->initial = g == 2 ? c->initial : CLUSTER_INITIAL_STARTED;
        group->on_failure = g == 0 ? c->on_failure : CLUSTER_ON_FAILURE_MOVE;
        group->fences_after_stop_failure = g == 0 && c->fences_after_stop_failure;
}

/* Applies the settings that depend on the haven release. All differences for rolling upgrades are defined
 * here. */
static void settings_of_release(uint32_t release, struct cluster_settings *s)
{
        s->feature_level = (uint8_t)(FEATURE_NEWEST + release);
}

/* Applies the settings of the first release. That release cannot read a configuration in which a group has
 * replicated data, so it continues with an earlier configuration that lacks the group. */
static void settings_of_first_release(const struct world *w, struct cluster_settings *s)
{
        struct cluster_group *unknown = &s->group[0];

        s->feature_level = 1;
        s->pace_least_is_set = true; /* That release ignores restart times. */
        if (s->pace_unasked) {
                s->pace_unasked = false;
                s->pace_round = SPAN_ZERO;
        }
        if (!w->config.copies)
                return;
        text_copy(unknown->name, sizeof(unknown->name), "another");
        unknown->id = text_id(unknown->name);
        unknown->node_count = 0;
        unknown->copies = false;
        s->config += 1000;
}

static void make_settings(const struct world *w, const struct machine *m, struct cluster_settings *s)
{
        const struct world_config *c = &w->config;
        static const char *const names[] = {"alpha", "beta", "gamma", "delta", "epsilon",
                                            "zeta",  "eta",  "theta", "iota"};

        *s = (struct cluster_settings){
                .self = machine_index(w, m),
                .node_count = c->nodes,
                .link_count = c->links,
                .timing = world_file_timing(c, m->file),
                .pace_round = c->pace,
                .pace_least = c->pace_least,
                .pace_least_is_set = !c->pace_restarts,
                .pace_unasked = c->pace_unasked,
                .warn = span_us(c->dead.us * 6 / 10),
                .start_wait = span_s(2),
                .members = m->named == world_founders(w) ? 1 : 2 + (uint32_t)(m->named ^ m->named >> 32),
                .initial_standby = c->initial_standby,
                .vacant = world_all_nodes(w) & ~m->named,
                .config = 1 + m->file + (m->named << 8),
                /* A configuration may omit the last group only if there are no placement constraints. A node
                 * cannot enforce constraints for a group that it does not know. */
                .group_count = (uint8_t)(c->groups - (m->file & 4 && c->groups > 1 && !c->words)),
        };
        if (c->arbiter)
                s->arbiter = c->arbiter->kind;
        s->arbiter_forgets = c->arbiter == &arbiter_fence;
        s->arbiter_dead = c->arbiter_dead;
        s->fenceable = c->fence ? world_all_nodes(w) : 0;
        s->unfencing = c->unfence ? world_all_nodes(w) : 0;
        for (uint8_t i = 0; i < c->nodes; i++)
                s->fence_delay[i] = span_ms(2000); /* longer than a fence device takes */
        for (uint8_t i = 0; i < c->nodes; i++)
                if (i < sizeof(names) / sizeof(names[0]))
                        text_copy(s->node_name[i], CLUSTER_NAME, names[i]);
                else
                        snprintf(s->node_name[i], CLUSTER_NAME, "node%u", i);
        for (uint8_t i = 0; i < c->nodes; i++)
                s->node_id[i] = text_id(s->node_name[i]);
        for (uint8_t i = 0; i < c->nodes; i++)
                s->capacity[i] = c->words & WORDS_ROOM ? 2 : 0;
        for (uint8_t g = 0; g < s->group_count; g++)
                make_group(c, m->file, g, &s->group[g]);
        if (c->arbiter && c->arbiter->settings)
                c->arbiter->settings(w, s);
        settings_of_release(m->release, s);
        if (m->older)
                settings_of_first_release(w, s);
}

/* Returns the index of group `g` in the node's settings, or -1. The groups of the world and of each node are
 * both sorted by name, so the index is `g` itself if the node has the group. */
int machine_group(const struct world *w, const struct machine *m, uint8_t g)
{
        const struct cluster_settings *s = machine_settings(w, m);

        return g < s->group_count && s->group[g].id == world_group_id(g) ? g : -1;
}

void world_configure(struct world *w, uint8_t node, uint32_t file, bool reload)
{
        struct machine *m = &w->machine[node];
        struct cluster_settings *next = &w->settings[node][!m->settings_used];

        m->file = file;
        w->was_plain |= file & FILE_PLAIN;
        w->dead_most = span_max(w->dead_most, world_file_timing(&w->config, file).dead);
        if (!reload || !m->core_up || m->paused)
                return;
        make_settings(w, m, next);
        if (cluster_reconfigure(m->brain, next) != 0)
                return; /* the reload is rejected, for example because it omits a held group */
        m->settings_used = !m->settings_used;
        m->file_used = file;
        machine_step(w, m, &(struct cluster_event){.kind = CLUSTER_EV_TIME});
}

bool world_file_waits(const struct world *w, uint8_t node)
{
        const struct machine *m = &w->machine[node];

        return m->core_up && m->file_used != m->file;
}

/* --- One iteration of the core's event loop --- */

void machine_step(struct world *w, struct machine *m, struct cluster_event *ev)
{
        if (!m->core_up || m->paused)
                return;
        ev->now = machine_clock(w, m);
        w->steps++;
        cluster_step(m->brain, ev, &w->todo);
        if (w->config.pace_restarts) /* Restart times can raise the tuned timeout. */
                w->dead_most = span_max(w->dead_most, cluster_document(m->brain)->timing.dead);
        if (ev->kind != CLUSTER_EV_COPY)
                do_todo(w, m);
}

static void tell(struct world *w, const struct machine *m, const struct note *n)
{
        size_t room = STORY_MAX - w->story_length;

        if (w->story) {
                int length = snprintf(w->story + w->story_length, room, "%s %s %s: %s\n",
                                      world_name(w, machine_index(w, m)), note_kind_name(n->kind), n->subject,
                                      n->text);
                if (length > 0 && (size_t)length < room)
                        w->story_length += (size_t)length;
        }
        if (w->config.trace)
                fprintf(w->config.trace, "[%10.3f] %s > %s %s: %s\n", (double)w->now / 1000,
                        world_name(w, machine_index(w, m)), note_kind_name(n->kind), n->subject, n->text);
}

static void count_said(struct world *w, struct machine *m)
{
        if (w->now / 1000000 != m->said_second) {
                m->said_second = w->now / 1000000;
                m->said = 0;
        }
        uint32_t each = ++m->said / (w->config.nodes - 1U);
        if (each > w->said_most)
                w->said_most = each;
        if (w->config.trace && each == 150 && m->said % (w->config.nodes - 1U) == 0)
                fprintf(w->config.trace, "[%10.3f] %s says a lot\n", (double)w->now / 1000,
                        world_name(w, machine_index(w, m)));
}

static void speak(struct world *w, struct machine *m, uint64_t to_mask)
{
        instant now = machine_clock(w, m);

        for (uint8_t to = 0; to_mask; to++, to_mask >>= 1) {
                if (!(to_mask & 1))
                        continue;
                cluster_speak(m->brain, now, to, &w->message);
                if (m->older || w->machine[to].older) {
                        w->message.disk_error = 0;
                        w->message.unable = 0;
                        w->message.copy_count = 0;
                        w->message.lock[0] = '\0';
                        w->message.pace.repeats = false;
                        w->message.restart = (struct restart_report){0};
                }
                if (w->machine[to].older && w->message.has_document)
                        w->message.document.timing.heartbeat =
                                document_heartbeat_before(&w->message.document.timing);
                count_said(w, m);
                world_send(w, machine_index(w, m), to, &w->message);
        }
}

void machine_save(struct world *w, struct machine *m)
{
        struct happening h = {.kind = HAPPEN_SAVED, .node = machine_index(w, m), .life = m->life};

        if (m->writes)
                return;
        m->writes = true;
        cluster_state_to_save(m->brain, &m->writing, &h.serial);
        world_happen(w, span_add(world_random_span(w, w->config.save_min, w->config.save_max), m->disk_more),
                     h);
}

static void group_result(struct world *w, struct machine *m, uint8_t g, span in,
                         enum cluster_event_kind result)
{
        world_happen(w, in,
                     (struct happening){.kind = HAPPEN_GROUP,
                                        .node = machine_index(w, m),
                                        .life = m->held[g].job,
                                        .serial = (uint32_t)m->life,
                                        .group = g,
                                        .epoch = m->held[g].epoch,
                                        .result = result});
}

static bool other_holds(const struct world *w, const struct machine *m, uint8_t g)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (&w->machine[i] != m && w->machine[i].powered && w->machine[i].held[g].exclusive)
                        return true;
        return false;
}

void machine_tell_fit(struct world *w, struct machine *m, uint8_t g)
{
        struct held *h = &m->held[g];
        int index = m->core_up ? machine_group(w, m, g) : -1;

        if (index < 0 || m->paused)
                return;
        if (h->waiting && !m->unable[g]) {
                h->waiting = false;
                if (!engine_has(w, g))
                        group_result(w, m, g,
                                     w->config.freeze_timeout.us
                                             ? h->start_time
                                             : world_random_span(w, span_us(100), w->config.start_max),
                                     CLUSTER_EV_STARTED);
        }
        machine_step(w, m,
                     &(struct cluster_event){.kind = CLUSTER_EV_FIT,
                                             .group = (uint8_t)index,
                                             .yes = !m->unfit[g] && !m->unable[g],
                                             .unable = m->unable[g],
                                             .files = m->backlog[g],
                                             .text = m->unable[g]  ? "no carrier"
                                                     : m->unfit[g] ? "a check is down"
                                                                   : "all is there"});
}

/* Carries out an action on the lock, as src/daemon/core/control/locks.c does. */
static void do_lock(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct held *h = &m->held[WORLD_LOCK];
        enum cluster_event_kind result = CLUSTER_EV_WARMED;
        span took = span_us(50);

        h->job = ++w->order;
        h->epoch = a->epoch;
        if (a->kind == ACTION_STOP) {
                took = span_add(world_random_span(w, span_us(50), w->config.stop_max), m->trouble.stop_more);
                h->stopping = h->releasing = true;
                supervisor_watch(w, m);
                result = CLUSTER_EV_STOPPED;
        } else if (a->kind == ACTION_START && h->orphan) {
                /* the lock from the previous havend has expired by now */
                machine_set_exclusive(w, m, WORLD_LOCK, false);
        }
        if (a->kind == ACTION_START && m->asks) {
                h->starting = true;
                machine_set_exclusive(w, m, WORLD_LOCK, true);
        }
        if (a->kind == ACTION_START || a->kind == ACTION_ADOPT)
                result = h->exclusive ? CLUSTER_EV_STARTED : CLUSTER_EV_ENDED;
        group_result(w, m, WORLD_LOCK, took, result);
}

static void start_group(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct held *h = &m->held[a->group];
        /* Where outages are measured (schedule_bound.c), `start_max` covers the warm part too, as it does in a
         * failover. */
        span longest = span_sub(w->config.start_max, w->config.freeze_timeout.us ? h->warm_time : SPAN_ZERO);
        span took = span_add(world_random_span(w, span_us(100), span_max(longest, span_us(100))),
                             m->trouble.start_more);
        bool fails = world_chance(w, w->config.start_fails + m->trouble.start_fails);

        if (a->probe && w->probes_see && other_holds(w, m, a->group)) {
                group_result(w, m, a->group, span_ms(60), CLUSTER_EV_REFUSED);
                return;
        }
        world_check_order(w, m, a->group);
        h->first_epoch = h->frozen ? h->first_epoch : a->epoch;
        if (h->frozen)
                world_check_resume(w, m, a->group, a->epoch);
        else if (guest_is(w, a->group))
                guest_start(w, m);
        else
                w->starts[a->group]++;
        w->started[a->group] = h->started = h->frozen ? h->started : w->now;
        took = h->frozen ? span_ms(1) : span_add(took, w->config.start_min);
        h->start_time = took;
        h->frozen = h->stopping = false;
        h->starting = true;
        h->everywhere = machine_settings(w, m)->group[a->group].everywhere;
        machine_set_exclusive(w, m, a->group, true);
        h->waiting = m->unable[a->group];
        if (engine_has(w, a->group) && (h->waiting || !fails)) /* the engine reports the start itself */
                engine_lead(w, m, a->group, a->epoch);
        else if (!h->waiting)
                group_result(w, m, a->group, took, fails ? CLUSTER_EV_START_FAILED : CLUSTER_EV_STARTED);
}

static void stop_group(struct world *w, struct machine *m, const struct cluster_action *a)
{
        span took = span_add(world_random_span(w, span_us(50), w->config.stop_max), m->trouble.stop_more);

        m->held[a->group].stopping = m->held[a->group].releasing = true;
        if (guest_is(w, a->group))
                guest_kill_agent(m);
        m->held[a->group].waiting = false;
        m->held[a->group].warm_time = SPAN_ZERO;
        if (engine_has(w, a->group))
                engine_leave(w, m, a->group);
        supervisor_watch(w, m);
        if (a->early)
                group_result(w, m, a->group, span_min(took, span_ms(1)), CLUSTER_EV_RELEASED);
        group_result(w, m, a->group, took,
                     world_chance(w, m->trouble.stop_fails) ? CLUSTER_EV_STOP_FAILED : CLUSTER_EV_STOPPED);
}

/* A database keeps running as the primary while its group is frozen. */
static void freeze_group(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct held *h = &m->held[a->group];

        h->stopping = h->releasing = true;
        supervisor_watch(w, m);
        world_happen(w, world_random_span(w, span_us(50), w->config.stop_max),
                     (struct happening){.kind = HAPPEN_GROUP,
                                        .node = machine_index(w, m),
                                        .life = h->job,
                                        .group = a->group,
                                        .epoch = h->epoch,
                                        .result = CLUSTER_EV_FROZEN,
                                        .yes = !world_chance(w, w->config.start_fails)});
}

static void do_action(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct held *h = &m->held[a->group];

        if (a->kind == ACTION_ANNOUNCE || a->kind == ACTION_ASK || a->kind == ACTION_ASK_NO_MORE)
                return; /* these actions do not affect which node holds a group */
        if (a->kind == ACTION_FENCE) {
                machine_fence(w, m, a->node);
                return;
        }
        if (a->lock) {
                do_lock(w, m, a);
                return;
        }
        world_account(w, w->now);
        h->frozen &= a->kind == ACTION_START && (a->parked || epoch_equal(h->epoch, a->epoch));
        h->job = ++w->order;
        h->epoch = a->epoch;
        switch (a->kind) {
        case ACTION_WARM:
                if (m->backlog[a->group])
                        break;
                h->warm_time = world_random_span(w, SPAN_ZERO, w->config.start_max);
                group_result(w, m, a->group, h->warm_time, CLUSTER_EV_WARMED);
                break;
        case ACTION_START: start_group(w, m, a); break;
        case ACTION_MIGRATE_PREPARE:
        case ACTION_MIGRATE_TO:
        case ACTION_MIGRATE_ABORT:
        case ACTION_MIGRATE_FROM: guest_act(w, m, a); break;
        case ACTION_STOP_LATER:
                h->stopping = h->releasing = true;
                supervisor_watch(w, m);
                break;
        case ACTION_ADOPT:
                if (guest_is(w, a->group) && h->exclusive && !guest_recover(w, m))
                        break;
                if (engine_has(w, a->group) && h->exclusive) {
                        engine_lead(w, m, a->group, a->epoch);
                        break;
                }
                group_result(w, m, a->group, span_us(500),
                             h->exclusive ? CLUSTER_EV_STARTED : CLUSTER_EV_START_FAILED);
                break;
        case ACTION_STOP: stop_group(w, m, a); break;
        case ACTION_FREEZE: freeze_group(w, m, a); break;
        case ACTION_ANNOUNCE:
        case ACTION_ASK:
        case ACTION_ASK_NO_MORE:
        case ACTION_FENCE: break;
        }
}

static void write_ledger(struct world *w, struct machine *m)
{
        const struct cluster_promise *p = cluster_promise(m->brain);
        instant deadline = cluster_promise_deadline(p);
        bool lease_moved = deadline.us != m->ledger.lease_end.us;

        if (!instant_before(machine_clock(w, m), m->ledger.lease_end))
                world_account(w, w->now); /* account for the time without a lease */
        memcpy(&m->ledger, p,
               offsetof(struct cluster_promise, tenure) + p->tenure_count * sizeof(p->tenure[0]));
        m->ledger.lease_end = deadline;
        for (uint8_t g = 0; g < machine_settings(w, m)->group_count; g++)
                if (p->tenure[g].hold >= HOLD_STARTING && p->tenure[g].hold != HOLD_STOPPING &&
                    p->tenure[g].hold != HOLD_STUCK)
                        m->held[g].gate = deadline;
        if (m->held[WORLD_LOCK].exclusive && !m->held[WORLD_LOCK].orphan)
                m->held[WORLD_LOCK].gate = deadline;
        if (lease_moved)
                supervisor_watch(w, m);
}

static void exit_core(struct world *w, struct machine *m)
{
        world_account(w, w->now);
        if (cluster_detach(m->brain)->state == DETACH_EXITING) {
                machine_end_core(w, m);
                m->detached = true;
                return;
        }
        m->core_up = m->powered = false;
        engine_power_off(w, m);
        supervisor_watch(w, m);
}

static void do_todo(struct world *w, struct machine *m)
{
        /* `todo` is valid only until the arbiter is called, because the arbiter may run the next step. */
        const struct todo *todo = &w->todo;
        const struct arbiter_model *arbiter = w->config.arbiter;

        write_ledger(w, m);
        for (uint8_t i = 0; i < todo->note_count; i++)
                tell(w, m, &todo->note[i]);
        for (uint8_t i = 0; i < todo->action_count; i++)
                do_action(w, m, &todo->action[i]);
        speak(w, m, todo->speak_to);
        world_check_step(w, m);
        if (todo->save)
                machine_save(w, m);
        engine_told(w, m);
        if (todo->exit) {
                exit_core(w, m);
                return;
        }
        m->due = machine_truth(m, cluster_deadline(m->brain));
        bool asks = todo->question.ask != ARBITER_NOTHING;
        if (arbiter && arbiter->stepped)
                arbiter->stepped(w, w->arbiter_memory, machine_index(w, m));
        if (arbiter && asks)
                arbiter->asked(w, w->arbiter_memory, machine_index(w, m));
}

/* --- Starting and stopping a node --- */

/* Returns whether a new core may treat a group that is missing from its configuration as stopped, as
 * src/daemon/core/dispatch.c does. It may if the group was never held, or if the supervisor has released it. The
 * supervisor's release does not suffice for exclusive data, whose resources may run outside the processes
 * that the supervisor kills. */
static bool let_go(const struct world *w, const struct machine *m, uint8_t g, const struct cluster_tenure *t)
{
        if (t->hold == HOLD_NONE || t->hold == HOLD_WARM)
                return true;
        return (!w->config.data || g == WORLD_LOCK) && !m->held[g].exclusive &&
               instant_reached(machine_clock(w, m), m->ledger.lease_end);
}

static bool is_free(const struct world *w, const struct machine *m, const struct cluster_tenure *t)
{
        if (t->lock[0])
                return epoch_none(t->epoch) || let_go(w, m, WORLD_LOCK, t);
        for (uint8_t g = 0; g < w->config.groups; g++)
                if (t->group == world_group_id(g))
                        return machine_group(w, m, g) < 0 && let_go(w, m, g, t);
        /* The first release has a placeholder instead of a group with replicated data. The placeholder has an
         * empty node list, so no node has ever held it. */
        return !m->older;
}

static void forget_released(const struct world *w, const struct machine *m, struct cluster_promise *p)
{
        for (uint8_t i = 0; i < p->tenure_count; i++)
                if (is_free(w, m, &p->tenure[i]))
                        p->tenure[i].hold = HOLD_NONE;
}

/* Chooses the configuration for a new core. The end of a lease does not stop an `everywhere` group or a group
 * on a detached node. If such a group is running and is missing from the file, the core therefore continues
 * with the previous configuration (src/daemon/core/config/saved_config.c). */
static void choose_file(const struct world *w, struct machine *m)
{
        const struct held *last = &m->held[w->config.groups - 1];

        if (m->file & 4 && last->exclusive && (last->everywhere || m->ledger.detached))
                m->file = m->file_used;
        m->file_used = m->file;
}

void machine_boot_core(struct world *w, struct machine *m, bool first)
{
        struct cluster_start start = {
                .incarnation = {.boot = m->boot, .core = ++m->core},
                .state_valid = m->state_valid,
                .state = m->disk,
                .first_core = first,
                .promise = m->ledger,
                .now = machine_clock(w, m),
        };

        world_note_apart(w);
        m->life++;
        m->core_up = true;
        m->paused = m->writes = m->detached = false;
        memset(m->hearing, 0, sizeof(m->hearing));
        choose_file(w, m);
        make_settings(w, m, &w->settings[machine_index(w, m)][m->settings_used]);
        forget_released(w, m, &start.promise);
        if (w->config.arbiter && w->config.arbiter->starts)
                w->config.arbiter->starts(w, w->arbiter_memory, machine_index(w, m));
        cluster_init(m->brain, machine_settings(w, m), &start, &w->todo);
        m->seen = m->disk.document.version;
        m->seen_leading = false;
        do_todo(w, m);
        for (uint8_t g = 0; g < w->config.groups; g++)
                if (m->unfit[g] || m->unable[g])
                        machine_tell_fit(w, m, g);
        machine_tell_asks(w, m);
        if (w->config.unfence)
                world_storage(w, machine_index(w, m), !m->lacks_storage);
        if (w->config.watchdog.us) /* the timeout is extended for drift, as in haven-core */
                machine_step(w, m,
                             &(struct cluster_event){.kind = CLUSTER_EV_WATCHDOG,
                                                     .wait = timing_stretched(w->config.watchdog)});
}

void machine_boot(struct world *w, struct machine *m)
{
        m->powered = true;
        memset(m->held, 0, sizeof(m->held));
        machine_boot_haven(w, m);
}

void machine_boot_haven(struct world *w, struct machine *m)
{
        m->supervisor_paused = false;
        m->boot++;
        m->core = 0;
        m->ledger = (struct cluster_promise){.last_answer = machine_clock(w, m)};
        machine_boot_core(w, m, true);
}

static void machine_end_core(struct world *w, struct machine *m)
{
        uint8_t node = machine_index(w, m);

        m->core_up = m->writes = false;
        machine_wakes(w, m, w->now + 1);
        m->life++;
        for (uint8_t g = 0; g < HELD_MAX; g++)
                m->held[g].job = ++w->order; /* discards the results of pending actions */
        supervisor_watch(w, m);
        if (w->config.arbiter && w->config.arbiter->dies)
                w->config.arbiter->dies(w, w->arbiter_memory, node, false);
}

void machine_kill_core(struct world *w, struct machine *m, span back_after)
{
        machine_end_core(w, m);
        world_happen(
                w, back_after,
                (struct happening){.kind = HAPPEN_CORE_BACK, .node = machine_index(w, m), .life = m->life});
}
