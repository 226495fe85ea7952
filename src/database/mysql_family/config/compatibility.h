/* Reports what changes when haven takes control of a MariaDB server, and what prevents haven from doing
 * so. */
#pragma once

#include "database/engine.h"
#include "database/mysql_family/config/option_files.h"

struct maria_conflicts;

/* Adds a reason why haven cannot run the server. */
void maria_add_conflict(struct maria_conflicts *conflicts, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Returns true if haven can run the server with its option files. Otherwise stores the first reason in
 * `why`. */
bool maria_is_compatible(struct data_context *d, char why[static DATA_TEXT_SIZE]);
/* Prints each incompatibility and each overridden option on a separate line, for `haven check`. */
void maria_print_compatibility(struct data_context *d);
/* Writes the administrator's options for the temporary server of `haven check` (trial.h). That server must not
 * touch anything of the real one, which may be running. */
bool maria_write_trial_options(struct data_context *d, FILE *to, const char *directory);

/* MariaDB's functions of struct maria_flavor. */
void maria_find_conflicts(struct data_context *d, const struct maria_file_options *file,
                          struct maria_conflicts *conflicts);
void maria_print_changes(struct data_context *d, const struct maria_file_options *file);
