/* remove_node.h - deletes a node from the text of a configuration file, and leaves the rest of the text as it is. */
#pragma once

#include <stdbool.h>

/* Deletes the node's section, its entries in the lists of groups (`nodes`, `preference`) and of fence devices (`node`, `plug`), and
 * the fence devices that serve no other node. Other references remain, so the result must be validated. With `keep_lines`, no line
 * changes its number. The caller frees the result. */
char *remove_node_from_text(const char *text, const char *node, bool keep_lines);
