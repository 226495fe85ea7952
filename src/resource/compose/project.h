/* A compose project as Compose interprets its files. Every function blocks.
 *
 * A *project* is a JSON object:
 *   name, program, is_version_1
 *   docker_dir  the engine's data directory
 *   files       the compose files, including an override file that Compose would add
 *   inputs      {PATH: true} of all files that Compose might read
 *   services    {NAME: {image, restart, depth, shares_mounts, mounts}} of those that `up` starts; `depth` is the length
 *               of the longest chain of dependencies, and a mount is {source, target, is_volume, is_writable}
 *   volumes     {NAME: {key, path, is_external, is_plain}}; `path` is missing if the data is not on this machine
 *   anonymous   {"SERVICE:TARGET": true} of the volumes without a name
 *   networks    {NAME: true} of the external networks */
#pragma once

#include "base/json.h"

#define COMPOSE_ERROR_SIZE   512
#define COMPOSE_WRONG_NAME   "Compose calls this project" /* begins that error */
#define COMPOSE_SERVICES_MAX 40                           /* The record of a project must fit in one note. */

/* project.c */
/* Returns the path of Compose, or NULL. */
const char *compose_find_program(void);
/* Returns NULL with the reason in `why`. */
json_t *compose_read_project(const char *name, char *const *files, char why[static COMPOSE_ERROR_SIZE]);
/* Returns a value that changes with each of the files that decide about the project, which may be NULL. */
json_t *compose_stamp_inputs(const json_t *project, char *const *files);
/* A command line and its environment. The strings belong to the arguments of compose_build_command(). */
struct compose_command {
        char *argv[COMPOSE_SERVICES_MAX + 40];
        char *env[6];
        char directory[300];
};
/* `words` is a NULL-terminated list, such as {"config", NULL}. */
void compose_build_command(const json_t *project, char *const *words, struct compose_command *ret_command);
/* Builds `up -d`, which neither pulls nor builds. `services` is {NAME: anything}, or NULL for all. */
void compose_build_up_command(const json_t *project, bool keeps_containers, json_t *services,
                              struct compose_command *ret_command);
/* Returns the line of Compose's output that best explains a failure. Changes `output`. */
const char *compose_find_error(char *output);

/* paths.c */
enum compose_path_kind {
        COMPOSE_PATH_MACHINE, /* It belongs to each machine, or is on a network file system. */
        COMPOSE_PATH_SAME,    /* It must be equal on all nodes. */
        COMPOSE_PATH_DATA,    /* Containers write to the directory. */
        COMPOSE_PATH_OTHER, /* It is too large to be compared, or is written and contains the compose file. */
};
/* Returns false if the path belongs to each machine, like /run/docker.sock. Accesses no file. */
bool compose_is_replicable(const char *path);
/* Classifies the source of a bind mount as it is on this node. Stores it in `path`, with symbolic links resolved. */
enum compose_path_kind compose_classify_path(const json_t *project, const char *source, bool is_writable,
                                             char *path);
/* Returns {data, same, other}, each as {PATH: true}. No path of `data` or `same` is within another of them. */
json_t *compose_list_paths(const json_t *project);
/* Returns the key of `paths` that is the path or contains it, or NULL. */
const char *compose_find_enclosing(json_t *paths, const char *path);
