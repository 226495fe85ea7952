/* Publishes the events of haven-core: writes them to the log and the journal, sends them to subscribed
 * clients, and raises alerts. */
#include "daemon/core/monitoring/watch.h"

#include "base/file.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Returns the alert (a bit of enum alert_event) that this node must raise for the event, or 0 for none. Some
 * events, such as a node failure, are observed by every node. Only the leader raises the alert for those, to
 * avoid duplicates. */
static unsigned alert_for_event(const struct core *core, const struct cluster_log_entry *note)
{
        bool leads = cluster_leader(core->cluster) == core->self;

        switch (note->type) {
        case EVENT_NODE_DOWN: return leads ? ALERT_DOWN : 0;
        case EVENT_NODE_UP: return leads ? ALERT_UP : 0;
        case EVENT_GROUP_MOVED: return ALERT_MOVED;
        case EVENT_GROUP_STARTED: return ALERT_UP;
        case EVENT_GROUP_FAILED: return ALERT_DOWN;
        case EVENT_GROUP_BLOCKED: return ALERT_BLOCKED;
        case EVENT_QUORUM_LOST: return ALERT_QUORUM_LOST;
        case EVENT_SPLIT_BRAIN: return ALERT_SPLIT_BRAIN;
        case EVENT_LEASE_LOST: return ALERT_DOWN;
        case EVENT_FENCE: return ALERT_FENCED;
        case EVENT_DISK_DOWN: return leads ? ALERT_DOWN : 0;
        case EVENT_DISK_UP: return leads ? ALERT_UP : 0;
        case EVENT_TRACE:
        case EVENT_LINK:
        case EVENT_LEADER:
        case EVENT_QUORUM:
        case EVENT_GROUP_STOPPED:
        case EVENT_PAUSED:
        case EVENT_COMMAND:
        case EVENT_MEMBER:
        case EVENT_CONFIG:
        case EVENT_REPLICATION:
        case EVENT_TIMING: return 0;
        }
        return 0;
}

static void publish_event(struct core *core, struct journal_entry entry, enum reason_code code,
                          unsigned alert)
{
        const char *kind = entry.kind, *subject = entry.subject, *text = entry.text;
        struct view_event e;

        log_info("%s%s%s: %s", kind, subject[0] ? " " : "", subject, text);
        entry.code = reason_code_name(code);
        entry.wall_us = instant_wall_clock_us();
        bool lost = journal_append(core->journal, &entry, &e) < 0;
        if (lost && !core->journal_write_failed)
                log_warning(
                        "cannot write the event journal in %s; events are recorded only in this log; check that the directory is writable and has free space",
                        core->options.state_dir);
        core->journal_write_failed = lost;
        if (core->api)
                api_broadcast_event(core->api, &e);
        if (core->readonly_api)
                api_broadcast_event(core->readonly_api, &e);
        if (alert)
                monitoring_on_event(core, alert, kind, code, subject, text);
}

void core_log_event(struct core *core, const char *kind, enum reason_code code, const char *subject,
                    unsigned alert, const char *text)
{
        publish_event(core, (struct journal_entry){.kind = kind, .subject = subject, .text = text}, code,
                      alert);
}

/* Returns whether an event of this kind can be caused by a timeout. The caller adds this node's CPU, I/O and
 * memory pressure to such events, so that an operator can see whether this node was itself overloaded. */
static bool is_timeout_related(enum log_event_type kind)
{
        return kind == EVENT_PAUSED || kind == EVENT_LEASE_LOST || kind == EVENT_NODE_DOWN ||
               kind == EVENT_QUORUM_LOST || kind == EVENT_LINK;
}

/* Describes how much this machine was recently stalled by a lack of CPU, I/O or memory. The description is
 * added to events about timeouts, to help distinguish an overloaded node from a failed one.
 *
 * The source is the kernel's pressure stall information (Documentation/accounting/psi.rst). */

/* Pressure below this percentage is normal on a busy machine, and is not mentioned. */
#define REPORT_THRESHOLD_PERCENT 10.0

/* Returns the percentage of the last ten seconds in which some task was waiting for the resource, or 0 if it
 * is unknown. */
static double read_pressure_avg10(const char *resource)
{
        char text[512];

        (void)file_read_text(PATH_FORMAT("/proc/pressure/%s", resource), text, sizeof(text));
        const char *avg10 = strstr(text, "avg10=");
        return avg10 ? strtod(avg10 + strlen("avg10="), nullptr) : 0;
}

/* Stores a string such as " (resource pressure on this node: cpu 23%, io 14% of the last 10 s)". Stores "" if
 * the pressure is low or the kernel does not report it. */
static void pressure_describe(char *text, size_t size)
{
        static const char *const resources[] = {"cpu", "io", "memory"};
        size_t n = 0;

        text[0] = '\0';
        for (size_t i = 0; i < ARRAY_SIZE(resources); i++) {
                double percent = read_pressure_avg10(resources[i]);
                if (percent < REPORT_THRESHOLD_PERCENT || n >= size)
                        continue;
                n += (size_t)snprintf(text + n, size - n, "%s%s %.0f%%",
                                      n ? ", " : " (resource pressure on this node: ", resources[i], percent);
        }
        if (n > 0 && n < size)
                snprintf(text + n, size - n, " of the last 10 s)");
}

void core_log_cluster_event(struct core *core, const struct cluster_log_entry *note)
{
        char text[CLUSTER_TEXT_SIZE + 96], pressure[96] = "", epoch[24] = "";

        if (note->type == EVENT_TRACE) {
                log_debug("%s: %s", note->subject, note->text);
                return;
        }
        if (note->type == EVENT_LEASE_LOST) {
                memmove(core->lease_lost_at + 1, core->lease_lost_at,
                        sizeof(core->lease_lost_at) - sizeof(instant));
                core->lease_lost_at[0] = instant_now();
        }
        if (is_timeout_related(note->type))
                pressure_describe(pressure, sizeof(pressure));
        snprintf(text, sizeof(text), "%s%s", note->text, pressure);
        if (!epoch_is_none(note->epoch))
                snprintf(epoch, sizeof(epoch), "%u.%u", note->epoch.term, note->epoch.n);
        publish_event(core,
                      (struct journal_entry){.kind = cluster_log_event_type_name(note->type),
                                             .subject = note->subject,
                                             .text = text,
                                             .epoch = epoch},
                      note->code, alert_for_event(core, note));
}
