/* The stop command of a unit's companion. systemd runs it as root, without the unit's environment, while the unit's own
 * job is still waiting. Only then can a restart be refused. */
#pragma once

/* Announces the unit's job to haven-data. `is_refused` sends a request (protocol.h). Returns an exit status. */
int unit_announce(char *unit, bool (*is_refused)(const char *word));
