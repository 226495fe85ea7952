/* The table of all options of `haven`, the parser for a command's arguments, and the usage messages. */
#include "tools/cli/cli.h"

#include "base/parse.h"
#include "base/text.h"
#include <stdarg.h>
#include <string.h>

static const struct {
        const char *name;
        char letter;
        const char *value; /* name of the option's value; NULL if the option takes none */
        const char *help;
} options[NUM_CLI_OPTIONS] = {
        [OPTION_HELP] = {"help", 'h', nullptr, "show this help"},
        [OPTION_JSON] = {"json", 0, nullptr, "print the output as JSON"},
        [OPTION_LINKS] = {"links", 0, nullptr, "show the state of each heartbeat link, in both directions"},
        [OPTION_VERBOSE] = {"verbose", 'v', nullptr,
                            "also show the leader, the timing and the packet filter"},
        [OPTION_FOLLOW] = {"follow", 'f', nullptr, "keep printing new events as they occur"},
        [OPTION_COUNT] = {"count", 'n', "NUMBER", "show the last NUMBER events (default 20, maximum 1000)"},
        [OPTION_PRINT] = {"print", 0, nullptr, "print the complete configuration, including defaults"},
        [OPTION_SECRETS] =
                {"secrets", 0, nullptr,
                 "with --print: include passwords, so that the output is a usable configuration file"},
        [OPTION_AGAINST_RUNNING] = {"against-running", 0, nullptr,
                                    "compare the configuration with the current state of this machine"},
        [OPTION_VALIDATE_AGENTS] = {"validate-agents", 0, nullptr,
                                    "also ask each OCF agent to validate its parameters"},
        [OPTION_NODE] = {"node", 'n', "NODE", "name of this node (default: the host name)"},
        [OPTION_REMOVE] = {"remove", 0, nullptr, "print the command that removes haven's firewall rules"},
        [OPTION_CONFIRM] =
                {"confirm", 0, "DURATION",
                 "revert to the previous configuration unless you run 'haven confirm' within DURATION"},
        [OPTION_STATE_DIR] = {"state-dir", 0, "DIR",
                              "state directory of havend (default: " CLI_STATE_DIR ")"},
        [OPTION_FORCE] = {"force", 0, nullptr,
                          "proceed although data would be overwritten or a group would stop"},
        [OPTION_DRY_RUN] = {"dry-run", 0, nullptr, "show what would change, and change nothing"},
        [OPTION_LIST] = {"list", 0, nullptr, "list the versions of the configuration"},
        [OPTION_RESTORE] = {"restore", 0, "VERSION", "apply that earlier version again"},
        [OPTION_REMOVE_NODE] = {"remove-node", 0, "NODE",
                                "delete NODE, which must be offline, from the configuration"},
        [OPTION_CONFIG] = {"config", 'c', "FILE", "configuration file (default: " CLI_DEFAULT_CONFIG ")"},
        [OPTION_IF_LAST] = {"if-last", 0, nullptr, "do nothing unless all other nodes are offline"},
        [OPTION_YES] = {"yes", 'y', nullptr, "do not ask for confirmation"},
        [OPTION_NODES] = {"nodes", 0, "NUMBER",
                          "reserve space for NUMBER nodes (default: as configured, maximum 16)"},
        [OPTION_TRY] = {"try", 0, "SECTION",
                        "test SECTION, a configuration section written as 'TYPE { ... }'"},
        [OPTION_ROTATE] = {"rotate", 0, nullptr, "perform the next of the three steps of a key rotation"},
        [OPTION_WAIT_FOR_GROUP] = {"wait", 'w', nullptr, "wait until the group runs on this node"},
        [OPTION_GRACE] = {"grace", 0, "DURATION",
                          "time between SIGTERM and SIGKILL when COMMAND must stop (default 10s)"},
        [OPTION_WAIT_FOR_LOCK] =
                {"wait", 'w', "SECONDS",
                 "wait up to this long if the lock is held (seconds, or a duration such as 5m)"},
        [OPTION_WITHIN] = {"within", 0, "DURATION",
                           "how long the one-time join token is valid (default 10m, maximum 1h)"},
        [OPTION_OUTPUT] = {"output", 'o', "FILE",
                           "write to FILE, which must not exist (default: standard output)"},
        [OPTION_ALL] = {"all", 'a', nullptr, "show the events of all reachable nodes"},
        [OPTION_PORT] = {"port", 'p', "PORT",
                         "TCP port to test (default: the port of the group's tcp, tls or http check)"},
        [OPTION_ACCEPT_LOSS] = {"accept-loss", 0, nullptr,
                                "continue with the chosen node's data, and lose any newer changes"},
        [OPTION_RECEIVER] =
                {"receiver", 0, "NAME",
                 "print the mirror configuration for NAME, a non-cluster server that receives copies"},
        [OPTION_NO_WAIT] = {"no-wait", 0, nullptr, "do not wait until the groups have started"},
        [OPTION_TIMEOUT] = {"timeout", 0, "DURATION",
                            "how long to wait (default: 10m; 8s for 'health', 5m for 'mirror wait')"},
        [OPTION_REPAIR] = {"repair", 0, nullptr, "repair the copies that differ"},
        [OPTION_SINCE] = {"since", 0, "DURATION", "select only the files that were deleted within DURATION"},
        [OPTION_QUARANTINED] = {"quarantined", 0, nullptr, "select only the quarantined files"},
        [OPTION_USER] = {"user", 'u', "USER", "run COMMAND as USER, with the groups of that user"},
        [OPTION_CONFLICT_EXIT_CODE] =
                {"conflict-exit-code", 'E', "NUMBER",
                 "exit status if another node or program has the group or lock (default 125)"},
        [OPTION_READ_ONLY] = {"read-only", 0, nullptr, "the account may read, but may not give commands"},
        [OPTION_WAIT_UNTIL_DONE] = {"wait", 'w', nullptr, "wait until the command has taken full effect"},
        [OPTION_REPLACE_FILES] = {"replace-files", 0, nullptr,
                                  "replace the scripts and password files that differ on other nodes"},
        [OPTION_IF_MISSING] = {"if-missing", 0, nullptr, "create only what does not exist yet"},
        [OPTION_WITNESS] = {"witness", 0, nullptr, "for the machine that will be the witness"},
        [OPTION_OPEN] = {"open", 0, "FIREWALL", "open haven's ports in nftables, ufw or firewalld"},
        [OPTION_ADDRESS] = {"address", 0, "IP", "the virtual IP (default: this server's present address)"},
        [OPTION_OWN_ADDRESS] = {"own-address", 0, "IP",
                                "this server's new address, if the present one becomes virtual"},
        [OPTION_NODE_ADDRESS] = {"node-address", 0, "IP", "the address of NODE (default: look up its name)"},
        [OPTION_WITNESS_ADDRESS] = {"witness-address", 0, "IP", "the address of the witness"},
        [OPTION_NAME] = {"name", 0, "NAME",
                         "the name of the cluster and its group (default: from the host name)"},
        [OPTION_CHECK] = {"check", 0, "URL", "a page that shows whether the application works"},
        [OPTION_MAIL] = {"mail", 0, "RECIPIENT", "send alerts to RECIPIENT"},
        [OPTION_MAIL_SERVER] = {"mail-server", 0, "HOST",
                                "a mail server that accepts alerts from both nodes"},
        [OPTION_DRILL] = {"drill", 0, nullptr, "test a failover at the end"},
        [OPTION_PROPOSAL] = {"print", 0, nullptr, "only print the proposed configuration"},
};

