/* The options that a MariaDB or MySQL server needs after haven's removal. They form a marked block, which the server
 * reads after all other options of its default option files. */
#pragma once

#include <limits.h>

#define OPTION_BLOCK_BEGIN "# BEGIN haven"
#define OPTION_BLOCK_END   "# END haven"

/* Replaces the block with `options`, or removes it if `options` is "". Returns 0 or a negative errno, and the name of
 * the file in any case. */
[[nodiscard]] int option_file_set_block(const char *options, char ret_path[static PATH_MAX]);
