/* The messages between the driver of a `compose` resource and its two helpers. Each is one JSON object on descriptor 3.
 * The driver sends its whole intention whenever that changes, and a helper likewise sends its whole view. The numeric values
 * of the enums are sent. docs/internals/compose.md gives the reasons for the design.
 *
 * `haven-compose guard NAME CACHE` uses only the kernel.
 *   command  {serial, mode}
 *   report   {serial, running: {NAME: cgroup}, is_uncertain, killed}; `killed` names a container that has not stopped in
 *            time or, in the mode KILL, any container that had processes; the optional `udp_ports` is {NAME: [PORT]} of the
 *            node's UDP ports that the containers publish
 *
 * `haven-compose watch NAME CACHE FILE...` uses the engine and Compose.
 *   command  {run, is_passive, is_managed, is_current, keeps_containers, services, recheck, examination}; `run` is 0 unless
 *            the project is to run here, and changes with each start; `services` is that part of the record; `is_current`
 *            means that this node need not match it, and `keeps_containers` that it describes this node's containers; a new
 *            `examination` number asks for the containers' health checks; the optional `hung` is {cgroup, why, at}
 *            of the last container that was found hung, with the monotonic time in microseconds
 *   report   {run, phase, text, is_stable, services, state, unlisted, paths, unusable, differs, lacks, event, examination};
 *            `state` is {NAME: true} of the mounts that have files; `paths` is the result of compose_list_paths(), and is
 *            missing while that is unknown; `lacks` means that `differs` or `unusable` prevents a start; `examination` is
 *            the last one that has ended, if any */
#pragma once

#define COMPOSE_MESSAGE_SIZE 65536
#define COMPOSE_SOCKET_FD    3

enum compose_guard_mode {
        GUARD_ALLOW,
        GUARD_RESUME, /* Also thaws the containers. */
        /* In the following modes, no container can start. */
        GUARD_FREEZE,
        GUARD_STOP,
        GUARD_KILL,
};

/* Of two services, the later phase is the project's. */
enum compose_phase {
        COMPOSE_READY,
        COMPOSE_UNHEALTHY, /* A container has never passed its health check, and might still be recovering. */
        COMPOSE_FAILING,   /* Restarting a container has not helped. */
        COMPOSE_WAITING,
        COMPOSE_START_FAILED,
        COMPOSE_IMPOSSIBLE, /* Another attempt on this node would not help. */
};

/* The record has these hexadecimal digits for each service: hashes of its name and of its writable mounts, and the
 * beginning of its image's ID. */
#define ENTRY_NAME_DIGITS   6
#define ENTRY_MOUNTS_DIGITS 4
#define ENTRY_IMAGE_DIGITS  12
#define ENTRY_LENGTH        (ENTRY_NAME_DIGITS + ENTRY_MOUNTS_DIGITS + ENTRY_IMAGE_DIGITS)
