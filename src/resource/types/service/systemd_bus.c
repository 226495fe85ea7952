/* Maintains the sd-bus connection to systemd in haven-core's event loop: sends asynchronous queries and
 * commands, passes replies and signals to the units' callbacks, and reconnects after failures. */
#include "resource/types/service/systemd_bus.h"

#include "base/clock.h"
#include "base/handle.h"
#include "base/instant.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/system/libsystemd.h"
#include "base/text.h"
#include "resource/types/service/unit_command.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#define SYSTEMD_BUS_NAME     "org.freedesktop.systemd1"
#define MANAGER_PATH         "/org/freedesktop/systemd1"
#define MANAGER_INTERFACE    "org.freedesktop.systemd1.Manager"
#define UNIT_INTERFACE       "org.freedesktop.systemd1.Unit"
#define SERVICE_INTERFACE    "org.freedesktop.systemd1.Service"
#define PROPERTIES_INTERFACE "org.freedesktop.DBus.Properties"

/* Calls a method of systemd's manager. The further arguments are those of sd_bus_call_method_async(3), beginning with
 * the method's name. */
#define CALL_MANAGER(b, slot, ...)                                                                           \
        (b)->lib.sd_bus_call_method_async((b)->bus, slot, SYSTEMD_BUS_NAME, MANAGER_PATH, MANAGER_INTERFACE, \
                                          __VA_ARGS__)

#define TRIGGER_LIST_SIZE 4096

struct systemd_bus {
        uv_loop_t *loop;
        struct libsystemd lib;
        sd_bus *bus; /* NULL while disconnected. */
        sd_bus_slot *job_match, *name_owner_match;
        struct loop_watch *watch;
        struct loop_timer *timer; /* For sd-bus's timeouts, or the next connection attempt. */
        bool was_connected;       /* A connection has been established at least once. */
        bool bypasses_broker;     /* The connection uses systemd's private socket if possible. */
        bool machine_is_stopping;
        bool processing;
        unsigned major, minor; /* The version of systemd; 0 if unknown. */
        struct systemd_unit *units;
        /* The cursor of a loop that invokes a callback for every unit: the next unit to visit.
         * systemd_unit_free() advances this pointer if a callback frees that unit. */
        struct systemd_unit *next;
        char last_error[160];
};

struct systemd_unit {
        struct systemd_bus *b;
        struct systemd_unit *next;
        const struct systemd_unit_callbacks *events;
        void *user;
        sd_bus_slot *property_match;
        /* A query of the state consists of six requests, which systemd answers in this order. The first five
         * replies are collected in `state`. */
        sd_bus_slot *freezer_query, *timestamp_query, *result_query, *cgroup_query, *triggers_query,
                *state_query;
        struct systemd_unit_state state;
        bool query_again; /* Another query was requested while one was in progress. */
        bool has_succeeded,
                awaits_restart; /* From the latest Result, and from the last signal with a SubState. */
        sd_bus_slot *load_query, *dependents_query, *active_triggers_query;
        char triggers[TRIGGER_LIST_SIZE],
                stopped_triggers[TRIGGER_LIST_SIZE]; /* Each name ends with a space. */
        enum { TRIGGER_INDEPENDENT, TRIGGER_STOPPED, TRIGGER_RESTARTING } as_trigger;
        sd_bus_slot *call;
        enum systemd_command command; /* The command whose reply is awaited through the slot `call`. */
        /* `id` is the unit's primary name in systemd, and `path` its D-Bus object path. Both are NULL until
         * the first query is answered. */
        char *id;
        char *path;
        char name[]; /* The name in the configuration. */
};

#define NAME_OWNER_CHANGED_MATCH                                                                             \
        "type='signal',sender='org.freedesktop.DBus',interface='org.freedesktop.DBus',"                      \
        "member='NameOwnerChanged',arg0='" SYSTEMD_BUS_NAME "'"
#define FIRST_RECONNECT_DELAY span_ms(100)
#define RECONNECT_DELAY       span_s(1)
#define OWN_UNIT              "havend.service"

static void release_slots(struct systemd_unit *u)
{
        sd_bus_slot **slots[] = {&u->property_match,        &u->freezer_query, &u->timestamp_query,
                                 &u->result_query,          &u->cgroup_query,  &u->triggers_query,
                                 &u->state_query,           &u->load_query,    &u->dependents_query,
                                 &u->active_triggers_query, &u->call};

        for (size_t i = 0; i < ARRAY_SIZE(slots); i++)
                *slots[i] = u->b->lib.sd_bus_slot_unref(*slots[i]);
}

