/* Starts and restarts haven-data, and exchanges JSON messages with it over a socket pair. */
#include "resource/copy_process.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PAUSE_FIRST span_ms(100) /* The first delay before haven-data is restarted. */
#define PAUSE_MOST  span_s(10)   /* The delay doubles each time, up to this limit. */
#define LIVES_WELL  span_s(30)   /* The delay is reset after haven-data has run this long. */
/* How long haven-data may take to exit after its socket has been closed, before it is killed. haven-data
 * might be waiting for a disk. */
#define EXIT_PATIENCE span_s(5)
#define AT_ONCE       16 /* The maximum number of messages read in one loop iteration. */

struct copy_process {
        struct resource_world *world;
        const char *engine;
        char cgroup[CGROUP_PATH];
        struct data_settings settings, next; /* The settings in effect, and those for the next haven-data. */
        struct data_report report;
        struct data_want want;
        /* `wanted` is true once `want` has been set. `unsent` is true if the last message to haven-data could
         * not be sent yet. */
        bool wanted, unsent;
        const struct copy_process_events *events;
        void *user;

        int pidfd; /* -1 if haven-data is not running. */
        int socket;
        struct loop_watch *ended, *readable;
        instant began;
        span pause;
        struct loop_timer *timer; /* The restart delay, or the timeout of an exit or server shutdown. */

        bool leaves; /* The socket is closed; a new haven-data starts once the old one has exited. */
        /* The server is being shut down, because its data directory changes or because copy_process_end() was
         * called. */
        bool stops;
        /* Set by copy_process_end(): haven-data is not restarted, and this struct is freed when haven-data
         * has exited. */
        bool for_good;
        struct copy_process *other; /* The next entry in world->ending. */
};

static void launch(struct copy_process *p);

static void close_socket(struct copy_process *p)
{
        loop_watch_free(p->readable);
        p->readable = NULL;
        if (p->socket != -1)
                close(p->socket);
        p->socket = -1;
        p->report = (struct data_report){0};
}

/* Asks haven-data to exit by closing its socket. */
static void let_go(struct copy_process *p)
{
        close_socket(p);
        p->leaves = true;
        loop_timer_set(p->timer, EXIT_PATIENCE);
}

static void unlist(struct copy_process *p)
{
        struct copy_process **at = &p->world->ending;

        while (*at && *at != p)
                at = &(*at)->other;
        if (*at)
                *at = p->other;
}

static void finish(struct copy_process *p)
{
        struct resource_world *world = p->world;

        unlist(p);
        resource_cgroup_remove(p->cgroup);
        copy_process_free(p);
        if (!world->ending && !world->stopping && world->on_ended)
                world->on_ended(world->ended_user);
}

/* --- Messages --- */

static void send_text(struct copy_process *p, const char *text, size_t n)
{
        p->unsent = n == 0 || send(p->socket, text, n, MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)n;
        if (p->readable)
                loop_watch_set(p->readable, UV_READABLE | (p->unsent && n ? UV_WRITABLE : 0));
}

static struct data_want stopping(const struct copy_process *p)
{
        struct data_want want = p->want;

        want.goal = DATA_DOWN;
        want.order++;
        return want;
}

static void send_want(struct copy_process *p)
{
        static char text[DATA_TALK_MAX];
        struct data_want want = p->stops ? stopping(p) : p->want;

        if (p->socket != -1 && (p->wanted || p->stops))
                send_text(p, text, data_want_write(&p->settings, &want, text, sizeof(text)));
}

static void take(struct copy_process *p, const char *text, size_t n)
{
        static struct data_read read;

        if (data_report_read(text, n, &p->report))
                return;
        enum data_message message = data_read(&p->settings, text, n, &read);
        if (message == DATA_MESSAGE_BAD)
                log_warning(
                        "%s %s: ignoring an invalid internal message from the helper process haven-data: %s",
                        p->engine, p->settings.resource, read.why);
        if (p->stops) {
                if (message == DATA_MESSAGE_IS && read.is.role == DATA_ROLE_DOWN &&
                    read.is.order == stopping(p).order)
                        let_go(p);
                return;
        }
        if (message == DATA_MESSAGE_IS)
                p->events->on_is(p->user, &read.is);
        if (message == DATA_MESSAGE_EVENT)
                p->events->on_event(p->user, read.event);
}

