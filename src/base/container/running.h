/* Finds Docker's running containers without its engine, which might hang or be stopped while they run. The kernel
 * shows each container's cgroup, and the engine's file config.v2.json has its labels. */
#pragma once

#include "base/json.h"

#define CONTAINER_ID_LENGTH     64
#define CONTAINER_UDP_PORTS_MAX 16

/* The cgroups in which Docker's two cgroup drivers create those of containers, and then NULL. */
extern const char *const container_parent_cgroups[];

/* Returns the container whose cgroup has this name in the directory `parent`, or NULL if that is no container's name.
 * The result is {id, cgroup, name, project, service, directory, files, pid, stop_signal, stop_timeout, udp_ports}.
 * `udp_ports` lists the first UDP ports of the node that the container publishes. `project` is "" for a container
 * outside Compose. Only the first two members exist if the container is not in `docker_dir`. */
json_t *container_identify(const char *docker_dir, const char *parent, const char *name);
/* Returns the containers that have processes, in that form. */
json_t *container_list_running(const char *docker_dir);
/* Returns the engine's data directory according to /etc/docker/daemon.json. The result is valid until the next call. */
const char *container_find_docker_directory(void);
