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

static bool try_send_report(struct scheduled_check *sc)
{
        struct checker_packet p = {.type = PACKET_REPORT,
                                   .id = sc->id,
                                   .generation = sc->generation,
                                   .health = sc->health,
                                   .outcome = sc->outcome,
                                   .probed_at = sc->probed_at};

        if (sc->outcome.message != NULL)
                text_copy(p.message, sizeof(p.message), sc->outcome.message);
        if (!runner_send_packet(sc->runner, &p))
                return false;
        sc->reported_at = sc->probed_at;
        sc->probes_since_report = 0;
        sc->message_changed = false;
        sc->report_pending = false;
        return true;
}

static void send_or_defer_report(struct scheduled_check *sc)
{
        struct runner *r = sc->runner;

        if (try_send_report(sc))
                return;
        sc->report_pending = true;
        if (sc->id < r->first_pending_id)
                r->first_pending_id = sc->id;
        runner_poll_writable(r, true);
}

/* Adds the check to the batch of unchanged results. If the batch is lost because haven-core is not reading,
 * the check is reported again ten probes later. */
static void batch_unchanged_report(struct scheduled_check *sc)
{
        struct checker_packet *p = &sc->runner->unchanged_batch;

        p->unchanged[p->unchanged_count++] = (struct unchanged_report){.id = sc->id,
                                                                       .generation = sc->generation,
                                                                       .duration = sc->outcome.duration,
                                                                       .probed_at = sc->probed_at};
        sc->probes_since_report = 0;
        if (p->unchanged_count == UNCHANGED_REPORTS_MAX)
                runner_flush_unchanged_reports(sc->runner);
}

/* Returns true if the probe must be reported although the check's state and reason code are unchanged. There
 * are three such cases. (1) The probe is one of the first `failures_to_report` consecutive failures, which
 * haven-core counts. (2) The check is a command that prints a load balancing weight, and its output has
 * changed. (3) The text of a failure has changed, and the last report is at least MESSAGE_REPORT_INTERVAL_MS
 * old. */
static bool must_report_despite_same_state(const struct scheduled_check *sc)
{
        enum probe_status finding = reason_to_probe_status(sc->outcome.reason);

        if (finding == PROBE_FAILED && sc->outcome.failures <= sc->failures_to_report)
                return true;
        if (!sc->message_changed)
                return false;
        return (sc->check.type == CHECK_COMMAND && sc->check.command.weight) ||
               (finding != PROBE_SUCCEEDED &&
                span_between(sc->reported_at, sc->probed_at).us >= MESSAGE_REPORT_INTERVAL_MS * 1000);
}

/* Returns true if the check is up, the probe has succeeded, and its message has not changed. The last full
 * report to haven-core is then still correct except for its timestamps. */
static bool is_up_and_unchanged(const struct scheduled_check *sc)
{
        return sc->health.state == CHECK_STATE_UP &&
               reason_to_probe_status(sc->outcome.reason) == PROBE_SUCCEEDED && !sc->message_changed;
}

void runner_report_result(struct scheduled_check *sc, bool changed)
{
        bool is_due = ++sc->probes_since_report >= REPORT_EVERY_N_PROBES;

        if (sc->report_pending) /* The pending report will carry the latest result. */
                return;
        if (is_due && !changed && is_up_and_unchanged(sc))
                batch_unchanged_report(sc);
        else if (is_due || changed || must_report_despite_same_state(sc))
                send_or_defer_report(sc);
}

void runner_send_pending_reports(struct runner *r)
{
        struct scheduled_check *sc;

        for (uint32_t id = r->first_pending_id; (sc = check_map_next(&r->checks, &id)) != NULL; id++)
                if (sc->report_pending && !try_send_report(sc)) {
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
