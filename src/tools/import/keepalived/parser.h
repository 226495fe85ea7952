/* Parses keepalived.conf into a tree of directives. Handles comments, quotes, includes, parameters and
 * conditional lines. */
#pragma once

#include "tools/import/directive.h"

/* Parses the file and its includes, evaluating conditional lines for the node `id`. Returns NULL, after
 * recording an error for the import report, if the file cannot be read. */
struct directive *keepalived_parse_config(struct import *im, const char *path, const char *id);

/* Returns the character for the escape sequence whose backslash is at `*at`. Leaves `*at` at the last byte of
 * the sequence. */
char keepalived_unescape(const char **at);
