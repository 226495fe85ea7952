/* haven-unit's main(), and the commands that the drop-in gives to a database server's unit (protocol.h). */
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/unit/control.h"
#include "database/unit/protocol.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define FAILURE       255 /* A lower status of ExecCondition= would not make `systemctl start` fail. */
#define START_TIMEOUT span_s(60)
#define ARGUMENTS_MAX 512

static const char *name, *unit;
static char message[UNIT_MESSAGE_SIZE + 1];

/* Returns the length of haven-data's answer in `message`. Exits if the answer is an error. */
static size_t request(const char *word, span limit)
{
        auto_close int fd = socket_connect_unix(UNIT_PATH(name, "socket"), SOCK_SEQPACKET, limit);
        size_t length = text_format(message, sizeof(message), "%s %s", word, unit);

        if (fd < 0)
                errx(FAILURE,
                     "haven manages this server, but does not answer (%s); run 'systemctl start havend', or see haven-databases(5) to use %s without haven",
                     strerror(-fd), unit);
        ssize_t n =
                send(fd, message, length, MSG_NOSIGNAL) > 0 ? recv(fd, message, UNIT_MESSAGE_SIZE, 0) : -1;
        if (n <= 0)
                errx(FAILURE, "haven manages this server, and is not ready; see 'haven status'");
        message[n] = '\0';
        if (message[0] != '\0')
                errx(FAILURE, "%s", message);
        return (size_t)n;
}

/* With this link, haven-core kills the server without the help of systemd. */
static void record_cgroup(void)
{
        const char *link = UNIT_PATH(name, "cgroup");
        char text[8192] = "\n";

        (void)file_read_text("/proc/self/cgroup", text + 1, sizeof(text) - 1);
        char *path = strstr(text, "\n0::"), *last = path ? strstr(path, unit) : NULL;
        unlink(link);
        if (last == NULL)
                return;
        last[strlen(unit)] = '\0';
        if (symlink(PATH_FORMAT("/sys/fs/cgroup%s%s",
                                access("/sys/fs/cgroup/unified", F_OK) == 0 ? "/unified" : "",
                                path + strlen("\n0::")),
                    link) == -1)
                err(FAILURE, "cannot create %s", link);
}

/* The programs that haven-data runs get these variables too. They keep their user, and a locale that haven can parse. */
static void record_environment(const struct passwd *user)
{
        const char *path = UNIT_PATH(name, "environment");
        size_t n = 0;

        for (char **e = environ; *e != NULL && n + strlen(*e) < UNIT_MESSAGE_SIZE - 1; e++) {
                text_format(message + n, UNIT_MESSAGE_SIZE - n, "%.*s", (int)strcspn(*e, "="), *e);
                if (!text_has_word("HOME USER LOGNAME LANG LANGUAGE LC_ALL LC_MESSAGES NOTIFY_SOCKET",
                                   message + n))
                        n += text_format(message + n, UNIT_MESSAGE_SIZE - n, "%s", *e) + 1;
        }
        if (file_replace(path, message, n, 0600) != 0 || chown(path, user->pw_uid, user->pw_gid) == -1)
                errx(FAILURE, "cannot write %s", path);
}

/* Debian's unit of PostgreSQL leaves this to its program. */
static void give_up_root(const struct passwd *user)
{
        if (getuid() != 0)
                return;
        if (initgroups(user->pw_name, user->pw_gid) == -1 || setgid(user->pw_gid) == -1 ||
            setuid(user->pw_uid) == -1)
                err(FAILURE, "cannot switch to user %s", user->pw_name);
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
                errx(FAILURE, "cannot run /usr/bin/tee");
        if (dup2(fd[1], STDOUT_FILENO) == -1 || dup2(fd[1], STDERR_FILENO) == -1)
                errx(FAILURE, "cannot open %s", log);
}

static _Noreturn void run_server(void)
{
        char *end = message + request("run", START_TIMEOUT), *at = message + 1,
             *argv[ARGUMENTS_MAX + 1] = {""};

        redirect_output(at);
        while ((at += strlen(at) + 1) < end && at[0] != '\0')
                putenv(at);
        for (size_t i = 0; i < ARGUMENTS_MAX && (at += strlen(at) + 1) < end; i++)
                argv[i] = at;
        execv(argv[0], argv);
        err(FAILURE, "cannot run %s", argv[0]);
}

int main(int argc, char **argv)
{
        if (argc == 7 && strcmp(argv[1], "control") == 0)
                return unit_control(&(struct unit_server){argv[2], argv[3], argv[4], argv[5], argv[6]});
        if (argc != 5 || !TEXT_IS_ONE_OF(argv[1], "ask", "run", "stop"))
                errx(2, "this program is started by haven and systemd, and cannot be run manually");
        const struct passwd *user = getpwnam(argv[3]);
        if (user == NULL)
                errx(FAILURE, "user %s does not exist", argv[3]);
        name = argv[2];
        unit = argv[4];
        if (strcmp(argv[1], "ask") == 0) {
                request("ask", START_TIMEOUT);
                record_cgroup();
                record_environment(user);
                return EXIT_SUCCESS;
        }
        give_up_root(user);
        if (strcmp(argv[1], "run") == 0)
                run_server();
        if (getenv("MAINPID") != NULL) /* systemd also runs this command after the server has exited. */
                request("stop", SPAN_ZERO);
        return EXIT_SUCCESS;
}
