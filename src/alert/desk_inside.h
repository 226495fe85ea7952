/* Internal data structures of the alert queue, shared by desk.c and desk_view.c. */
#pragma once

#include "alert/deliver.h"
#include "alert/desk.h"
#include "alert/order.h"

/* The delivery state of one alert, or of one mail recipient that is retried separately from the others. The
 * state is looked up by the alert's name, so that it survives a reload. */
struct teller {
        struct desk *desk;
        struct teller *next;
        char name[NAME_SIZE];
        char only[NOTICE_ONLY];    /* The single recipient, or empty for all recipients of the alert. */
        struct delivery *delivery; /* The delivery in progress, or NULL. */
        uint64_t batch[DELIVER_BATCH_MAX];
        size_t count;          /* Number of keys in `batch`. Retries use the same batch. */
        size_t most;           /* Batch size limit while a rejected notification is being isolated, or 0. */
        bool bare;             /* The single notification is sent without its text, which was rejected. */
        struct waiting passed; /* The notification that was tried last; see next_of() in desk.c. */
        span delay;            /* Current retry delay, or zero if the last attempt succeeded. */
        instant retry;
        unsigned dropped; /* Notifications dropped since the last successful delivery. */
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
        uv_timer_t *timer; /* Freed after libuv has closed the handle. */
        uint32_t counter;
        int64_t newest_us; /* Timestamp of the latest notification created on this node. */
};

/* Returns the alert with this name, or NULL if the configuration has none. */
const struct config_alert *desk_find_alert(const struct desk *d, const char *name);
/* Returns the time until the rate limit allows the next message. `news` means that the message is only
 * informational. */
span desk_allowed_in(const struct desk *d, const struct config_alert *a, bool news);