static void disconnect_bus(struct systemd_bus *b, int error)
{
        loop_watch_free(b->watch);
        b->watch = nullptr;
        for (struct systemd_unit *u = b->units; u; u = u->next)
                release_slots(u);
        b->job_match = b->lib.sd_bus_slot_unref(b->job_match);
        b->name_owner_match = b->lib.sd_bus_slot_unref(b->name_owner_match);
        b->bus = b->lib.sd_bus_close_unref(b->bus);
        snprintf(b->last_error, sizeof(b->last_error), "lost the connection to systemd: %s",
                 strerror(-error));
        /* Try the other path next. During a shutdown, the socket of a stopped broker still accepts connections,
         * but nothing answers them. */
        b->bypasses_broker = !b->bypasses_broker;
        loop_timer_set(b->timer, FIRST_RECONNECT_DELAY);
}

/* Updates the poll events and the timer to what sd-bus is waiting for. */
static void systemd_bus_update_poll_and_timer(struct systemd_bus *b)
{
        uint64_t until = UINT64_MAX;
        int events = b->lib.sd_bus_get_events(b->bus);

        loop_watch_set_events(b->watch, UV_READABLE | (events > 0 && (events & POLLOUT) ? UV_WRITABLE : 0));
        b->lib.sd_bus_get_timeout(b->bus, &until);
        if (until == UINT64_MAX) {
                loop_timer_cancel(b->timer);
                return;
        }
        /* sd_bus_get_timeout(3) returns a time on CLOCK_MONOTONIC. */
        loop_timer_set(b->timer, span_us((int64_t)until - clock_now_us(CLOCK_MONOTONIC)));
}

static void process_messages(struct systemd_bus *b)
{
        int r;

        if (b->processing)
                return;
        b->processing = true;
        while ((r = b->lib.sd_bus_process(b->bus, nullptr)) > 0)
                ;
        b->processing = false;
        if (r < 0)
                disconnect_bus(b, r);
        else
                systemd_bus_update_poll_and_timer(b);
}

static void on_readable(void *user, int events)
{
        process_messages(user);
}

static int on_job_removed(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_bus *b = user;
        const char *job, *name, *result;
        uint32_t id;

        if (b->lib.sd_bus_message_read(m, "uoss", &id, &job, &name, &result) < 0)
                return 0;
        for (struct systemd_unit *u = b->units; u; u = b->next) {
                b->next = u->next;
                u->events->on_job_finished(u->user, job, u->id && !strcmp(u->id, name), result);
        }
        return 0;
}

/* Returns the new value of a string property in a PropertiesChanged signal, or NULL. */
static const char *find_changed_property(const struct libsystemd *lib, sd_bus_message *m, const char *wanted)
{
        const char *name, *value;

        if (lib->sd_bus_message_enter_container(m, 'a', "{sv}") <= 0)
                return nullptr;
        while (lib->sd_bus_message_enter_container(m, 'e', "sv") > 0 &&
               lib->sd_bus_message_read(m, "s", &name) > 0) {
                if (strcmp(name, wanted) == 0)
                        return lib->sd_bus_message_read(m, "v", "s", &value) > 0 ? value : nullptr;
                if (lib->sd_bus_message_skip(m, "v") < 0 || lib->sd_bus_message_exit_container(m) < 0)
                        break;
        }
        return nullptr;
}

/* systemd signals every state of a service: first with the Result, and then with the SubState. */
static void detect_auto_restart(struct systemd_unit *u, sd_bus_message *m)
{
        const char *interface = "";

        u->b->lib.sd_bus_message_read(m, "s", &interface);
        bool is_service = strcmp(interface, SERVICE_INTERFACE) == 0, was_waiting = u->awaits_restart;
        const char *value = find_changed_property(&u->b->lib, m, is_service ? "Result" : "SubState");
        if (value && is_service)
                u->has_succeeded = strcmp(value, "success") == 0;
        else if (value)
                u->awaits_restart = text_starts_with(value, "auto-restart");
        if (u->awaits_restart && !was_waiting)
                u->events->on_auto_restart(u->user, u->has_succeeded);
}

static int on_properties_changed(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;

        detect_auto_restart(u, m);
        u->events->on_changed(u->user);
        return 0;
}

/* Subscribes to the unit's property changes. The object path must be known from an earlier query, because a
 * match without a path would receive the signals of all units. */
static int systemd_bus_subscribe_to_unit(struct systemd_unit *u)
{
        struct systemd_bus *b = u->b;

        assert(u->path);
        u->property_match = b->lib.sd_bus_slot_unref(u->property_match);
        return b->lib.sd_bus_match_signal_async(b->bus, &u->property_match, SYSTEMD_BUS_NAME, u->path,
                                                PROPERTIES_INTERFACE, "PropertiesChanged",
                                                on_properties_changed, nullptr, u);
}

/* Distributions decorate the version, as in "257.13-1~deb13u1" or "v245.4-1.fc32". */
static int on_version_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_bus *b = user;
        const char *version;
        char *end;

        if (b->lib.sd_bus_message_get_error(m) || b->lib.sd_bus_message_read(m, "v", "s", &version) <= 0)
                return 0;
        b->major = (unsigned)strtoul(version + (version[0] == 'v'), &end, 10);
        b->minor = *end == '.' ? (unsigned)strtoul(end + 1, nullptr, 10) : 0;
        return 0;
}

