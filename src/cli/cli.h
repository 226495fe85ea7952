/* cli.h - haven(8): one table of commands that is dispatch, usage text and completion at once.
 *
 * A command gets its words and options parsed and counted; what it returns is the exit status. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define CLI_SOCKET    "/run/haven/haven.sock"
#define CLI_CONFIG    "/etc/haven/haven.conf"
#define CLI_KEY       "/etc/haven/key"
#define CLI_STATE_DIR "/var/lib/haven"

enum cli_status {
        CLI_DONE = 0,
        CLI_NOT_DONE = 1, /* one line on stderr says why and what to do */
        CLI_USAGE = 2,
        CLI_NO_DAEMON = 3,
        CLI_HEALTH_UNKNOWN = 3, /* of `haven health`, for which 1 and 2 describe the cluster */
        /* Of `haven run`, as timeout(1) has them: what the command itself answers is told apart. */
        CLI_GROUP_LEFT = 124,
        CLI_NOT_RUN = 125,
};

/* Options of commands: bits of command.options, and the index of their value. */
enum cli_option {
        OPTION_HELP,
        OPTION_JSON,
        OPTION_LINKS,
        OPTION_FOLLOW,
        OPTION_COUNT,
        OPTION_PRINT,
        OPTION_SECRETS,
        OPTION_RUNNING,
        OPTION_VALIDATE,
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
        OPTION_WAIT,
        OPTION_GRACE,
        OPTION_WAIT_FOR,
        OPTION_RECEIVER,
        OPTION_TIMEOUT,
        OPTION_REPAIR,
        OPTION_SINCE,
        OPTION_USER,
        OPTION_CONFLICT,
        OPTION_READ_ONLY,
        OPTION_WAIT_DONE,
        OPTION_IF_MISSING,
        OPTIONS,
};

struct arguments {
        const char *socket;
        bool given[OPTIONS];
        const char *value[OPTIONS]; /* of options that take one */
        int count;                  /* words that are no options */
        char **word;                /* NULL-terminated */
};

struct command {
        const char *name;
        const char *arguments; /* as in the usage: capitals are to be replaced, [] may be left out */
        int words_min;
        int words_max;
        uint64_t
                options; /* 1 << enum cli_option. Without OPTION_JSON here, --json prints the object of result.h */
        const char *summary;
        const char *help; /* what it does, and examples */
        enum cli_status (*run)(const struct command *command, const struct arguments *a);
};

/* NULL-name-terminated, in the order of the usage text. */
extern const struct command commands[];

const struct command *command_find(const char *name);
/* The name of the command that is likely meant by a mistyped one, or NULL. */
const char *command_nearest(const char *name);
/* CLI_USAGE, except for `haven health`, where that value means an outage. */
enum cli_status command_usage_status(const struct command *command);
/* Prints the reason and how to ask for help on stderr. Returns command_usage_status(). */
enum cli_status command_usage_error(const struct command *command, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Prints "haven: REASON" on stderr. Returns CLI_NOT_DONE. */
enum cli_status cli_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Whether all that was printed has arrived; else it has said why not. For what goes on printing: without SIGPIPE, as below
 * systemd, nothing else tells that its reader has gone. */
enum cli_status cli_flush(void);

/* Sorts options from words. CLI_DONE, or a usage error after saying why. `argv` starts behind the command's name;
 * its order changes. */
enum cli_status arguments_parse(const struct command *command, int argc, char **argv, struct arguments *ret);
/* Without the leading dashes. */
const char *arguments_option_name(enum cli_option option);
void usage_print(FILE *to);
void usage_print_command(const struct command *command, FILE *to);
/* The options of the command that begin like `start`, one a line. */
void complete_options(const struct command *c, const char *start, FILE *to);
/* `haven --complete WORD...`: what may stand in place of the last word, one a line. A word that is a file is
 * left to the shell: nothing is printed. */
void complete_print(const char *socket, int count, char **word, FILE *to);

/* Whether stdout is a terminal that knows codes for cursor and colours, */
bool cli_screen(void);
/* and whether it wants these (NO_COLOR unset). */
bool cli_colour(void);

/* A member of an answer; "" or 0 where there is none of that kind. */
const char *cli_text(const json_t *object, const char *member);
long long cli_number(const json_t *object, const char *member);
/* Whether it is one of the words, which blanks part: a node of those on which a group has failed. */
bool cli_has_word(const char *words, const char *word);
/* Whoever sits there, also behind sudo: for the record. Valid until the next call. */
const char *cli_who(void);

enum cli_status command_status(const struct command *command, const struct arguments *a);
/* Its exit status is an enum view_health. */
enum cli_status command_health(const struct command *command, const struct arguments *a);
/* One look by the check that is written there, KIND { ... }. */
enum cli_status command_try(const char *check, bool as_json);
enum cli_status command_checks(const struct command *command, const struct arguments *a);
enum cli_status command_agents(const struct command *command, const struct arguments *a);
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
enum cli_status command_group_order(const struct command *command, const struct arguments *a);
enum cli_status command_wait(const struct command *command, const struct arguments *a);
enum cli_status command_move(const struct command *command, const struct arguments *a);
enum cli_status command_node_order(const struct command *command, const struct arguments *a);
enum cli_status command_restart_resource(const struct command *command, const struct arguments *a);
enum cli_status command_maintenance(const struct command *command, const struct arguments *a);
enum cli_status command_fence(const struct command *command, const struct arguments *a);
enum cli_status command_confirm_off(const struct command *command, const struct arguments *a);
enum cli_status command_reload(const struct command *command, const struct arguments *a);
enum cli_status command_confirm(const struct command *command, const struct arguments *a);
enum cli_status command_apply(const struct command *command, const struct arguments *a);
/* Runs `haven apply PATH` in a child process. Returns whether it has succeeded. */
bool apply_file(const char *socket, const char *path);
/* Whether `haven confirm` refers to a `haven apply --confirm`, and its work in that case. */
bool apply_is_unconfirmed(const struct arguments *a);
enum cli_status apply_confirm(const struct arguments *a);
enum cli_status command_rotate_key(const struct command *command, const struct arguments *a);
enum cli_status command_report(const struct command *command, const struct arguments *a);
enum cli_status command_check(const struct command *command, const struct arguments *a);
enum cli_status command_prove(const struct command *command, const struct arguments *a);
enum cli_status command_import(const struct command *command, const struct arguments *a);
enum cli_status command_password(const struct command *command, const struct arguments *a);
enum cli_status command_token(const struct command *command, const struct arguments *a);
enum cli_status command_keygen(const struct command *command, const struct arguments *a);
enum cli_status command_init(const struct command *command, const struct arguments *a);
enum cli_status command_invite(const struct command *command, const struct arguments *a);
enum cli_status command_join_cluster(const struct command *command, const struct arguments *a);
enum cli_status command_database(const struct command *command, const struct arguments *a);
enum cli_status command_mirror(const struct command *command, const struct arguments *a);
enum cli_status command_disk(const struct command *command, const struct arguments *a);
enum cli_status command_files(const struct command *command, const struct arguments *a);
enum cli_status command_firewall(const struct command *command, const struct arguments *a);
enum cli_status command_active(const struct command *command, const struct arguments *a);
/* Its exit status may also be that of the command it ran. */
enum cli_status command_run(const struct command *command, const struct arguments *a);
enum cli_status command_lock(const struct command *command, const struct arguments *a);
enum cli_status command_help(const struct command *command, const struct arguments *a);
