/* The feature level that this release supports (docs/internals/rules.md, rule 27). */
#include "cluster/document.h"

/* The feature levels are:
 *   1  the first release
 *   2  FEATURE_REPLICATION: groups with replicated data
 *   3  FEATURE_LOCKS: locks
 *   4  FEATURE_MAINTENANCE: maintenance of one group, resource or node
 *   5  FEATURE_MIGRATION: live migration
 *   6  FEATURE_DETACH: detached nodes
 *   7  FEATURE_FREEZE: frozen groups
 *   8  FEATURE_RECOVERY: recovery without an operator
 *   9  FEATURE_COMPARISON: the comparison of DRBD's copies */
uint8_t release_max_feature_level(void)
{
        return FEATURE_NEWEST;
}
