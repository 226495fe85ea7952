/* Sets up the eBPF lease filter in haven-core, according to the setting `gate` and to the addresses that the
 * shared memory lists. Also handles a filter that an earlier haven-core or havend left behind. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/text.h"
#include "daemon/core/group/keep.h"
#include "daemon/core/quorum/quorum.h"

#include <stdio.h>
#include <string.h>

uint32_t core_lease_gate_id(const struct core *core)
{
        return text_hash(core->options.run_dir);
}

/* Adds the virtual IPs that the previous haven-core left behind to the eBPF lease filter. Traffic for an
 * address that is still held passes until the lease expires. Traffic for an address that is being released is
 * blocked. */
static bool add_inherited_addresses(struct core *core)
{
        struct shared_state *shared = core->inherited.shared;
        int error = 0;

        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY && !error; i++) {
                struct shared_address *a = shared_address_at(shared, i);
                enum shared_entry_state state = shared_entry_get_state(&a->state);
                if (state != SHARED_ENTRY_FREE)
                        error = vip_gate_add_address(core->vip_manager, &a->ip, a->prefix,
                                                     state == SHARED_ENTRY_HELD);
        }
        if (error)
                snprintf(core->lease_gate_error, sizeof(core->lease_gate_error),
                         "cannot add a virtual IP to the filter: %s", strerror(-error));
        return !error;
}

static bool open_lease_gate(struct core *core)
{
        if (vip_gate_load(core->vip_manager, core_lease_gate_id(core), core->lease_gate_error) < 0)
                return false;
        vip_set_lease_expiry(core->vip_manager, shared_state_lease_end(core->inherited.shared));
        return add_inherited_addresses(core);
}

void core_lease_gate_configure(struct core *core, const struct config *old)
{
        enum lease_gate_policy policy = core->config->gate;

        if (vip_gate_exclude_interfaces(core->vip_manager, core->config->gate_exclude) < 0)
                log_warning("cannot apply the setting 'gate-exclude': out of memory; reload again");
        if (old && old->gate == policy)
                return;
        vip_gate_set_required(core->vip_manager, policy == LEASE_GATE_POLICY_REQUIRE);
        core->lease_gate_error[0] = '\0';
        if (policy != LEASE_GATE_POLICY_OFF && open_lease_gate(core)) {
                if (!old)
                        core_keep_expect_keepers(core);
                vip_gate_attach_all(core->vip_manager);
                return;
        }
        /* Remove any eBPF lease filter that an earlier haven-core attached. Nothing would extend that
         * filter's expiry time, so it would block the virtual IPs permanently. */
        vip_gate_disable(core->vip_manager, core_lease_gate_id(core));
        if (policy == LEASE_GATE_POLICY_REQUIRE)
                log_error(
                        "this node brings up no virtual IP, because the mandatory eBPF packet filter ('gate = require') is unavailable: %s; fix this and run 'haven restart', or set 'gate = try' to run without the filter",
                        core->lease_gate_error);
        else if (policy == LEASE_GATE_POLICY_TRY)
                log_warning(
                        "the packet filter that blocks virtual IPs if haven hangs is unavailable: %s. Without it, a hung node might still answer on its virtual IPs for up to 2 s after a failover",
                        core->lease_gate_error);
}

void core_lease_gate_view(const struct core *core, struct view *v)
{
        bool in_force = vip_gate_get_status(core->vip_manager, v->gate_text);

        if (core->config->gate == LEASE_GATE_POLICY_OFF) {
                text_copy(v->gate, sizeof(v->gate), "off");
        } else if (core->lease_gate_error[0]) {
                text_copy(v->gate, sizeof(v->gate), "impossible");
                text_copy(v->gate_text, sizeof(v->gate_text), core->lease_gate_error);
        } else {
                text_copy(v->gate, sizeof(v->gate), in_force ? "in-force" : "incomplete");
        }
}
