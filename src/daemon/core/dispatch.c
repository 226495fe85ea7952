/* The center of haven-core: passes each event to the cluster state machine and carries out the resulting
 * actions. Safety requires this order: first update the shared memory (docs/rules.md, rule 5), then start and
 * stop resources, and only then send messages. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/text.h"
#include "cluster/groups/detach.h"
#include "cluster/groups/maintenance.h"
#include "daemon/core/control/detach.h"
#include "daemon/core/group/freezing.h"
#include "daemon/core/group/maintenance.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/group/restart_times.h"
#include "daemon/core/quorum/unfence.h"
#include "resource/engine/exec/cgroup.h"

#include <assert.h>
#include <string.h>

/* Returns the value for `core_freezes` in shared memory. */
static bool freezes_behind_gate(const struct core *core)
{
        for (uint8_t g = 0; g < core->settings->group_count; g++)
                if (core->settings->group[g].freeze_timeout.us)
                        return core->config->gate != GATE_WISH_OFF && !core->gate_text[0];
        return false;
}

static void ledger_write(struct core *core)
{
        const struct cluster_promise *p = cluster_promise(core->brain);
        struct ledger *l = core->inherited.ledger;

        l->term = p->term;
        l->last_answer_us = p->last_answer.us;
        l->leading = p->leading;
        l->heard = p->heard;
        l->abreast = p->abreast;
        atomic_store(&l->core_freezes, freezes_behind_gate(core));
        for (uint8_t i = 0; i < p->tenure_count; i++) {
                const struct cluster_tenure *t = &p->tenure[i];
                struct ledger_group *g = ledger_group(l, t->group);
                assert(g); /* The shared memory has an entry for every possible group. */
                g->hold = t->hold;
                *ledger_group_copies(l, g) =
                        (struct ledger_copies){t->copies.asked, t->copies.wait, t->copies.serial};
                memcpy(l->lock[g - l->group], t->lock, sizeof(t->lock));
                ledger_group_seal(g, t->sealed);
        }
}

/* Passes a new expiry time of the lease to the supervisor, the eBPF lease filter and the engine.
 *
 * The filter has a single deadline for all addresses, so extending it unblocks all of them. That must not
 * happen to the addresses of a group that was lost when the previous lease expired, and that is still being
 * stopped. Such addresses are therefore blocked permanently first. */
static void lease_pass_on(struct core *core)
{
        struct ledger *l = core->inherited.ledger;
        instant before = ledger_lease_end(l), end = cluster_promise_deadline(cluster_promise(core->brain));

        if (end.us == before.us)
                return;
        bool ended = instant_reached(instant_now(), before);
        for (size_t i = 0; ended && i < core->config->group_count; i++) {
                enum ledger_hold state = ledger_state(&ledger_group(l, core->config->group[i].id)->state);
                if (state == LEDGER_RELEASING || state == LEDGER_FROZEN)
                        engine_lapse(core->engine, (int)i);
        }
        inheritance_renew(&core->inherited, end);
        takeover_lease(core->takeover, end);
        engine_lease(core->engine, end);
}

static bool group_named(const struct core *core, uint32_t group)
{
        for (size_t i = 0; i < core->config->group_count; i++)
                if (core->config->group[i].id == group)
                        return true;
        return false;
}

/* Tries to free the shared memory entry of a group that is no longer configured, and returns whether the
 * entry is free.
 *
 * haven-core cannot stop a group whose definition it lacks. The entry is therefore freed only after the lease
 * has expired, and the supervisor has removed the addresses and killed the processes. The entry of a group
 * with `exclusive = data` is not freed even then, because its resources may run outside haven's cgroup. */
static bool let_go(struct core *core, size_t i)
{
        struct ledger *l = core->inherited.ledger;
        struct ledger_group *g = &l->group[i];

        if (ledger_state(&g->state) == LEDGER_FREE)
                return true;
        if (l->group_data[i] || !instant_reached(instant_now(), ledger_lease_end(l)) ||
            core_address_forgotten(core) || (l->cgroup_root[0] != '\0' && cgroup_populated(l->cgroup_root)))
                return false;
        return ledger_group_free(g);
}

