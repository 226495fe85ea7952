/* Sets up the eBPF lease filter in haven-core, according to the setting `gate` and to the addresses that the
 * shared memory lists. Also handles a filter that an earlier haven-core or havend left behind. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

uint32_t core_gate_instance(const struct core *core)
{
        return text_id(core->options.run_dir);
}

/* Adds the addresses of the previous haven-core to the filter. Traffic for an address that is still held
 * passes until the lease expires. Traffic for an address that is being released is blocked. */
static bool guard_held(struct core *core)
{
        struct ledger *l = core->inherited.ledger;
        int error = 0;

        for (size_t i = 0; i < ledger_addresses(l) && !error; i++) {
                struct ledger_address *a = ledger_address(l, i);
                enum ledger_hold state = ledger_state(&a->state);
                if (state != LEDGER_FREE)
                        error = takeover_gate_guard(core->takeover, &a->ip, a->prefix, state == LEDGER_HELD);
        }
        if (error)
                snprintf(core->gate_text, sizeof(core->gate_text),
                         "cannot add a virtual IP to the filter: %s", strerror(-error));
        return !error;
}

static bool open_gate(struct core *core)
{
        if (takeover_gate_open(core->takeover, core_gate_instance(core), core->gate_text) < 0)
                return false;
        takeover_lease(core->takeover, ledger_lease_end(core->inherited.ledger));
        return guard_held(core);
}

void core_gate_open(struct core *core, const struct config *old)
{
        enum gate_wish wish = core->config->gate;

        if (takeover_gate_exclude(core->takeover, core->config->gate_exclude) < 0)
                log_warning("cannot apply the setting 'gate-exclude': out of memory; reload again");
        if (old && old->gate == wish)
                return;
        takeover_gate_require(core->takeover, wish == GATE_WISH_REQUIRE);
        core->gate_text[0] = '\0';
        if (wish != GATE_WISH_OFF && open_gate(core)) {
                takeover_gate_hang(core->takeover);
                return;
        }
        /* Remove any filter that an earlier haven-core attached. Nothing would renew its lease, so it would
         * block the addresses permanently. */
        takeover_gate_turn_off(core->takeover, core_gate_instance(core));
        if (wish == GATE_WISH_REQUIRE)
                log_error(
                        "this node brings up no virtual IP, because the mandatory eBPF packet filter ('gate = require') is unavailable: %s; fix this and run 'haven restart', or set 'gate = try' to run without the filter",
                        core->gate_text);
        else if (wish == GATE_WISH_TRY)
                log_warning(
                        "the packet filter that blocks virtual IPs if haven hangs is unavailable: %s. Without it, a hung node might still answer on its virtual IPs for up to 2 s after a failover",
                        core->gate_text);
}

void core_gate_view(const struct core *core, struct view *v)
{
        bool in_force = takeover_gate_text(core->takeover, v->gate_text);

        if (core->config->gate == GATE_WISH_OFF) {
                text_copy(v->gate, sizeof(v->gate), "off");
        } else if (core->gate_text[0]) {
                text_copy(v->gate, sizeof(v->gate), "impossible");
                text_copy(v->gate_text, sizeof(v->gate_text), core->gate_text);
        } else {
                text_copy(v->gate, sizeof(v->gate), in_force ? "in-force" : "incomplete");
        }
}
