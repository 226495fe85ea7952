/* Declarations shared by all parts of haven(8), the command-line tool. A single table of commands drives
 * dispatch, the usage text and shell completion.
 *
 * A command's function receives its options already parsed and its positional arguments ("words") already
 * counted. It returns the exit status. */
#pragma once

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

#define CLI_DEFAULT_SOCKET   "/run/haven/haven.sock"
#define CLI_DEFAULT_CONFIG   "/etc/haven/haven.conf"
#define CLI_DEFAULT_KEY_FILE "/etc/haven/key"
#define CLI_STATE_DIR        "/var/lib/haven"

enum cli_status {
        CLI_OK = 0,
        CLI_FAILED = 1, /* one line on stderr says why and what to do */
        CLI_USAGE = 2,
        CLI_NO_DAEMON = 3,
        /* only for `haven health`, which follows the Nagios convention: 1 is a warning, 2 is critical and 3
         * is unknown */
        CLI_HEALTH_UNKNOWN = 3,
        /* Exit statuses with which `haven run` reports its own outcome: the group has left this node, or the
         * program was not run. As with timeout(1), the values are chosen so that they are unlikely to clash
         * with the program's own statuses. */
        CLI_GROUP_LEFT_NODE = 124,
        CLI_PROGRAM_NOT_RUN = 125,
};

/* The options of all commands. Each value is a bit number in `command.options`, and an index into the arrays
 * of `struct arguments`. */
enum cli_option {
        OPTION_HELP,
        OPTION_JSON,
        OPTION_LINKS,
        OPTION_VERBOSE,
        OPTION_FOLLOW,
        OPTION_COUNT,
        OPTION_PRINT,
        OPTION_SECRETS,
        OPTION_AGAINST_RUNNING,
        OPTION_VALIDATE_AGENTS,
        OPTION_NODE,
        OPTION_REMOVE,
        OPTION_CONFIRM,
        OPTION_STATE_DIR,
        OPTION_FORCE,
        OPTION_DRY_RUN,
        OPTION_LIST,
        OPTION_RESTORE,
        OPTION_REMOVE_NODE,
        OPTION_CONFIG,
        OPTION_YES,
        OPTION_NO_WAIT,
        OPTION_ACCEPT_LOSS,
        OPTION_ALL,
        OPTION_PORT,
        OPTION_NODES,
        OPTION_TRY,
        OPTION_WITHIN,
        OPTION_OUTPUT,
        OPTION_ROTATE,
        OPTION_WAIT_FOR_GROUP,
        OPTION_GRACE,
        OPTION_WAIT_FOR_LOCK,
        OPTION_RECEIVER,
        OPTION_TIMEOUT,
        OPTION_REPAIR,
        OPTION_SINCE,
        OPTION_QUARANTINED,
        OPTION_USER,
        OPTION_CONFLICT_EXIT_CODE,
        OPTION_READ_ONLY,
        OPTION_WAIT_UNTIL_DONE,
        OPTION_IF_MISSING,
        OPTION_REPLACE_FILES,
        OPTION_WITNESS,
        OPTION_IF_LAST,
        OPTION_OPEN,
        OPTION_ADDRESS,
        OPTION_OWN_ADDRESS,
        OPTION_NODE_ADDRESS,
        OPTION_WITNESS_ADDRESS,
        OPTION_NAME,
        OPTION_CHECK,
        OPTION_MAIL,
        OPTION_MAIL_SERVER,
        OPTION_DRILL,
        OPTION_PROPOSAL,
        NUM_CLI_OPTIONS,
};

struct arguments {
        const char *socket;
        bool given[NUM_CLI_OPTIONS];
        const char *value[NUM_CLI_OPTIONS]; /* for options that take a value */
        int count;                          /* number of positional arguments */
        char **positional;                  /* the positional arguments, NULL-terminated */
};

struct command {
        const char *name;
        /* The arguments as shown in the usage text: placeholders in capitals, optional parts in []. */
        const char *arguments;
        int min_args;
        int max_args;
        uint64_t
                /* The allowed options, as a bit mask of 1 << enum cli_option. Every command accepts --json.
                 * If OPTION_JSON is in the mask, the command prints its own JSON; otherwise the generic
                 * result object of json_result.h is printed. */
                options;
        const char *summary;
        const char *help; /* description and examples for --help */
        enum cli_status (*run)(const struct command *command, const struct arguments *a);
};

/* All commands in the order of the usage text, terminated by an entry whose name is NULL. */
extern const struct command cli_commands[];

const struct command *command_find(const char *name);
/* Returns the name of the command that is most similar to a mistyped name, or NULL. */
const char *command_find_similar(const char *name);
/* Returns the exit status for a usage error. This is CLI_USAGE (2), except for `haven health`, whose status 2
 * would report the cluster as critical. */