static void ledger_read(struct core *core, struct cluster_promise *ret_promise)
{
        struct ledger *l = core->inherited.ledger;
        struct cluster_promise *p = ret_promise;

        memset(p, 0, sizeof(*p));
        p->term = l->term;
        p->last_answer = (instant){l->last_answer_us};
        p->leading = l->leading;
        p->heard = l->heard;
        p->abreast = l->abreast;
        p->lease_end = ledger_lease_end(l);
        p->detached = ledger_is_detached(l);
        for (size_t i = 0; i < GROUPS_MAX; i++) {
                struct ledger_group *g = &l->group[i];
                if (g->group == 0)
                        continue;
                struct cluster_tenure *t = &p->tenure[p->tenure_count++];
                if (ledger_state(&g->state) ==
                    LEDGER_FROZEN) /* Only the haven-core that froze it can resume it. */
                        ledger_group_release_begin(g);
                bool gone = !group_named(core, g->group) && let_go(core, i);
                bool releasing = ledger_state(&g->state) == LEDGER_RELEASING;
                t->group = g->group;
                t->hold = gone ? HOLD_NONE : releasing ? HOLD_STOPPING : (enum hold_state)g->hold;
                t->epoch = (struct epoch){.term = g->epoch_term, .n = g->epoch_n};
                t->sealed = ledger_group_sealed(g);
                text_copy(t->lock, sizeof(t->lock), l->lock[i]);
                const struct ledger_copies *k = ledger_group_copies(l, g);
                t->copies = (struct copies_promise){.asked = k->asked, .wait = k->wait, .serial = k->serial};
        }
}

/* Tells the engine, for each group, whether this node might have to take the group over, so that its
 * resources can prepare in advance. That is the case if the group is meant to run and this node is not in
 * standby. */
static void get_ready(struct core *core)
{
        const struct document *d = cluster_document(core->brain);
        bool works = core->self >= d->member_count || !d->member[core->self].standby;

        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct assignment *a = document_group_at(d, g->id, i);
                bool wanted = a ? a->admin == GROUP_ENABLED : g->initial_state == INITIAL_STARTED;
                if (!maintenance_never_managed(&core->settings->group[i], d))
                        engine_ready(core->engine, (int)i, works && wanted,
                                     cluster_holds(core->brain, g->id) &&
                                             !cluster_parks(core->brain, (uint8_t)i));
        }
}

static void speak(struct core *core, uint64_t to)
{
        for (int node = 0; to; node++, to >>= 1) {
                if (!(to & 1))
                        continue;
                cluster_speak(core->brain, instant_now(), (uint8_t)node, &core->message);
                transport_send(core->transport, node, &core->message);
        }
}

static void end(void *user)
{
        struct core *core = user;

        inheritance_say(&core->inherited, SAY_STOPPED);
        uv_stop(core->loop);
}

/* Stops the local database replicas cleanly, and then exits. Replicas keep running after this node's groups
 * have stopped, so this is the last step of a shutdown. */
static void withdraw(struct core *core)
{
        if (!engine_withdraw(core->engine, end, core))
                end(core);
}

static void leave(struct core *core)
{
        core->exiting = true;
        core_before_forget(core);
        log_info("%s has stopped its groups and left the cluster", core->config->node[core->self].name);
        if (!core_notify_leave(core, withdraw))
                withdraw(core);
}

static void do_todo(struct core *core)
{
        const struct todo *todo = &core->todo;

        ledger_write(core);
        for (uint8_t i = 0; i < todo->action_count; i++)
                core_act_begins(core, &todo->action[i]);
        lease_pass_on(core);
        core_page_write(core);
        for (uint8_t i = 0; i < todo->note_count; i++)
                core_note(core, &todo->note[i]);
        for (uint8_t g = 0; g < (uint8_t)core->config->group_count; g++)
                engine_forbid_start(core->engine, g, cluster_may_run_elsewhere(core->brain, g));
        core_maintenance_turn(core);
        core_copies_turn(core);
        core_mirrors_turn(core);
        for (uint8_t i = 0; i < todo->action_count; i++)
                core_act(core, &todo->action[i]);
        speak(core, todo->speak_to);
        get_ready(core);
        core_notify_turn(core);
        for (uint8_t i = 0; i < todo->order_count; i++)
                core_order_done(core, &todo->order[i]);
        if (todo->save)
                core_save(core);
        if (todo->question.ask != ARBITER_NOTHING)
                core_ask_arbiter(core);
        if (todo->rearrange)
                core_again(core, "the cluster membership has changed");
        if (todo->exit && cluster_detach(core->brain)->state == DETACH_EXITING)
                core_detach_exit(core);
        else if (todo->exit)
                leave(core);
}

