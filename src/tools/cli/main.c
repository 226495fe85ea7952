/* The entry point of haven(8): parses the global options, and runs the command. Also defines the small
 * helpers of cli.h. */
#include "tools/cli/cli.h"

#include "api/view_json.h"
#include "base/parse.h"
#include "base/text.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool cli_is_ansi_terminal(void)
{
        const char *term = getenv("TERM");

        return isatty(STDOUT_FILENO) && term && strcmp(term, "dumb") != 0;
}

bool cli_use_color(void)
{
        const char *no = getenv("NO_COLOR"); /* See no-color.org. */

        return cli_is_ansi_terminal() && !(no && *no);
}

const char *cli_user_name(void)
{
        static char name[32];
        const char *sudo = getenv("SUDO_USER");
        const struct passwd *me = sudo && *sudo ? nullptr : getpwuid(getuid());

        text_copy(name, sizeof(name), sudo && *sudo ? sudo : me ? me->pw_name : "somebody");
        return name;
}

enum cli_status cli_fail(const char *format, ...)
{
        va_list args;
        char *text;

        va_start(args, format);
        if (cli_result_is_capturing() && vasprintf(&text, format, args) != -1) {
                cli_result_set("error", view_json_string(text));
                free(text);
        }
        va_end(args);
        fflush(stdout);
        fputs("haven: ", stderr);
        va_start(args, format);
        vfprintf(stderr, format, args);
        va_end(args);
        fputc('\n', stderr);
        return CLI_FAILED;
}

static enum cli_status report_unknown_command(const char *name)
{
        const char *suggestion = command_find_similar(name);

        fprintf(stderr, "haven: unknown command '%s'%s%s%s; 'haven --help' lists the commands\n", name,
                suggestion ? " (did you mean '" : "", suggestion ? suggestion : "", suggestion ? "'?)" : "");
        return CLI_USAGE;
}

enum cli_status command_help(const struct command *command, const struct arguments *a)
{
        const struct command *about = a->count ? command_find(a->positional[0]) : nullptr;

        if (a->count && !about)
                return report_unknown_command(a->positional[0]);
        if (about)
                cli_print_command_usage(about, stdout);
        else
                cli_print_usage(stdout);
        return CLI_OK;
}

static enum cli_status dispatch_command(const char *socket, int argc, char **argv)
{
        const struct command *command = command_find(argv[0]);
        struct arguments a = {.socket = socket};

        if (!command)
                return report_unknown_command(argv[0]);
        enum cli_status status = arguments_parse(command, argc - 1, argv + 1, &a);
        if (status != CLI_OK)
                return status;
        if (a.given[OPTION_HELP]) {
                cli_print_command_usage(command, stdout);
                return CLI_OK;
        }
        if (a.given[OPTION_JSON] && !(command->options & 1ULL << OPTION_JSON) && !cli_result_begin())
                return CLI_FAILED;
        return cli_result_end(command->run(command, &a));
}

void cli_print_json(const json_t *json, size_t flags)
{
        json_dumpf(json, stdout, flags);
        putchar('\n');
}

enum cli_status cli_flush(void)
{
        errno = 0;
        if (fflush(stdout) == 0 && !ferror(stdout))
                return CLI_OK;
        int error = errno; /* 0 if only an earlier write failed; the cause of that failure is unknown here */
        return cli_fail("cannot write the output%s%s", error ? ": " : "", error ? strerror(error) : "");
}

/* Flushes the output of a successful command, so that a write error, such as a full disk, is not reported as
 * success. */
static enum cli_status flush_if_successful(enum cli_status status)
{
        return status == CLI_OK ? cli_flush() : status;
}

/* Makes stdout line-buffered if it shares a pipe or file with stderr. Standard error is unbuffered, so
 * buffered output would otherwise appear after the warnings and errors that follow it. */
static void keep_stdout_stderr_in_order(void)
{
        struct stat out, err;

        if (fstat(STDOUT_FILENO, &out) == 0 && fstat(STDERR_FILENO, &err) == 0 && out.st_dev == err.st_dev &&
            out.st_ino == err.st_ino)
                setvbuf(stdout, nullptr, _IOLBF, 0);
}

/* Returns the command for the first element of `word` that is a command name, or NULL if there is none. */
static const struct command *find_first_command(int count, char **word)
{
        const struct command *command = nullptr;

        for (int i = 0; i < count && !command; i++)
                command = command_find(word[i]);
        return command;
}

int main(int argc, char **argv)
{
        const char *socket = getenv("HAVEN_SOCKET");
        int i = 1;

        keep_stdout_stderr_in_order();
        if (!socket || !*socket)
                socket = CLI_DEFAULT_SOCKET;
        for (; i < argc && argv[i][0] == '-'; i++) {
                if (TEXT_IS_ONE_OF(argv[i], "-h", "--help")) {
                        cli_print_usage(stdout);
                        return flush_if_successful(CLI_OK);
                }
                if (strcmp(argv[i], "--version") == 0) {
                        puts("haven " HAVEN_VERSION);
                        return flush_if_successful(CLI_OK);
                }
                if (strcmp(argv[i], "--complete") == 0) {
                        cli_print_completions(socket, argc - i - 1, argv + i + 1, stdout);
                        return flush_if_successful(CLI_OK);
                }
                if (TEXT_IS_ONE_OF(argv[i], "-s", "--socket") && i + 1 < argc) {
                        socket = argv[++i];
                        continue;
                }
                fprintf(stderr,
                        "haven: unknown or incomplete option '%s'; the options of a command must follow "
                        "its name; see 'haven --help'\n",
                        argv[i]);
                return command_usage_exit_status(find_first_command(argc - i, argv + i));
        }
        if (i == argc) {
                cli_print_usage(stderr);
                return CLI_USAGE;
        }
        return flush_if_successful(dispatch_command(socket, argc - i, argv + i));
}