const char *arguments_option_name(enum cli_option option)
{
        return options[option].name;
}

static bool is_option_allowed(const struct command *c, int option)
{
        return option == OPTION_HELP || option == OPTION_JSON || (c->options & 1ULL << option);
}

/* Returns the option whose long name is the first `n` characters of `text`, or -1. */
static int find_long_option(const struct command *c, const char *text, size_t n)
{
        for (int i = 0; i < NUM_CLI_OPTIONS; i++)
                if (is_option_allowed(c, i) && strlen(options[i].name) == n &&
                    strncmp(options[i].name, text, n) == 0)
                        return i;
        return -1;
}

static int find_short_option(const struct command *c, char letter)
{
        for (int i = 0; i < NUM_CLI_OPTIONS; i++)
                if (is_option_allowed(c, i) && options[i].letter == letter)
                        return i;
        return -1;
}

/* Parses the options in argv[*at]. If an option's value is in the next argument, advances *at. */
static enum cli_status parse_option(const struct command *c, int argc, char **argv, int *at,
                                    struct arguments *a)
{
        const char *word = argv[*at];
        bool is_long = word[1] == '-';
        const char *p = word + (is_long ? 2 : 1);

        do {
                size_t n = is_long ? strcspn(p, "=") : 1;
                int i = is_long ? find_long_option(c, p, n) : find_short_option(c, *p);
                /* Commands such as `haven run` take a program to execute. An unknown option, or --json, after
                 * the program's name was probably meant for that program, so tell the user to insert '--'. */
                if ((i == -1 || i == OPTION_JSON) && a->count > 1 && strstr(c->arguments, "COMMAND..."))
                        return command_usage_error(
                                c,
                                "unknown option '%s'; put '--' before a COMMAND that has options of its own",
                                word);
                if (i == -1)
                        return command_usage_error(c, "unknown option '%s'", word);
                p += n;
                a->given[i] = true;
                if (!options[i].value) {
                        if (is_long && *p)
                                return command_usage_error(c, "--%s does not accept a value",
                                                           options[i].name);
                        continue;
                }
                if (*p)
                        a->value[i] = is_long ? p + 1 : p;
                else if (*at + 1 < argc)
                        a->value[i] = argv[++*at];
                else
                        return command_usage_error(c, "--%s requires a value (%s)", options[i].name,
                                                   options[i].value);
                break;
        } while (*p);
        return CLI_OK;
}

