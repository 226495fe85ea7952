/* Declarations shared by the operations of `haven mirror`. */
#pragma once

#include "base/instant.h"
#include "config/config.h"
#include "resource/mirror/request/format.h"
#include "tools/cli/cli.h"

#include <limits.h>

/* This and MIRROR_NODE_LOCAL can be passed in place of a node index, to address the mirror's current primary
 * or this node. */
#define MIRROR_NODE_PRIMARY (-1)
#define MIRROR_NODE_LOCAL   (-2)

/* The state of one `haven mirror` subcommand while it processes one path in a mirrored directory. */
struct cli_mirror_context {
        const struct arguments *arguments;
        const struct config *config;
        const struct config_group *group;
        const struct config_resource *mirror;
        char path[PATH_MAX]; /* relative to the mirrored directory; "" for the whole directory */
        enum cli_status status;
        char error[MIRROR_REQUEST_ERROR_SIZE]; /* the reason why the last request to haven-mirror failed */
};

typedef void mirror_row_fn(struct cli_mirror_context *run, const json_t *row, void *user);

/* --- request.c --- */
/* Sends a request to `node`, an index into `config->node`, by way of this node's haven-mirror. The reply is a
 * series of JSON objects ("rows"), and `on_row` is called for each. The function adds `run->path` to
 * `request`, and consumes the reference. `silence` is the timeout for each row; 0 means no timeout. On
 * failure, returns false and stores the reason in `run->error` without printing it. */
bool cli_mirror_request(struct cli_mirror_context *run, int node, json_t *request, span silence,
                        mirror_row_fn *on_row, void *user);
/* Prints `run->error`, the reason why a request to `node` failed, and sets the exit status in
 * `run->status`. */
void cli_mirror_report_error(struct cli_mirror_context *run, int node);
/* Sends `request` to every node of the group, and consumes the reference. Adds the member "node" to each row
 * of the replies, and prints the rows sorted by path. With --json the rows are printed as JSON, and otherwise
 * by calling `print`. `none` is the message to print if there are no rows. */
void cli_mirror_query_and_print(struct cli_mirror_context *run, json_t *request,
                                void (*print)(const struct cli_mirror_context *run, const json_t *row),
                                const char *none);
/* Prints one result (row) from haven-mirror as a line of JSON. Adds the members "mirror" and "changed", and
 * makes "path" absolute. */
void cli_mirror_print_json(const struct cli_mirror_context *run, const json_t *row);
/* Prints the absolute path of the file that `row`, a result from haven-mirror, refers to. */
void cli_mirror_print_path(const struct cli_mirror_context *run, const json_t *row);

/* The operations of deleted_files.c. Each leaves its exit status in `run->status`. */
void cli_mirror_list_deleted(struct cli_mirror_context *run);
void cli_mirror_list_quarantined(struct cli_mirror_context *run);
void cli_mirror_discard(struct cli_mirror_context *run);
void cli_mirror_restore(struct cli_mirror_context *run);
