/* A database engine for the simulated clock, on which real servers do not run. It manages server.py, and the
 * lab puts it in the place of the PostgreSQL engine. Everything else in haven-data is the real code. */
#include "database/engine.h"

#include "base/cleanup.h"
#include "base/path.h"
#include "base/text.h"
#include "database/replace_data.h"
#include "database/role.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define DATA_FILE(d, name) PATH_FORMAT("%s/%s", (d)->settings.data, name)

/* The numbers in each reply of the server; server.py describes them. */
enum { IS_PRIMARY, RECEIVED, APPLIED, WAITS, COMPLETE, ANSWERS, IS_STREAMING, HAS_DIVERGED, FIELD_COUNT };

static struct {
        pid_t pid; /* 0 if the server is not running. */
        uint64_t field[FIELD_COUNT];
} server;

/* Returns 0, -ETIMEDOUT, or -ESRCH if the server is not running. A timeout of -1 means none. */
static int request(const struct data_context *d, const char *command, int timeout_ms)
{
        auto_close int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        char reply[256] = "", *rest = reply;
        struct ucred peer;

        text_copy(address.sun_path, sizeof(address.sun_path), DATA_FILE(d, "socket"));
        if (connect(fd, (struct sockaddr *)&address, sizeof(address)) == -1) {
                if (errno == EAGAIN)
                        return -ETIMEDOUT;
                server.pid = 0;
                return -ESRCH;
        }
        if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) == 0)
                server.pid = peer.pid;
        if (send(fd, command, strlen(command), MSG_NOSIGNAL) == -1 ||
            poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) != 1 ||
            recv(fd, reply, sizeof(reply) - 1, 0) <= 0)
                return -ETIMEDOUT;
        for (int i = 0; i < FIELD_COUNT; i++)
                server.field[i] = strtoull(rest, &rest, 10);
        return 0;
}

/* Sends a command, and returns `result` if the server has carried it out. */
static enum data_step_result order(struct data_context *d, const char *command, enum data_step_result result)
{
        if (!d->inspection.unresponsive && request(d, command, DATA_TIMEOUT_MS) == 0)
                return result;
        data_set_status(d, "the server does not respond");
        return DATA_STEP_PENDING;
}

static int init(struct data_context *d)
{
        static char log[DATA_PATH_SIZE];

        d->server.log = data_state_path(&d->settings, "server.log", log, sizeof(log));
        d->server.lacks_unit = true;
        return 0;
}

/* The test asks for these warnings with a file of that name, because the server has no cause for them. */
static void set_warnings(struct data_context *d)
{
        if (access(DATA_FILE(d, "stale-slot"), F_OK) == 0)
                data_set_warning(d, DATA_WARN_SLOTS_STALE, "a slot is stale");
        if (access(DATA_FILE(d, "failed-upgrade"), F_OK) == 0)
                data_set_warning(d, DATA_WARN_UPGRADE_FAILED, "the upgrade has failed");
}

static void inspect(struct data_context *d)
{
        struct data_observed_state *o = &d->observed;
        int r = request(d, "status", DATA_TIMEOUT_MS);

        o->data = access(DATA_FILE(d, "log"), F_OK) == 0 ? DATA_REPLICA_UNVERIFIED : DATA_REPLICA_EMPTY;
        d->inspection.pid = server.pid;
        if (r == -ESRCH) {
                o->role = d->server.pid ? DATA_ROLE_STARTING : DATA_ROLE_DOWN;
                return;
        }
        set_warnings(d);
        d->inspection.unresponsive = r != 0;
        d->inspection.received = server.field[RECEIVED];
        d->inspection.applied = server.field[APPLIED];
        o->role = server.field[IS_PRIMARY] ? DATA_ROLE_PRIMARY : DATA_ROLE_REPLICA;
        o->position = server.field[RECEIVED] + 1;
        o->waits = server.field[WAITS];
        o->complete = server.field[COMPLETE];
        o->answers = o->reported_replicas = server.field[ANSWERS];
        for (uint64_t left = o->answers; left; left &= left - 1)
                o->replica[__builtin_ctzll(left)].stream = DATA_STREAM_STREAMING;
        if (r == 0 && server.field[IS_STREAMING] && server.field[APPLIED] == server.field[RECEIVED])
                o->lag = 0;
}

/* With the file "refusing", the probes of a primary fail. */
static bool probe(struct data_context *d, char error[static DATA_WARNING_SIZE])
{
        bool refuses = server.field[IS_PRIMARY] && access(DATA_FILE(d, "refusing"), F_OK) == 0;

        text_copy(error, DATA_WARNING_SIZE, refuses ? "cannot start a session" : "");
        return request(d, "status", -1) != -ETIMEDOUT;
}

