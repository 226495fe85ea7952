/* The BGP announcement of an `address` or `anycast` resource: its status, its problems, and its effect on the
 * node's eligibility for the group.
 *
 * haven never configures the routing daemon. It marks the address in the kernel, and the daemon exports what
 * it finds there, so the daemon can restart or reload at any time. The mark has a metric, which the daemon
 * sends as the route's MED (multi-exit discriminator). For BIRD, the mark is a route to the address, with
 * the address as its source. When the address is removed or expires, the kernel deletes that route (IPv4) or
 * clears its source (IPv6). FRR prefers the connected route of the address to any such route, so for FRR the
 * mark is the metric of the address itself. */
#pragma once

#include "resource/engine/resource_ops.h"

/* The metric of an anycast address that FRR must not announce. If FRR announces it anyway, any other node's
 * route is preferred. */
#define BGP_METRIC_DO_NOT_ANNOUNCE 1000001

struct bgp_announcement;

/* Begins to watch the routing daemon for `r`. Returns 0 or a negative errno. */
[[nodiscard]] int bgp_announcement_new(struct resource *r, struct bgp_announcement **ret_announcement);
/* Frees `b`, which may be NULL. */
void bgp_announcement_free(struct bgp_announcement *b);
/* Applies the reloaded settings. Returns 0 or a negative errno. */
[[nodiscard]] int bgp_announcement_reconfigure(struct bgp_announcement *b, const struct config_bgp *config);
/* Records that the routing daemon should now announce the address with this MED (multi-exit discriminator). 0
 * means that no announcement is expected. */
void bgp_announcement_expect_med(struct bgp_announcement *b, uint32_t med);
/* Records that the anycast address is on the loopback interface, but must not be announced because the health
 * checks have not passed. */
void bgp_announcement_expect_withdrawn(struct bgp_announcement *b);
/* Returns the status text, which is valid until the next call for `b`. */
const char *bgp_announcement_status_text(struct bgp_announcement *b);
/* Implements the `report_problems` operation of struct resource_ops. */
void bgp_announcement_report_problems(struct bgp_announcement *b, const struct problem_sink *to);

/* Returns the BGP MED (multi-exit discriminator) with which the group's owner in `epoch` announces a virtual
 * IP. The MED is never 0. Routers prefer the lowest MED, so a later epoch gets a lower one, except when the
 * value wraps around. */
uint32_t bgp_med_for_epoch(enum bgp_daemon_type daemon, struct engine_epoch epoch);
/* Removes the kernel routes that make BIRD announce the address of `r`, including those of earlier epochs.
 * Returns 0 or a negative errno. */
int bgp_remove_routes(const struct resource *r);
