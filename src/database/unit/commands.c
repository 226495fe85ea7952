/* haven-unit's main(), and the commands that the drop-in gives to a database server's unit (protocol.h). */
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/unit/announce.h"
#include "database/unit/control.h"
#include "database/unit/drop_in.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define ANSWER_TIMEOUT span_s(60)
#define NOTICE_TIMEOUT span_s(1) /* haven-data also reads a request whose sender has left. */
/* haven may need a quorum or a full copy before it starts the server. */
#define PERMISSION_TIMEOUT span_s(900)
#define RETRY_MS           200
#define ARGUMENTS_MAX      512

static char *name, *account, *unit;
static char message[UNIT_MESSAGE_SIZE + 1];

/* The programs that haven-data runs get these variables too. They keep their user, and a locale that haven can parse. */
static size_t append_environment(size_t n)
{
        for (char **e = environ; *e != nullptr && n + strlen(*e) < UNIT_MESSAGE_SIZE - 2; e++) {
                text_format(message + n, UNIT_MESSAGE_SIZE - n, "%.*s", (int)strcspn(*e, "="), *e);
                if (!text_has_word("HOME USER LOGNAME LANG LANGUAGE LC_ALL LC_MESSAGES NOTIFY_SOCKET",
                                   message + n))
                        n += text_format(message + n, UNIT_MESSAGE_SIZE - n, "%s", *e) + 1;
        }
        return n;
}

/* Returns the length of haven-data's answer in `message`, or a negative errno if there is none. Prints the error of a
 * refusal, and then returns 0. */
static ssize_t request(const char *word, span limit)
{
        auto_close int fd = socket_connect_unix(UNIT_PATH(name, "socket"), SOCK_SEQPACKET, limit);
        size_t length = text_format(message, sizeof(message), "%s %s", word, unit);

        if (fd < 0)
                return fd;
        if (strcmp(word, "run") == 0)
                length = append_environment(length + 1);
        ssize_t n =
                send(fd, message, length, MSG_NOSIGNAL) > 0 ? recv(fd, message, UNIT_MESSAGE_SIZE, 0) : -1;
        if (n <= 0)
                return n == 0 ? -ECONNRESET : -errno;
        message[n] = '\0';
        if (message[0] == '\0')
                return n;
        warnx("%s", message);
        return 0;
}

static void exit_unless_granted(ssize_t result)
{
        if (result == -EAGAIN)
                warnx("haven manages this server, and is not ready; see 'haven status'");
        else if (result < 0)
                warnx("haven manages this server, but does not answer (%s); run 'systemctl start havend', or see haven-databases(5) to use %s without haven",
                      strerror((int)-result), unit);
        if (result <= 0)
                exit(UNIT_FAILURE);
}

static bool is_havend_known_to_stay_down(void)
{
        return SYSTEMCTL("show", "--property=ActiveState,Job", "havend.service") &&
               strstr(unit_output, "Job=\n") && !strstr(unit_output, "ActiveState=activ");
}

/* At boot, the unit can start before havend. A failure would also keep the units that require it from starting. */
static void ask_for_permission(void)
{
        int64_t end = clock_now_ms(CLOCK_BOOTTIME) + span_to_ms(ANSWER_TIMEOUT);
        ssize_t result;

        while ((result = request("ask", PERMISSION_TIMEOUT)) < 0 && clock_now_ms(CLOCK_BOOTTIME) < end &&
               !is_havend_known_to_stay_down())
                poll(nullptr, 0, RETRY_MS);
        exit_unless_granted(result);
}

/* A failure makes systemd stop the server, so the absence of haven-data is none. */
static void await_server(int pidfd)
{
        ssize_t result;

        while ((result = request("ready", SPAN_ZERO)) < 0 && pidfd != -1 &&
               poll(&(struct pollfd){.fd = pidfd, .events = POLLIN}, 1, RETRY_MS) == 0)
                ;
        exit_unless_granted(result);
}

