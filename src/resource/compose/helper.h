/* Internal header of haven-compose. */
#pragma once

#include "base/container/docker.h"
#include "base/container/running.h"
#include "resource/compose/project.h"
#include "resource/compose/protocol.h"

#include <sys/types.h>

/* The state of `haven-compose watch`. */
struct watcher {
        const char *name, *cache;
        char *const *files;
        json_t *command, *last_report;

        json_t *project; /* The last valid one, or NULL. */
        json_t *stamp;   /* Of the inputs that were last read. */
        char file_error[COMPOSE_ERROR_SIZE];
        json_t *taken_paths; /* {PATH: true} of all that was ever reported as data */

        json_t *containers; /* The engine's last descriptions of the project's containers. */
        char engine_error[DOCKER_ERROR_SIZE];
        instant engine_lost_at;
        instant quiet_at; /* Until then, an administrator's command might still be at work. */

        /* The members below belong to one run. */
        json_int_t run;
        bool has_begun;
        bool has_engine_restarted; /* since the containers were last judged */
        bool has_old_containers;   /* Compose has yet to replace those from an earlier stay on this node. */
        json_t *expected;          /* {SERVICE: true} */
        json_t *memory;            /* {SERVICE or ID: notes of repair.c} */
        json_t *entries;           /* {SERVICE: its entry in the record} */
        struct {
                pid_t pid; /* 0 unless `compose up` is running. */
                int pidfd, output;
                bool recreates;   /* It may replace outdated containers. */
                json_t *services; /* Those that it repairs; NULL for the start of the project. */
        } up;
        json_int_t examination; /* The last one that has ended. */
        bool is_examining;
        enum compose_phase phase;
        instant ready_since;
        instant unproven_until; /* Until then, a hang could still recur. It outlasts the run. */
        char text[COMPOSE_ERROR_SIZE], event[COMPOSE_ERROR_SIZE];
};

/* main.c */
/* Replaces `*command` with the newest one, and returns whether there was any. Exits when haven-core has. */
bool helper_receive_command(json_t **command);
/* Sends the report unless it equals `*last`, which takes over the reference. */
void helper_send_report(json_t **last, json_t *report);
/* Sends "POST /containers/ID/ACTION", and releases `body`. */
struct docker_reply helper_act_on_container(const json_t *container, const char *action, json_t *body);
/* The engine refuses to remove a running container, and keeps all volumes. */
struct docker_reply helper_remove_container(const json_t *container);
/* `policy` is written as in a compose file. */
struct docker_reply helper_set_restart_policy(const json_t *container, const char *policy);

[[noreturn]] void guard_main(const char *name, const char *cache);
[[noreturn]] void watcher_main(const char *name, const char *cache, char *const *files);

/* repair.c */
/* Ends the current run, and prepares the one that the command names. */
void repair_reset(struct watcher *w);
/* Returns whether `compose up` is starting the whole project. */
bool repair_is_starting(const struct watcher *w);
/* Returns true if `compose up` has just ended. */
bool repair_collect_up(struct watcher *w);
/* Takes the next step toward a running project, and sets the phase. Returns true if it has changed a container. */
bool repair_step(struct watcher *w);
/* Returns whether all containers have been working for a while. */
bool repair_is_stable(const struct watcher *w);
/* Records that the container was asked to stop, so that its exit is neither a crash nor the end of its work. */
void repair_note_stop(struct watcher *w, const char *id);

/* examination.c */
enum examination_result { EXAMINATION_PENDING, EXAMINATION_NO_FAULT, EXAMINATION_FAULT };
/* Runs the container's health check once for each `number`, without waiting for it. A fault is returned only once. */
enum examination_result examination_step(const json_t *container, json_t *notes, json_int_t number);

/* assess.c */
/* Returns the service's entry in the command's record, or NULL. */
const char *assess_find_entry(const struct watcher *w, const char *service);
/* Returns {unusable, differs, lacks} for a start on this node. With `prepares`, gives the recorded images their names. */
json_t *assess_node(struct watcher *w, bool prepares);
/* Returns {services, state, unlisted} for the containers of this run. */
json_t *assess_containers(struct watcher *w);
/* Returns the result of compose_list_paths(), or NULL. */
json_t *assess_paths(const struct watcher *w);
bool assess_has_image(const char *name);
/* Returns whether the running container has a directory that has since been replaced, or has become read-only. */
bool assess_has_stale_mount(const json_t *container);