static void on_timer(uv_timer_t *timer)
{
        core_event(timer->data, &(struct cluster_event){.kind = CLUSTER_EV_TIME});
}

static void arm(struct core *core)
{
        instant due = cluster_deadline(core->brain);
        int64_t ms = span_to_ms(span_between(instant_now(), due));

        ledger_turn_set(core->inherited.ledger, due);
        core_page_awake(core, due);
        uv_update_time(core->loop);
        uv_timer_start(&core->timer, on_timer, (uint64_t)(ms > 0 ? ms : 0), 0);
}

static void queue(struct core *core, const struct cluster_event *event)
{
        assert(core->queued < CORE_QUEUE_MAX && event->kind != CLUSTER_EV_MESSAGE && !event->arbiter);
        struct core_event *e = &core->queue[core->queued++];
        e->event = *event;
        text_copy(e->text, sizeof(e->text), event->text ? event->text : "");
        e->event.text = e->text;
}

static void step(struct core *core, const struct cluster_event *event)
{
        struct cluster_event e = *event;

        if (core->exiting)
                return;
        e.now = instant_now(); /* The clock is read after the event has occurred (rule 19). */
        cluster_step(core->brain, &e, &core->todo);
        do_todo(core);
}

static void fence_turn(struct core *core)
{
        char text[NOTE_TEXT];

        fencer_look(core->fencer, core->config);
        core_unfence_turn(core);
        for (uint8_t i = 0; i < (uint8_t)core->config->node_count; i++)
                if (fencer_outcome(core->fencer, i)[0] && cluster_fence(core->brain, i) == FENCE_NONE &&
                    cluster_node(core->brain, i, instant_now(), text, sizeof(text)) != NODE_OFFLINE)
                        fencer_forget_outcome(core->fencer, i);
}

void core_event(struct core *core, const struct cluster_event *event)
{
        if (core->turning) {
                queue(core, event);
                return;
        }
        core->turning = true;
        step(core, event);
        for (size_t i = 0; i < core->queued; i++) {
                struct core_event e = core->queue[i];
                e.event.text = e.text;
                step(core, &e.event);
        }
        core->queued = 0;
        core->turning = false;
        if (!core->exiting)
                core_watchdog(core);
        core_restarts_turn(core);
        core_detach_turn(core);
        core_pill_turn(core);
        core_web_turn(core);
        if (!core->exiting) {
                core_locks_turn(core);
                core_watch_turn(core);
                core_since_turn(core);
                fence_turn(core);
                core_takeovers_turn(core);
                core_freezing_turn(core);
                core_restart_times_turn(core);
                core_problems_turn(core);
                core_view_turn(core);
                core_drill_turn(core);
        }
        if (!core->exiting)
                arm(core);
}

void core_begin(struct core *core)
{
        struct ledger *l = core->inherited.ledger;
        struct cluster_start start = {.incarnation = {.boot = l->boot, .core = l->core}};

        core_load(core, &start);
        core->founds = start.state_valid && start.state.document.version.n == 0;
        start.first_core = l->core == 1;
        ledger_read(core, &start.promise);
        /* Pass the inherited lease to the engine before any group is adopted. Resources that the previous
         * haven-core left in the kernel must not stay active beyond the end of that lease. */
        engine_lease(core->engine, start.promise.lease_end);
        start.now = instant_now();
        core->turning = true;
        cluster_init(core->brain, core->settings, &start, &core->todo);
        core_restart_times_recall(core);
        do_todo(core);
        if (start.state_valid)
                core_save_soon(core);
        core->turning = false;
        core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_TIME});
}
