/* The mechanisms with which haven-core stops a node by force. Other nodes are fenced through fence agents.
 * This node is reset by the watchdog, which the supervisor controls, or immediately if a group fails to
 * stop. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/text.h"
#include "daemon/core/control/detach.h"
#include "daemon/core/quorum/unfence.h"
#include "state/watchdog.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>

/* --- Fencing other nodes --- */

static void on_fenced(void *user, int node, bool off, instant asked, const char *text)
{
        core_arbiter_fenced(user, node, off, asked);
        core_event(user, &(struct cluster_event){.kind = CLUSTER_EV_FENCED,
                                                 .node = (uint8_t)node,
                                                 .yes = off,
                                                 .asked = asked,
                                                 .text = text});
}

static void on_outcome(void *user, int node, const char *text)
{
        struct core *core = user;

        core_tell(core, "fence", CODE_FENCE_OUTCOME, core->config->node[node].name, 0, text);
}

int core_fence_open(struct core *core)
{
        int error = fencer_new(core->loop, on_fenced, core, &core->fencer);

        if (error)
                return error;
        fencer_on_outcome(core->fencer, on_outcome);
        core_pill_tell(core);
        return core_unfence_open(core);
}

void core_fence(struct core *core, int node)
{
        const char *refusal = core_unfence_forbids_fencing(core, node);

        if (!refusal)
                refusal = core_detach_forbids_fencing(core, node);
        if (refusal) {
                on_fenced(core, node, false, instant_now(), refusal);
                return;
        }
        int error = fencer_off(core->fencer, core->config, node);
        if (error)
                on_fenced(
                        core, node, false, instant_now(),
                        error == -EALREADY ? "the previous fencing attempt is still running"
                        : error == -ENODEV
                                ? "no fence device is configured for the node; add the node to a 'fence' section of haven.conf"
                                : strerror(-error));
}

/* --- Resetting this node --- */

static void wake_supervisor(struct core *core)
{
        if (core->inherited.ledger->watch_fd != -1)
                eventfd_write(core->inherited.ledger->watch_fd, 1);
}

/* Returns whether no group is being stopped or has failed to stop. The caller waits for this before it arms
 * the watchdog, so that everything that an earlier havend may have left running is stopped first. Opening the
 * watchdog device sends a keepalive. If that happened earlier, it would postpone a reset that other nodes
 * rely on to end those groups. */
static bool cleared(const struct core *core)
{
        const struct cluster_promise *p = cluster_promise(core->brain);

        for (uint8_t i = 0; i < p->tenure_count; i++)
                if (p->tenure[i].hold == HOLD_STOPPING || p->tenure[i].hold == HOLD_STUCK)
                        return false;
        return true;
}

static void want(struct core *core)
{
        const struct config_watchdog *w = &core->config->watchdog;
        struct ledger *l = core->inherited.ledger;

        text_copy(l->watchdog_device, sizeof(l->watchdog_device), w->device);
        l->watchdog_timeout_s = (uint32_t)((w->timeout.us + 999999) / 1000000);
        atomic_store(&l->watchdog_wanted, 1);
        wake_supervisor(core);
}

void core_watchdog(struct core *core)
{
        struct ledger *l = core->inherited.ledger;

        if (!core->config->watchdog.present)
                return;
        if (!atomic_load(&l->watchdog_wanted) && cleared(core))
                want(core);
        int32_t state = atomic_load(&l->watchdog_state);
        if (state == core->watchdog_state)
                return;
        core->watchdog_state = state;
        span wait = SPAN_ZERO;
        char text[VIEW_WATCHDOG];
        if (state == LEDGER_WATCHDOG_ARMED)
                wait = span_add(timing_stretched(watchdog_longest(l->watchdog_armed_s)),
                                core->config->watchdog.reset);
        core_tell(core, "watchdog",
                  state == LEDGER_WATCHDOG_ARMED ? CODE_WATCHDOG_ARMED : CODE_WATCHDOG_UNRELIABLE,
                  core->config->node[core->self].name, state == LEDGER_WATCHDOG_ARMED ? 0 : ALERT_BLOCKED,
                  core_watchdog_text(core, text));
        core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_WATCHDOG, .wait = wait});
}

const char *core_watchdog_text(struct core *core, char text[static VIEW_WATCHDOG])
{
        struct ledger *l = core->inherited.ledger;
        int32_t state = atomic_load(&l->watchdog_state);

        text[0] = '\0';
        if (!core->config->watchdog.present)
                return text;
        if (state == LEDGER_WATCHDOG_ARMED)
                snprintf(text, VIEW_WATCHDOG, "armed, %u s (%s)", l->watchdog_armed_s, l->watchdog_identity);
        else if (state == LEDGER_WATCHDOG_LOOSE)
                snprintf(text, VIEW_WATCHDOG,
                         "armed, %u s, but killing havend would disarm it; load %.31s with nowayout=1",
                         l->watchdog_armed_s, l->watchdog_identity);
        else if (state < 0)
                snprintf(text, VIEW_WATCHDOG, "not armed: %.40s: %s", l->watchdog_device, strerror(-state));
        else
                snprintf(text, VIEW_WATCHDOG, "not armed yet");
        return text;
}

void core_stop_failed(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        if (g->on_stop_failure != STOP_FAILURE_RESET)
                return;
        /* Do not reset for a group without an epoch. This havend never started such a group, and is only
         * cleaning up after an earlier havend. The same cleanup would fail after every reboot, so a reset
         * would cause a reboot loop. */
        const struct ledger_group *entry = ledger_group(core->inherited.ledger, g->id);
        if (!entry || entry->epoch_n == 0)
                return;
        core_tell(core, "fence", CODE_SELF_RESET, core->config->node[core->self].name, ALERT_DOWN,
                  "resetting this node: a group could not be stopped, and its configuration "
                  "requests a reset");
        atomic_store(&core->inherited.ledger->reset_wanted, LEDGER_RESET_STOP);
        wake_supervisor(core);
}
