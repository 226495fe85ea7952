/* Sends asynchronous sd-bus requests to systemd from haven-core's event loop, and reconnects after
 * failures. */
#include "resource/types/service/systemd_bus.h"

#include "base/clock.h"
#include "base/handle.h"
#include "base/instant.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/types/service/libsystemd.h"
#include "resource/types/service/unit_command.h"

#include <assert.h>
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MANAGER         "org.freedesktop.systemd1"
#define MANAGER_PATH    "/org/freedesktop/systemd1"
#define MANAGER_METHODS "org.freedesktop.systemd1.Manager"
#define UNIT_PREFIX     "/org/freedesktop/systemd1/unit"
#define UNIT_PROPERTIES "org.freedesktop.systemd1.Unit"
#define PROPERTIES      "org.freedesktop.DBus.Properties"
#define PRIVATE_SOCKET  "unix:path=/run/systemd/private"
#define BOOTED          "/run/systemd/system" /* Exists if systemd is running; see sd_booted(3). */
#define BACK                                                                                                 \
        "type='signal',sender='org.freedesktop.DBus',interface='org.freedesktop.DBus',"                      \
        "member='NameOwnerChanged',arg0='" MANAGER "'"
#define SPAWN     "org.freedesktop.DBus.Error.Spawn."
#define RECONNECT span_s(1)
#define SERVICE   ".service"
#define FLOCK     "/usr/bin/flock"
#define KEEP_MOST                                                                                            \
        UINT64_MAX /* The stop timeout of the companion unit of bus_keep(): infinite. No timeout is needed, because havend limits the duration of its own shutdown, and the lock is released when haven-core exits. */
#define KEEPER_NAME 300

struct bus {
        uv_loop_t *loop;
        struct bus_library lib;
        sd_bus *bus; /* NULL while disconnected. */
        sd_bus_slot *jobs, *back;
        struct loop_watch *watch;
        struct loop_timer *timer; /* For sd-bus's timeouts, or the next connection attempt. */
        bool met;                 /* A connection has been established at least once. */
        bool processing;
        struct bus_unit *units;
        /* While callbacks are being called for all units, the unit whose turn is next. bus_unit_free()
         * advances this pointer if a callback frees that unit. */
        struct bus_unit *next;
        char trouble[160];
};

struct bus_unit {
        struct bus *b;
        struct bus_unit *next;
        const struct bus_unit_events *events;
        void *user;
        sd_bus_slot *changes;
        sd_bus_slot *look;
        bool look_again; /* Another query was requested while one was in progress. */
        sd_bus_slot *load_query;
        sd_bus_slot *call;
        enum bus_order order; /* The command that `call` is waiting for. */
        char *id;             /* The primary name and object path from systemd; NULL until known. */
        char *path;
        char name[]; /* The name in the configuration. */
};