/* Reports the first missing argument, by its name in the command's usage string, such as "GROUP [NODE]". */
static enum cli_status report_missing_argument(const struct command *c, int given)
{
        const char *word = c->arguments;

        for (; given > 0; given--)
                word += strcspn(word, " ") + 1;
        return command_usage_error(c, "%.*s is missing", (int)strcspn(word, " "), word);
}

/* Reports an unexpected extra argument. For `haven status`, that argument is probably a group name, so the
 * message suggests `haven explain` instead. */
static enum cli_status report_extra_argument(const struct command *c, const char *word)
{
        if (strcmp(c->name, "status") == 0)
                return command_usage_error(
                        c,
                        "unexpected argument '%s'; to see the state of a single group, run 'haven explain %s'",
                        word, word);
        return command_usage_error(c, "unexpected argument '%s'", word);
}

enum cli_status arguments_parse(const struct command *c, int argc, char **argv, struct arguments *a)
{
        bool only_words = false;

        a->positional = argv;
        a->count = 0;
        for (int i = 0; i < argc; i++) {
                if (!only_words && strcmp(argv[i], "--") == 0) {
                        only_words = true;
                } else if (!only_words && argv[i][0] == '-' && argv[i][1]) {
                        enum cli_status status = parse_option(c, argc, argv, &i, a);
                        if (status != CLI_OK)
                                return status;
                } else {
                        /* Move the positional arguments to the front of argv, overwriting options that are
                         * already parsed. */
                        argv[a->count++] = argv[i];
                }
        }
        if (a->count < argc)
                argv[a->count] = nullptr;
        if (a->given[OPTION_HELP])
                return CLI_OK;
        if (a->count < c->min_args)
                return report_missing_argument(c, a->count);
        if (a->count > c->max_args)
                return report_extra_argument(c, a->positional[c->max_args]);
        return CLI_OK;
}

