/* mirror_inside.h - shared by the files of the resource type `mirror`:
 *
 *   mirror.c             runs haven-mirror and exchanges messages with it
 *   mirror_fit.c         decides whether this node may become the primary
 *   mirror_problems.c    raises the mirror's problems
 *   mirror_switchover.c  makes sure that a switchover loses no files */
#pragma once

#include "child/talk.h"
#include "mirror/talk.h"
#include "resource/kind.h"

#define MIRROR_NOTE 384 /* bytes of the name of a note */

/* On the target of a switchover, while the old primary still serves. */
struct mirror_catch_up {
        struct engine_epoch epoch; /* of the switchover */
        instant since;             /* LONG_AGO: this node is not waiting */
        instant gave_up; /* LONG_AGO: the last wait did not time out, or this node has caught up since */
};

/* On the primary, while it stops. */
struct mirror_stop {
        bool led;     /* this node was the primary when the stop began */
        bool planned; /* the stop is part of a switchover */
        bool barred;  /* the other nodes have been told not to take over yet */
        bool ended;   /* haven-mirror is no longer the primary */
        bool waits;   /* the stop ends when the other nodes have received the last position */
        instant since;
};

struct mirrored {
        struct resource r;
        struct child *child; /* NULL: it does not run */
        struct child_talk talk;
        struct loop_timer *again;
        span pause;
        bool wanted; /* this node is to have the tree */
        int owner;   /* whom to follow: index into config.node; -1: nobody */
        int named;   /* the last `owner` that was not -1; -1: there has been none */
        struct engine_epoch owner_epoch;
        bool planned;                    /* a move away from the present primary would be a switchover */
        struct mirror_options options;   /* of the current configuration */
        struct mirror_settings settings; /* that it was started with */
        struct mirror_want want;         /* as it was said last */
        struct mirror_said said;
        bool heard;
        bool admitted; /* the start has passed its checks, or the resource was adopted */
        bool has_led;  /* this node has been the primary since the core started */
        int successor; /* the last other node that was given the group since this one was the primary; -1: none */
        bool successor_heard; /* this node was in contact with it afterwards */
        instant level;        /* when this copy had everything last; LONG_AGO: not since we know */
        instant received;     /* likewise, apart from changes that the primary had not published */
        instant attempted;    /* when this node last accepted a switchover; LONG_AGO: never */
        struct engine_epoch attempted_epoch; /* of the primary at that time */
        bool switchover_only; /* this node is eligible for a switchover, but not for a failover */
        instant owner_was;    /* when the owner was heard last */
        instant lesser_since; /* LONG_AGO: nobody has newer files */
        instant asks_since; /* an online node has not reported its position since then; LONG_AGO: all have */
        bool compares;      /* its owner is late, and copies say how far they are */
        struct mirror_catch_up catch_up;
        struct mirror_stop stop;
        char text[RESOURCE_TEXT];
        char lacks[RESOURCE_TEXT / 2]; /* why it is not fit */
};

/* mirror.c */
/* Has haven-mirror report its state now. */
void mirror_ask_position(struct mirrored *m);
/* Whether the primary reports a connection from that node or receiver. */
bool mirror_is_connected(const struct mirror_said *s, const char *receiver);

/* mirror_problems.c */
void mirror_readiness(struct resource *r, const struct problem_sink *to);

/* mirror_fit.c */
/* Whether another node is the primary and is online. */
bool mirror_has_primary(const struct mirrored *m);
bool mirror_may_begin(const struct mirrored *m, char *why, size_t size);
/* False: this node has a replica, but another node may have newer files. */
bool mirror_is_current(struct mirrored *m, char *why, size_t size);
/* Reports changes of eligibility to the group, and this node's position to the other nodes. */
void mirror_judge(struct mirrored *m);

/* mirror_switchover.c */
bool mirror_catches_up(struct resource *r, struct engine_epoch epoch);
void mirror_catch_up_step(struct mirrored *m);
void mirror_stop_begin(struct mirrored *m);
/* Ends the stop when it is safe. `ended`: haven-mirror is known not to be the primary any more. */
void mirror_stop_step(struct mirrored *m, bool ended);
/* The node that has stopped in order with changes beyond that position; -1: there is none. */
int mirror_stopped_ahead(const struct mirrored *m, uint64_t line, uint64_t version);
/* Called on a running primary: no earlier stop restricts the other nodes any more. */
void mirror_stop_forget(const struct mirrored *m);
