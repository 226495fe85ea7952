/* Reports what changes when haven takes control of a MariaDB server, and what prevents haven from doing
 * so. */
#pragma once

#include "resource/database/engine.h"
#include "resource/database/mariadb/config/option_files.h"

/* Returns true if haven can run the server with its option files. Otherwise stores the first reason in
 * `why`. */
bool maria_is_compatible(struct data_context *d, char why[static DATA_TEXT_SIZE]);
/* Prints each incompatibility and each overridden option on a separate line, for `haven check`. */
void maria_print_compatibility(struct data_context *d);
/* Prints how the command line of the server overrides the option files. */
void maria_print_overrides(struct data_context *d, const struct maria_file_options *file);
