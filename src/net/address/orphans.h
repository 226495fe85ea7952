/* Removes the routes and policy rules whose virtual IP is gone. */
#pragma once

/* Removes those of haven's routes and rules whose virtual IP this machine no longer has, and logs a failure.
 * The kernel has to visit every route, so do not call this function on an event loop. */
void vip_remove_orphaned_routes(void);
