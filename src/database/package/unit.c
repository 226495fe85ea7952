/* haven-data's side of the connections with haven-unit (unit.h). */
#include "database/package/unit.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/system/proc.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "database/operation.h"
#include "database/unit/protocol.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define SLOW_START_MS        3000
#define PACKAGE_QUIET_MS     5000  /* apt runs dpkg several times. */
#define TRANSIENT_FAILURE_MS 10000 /* At boot, steps can fail until the cluster's state has arrived. */

static const char *const hold_names[] = {
        [DATA_HOLD_NONE] = "", [DATA_HOLD_ADMINISTRATOR] = "administrator", [DATA_HOLD_PACKAGE] = "package"};

static struct {
        char resource[2 * DATA_NAME_SIZE], name[UNIT_NAME_SIZE];
        pid_t helper;
        int control, listener, client; /* One request of the unit is served at a time. */
        uint64_t ordered_at;           /* When the unanswered UNIT_START was sent, or 0. */
        bool has_run;            /* That order has led to a "run" request, so its answer adds nothing. */
        bool restarts;           /* A start is announced to follow the next stop. */
        bool awaits_run;         /* No "run" request has followed the last "ask". */
        uint64_t expected_until; /* The unit's next request should arrive by then. */
        uint64_t requested_at, package_seen_at;
        char start_error
                [DATA_TEXT_SIZE]; /* Why the last "run" request has led to no working server, or "". */
        uint32_t config_digest;   /* Of the files with which a start that haven has ordered began. */
        int saved_environment, saved_hold, saved_suspension;
        char environment[UNIT_MESSAGE_SIZE];
} unit = {.control = -1,
          .listener = -1,
          .client = -1,
          .saved_environment = -1,
          .saved_hold = -1,
          .saved_suspension = -1};

static int open_for_user(const char *path, uid_t uid)
{
        int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

        (void)!fchown(fd, uid, (gid_t)-1);
        return fd;
}

static void set_hold(struct data_context *d, enum data_hold hold)
{
        d->hold = hold;
        unit.package_seen_at = data_now_ms();
        (void)!pwrite(unit.saved_hold, hold_names[hold], strlen(hold_names[hold]) + 1, 0);
}

static void load_hold(struct data_context *d)
{
        char name[32] = "";

        (void)!pread(unit.saved_hold, name, sizeof(name) - 1, 0);
        int hold = text_index(name, hold_names, ARRAY_SIZE(hold_names));
        set_hold(d, hold < 0 || unit.name[0] == '\0' ? DATA_HOLD_NONE : (enum data_hold)hold);
}

static void hold_server(struct data_context *d)
{
        if (d->hold == DATA_HOLD_NONE)
                set_hold(d, proc_is_package_manager_running() ? DATA_HOLD_PACKAGE : DATA_HOLD_ADMINISTRATOR);
}

/* A package does not start a disabled unit again. A start of the group or of havend starts every server. */
static void release_hold_if_due(struct data_context *d)
{
        if (d->hold == DATA_HOLD_PACKAGE && proc_is_package_manager_running())
                unit.package_seen_at = data_now_ms();
        if ((d->hold == DATA_HOLD_PACKAGE && data_now_ms() > unit.package_seen_at + PACKAGE_QUIET_MS) ||
            (d->hold != DATA_HOLD_NONE && d->has_desired && d->desired.goal == DATA_GOAL_DOWN))
                set_hold(d, DATA_HOLD_NONE);
}

void data_unit_save_suspension(const char *text)
{
        (void)!pwrite(unit.saved_suspension, text, strlen(text) + 1, 0);
}

