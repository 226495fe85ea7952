/* Receives the kernel's notifications of nftables changes, so that a director can restore its table at once,
 * for example after `nft flush ruleset`. */
#pragma once

#include <uv.h>

struct nft_events;

/* Calls `on_change` from the event loop whenever the nftables table named `table` might have changed, even if
 * haven made the change. `table` must remain valid until nft_events_free(). Returns 0 or a negative errno. */
[[nodiscard]] int nft_events_new(uv_loop_t *loop, const char *table, void (*on_change)(void *user),
                                 void *user, struct nft_events **ret_events);
/* Stops listening for nftables changes and frees `e`, which may be NULL. */
void nft_events_free(struct nft_events *e);
