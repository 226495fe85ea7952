/* Validates a configuration after build/build.h has checked its individual settings. This stage finds
 * contradictions, duplicates and combinations that cannot work.
 *
 * Every judge_*() function records errors with tree_mistake() and warnings with tree_note(). These functions
 * also run when the build stage has found errors, so they must tolerate incomplete values. */
#pragma once

#include "config/parser/syntax_tree.h"

/* Runs all validations. */
void judge(struct tree *t, const struct config *c);

/* Validates the heartbeat links. Defined in links.c. */
void judge_links(struct tree *t, const struct config *c);
/* Returns the reason why `ip` cannot be the address of a host that other hosts reach, or NULL if it can. */
const char *address_unusable(const struct ip *ip);
/* Validates a check of a group or a watch. This function and the next two are defined in check.c. */
void judge_check(struct tree *t, const struct config_check *k);
/* Validates a check of a node. */
void judge_own_check(struct tree *t, const struct config_check *k);
/* Validates a check of a director's pool. Earlier releases did not validate these checks, so errors are
 * reported only if strict() is true. */
void judge_pool_check(struct tree *t, const struct config_check *k);