bool systemd_bus_has_version(const struct systemd_bus *b, unsigned major, unsigned minor)
{
        return b->major > major || (b->major == major && b->minor >= minor);
}

/* Asks systemd for its version, and to send signals about jobs and units. systemd sends them only while at
 * least one client has subscribed. */
static int subscribe_to_manager(struct systemd_bus *b)
{
        int r = b->lib.sd_bus_call_method_async(b->bus, nullptr, SYSTEMD_BUS_NAME, MANAGER_PATH,
                                                PROPERTIES_INTERFACE, "Get", on_version_reply, b, "ss",
                                                MANAGER_INTERFACE, "Version");

        if (r < 0)
                return r;
        return CALL_MANAGER(b, nullptr, "Subscribe", nullptr, nullptr, nullptr);
}

/* Calls `on_reconnected` for every unit. A callback may free units. */
static void systemd_bus_notify_reconnected(struct systemd_bus *b)
{
        /* The `on_reconnected` callbacks send new requests. Errors need no handling here: if the connection
         * is broken again, the next call of process_messages() detects that. */
        for (struct systemd_unit *u = b->units; u; u = b->next) {
                b->next = u->next;
                u->events->on_reconnected(u->user);
        }
}

/* Handles the signal that systemd has reappeared on the bus, by subscribing again and letting all units
 * repeat their requests. systemd leaves the bus and returns when it reexecutes itself. haven's own connection
 * to the D-Bus broker stays up during that time. */
static int on_name_owner_changed(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_bus *b = user;
        const char *name, *old, *new;

        if (b->lib.sd_bus_message_read(m, "sss", &name, &old, &new) < 0 || !new[0])
                return 0;
        subscribe_to_manager(b);
        systemd_bus_notify_reconnected(b);
        return 0;
}

static int add_signal_matches(struct systemd_bus *b)
{
        int r = b->lib.sd_bus_match_signal_async(b->bus, &b->job_match, SYSTEMD_BUS_NAME, MANAGER_PATH,
                                                 MANAGER_INTERFACE, "JobRemoved", on_job_removed, nullptr, b);

        if (r >= 0)
                r = b->lib.sd_bus_add_match_async(b->bus, &b->name_owner_match, NAME_OWNER_CHANGED_MATCH,
                                                  on_name_owner_changed, nullptr, b);
        if (r >= 0)
                r = subscribe_to_manager(b);
        for (struct systemd_unit *u = b->units; u && r >= 0; u = u->next)
                if (u->path)
                        r = systemd_bus_subscribe_to_unit(u);
        return r;
}

/* Opens the D-Bus connection to systemd, which must not be open yet. Returns 0, or a negative errno with the
 * reason in `last_error`. */
static int systemd_bus_connect(struct systemd_bus *b)
{
        int r = libsystemd_load(&b->lib);

        if (r < 0) {
                snprintf(b->last_error, sizeof(b->last_error), "cannot load libsystemd.so.0: %s",
                         strerror(-r));
                return r;
        }
        b->bypasses_broker = b->bypasses_broker && libsystemd_open_private_socket(&b->lib, &b->bus) == 0;
        r = b->bypasses_broker ? 0 : libsystemd_open_bus(&b->lib, &b->bus);
        if (r < 0 && !libsystemd_has_manager()) {
                snprintf(b->last_error, sizeof(b->last_error), "systemd is not running on this machine");
                return -ENXIO;
        }
        if (r < 0) {
                snprintf(b->last_error, sizeof(b->last_error), "cannot connect to systemd: %s", strerror(-r));
                loop_timer_set(b->timer, RECONNECT_DELAY);
                return b->was_connected ? -EAGAIN : r;
        }
        b->watch = loop_watch_new(b->loop, b->lib.sd_bus_get_fd(b->bus), UV_READABLE, on_readable, b);
        r = b->watch ? add_signal_matches(b) : -ENOMEM;
        if (r < 0) {
                disconnect_bus(b, r);
                return r;
        }
        b->was_connected = true;
        b->last_error[0] = '\0';
        systemd_bus_update_poll_and_timer(b);
        return 0;
}

static void on_timer(void *user)
{
        struct systemd_bus *b = user;

        if (b->bus)
                process_messages(b);
        else if (systemd_bus_connect(b) == 0)
                systemd_bus_notify_reconnected(b);
}

struct systemd_bus *systemd_bus_new(uv_loop_t *loop)
{
        struct systemd_bus *b = calloc(1, sizeof(*b));

        if (!b)
                return nullptr;
        b->loop = loop;
        b->timer = loop_timer_new(loop, on_timer, b);
        if (b->timer)
                return b;
        free(b);
        return nullptr;
}

void systemd_bus_free(struct systemd_bus *b)
{
        if (!b)
                return;
        if (b->bus)
                disconnect_bus(b, -ESHUTDOWN);
        loop_timer_free(b->timer);
        free(b); /* libsystemd stays loaded, because its dependencies cannot be unloaded safely. */
}

