/* Digests of the configuration, which nodes compare to verify that their configurations agree. The digest of
 * the whole configuration is computed from its canonical text; schema/schema.h explains how it stays stable
 * across releases. */
#pragma once

#include "config/config.h"

/* Sets `c->text` and all digests in `c`. The configuration must be valid. */
void config_compute_digests(struct config *c);
