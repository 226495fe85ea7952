/* What the rest of haven-core needs to know about the `compose` resources. */
#pragma once

#include "base/json.h"
#include "resource/engine/engine.h"

struct resource;

/* Returns the directories that the volume `r` takes from the projects of its group, for argv_free(). Returns NULL while
 * they are unknown. */
char **compose_list_volume_paths(const struct resource *r);
/* Appends the files of the group's projects that must be equal on all nodes to the array `same`. */
void compose_add_same_paths(const struct engine *e, int group, json_t *same);
/* Lets the project start on `node` with that node's images and files. `differs` means that they are not those of the last run. Returns false if nothing was waiting for that. */
bool compose_accept_loss(const struct engine_note_store *notes, void *user, const char *project,
                         const char *node, bool differs);
