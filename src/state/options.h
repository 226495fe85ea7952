/* The command line of havend. haven-core is started with the same options. */
#pragma once

#include "config/config.h"
#include "state/paths.h"

#include <stdio.h>

struct daemon_options {
        char config[PATH_SIZE];
        char node[NAME_SIZE]; /* default: the host name */
        bool foreground;
        /* The argument of --can-take-over, or 0. If it is set, the program only tests whether it could
         * replace a running havend whose shared memory state has this layout version. */
        unsigned shared_state_version;
        char run_dir[PATH_SIZE];
        char state_dir[PATH_SIZE];
};

enum options_result {
        OPTIONS_RUN,
        OPTIONS_DONE,    /* --help or --version has been handled; exit with status 0 */
        OPTIONS_INVALID, /* an error was printed; exit with HAVEND_EXIT_CONFIG */
};

/* Parses the command line, and makes all paths absolute. Uses getopt_long(3), and therefore changes its
 * global variables. */
enum options_result options_parse(int argc, char **argv, FILE *out, FILE *errors,
                                  struct daemon_options *ret_options);

/* Size of the array for options_to_argv(). */
#define OPTIONS_ARGV_SIZE 14
/* Builds a NULL-terminated argument vector from which options_parse() returns the same options. The elements
 * point into `o` or to static storage. */
void options_to_argv(const struct daemon_options *o, const char *program,
                     char *argv[static OPTIONS_ARGV_SIZE]);
