/* Determines the program and the user of a systemd service, as far as a readiness check can test them. */
#pragma once

#include <limits.h>

struct libsystemd;
struct sd_bus_message;

struct unit_command {
        /* The program of the first ExecStart= command. It is "" if there is none, if the command is allowed
         * to fail, or if the unit has its own view of the file system. */
        char program[PATH_MAX];
        /* The unit's User= setting. It is "" if the user cannot be checked in advance, as with DynamicUser=
         * or a numeric ID. */
        char user[LOGIN_NAME_MAX];
        /* Another command, service or mount starts first, and might provide the program. */
        bool has_preparation;
        bool has_watchdog;           /* The unit has WatchdogSec=. systemd reveals that only after a start. */
        bool is_oneshot, is_forking; /* Type= */
        char init_script[256];       /* The script from which systemd has generated the unit, or "". */
        const char *freeze_blocker;  /* Why systemd cannot freeze the unit's processes, or NULL. */
};

/* Extracts a systemd unit's program and user from `m`, the reply to the D-Bus method GetAll. Returns 0 or a
 * negative errno. */
[[nodiscard]] int unit_command_read(const struct libsystemd *lib, struct sd_bus_message *m,
                                    struct unit_command *ret_command);
