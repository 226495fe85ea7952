/* Internal data structures of the runner, which is the scheduler in haven-checker. In these names, a "look"
 * is a running check or one of its probes, and a "turn" is the scheduled start of a probe. */
#pragma once

#include "monitor/check/protocol.h"
#include "monitor/check/runner/timer_heap.h"
#include "monitor/check/runner/host_lookup.h"
#include "monitor/check/runner/runner.h"
#include "monitor/check/check_map.h"

/* An implementation of a check type that is in use, with its shared state. */
struct room {
        const struct probe_kind *door;
        void *shared;
};

struct runner {
        uv_loop_t *loop;
        int fd;
        uv_poll_t poll;
        uv_timer_t beat;
        struct table checks; /* The struct look of each check, by ID. */
        struct due_heap due; /* Contains every check. */
        uv_timer_t timer;    /* Fires for the first entry in `due`. */
        uint64_t timer_ms;   /* Expiry time of `timer`, on the uv_now() clock. */
        /* Total time for which this process was stalled, for example because it was paused or got no CPU. */
        uint64_t lost_ms;
        /* More checks are due than one event loop iteration may start, so the next iteration must
         * continue. */
        bool more_due;
        uv_prepare_t turn;
        instant now; /* Cached time of this iteration, or INSTANT_NEVER if not read yet. */
        struct probe_house house;
        char object_dir[512];
        /* The implementations in use, in no particular order. A check type can have two. */
        struct room room[2 * CHECK_KINDS];
        size_t room_count;
        const struct lookup_kind *names; /* The resolver, or NULL until the first lookup. */
        /* Number of checks started so far. It determines the offset of the next check within its interval. */
        uint32_t started;
        int handles;           /* Open libuv handles. The runner is freed with the last one. */
        uint32_t waiting_from; /* Lowest ID that may have an unsent report, or UINT32_MAX for none. */
        /* The batch of "result unchanged" reports. It is sent when it is full, or with the next keepalive. */
        struct packet steady;
};

/* The addresses of a host that has several. They are tried in turn until one accepts the connection. */
struct addresses {
        size_t next, count;
        uint64_t end_ms; /* Timeout of the whole probe, on the uv_now() clock. */
        struct ip ip[ADDRESSES_MAX];
};

/* One check, which is either waiting for its next probe or running one. */
struct look {
        /* The timer entry: the start of the next probe, or the timeout of the running one. Must be the first
         * member. */
        struct due due;
        struct runner *runner;
        uint32_t id;
        uint32_t generation;
        struct config_check check;
        struct verdict verdict;
        uint32_t place;   /* Offset within the interval, as a fraction of 2^32. */
        uint64_t turn_ms; /* Start time of the next or current probe, on the uv_now() clock. */
        /* `turn_ms` belongs to the check's regular schedule (one probe per interval), and is not an extra
         * probe. */
        bool on_grid;
        uint64_t end_ms;       /* Timeout of the probe or of its current address, on the uv_now() clock. */
        uint64_t lost_ms;      /* The runner's `lost_ms` when the probe began. */
        bool repeated;         /* The previous probe was inconclusive and is being repeated. */
        struct probe *probe;   /* The probe in progress, or NULL. */
        struct lookup *lookup; /* The host name lookup that precedes the probe, or NULL. */
        struct addresses *addresses; /* Set while one of several addresses is being tried. */
        struct room *room;           /* NULL until the first probe. */
        instant began;
        struct outcome outcome; /* Owns its `said` string. */
        instant at;
        instant reported;
        int unreported; /* Probes since the last report to haven-core. */
        int count;      /* Number of consecutive failures that are reported individually. */
        bool reworded;  /* `outcome.said` has changed since the last report. */
        bool waiting;   /* A report is pending because the socket was full. */
};

/* Returns the current time. The clock is read only once per event loop iteration. */
instant runner_now(struct runner *r);
/* Returns the total time, in milliseconds, during which this process should have run but did not. This
 * happens when the process or the machine is paused, or the CPUs are overloaded. Short delays are not
 * counted. */
uint64_t runner_lost(struct runner *r);

/* --- scheduled_check.c --- */

/* Returns the offset of the nth check within its interval. The offsets are spread evenly for any number of
 * checks. */
uint32_t look_place(uint32_t n);
/* Schedules the first probe of a new check. Returns 0 or -ENOMEM. */
int look_add(struct look *l);
/* Restores the last trap message from a START packet, if the packet has one. */
void look_remember(struct look *l, const struct packet *p);
/* Handles a check whose timer has expired: starts a probe, or checks the running probe for a timeout. */
void look_turn(struct look *l);
void look_free(struct look *l);

/* --- report.c --- */

/* Sends a packet. Returns false if haven-core is not reading or has gone away. */
bool runner_send(struct runner *r, const struct packet *p);
/* Reports a finished probe to haven-core if necessary. `changed` means that the state or the reason has
 * changed. */
void look_report(struct look *l, bool changed);
/* Sends the pending reports. Called when the socket has become writable. */
void runner_send_waiting(struct runner *r);
/* Sends the batched reports of unchanged results. */
void runner_send_steady(struct runner *r);
/* Turns polling of the socket for writability on or off. */
void runner_want_room(struct runner *r, bool wanted);
