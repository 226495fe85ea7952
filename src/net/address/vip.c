/* Creates and frees the per-process state for virtual IPs, and passes changes of interfaces on to the
 * addresses. */
#include "net/address/address.h"

#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "net/address/tcp_reset.h"
#include "net/address/neighbor/unresolved.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool takeover_floats(void *takeover, const struct ip *ip)
{
        const struct takeover *t = takeover;

        return locals_find(&t->floating, ip, NULL) != NULL;
}

/* Updates all addresses after a change of the interface tables. An event callback can free any address. The
 * loop is still safe, because a freed address keeps its memory and its `next` pointer until the next
 * iteration of the event loop. */
static void on_change(void *user)
{
        struct takeover *t = user;

        gate_keep(t); /* Attach the filter first, because an address might be added to a new interface. */
        for (struct address *a = t->first; a; a = a->next)
                if (!a->freed)
                        address_sync(a);
        unresolved_retry(&t->requests, &t->interfaces);
        vmac_keep(t);
}

int takeover_new(uv_loop_t *loop, struct takeover **ret_takeover)
{
        struct takeover *t = calloc(1, sizeof(*t));
        char cause[PRIVILEGE_TEXT];
        int r;

        if (!t)
                return -ENOMEM;
        t->loop = loop;
        t->began = instant_now();
        t->lease_end = t->telling_since = t->survey.asked_at = INSTANT_LONG_AGO;
        t->sender = wire_sender_open();
        if (t->sender < 0)
                log_error("cannot open the packet socket for ARP and IPv6 neighbor discovery: %s",
                          privilege_explain(CAP_NET_RAW, t->sender, cause));
        r = t->sender < 0 ? t->sender : netlink_open(&t->requests);
        if (r == 0)
                r = watch_new(loop, &t->requests, &t->interfaces, on_change, t, &t->watch);
        if (r == 0)
                r = share_new(loop, &t->share);
        if (r < 0) {
                takeover_free(t);
                return r;
        }
        r = connections_probe();
        /* The supervisor has already reported a missing CAP_NET_ADMIN, so do not blame the kernel for it. */
        if (r < 0 && (r != -EPERM || privilege_has(CAP_NET_ADMIN)))
                log_info(
                        "the kernel cannot reset TCP connections (%s); when a group moves, clients that are waiting for a response will have to time out before they reconnect",
                        strerror(-r));
        *ret_takeover = t;
        return 0;
}

void takeover_free(struct takeover *t)
{
        if (!t)
                return;
        assert(!t->first);
        vmac_keeper_free(t->vmac_keeper);
        survey_free(&t->survey);
        share_free(t->share);
        watch_free(t->watch);
        gate_ahead_free(t->ahead);
        gate_free(t->gate);
        netlink_close(&t->requests);
        if (t->sender >= 0)
                close(t->sender);
        interfaces_free(&t->interfaces);
        locals_free(&t->floating);
        free(t->gate_exclude);
        free(t->own);
        free(t);
}

bool takeover_interface_of(struct takeover *t, const struct ip *local, char name[static TAKEOVER_NAME],
                           bool *ret_carrier)
{
        const struct link *link = interfaces_carrying(&t->interfaces, local);

        if (!link)
                return false;
        text_copy(name, TAKEOVER_NAME, link->name);
        *ret_carrier = link->carrier;
        return true;
}
