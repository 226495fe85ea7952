/* The state of the connection to systemd and of its units, shared by systemd_bus.c and systemd_unit.c. All
 * other code uses systemd_bus.h. */
#pragma once

#include "base/system/libsystemd.h"
#include "resource/types/service/systemd_bus.h"

#define SYSTEMD_BUS_NAME     "org.freedesktop.systemd1"
#define MANAGER_PATH         "/org/freedesktop/systemd1"
#define MANAGER_INTERFACE    "org.freedesktop.systemd1.Manager"
#define UNIT_PATH_PREFIX     "/org/freedesktop/systemd1/unit"
#define UNIT_INTERFACE       "org.freedesktop.systemd1.Unit"
#define PROPERTIES_INTERFACE "org.freedesktop.DBus.Properties"

struct systemd_bus {
        uv_loop_t *loop;
        struct libsystemd lib;
        sd_bus *bus; /* NULL while disconnected. */
        sd_bus_slot *job_match, *name_owner_match;
        struct loop_watch *watch;
        struct loop_timer *timer; /* For sd-bus's timeouts, or the next connection attempt. */
        bool was_connected;       /* A connection has been established at least once. */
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
        /* A query of the state consists of three requests, which systemd answers in this order. The first two
         * replies are collected in `state`. */
        sd_bus_slot *freezer_query, *timestamp_query, *state_query;
        struct systemd_unit_state state;
        bool query_again; /* Another query was requested while one was in progress. */
        sd_bus_slot *load_query;
        sd_bus_slot *call;
        enum systemd_command command; /* The command whose reply is awaited through the slot `call`. */
        /* `id` is the unit's primary name in systemd, and `path` its D-Bus object path. Both are NULL until
         * the first query is answered. */
        char *id;
        char *path;
        char name[]; /* The name in the configuration. */
};

/* Opens the D-Bus connection to systemd, which must not be open yet. Returns 0, or a negative errno with the
 * reason in `last_error`. */
int systemd_bus_connect(struct systemd_bus *b);
/* Updates the poll events and the timer to what sd-bus is waiting for. */
void systemd_bus_update_poll_and_timer(struct systemd_bus *b);
/* Subscribes to the unit's property changes. The object path must be known from an earlier query, because a
 * match without a path would receive the signals of all units. */
int systemd_bus_subscribe_to_unit(struct systemd_unit *u);
/* Calls `on_reconnected` for every unit. A callback may free units. */
void systemd_bus_notify_reconnected(struct systemd_bus *b);
