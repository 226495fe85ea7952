/* keepalived_read.h - keepalived.conf as a tree: comments, quotes, includes, parameters and conditional
 * lines. */
#pragma once

#include "import/directive.h"

/* The file and what it includes, as the node `id` reads it. NULL: it could not be read, which is remarked. */
struct directive *keepalived_read(struct import *im, const char *path, const char *id);

/* The character for the escape sequence whose backslash is at `*at`. Leaves `*at` at the last byte of the sequence. */
char keepalived_unescape(const char **at);