static int load(struct bus_library *lib)
{
        if (lib->handle)
                return 0;
        void *handle = dlopen("libsystemd.so.0", RTLD_LAZY | RTLD_LOCAL);
        if (!handle)
                return -ENOENT;
#define X(name)                                                                                              \
        lib->name = (typeof(lib->name))dlsym(handle, #name);                                                 \
        if (!lib->name) {                                                                                    \
                dlclose(handle);                                                                             \
                return -ENOSYS;                                                                              \
        }
        SYMBOLS(X)
#undef X
        lib->handle = handle;
        return 0;
}

/* ---- Connection ---- */

static int open_address(struct bus *b, const char *address, bool brokered)
{
        sd_bus *bus = NULL;
        int r = b->lib.sd_bus_new(&bus);

        if (r < 0)
                return r;
        r = b->lib.sd_bus_set_address(bus, address);
        if (r >= 0)
                r = b->lib.sd_bus_set_bus_client(bus, brokered);
        if (r >= 0)
                r = b->lib.sd_bus_start(bus);
        if (r < 0) {
                b->lib.sd_bus_close_unref(bus);
                return r;
        }
        b->bus = bus;
        return 0;
}

/* Returns true if systemd is running or a bus address is configured. */
static bool booted(void)
{
        return secure_getenv("HAVEN_SYSTEMD_BUS") || access(BOOTED, F_OK) == 0;
}

static int open_bus(struct bus *b)
{
        const char *address = secure_getenv("HAVEN_SYSTEMD_BUS");
        int r;

        if (address)
                return open_address(b, address, !strstr(address, "systemd/private"));
        r = b->lib.sd_bus_open_system(&b->bus);
        if (r >= 0)
                return 0;
        b->bus = NULL;
        return open_address(b, PRIVATE_SOCKET, false) == 0 ? 0 : r;
}

static void drop(struct bus *b, int error)
{
        loop_watch_free(b->watch);
        b->watch = NULL;
        for (struct bus_unit *u = b->units; u; u = u->next) {
                u->changes = b->lib.sd_bus_slot_unref(u->changes);
                u->look = b->lib.sd_bus_slot_unref(u->look);
                u->load_query = b->lib.sd_bus_slot_unref(u->load_query);
                u->call = b->lib.sd_bus_slot_unref(u->call);
        }
        b->jobs = b->lib.sd_bus_slot_unref(b->jobs);
        b->back = b->lib.sd_bus_slot_unref(b->back);
        b->bus = b->lib.sd_bus_close_unref(b->bus);
        snprintf(b->trouble, sizeof(b->trouble), "lost the connection to systemd: %s", strerror(-error));
        loop_timer_set(b->timer, RECONNECT);
}

/* Updates the poll events and the timer to what sd-bus is waiting for. */
static void arm(struct bus *b)
{
        uint64_t until = UINT64_MAX;
        int events = b->lib.sd_bus_get_events(b->bus);

        loop_watch_set(b->watch, UV_READABLE | (events > 0 && (events & POLLOUT) ? UV_WRITABLE : 0));
        b->lib.sd_bus_get_timeout(b->bus, &until);
        if (until == UINT64_MAX) {
                loop_timer_clear(b->timer);
                return;
        }
        /* sd_bus_get_timeout(3) returns a time on CLOCK_MONOTONIC. */
        loop_timer_set(b->timer, span_us((int64_t)until - clock_now_us(CLOCK_MONOTONIC)));
}

static void process(struct bus *b)
{
        int r;

        if (b->processing)
                return;
        b->processing = true;
        while ((r = b->lib.sd_bus_process(b->bus, NULL)) > 0)
                ;
        b->processing = false;
        if (r < 0)
                drop(b, r);
        else
                arm(b);
}

static void on_readable(void *user, int events)
{
        (void)events;
        process(user);
}

static int on_job_removed(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus *b = user;
        const char *job, *name, *result;
        uint32_t id;

        (void)ret_error;
        if (b->lib.sd_bus_message_read(m, "uoss", &id, &job, &name, &result) < 0)
                return 0;
        for (struct bus_unit *u = b->units; u; u = b->next) {
                b->next = u->next;
                u->events->on_job(u->user, job, u->id && !strcmp(u->id, name), result);
        }
        return 0;
}

static int on_properties(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus_unit *u = user;

        (void)m;
        (void)ret_error;
        u->events->on_changed(u->user);
        return 0;
}

/* Subscribes to the unit's property changes. The object path must be known from an earlier query, because a
 * match without a path would receive the signals of all units. */
static int listen_to_unit(struct bus_unit *u)
{
        struct bus *b = u->b;

        assert(u->path);
        u->changes = b->lib.sd_bus_slot_unref(u->changes);
        return b->lib.sd_bus_match_signal_async(b->bus, &u->changes, MANAGER, u->path, PROPERTIES,
                                                "PropertiesChanged", on_properties, NULL, u);
}

/* Asks systemd to send signals about jobs and units. systemd sends them only while at least one client has
 * subscribed. */
static int subscribe(struct bus *b)
{
        return b->lib.sd_bus_call_method_async(b->bus, NULL, MANAGER, MANAGER_PATH, MANAGER_METHODS,
                                               "Subscribe", NULL, NULL, NULL);
}

static void tell_again(struct bus *b)
{
        /* The `on_again` callbacks send new requests. Errors need no handling here: if the connection is
         * broken again, the next call of process() detects that. */
        for (struct bus_unit *u = b->units; u; u = b->next) {
                b->next = u->next;
                u->events->on_again(u->user);
        }
}

/* Handles the signal that systemd has reappeared on the bus, by subscribing again and letting all units
 * repeat their requests. systemd leaves the bus and returns when it reexecutes itself. haven's own connection
 * to the D-Bus broker stays up during that time. */
static int on_owner(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus *b = user;
        const char *name, *old, *new;

        (void)ret_error;
        if (b->lib.sd_bus_message_read(m, "sss", &name, &old, &new) < 0 || !new[0])
                return 0;
        subscribe(b);
        tell_again(b);
        return 0;
}

static int introduce(struct bus *b)
{
        int r = b->lib.sd_bus_match_signal_async(b->bus, &b->jobs, MANAGER, MANAGER_PATH, MANAGER_METHODS,
                                                 "JobRemoved", on_job_removed, NULL, b);

        if (r >= 0)
                r = b->lib.sd_bus_add_match_async(b->bus, &b->back, BACK, on_owner, NULL, b);
        if (r >= 0)
                r = subscribe(b);
        for (struct bus_unit *u = b->units; u && r >= 0; u = u->next)
                if (u->path)
                        r = listen_to_unit(u);
        return r;
}

static int connect_bus(struct bus *b)
{
        int r = load(&b->lib);

        if (r < 0) {
                snprintf(b->trouble, sizeof(b->trouble), "cannot load libsystemd.so.0: %s", strerror(-r));
                return r;
        }
        r = open_bus(b);
        if (r < 0 && !booted()) {
                snprintf(b->trouble, sizeof(b->trouble), "systemd is not running on this machine");
                return -ENXIO;
        }
        if (r < 0) {
                snprintf(b->trouble, sizeof(b->trouble), "cannot connect to systemd: %s", strerror(-r));
                loop_timer_set(b->timer, RECONNECT);
                return b->met ? -EAGAIN : r;
        }
        b->watch = loop_watch_new(b->loop, b->lib.sd_bus_get_fd(b->bus), UV_READABLE, on_readable, b);
        r = b->watch ? introduce(b) : -ENOMEM;
        if (r < 0) {
                drop(b, r);
                return r;
        }
        b->met = true;
        b->trouble[0] = '\0';
        arm(b);
        return 0;
}

static void on_timer(void *user)
{
        struct bus *b = user;

        if (b->bus)
                process(b);
        else if (connect_bus(b) == 0)
                tell_again(b);
}

struct bus *bus_new(uv_loop_t *loop)
{
        struct bus *b = calloc(1, sizeof(*b));

        if (!b)
                return NULL;
        b->loop = loop;
        b->timer = loop_timer_new(loop, on_timer, b);
        if (b->timer)
                return b;
        free(b);
        return NULL;
}

void bus_free(struct bus *b)
{
        if (!b)
                return;
        if (b->bus)
                drop(b, -ESHUTDOWN);
        loop_timer_free(b->timer);
        free(b); /* libsystemd stays loaded, because its dependencies cannot be unloaded safely. */
}

const char *bus_trouble(const struct bus *b)
{
        return b->trouble;
}

/* ---- Units ---- */

struct bus_unit *bus_unit_new(struct bus *b, const char *unit, const struct bus_unit_events *events,
                              void *user)
{
        struct bus_unit *u = calloc(1, sizeof(*u) + strlen(unit) + 1);

        if (!u)
                return NULL;
        u->b = b;
        u->events = events;
        u->user = user;
        strcpy(u->name, unit);
        u->next = b->units;
        b->units = u;
        return u;
}

void bus_unit_free(struct bus_unit *u)
{
        if (!u)
                return;
        if (u->b->lib.handle) {
                u->b->lib.sd_bus_slot_unref(u->changes);
                u->b->lib.sd_bus_slot_unref(u->look);
                u->b->lib.sd_bus_slot_unref(u->load_query);
                u->b->lib.sd_bus_slot_unref(u->call);
        }
        if (u->b->next == u)
                u->b->next = u->next;
        for (struct bus_unit **at = &u->b->units; *at; at = &(*at)->next)
                if (*at == u) {
                        *at = u->next;
                        break;
                }
        free(u->id);
        free(u->path);
        free(u);
}

/* ---- Replies from systemd ---- */

static bool is_one_of(const char *name, const char *const *names)
{
        while (*names && strcmp(*names, name) != 0)
                names++;
        return *names;
}

static enum bus_error kind_of(const char *name)
{
        static const char *const away[] = {
                "org.freedesktop.DBus.Error.NoReply",
                "org.freedesktop.DBus.Error.Disconnected",
                "org.freedesktop.DBus.Error.ServiceUnknown",
                "org.freedesktop.DBus.Error.NameHasNoOwner",
                "org.freedesktop.DBus.Error.Timeout",
                "org.freedesktop.DBus.Error.TimedOut",
                "org.freedesktop.systemd1.ShuttingDown", /* D-Bus is stopping, and will come back. */
                NULL};
        static const char *const never[] = {"org.freedesktop.systemd1.NoSuchUnit",
                                            "org.freedesktop.systemd1.LoadFailed",
                                            "org.freedesktop.systemd1.UnitMasked",
                                            "org.freedesktop.systemd1.BadUnitSetting",
                                            "org.freedesktop.systemd1.OnlyByDependency",
                                            "org.freedesktop.systemd1.JobTypeNotApplicable",
                                            "org.freedesktop.DBus.Error.InvalidArgs",
                                            "org.freedesktop.DBus.Error.AccessDenied",
                                            NULL};

        /* While systemd is not on the bus, the D-Bus broker sends the error reply instead. An error beginning
         * with SPAWN means that the broker tried to launch systemd and failed. These errors are temporary,
         * unless this machine does not run systemd at all. */
        if (is_one_of(name, away) || !strncmp(name, SPAWN, strlen(SPAWN)))
                return booted() ? BUS_AWAY : BUS_NEVER;
        return is_one_of(name, never) ? BUS_NEVER : BUS_REFUSED;
}

/* Returns true if `m` is an error reply, and classifies the error. Sets `trouble` if systemd did not respond,
 * and clears it otherwise. */
static bool read_error(struct bus *b, sd_bus_message *m, enum bus_error *ret_kind, const char **ret_text)
{
        const sd_bus_error *error = b->lib.sd_bus_message_get_error(m);

        b->trouble[0] = '\0';
        if (!error)
                return false;
        *ret_kind = kind_of(error->name);
        *ret_text = error->message ? error->message : error->name;
        if (*ret_kind == BUS_AWAY)
                snprintf(b->trouble, sizeof(b->trouble), "systemd does not respond: %s", *ret_text);
        return true;
}

/* Stores the unit's primary name and object path. Returns 1 if the path has changed, so that the signal match
 * must be renewed, 0 if it has not, or -ENOMEM. */
static int take_names(struct bus_unit *u, const char *id, const char *path)
{
        if (u->path && !strcmp(u->path, path))
                return 0;
        char *new_id = strdup(id), *new_path = strdup(path);
        if (!new_id || !new_path) {
                free(new_id);
                free(new_path);
                return -ENOMEM;
        }
        free(u->id);
        free(u->path);
        u->id = new_id;
        u->path = new_path;
        return 1;
}

static bool is_access_denied(const struct bus *b, sd_bus_message *m)
{
        const sd_bus_error *e = b->lib.sd_bus_message_get_error(m);

        return e && e->name && strcmp(e->name, "org.freedesktop.DBus.Error.AccessDenied") == 0;
}

static int on_looked(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus_unit *u = user;
        struct bus_unit_state state;
        const char *id, *about, *load, *follows, *path, *job_path, *text;
        enum bus_error error;
        uint32_t job;
        int r;

        (void)ret_error;
        u->look = u->b->lib.sd_bus_slot_unref(u->look);
        if (read_error(u->b, m, &error, &text)) {
                /* If access is denied, the unit itself might be fine. Report BUS_REFUSED, because BUS_NEVER
                 * would mean that the unit is unusable. */
                bool denied = error == BUS_NEVER && is_access_denied(u->b, m);
                u->events->on_look_failed(u->user, denied ? BUS_REFUSED : error, text);
                return 0;
        }
        r = u->b->lib.sd_bus_message_read(m, "a(ssssssouso)", 1, &id, &about, &load, &state.active,
                                          &state.sub, &follows, &path, &job, &state.job, &job_path);
        if (r < 0) {
                u->events->on_look_failed(u->user, BUS_REFUSED,
                                          "cannot parse systemd's reply to a query about the unit");
                return 0;
        }
        if (r == 0) {
                u->events->on_look_failed(
                        u->user, BUS_NEVER,
                        "systemd does not accept the configured name as a unit name; correct the name of the service section");
                return 0;
        }
        r = take_names(u, id, path);
        if (r > 0)
                r = listen_to_unit(u);
        /* If listen_to_unit() has just subscribed to the unit's signals, query the state again, because a
         * change just before the subscription would otherwise be missed. Also send a query that was requested
         * while this one was in progress. */
        if (r > 0 || u->look_again)
                bus_look(u);
        u->events->on_state(u->user, &state);
        return 0;
}

static int on_unit_properties(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus_unit *u = user;
        const sd_bus_error *error = u->b->lib.sd_bus_message_get_error(m);
        struct unit_command command;

        (void)ret_error;
        u->load_query = u->b->lib.sd_bus_slot_unref(u->load_query);
        if (error)
                u->events->on_load_failed(u->user, error->message ? error->message : error->name);
        else if (unit_command_read(&u->b->lib, m, &command) < 0)
                u->events->on_load_failed(u->user, "cannot parse the properties of the unit");
        else
                u->events->on_load_state(u->user, "loaded", &command);
        return 0;
}

static int on_load_state(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus_unit *u = user;
        struct bus *b = u->b;
        const sd_bus_error *error = b->lib.sd_bus_message_get_error(m);
        const char *load = "bad-name"; /* systemd omits an invalid name from its reply. */
        const char *path = NULL;

        (void)ret_error;
        u->load_query = b->lib.sd_bus_slot_unref(u->load_query);
        if (error)
                u->events->on_load_failed(u->user, error->message ? error->message : error->name);
        else if (b->lib.sd_bus_message_read(m, "a(ssssssouso)", 1, NULL, NULL, &load, NULL, NULL, NULL, &path,
                                            NULL, NULL, NULL) < 0)
                u->events->on_load_failed(u->user, "cannot parse systemd's reply to a query about the unit");
        else if (strcmp(load, "loaded") != 0)
                u->events->on_load_state(u->user, load, &(struct unit_command){0});
        else if (b->lib.sd_bus_call_method_async(b->bus, &u->load_query, MANAGER, path, PROPERTIES, "GetAll",
                                                 on_unit_properties, u, "s", "") < 0)
                u->events->on_load_failed(u->user, "cannot request the properties of the unit");
        return 0;
}

static int on_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus_unit *u = user;
        const char *text = "";
        enum bus_error error;

        (void)ret_error;
        u->call = u->b->lib.sd_bus_slot_unref(u->call);
        if (read_error(u->b, m, &error, &text)) {
                u->events->on_order_failed(u->user, u->order, error, text);
                return 0;
        }
        if ((u->order == BUS_START || u->order == BUS_STOP) &&
            u->b->lib.sd_bus_message_read(m, "o", &text) < 0)
                text = "";
        u->events->on_taken(u->user, u->order, text);
        return 0;
}

