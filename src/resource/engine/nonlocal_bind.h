/* Lets a service bind to a virtual IP that its group adds only after the service has started.
 *
 * The sysctl ip_nonlocal_bind is enabled only while such a group is starting, because it affects every
 * program on the machine. A socket that is already bound stays bound when the sysctl is disabled again. */
#pragma once

#include "resource/engine/group/group.h"

/* Sets the sysctls according to the present state of the group and of all other groups. `ending` means that
 * the group is about to be freed. */
void nonlocal_bind_update(struct resource_group *g, bool ending);
/* Disables the sysctls if an earlier haven-core had enabled them and then crashed. */
void nonlocal_bind_recover(const struct resource_context *w);
