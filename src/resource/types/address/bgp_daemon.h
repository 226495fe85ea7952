/* Keeps track of a routing daemon by running haven-bgp (src/net/bgp). All addresses with the same BGP
 * settings share one such process. Nothing runs while no address is attached. */
#pragma once

#include "net/bgp/report.h"
#include "resource/engine/resource_ops.h"

/* An address whose announcement by a routing daemon is monitored. The caller of bgp_daemon_attach() sets the
 * first three members. */
struct bgp_monitored_address {
        struct ip ip;
        struct loop_timer *change_timer; /* Set to fire whenever the daemon's report has changed. */
        uint32_t med;                    /* The MED of the expected announcement, or 0 if none is expected. */

        enum bgp_route_status route; /* Whether the routing daemon exports the route as expected. */
        struct bgp_daemon *daemon;
        struct bgp_monitored_address *next;
};

/* Starts monitoring the address `client` through the routing daemon with these settings, instead of any previous
 * daemon. Returns 0, or -ENOMEM, in which case `client` is unchanged. */
int bgp_daemon_attach(struct resource_context *world, const struct config_bgp *config,
                      struct bgp_monitored_address *client);
void bgp_daemon_detach(struct bgp_monitored_address *client);
/* Sets the MED with which the address should be announced (0 for no announcement), and queries the routing
 * daemon again. */
void bgp_daemon_expect_med(struct bgp_monitored_address *client, uint32_t med);
/* Returns the latest state that haven-bgp has reported for the routing daemon of `client`, or NULL if there is no
 * report yet. */
const struct bgp_report *bgp_daemon_get_report(const struct bgp_monitored_address *client);
/* Frees all daemon objects. All clients must have been detached. */
void bgp_daemons_free(struct resource_context *world);
