/* haven's drop-in for the unit of a database server. A function that returns false leaves the cause in unit_output. */
#pragma once

#include "base/system/systemd.h"
#include "database/unit/protocol.h"

#include <sys/types.h>

#define SYSTEMCTL(...) unit_run_systemctl(SYSTEMD_WORDS(__VA_ARGS__), span_s(60))

#define UNIT_OF_ALL_CLUSTERS "postgresql.service" /* Debian's instances are part of this unit. */

struct drop_in {
        char unit[UNIT_NAME_SIZE];
        char name[UNIT_NAME_SIZE]; /* GROUP.RESOURCE */
        char user[UNIT_NAME_SIZE];
        /* haven-data's directory, in which the server has its log and temporary files; may be "". */
        char state[512];
        bool is_ours; /* Set by drop_in_read(): the commands belong to this installation of haven. */
};

extern char unit_output[2048];

/* Returns true if the command succeeds, or if systemd is not running. */
bool unit_run_systemctl(const char *const *words, span limit);
/* Returns the mode of a unit's file, or 0. A masked unit and an alias are links. Does not ask systemd, which might hang. */
mode_t unit_file_mode(const char *unit);
bool unit_is_postgresql(const char *unit);

/* Writes the drop-in and the unit's companion (announce.h) unless they are current, and makes systemd load them. */
bool drop_in_install(const struct drop_in *d);
/* Returns true if systemd runs the drop-in's command. unit_output then has the unit's ActiveState. */
bool drop_in_is_effective(const struct drop_in *d);
/* Stops the service's socket unit, and keeps it from starting while the drop-in exists. */
bool drop_in_disable_socket(const struct drop_in *d);
/* Returns the service and its socket unit to their package. */
bool drop_in_remove(const struct drop_in *d);
/* Returns false if no release has installed a drop-in for the unit. */
bool drop_in_read(const char *unit, struct drop_in *ret_drop_in);
/* Calls `visit` for each drop-in that any release has installed. Returns true if all calls do. */
bool drop_in_for_each(bool (*visit)(const struct drop_in *d));
