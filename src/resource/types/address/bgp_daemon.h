/* Keeps track of a routing daemon by running haven-bgp (src/net/bgp). All addresses with the same BGP
 * settings share one such process. Nothing runs while no address is attached. */
#pragma once

#include "net/bgp/report.h"
#include "resource/engine/resource_ops.h"

/* One address that is attached to a daemon. The owner sets the first three members. */
struct bgp_client {
        struct ip ip;
        struct loop_timer *change_timer; /* Set to fire whenever the daemon's report has changed. */
        uint32_t med;                    /* The MED of the expected announcement, or 0 if none is expected. */

        enum bgp_route_status route; /* The state of the expected announcement. */
        struct bgp_daemon *daemon;
        struct bgp_client *next;
};

/* Attaches the client to the daemon with these settings, and detaches it from any other. Returns 0, or
 * -ENOMEM if nothing has changed. */
int bgp_daemon_attach(struct resource_context *world, const struct config_bgp *config, struct bgp_client *c);
void bgp_daemon_detach(struct bgp_client *c);
/* Changes the client's `med`, and queries the daemon again. */
void bgp_daemon_expect_med(struct bgp_client *c, uint32_t med);
/* Returns the current report of the client's daemon, or NULL before the first one. */
const struct bgp_report *bgp_daemon_get_report(const struct bgp_client *c);
/* Frees all daemon objects. All clients must have been detached. */
void bgp_daemons_free(struct resource_context *world);
