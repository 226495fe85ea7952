/* Restores a held virtual IP that other software has removed, unless that happens too often. */

#include "net/address/address.h"

#include <stdio.h>
#include <string.h>

/* More than LIMIT removals within WINDOW_S seconds indicate a network manager that will keep removing the
 * address. The group is then better off on another node. */
#define LIMIT    RESTORE_LIMIT
#define WINDOW_S 60

/* `ip addr flush`, and thus every network restart, repeats its removals until no address is left. All
 * removals within BURST therefore count as one. From the second of them on, the address is restored only
 * after PAUSE, so that the flush can finish. */
#define BURST span_s(1)
#define PAUSE span_ms(50)

static void lost(struct address *a, const char *why)
{
        address_gone(a, ADDRESS_ABSENT, why);
        address_emit(a, ADDRESS_EV_LOST, "%s", why);
}

/* Adds the address again. On failure, reports ADDRESS_EV_LOST and returns false. */
static bool put_back(struct address *a, instant now)
{
        char why[ADDRESS_TEXT];
        int r = lease_write(a, now);

        if (r < 0) {
                snprintf(why, sizeof(why), "the address was removed from %s and cannot be restored: %s",
                         a->device, strerror(-r));
                lost(a, why);
                return false;
        }
        if (a->wire && a->carrier)
                wire_announce(a->wire); /* A neighbor's request might have gone unanswered meanwhile. */
        return true;
}

static bool is_fight(struct address *a, instant now)
{
        instant *oldest = &a->removed_at[a->removals % LIMIT];

        if (a->removals >= LIMIT && instant_before(now, instant_add(*oldest, span_s(WINDOW_S))))
                return true;
        *oldest = now;
        a->removals++;
        return false;
}

static void removed_by_others(struct address *a, instant now)
{
        char why[ADDRESS_TEXT];

        if (instant_before(now, instant_add(a->burst_at, BURST))) {
                address_due(a, DUE_RESTORE, instant_add(now, PAUSE));
                return;
        }
        if (is_fight(a, now)) {
                snprintf(
                        why, sizeof(why),
                        "another program removed the address from %s more than %d times in %d s; haven no longer "
                        "restores it; check the network manager or DHCP client",
                        a->device, LIMIT, WINDOW_S);
                lost(a, why);
                return;
        }
        a->burst_at = now;
        if (put_back(a, now))
                address_emit(
                        a, ADDRESS_EV_REMOVED,
                        "another program removed the address from %s; haven restored it (%u time%s so far)",
                        a->device, a->removals, a->removals == 1 ? "" : "s");
}

void restore_removed(struct address *a)
{
        instant now = instant_now();

        if (a->due[DUE_RESTORE].us != INSTANT_NEVER.us)
                return;
        if (lease_over(a, now)) {
                address_gone(a, ADDRESS_ABSENT,
                             "not assigned: this node's permission to run groups (lease) expired");
                address_emit(
                        a, ADDRESS_EV_RELEASED,
                        "this node's permission to run groups (lease) expired, and the kernel removed the address");
        } else if (instant_before(now, a->kernel_end)) {
                removed_by_others(a, now);
        } else if (put_back(a, now)) {
                address_emit(
                        a, ADDRESS_EV_REMOVED,
                        "the kernel removed the address from %s because haven renewed its lifetime (valid_lft) too "
                        "late. haven restored the address; check whether this node is overloaded",
                        a->device);
        }
}

void restore_due(struct address *a, instant now)
{
        if (address_is_held(a) && !lease_over(a, now) &&
            !interfaces_has(&a->takeover->interfaces, address_home(a), &a->ip))
                put_back(a, now);
}
