/* The part of an `address` resource that concerns its cloud provider (src/net/cloud).
 * resource/types/address/address.c calls these functions only for an address that has the setting
 * `provider`. */
#pragma once

#include "resource/engine/resource_ops.h"

struct address_provider;

/* Returns 0 or a negative errno. `r` must already have its address object. */
int address_provider_new(struct resource *r, struct address_provider **ret_provider);
void address_provider_free(struct address_provider *p);
/* Applies the settings of a reloaded configuration. Returns 0 or a negative errno. */
int address_provider_reconfigure(struct address_provider *p, const struct config_resource *config);

/* Has the provider assign the address, which is now on its interface, and reports the result of the start. */
void address_provider_start(struct address_provider *p);
/* Returns true if a start is waiting for the provider. */
bool address_provider_is_starting(const struct address_provider *p);
/* Takes over an address that an earlier haven-core has left on its interface. Returns false if that
 * haven-core had not completed the start. */
bool address_provider_adopt(struct address_provider *p);
/* Stops assigning the address. The provider's assignment stays as it is. */
void address_provider_stop(struct address_provider *p);
/* Verifies the assignment at once, because another node might have changed it. */
void address_provider_verify(struct address_provider *p);
/* Returns true while the switchover to this node must wait for a check of the provider's API. */
bool address_provider_delays_switchover(struct address_provider *p, struct engine_epoch epoch);
/* Returns true while this node declines a switchover, because that check has failed. */
bool address_provider_is_declining(const struct address_provider *p);

void address_provider_report_problems(struct address_provider *p, const struct problem_sink *to);
/* Returns the status text, with the provider's view and its age. The string is valid until the next call. */
const char *address_provider_status_text(struct address_provider *p);
