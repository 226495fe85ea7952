/* Lets a service bind to a virtual IP that its group adds only after the service has started.
 *
 * The sysctl ip_nonlocal_bind is enabled only while such a group is starting, because it affects every
 * program on the machine. A socket that is already bound stays bound when the sysctl is disabled again. */
#pragma once

#include "resource/engine/group/group.h"

/* Enables the ip_nonlocal_bind sysctls if this group needs them now, and restores them once no group does.
 * `ending` means that the group is about to be freed. */
void nonlocal_bind_update(struct resource_group *g, bool ending);
/* Disables the ip_nonlocal_bind sysctls if an earlier haven-core had enabled them and then crashed. */
void nonlocal_bind_reset_after_crash(const struct resource_context *context);
