/* `haven password` and `haven token`: print entries for the users file of haven-web. */
#include "tools/cli/cli.h"

#include "base/text.h"
#include "tools/cli/json_result.h"
#include "tools/web/auth/accounts_format.h"

#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define USER_NAME_LENGTH_MAX 31
#define PASSWORD_LENGTH_MIN  8
#define ARGON2_PASSES        2 /* the lowest number of passes that is recommended for Argon2id */
/* The memory size in bytes that is recommended for Argon2id with ARGON2_PASSES passes. haven-web needs this
 * much for each password that it verifies, and verifies at most four at once. */
#define ARGON2_MEMORY_BYTES (19U << 20)

static volatile sig_atomic_t caught_signal;

static void on_termination_signal(int number)
{
        caught_signal = number;
}

/* Reads a line from the terminal with echo turned off. Restores the terminal even if a signal such as Ctrl-C
 * ends the program. */
static bool read_line_without_echo(const char *prompt, char *text, size_t size)
{
        static const int ends[] = {SIGINT, SIGQUIT, SIGTERM, SIGHUP};
        /* SA_RESTART is not set, so that a signal interrupts the wait for input. */
        const struct sigaction action = {.sa_handler = on_termination_signal};
        struct sigaction before[ARRAY_SIZE(ends)];
        struct pollfd typed = {.fd = STDIN_FILENO, .events = POLLIN};
        struct termios was, unseen;
        sigset_t ending, mask;

        if (tcgetattr(STDIN_FILENO, &was) == -1)
                return false;
        sigemptyset(&ending);
        for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
                sigaction(ends[i], &action, &before[i]);
                sigaddset(&ending, ends[i]);
        }
        unseen = was;
        unseen.c_lflag &= ~(tcflag_t)ECHO;
        cli_print_prompt(stderr, "%s", prompt);
        /* Block the signals except inside ppoll(). Otherwise a signal that arrived just before the wait would
         * be missed, and the read would block. */
        sigprocmask(SIG_BLOCK, &ending, &mask);
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &unseen);
        bool there = ppoll(&typed, 1, nullptr, &mask) == 1 && fgets(text, (int)size, stdin) != nullptr;
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &was);
        sigprocmask(SIG_SETMASK, &mask, nullptr);
        cli_print_prompt(stderr, "\n");
        for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
                sigaction(ends[i], &before[i], nullptr);
        if (caught_signal)
                raise(caught_signal);
        return there;
}

/* Reads one line, without echo if the input is a terminal. Returns its length, or 0 if there is no line. */
static size_t read_line(const char *prompt, char *text, size_t size)
{
        bool there = isatty(STDIN_FILENO) ? read_line_without_echo(prompt, text, size)
                                          : fgets(text, (int)size, stdin) != nullptr;
        size_t n = there ? strcspn(text, "\r\n") : 0;

        text[n] = '\0';
        return n;
}

static bool validate_user_name(const char *name)
{
        if (text_is_sanitized(name) && name[0] && !strpbrk(name, ": #") &&
            strlen(name) <= USER_NAME_LENGTH_MAX)
                return true;
        cli_fail("'%s' is not a valid user name: use up to %d characters, without spaces, ':' or '#'", name,
                 USER_NAME_LENGTH_MAX);
        return false;
}

static void print_users_file_entry(const struct arguments *a, const char *hash)
{
        printf("%s:%s%s\n", a->positional[0], hash, a->given[OPTION_READ_ONLY] ? ":" ACCOUNT_READ_ONLY : "");
}

enum cli_status command_token(const struct command *command, const struct arguments *a)
{
        unsigned char random[32];
        char token[sizeof(ACCOUNT_TOKEN_PREFIX) + 2 * sizeof(random)], hash[ACCOUNT_TOKEN_HASH_SIZE];

        if (!validate_user_name(a->positional[0]))
                return CLI_FAILED;
        if (sodium_init() < 0)
                return cli_fail("cannot generate a token: no random numbers are available");
        randombytes_buf(random, sizeof(random));
        sodium_bin2hex(stpcpy(token, ACCOUNT_TOKEN_PREFIX), 2 * sizeof(random) + 1, random, sizeof(random));
        account_hash_token(token, hash);
        cli_result_set("token", json_string(token));
        if (!cli_result_is_capturing())
                fprintf(stderr, "API token for %s (it is not stored and cannot be shown again): %s\n",
                        a->positional[0], token);
        print_users_file_entry(a, hash);
        return CLI_OK;
}

enum cli_status command_password(const struct command *command, const struct arguments *a)
{
        char password[512], again[512], hash[crypto_pwhash_STRBYTES];

        if (!validate_user_name(a->positional[0]))
                return CLI_FAILED;
        if (read_line("password: ", password, sizeof(password)) < PASSWORD_LENGTH_MIN)
                return cli_fail("the password must have at least %d characters", PASSWORD_LENGTH_MIN);
        if (isatty(STDIN_FILENO)) {
                read_line("repeat the password: ", again, sizeof(again));
                if (strcmp(password, again) != 0)
                        return cli_fail("the passwords do not match");
        }
        if (sodium_init() < 0 ||
            crypto_pwhash_str(hash, password, strlen(password), ARGON2_PASSES, ARGON2_MEMORY_BYTES) != 0)
                return cli_fail("cannot hash the password: out of memory");
        sodium_memzero(password, sizeof(password));
        sodium_memzero(again, sizeof(again));
        print_users_file_entry(a, hash);
        return CLI_OK;
}