static bool create_database(struct data_context *d)
{
        auto_close int log = open(DATA_FILE(d, "log"), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

        return (log != -1 && fsync(log) == 0) ||
               data_fail(d, "cannot create a database in %s: %s", d->settings.data, strerror(errno));
}

static enum data_step_result start_server(struct data_context *d)
{
        char self[8];

        if (server.pid != 0)
                return DATA_STEP_NEXT;
        if (d->server.exited && d->previous.role == DATA_ROLE_STARTING) {
                d->server.exited = false;
                return data_fail_step(d, "the server has exited during its start");
        }
        text_format(self, sizeof(self), "%d", d->settings.self);
        const char *program = PATH_FORMAT("%s/server.py", d->settings.programs);
        const char *argv[] = {"/usr/bin/python3", "-IS", program, d->settings.data, self, nullptr};
        int r = data_server_start(d, (char **)argv, nullptr);
        if (r != 0 && r != -EBUSY)
                return data_fail_step(d, "cannot start the server: %s", strerror(-r));
        data_set_status(d, "starting the server");
        return DATA_STEP_PENDING;
}

/* --- The primary --- */

static enum data_step_result start_as_primary(struct data_context *d)
{
        return d->empty && !create_database(d) ? DATA_STEP_FAILED : start_server(d);
}

static enum data_step_result lead(struct data_context *d, enum data_step_result result)
{
        const struct data_desired_state *w = &d->desired;
        char command[128];

        text_format(command, sizeof(command), "lead %u.%u %llu %llu %d", w->epoch.term, w->epoch.n,
                    (unsigned long long)w->wait, (unsigned long long)w->may_join, w->strict);
        return order(d, command, result);
}

static enum data_step_result promote(struct data_context *d)
{
        if (d->inspection.unresponsive || server.field[APPLIED] < server.field[RECEIVED]) {
                data_set_status(d, "applying the received changes");
                return order(d, "follow", DATA_STEP_PENDING);
        }
        return data_role_enter_epoch(d) ? lead(d, DATA_STEP_PENDING) : DATA_STEP_FAILED;
}

static enum data_step_result update_sync_set(struct data_context *d)
{
        return lead(d, DATA_STEP_NEXT);
}

static enum data_step_result serve(struct data_context *d)
{
        data_set_status(d, "primary");
        return DATA_STEP_DONE;
}

/* --- A replica --- */

static enum data_step_result demote(struct data_context *d)
{
        return d->observed.role == DATA_ROLE_PRIMARY ? order(d, "follow", DATA_STEP_PENDING) : DATA_STEP_NEXT;
}

/* The copy itself is ordinary replication into an empty log. */
static enum data_step_result resynchronize(struct data_context *d)
{
        if (!data_should_replicate_from_peer(d) || d->desired.alone ||
            !(d->empty || (server.pid != 0 && server.field[HAS_DIVERGED])))
                return DATA_STEP_NEXT;
        if (data_replacement_awaits_removal(d))
                return DATA_STEP_PENDING;
        if (!data_replacement_invalidate(d) || !create_database(d))
                return DATA_STEP_FAILED;
        data_replacement_begin(d);
        if (!d->empty && order(d, "erase", DATA_STEP_NEXT) != DATA_STEP_NEXT)
                return DATA_STEP_PENDING;
        data_replacement_finish(d);
        data_log_event(d, "copying the data from %s", data_primary_name(d));
        return DATA_STEP_PENDING;
}

static enum data_step_result start_as_replica(struct data_context *d)
{
        if (!d->empty)
                return start_server(d);
        data_set_status(d, "waiting for a primary from which to copy the data");
        return DATA_STEP_DONE;
}

static enum data_step_result follow(struct data_context *d)
{
        bool has_primary = data_should_replicate_from_peer(d);
        char command[128];

        text_format(command, sizeof(command), "follow %s",
                    has_primary ? d->settings.node[d->desired.owner].address : "");
        data_set_status(d, "replica of %s", has_primary ? data_primary_name(d) : "no node");
        return order(d, command, DATA_STEP_DONE);
}

static enum data_step_result step_to_shutdown(struct data_context *d)
{
        pid_t pid = server.pid ? server.pid : d->server.pid;

        data_set_status(d, pid ? "stopping the server" : "the server is stopped");
        if (pid == 0)
                return DATA_STEP_DONE;
        kill(pid, SIGTERM);
        kill(pid, SIGCONT);
        return DATA_STEP_PENDING;
}

static const struct data_role_phases phases = {
        .start_as_primary = start_as_primary,
        .promote = promote,
        .update_sync_set = update_sync_set,
        .serve = serve,
        .demote = demote,
        .resynchronize = resynchronize,
        .start_as_replica = start_as_replica,
        .follow = follow,
};

const struct data_engine data_engine = {
        .init = init,
        .inspect = inspect,
        .phases = &phases,
        .step_to_shutdown = step_to_shutdown,
        .probe = probe,
};
