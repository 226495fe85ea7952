/* talk.h - what the core and haven-mirror say to each other, as values and as JSON texts, one a message over a
 * SOCK_SEQPACKET socket, the child's descriptor 3.
 *
 * The core sends the settings first, then what it wants, whole, whenever that changes. haven-mirror sends what is,
 * when it changes and at least each second. Other settings need another haven-mirror. At the end of its socket it
 * ends; the tree stays as it is, and is not read-only any more. */
#pragma once

#include "base/ip.h"
#include "mirror/options.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MIRROR_TALK_MAX    32768
#define MIRROR_SETTINGS    24576 /* bytes that settings take at most, as text */
#define MIRROR_FD          3
#define MIRROR_NODES       16
#define MIRROR_OTHERS      16 /* receivers that are no nodes */
#define MIRROR_NAMES       ((MIRROR_OTHERS)*64)
#define MIRROR_COPIES      ((MIRROR_NODES)*64)
#define MIRROR_NAME        256
#define MIRROR_PROBLEMS    12
#define MIRROR_ANY_HEIR    "*"
#define MIRROR_UNPUBLISHED INT64_MAX /* a version that no replica reaches */

struct mirror_settings {
        char cluster[64], node[64]; /* this one's */
        char path[256];             /* the tree */
        char name[MIRROR_NAME];     /* mirror_name() */
        char manifest[512];         /* a file outside the tree, and only for this one */
        char run_dir[512];          /* for the socket of `haven mirror`; "": there is none */
        char address[IP_TEXT];      /* to listen at; "": nobody can ask */
        uint16_t port;
        char secret[65]; /* hexadecimal; the same on all nodes */
        char receivers
                [MIRROR_NAMES]; /* servers that are no nodes, and may ask (secret.h); a blank after each */
        /* On such a server: the nodes' addresses, one of which is the owner's; a blank after each. "" on a node */
        char owners[MIRROR_NODES * IP_TEXT];
        struct mirror_options options;
};

enum mirror_goal { MIRROR_REST, MIRROR_FOLLOW, MIRROR_LEAD, MIRROR_GOALS };

struct mirror_want {
        enum mirror_goal goal;
        char epoch[24];      /* of the owner */
        char owner[IP_TEXT]; /* FOLLOW */
        bool begin;          /* LEAD: no node has a copy yet, so what is here is what is told */
        uint32_t settle_ms;  /* from LEAD: so long the others may take to come level */
        char heir[64];       /* from LEAD: the next primary, or MIRROR_ANY_HEIR; "": no switchover */
        int64_t loss_ms;     /* the setting */
        uint64_t rate;       /* bytes a second to each other server at most; 0: no limit */
        char others
                [MIRROR_COPIES]; /* the other nodes that are to have the tree; a blank after each. "": not known */
        char peers[MIRROR_NODES * IP_TEXT]; /* their addresses, likewise */
        uint64_t order;                     /* the core's number of this message; only grows */
};

enum mirror_role { MIRROR_IDLE, MIRROR_FOLLOWS, MIRROR_LEADS, MIRROR_FAILED, MIRROR_ROLES };

/* What the tree is. */
enum mirror_mark {
        MIRROR_UNKNOWN, /* not looked yet, or the directory is not there */
        MIRROR_EMPTY,   /* there is nothing in it, and it never was a copy */
        MIRROR_FOUND,   /* it never was one, and has files */
        MIRROR_COPY,
        MIRROR_LOST, /* it was one, and something else is there now (M1) */
        MIRROR_MARKS
};

struct mirror_receiver {
        char node[64];
        uint64_t unfinished;
        int64_t behind_ms; /* since it had everything; -1: it never had */
};

/* How the last run as primary ended, if it ended in order (M21). */
struct mirror_handover {
        uint64_t line, version; /* the position that contains all its changes; line 0: unknown */
        bool heir, all;         /* the next primary has that position; all other nodes have it */
};

/* What is known about the last run as primary if the machine has rebooted since (M22). */
struct mirror_reboot {
        bool damaged;     /* the disk has lost files that a replica may have */
        bool unpublished; /* the disk has changes that no position counts */
};

/* A condition for `haven health` (problems.h). */
struct mirror_problem {
        char code[48], cause[256];
};

struct mirror_said {
        enum mirror_role role;
        uint64_t order; /* of the want that it obeys */
        enum mirror_mark mark;
        uint64_t line, version; /* its copy is whole up to here; M19 */
        uint64_t
                opened; /* the timeline that this node began, unless it has replicated from another node since; or 0 */
        struct mirror_reboot reboot;
        struct mirror_handover handover;
        bool connected;  /* FOLLOWS: the primary has accepted the connection */
        int64_t sent_ms; /* CLOCK_BOOTTIME of this message */
        int64_t idle_ms; /* LEADS: since the scans last made progress */
        bool chosen;     /* a person has said that this copy is to be the truth */
        uint64_t unfinished;
        int64_t behind_ms; /* FOLLOWS: since it had everything that the owner had; -1: not since it started */
        int64_t received_ms; /* FOLLOWS: CLOCK_BOOTTIME when it had all that the owner had published; or 0 */
        uint64_t aside;      /* files kept aside since it started */
        char text[512];      /* for people */
        char lacks[512];     /* likewise: one of the files that this copy cannot have, and why; "": none */
        size_t count;
        struct mirror_receiver receiver[MIRROR_NODES + MIRROR_OTHERS];
        size_t problem_count;
        struct mirror_problem problem[MIRROR_PROBLEMS];
};

/* The same on all nodes, and no other mirror's. */
void mirror_name(const char *cluster, const char *group, const char *path, char ret_name[static MIRROR_NAME]);

/* Each writes one message and returns its length; 0: it does not fit. */
size_t mirror_settings_write(const struct mirror_settings *s, char *text, size_t size);
size_t mirror_want_write(const struct mirror_want *w, char *text, size_t size);
size_t mirror_said_write(const struct mirror_said *s, char *text, size_t size);
/* False: it is no such message, or something that has to be in it is not. */
bool mirror_settings_read(const char *text, size_t n, struct mirror_settings *ret);
bool mirror_want_read(const char *text, size_t n, struct mirror_want *ret);
bool mirror_said_read(const char *text, size_t n, struct mirror_said *ret);
