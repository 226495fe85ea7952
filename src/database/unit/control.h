/* The process that keeps root privileges for haven-data, to install the drop-in and to start the unit. */
#pragma once

struct unit_server {
        const char *name, *user, *engine, *config, *data, *state;
};

/* Carries out the orders on standard input (protocol.h) until haven-data exits. Returns an exit status. */
int unit_control(const struct unit_server *server);
/* Rewrites the drop-ins of an earlier release, which would otherwise stay until havend runs. Returns an exit status. */
int unit_refresh(void);
