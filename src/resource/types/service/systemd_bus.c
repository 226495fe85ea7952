/* Maintains the sd-bus connection to systemd in haven-core's event loop: dispatches signals, and
 * reconnects after failures. systemd_unit.c sends the requests. */
#include "resource/types/service/systemd_bus_internal.h"

#include "base/clock.h"
#include "base/handle.h"
#include "base/instant.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME_OWNER_CHANGED_MATCH                                                                             \
        "type='signal',sender='org.freedesktop.DBus',interface='org.freedesktop.DBus',"                      \
        "member='NameOwnerChanged',arg0='" SYSTEMD_BUS_NAME "'"
#define RECONNECT_DELAY span_s(1)

static void disconnect_bus(struct systemd_bus *b, int error)
{
        loop_watch_free(b->watch);
        b->watch = NULL;
        for (struct systemd_unit *u = b->units; u; u = u->next) {
                u->property_match = b->lib.sd_bus_slot_unref(u->property_match);
                u->freezer_query = b->lib.sd_bus_slot_unref(u->freezer_query);
                u->timestamp_query = b->lib.sd_bus_slot_unref(u->timestamp_query);
                u->state_query = b->lib.sd_bus_slot_unref(u->state_query);
                u->load_query = b->lib.sd_bus_slot_unref(u->load_query);
                u->call = b->lib.sd_bus_slot_unref(u->call);
        }
        b->job_match = b->lib.sd_bus_slot_unref(b->job_match);
        b->name_owner_match = b->lib.sd_bus_slot_unref(b->name_owner_match);
        b->bus = b->lib.sd_bus_close_unref(b->bus);
        snprintf(b->last_error, sizeof(b->last_error), "lost the connection to systemd: %s",
                 strerror(-error));
        loop_timer_set(b->timer, RECONNECT_DELAY);
}

void systemd_bus_update_poll_and_timer(struct systemd_bus *b)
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
        while ((r = b->lib.sd_bus_process(b->bus, NULL)) > 0)
                ;
        b->processing = false;
        if (r < 0)
                disconnect_bus(b, r);
        else
                systemd_bus_update_poll_and_timer(b);
}

static void on_readable(void *user, int events)
{
        (void)events;
        process_messages(user);
}

static int on_job_removed(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_bus *b = user;
        const char *job, *name, *result;
        uint32_t id;

        (void)ret_error;
        if (b->lib.sd_bus_message_read(m, "uoss", &id, &job, &name, &result) < 0)
                return 0;
        for (struct systemd_unit *u = b->units; u; u = b->next) {
                b->next = u->next;
                u->events->on_job_finished(u->user, job, u->id && !strcmp(u->id, name), result);
        }
        return 0;
}

static int on_properties_changed(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_unit *u = user;

        (void)m;
        (void)ret_error;
        u->events->on_changed(u->user);
        return 0;
}

int systemd_bus_subscribe_to_unit(struct systemd_unit *u)
{
        struct systemd_bus *b = u->b;

        assert(u->path);
        u->property_match = b->lib.sd_bus_slot_unref(u->property_match);
        return b->lib.sd_bus_match_signal_async(b->bus, &u->property_match, SYSTEMD_BUS_NAME, u->path,
                                                PROPERTIES_INTERFACE, "PropertiesChanged",
                                                on_properties_changed, NULL, u);
}

/* Distributions decorate the version, as in "257.13-1~deb13u1" or "v245.4-1.fc32". */
static int on_version_reply(sd_bus_message *m, void *user, sd_bus_error *ret_error)
{
        struct systemd_bus *b = user;
        const char *version;
        char *end;

        (void)ret_error;
        if (b->lib.sd_bus_message_get_error(m) || b->lib.sd_bus_message_read(m, "v", "s", &version) <= 0)
                return 0;
        b->major = (unsigned)strtoul(version + (version[0] == 'v'), &end, 10);
        b->minor = *end == '.' ? (unsigned)strtoul(end + 1, NULL, 10) : 0;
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
        int r = b->lib.sd_bus_call_method_async(b->bus, NULL, SYSTEMD_BUS_NAME, MANAGER_PATH,
                                                PROPERTIES_INTERFACE, "Get", on_version_reply, b, "ss",
                                                MANAGER_INTERFACE, "Version");

        if (r < 0)
                return r;
        return b->lib.sd_bus_call_method_async(b->bus, NULL, SYSTEMD_BUS_NAME, MANAGER_PATH,
                                               MANAGER_INTERFACE, "Subscribe", NULL, NULL, NULL);
}

void systemd_bus_notify_reconnected(struct systemd_bus *b)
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

        (void)ret_error;
        if (b->lib.sd_bus_message_read(m, "sss", &name, &old, &new) < 0 || !new[0])
                return 0;
        subscribe_to_manager(b);
        systemd_bus_notify_reconnected(b);
        return 0;
}

static int add_signal_matches(struct systemd_bus *b)
{
        int r = b->lib.sd_bus_match_signal_async(b->bus, &b->job_match, SYSTEMD_BUS_NAME, MANAGER_PATH,
                                                 MANAGER_INTERFACE, "JobRemoved", on_job_removed, NULL, b);

        if (r >= 0)
                r = b->lib.sd_bus_add_match_async(b->bus, &b->name_owner_match, NAME_OWNER_CHANGED_MATCH,
                                                  on_name_owner_changed, NULL, b);
        if (r >= 0)
                r = subscribe_to_manager(b);
        for (struct systemd_unit *u = b->units; u && r >= 0; u = u->next)
                if (u->path)
                        r = systemd_bus_subscribe_to_unit(u);
        return r;
}

int systemd_bus_connect(struct systemd_bus *b)
{
        int r = libsystemd_load(&b->lib);

        if (r < 0) {
                snprintf(b->last_error, sizeof(b->last_error), "cannot load libsystemd.so.0: %s",
                         strerror(-r));
                return r;
        }
        r = libsystemd_open_bus(&b->lib, &b->bus);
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
                return NULL;
        b->loop = loop;
        b->timer = loop_timer_new(loop, on_timer, b);
        if (b->timer)
                return b;
        free(b);
        return NULL;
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
