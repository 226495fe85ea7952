/* Resolves the keys that this node has triggered at a pager, if no other node will.
 *
 * A node that was offline or cut off can deliver a failure from its old copy of the queue, after another node has
 * delivered the end. The replicated state then has no trace of the open key. A pager ignores a repeated end. */
#include "monitor/alert/queue_internal.h"

#include "base/array.h"
#include "base/text.h"
#include "config/alert.h"
#include "monitor/watch/incident.h"

#include <string.h>

#define END_DELAY span_s(30) /* for the incident's record or its own end to arrive */

static struct open_key *find_key(const struct alert_queue *queue, const struct notification *n)
{
        for (size_t i = 0; i < queue->open_key_count; i++) {
                struct open_key *k = &queue->open_keys[i];

                if (k->failure.incident == n->incident && strcmp(k->failure.alert, n->alert) == 0)
                        return k;
        }
        return nullptr;
}

void open_keys_note_attempt(struct alert_queue *queue, const struct config_alert *a,
                            const struct notification *n)
{
        if (notification_is_informational(n) || !config_alert_is_pager(a) || find_key(queue, n) ||
            !alert_state_get(queue->alert_state, n->incident))
                return;
        if (ARRAY_RESERVE(queue->open_keys, queue->open_key_capacity, queue->open_key_count + 1))
                queue->open_keys[queue->open_key_count++] = (struct open_key){*n, instant_now()};
}

void open_keys_note_delivery(struct alert_queue *queue, const struct notification *n)
{
        struct open_key *k = n->event & (ALERT_UP | ALERT_RESOLVED) ? find_key(queue, n) : nullptr;

        if (k)
                *k = queue->open_keys[--queue->open_key_count];
}

static bool is_end_expected(const struct alert_queue *queue, const struct notification *failure, int alert)
{
        const struct alert_record *r = alert_state_get(queue->alert_state, failure->incident);
        struct cluster_incident incident;
        struct notification n;

        if (r &&
            cluster_incident_decode(r->bytes, r->size, queue->config, (instant){instant_wall_clock_us()},
                                    &incident) &&
            incident.state.notify_state[alert].notified)
                return true;
        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));)
                if (read_notification(r, &n) && n.incident == failure->incident &&
                    strcmp(n.alert, failure->alert) == 0)
                        return true;
        return false;
}

static void queue_end(struct alert_queue *queue, int alert, const struct notification *failure)
{
        struct notification n = *failure;

        n.event = ALERT_RESOLVED;
        n.since_us = instant_wall_clock_us();
        text_copy(n.kind, sizeof(n.kind), "problem");
        text_format(n.summary, sizeof(n.summary), "no longer current: %s", failure->summary);
        text_format(n.text, sizeof(n.text), "no longer current: %s", failure->text);
        alert_queue_put(queue, alert, n, nullptr);
}

void alert_queue_resolve_abandoned_keys(struct alert_queue *queue)
{
        for (size_t i = queue->open_key_count; i-- > 0;) {
                struct open_key *k = &queue->open_keys[i];
                const struct config_alert *a = alert_queue_find_alert(queue, k->failure.alert);
                int alert = a ? (int)(a - queue->config->alert) : -1;

                if (a && is_end_expected(queue, &k->failure, alert))
                        k->expected_at = instant_now();
                if (a && !instant_reached(instant_now(), instant_add(k->expected_at, END_DELAY)))
                        continue;
                if (a)
                        queue_end(queue, alert, &k->failure);
                *k = queue->open_keys[--queue->open_key_count];
        }
}
