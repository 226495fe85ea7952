/* Converts the health checks of a service in an ldirectord.cf file to haven's health checks. Used by
 * ldirectord_plan(). */
#pragma once

#include "resource/director/ldirectord/parser.h"
#include "resource/director/plan.h"

#define LDIRECTORD_CHECKS 2 /* maximum per server: a connect check and a negotiate check */

/* Remembers which of a service's checks have already been validated. Most servers of a service differ only in
 * their addresses, so the validation need not be repeated. Must be zeroed before the first server of each
 * service. */
struct ldirectord_tried {
        /* For each check: 0 if not yet validated, otherwise the length of the longest validated URL, or 1 if
         * the check has no URL. */
        size_t url[LDIRECTORD_CHECKS];
};

/* Builds the health checks for server `s` of service `f`. `to` must be zeroed, and the caller frees its
 * elements even on failure. A count of 0 means that the server is not checked. Returns 0, -EINVAL with
 * `ret_mistake` set, or -ENOMEM. */
int ldirectord_checks(const struct ldirectord_service *f, const struct ldirectord_server *s,
                      struct ldirectord_tried *tried, struct config_check to[static LDIRECTORD_CHECKS],
                      size_t *ret_count, struct ldirectord_mistake *ret_mistake);
/* Returns a description of the part of the service's check that haven cannot perform, or "". */
const char *ldirectord_check_lack(const struct ldirectord_service *f);