/* ---- Requests to systemd ---- */

static int sent(struct bus *b, int r)
{
        if (r < 0) {
                snprintf(b->trouble, sizeof(b->trouble), "cannot send a request to systemd: %s",
                         strerror(-r));
                return r;
        }
        if (!b->processing)
                arm(b);
        return 0;
}

int bus_look(struct bus_unit *u)
{
        struct bus *b = u->b;
        int r = b->bus ? 0 : connect_bus(b);

        if (r < 0)
                return r;
        /* Do not replace a pending query: if changes arrived faster than replies, no query would finish. */
        u->look_again = u->look != NULL;
        if (u->look)
                return 0;
        return sent(b,
                    b->lib.sd_bus_call_method_async(b->bus, &u->look, MANAGER, MANAGER_PATH, MANAGER_METHODS,
                                                    "ListUnitsByNames", on_looked, u, "as", 1, u->name));
}

int bus_query_load(struct bus_unit *u)
{
        struct bus *b = u->b;

        if (!b->bus) {
                int r = connect_bus(b);
                if (r < 0)
                        return r;
                /* The reconnection timer normally calls `on_again` for all units after it has reconnected.
                 * connect_bus() has just canceled that timer, so notify the units here. */
                tell_again(b);
        }
        u->load_query = b->lib.sd_bus_slot_unref(u->load_query);
        return sent(b, b->lib.sd_bus_call_method_async(b->bus, &u->load_query, MANAGER, MANAGER_PATH,
                                                       MANAGER_METHODS, "ListUnitsByNames", on_load_state, u,
                                                       "as", 1, u->name));
}

