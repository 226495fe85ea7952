/* The state of a `compose` resource, shared by the files of its driver. resource/compose/protocol.h describes its two
 * helpers. Every event only records its cause and calls compose_update(), which derives all commands and reports. */
#pragma once

#include "base/child/supervised.h"
#include "resource/compose/project.h"
#include "resource/compose/protocol.h"
#include "resource/engine/exec/program.h"
#include "resource/types/compose/compose.h"
#include "resource/types/compose/settings.h"

#define RECORD_SERVICES_SIZE (COMPOSE_SERVICES_MAX * ENTRY_LENGTH + 1)

/* What haven does next about a container that keeps failing. The numeric values are sent. */
enum compose_remedy { REMEDY_RESTART_PROJECT, REMEDY_MOVE, REMEDY_NONE };

/* How the project last ran. All nodes have the record, and keep it through a reboot. */
struct compose_record {
        char node[NAME_SIZE]; /* "" if haven has never started the project. */
        unsigned remedy, has_unreplicated_state;
        char services[RECORD_SERVICES_SIZE];
};

struct compose_resource;

struct compose_helper {
        struct compose_resource *compose;
        const char *verb;
        struct supervised process;
        json_t *command; /* The last one that the process has got. */
        json_t *report;  /* The last one; it outlasts the process. */
};

struct compose_resource {
        struct resource r;
        struct compose_helper guard, watcher;
        struct loop_timer *timer;
        char program[PROGRAM_PATH_SIZE];

        bool is_elsewhere; /* This node is known not to hold the group. */
        bool has_lost_lease, has_stop_timed_out;
        enum compose_guard_mode mode;
        json_int_t serial; /* Changes with the mode, and with each operation. */
        json_int_t run;

        uint32_t recheck_generation;
        enum compose_remedy remedy;
        instant unready_since; /* INSTANT_NEVER while the started project is ready. */
        instant last_stray;
        json_int_t examination;
        instant examination_began;
        json_t *hung; /* The member of that name in the watcher's command, or NULL. */
};

/* --- record.c --- */

/* Returns all zeros if the note is NULL or invalid. */
struct compose_record compose_parse_record(const char *note);
struct compose_record compose_read_record(const struct resource *r);
/* Also returns true if the project has no record. */
bool compose_has_last_run_here(const struct resource *r, const struct compose_record *record);
/* Returns true if this node need not match the record, because of that or because an operator has said so. */
bool compose_is_current(const struct resource *r, const struct compose_record *record);
/* Records that the project runs here, as the watcher has described it. */
void compose_write_record(const struct compose_resource *c);
void compose_delete_record(const struct resource *r);

/* --- health.c --- */

/* Returns why the project must not start on this node, or NULL. The text is valid until the next call. */
const char *compose_find_obstacle(const struct compose_resource *c);
bool compose_has_unreplicated_state(const struct compose_resource *c);
void compose_report_problems(struct resource *r, const struct problem_sink *to);

/* --- hang.c --- */

/* These implement resource_ops.get_part and resource_ops.on_hung_part. */
bool compose_get_part(const struct resource *r, size_t index, struct program_processes *ret_processes);
void compose_on_hung_part(struct resource *r, const struct program_processes *part, const char *why,
                          bool is_certain);