/* A drop-in of an earlier release does not use haven-unit-env. */
static void restore_environment(void)
{
        const char *number = getenv(UNIT_ENVIRONMENT_FD);
        struct stat st;

        if (number == nullptr)
                return;
        auto_close int fd = atoi(number);
        auto_free char *text = fstat(fd, &st) == 0 ? calloc(1, (size_t)st.st_size + 1) : nullptr;
        if (text == nullptr || pread(fd, text, (size_t)st.st_size, 0) != st.st_size)
                err(UNIT_FAILURE, "cannot read the environment of %s", unit);
        clearenv();
        for (char *at = text; at < text + st.st_size; at += strlen(at) + 1) {
                const char *variable = strsep(&at, "=");

                if (at == nullptr || setenv(variable, at, 1) == -1)
                        errx(UNIT_FAILURE, "cannot restore the environment of %s", unit);
        }
}

/* systemd leaves this to the program if the unit has no User=, as for Debian's PostgreSQL, or has PermissionsStartOnly=. */
static void switch_to_user(void)
{
        const struct passwd *user = getpwnam(account);
        bool is_root = getuid() == 0;

        if (user == nullptr)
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
                 child_spawn(&(struct child_spawn){.argv = (char *[]){"/usr/bin/tee", "-a", log, nullptr},
                                                   .input = fd[0],
                                                   .prepare = ignore_signals}) < 0)
                errx(UNIT_FAILURE, "cannot run /usr/bin/tee");
        if (dup2(fd[1], STDOUT_FILENO) == -1 || dup2(fd[1], STDERR_FILENO) == -1)
                errx(UNIT_FAILURE, "cannot open %s", log);
}

[[noreturn]] static void run_server(void)
{
        ssize_t n = request("run", ANSWER_TIMEOUT);

        exit_unless_granted(n);
        char *end = message + n, *at = message + 1, *argv[ARGUMENTS_MAX + 1] = {""};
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
static void stop_server(int pidfd)
{
        /* systemd sends this signal when the stop timeout expires. */
        sigaction(SIGTERM, &(struct sigaction){.sa_handler = interrupt_wait}, nullptr);
        if (request("stop", SPAN_ZERO) <= 0 && unit_is_postgresql(unit) &&
            syscall(SYS_pidfd_send_signal, pidfd, SIGINT, nullptr, 0) == 0)
                poll(&(struct pollfd){.fd = pidfd, .events = POLLIN}, 1, -1);
}

static int request_as_user(int errors, const void *word)
{
        (void)dup2(errors, STDERR_FILENO);
        switch_to_user();
        span limit = strcmp(word, "stop") == 0       ? SPAN_ZERO
                     : strcmp(word, "stopping") == 0 ? NOTICE_TIMEOUT
                                                     : ANSWER_TIMEOUT;
        return request(word, limit) == 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Root only prints the reason, because the journal shows another user's messages only for the companion. */
static bool is_refused(const char *word)
{
        char reason[2048] = "";
        pid_t pid;
        auto_close int fd = child_fork_with_socket(request_as_user, word, SOCK_STREAM, &pid);

        if (fd < 0)
                return false;
        if (recv(fd, reason, sizeof(reason) - 1, MSG_WAITALL) > 0) {
                reason[strcspn(reason, "\n")] = '\0';
                fprintf(stderr, "%s\n", text_sanitize(reason));
        }
        return child_wait(pid) == W_EXITCODE(EXIT_FAILURE, 0);
}

int main(int argc, char **argv)
{
        if (argc == 8 && strcmp(argv[1], "control") == 0)
                return unit_control(
                        &(struct unit_server){argv[2], argv[3], argv[4], argv[5], argv[6], argv[7]});
        if (argc == 2 && strcmp(argv[1], "refresh") == 0)
                return unit_refresh();
        if (argc != 5 || !TEXT_IS_ONE_OF(argv[1], "announce", "ask", "run", "ready", "stop"))
                errx(2, "this program is started by haven and systemd, and cannot be run manually");
        name = argv[2];
        account = argv[3];
        unit = argv[4];
        if (strcmp(argv[1], "announce") == 0)
                return unit_announce(unit, is_refused);
        switch_to_user();
        if (strcmp(argv[1], "run") == 0)
                run_server();
        const char *server = getenv("MAINPID");
        auto_close int pidfd = server == nullptr ? -1 : (int)syscall(SYS_pidfd_open, atoi(server), 0);
        if (strcmp(argv[1], "ask") == 0)
                ask_for_permission();
        else if (strcmp(argv[1], "ready") == 0)
                await_server(pidfd);
        else if (server != nullptr) /* systemd also runs ExecStop= after the server has exited. */
                stop_server(pidfd);
        return EXIT_SUCCESS;
}
