/* Starts and restarts haven-data, and exchanges JSON messages with it over a socket pair. */
#include "resource/types/database/data_helper.h"

#include "base/log.h"
#include "base/text.h"
#include "base/child/environment.h"
#include "base/child/supervised.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define BACKOFF                                                                                              \
        ((struct supervised_backoff){.first = span_ms(100), .max = span_s(10), .reset_after = span_s(30)})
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

        struct supervised helper; /* haven-data. */
        struct loop_timer *timer; /* The first start, or the timeout of an exit or server shutdown. */

        bool leaves; /* The socket is closed; a new haven-data starts once the old one has exited. */
        /* The server is being shut down, because its data directory changes or because copy_process_end() was
         * called. */
        bool stops;
        /* Set by copy_process_end(): haven-data is not restarted, and this struct is freed when haven-data
         * has exited. */
        bool for_good;
        struct copy_process *other; /* The next entry in world->ending. */
};

static void launch(void *user);

/* Asks haven-data to exit by closing its socket. */
static void let_go(struct copy_process *p)
{
        supervised_disconnect(&p->helper);
        p->report = (struct data_report){0};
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
        p->unsent = n == 0 || supervised_send(&p->helper, text, n) != 0;
        supervised_poll_writable(&p->helper, p->unsent && n > 0);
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

        if (p->helper.socket != -1 && (p->wanted || p->stops))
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

static void read_messages(void *user)
{
        static char text[DATA_TALK_MAX];
        struct copy_process *p = user;
        size_t n;

        for (int i = 0; i < AT_ONCE && (n = supervised_receive(&p->helper, text, sizeof(text), 0)) > 0; i++)
                take(p, text, n);
}

static void on_socket(void *user, int events)
{
        struct copy_process *p = user;

        if (events & UV_WRITABLE && p->unsent)
                send_want(p);
        read_messages(p);
        if (p->helper.socket == -1) /* haven-data is about to exit. */
                p->report = (struct data_report){0};
}

/* --- Starting and restarting --- */

static void kill_all(struct copy_process *p)
{
        resource_cgroup_kill(p->cgroup);
        copy_process_kill(p);
}

static void on_ended(void *user, int status)
{
        struct copy_process *p = user;
        char how[CHILD_STATUS_TEXT], text[CHILD_STATUS_TEXT + 32];

        p->report = (struct data_report){0};
        loop_timer_clear(p->timer);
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
        supervised_restart_later(&p->helper);
        text_format(text, sizeof(text), "haven-data %s",
                    status == CHILD_STATUS_UNKNOWN ? "ended" : child_status_phrase(status, how));
        if (!p->stops)
                p->events->on_trouble(p->user, text);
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
        static char release[] = "HAVEN_RELEASE=" HAVEN_VERSION;
        char *argv[] = {(char *)p->world->setup.data, (char *)p->engine, NULL};
        char *env[] = {CHILD_PATH_VARIABLE, "LANG=C.UTF-8", release, NULL};
        const struct child_setup program = {.argv = argv,
                                            .environment = env,
                                            .stdin_fd = -1,
                                            .containment = &(struct child_containment){.cgroup = p->cgroup}};

        make_cgroup(p);
        return supervised_start(&p->helper, &program);
}

static void launch(void *user)
{
        static char text[DATA_TALK_MAX];
        struct copy_process *p = user;
        int error = begin(p);

        if (error) {
                log_error("%s %s: cannot start the helper process that manages it (haven-data): %s",
                          p->engine, p->settings.resource, strerror(-error));
                supervised_restart_later(&p->helper);
                return;
        }
        send_text(p, text, data_settings_write(&p->settings, text, sizeof(text)));
        explicit_bzero(text, sizeof(text)); /* The settings contain the replication secret. */
        send_want(p);
}

static void on_time(void *user)
{
        struct copy_process *p = user;

        if (!p->helper.running && !p->for_good) {
                launch(p);
                return;
        }
        if (p->leaves && p->helper.running) { /* haven-data hangs; kill it, but leave the server running. */
                copy_process_kill(p);
                return;
        }
        if (p->helper.running)
                log_warning(
                        "%s %s: the server did not stop within the time set by 'stop-timeout'; killing the server",
                        p->engine, p->settings.resource);
        kill_all(p);
        p->leaves = true;
        if (!p->helper.running)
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
                                   .user = user};
        const struct supervised_setup helper = {.loop = world->setup.loop,
                                                .backoff = BACKOFF,
                                                .on_socket = on_socket,
                                                .on_drain = read_messages,
                                                .on_exit = on_ended,
                                                .on_restart = launch,
                                                .user = p};
        text_copy(p->cgroup, sizeof(p->cgroup), cgroup);
        p->timer = loop_timer_new(world->setup.loop, on_time, p);
        if (supervised_init(&p->helper, &helper) != 0 || !p->timer) {
                copy_process_free(p);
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
        if (!p->helper.running) {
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
        return p->helper.running;
}

void copy_process_kill(struct copy_process *p)
{
        supervised_kill(&p->helper);
}

bool copy_process_call(struct copy_process *p, const struct data_call *call)
{
        char text[256];
        size_t n = data_call_write(call, text, sizeof(text));

        return n > 0 && !p->stops && supervised_send(&p->helper, text, n) == 0;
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
        supervised_done(&p->helper);
        loop_timer_free(p->timer);
        explicit_bzero(p, sizeof(*p));
        free(p);
}

void copy_process_end(struct copy_process *p, span limit)
{
        p->other = p->world->ending;
        p->world->ending = p;
        p->for_good = p->stops = true;
        supervised_cancel_restart(&p->helper);
        loop_timer_set(p->timer, p->helper.running ? limit : SPAN_ZERO);
        send_want(p);
}
