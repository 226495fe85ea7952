/* The feature level that this release supports (docs/internals/rules.md, rule 27). */
#include "cluster/document.h"

uint8_t release_max_feature_level(void)
{
        return FEATURE_NEWEST;
}
