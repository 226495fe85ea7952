/* Restores a held virtual IP that other software has removed, unless that happens too often. */

#include "net/address/address.h"

#include <stdio.h>
#include <string.h>

/* More than REMOVALS_MAX removals within REMOVAL_WINDOW_S seconds indicate a network manager that will keep
 * removing the address. The group is then better off on another node. */
#define REMOVALS_MAX     RESTORES_PER_MINUTE_MAX
#define REMOVAL_WINDOW_S 60

/* `ip addr flush`, and thus every network restart, repeats its removals until no address is left. All
 * removals within REMOVAL_BURST_WINDOW therefore count as one. From the second of them on, the address is
 * restored only after RESTORE_DELAY, so that the flush can finish. */
#define REMOVAL_BURST_WINDOW span_s(1)
#define RESTORE_DELAY        span_ms(50)

static void report_address_lost(struct address *a, const char *why)
{
        address_reset(a, ADDRESS_ABSENT, why);
        address_emit_event(a, ADDRESS_EV_LOST, "%s", why);
}

/* Adds the address again. On failure, reports ADDRESS_EV_LOST and returns false. */
static bool restore_address(struct address *a, instant now)
{
        char why[VIP_STATUS_TEXT_SIZE];
        int r = vip_write_to_kernel(a, now);

        if (r < 0) {
                snprintf(why, sizeof(why), "the address was removed from %s and cannot be restored: %s",
                         a->device, strerror(-r));
                report_address_lost(a, why);
                return false;
        }
        if (a->endpoint && a->carrier)
                /* Announce the address, because a neighbor may have asked for it in vain while it was
                 * missing. */
                neighbor_send_announcement(a->endpoint);
        return true;
}

static bool exceeds_removal_limit(struct address *a, instant now)
{
        instant *oldest = &a->removed_at[a->removals % REMOVALS_MAX];

        if (a->removals >= REMOVALS_MAX &&
            instant_before(now, instant_add(*oldest, span_s(REMOVAL_WINDOW_S))))
                return true;
        *oldest = now;
        a->removals++;
        return false;
}

static void handle_external_removal(struct address *a, instant now)
{
        char why[VIP_STATUS_TEXT_SIZE];

        if (instant_before(now, instant_add(a->last_counted_removal_at, REMOVAL_BURST_WINDOW))) {
                address_schedule_task(a, VIP_TASK_RESTORE, instant_add(now, RESTORE_DELAY));
                return;
        }
        if (exceeds_removal_limit(a, now)) {
                snprintf(
                        why, sizeof(why),
                        "another program removed the address from %s more than %d times in %d s; haven no longer "
                        "restores it; check the network manager or DHCP client",
                        a->device, REMOVALS_MAX, REMOVAL_WINDOW_S);
                report_address_lost(a, why);
                return;
        }
        a->last_counted_removal_at = now;
        if (restore_address(a, now))
                address_emit_event(
                        a, ADDRESS_EV_REMOVED_AND_RESTORED,
                        "another program removed the address from %s; haven restored it (%u time%s so far)",
                        a->device, a->removals, a->removals == 1 ? "" : "s");
}

void vip_handle_missing_address(struct address *a)
{
        instant now = instant_now();

        if (a->due[VIP_TASK_RESTORE].us != INSTANT_NEVER.us)
                return;
        if (vip_is_lease_expired(a, now)) {
                address_reset(a, ADDRESS_ABSENT, "not assigned: this node's lease expired");
                address_emit_event(a, ADDRESS_EV_RELEASED,
                                   "this node's lease expired, and the kernel removed the address");
        } else if (instant_before(now, a->kernel_lifetime_end)) {
                handle_external_removal(a, now);
        } else if (restore_address(a, now)) {
                address_emit_event(
                        a, ADDRESS_EV_REMOVED_AND_RESTORED,
                        "the kernel removed the address from %s because haven renewed its lifetime (valid_lft) too "
                        "late. haven restored the address; check whether this node is overloaded",
                        a->device);
        }
}

void vip_restore_if_missing(struct address *a, instant now)
{
        if (address_is_held(a) && !vip_is_lease_expired(a, now) &&
            !interfaces_has_address(&a->manager->interfaces, address_effective_ifindex(a), &a->ip))
                restore_address(a, now);
}