int bus_order(struct bus_unit *u, enum bus_order order)
{
        struct bus *b = u->b;
        int r = b->bus ? 0 : connect_bus(b);

        if (r < 0)
                return r;
        u->call = b->lib.sd_bus_slot_unref(u->call);
        u->order = order;
        if (order == BUS_KILL)
                r = b->lib.sd_bus_call_method_async(b->bus, &u->call, MANAGER, MANAGER_PATH, MANAGER_METHODS,
                                                    "KillUnit", on_reply, u, "ssi", u->name, "all",
                                                    (int32_t)SIGKILL);
        else if (order == BUS_FREEZE || order == BUS_THAW)
                r = b->lib.sd_bus_call_method_async(b->bus, &u->call, MANAGER, MANAGER_PATH, MANAGER_METHODS,
                                                    order == BUS_FREEZE ? "FreezeUnit" : "ThawUnit", on_reply,
                                                    u, "s", u->name);
        else
                r = b->lib.sd_bus_call_method_async(b->bus, &u->call, MANAGER, MANAGER_PATH, MANAGER_METHODS,
                                                    order == BUS_START ? "StartUnit" : "StopUnit", on_reply,
                                                    u, "ss", u->name, "replace");
        return sent(b, r);
}

static int on_kept(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct bus *b = user;
        const sd_bus_error *error = b->lib.sd_bus_message_get_error(m);

        (void)ret_error;
        if (error && strcmp(error->name, "org.freedesktop.systemd1.UnitExists") != 0)
                log_warning(
                        "cannot tell systemd to stop havend before its services at shutdown, so services might stop before haven has moved them to another node: %s",
                        error->message ? error->message : error->name);
        return 0;
}

