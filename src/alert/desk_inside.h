/* desk_inside.h - what desk.c and desk_view.c share. */
#pragma once

#include "alert/deliver.h"
#include "alert/desk.h"
#include "alert/order.h"

/* What one alert does, or one address of a mail that was not reached with the others. Found by its name, so
 * that a reload keeps it. */
struct teller {
        struct desk *desk;
        struct teller *next;
        char name[NAME_SIZE];
        char only[NOTICE_ONLY];    /* the address; "": all that the alert has */
        struct delivery *delivery; /* NULL: nothing is under way */
        uint64_t batch[DELIVER_BATCH_MAX];
        size_t count; /* of the batch, which stays the same until it is told */
        size_t most;  /* of a batch, while the one that is refused is looked for; 0: as many as fit */
        bool bare;    /* the batch's one is told without its text, which was refused */
        struct waiting passed; /* exec, mon: what was tried last and failed; others get their turn */
        span delay;            /* before the next try; zero: the last one went well */
        instant retry;
        unsigned dropped; /* never told, and not yet said to be */
        instant dropped_at;
        char trouble[DELIVER_REASON];
};

struct desk {
        uv_loop_t *loop;
        const struct config *config;
        int self;
        struct board *board;
        char program[512];
        struct desk_hooks hooks;
        enum desk_role role;
        span retry_first;
        struct teller *teller;
        uv_timer_t *timer; /* freed when libuv has closed it */
        uint32_t counter;
        int64_t newest_us; /* when the last notice from here came */
};

/* NULL if the configuration has no such alert. */
const struct config_alert *desk_find_alert(const struct desk *d, const char *name);
/* The time until the rate limit allows the next message. `news`: the message is only informational. */
span desk_allowed_in(const struct desk *d, const struct config_alert *a, bool news);