const char *systemd_bus_last_error(const struct systemd_bus *b)
{
        return b->last_error;
}

#define SPAWN_ERROR_PREFIX "org.freedesktop.DBus.Error.Spawn."
#define SERVICE_SUFFIX     ".service"
#define FLOCK_PATH         "/usr/bin/flock"
/* The stop timeout of the transient unit that delays a service's stop at system shutdown
 * (systemd_unit_delay_shutdown()). It can be infinite: that unit only waits for a lock that is released when
 * haven-core exits, and havend limits the duration of its own shutdown. */
#define SHUTDOWN_DELAY_UNIT_STOP_TIMEOUT UINT64_MAX
#define SHUTDOWN_DELAY_UNIT_NAME_SIZE    300

/* ---- Units ---- */

struct systemd_unit *systemd_unit_new(struct systemd_bus *b, const char *unit,
                                      const struct systemd_unit_callbacks *events, void *user)
{
        struct systemd_unit *u = calloc(1, sizeof(*u) + strlen(unit) + 1);

        if (!u)
                return nullptr;
        u->b = b;
        u->events = events;
        u->user = user;
        strcpy(u->name, unit);
        u->next = b->units;
        b->units = u;
        return u;
}

void systemd_unit_free(struct systemd_unit *u)
{
        if (!u)
                return;
        if (u->b->lib.handle)
                release_slots(u);
        if (u->b->next == u)
                u->b->next = u->next;
        LL_DELETE(u->b->units, u);
        for (struct systemd_unit *other = u->b->units; other; other = other->next)
                if (other->id && text_has_word(u->stopped_triggers, other->id))
                        systemd_unit_take_back_trigger(other);
        free(u->id);
        free(u->path);
        free(u);
}

/* ---- Replies from systemd ---- */

static enum systemd_error classify_error(const char *name)
{
        static char *const away[] = {
                "org.freedesktop.DBus.Error.NoReply",
                "org.freedesktop.DBus.Error.Disconnected",
                "org.freedesktop.DBus.Error.ServiceUnknown",
                "org.freedesktop.DBus.Error.NameHasNoOwner",
                "org.freedesktop.DBus.Error.Timeout",
                "org.freedesktop.DBus.Error.TimedOut",
                "org.freedesktop.systemd1.ShuttingDown", /* D-Bus is stopping, and will come back. */
                nullptr};
        static char *const never[] = {"org.freedesktop.systemd1.NoSuchUnit",
                                      "org.freedesktop.systemd1.LoadFailed",
                                      "org.freedesktop.systemd1.UnitMasked",
                                      "org.freedesktop.systemd1.BadUnitSetting",
                                      "org.freedesktop.systemd1.OnlyByDependency",
                                      "org.freedesktop.systemd1.JobTypeNotApplicable",
                                      "org.freedesktop.DBus.Error.InvalidArgs",
                                      "org.freedesktop.DBus.Error.AccessDenied",
                                      nullptr};

        /* While systemd is not on the bus, the D-Bus broker sends the error reply instead. An error beginning
         * with SPAWN_ERROR_PREFIX means that the broker tried to launch systemd and failed. These errors are
         * temporary, unless this machine does not run systemd at all. */
        if (text_is_listed(name, away) || text_starts_with(name, SPAWN_ERROR_PREFIX))
                return libsystemd_has_manager() ? SYSTEMD_ERROR_UNREACHABLE : SYSTEMD_ERROR_PERMANENT;
        return text_is_listed(name, never) ? SYSTEMD_ERROR_PERMANENT : SYSTEMD_ERROR_REFUSED;
}

/* Returns true if `m` is an error reply, and classifies the error. Sets `last_error` if systemd did not
 * respond, and clears it otherwise. */
static bool parse_error_reply(struct systemd_bus *b, sd_bus_message *m, enum systemd_error *ret_kind,
                              const char **ret_text)
{
        const sd_bus_error *error = b->lib.sd_bus_message_get_error(m);

        b->last_error[0] = '\0';
        if (!error)
                return false;
        *ret_kind = classify_error(error->name);
        *ret_text = error->message ? error->message : error->name;
        if (*ret_kind == SYSTEMD_ERROR_UNREACHABLE)
                snprintf(b->last_error, sizeof(b->last_error), "systemd does not respond: %s", *ret_text);
        return true;
}

/* Stores the unit's primary name and object path. Returns 1 if the path has changed, 0 if it has not, or
 * -ENOMEM. After a change, the caller must subscribe to the D-Bus signals of the new path. */
static int store_unit_identity(struct systemd_unit *u, const char *id, const char *path)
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

static bool is_access_denied(const struct systemd_bus *b, sd_bus_message *m)
{
        const sd_bus_error *e = b->lib.sd_bus_message_get_error(m);

        return e && e->name && strcmp(e->name, "org.freedesktop.DBus.Error.AccessDenied") == 0;
}