enum cli_status command_usage_exit_status(const struct command *c)
{
        return c && c->run == command_health ? CLI_HEALTH_UNKNOWN : CLI_USAGE;
}

enum cli_status command_usage_error(const struct command *c, const char *format, ...)
{
        va_list args;

        fprintf(stderr, "haven %s: ", c->name);
        va_start(args, format);
        vfprintf(stderr, format, args);
        va_end(args);
        fprintf(stderr, "; usage: haven %s%s%s%s (see 'haven %s --help')\n", c->name,
                *c->arguments ? " " : "", c->arguments, c->options ? " [OPTION...]" : "", c->name);
        return command_usage_exit_status(c);
}

static void print_option(int i, FILE *to)
{
        char left[48];

        snprintf(left, sizeof(left), "%c%c%s--%s%s%s", options[i].letter ? '-' : ' ',
                 options[i].letter ? options[i].letter : ' ', options[i].letter ? ", " : "  ",
                 options[i].name, options[i].value ? " " : "", options[i].value ? options[i].value : "");
        fprintf(to, "  %-22s %s\n", left, options[i].help);
}

void cli_print_command_usage(const struct command *c, FILE *to)
{
        fprintf(to, "usage: haven %s%s%s%s\n%s\n\n%s\noptions:\n", c->name, *c->arguments ? " " : "",
                c->arguments, c->options ? " [OPTION...]" : "", c->summary, c->help);
        for (int i = 0; i < NUM_CLI_OPTIONS; i++)
                if (is_option_allowed(c, i) && i != OPTION_HELP)
                        print_option(i, to);
        print_option(OPTION_HELP, to);
}

/* The last heading takes the commands that no other one names. */
static const struct {
        const char *title, *commands;
} headings[] = {
        {"Everyday commands", "status health events explain move standby online clear edit apply"},
        {"Groups and nodes", "switchover stop start restart drill maintenance detach fence confirm-off"},
        {"Monitoring and alerts", "watch checks ack silence disable enable test-alert report"},
        {"Data and load balancers", "database mirror files lvs drain undrain"},
        {"Scripts", "wait active run lock unlock"},
        {"Configuration and setup", ""},
};

static size_t find_heading(const struct command *c)
{
        size_t i = 0;

        while (i + 1 < ARRAY_SIZE(headings) && !text_has_word(headings[i].commands, c->name))
                i++;
        return i;
}

static void print_command_summary(const struct command *c, FILE *to)
{
        char left[96];

        snprintf(left, sizeof(left), "%s %s", c->name, c->arguments);
        bool fits = strlen(left) <= 37;
        fprintf(to, "  %-*s%s", fits ? 38 : 0, left, fits ? "" : "\n");
        fprintf(to, "%*s%s\n", fits ? 0 : 40, "", c->summary);
}

void cli_print_usage(FILE *to)
{
        fputs("usage: haven [-s SOCKET] COMMAND [ARGUMENT...]\n", to);
        for (size_t i = 0; i < ARRAY_SIZE(headings); i++) {
                fprintf(to, "\n%s:\n", headings[i].title);
                for (const struct command *c = cli_commands; c->name; c++)
                        if (find_heading(c) == i)
                                print_command_summary(c, to);
        }
        fputs("\n  -s, --socket SOCKET    control socket of havend (default: $HAVEN_SOCKET or " CLI_DEFAULT_SOCKET
              ")\n"
              "  -h, --help             show this help; 'haven COMMAND --help' shows details and examples\n"
              "      --version          show the version\n\n"
              "Exit status: 0 success, 1 failure, 2 usage error, 3 havend is not running.\n",
              to);
}

void cli_print_option_completions(const struct command *c, const char *start, FILE *to)
{
        for (int i = 0; i < NUM_CLI_OPTIONS; i++) {
                char text[32];
                snprintf(text, sizeof(text), "--%s", options[i].name);
                if (is_option_allowed(c, i) && text_starts_with(text, start))
                        fprintf(to, "%s\n", text);
        }
}
