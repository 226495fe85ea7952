/* haven-data's side of the connections with haven-unit (unit.h). */
#include "database/package/unit.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/package/upgrade.h"
#include "database/unit/protocol.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define SLOW_START_MS 3000

static struct {
        char resource[2 * DATA_NAME_SIZE], name[UNIT_NAME_SIZE];
        pid_t helper;
        int control, listener, client; /* systemd runs one command of the unit at a time. */
        uint64_t ordered_at;           /* When the unanswered UNIT_START was sent, or 0. */
        int saved_environment;
        char environment[UNIT_MESSAGE_SIZE];
} unit = {.control = -1, .listener = -1, .client = -1, .saved_environment = -1};

static void open_saved_environment(uid_t uid)
{
        unit.saved_environment = open(UNIT_PATH(unit.resource, "environment"),
                                      O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        (void)!fchown(unit.saved_environment, uid, (gid_t)-1);
}

void data_unit_load_environment(void)
{
        (void)!pread(unit.saved_environment, unit.environment, sizeof(unit.environment) - 2, 0);
}

static void set_environment(const char *variables, size_t n)
{
        assert(n <= sizeof(unit.environment) - 2);
        memset(unit.environment, 0, sizeof(unit.environment));
        memcpy(unit.environment, variables, n);
        (void)!pwrite(unit.saved_environment, unit.environment, n, 0);
        (void)!ftruncate(unit.saved_environment, (off_t)n);
}

int data_unit_open(const char *engine, const struct data_settings *s, uid_t uid)
{
        int pair[2];

        if (s->disk[0] || access("/run/systemd/system", F_OK) != 0 ||
            socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
                return -1;
        text_format(unit.resource, sizeof(unit.resource), "%s.%s", s->group, s->resource);
        const char *program = PATH_FORMAT("%s/haven-unit", data_program_directory());
        const char *argv[] = {program, "control", unit.resource, s->user, engine, s->config, s->data, NULL};
        unit.helper = child_spawn(
                &(struct child_spawn){.argv = (char **)argv, .input = pair[1], .output = pair[1]});
        close(pair[1]);
        unit.control = pair[0];
        /* A masked unit does not create the directory of the local clients' socket. */
        if (strcmp(engine, "postgresql") != 0 && mkdir("/run/mysqld", 0700) == 0 &&
            lchown("/run/mysqld", uid, (gid_t)-1) == 0)
                (void)chmod("/run/mysqld", 0755);
        (void)mkdir(UNIT_DIRECTORY, 0755);
        (void)chmod(UNIT_DIRECTORY, 0755);
        unit.listener = socket_listen_unix(UNIT_PATH(unit.resource, "socket"), SOCK_SEQPACKET | SOCK_NONBLOCK,
                                           0600, 4);
        (void)!chown(UNIT_PATH(unit.resource, "socket"), uid, (gid_t)-1);
        open_saved_environment(uid);
        return unit.listener;
}

void data_unit_adopt(const struct data_context *d)
{
        char order = d->server.lacks_unit ? UNIT_DECLINE : UNIT_ADOPT;

        if (send(unit.control, &order, 1, MSG_NOSIGNAL) == 1 &&
            recv(unit.control, unit.name, sizeof(unit.name) - 1, 0) == 0)
                (void)child_wait(unit.helper);
        if (unit.name[0] == '\0')
                set_environment("", 0);
}

static void answer(struct data_context *d, const char *text, size_t n)
{
        (void)send(unit.client, text, n, MSG_NOSIGNAL);
        cleanup_close(&unit.client);
        d->unit_request = DATA_UNIT_IDLE;
}

static void refuse(struct data_context *d, const char *why, const char *detail)
{
        char text[2 * DATA_TEXT_SIZE];

        answer(d, text, text_format(text, sizeof(text), "%s%s", why, detail) + 1);
}

bool data_unit_accept(struct data_context *d)
{
        static char text[UNIT_MESSAGE_SIZE - 1];
        char *name = text;
        int fd = accept4(unit.listener, NULL, NULL, SOCK_CLOEXEC);

        if (fd == -1)
                return false;
        cleanup_close(&unit.client);
        unit.client = fd;
        (void)socket_set_timeout(fd, span_ms(DATA_TIMEOUT_MS));
        ssize_t n = recv(fd, text, sizeof(text) - 1, 0);
        text[n > 0 ? n : 0] = '\0';
        ssize_t head = (ssize_t)strlen(text) + 1;
        d->unit_request = text_index(strsep(&name, " "), (const char *[]){"ask", "run", "stop"}, 3) + 1;
        if (d->unit_request == DATA_UNIT_IDLE || name == NULL || strcmp(name, unit.name) != 0)
                refuse(d, "haven does not run its server in this unit; see ", "haven-databases(5)");
        if (d->unit_request == DATA_UNIT_RUN && n >= head) {
                set_environment(text + head, (size_t)(n - head));
                (void)send(unit.control, &(char){UNIT_RECORD_CGROUP}, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
        }
        if (d->unit_request == DATA_UNIT_STOP)
                data_log_event(d, "stopping the server, because systemd is stopping or restarting %s",
                               unit.name);
        return true;
}

void data_unit_respond(struct data_context *d)
{
        bool runs = d->inspection.pid != 0 || d->server.pid != 0;

        if (d->unit_request == DATA_UNIT_IDLE)
                return;
        if (recv(unit.client, &(char){0}, 1, MSG_DONTWAIT) == 0 ||
            (d->unit_request == DATA_UNIT_STOP && !runs))
                answer(d, "", 1);
        else if (d->unit_request == DATA_UNIT_ASK && runs)
                refuse(d, "the server runs outside this unit; run: haven database restart ",
                       d->settings.group);
        else if (d->unit_request == DATA_UNIT_ASK && d->has_desired && d->desired.goal == DATA_GOAL_DOWN)
                refuse(d, "haven keeps this server stopped; run: haven start ", d->settings.group);
        else if (d->unit_request == DATA_UNIT_RUN)
                refuse(d, "haven does not start the server: ", d->observed.text);
}

enum data_step_result data_server_await_unit(struct data_context *d)
{
        char text[DATA_TEXT_SIZE] = "";

        if (unit.name[0] == '\0')
                return DATA_STEP_NEXT;
        ssize_t n = recv(unit.control, text, sizeof(text) - 1, MSG_DONTWAIT);
        if (n == 0) /* Only a new haven-data can start haven-unit again. */
                _exit(1);
        if (n > 0)
                unit.ordered_at = 0;
        if (d->unit_request == DATA_UNIT_RUN)
                return DATA_STEP_NEXT;
        if (d->unit_request == DATA_UNIT_ASK) {
                answer(d, "", 1);
        } else if (text[0] != '\0') {
                text[strcspn(text, "\n")] = '\0';
                return data_fail_step(d, "cannot start %s: %s (see 'journalctl -u %s')", unit.name, text,
                                      unit.name);
        } else if (unit.ordered_at == 0 && !data_upgrade_delays_start(d)) {
                unit.ordered_at = data_now_ms();
                (void)send(unit.control, &(char){UNIT_START}, 1, MSG_NOSIGNAL);
        } else if (unit.ordered_at != 0 && data_now_ms() > unit.ordered_at + SLOW_START_MS) {
                data_set_status(d, "waiting for systemd to start %s", unit.name);
        }
        return DATA_STEP_PENDING;
}

static size_t append_strings(char text[static UNIT_MESSAGE_SIZE], size_t n, char *const strings[])
{
        for (; strings != NULL && *strings != NULL && n < UNIT_MESSAGE_SIZE; strings++)
                n += text_format(text + n, UNIT_MESSAGE_SIZE - n, "%s", *strings) + 1;
        return n;
}

pid_t data_unit_run(struct data_context *d, char *const argv[], char *const environment[])
{
        static char text[UNIT_MESSAGE_SIZE];
        struct ucred peer;

        if (unit.name[0] == '\0')
                return 0;
        size_t n = append_strings(text, 0, (char *[]){"", (char *)d->server.log, NULL});
        n = append_strings(text, n, environment);
        n = append_strings(text, n, (char *[]){"", NULL});
        n = append_strings(text, n, argv);
        if (n >= sizeof(text))
                return -E2BIG;
        if (getsockopt(unit.client, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) != 0 ||
            peer.pid <= 0)
                return -ESRCH;
        answer(d, text, n);
        return peer.pid;
}

char *data_unit_environment(void)
{
        return unit.environment;
}

const char *data_unit_getenv(const char *name)
{
        for (const char *e = unit.environment; e[0] != '\0'; e += strlen(e) + 1)
                if (text_starts_with(e, name) && e[strlen(name)] == '=')
                        return e + strlen(name) + 1;
        return NULL;
}