/* Before version 246, systemd has no FreezerState, and replies with an error. */
static int on_freezer_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const char *freezer;

        if (!u->b->lib.sd_bus_message_get_error(m) &&
            u->b->lib.sd_bus_message_read(m, "v", "s", &freezer) > 0)
                u->state.frozen = strcmp(freezer, "running") != 0 && strcmp(freezer, "thawing") != 0;
        return 0;
}

static int on_timestamp_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;

        if (!u->b->lib.sd_bus_message_get_error(m))
                u->b->lib.sd_bus_message_read(m, "v", "t", &u->state.active_since);
        return 0;
}

/* For a unit that is not a service, systemd replies with an error. */
static int on_result_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const char *result;

        if (!u->b->lib.sd_bus_message_get_error(m) &&
            u->b->lib.sd_bus_message_read(m, "v", "s", &result) > 0) {
                u->state.timed_out = strcmp(result, "timeout") == 0;
                u->has_succeeded = strcmp(result, "success") == 0;
        }
        return 0;
}

static int on_cgroup_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const char *path;

        if (!u->b->lib.sd_bus_message_get_error(m) && u->b->lib.sd_bus_message_read(m, "v", "s", &path) > 0)
                text_copy(u->state.control_group, sizeof(u->state.control_group), path);
        return 0;
}

static void add_name(char list[static TRIGGER_LIST_SIZE], const char *name)
{
        if (!text_has_word(list, name) && strlen(list) + strlen(name) + 1 < TRIGGER_LIST_SIZE)
                text_format(list + strlen(list), TRIGGER_LIST_SIZE - strlen(list), "%s ", name);
}

static int on_triggers_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const struct libsystemd *lib = &u->b->lib;
        const char *name;

        u->triggers[0] = '\0';
        if (!lib->sd_bus_message_get_error(m) && lib->sd_bus_message_enter_container(m, 'v', "as") > 0 &&
            lib->sd_bus_message_enter_container(m, 'a', "s") > 0)
                while (lib->sd_bus_message_read(m, "s", &name) > 0)
                        add_name(u->triggers, name);
        u->state.has_triggers = u->triggers[0];
        return 0;
}

static int on_state_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        struct systemd_unit_state state = u->state;
        const char *id, *about, *load, *follows, *path, *job_path, *text;
        enum systemd_error error;
        uint32_t job;
        int r;

        u->state_query = u->b->lib.sd_bus_slot_unref(u->state_query);
        if (parse_error_reply(u->b, m, &error, &text)) {
                /* If access is denied, the unit itself might be fine. Report SYSTEMD_ERROR_REFUSED, because
                 * SYSTEMD_ERROR_PERMANENT would mean that the unit is unusable. */
                bool denied = error == SYSTEMD_ERROR_PERMANENT && is_access_denied(u->b, m);
                u->events->on_query_failed(u->user, denied ? SYSTEMD_ERROR_REFUSED : error, text);
                return 0;
        }
        r = u->b->lib.sd_bus_message_read(m, "a(ssssssouso)", 1, &id, &about, &load, &state.active,
                                          &state.sub, &follows, &path, &job, &state.job, &job_path);
        if (r < 0) {
                u->events->on_query_failed(u->user, SYSTEMD_ERROR_REFUSED,
                                           "cannot parse systemd's reply to a query about the unit");
                return 0;
        }
        if (r == 0) {
                u->events->on_query_failed(
                        u->user, SYSTEMD_ERROR_PERMANENT,
                        "systemd does not accept the configured name as a unit name; correct the name of the service section");
                return 0;
        }
        r = store_unit_identity(u, id, path);
        /* The state is incomplete if the unit's properties were not requested from its present path. The new
         * query also finds a change that happened before the subscription. */
        if (r > 0) {
                systemd_bus_subscribe_to_unit(u);
                systemd_unit_query_state(u);
                return 0;
        }
        if (u->query_again)
                systemd_unit_query_state(u);
        state.between_runs = u->has_succeeded && text_starts_with(state.sub, "auto-restart");
        if (u->as_trigger == TRIGGER_RESTARTING && !state.job[0])
                u->as_trigger = TRIGGER_INDEPENDENT;
        state.awaits_service = u->as_trigger != TRIGGER_INDEPENDENT;
        u->events->on_state(u->user, &state);
        return 0;
}

