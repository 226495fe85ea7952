/* Decides which probe results haven-checker reports to haven-core, and sends them without blocking. */
#include "monitor/check/runner/runner_internal.h"

#include "base/text.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

/* A check is reported at least once in this many probes, so that haven-core knows that its state is
 * current. */
#define REPORT_EVERY_N_PROBES 10
/* Minimum time between reports if only the text of a failure changes. */
#define MESSAGE_REPORT_INTERVAL_MS 1000

bool runner_send_packet(struct runner *r, const struct checker_packet *p)
{
        uint8_t bytes[CHECKER_PACKET_MAX];
        size_t n = checker_packet_encode(p, bytes);

        if (send(r->fd, bytes, n, MSG_DONTWAIT | MSG_NOSIGNAL) != -1)
                return true;
        if (errno != EAGAIN && errno != ENOBUFS)
                uv_stop(r->loop); /* haven-core has gone away. */
        return false;
}

static bool try_send_report(struct scheduled_check *l)
{
        struct checker_packet p = {.type = PACKET_REPORT,
                                   .id = l->id,
                                   .generation = l->generation,
                                   .health = l->health,
                                   .outcome = l->outcome,
                                   .probed_at = l->probed_at};

        if (l->outcome.message != NULL)
                text_copy(p.message, sizeof(p.message), l->outcome.message);
        if (!runner_send_packet(l->runner, &p))
                return false;
        l->reported_at = l->probed_at;
        l->probes_since_report = 0;
        l->message_changed = false;
        l->report_pending = false;
        return true;
}

static void send_or_defer_report(struct scheduled_check *l)
{
        struct runner *r = l->runner;

        if (try_send_report(l))
                return;
        l->report_pending = true;
        if (l->id < r->first_pending_id)
                r->first_pending_id = l->id;
        runner_poll_writable(r, true);
}

/* Adds the check to the batch of unchanged results. If the batch is lost because haven-core is not reading,
 * the check is reported again ten probes later. */
static void batch_unchanged_report(struct scheduled_check *l)
{
        struct checker_packet *p = &l->runner->unchanged_batch;

        p->unchanged[p->unchanged_count++] = (struct unchanged_report){.id = l->id,
                                                                       .generation = l->generation,
                                                                       .duration = l->outcome.duration,
                                                                       .probed_at = l->probed_at};
        l->probes_since_report = 0;
        if (p->unchanged_count == UNCHANGED_REPORTS_MAX)
                runner_flush_unchanged_reports(l->runner);
}

/* Returns true if the probe must be reported although the check's state and reason code are unchanged. There
 * are three such cases. (1) The probe is one of the first `failures_to_report` consecutive failures, which
 * haven-core counts. (2) The check is a command that prints a load balancing weight, and its output has
 * changed. (3) The text of a failure has changed, and the last report is at least MESSAGE_REPORT_INTERVAL_MS
 * old. */
static bool must_report_despite_same_state(const struct scheduled_check *l)
{
        enum probe_status finding = reason_to_probe_status(l->outcome.reason);

        if (finding == PROBE_FAILED && l->outcome.failures <= l->failures_to_report)
                return true;
        if (!l->message_changed)
                return false;
        return (l->check.type == CHECK_COMMAND && l->check.command.weight) ||
               (finding != PROBE_SUCCEEDED &&
                span_between(l->reported_at, l->probed_at).us >= MESSAGE_REPORT_INTERVAL_MS * 1000);
}

/* Returns true if the check is up, the probe has succeeded, and its message has not changed. The last full
 * report to haven-core is then still correct except for its timestamps. */
static bool is_up_and_unchanged(const struct scheduled_check *l)
{
        return l->health.state == CHECK_STATE_UP &&
               reason_to_probe_status(l->outcome.reason) == PROBE_SUCCEEDED && !l->message_changed;
}

void runner_report_result(struct scheduled_check *l, bool changed)
{
        bool is_due = ++l->probes_since_report >= REPORT_EVERY_N_PROBES;

        if (l->report_pending) /* The pending report will carry the latest result. */
                return;
        if (is_due && !changed && is_up_and_unchanged(l))
                batch_unchanged_report(l);
        else if (is_due || changed || must_report_despite_same_state(l))
                send_or_defer_report(l);
}

void runner_send_pending_reports(struct runner *r)
{
        struct scheduled_check *l;

        for (uint32_t id = r->first_pending_id; (l = check_map_next(&r->checks, &id)) != NULL; id++)
                if (l->report_pending && !try_send_report(l)) {
                        r->first_pending_id = id;
                        return;
                }
        r->first_pending_id = UINT32_MAX;
        runner_poll_writable(r, false);
}

void runner_flush_unchanged_reports(struct runner *r)
{
        if (r->unchanged_batch.unchanged_count > 0)
                runner_send_packet(r, &r->unchanged_batch);
        r->unchanged_batch.unchanged_count = 0;
}