static void on_socket(void *user, int events)
{
        static char text[DATA_TALK_MAX];
        struct copy_process *p = user;

        if (events & UV_WRITABLE && p->unsent)
                send_want(p);
        for (int i = 0; i < AT_ONCE && p->socket != -1; i++) {
                ssize_t n = recv(p->socket, text, sizeof(text), MSG_DONTWAIT);
                if (n == -1 && (errno == EAGAIN || errno == EINTR))
                        return;
                if (n <= 0) {
                        close_socket(p); /* haven-data is about to exit. */
                        return;
                }
                take(p, text, (size_t)n);
        }
}

/* --- Starting and restarting --- */

static void kill_all(struct copy_process *p)
{
        resource_cgroup_kill(p->cgroup);
        copy_process_kill(p);
}

static void on_ended(void *user, int events)
{
        struct copy_process *p = user;
        char how[SPAWN_STATUS_TEXT] = "ended", text[SPAWN_STATUS_TEXT + 32];
        int status, error = spawn_collect(p->pidfd, &status);

        (void)events;
        if (error == -EAGAIN)
                return;
        if (!error)
                spawn_status_format(status, how);
        loop_watch_free(p->ended);
        p->ended = NULL;
        on_socket(p, 0); /* Read the remaining messages. */
        close_socket(p);
        close(p->pidfd);
        p->pidfd = -1;
        if (p->for_good) {
                if (!p->leaves)
                        kill_all(p);
                finish(p);
                return;
        }
        if (p->leaves) {
                p->leaves = p->stops = false;
                p->settings = p->next;
                launch(p);
                return;
        }
        if (span_between(p->began, instant_now()).us > LIVES_WELL.us)
                p->pause = SPAN_ZERO;
        p->pause = span_min(span_max(span_times(p->pause, 2), PAUSE_FIRST), PAUSE_MOST);
        loop_timer_set(p->timer, p->pause);
        text_format(text, sizeof(text), "haven-data %s", how);
        if (!p->stops)
                p->events->on_trouble(p->user, text);
}

static int run(struct copy_process *p, int its_end)
{
        static char path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                    lang[] = "LANG=C.UTF-8", release[] = "HAVEN_RELEASE=" HAVEN_VERSION;
        char *argv[] = {(char *)p->world->setup.data, (char *)p->engine, NULL};
        char *env[] = {path, lang, release, NULL};
        int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
        int fds[] = {null, STDERR_FILENO, STDERR_FILENO, its_end};
        struct spawn_want want = {
                .argv = argv, .env = env, .cgroup = p->cgroup, .fd = fds, .fd_count = COUNT(fds)};
        pid_t pid;

        if (null == -1)
                return -errno;
        int error = spawn_program(&want, &pid, &p->pidfd);
        close(null);
        return error;
}

/* Creates the server's cgroup. It lies outside the supervisor's cgroup tree, whose processes are killed when
 * the lease expires, so that the server keeps running. */
static void make_cgroup(struct copy_process *p)
{
        char root[CGROUP_PATH];

        if (!p->cgroup[0])
                return;
        text_copy(root, sizeof(root), p->cgroup);
        for (int i = 0; i < 2; i++)
                *strrchr(root, '/') = '\0';
        mkdir(root, 0755);
        int error = resource_cgroup_make(p->cgroup);
        if (error) {
                log_warning("%s %s: cannot create cgroup %s: %s; haven starts the server without a cgroup",
                            p->engine, p->settings.resource, p->cgroup, strerror(-error));
                p->cgroup[0] = '\0';
        }
}

static int begin(struct copy_process *p)
{
        int ends[2];

        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == -1)
                return -errno;
        make_cgroup(p);
        int error = run(p, ends[1]);
        close(ends[1]);
        p->socket = ends[0];
        p->began = instant_now();
        if (error)
                return error;
        p->readable = loop_watch_new(p->world->setup.loop, p->socket, UV_READABLE, on_socket, p);
        p->ended = loop_watch_new(p->world->setup.loop, p->pidfd, UV_READABLE, on_ended, p);
        return p->readable && p->ended ? 0 : -ENOMEM;
}

static void launch(struct copy_process *p)
{
        static char text[DATA_TALK_MAX];
        int error = begin(p);

        if (error) {
                log_error("%s %s: cannot start the helper process that manages it (haven-data): %s",
                          p->engine, p->settings.resource, strerror(-error));
                close_socket(p);
                p->pause = span_min(span_max(span_times(p->pause, 2), PAUSE_FIRST), PAUSE_MOST);
                loop_timer_set(p->timer, p->pause);
                return;
        }
        loop_timer_clear(p->timer);
        send_text(p, text, data_settings_write(&p->settings, text, sizeof(text)));
        explicit_bzero(text, sizeof(text)); /* The settings contain the replication secret. */
        send_want(p);
}