/* Builds the name of the companion unit for bus_keep(). '@' is replaced so that the name never denotes a
 * template instance. */
static void keeper_name(const struct bus_unit *u, char name[static KEEPER_NAME])
{
        size_t length = strlen(u->name), suffix = strlen(SERVICE);
        bool service = length > suffix && !strcmp(u->name + length - suffix, SERVICE);

        text_format(name, KEEPER_NAME, "haven-keeps-%s%s", u->name, service ? "" : SERVICE);
        for (char *c = strchr(name, '@'); c; c = strchr(c, '@'))
                *c = '-';
}

void bus_keep(struct bus_unit *u, const char *lock)
{
        static const char properties[] = "ssa(sv)a(sa(sv))";
        struct bus *b = u->b;
        char name[KEEPER_NAME], about[KEEPER_NAME];

        if (!b->bus)
                return;
        keeper_name(u, name);
        snprintf(about, sizeof(about), "Keeps %s running until haven stops it", u->name);
        /* clang-format off */
        sent(b, b->lib.sd_bus_call_method_async(
                b->bus, NULL, MANAGER, MANAGER_PATH, MANAGER_METHODS, "StartTransientUnit", on_kept, b,
                properties, name, "fail", 10,
                "Description", "s", about,
                "DefaultDependencies", "b", 0, /* The default dependencies would pull in sysinit.target. */
                "Conflicts", "as", 1, "shutdown.target",
                "Before", "as", 1, "shutdown.target",
                "After", "as", 1, u->name,
                "PartOf", "as", 1, "havend.service",
                "Type", "s", "oneshot",
                "RemainAfterExit", "b", 1,
                "TimeoutStopUSec", "t", KEEP_MOST,
                "ExecStop", "a(sasb)", 1, FLOCK, 4, FLOCK, "--shared", lock, "/bin/true", 1,
                0));
        /* clang-format on */
}