void data_unit_read_suspension(char text[static DATA_SUSPENSION_SIZE])
{
        memset(text, 0, DATA_SUSPENSION_SIZE);
        (void)!pread(unit.saved_suspension, text, DATA_SUSPENSION_SIZE - 1, 0);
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
        char state[DATA_PATH_SIZE];
        int pair[2];

        if (s->disk[0] || !systemd_is_running() ||
            socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
                return -1;
        text_format(unit.resource, sizeof(unit.resource), "%s.%s", s->group, s->resource);
        const char *program = PATH_FORMAT("%s/haven-unit", data_program_directory());
        const char *argv[] = {program, "control", unit.resource, s->user,
                              engine,  s->config, s->data,       data_state_path(s, "", state, sizeof(state)),
                              nullptr};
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
        unit.saved_environment = open_for_user(UNIT_PATH(unit.resource, "environment"), uid);
        unit.saved_hold = open_for_user(UNIT_PATH(unit.resource, "hold"), uid);
        unit.saved_suspension = open_for_user(UNIT_PATH(unit.resource, "suspension"), uid);
        return unit.listener;
}

void data_unit_adopt(struct data_context *d)
{
        char order = d->server.lacks_unit ? UNIT_DECLINE : UNIT_ADOPT;

        if (send(unit.control, &order, 1, MSG_NOSIGNAL) == 1 &&
            recv(unit.control, unit.name, sizeof(unit.name) - 1, 0) == 0)
                (void)child_wait(unit.helper);
        if (unit.name[0] == '\0')
                set_environment("", 0);
        load_hold(d);
}

const char *data_unit_name(void)
{
        return unit.name;
}

static void answer(struct data_context *d, const char *text, size_t n)
{
        (void)send(unit.client, text, n, MSG_NOSIGNAL);
        cleanup_close(&unit.client);
        bool continues =
                d->unit_request == DATA_UNIT_ASK || (d->unit_request == DATA_UNIT_STOP && unit.restarts);
        unit.expected_until = continues ? data_now_ms() + SLOW_START_MS : 0;
        d->unit_request = DATA_UNIT_IDLE;
}

static void refuse(struct data_context *d, const char *why, const char *detail)
{
        char text[2 * DATA_TEXT_SIZE];

        answer(d, text, text_format(text, sizeof(text), "%s%s", why, detail) + 1);
}

/* Stores the error of a start that haven has ordered, if it has failed before ExecStart=. */
static void receive_start_result(char error[static DATA_TEXT_SIZE])
{
        ssize_t n = recv(unit.control, error, DATA_TEXT_SIZE - 1, MSG_DONTWAIT);

        if (n == 0) /* Only a new haven-data can start haven-unit again. */
                _exit(1);
        if (n > 0)
                unit.ordered_at = 0;
        error[n > 0 && !unit.has_run ? n : 0] = '\0';
}

static bool is_serving(const struct data_context *d)
{
        return d->observed.role == DATA_ROLE_PRIMARY || d->observed.role == DATA_ROLE_REPLICA;
}

static void answer_announcement(struct data_context *d, int fd, bool restarts)
{
        char why[DATA_TEXT_SIZE], refusal[2 * DATA_TEXT_SIZE] = "";

        if (restarts && is_serving(d) && !d->inspection.unresponsive &&
            !data_operation_check_restart(d, why)) {
                text_format(refusal, sizeof(refusal), "canceled the restart of %s: %s", unit.name, why);
                data_log_event(d, "%s", refusal);
        }
        unit.restarts = restarts && refusal[0] == '\0';
        if (!restarts && !is_serving(d)) /* systemd runs ExecStop= only for a unit that has started. */
                hold_server(d);
        (void)send(fd, refusal, strlen(refusal) + 1, MSG_NOSIGNAL);
}

static void begin_start(struct data_context *d)
{
        char unused[DATA_TEXT_SIZE];

        receive_start_result(unused);
        unit.restarts = false;
        unit.awaits_run = true;
        if (d->hold != DATA_HOLD_NONE && unit.ordered_at != 0 && !unit.has_run)
                refuse(d, "the unit was stopped while haven was starting it; run: systemctl start ",
                       unit.name);
        else
                set_hold(d, DATA_HOLD_NONE);
}

static void begin_stop(struct data_context *d)
{
        data_log_event(d, "systemd is %s %s", unit.restarts ? "restarting" : "stopping", unit.name);
        if (!unit.restarts)
                hold_server(d);
}

bool data_unit_accept(struct data_context *d)
{
        static const char *const words[] = {"ask", "run", "ready", "stop"};
        static char text[UNIT_MESSAGE_SIZE - 1];
        char *name = text;
        int fd = accept4(unit.listener, nullptr, nullptr, SOCK_CLOEXEC);

        if (fd == -1)
                return false;
        (void)socket_set_timeout(fd, span_ms(DATA_TIMEOUT_MS));
        ssize_t n = recv(fd, text, sizeof(text) - 1, 0);
        text[n > 0 ? n : 0] = '\0';
        ssize_t head = (ssize_t)strlen(text) + 1;
        const char *word = strsep(&name, " ");
        bool is_ours = name != nullptr && strcmp(name, unit.name) == 0;
        if (is_ours && TEXT_IS_ONE_OF(word, "restarting", "stopping")) {
                answer_announcement(d, fd, strcmp(word, "restarting") == 0);
                close(fd);
                return true;
        }
        /* ExecStartPost= has overtaken ExecStart=. It repeats its request while the main process exists. */
        if (is_ours && unit.awaits_run && strcmp(word, "ready") == 0) {
                close(fd);
                return false;
        }
        cleanup_close(&unit.client);
        unit.client = fd;
        unit.requested_at = data_now_ms();
        d->unit_request = is_ours ? text_index(word, words, ARRAY_SIZE(words)) + 1 : DATA_UNIT_IDLE;
        switch (d->unit_request) {
        case DATA_UNIT_IDLE:
                refuse(d, "haven does not run its server in this unit; see ", "haven-databases(5)");
                break;
        case DATA_UNIT_ASK: begin_start(d); break;
        case DATA_UNIT_RUN:
                unit.has_run = true;
                unit.awaits_run = false;
                unit.start_error[0] = '\0';
                set_environment(text + head, n > head ? (size_t)(n - head) : 0);
                if (unit.ordered_at != 0)
                        unit.config_digest = d->engine->operations->digest_config(d);
                (void)send(unit.control, &(char){UNIT_RECORD_CGROUP}, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
                break;
        case DATA_UNIT_READY: break;
        case DATA_UNIT_STOP: begin_stop(d); break;
        }
        return true;
}

static void refuse_start_if_impossible(struct data_context *d)
{
        if (data_server_is_running(d))
                refuse(d, "the server runs outside this unit; run: haven database restart ",
                       d->settings.group);
        else if (d->has_desired && d->desired.goal == DATA_GOAL_DOWN)
                refuse(d, "haven keeps this server stopped; run: haven start ", d->settings.group);
        else if (d->observed.role == DATA_ROLE_FAILED &&
                 data_now_ms() > unit.requested_at + TRANSIENT_FAILURE_MS)
                refuse(d, "haven does not start the server: ", d->observed.text);
}

/* systemd merges a start into a running one. An administrator who has just corrected the configuration would thus get
 * the result of haven's attempt with the old files. Returns true while that attempt is being repeated in the same job. */
static bool repeat_outdated_start(struct data_context *d)
{
        if (unit.restarts)
                return data_now_ms() < unit.expected_until;
        if (unit.ordered_at == 0 || d->hold != DATA_HOLD_NONE ||
            d->engine->operations->digest_config(d) == unit.config_digest)
                return false;
        unit.restarts = true;
        unit.has_run = false;
        unit.expected_until = data_now_ms() + SLOW_START_MS;
        return send(unit.control, &(char){UNIT_REPEAT_START}, 1, MSG_NOSIGNAL | MSG_DONTWAIT) == 1;
}

static void report_readiness(struct data_context *d)
{
        bool answers = d->inspection.pid != 0 && (!d->inspection.unresponsive || d->inspection.refuses);
        bool awaits_promotion =
                d->desired.goal == DATA_GOAL_PRIMARY && d->observed.role == DATA_ROLE_REPLICA &&
                data_now_ms() < unit.requested_at + d->settings.start_timeout * UINT64_C(1000);

        if (data_server_is_running(d) && answers && !awaits_promotion)
                answer(d, "", 1);
        else if (!data_server_is_running(d) && !repeat_outdated_start(d))
                refuse(d, "the server is not running: ",
                       unit.start_error[0] ? unit.start_error : d->observed.text);
}

void data_unit_respond(struct data_context *d)
{
        release_hold_if_due(d);
        if (d->observed.role == DATA_ROLE_FAILED)
                text_copy(unit.start_error, sizeof(unit.start_error), d->observed.text);
        if (d->unit_request != DATA_UNIT_IDLE && recv(unit.client, &(char){0}, 1, MSG_DONTWAIT) == 0) {
                /* To stop a unit that is starting, systemd kills the command and skips ExecStop=. */
                if (d->unit_request == DATA_UNIT_READY && !unit.restarts)
                        hold_server(d);
                answer(d, "", 1);
        }
        if (d->unit_request == DATA_UNIT_ASK)
                refuse_start_if_impossible(d);
        else if (d->unit_request == DATA_UNIT_RUN)
                refuse(d, "haven does not start the server: ", d->observed.text);
        else if (d->unit_request == DATA_UNIT_READY)
                report_readiness(d);
        else if (d->unit_request == DATA_UNIT_STOP && !data_server_is_running(d))
                answer(d, "", 1);
}

/* An order would only delay a start that systemd continues by itself, or undo a stop whose request is still unread. */
static bool is_systemd_at_work(const struct data_context *d)
{
        return d->unit_request != DATA_UNIT_IDLE || data_now_ms() < unit.expected_until ||
               poll(&(struct pollfd){.fd = unit.listener, .events = POLLIN}, 1, 0) == 1;
}

enum data_step_result data_server_await_unit(struct data_context *d)
{
        char text[DATA_TEXT_SIZE];

        if (unit.name[0] == '\0')
                return DATA_STEP_NEXT;
        receive_start_result(text);
        if (d->unit_request == DATA_UNIT_RUN)
                return DATA_STEP_NEXT;
        if (d->unit_request == DATA_UNIT_ASK) {
                answer(d, "", 1);
        } else if (text[0] != '\0') {
                text[strcspn(text, "\n")] = '\0';
                return data_fail_step(d, "cannot start %s: %s (see 'journalctl -u %s')", unit.name, text,
                                      unit.name);
        } else if (unit.ordered_at == 0 && !is_systemd_at_work(d)) {
                unit.has_run = false;
                unit.ordered_at = data_now_ms();
                (void)send(unit.control, &(char){UNIT_START}, 1, MSG_NOSIGNAL);
        } else if (unit.ordered_at != 0 && data_now_ms() > unit.ordered_at + SLOW_START_MS) {
                data_set_status(d, "waiting for systemd to start %s", unit.name);
        }
        return DATA_STEP_PENDING;
}

static size_t append_strings(char text[static UNIT_MESSAGE_SIZE], size_t n, char *const strings[])
{
        for (; strings != nullptr && *strings != nullptr && n < UNIT_MESSAGE_SIZE; strings++)
                n += text_format(text + n, UNIT_MESSAGE_SIZE - n, "%s", *strings) + 1;
        return n;
}

pid_t data_unit_run(struct data_context *d, char *const argv[], char *const environment[])
{
        static char text[UNIT_MESSAGE_SIZE];
        struct ucred peer;

        if (unit.name[0] == '\0')
                return 0;
        size_t n = append_strings(text, 0, (char *[]){"", (char *)d->server.log, nullptr});
        n = append_strings(text, n, environment);
        n = append_strings(text, n, (char *[]){"", nullptr});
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
        return nullptr;
}
