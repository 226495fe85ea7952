/* Publishes the events of haven-core: writes them to the log and the journal, sends them to subscribed
 * clients, and raises alerts. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "daemon/core/status/pressure.h"

#include <stdio.h>

/* Returns the alert (a bit of enum alert_on) that this node must raise for the event, or 0 for none. Some
 * events, such as a node failure, are observed by every node. Only the leader raises the alert for those, to
 * avoid duplicates. */
static unsigned alert_of(const struct core *core, const struct note *note)
{
        bool leads = cluster_leader(core->brain) == core->self;

        switch (note->kind) {
        case NOTE_NODE_DOWN: return leads ? ALERT_DOWN : 0;
        case NOTE_NODE_UP: return leads ? ALERT_UP : 0;
        case NOTE_GROUP_MOVED: return ALERT_MOVED;
        case NOTE_GROUP_STARTED: return ALERT_UP;
        case NOTE_GROUP_FAILED: return ALERT_DOWN;
        case NOTE_GROUP_BLOCKED: return ALERT_BLOCKED;
        case NOTE_QUORUM_LOST: return ALERT_QUORUM;
        case NOTE_SPLIT: return ALERT_SPLIT;
        case NOTE_LEASE_LOST: return ALERT_DOWN;
        case NOTE_FENCE: return ALERT_FENCED;
        case NOTE_DISK_DOWN: return leads ? ALERT_DOWN : 0;
        case NOTE_DISK_UP: return leads ? ALERT_UP : 0;
        case NOTE_TRACE:
        case NOTE_LINK:
        case NOTE_LEADER:
        case NOTE_QUORUM:
        case NOTE_GROUP_STOPPED:
        case NOTE_PAUSED:
        case NOTE_ORDER:
        case NOTE_MEMBER:
        case NOTE_CONFIG:
        case NOTE_COPIES:
        case NOTE_TIMING: return 0;
        }
        return 0;
}

static void publish(struct core *core, struct journal_entry entry, unsigned alert)
{
        const char *kind = entry.kind, *subject = entry.subject, *text = entry.text;
        struct view_event e;

        log_info("%s%s%s: %s", kind, subject[0] ? " " : "", subject, text);
        entry.wall_us = wall_now_us();
        bool lost = journal_append(core->journal, &entry, &e) < 0;
        if (lost && !core->journal_lost)
                log_warning(
                        "cannot write the event journal in %s; events are recorded only in this log; check that the directory is writable and has free space",
                        core->options.state_dir);
        core->journal_lost = lost;
        if (core->api)
                api_event(core->api, &e);
        if (core->looks)
                api_event(core->looks, &e);
        if (alert)
                core_watch_raise(core, alert, kind, subject, text);
}

void core_tell(struct core *core, const char *kind, enum code code, const char *subject, unsigned alert,
               const char *text)
{
        publish(core,
                (struct journal_entry){
                        .kind = kind, .code = code_name(code), .subject = subject, .text = text},
                alert);
}

/* Returns whether an event of this kind can be caused by a timeout. The caller adds this node's CPU, I/O and
 * memory pressure to such events, so that an operator can see whether this node was itself overloaded. */
static bool is_about_time(enum note_kind kind)
{
        return kind == NOTE_PAUSED || kind == NOTE_LEASE_LOST || kind == NOTE_NODE_DOWN ||
               kind == NOTE_QUORUM_LOST || kind == NOTE_LINK;
}

void core_note(struct core *core, const struct note *note)
{
        char text[NOTE_TEXT + 96], pressure[96] = "", epoch[24] = "";

        if (note->kind == NOTE_TRACE) {
                log_debug("%s: %s", note->subject, note->text);
                return;
        }
        if (is_about_time(note->kind))
                pressure_text(pressure, sizeof(pressure));
        snprintf(text, sizeof(text), "%s%s", note->text, pressure);
        if (!epoch_none(note->epoch))
                snprintf(epoch, sizeof(epoch), "%u.%u", note->epoch.term, note->epoch.n);
        publish(core,
                (struct journal_entry){.kind = note_kind_name(note->kind),
                                       .code = code_name(note->code),
                                       .subject = note->subject,
                                       .text = text,
                                       .epoch = epoch},
                alert_of(core, note));
}
