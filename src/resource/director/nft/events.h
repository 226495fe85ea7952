/* Receives the kernel's notifications of nftables changes, so that a director can restore its table at once,
 * for example after `nft flush ruleset`. */
#pragma once

#include <uv.h>

struct nft_events;

/* Calls `on_change` from the loop whenever the table might have changed, also by haven's own doing. `table`
 * must outlive the result. Returns 0 or a negative errno. */
int nft_events_new(uv_loop_t *loop, const char *table, void (*on_change)(void *user), void *user,
                   struct nft_events **ret_events);
/* Accepts NULL. */
void nft_events_free(struct nft_events *e);
