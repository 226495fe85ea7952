/* Deletes a node from the text of a configuration file, and leaves the rest of the text unchanged. Used by
 * snapshot.c. */
#pragma once

/* Returns a copy of `text` without the node. This deletes the node's section, the node's entries in the lists
 * of groups (`nodes`, `preference`) and of fence devices (`node`, `plug`), and any fence device that serves
 * only this node. Other references to the node remain, so the caller must validate the result. If
 * `keep_lines` is set, lines that become empty are kept, so that line numbers do not change. The caller frees
 * the result. */
char *remove_node_from_text(const char *text, const char *node, bool keep_lines);
