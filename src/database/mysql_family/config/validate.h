/* Runs the MariaDB server program to check whether it accepts the option files. */
#pragma once

#include "database/engine.h"

/* Implements maria_flavor.build_validation_command() for MariaDB. */
char *const *maria_build_validation_command(const struct data_context *d);

/* Validates the option files and waits for the result. Returns false, with a message in `why`, if the server
 * would not start or the check fails. */
bool maria_validate_options(const struct data_context *d, char why[static DATA_TEXT_SIZE]);

/* Starts the validation of the option files in the background, as d->side_job. Returns 0 or a negative
 * errno. */
[[nodiscard]] int maria_start_option_validation(struct data_context *d, const char *job);
/* Returns the result of the background validation, in the same way as maria_validate_options(). */
bool maria_option_validation_passed(const struct data_context *d, char why[static DATA_TEXT_SIZE]);
/* Starts a job in d->side_job that prints a checksum of all options, including those in included files.
 * Returns 0 or a negative errno. */
[[nodiscard]] int maria_start_option_checksum(struct data_context *d, const char *job);

/* In MARIA_PRIVATE_DIR; the release series of the server that has last used the data, such as "8.0". */
#define MARIA_SERIES_FILE "series"
/* Writes that file for the connected server. */
void maria_record_series(struct data_context *d);
/* Returns false and sets the status text if the installed program would upgrade the data to a later series. */
bool maria_may_start_program(struct data_context *d);
