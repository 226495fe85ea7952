/* The setting `mac` of a virtual IP: a virtual MAC address that moves with it. */
#pragma once

#include "config/schema/schema.h"

extern const struct value_type value_type_mac;

bool config_has_virtual_mac(const struct config_resource *r);
/* Validates the virtual MAC addresses of all groups. Called by config_validate(). */
void config_validate_macs(struct config_tree *t, const struct config *c);