static int on_unit_properties(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const sd_bus_error *error = u->b->lib.sd_bus_message_get_error(m);
        struct unit_command command;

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
        struct systemd_unit *u = user;
        struct systemd_bus *b = u->b;
        const sd_bus_error *error = b->lib.sd_bus_message_get_error(m);
        /* This default remains if the unit name is invalid, because systemd then omits the unit from its
         * reply. */
        const char *load = "bad-name";
        const char *path = nullptr;

        u->load_query = b->lib.sd_bus_slot_unref(u->load_query);
        if (error)
                u->events->on_load_failed(u->user, error->message ? error->message : error->name);
        else if (b->lib.sd_bus_message_read(m, "a(ssssssouso)", 1, nullptr, nullptr, &load, nullptr, nullptr,
                                            nullptr, &path, nullptr, nullptr, nullptr) < 0)
                u->events->on_load_failed(u->user, "cannot parse systemd's reply to a query about the unit");
        else if (strcmp(load, "loaded") != 0)
                u->events->on_load_state(u->user, load, &(struct unit_command){0});
        else if (b->lib.sd_bus_call_method_async(b->bus, &u->load_query, SYSTEMD_BUS_NAME, path,
                                                 PROPERTIES_INTERFACE, "GetAll", on_unit_properties, u, "s",
                                                 "") < 0)
                u->events->on_load_failed(u->user, "cannot request the properties of the unit");
        return 0;
}

static int on_command_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const char *text = "";
        enum systemd_error error;

        u->call = u->b->lib.sd_bus_slot_unref(u->call);
        if (parse_error_reply(u->b, m, &error, &text)) {
                u->events->on_command_failed(u->user, u->command, error, text);
                return 0;
        }
        if ((u->command == SYSTEMD_START || u->command == SYSTEMD_STOP) &&
            u->b->lib.sd_bus_message_read(m, "o", &text) < 0)
                text = "";
        u->events->on_command_accepted(u->user, u->command, text);
        return 0;
}

/* ---- Requests to systemd ---- */

static int handle_send_result(struct systemd_bus *b, int r)
{
        if (r < 0) {
                snprintf(b->last_error, sizeof(b->last_error), "cannot send a request to systemd: %s",
                         strerror(-r));
                return r;
        }
        if (!b->processing)
                systemd_bus_update_poll_and_timer(b);
        return 0;
}

static int query_property(struct systemd_unit *u, sd_bus_slot **slot, const char *interface, const char *name,
                          sd_bus_message_handler_t on_reply)
{
        struct systemd_bus *b = u->b;

        *slot = b->lib.sd_bus_slot_unref(*slot);
        if (!u->path)
                return 0;
        return b->lib.sd_bus_call_method_async(b->bus, slot, SYSTEMD_BUS_NAME, u->path, PROPERTIES_INTERFACE,
                                               "Get", on_reply, u, "ss", interface, name);
}

static int on_system_state_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_bus *b = user;
        const char *state;

        if (!b->lib.sd_bus_message_get_error(m) && b->lib.sd_bus_message_read(m, "v", "s", &state) > 0)
                b->machine_is_stopping = strcmp(state, "stopping") == 0;
        return 0;
}

/* systemd does not signal a change of SystemState, so this query precedes each request whose reply depends on
 * it. If the connection is broken, that request reports the error. */
static void query_system_state(struct systemd_bus *b)
{
        b->lib.sd_bus_call_method_async(b->bus, nullptr, SYSTEMD_BUS_NAME, MANAGER_PATH, PROPERTIES_INTERFACE,
                                        "Get", on_system_state_reply, b, "ss", MANAGER_INTERFACE,
                                        "SystemState");
}

/* Clears the unit's failure, and the count of starts that StartLimitBurst= limits. */
static int reset_unit_failure(struct systemd_unit *u)
{
        return CALL_MANAGER(u->b, nullptr, "ResetFailedUnit", nullptr, nullptr, "s", u->name);
}

int systemd_unit_query_state(struct systemd_unit *u)
{
        struct systemd_bus *b = u->b;
        int r = b->bus ? 0 : systemd_bus_connect(b);

        if (r < 0)
                return r;
        /* Do not replace a pending query: if changes arrived faster than replies, no query would finish. */
        u->query_again = u->state_query != nullptr;
        if (u->state_query)
                return 0;
        u->state = (struct systemd_unit_state){0};
        query_system_state(b);
        r = query_property(u, &u->freezer_query, UNIT_INTERFACE, "FreezerState", on_freezer_reply);
        if (r >= 0)
                r = query_property(u, &u->timestamp_query, UNIT_INTERFACE, "ActiveEnterTimestampMonotonic",
                                   on_timestamp_reply);
        if (r >= 0)
                r = query_property(u, &u->result_query, SERVICE_INTERFACE, "Result", on_result_reply);
        if (r >= 0)
                r = query_property(u, &u->cgroup_query, SERVICE_INTERFACE, "ControlGroup", on_cgroup_reply);
        if (r >= 0)
                r = query_property(u, &u->triggers_query, UNIT_INTERFACE, "TriggeredBy", on_triggers_reply);
        if (r >= 0)
                r = CALL_MANAGER(b, &u->state_query, "ListUnitsByNames", on_state_reply, u, "as", 1, u->name);
        return handle_send_result(b, r);
}

