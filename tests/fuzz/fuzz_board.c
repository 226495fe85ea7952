/* What arrives from another node beside its heartbeats: any bytes as a post, as the record of a failure, of a
 * mark, of a notice, and as the file on the disk. What is taken is within its limits and can be read again.
 */
#include "monitor/alert/delivery_history.h"
#include "monitor/alert/notification.h"
#include "monitor/watch/alert_state.h"
#include "monitor/watch/trap_record.h"
#include "monitor/watch/watch.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static const char text[] = "cluster c { key = /k }\nnode a { address = 10.0.0.1 }\n"
                           "watch w { hosts = {10.1.0.1, 10.1.0.2} service s { check tcp { port = 80 } } }\n"
                           "alert exec { command = /page }\n";

static void on_mistake(void *user, const char *file, int line, const char *why)
{
        assert(!"the configuration is right");
}

static void on_changed(void *user, const struct alert_record *r)
{
        struct watch_time time = {.now = {1000000}, .wall_us = 1000000};
        struct watch_suppression mark;
        struct notification notice;

        assert(r->size <= ALERT_STATE_VALUE_MAX && (!r->erased || r->size == 0));
        (void)watch_apply_target_record(user, r->bytes, r->size, &time);
        if (watch_decode_suppression(r->bytes, r->size, SPAN_ZERO, &time, &mark) == 0)
                watches_add_suppression(user, &mark);
        (void)notification_decode(r->bytes, r->size, &notice);
}

/* What was read can be written, and is as it was. */
static void try_records(const uint8_t *data, size_t n)
{
        uint8_t past_bytes[TRAP_RECORD_SIZE_MAX], sent_bytes[DELIVERY_HISTORY_RECORD_MAX];
        struct trap_record past;
        struct delivery_history sent;

        if (trap_record_decode(data, n, &past) == 0)
                assert(trap_record_encode(&past, past_bytes) <= n);
        if (delivery_history_decode(data, n, &sent) == 0) {
                assert(delivery_history_encode(&sent, sent_bytes) <= n);
                delivery_history_add(&sent, 5, span_s(1));
                assert(sent.count <= DELIVERY_HISTORY_ENTRIES);
        }
}

static void on_notice(void *user, const struct watch_notification *n)
{
        assert(n->alert == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        static struct config *config;
        struct watch_time time = {.now = {2000000}, .wall_us = 2000000};
        struct alert_state *b = alert_state_new(1, 1), *file = alert_state_new(1, 1);
        uint8_t post[2000], record[WATCH_RECORD_MAX];
        struct watch_suppression mark;
        struct notification notice;

        if (!config)
                config = config_parse(text, "text", on_mistake, nullptr);
        struct watches *w = watches_new(config);
        assert(b && file && w);
        if (alert_state_merge_update(b, 3, data, n, on_changed, w) == 0) {
                size_t answer = alert_state_encode_update(b, 3, post, sizeof(post));
                assert(answer <= sizeof(post));
        }
        (void)alert_state_decode(file, data, n);
        try_records(data, n);
        struct cluster_incident incident;
        if (cluster_incident_decode(data, n, config, time.now, &incident))
                assert(cluster_incident_encode(&incident, config, record) <= n);
        if (watch_apply_target_record(w, data, n, &time) >= 0)
                (void)watch_encode_target(w, 0, record);
        if (watch_decode_suppression(data, n, SPAN_ZERO, &time, &mark) == 0)
                assert(watch_encode_suppression(&mark, &time, record) <= WATCH_RECORD_MAX);
        if (notification_decode(data, n, &notice) == 0) {
                uint8_t bytes[NOTIFICATION_RECORD_MAX];
                assert(notification_encode(&notice, bytes) <= NOTIFICATION_RECORD_MAX);
        }
        watches_set_run_locally(w, 0, true, &time);
        (void)watches_send_due_notifications(w, &time, on_notice, nullptr);
        watches_free(w);
        alert_state_free(b);
        alert_state_free(file);
        return 0;
}
