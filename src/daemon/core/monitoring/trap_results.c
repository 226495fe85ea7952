/* Keeps the last result of each `trap` check in the replicated alert state, and restores it when such a check
 * starts on this node. A `trap` check does not probe anything, and instead waits for a result (a trap) that
 * an outside program sends. Without the record, that result would be lost when the check moves to another
 * node. */
#include "daemon/core/monitoring/watch.h"

#include "base/text.h"
#include "monitor/watch/trap_record.h"

#include <string.h>

#define TIME_TOLERANCE_US 100000

static bool read_trap_record(const struct monitoring *w, const char *name, struct trap_record *ret_history)
{
        const struct alert_record *r =
                alert_state_get(w->alert_state, alert_state_key(ALERT_RECORD_LAST_TRAP, name));

        return r && trap_record_decode(r->bytes, r->size, ret_history) == 0;
}

/* Returns whether both records describe the same trap (a check result sent by an outside program). The
 * timestamps may differ slightly, because each is converted to wall clock time from two clocks that are not
 * read at the same moment. */
static bool is_same_trap(const struct trap_record *a, const struct trap_record *b)
{
        int64_t apart = a->wall_us - b->wall_us;

        return a->status == b->status && strcmp(a->message, b->message) == 0 && apart < TIME_TOLERANCE_US &&
               apart > -TIME_TOLERANCE_US;
}

void monitoring_record_trap(struct monitoring *w, const struct watch_check_id *k,
                            const struct check_result *result)
{
        const struct watch_target *t = watches_get_target(w->watches, k->watched);
        struct watch_time time = monitoring_now();
        struct trap_record history = {.status = result->detail}, known;
        uint8_t bytes[TRAP_RECORD_SIZE_MAX];

        if (result->trap_at.us == 0)
                return;
        trap_record_format_name(w->watches, t, k->check, history.name);
        text_copy(history.message, sizeof(history.message), result->message ? result->message : "");
        history.wall_us = time.wall_us - span_between(result->trap_at, time.now).us;
        if (read_trap_record(w, history.name, &known) && is_same_trap(&history, &known))
                return;
        alert_state_put(w->alert_state, alert_state_key(ALERT_RECORD_LAST_TRAP, history.name),
                        ALERT_RECORD_LAST_TRAP, bytes, trap_record_encode(&history, bytes),
                        (uint32_t)(time.wall_us / 1000000));
        file_saver_mark_dirty(w->saver);
}

void monitoring_restore_trap(struct monitoring *w, const struct watch_check_id *k)
{
        const struct watch_target *t = watches_get_target(w->watches, k->watched);
        struct watch_time time = monitoring_now();
        char name[TRAP_RECORD_NAME_SIZE];
        struct trap_record history;

        if (read_trap_record(w, trap_record_format_name(w->watches, t, k->check, name), &history))
                checker_restore_trap(w->core->checker, k->id, watch_wall_to_instant(history.wall_us, &time),
                                     history.status, history.message);
}

void monitoring_prune_traps(struct monitoring *w)
{
        uint32_t wall = (uint32_t)(monitoring_now().wall_us / 1000000);
        const struct alert_record *r;

        for (uint64_t from = 0;
             (r = alert_state_next_record(w->alert_state, ALERT_RECORD_LAST_TRAP, from));) {
                uint64_t key = r->key;
                struct trap_record history;

                if (trap_record_decode(r->bytes, r->size, &history) < 0 ||
                    !trap_record_check_is_configured(w->core->config, history.name))
                        alert_state_erase(w->alert_state, key, wall);
                from = key + 1;
        }
}