int systemd_unit_query_load_state(struct systemd_unit *u)
{
        struct systemd_bus *b = u->b;

        if (!b->bus) {
                int r = systemd_bus_connect(b);
                if (r < 0)
                        return r;
                /* The reconnection timer normally calls `on_reconnected` for all units after it has
                 * reconnected. systemd_bus_connect() has just canceled that timer, so notify the units
                 * here. */
                systemd_bus_notify_reconnected(b);
        }
        u->load_query = b->lib.sd_bus_slot_unref(u->load_query);
        return handle_send_result(
                b, CALL_MANAGER(b, &u->load_query, "ListUnitsByNames", on_load_state, u, "as", 1, u->name));
}

/* ---- Triggers ---- */

static struct systemd_unit *find_unit(const struct systemd_bus *b, const char *id)
{
        struct systemd_unit *u = b->units;

        while (u && !(u->id && strcmp(u->id, id) == 0))
                u = u->next;
        return u;
}

static int on_active_triggers_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const struct libsystemd *lib = &u->b->lib;
        enum systemd_error error;
        const char *id, *text;

        u->active_triggers_query = lib->sd_bus_slot_unref(u->active_triggers_query);
        bool has_failed = parse_error_reply(u->b, m, &error, &text);
        if (has_failed && error == SYSTEMD_ERROR_UNREACHABLE)
                return 0;
        bool has_list = !has_failed && lib->sd_bus_message_enter_container(m, 'a', "(ssssssouso)") > 0;
        while (has_list &&
               lib->sd_bus_message_read(m, "(ssssssouso)", &id, nullptr, nullptr, nullptr, nullptr, nullptr,
                                        nullptr, nullptr, nullptr, nullptr) > 0) {
                if (!text_has_word(u->triggers, id))
                        continue;
                struct systemd_unit *trigger = find_unit(u->b, id);
                if (trigger)
                        trigger->as_trigger = TRIGGER_STOPPED;
                add_name(u->stopped_triggers, id);
                CALL_MANAGER(u->b, nullptr, "StopUnit", nullptr, nullptr, "ss", id, "replace");
        }
        u->events->on_triggers_stopping(u->user);
        return 0;
}

void systemd_unit_stop_triggers(struct systemd_unit *u)
{
        if (u->b->bus && !u->active_triggers_query)
                handle_send_result(u->b, CALL_MANAGER(u->b, &u->active_triggers_query, "ListUnitsByPatterns",
                                                      on_active_triggers_reply, u, "asas", 2, "active",
                                                      "activating", 3, "*.socket", "*.path", "*.timer"));
}

static void restore_triggers(struct systemd_unit *u)
{
        struct systemd_bus *b = u->b;

        u->active_triggers_query = b->lib.sd_bus_slot_unref(u->active_triggers_query);
        for (char *rest = u->stopped_triggers, *id; (id = strsep(&rest, " ")) && id[0];) {
                struct systemd_unit *trigger = find_unit(b, id);
                if (trigger && trigger->as_trigger != TRIGGER_STOPPED)
                        continue;
                handle_send_result(
                        b, CALL_MANAGER(b, nullptr, "StartUnit", nullptr, nullptr, "ss", id, "replace"));
                if (!trigger)
                        continue;
                /* The reply to an earlier query would not show the start job. */
                trigger->state_query = b->lib.sd_bus_slot_unref(trigger->state_query);
                trigger->as_trigger = TRIGGER_RESTARTING;
                systemd_unit_query_state(trigger);
        }
        u->stopped_triggers[0] = '\0';
}

void systemd_unit_take_back_trigger(struct systemd_unit *trigger)
{
        trigger->as_trigger = TRIGGER_INDEPENDENT;
}

/* ---- Commands ---- */

int systemd_unit_send_command(struct systemd_unit *u, enum systemd_command order)
{
        struct systemd_bus *b = u->b;
        int r = b->bus ? 0 : systemd_bus_connect(b);

        if (r < 0)
                return r;
        u->call = b->lib.sd_bus_slot_unref(u->call);
        u->command = order;
        query_system_state(b);
        /* haven limits the rate of its own attempts. If systemd counted them too, it would refuse a start that
         * could succeed. */
        if (order == SYSTEMD_START) {
                reset_unit_failure(u);
                restore_triggers(u);
        }
        if (order == SYSTEMD_KILL)
                r = CALL_MANAGER(b, &u->call, "KillUnit", on_command_reply, u, "ssi", u->name, "all",
                                 (int32_t)SIGKILL);
        else if (order == SYSTEMD_FREEZE || order == SYSTEMD_THAW)
                r = CALL_MANAGER(b, &u->call, order == SYSTEMD_FREEZE ? "FreezeUnit" : "ThawUnit",
                                 on_command_reply, u, "s", u->name);
        else
                r = CALL_MANAGER(b, &u->call, order == SYSTEMD_START ? "StartUnit" : "StopUnit",
                                 on_command_reply, u, "ss", u->name, "replace");
        return handle_send_result(b, r);
}

/* ---- The shutdown of the machine ---- */

bool systemd_bus_is_machine_stopping(const struct systemd_bus *b)
{
        return b->machine_is_stopping;
}

