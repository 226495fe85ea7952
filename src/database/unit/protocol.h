/* The interface of haven-unit, which connects haven-data with the systemd unit of the database server's package
 * (docs/internals/processes.md). NAME is GROUP.RESOURCE. All sockets are of the type SOCK_SEQPACKET.
 *
 * haven-data starts `haven-unit control NAME USER ENGINE CONFIG DATA STATE` before it gives up root, and sends it a byte
 * of enum unit_order at a time. A drop-in makes the unit run `haven-unit REQUEST NAME USER UNIT` through haven-unit-env.
 * That command switches to USER, connects to haven-data and sends "REQUEST UNIT":
 *
 *   ask   ExecCondition=. May the unit start? The package's ExecStartPre= commands run only if it may.
 *   run   ExecStart=. The process becomes the server. The request continues with a NUL and the unit's environment. The
 *         answer continues with the path of the log, additional environment entries, an empty string, and the command
 *         line.
 *   ready ExecStartPost=. haven-data answers when the server accepts connections, or has exited. It closes the connection
 *         if "run" has not arrived yet.
 *   stop  ExecStop=. haven-data answers when it has stopped the server.
 *
 * Before systemd stops the unit, its companion runs `haven-unit announce NAME USER UNIT` (announce.h), which sends:
 *
 *   restarting  A start follows the next stop. An error means that the restart is to be canceled.
 *   stopping    The server is to stay stopped.
 *
 * An answer consists of NUL-terminated strings. The first is an error message, or empty. */
#pragma once

#include "base/path.h"

#define UNIT_DIRECTORY    "/run/haven-unit"
#define UNIT_NAME_SIZE    96
#define UNIT_MESSAGE_SIZE 65536
#define UNIT_FAILURE      255 /* A lower status of ExecCondition= would not make `systemctl start` fail. */
/* The only variable that haven-unit-env sets: a descriptor from which the others can be read, each with its NUL. */
#define UNIT_ENVIRONMENT_FD "HAVEN_ENVIRONMENT_FD"

/* haven-data has a "socket". For its successor, it keeps the unit's "environment", the name of an enum data_hold in
 * "hold", and the record of a "suspension". "cgroup" links to the unit's. */
#define UNIT_PATH(name, kind)        PATH_FORMAT(UNIT_DIRECTORY "/%s." kind, name)
#define UNIT_CGROUP(group, resource) PATH_FORMAT(UNIT_DIRECTORY "/%s.%s.cgroup", group, resource)

enum unit_order {
        UNIT_ADOPT,   /* Install the drop-in. Answers with the unit's name, or exits if there is none. */
        UNIT_DECLINE, /* The server is not the one that the package's unit runs. */
        UNIT_START,   /* The answer is an error message, or "". */
        UNIT_RECORD_CGROUP, /* The unit is starting. There is no answer. */
        UNIT_REPEAT_START,  /* Begin the running start again, without ending its job. There is no answer. */
};
