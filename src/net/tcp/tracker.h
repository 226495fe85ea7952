/* Keeps the table of this node's TCP connections up to date, sends its changes to the other nodes, and resets
 * the connections that a failover or a restart has broken (docs/internals/connections.md). */
#pragma once

#include "net/tcp/alias.h"
#include "net/tcp/link.h"
#include "net/tcp/segment.h"
#include "net/tcp/stream.h"
#include "net/tcp/tap.h"

struct tracker {
        struct tcp_setup setup;
        struct tcp_state state;
        struct table *table;
        struct stream *stream[NODES_MAX]; /* NULL for this node and for unused indices. */
        struct links links;
        struct aliases aliases;
        struct tap tap;
        struct segment_sender sender;
        instant now;
        bool is_full;

        struct {
                bool is_ready;        /* The group's broken connections may be reset. */
                uint32_t reset;       /* Resets that have not been reported yet. */
                uint32_t unanswered;  /* Clients that the current pass has found silent. */
                bool has_fresh;       /* The current pass has found clients whose answer may be on its way. */
                bool has_reported;    /* A report has been sent since the resets began. */
                uint32_t abandoned;   /* Clients that have answered no probe since then. */
                bool has_lost_server; /* A connection that a scan does not find is broken, and not closed. */
        } group[GROUPS_MAX];

        /* The latest scan. */
        instant scanned_at;
        span scan_time;
        bool is_scan_complete, must_scan;
        uint32_t scanned_count;
        instant removal_scan_due; /* When the kernel has dropped the connections of the removed servers. */

        /* A pass is a scan, followed by a walk through the table that sends the segments that were due then. */
        bool is_in_pass;
        uint32_t cursor;
        instant pass_due, batch_due;
        instant listen_until; /* Answers to probes are expected until then. */
};

/* Opens the sockets for `t->setup`; the rest of `t` must be zero. Returns 0 or a negative errno. */
[[nodiscard]] int tracker_open(struct tracker *t);
void tracker_set_state(struct tracker *t, const struct tcp_state *state);
/* Handles the segments that wait in the tap, and returns their number. */
unsigned tracker_read_tap(struct tracker *t);
/* Returns the mode that the tap needs now. */
enum tap_mode tracker_tap_mode(const struct tracker *t);
/* Does the scans and sends the segments that are due. Returns the time at which to call again. */
instant tracker_run(struct tracker *t);
