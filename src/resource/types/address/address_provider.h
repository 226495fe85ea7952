/* The part of an `address` resource that concerns its cloud provider (src/net/cloud).
 * resource/types/address/address.c calls these functions only for an address that has the setting
 * `provider`. */
#pragma once

#include "resource/engine/resource_ops.h"

struct address_provider;

/* Creates the cloud provider state of an address resource. Returns 0 or a negative errno. The struct address
 * of `r` must already exist. */
[[nodiscard]] int address_provider_new(struct resource *r, struct address_provider **ret_provider);
void address_provider_free(struct address_provider *p);
/* Applies the settings of a reloaded configuration. Returns 0 or a negative errno. */
[[nodiscard]] int address_provider_reconfigure(struct address_provider *p,
                                               const struct config_resource *config);

/* Asks the cloud provider to route the address to this node, and later reports the outcome as the result of
 * the resource's start. The address must already be on its interface. */
void address_provider_start(struct address_provider *p);
/* Returns true if the resource's start is waiting for the cloud provider to assign the address. */
bool address_provider_is_starting(const struct address_provider *p);
/* Takes over an address that an earlier haven-core has left on its interface. Returns false if that
 * haven-core had not completed the start. */
bool address_provider_adopt(struct address_provider *p);
/* Stops trying to assign the address to this node. An existing assignment at the cloud provider is not
 * undone. */
void address_provider_stop(struct address_provider *p);
/* Checks at once that the cloud provider still routes the address to this node, because another node might
 * have reassigned it. */
void address_provider_verify(struct address_provider *p);
/* Makes the switchover to this node wait for a check of the provider's API. */
struct wait address_provider_delays_switchover(struct address_provider *p, struct engine_epoch epoch);
/* Returns true while this node refuses to be the target of a switchover, because its test of the cloud
 * provider's API has failed. */
bool address_provider_declines_switchover(const struct address_provider *p);

/* Returns the index of the node to which the provider was last known to route `ip`, or -1. `user` is passed
 * to `notes`, which may be NULL. */
int address_provider_find_holder(const struct engine_note_store *notes, void *user,
                                 const struct config *config, const struct ip *ip);

void address_provider_report_problems(struct address_provider *p, const struct problem_sink *to);
/* Returns the status text, which says where the cloud provider last reported the address to be, and how long
 * ago. The string is valid until the next call. */
const char *address_provider_status_text(struct address_provider *p);
