/* Converts the configuration of a virtual IP into the settings that haven-cloud needs, and fills in the
 * providers' default URLs. */
#pragma once

#include "config/config.h"
#include "net/cloud/ipc.h"

/* Fills `account` and `vip` of a request from the configuration. The caller sets `vip.device`. */
void cloud_request_from_config(const struct config_resource *config, const char *node,
                               struct cloud_request *ret_request);
