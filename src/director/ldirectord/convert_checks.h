/* Converts the health checks of a service in an ldirectord.cf file to haven's health checks. Used by
 * ldirectord_build_plan(). */
#pragma once

#include "director/ldirectord/parser.h"
#include "director/plan.h"

/* Maximum number of health checks per real server: one that only connects, and one that sends a request
 * (ldirectord's "negotiate"). */
#define LDIRECTORD_CHECKS_MAX 2

/* Remembers which of a service's checks have already been validated. Most servers of a service differ only in
 * their addresses, so the validation need not be repeated. Must be zeroed before the first server of each
 * service. */
struct ldirectord_validation_cache {
        /* For each check: 0 if not yet validated, otherwise the length of the longest validated URL, or 1 if
         * the check has no URL. */
        size_t url_length[LDIRECTORD_CHECKS_MAX];
};

/* Builds the health checks for server `s` of service `service`. `to` must be zeroed, and the caller frees its
 * elements even on failure. A count of 0 means that the server is not checked. Returns 0, -EINVAL with
 * `ret_error` set, or -ENOMEM. */
int ldirectord_build_checks(const struct ldirectord_service *service, const struct ldirectord_server *s,
                            struct ldirectord_validation_cache *tried,
                            struct config_check to[static LDIRECTORD_CHECKS_MAX], size_t *ret_count,
                            struct ldirectord_error *ret_error);
/* If haven can only partly perform the health check that ldirectord.cf specifies for the service, returns a
 * message that explains the limitation. Otherwise returns "". */
const char *ldirectord_describe_check_limitation(const struct ldirectord_service *service);
