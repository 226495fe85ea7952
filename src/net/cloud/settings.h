/* Converts the configuration of a virtual IP into the settings that haven-cloud needs, and fills in the
 * providers' default URLs. */
#pragma once

#include "config/config.h"
#include "net/cloud/ipc.h"

/* Fills the account and the subject of a request, except for the subject's device. */
void cloud_request_from_config(const struct config_resource *config, const char *node,
                               struct cloud_request *ret_request);