/* systemd merges this request into the queued stop job, which then waits for no other job. */
static void stop_out_of_order(struct systemd_bus *b, const char *unit)
{
        if (b->bus)
                handle_send_result(b, CALL_MANAGER(b, nullptr, "StopUnit", nullptr, nullptr, "ss", unit,
                                                   "ignore-dependencies"));
}

void systemd_bus_hasten_own_stop(struct systemd_bus *b)
{
        assert(b->machine_is_stopping);
        stop_out_of_order(b, OWN_UNIT);
}

/* The reply to EnqueueUnitJob ends with the jobs of the other units that stop with this one. */
static int on_dependents_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;
        const struct libsystemd *lib = &u->b->lib;

        u->dependents_query = lib->sd_bus_slot_unref(u->dependents_query);
        if (!lib->sd_bus_message_get_error(m) && lib->sd_bus_message_skip(m, "uosos") >= 0 &&
            lib->sd_bus_message_enter_container(m, 'a', "(uosos)") > 0 &&
            lib->sd_bus_message_at_end(m, false) > 0)
                stop_out_of_order(u->b, u->name);
        return 0;
}

void systemd_unit_hasten_stop(struct systemd_unit *u)
{
        struct systemd_bus *b = u->b;

        if (!b->bus || !b->machine_is_stopping)
                return;
        u->dependents_query = b->lib.sd_bus_slot_unref(u->dependents_query);
        handle_send_result(b, CALL_MANAGER(b, &u->dependents_query, "EnqueueUnitJob", on_dependents_reply, u,
                                           "sss", u->name, "stop", "replace"));
}

static int on_shutdown_delay_unit_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_bus *b = user;
        const sd_bus_error *error = b->lib.sd_bus_message_get_error(m);

        if (error && strcmp(error->name, "org.freedesktop.systemd1.UnitExists") != 0)
                log_warning(
                        "cannot tell systemd to stop havend before its services at shutdown, so services might stop before haven has moved them to another node: %s",
                        error->message ? error->message : error->name);
        return 0;
}

/* Builds the name of the transient unit that systemd_unit_delay_shutdown() creates to delay this unit's stop.
 * '@' is replaced so that the name never denotes a template instance. */
static void format_shutdown_delay_unit_name(const struct systemd_unit *u,
                                            char name[static SHUTDOWN_DELAY_UNIT_NAME_SIZE])
{
        bool service = strlen(u->name) > strlen(SERVICE_SUFFIX) && text_ends_with(u->name, SERVICE_SUFFIX);

        text_format(name, SHUTDOWN_DELAY_UNIT_NAME_SIZE, "haven-keeps-%s%s", u->name,
                    service ? "" : SERVICE_SUFFIX);
        for (char *c = strchr(name, '@'); c; c = strchr(c, '@'))
                *c = '-';
}

void systemd_unit_delay_shutdown(struct systemd_unit *u, const char *lock)
{
        static const char properties[] = "ssa(sv)a(sa(sv))";
        struct systemd_bus *b = u->b;
        char name[SHUTDOWN_DELAY_UNIT_NAME_SIZE], about[SHUTDOWN_DELAY_UNIT_NAME_SIZE];

        if (!b->bus)
                return;
        format_shutdown_delay_unit_name(u, name);
        snprintf(about, sizeof(about), "Keeps %s running until haven stops it", u->name);
        /* clang-format off */
        handle_send_result(b, b->lib.sd_bus_call_method_async(
                b->bus, nullptr, SYSTEMD_BUS_NAME, MANAGER_PATH, MANAGER_INTERFACE, "StartTransientUnit", on_shutdown_delay_unit_reply, b,
                properties, name, "fail", 10,
                "Description", "s", about,
                "DefaultDependencies", "b", 0, /* The default dependencies would pull in sysinit.target. */
                "Conflicts", "as", 1, "shutdown.target",
                "Before", "as", 1, "shutdown.target",
                "After", "as", 2, u->name, "remote-fs.target", /* The unit might use network mounts. */
                "PartOf", "as", 1, OWN_UNIT,
                "Type", "s", "oneshot",
                "RemainAfterExit", "b", 1,
                "TimeoutStopUSec", "t", SHUTDOWN_DELAY_UNIT_STOP_TIMEOUT,
                "ExecStop", "a(sasb)", 1, FLOCK_PATH, 4, FLOCK_PATH, "--shared", lock, "/bin/true", 1,
                0));
        /* clang-format on */
}

void systemd_unit_request_unload(struct systemd_unit *u)
{
        struct systemd_bus *b = u->b;
        char name[SHUTDOWN_DELAY_UNIT_NAME_SIZE];

        if (!b->bus)
                return;
        /* The unit that delays the shutdown refers to this one. */
        format_shutdown_delay_unit_name(u, name);
        CALL_MANAGER(b, nullptr, "StopUnit", nullptr, nullptr, "ss", name, "replace");
        handle_send_result(b, reset_unit_failure(u));
}
