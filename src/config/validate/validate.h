/* Validates a configuration after build/build.h has checked its individual settings. This stage finds
 * contradictions, duplicates and combinations that cannot work.
 *
 * Every validation function records errors with config_error() and warnings with config_warning(). These
 * functions also run when the build stage has found errors, so they must tolerate incomplete values. */
#pragma once

#include "config/parser/syntax_tree.h"

/* Runs all validations. */
void config_validate(struct config_tree *t, const struct config *c);

/* Validates the heartbeat links. Defined in links.c. */
void config_validate_links(struct config_tree *t, const struct config *c);
/* Returns the reason why `ip` cannot be the address of a host that other hosts reach, or NULL if it can. */
const char *config_host_address_error(const struct ip *ip);
/* Validates a check of a group or a watch. This function and the next two are defined in check.c. */
void config_validate_check(struct config_tree *t, const struct config_check *k);
void config_reject_everywhere_check(struct config_tree *t, const struct config_check *k);
/* Validates a check of a node. */
void config_validate_node_check(struct config_tree *t, const struct config_check *k);
/* Validates a check of a director's pool. Earlier releases did not validate these checks, so errors are
 * reported only if config_is_strict() is true. */
void config_validate_pool_check(struct config_tree *t, const struct config_check *k);
