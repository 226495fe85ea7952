/* Determines whether a node lacks a file of a group's setting `same` that the group's owner has. Such a node is not
 * verified, so it gets the group only in a failover (cluster/placement/planned.h).
 *
 * The nodes exchange short reports, which haven-inspect writes. A node can ask all nodes for new reports. Nothing is
 * known about a node that only a serial or disk link reaches, and it counts as complete. */
#pragma once

#include "base/bytes.h"
#include "base/problem/problem.h"
#include "daemon/core/core.h"

/* Returns 0 or -ENOMEM. */
int core_missing_files_open(void);
void core_missing_files_close(void);
/* Called after every event. `recheck_generation` is that of struct problem_sink. */
void core_missing_files_update(struct core *core, uint32_t recheck_generation);
/* Discards the report of another node that is offline or has restarted. */
void core_missing_files_reset_peer(const struct core *core, int node);
/* These functions write and read the reports that are attached to heartbeats. */
bool core_missing_files_write(int node, struct writer *w);
void core_missing_files_read(struct core *core, int node, struct reader *r);

/* Returns true if the command may cause a planned move. It is then passed to core_handle_command() again when the
 * nodes have compared their present files, or after a few seconds. */
bool core_missing_files_delay_command(struct core *core, const struct request *request,
                                      struct api_reply *reply);
/* Lets the group return to this node after a drill, whatever files the other node has. */
void core_missing_files_expect_return(uint32_t group_id);

/* Returns this node's verification as a target for the group. */
enum verification core_missing_files_verify(const struct core *core, int group);
/* Writes why the node is no target for one of the groups in the mask, and what to do. Returns false if files are not
 * the reason. With `is_public`, the text names no file in a private directory. */
bool core_missing_files_describe(const struct core *core, uint64_t groups, int node, bool is_public,
                                 char *text, size_t size);
/* Improves the cause and the remedy of this node's problem `same-path-differs` if the nodes have different files. */
void core_missing_files_explain_problem(const struct core *core, int group, const char *path,
                                        struct problem *p);
