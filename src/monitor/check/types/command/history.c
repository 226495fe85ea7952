/* Keeps the previous result of each mon-style command check in haven-checker. */
#include "monitor/check/types/command/history.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define OUTPUT_MAX 4096 /* Longer output is truncated. */

/* The history of one check. As in the monitoring daemon `mon`, `first_failure` is the time of the first
 * failure in the latest series of consecutive failures, and `first_success` is the equivalent for successes.
 * A time of 0 means never. */
struct history_entry {
        const struct config_check *check;
        time_t last_failure, first_failure, last_success, first_success;
        bool succeeded;
        char *summary, *output;
};

struct command_history {
        void *tree; /* A tsearch(3) tree, keyed by check. */
};

static int compare_by_check(const void *a, const void *b)
{
        const struct history_entry *x = a, *y = b;

        return x->check < y->check ? -1 : x->check > y->check;
}

static struct history_entry *find_entry(const struct command_history *history,
                                        const struct config_check *check)
{
        struct history_entry key = {.check = check};
        struct history_entry **at = tfind(&key, &history->tree, compare_by_check);

        return at == nullptr ? nullptr : *at;
}

static void entry_free(void *entry)
{
        struct history_entry *e = entry;

        free(e->summary);
        free(e->output);
        free(e);
}

int command_history_new(const struct probe_context *context, void **ret_shared)
{
        *ret_shared = calloc(1, sizeof(struct command_history));
        return *ret_shared == nullptr ? -ENOMEM : 0;
}

void command_history_free(void *shared)
{
        struct command_history *history = shared;

        tdestroy(history->tree, entry_free);
        free(history);
}

static struct history_entry *find_or_add_entry(struct command_history *history,
                                               const struct config_check *check)
{
        struct history_entry *e = find_entry(history, check);

        if (e != nullptr)
                return e;
        e = calloc(1, sizeof(*e));
        if (e == nullptr)
                return nullptr;
        e->check = check;
        if (tsearch(e, &history->tree, compare_by_check) == nullptr) {
                free(e);
                return nullptr;
        }
        return e;
}

void command_history_add(struct command_history *history, const struct config_check *check, bool good,
                         const char *summary, const char *output)
{
        struct history_entry *e = find_or_add_entry(history, check);
        time_t now = time(nullptr);

        if (e == nullptr)
                return;
        if (good && (!e->succeeded || e->first_success == 0))
                e->first_success = now;
        if (!good && (e->succeeded || e->first_failure == 0))
                e->first_failure = now;
        *(good ? &e->last_success : &e->last_failure) = now;
        e->succeeded = good;
        free(e->summary);
        free(e->output);
        e->summary = strdup(summary);
        e->output = output == nullptr ? nullptr : strndup(output, OUTPUT_MAX);
}

const char *command_history_env_var(const struct command_history *history, const struct config_check *check,
                                    size_t i)
{
        static const struct history_entry nothing;
        static char text[OUTPUT_MAX + 64];
        const struct history_entry *e = find_entry(history, check);

        if (e == nullptr)
                e = &nothing;
        switch (i) {
        case 0: snprintf(text, sizeof(text), "MON_LAST_SUMMARY=%s", e->summary ? e->summary : ""); break;
        case 1: snprintf(text, sizeof(text), "MON_LAST_OUTPUT=%s", e->output ? e->output : ""); break;
        case 2: snprintf(text, sizeof(text), "MON_LAST_FAILURE=%lld", (long long)e->last_failure); break;
        case 3: snprintf(text, sizeof(text), "MON_FIRST_FAILURE=%lld", (long long)e->first_failure); break;
        case 4: snprintf(text, sizeof(text), "MON_LAST_SUCCESS=%lld", (long long)e->last_success); break;
        case 5: snprintf(text, sizeof(text), "MON_FIRST_SUCCESS=%lld", (long long)e->first_success); break;
        default: return nullptr;
        }
        return text;
}

void command_history_remove(void *shared, const struct config_check *check)
{
        struct command_history *history = shared;
        struct history_entry *e = find_entry(history, check);

        if (e == nullptr)
                return;
        tdelete(e, &history->tree, compare_by_check);
        entry_free(e);
}
