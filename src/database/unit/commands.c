/* haven-unit's main(), and the commands that the drop-in gives to a database server's unit (protocol.h). */
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/unit/control.h"
#include "database/unit/drop_in.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define START_TIMEOUT span_s(60)
#define ARGUMENTS_MAX 512

static const char *name, *unit;
static char message[UNIT_MESSAGE_SIZE + 1];

/* The programs that haven-data runs get these variables too. They keep their user, and a locale that haven can parse. */
static size_t append_environment(size_t n)
{
        for (char **e = environ; *e != NULL && n + strlen(*e) < UNIT_MESSAGE_SIZE - 2; e++) {
                text_format(message + n, UNIT_MESSAGE_SIZE - n, "%.*s", (int)strcspn(*e, "="), *e);
                if (!text_has_word("HOME USER LOGNAME LANG LANGUAGE LC_ALL LC_MESSAGES NOTIFY_SOCKET",
                                   message + n))
                        n += text_format(message + n, UNIT_MESSAGE_SIZE - n, "%s", *e) + 1;
        }
        return n;
}

/* Returns the length of haven-data's answer in `message`. Prints an error and returns 0 if the request fails. */
static size_t request(const char *word, span limit)
{
        auto_close int fd = socket_connect_unix(UNIT_PATH(name, "socket"), SOCK_SEQPACKET, limit);
        size_t length = text_format(message, sizeof(message), "%s %s", word, unit);

        if (fd < 0) {
                warnx("haven manages this server, but does not answer (%s); run 'systemctl start havend', or see haven-databases(5) to use %s without haven",
                      strerror(-fd), unit);
                return 0;
        }
        if (strcmp(word, "run") == 0)
                length = append_environment(length + 1);
        ssize_t n =
                send(fd, message, length, MSG_NOSIGNAL) > 0 ? recv(fd, message, UNIT_MESSAGE_SIZE, 0) : -1;
        if (n <= 0) {
                warnx("haven manages this server, and is not ready; see 'haven status'");
                return 0;
        }
        message[n] = '\0';
        if (message[0] == '\0')
                return (size_t)n;
        warnx("%s", message);
        return 0;
}

/* A drop-in of an earlier release does not use haven-unit-env. */
static void restore_environment(void)
{
        const char *number = getenv(UNIT_ENVIRONMENT_FD);
        struct stat st;

        if (number == NULL)
                return;
        auto_close int fd = atoi(number);
        auto_free char *text = fstat(fd, &st) == 0 ? calloc(1, (size_t)st.st_size + 1) : NULL;
        if (text == NULL || pread(fd, text, (size_t)st.st_size, 0) != st.st_size)
                err(UNIT_FAILURE, "cannot read the environment of %s", unit);
        clearenv();
        for (char *at = text; at < text + st.st_size; at += strlen(at) + 1) {
                const char *variable = strsep(&at, "=");

                if (at == NULL || setenv(variable, at, 1) == -1)
                        errx(UNIT_FAILURE, "cannot restore the environment of %s", unit);
        }
}

/* systemd leaves this to the program if the unit has no User=, as for Debian's PostgreSQL, or has PermissionsStartOnly=. */
static void switch_to_user(const char *account)
{
        const struct passwd *user = getpwnam(account);
        bool is_root = getuid() == 0;

        if (user == NULL)
                errx(UNIT_FAILURE, "user %s does not exist", account);
        if (is_root && (initgroups(user->pw_name, user->pw_gid) == -1 || setgid(user->pw_gid) == -1 ||
                        setuid(user->pw_uid) == -1))
                err(UNIT_FAILURE, "cannot switch to user %s", user->pw_name);
        restore_environment();
        if (!is_root)
                return;
        setenv("HOME", user->pw_dir, 1);
        setenv("USER", user->pw_name, 1);
        setenv("LOGNAME", user->pw_name, 1);
}

/* tee must outlive the server, whose last lines explain its exit. */
static void ignore_signals(const void *user)
{
        signal(SIGHUP, SIG_IGN);
        signal(SIGINT, SIG_IGN);
        signal(SIGPIPE, SIG_IGN);
        signal(SIGTERM, SIG_IGN);
}

/* A log in /var/log replaces the journal, as it does without haven. Any other is a copy for haven-data, which may not
 * read the journal. */
static void redirect_output(char *log)
{
        int fd[2] = {-1, -1};

        if (text_starts_with(log, "/var/log/"))
                fd[1] = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
        else if (pipe2(fd, O_CLOEXEC) == -1 ||
                 child_spawn(&(struct child_spawn){.argv = (char *[]){"/usr/bin/tee", "-a", log, NULL},
                                                   .input = fd[0],
                                                   .prepare = ignore_signals}) < 0)
                errx(UNIT_FAILURE, "cannot run /usr/bin/tee");
        if (dup2(fd[1], STDOUT_FILENO) == -1 || dup2(fd[1], STDERR_FILENO) == -1)
                errx(UNIT_FAILURE, "cannot open %s", log);
}

static _Noreturn void run_server(void)
{
        char *end = message + request("run", START_TIMEOUT), *at = message + 1,
             *argv[ARGUMENTS_MAX + 1] = {""};

        if (end == message)
                exit(UNIT_FAILURE);
        redirect_output(at);
        while ((at += strlen(at) + 1) < end && at[0] != '\0')
                putenv(at);
        for (size_t i = 0; i < ARGUMENTS_MAX && (at += strlen(at) + 1) < end; i++)
                argv[i] = at;
        execv(argv[0], argv);
        err(UNIT_FAILURE, "cannot run %s", argv[0]);
}

static void interrupt_wait(int number)
{
}

/* If haven-data does not stop the server, systemd's SIGTERM does. PostgreSQL would then wait for its clients, so it is
 * asked for a fast shutdown. Only the postmaster may get that SIGINT: a backend would cancel its wait for the replica, and
 * report a successful commit. */
static void stop_server(pid_t server)
{
        auto_close int pidfd = (int)syscall(SYS_pidfd_open, server, 0);

        /* systemd sends this signal when the stop timeout expires. */
        sigaction(SIGTERM, &(struct sigaction){.sa_handler = interrupt_wait}, NULL);
        if (request("stop", SPAN_ZERO) == 0 && unit_is_postgresql(unit) &&
            syscall(SYS_pidfd_send_signal, pidfd, SIGINT, NULL, 0) == 0)
                poll(&(struct pollfd){.fd = pidfd, .events = POLLIN}, 1, -1);
}

int main(int argc, char **argv)
{
        if (argc == 7 && strcmp(argv[1], "control") == 0)
                return unit_control(&(struct unit_server){argv[2], argv[3], argv[4], argv[5], argv[6]});
        if (argc == 2 && strcmp(argv[1], "refresh") == 0)
                return unit_refresh();
        if (argc != 5 || !TEXT_IS_ONE_OF(argv[1], "ask", "run", "stop"))
                errx(2, "this program is started by haven and systemd, and cannot be run manually");
        name = argv[2];
        unit = argv[4];
        switch_to_user(argv[3]);
        if (strcmp(argv[1], "ask") == 0)
                return request("ask", START_TIMEOUT) == 0 ? UNIT_FAILURE : EXIT_SUCCESS;
        if (strcmp(argv[1], "run") == 0)
                run_server();
        const char *server = getenv("MAINPID");
        if (server != NULL) /* systemd also runs this command after the server has exited. */
                stop_server(atoi(server));
        return EXIT_SUCCESS;
}
