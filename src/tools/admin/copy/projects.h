/* What `haven copy` does for compose projects: it adds their files to the paths of `same`, and transfers their images. */
#pragma once

#include "tools/admin/session.h"

/* --- The sending node --- */

/* Adds {PATH: group} to `paths`, and {group, name, id} to `images`, for the projects of this node's groups. */
bool copy_read_projects(const struct admin_session *s, json_t *paths, json_t *images,
                        char why[static ADMIN_ERROR_SIZE]);
/* Returns the node's answer {has_id, has_name, is_equal}, which is valid until the next request to that node. */
const json_t *copy_compare_image(struct admin_session *s, int node, const json_t *image,
                                 char why[static ADMIN_ERROR_SIZE]);
/* Sends the image unless the node has it, and gives it its name there. */
bool copy_send_image(struct admin_session *s, int node, const json_t *image,
                     char why[static ADMIN_ERROR_SIZE]);

/* --- The receiving node --- */

/* Answers the request "image". `*upload` is the session's connection to the engine, or -1. */
json_t *copy_handle_image_request(int *upload, const json_t *request, char why[static ADMIN_ERROR_SIZE]);
/* Creates the missing ones of the directories {PATH: owner and mode}, which are above `path`. */
bool copy_create_parents(const char *path, json_t *parents, char why[static ADMIN_ERROR_SIZE]);