enum cli_status command_usage_exit_status(const struct command *command);
/* Prints the reason and how to ask for help on stderr. Returns command_usage_exit_status(). */
enum cli_status command_usage_error(const struct command *command, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Prints "haven: REASON" on stderr. Returns CLI_FAILED. */
enum cli_status cli_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Prints `json` and a newline on stdout. `flags` are those of json_dumpf(). */
void cli_print_json(const json_t *json, size_t flags);
/* Flushes stdout. Returns CLI_OK if all output was written. Otherwise prints the reason and returns a
 * failure status. Commands that print continuously must call this function to notice that the reader of their
 * output has exited, because SIGPIPE may be ignored, as it is under systemd. */
enum cli_status cli_flush(void);

/* Separates options from positional arguments. Returns CLI_OK, or prints a usage error and returns its
 * status. `argv` starts after the command's name, and is rearranged. */
enum cli_status arguments_parse(const struct command *command, int argc, char **argv, struct arguments *ret);
/* Returns the long name of an option, without the leading dashes. */
const char *arguments_option_name(enum cli_option option);
void cli_print_usage(FILE *to);
void cli_print_command_usage(const struct command *command, FILE *to);
/* Prints the command's options that begin with `start`, one per line. */
void cli_print_option_completions(const struct command *c, const char *start, FILE *to);
/* Implements `haven --complete WORD...`: prints the completions of the last word, one per line. Prints
 * nothing if that word is a file name, which the shell completes itself. */
void cli_print_completions(const char *socket, int count, char **word, FILE *to);

/* Returns true if stdout is a terminal that supports escape codes for the cursor and colors. */
bool cli_is_ansi_terminal(void);
/* Returns true if stdout is a terminal that supports colors, and the environment variable NO_COLOR is not
 * set. */
bool cli_use_color(void);

/* Returns the name of the user who runs the command, for the record of who did what. Under sudo, returns the
 * name of the original user. The result is valid until the next call. */
const char *cli_user_name(void);

enum cli_status command_status(const struct command *command, const struct arguments *a);
/* Implements `haven health`. The exit status is a value of enum view_health, which follows the Nagios
 * convention. */
enum cli_status command_health(const struct command *command, const struct arguments *a);
enum cli_status command_checks(const struct command *command, const struct arguments *a);
enum cli_status command_agents(const struct command *command, const struct arguments *a);
enum cli_status command_test_alert(const struct command *command, const struct arguments *a);
enum cli_status command_ack(const struct command *command, const struct arguments *a);
enum cli_status command_silence(const struct command *command, const struct arguments *a);
enum cli_status command_lvs(const struct command *command, const struct arguments *a);
enum cli_status command_drain(const struct command *command, const struct arguments *a);
enum cli_status command_detach(const struct command *command, const struct arguments *a);
enum cli_status command_restart(const struct command *command, const struct arguments *a);
enum cli_status command_explain(const struct command *command, const struct arguments *a);
enum cli_status command_drill(const struct command *command, const struct arguments *a);
enum cli_status command_version(const struct command *command, const struct arguments *a);
enum cli_status command_watch(const struct command *command, const struct arguments *a);
enum cli_status command_events(const struct command *command, const struct arguments *a);
enum cli_status command_group_action(const struct command *command, const struct arguments *a);
enum cli_status command_wait(const struct command *command, const struct arguments *a);
enum cli_status command_move(const struct command *command, const struct arguments *a);
enum cli_status command_node_action(const struct command *command, const struct arguments *a);
enum cli_status command_restart_resource(const struct command *command, const struct arguments *a);
enum cli_status command_maintenance(const struct command *command, const struct arguments *a);
enum cli_status command_fence(const struct command *command, const struct arguments *a);
enum cli_status command_confirm_off(const struct command *command, const struct arguments *a);
enum cli_status command_reload(const struct command *command, const struct arguments *a);
enum cli_status command_confirm(const struct command *command, const struct arguments *a);
enum cli_status command_apply(const struct command *command, const struct arguments *a);
/* Runs `haven apply PATH` in a child process. Returns true if the command succeeded. */
bool cli_apply_config_file(const char *socket, const char *path);
/* cli_apply_is_unconfirmed() returns true if a `haven apply --confirm` is waiting for confirmation. In that
 * case, `haven confirm` calls cli_confirm_apply(). */
bool cli_apply_is_unconfirmed(const struct arguments *a);
enum cli_status cli_confirm_apply(const struct arguments *a);
enum cli_status command_copy(const struct command *command, const struct arguments *a);
enum cli_status command_rotate_key(const struct command *command, const struct arguments *a);
enum cli_status command_report(const struct command *command, const struct arguments *a);
enum cli_status command_check(const struct command *command, const struct arguments *a);
enum cli_status command_prove(const struct command *command, const struct arguments *a);
enum cli_status command_import(const struct command *command, const struct arguments *a);
enum cli_status command_password(const struct command *command, const struct arguments *a);
enum cli_status command_token(const struct command *command, const struct arguments *a);
enum cli_status command_keygen(const struct command *command, const struct arguments *a);
enum cli_status command_init(const struct command *command, const struct arguments *a);
enum cli_status command_setup(const struct command *command, const struct arguments *a);
enum cli_status command_invite(const struct command *command, const struct arguments *a);
enum cli_status command_join_cluster(const struct command *command, const struct arguments *a);
enum cli_status command_teardown(const struct command *command, const struct arguments *a);
enum cli_status command_database(const struct command *command, const struct arguments *a);
enum cli_status command_volume(const struct command *command, const struct arguments *a);
enum cli_status command_mirror(const struct command *command, const struct arguments *a);
enum cli_status command_disk(const struct command *command, const struct arguments *a);
enum cli_status command_files(const struct command *command, const struct arguments *a);
enum cli_status command_firewall(const struct command *command, const struct arguments *a);
enum cli_status command_active(const struct command *command, const struct arguments *a);
/* Implements `haven run`. The result can also be the exit status of the program that was run, which need not
 * be a value of enum cli_status. */
enum cli_status command_run(const struct command *command, const struct arguments *a);
enum cli_status command_lock(const struct command *command, const struct arguments *a);
enum cli_status command_help(const struct command *command, const struct arguments *a);