static void on_time(void *user)
{
        struct copy_process *p = user;

        if (p->pidfd == -1 && !p->for_good) {
                launch(p);
                return;
        }
        if (p->leaves && p->pidfd != -1) { /* haven-data hangs; kill it, but leave the server running. */
                copy_process_kill(p);
                return;
        }
        if (p->pidfd != -1)
                log_warning(
                        "%s %s: the server did not stop within the time set by 'stop-timeout'; killing the server",
                        p->engine, p->settings.resource);
        kill_all(p);
        p->leaves = true;
        if (p->pidfd == -1)
                finish(p);
}

struct copy_process *copy_process_new(struct resource_world *world, const char *engine, const char *cgroup,
                                      const struct data_settings *settings,
                                      const struct copy_process_events *events, void *user)
{
        struct copy_process *p = calloc(1, sizeof(*p));

        if (!p)
                return NULL;
        *p = (struct copy_process){.world = world,
                                   .engine = engine,
                                   .settings = *settings,
                                   .next = *settings,
                                   .events = events,
                                   .user = user,
                                   .pidfd = -1,
                                   .socket = -1};
        text_copy(p->cgroup, sizeof(p->cgroup), cgroup);
        p->timer = loop_timer_new(world->setup.loop, on_time, p);
        if (!p->timer) {
                free(p);
                return NULL;
        }
        loop_timer_set(p->timer, SPAN_ZERO);
        return p;
}

/* Compares two sets of settings in their serialized form. */
static bool is_same(const struct data_settings *a, const struct data_settings *b)
{
        static char x[DATA_TALK_MAX], y[DATA_TALK_MAX];
        size_t n = data_settings_write(a, x, sizeof(x)), m = data_settings_write(b, y, sizeof(y));
        bool same = n == m && memcmp(x, y, n) == 0;

        explicit_bzero(x, n); /* The settings contain the replication secret. */
        explicit_bzero(y, m);
        return same;
}

void copy_process_renew(struct copy_process *p, const struct data_settings *settings)
{
        /* If the data directory of a database changes, the server must be stopped first. DRBD (which has a
         * `disk`) is excluded, because other resources might be using the device. The new haven-data applies
         * such a change to DRBD itself. */
        bool moved = settings->disk[0] == '\0' && strcmp(p->settings.data, settings->data) != 0;

        if (is_same(&p->next, settings))
                return;
        p->next = *settings;
        if (p->pidfd == -1) {
                p->settings = *settings;
        } else if (!p->leaves && moved) {
                p->stops = true;
                loop_timer_set(p->timer, span_s(settings->stop_timeout));
                send_want(p);
        } else if (!p->leaves) {
                let_go(p);
        }
}

void copy_process_want(struct copy_process *p, const struct data_want *want)
{
        p->want = *want;
        p->wanted = true;
        send_want(p);
}

bool copy_process_runs(const struct copy_process *p)
{
        return p->pidfd != -1;
}

void copy_process_kill(struct copy_process *p)
{
        if (p->pidfd != -1)
                syscall(SYS_pidfd_send_signal, p->pidfd, SIGKILL, NULL, 0);
}

bool copy_process_call(struct copy_process *p, const struct data_call *call)
{
        char text[256];
        size_t n = data_call_write(call, text, sizeof(text));

        return n > 0 && p->socket != -1 && !p->stops &&
               send(p->socket, text, n, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)n;
}

const struct data_report *copy_process_report(const struct copy_process *p)
{
        return &p->report;
}

struct copy_process *copy_process_next(const struct copy_process *p)
{
        return p->other;
}

void copy_process_free(struct copy_process *p)
{
        if (!p)
                return;
        close_socket(p);
        loop_watch_free(p->ended);
        loop_timer_free(p->timer);
        if (p->pidfd != -1)
                close(p->pidfd);
        explicit_bzero(p, sizeof(*p));
        free(p);
}

void copy_process_end(struct copy_process *p, span limit)
{
        p->other = p->world->ending;
        p->world->ending = p;
        p->for_good = p->stops = true;
        loop_timer_set(p->timer, p->pidfd == -1 ? SPAN_ZERO : limit);
        send_want(p);
}
