/* Reads and validates the configuration files in a worker thread, for a reload (reload.c). The largest
 * configuration takes seconds to process, and a disk can take even longer. Neither may delay a heartbeat.
 *
 * The worker thread shares no data with the rest of haven-core. */
#pragma once

#include "config/config.h"
#include "director/plan.h"
#include "net/heartbeat/key.h"

#include <uv.h>

/* The virtual services and real servers of one load balancer (`director` resource). The worker thread builds
 * this list, so that the event loop does not have to. */
struct loaded_director_plan {
        int group;    /* index into config->group */
        int resource; /* index into the group's resources */
        struct prebuilt_plan *prebuilt;
};

/* A `mirror` resource (a replicated directory) whose directory does not exist on this machine. */
struct missing_mirror_dir {
        int group;    /* index into config->group */
        int resource; /* index into the group's resources */
};

/* The result of reading the configuration. */
struct loaded_config {
        struct config *config; /* NULL after an error, which `messages` describes */
        struct keyring keys;
        size_t plan_count;
        struct loaded_director_plan *plan;
        size_t missing_dir_count;
        struct missing_mirror_dir *missing_dir;
        char *messages; /* messages for the operator, one per line, or "" */
};

struct config_loader;

/* Creates a loader, which reads the configuration in a worker thread. Returns 0 or a negative errno.
 *
 * `on_read` is called in the event loop. Its argument `fresh` is valid only during the call. The callback can
 * take ownership of the configuration by setting fresh->config to NULL. */
[[nodiscard]] int config_loader_new(uv_loop_t *loop, void (*on_read)(void *user, struct loaded_config *fresh),
                                    void *user, struct config_loader **ret_loader);
/* Frees the loader, which may be NULL. The `on_read` callback is not called afterwards. If the worker thread
 * is still reading, the loader is deliberately leaked, because waiting for the thread might block forever. */
void config_loader_free(struct config_loader *loader);
/* Starts to read the configuration file in the worker thread. Must not be called while a read is in
 * progress. */
void config_loader_start(struct config_loader *loader, const char *path, const char *data_dir);

/* A config_error_fn that prints to the stream `user`. */
void config_loader_print_error(void *user, const char *file, int line, const char *text);
