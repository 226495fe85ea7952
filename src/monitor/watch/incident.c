/* The notifications of an incident, and their records in the replicated alert state. */
#include "monitor/watch/incident.h"

#include "base/text.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

void incident_record_transition(struct incident *incident, instant now)
{
        memmove(&incident->transition_at[1], &incident->transition_at[0],
                sizeof(instant) * (INCIDENT_TRANSITIONS_MAX - 1));
        incident->transition_at[0] = now;
        if (incident->transition_count < INCIDENT_TRANSITIONS_MAX)
                incident->transition_count++;
}

int incident_count_transitions(struct incident *incident, instant now, span window)
{
        int count = 0;

        while (count < incident->transition_count &&
               instant_before(now, instant_add(incident->transition_at[count], window)))
                count++;
        /* Rewrite the record, so that the other nodes drop the old transitions too. */
        incident->changed |= count == 0 && incident->transition_count > 0;
        incident->transition_count = count;
        return count;
}

unsigned incident_next_notification(struct incident *incident, const struct config *config, int alert,
                                    const struct incident_status *s)
{
        const struct config_alert *a = &config->alert[alert];
        struct incident_notify_state *n = &incident->notify_state[alert];
        bool uncheckable = s->failure == ALERT_UNKNOWN;
        /* An alert that has reported "unknown" also reports that the service is known to be down. */
        bool is_news = !n->notified || (n->uncheckable && !uncheckable);
        unsigned due = 0;

        if (!s->failure) {
                due = n->notified ? ALERT_UP : 0;
                *n = (struct incident_notify_state){0};
        } else if (s->acknowledged) {
                due = n->notified && !n->ack_notified ? ALERT_ACKNOWLEDGED : 0;
                n->ack_notified = n->notified;
        } else if (is_news && !s->premature &&
                   instant_reached(s->now, instant_add(s->since, a->unacknowledged))) {
                due = s->failure;
                *n = (struct incident_notify_state){
                        .notified = true, .uncheckable = uncheckable, .notified_at = s->now};
        } else if (!is_news && a->every.us > 0 &&
                   instant_reached(s->now, instant_add(n->notified_at, a->every))) {
                due = ALERT_FAILING;
                n->reminder_count++;
                n->notified_at = s->now;
        }
        incident->changed |= due != 0;
        return due;
}

/* Format of an entry: text_hash() of a name u32, flags u8 (FLAG_ACK_NOTIFIED), times u32, when u64. Each alert
 * that was notified has an entry under its name. The other entries have names that no alert can have, so an
 * older release skips them like the entries of an unknown alert. */
#define ENTRY_FAILURES    "(failures)" /* `times` is the number of consecutive failures. */
#define ENTRY_TRANSITION  "(flip)"     /* `when` is the time of a transition. The newest comes first. */
#define ENTRY_UNCHECKABLE "(blind)"    /* Precedes the name of an alert that has reported "unknown". */

enum { FLAG_ACK_NOTIFIED = 1 };

static uint32_t alert_entry_id(const struct config_alert *a, bool uncheckable)
{
        char name[sizeof(ENTRY_UNCHECKABLE) + NAME_SIZE];

        text_format(name, sizeof(name), "%s%s", uncheckable ? ENTRY_UNCHECKABLE : "", a->name);
        return text_hash(name);
}

instant incident_wall_to_instant(int64_t wall_us, instant now, int64_t now_wall_us)
{
        if (wall_us >= now_wall_us)
                return now;
        return (instant){wall_us <= now_wall_us - now.us ? 1 : now.us - (now_wall_us - wall_us)};
}

static void encode_entry(struct writer *out, uint32_t name, uint8_t flags, uint32_t times, int64_t wall_us)
{
        writer_put_u32(out, name);
        writer_put_u8(out, flags);
        writer_put_u32(out, times);
        writer_put_u64(out, (uint64_t)wall_us);
}

void incident_encode(const struct incident *incident, const struct config *config, int64_t wall_offset_us,
                     uint32_t failures, struct writer *out)
{
        for (size_t a = 0; a < config->alert_count; a++) {
                const struct incident_notify_state *n = &incident->notify_state[a];
                if (n->notified)
                        encode_entry(out, alert_entry_id(&config->alert[a], n->uncheckable),
                                     n->ack_notified ? FLAG_ACK_NOTIFIED : 0, n->reminder_count,
                                     n->notified_at.us + wall_offset_us);
        }
        if (failures > 0)
                encode_entry(out, text_hash(ENTRY_FAILURES), 0, failures, 0);
        for (int k = 0; k < incident->transition_count; k++)
                encode_entry(out, text_hash(ENTRY_TRANSITION), 0, 0,
                             incident->transition_at[k].us + wall_offset_us);
}

uint32_t incident_decode(struct incident *incident, const struct config *config, instant now,
                         int64_t now_wall_us, struct reader *in)
{
        uint32_t failures = 0;

        memset(incident->notify_state, 0, sizeof(incident->notify_state));
        incident->transition_count = 0;
        while (!in->failed && reader_remaining(in) > 0) {
                uint32_t name = reader_get_u32(in);
                uint8_t flags = reader_get_u8(in);
                uint32_t times = reader_get_u32(in);
                instant at = incident_wall_to_instant((int64_t)reader_get_u64(in), now, now_wall_us);

                if (name == text_hash(ENTRY_FAILURES))
                        failures = times;
                if (name == text_hash(ENTRY_TRANSITION) &&
                    incident->transition_count < INCIDENT_TRANSITIONS_MAX)
                        incident->transition_at[incident->transition_count++] = at;
                for (size_t a = 0; a < config->alert_count; a++) {
                        bool uncheckable = alert_entry_id(&config->alert[a], true) == name;
                        if (uncheckable || alert_entry_id(&config->alert[a], false) == name)
                                incident->notify_state[a] = (struct incident_notify_state){
                                        .notified = true,
                                        .uncheckable = uncheckable,
                                        .ack_notified = flags & FLAG_ACK_NOTIFIED,
                                        .reminder_count = times,
                                        .notified_at = at};
                }
        }
        return failures;
}

/* docs/internals/protocol.md describes the record of a cluster's incident. */
#define RECORD_VERSION 1

enum { FLAG_FAILING = 1, FLAG_ANNOUNCED = 2, FLAG_CONSEQUENCE = 4, FLAG_WITHHELD = 8, FLAG_FLAPPING = 16 };

size_t cluster_incident_encode(const struct cluster_incident *i, const struct config *config,
                               uint8_t bytes[static CLUSTER_INCIDENT_RECORD_MAX])
{
        const struct problem *p = &i->problem;
        char part[UINT8_MAX + 1];
        const char *const texts[] = {p->code, p->group, p->object, p->node, i->summary, i->kind, part};
        uint8_t state[CLUSTER_INCIDENT_RECORD_MAX];
        struct writer out;

        writer_init(&out, state, sizeof(state));
        incident_encode(&i->state, config, 0, 0, &out);
        size_t state_size = (size_t)(out.at - state);
        text_copy(part, sizeof(part), i->text);
        writer_init(&out, bytes, CLUSTER_INCIDENT_RECORD_MAX);
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_u8(&out, (uint8_t)(i->failing * FLAG_FAILING | i->announced * FLAG_ANNOUNCED |
                                      i->consequence * FLAG_CONSEQUENCE | i->withheld * FLAG_WITHHELD |
                                      i->state.flapping * FLAG_FLAPPING));
        writer_put_u8(&out, (uint8_t)p->severity);
        writer_put_u64(&out, (uint64_t)p->since_us);
        writer_put_u64(&out, (uint64_t)i->wait_until.us);
        for (size_t k = 0; k < ARRAY_SIZE(texts); k++)
                writer_put_text(&out, texts[k]);
        size_t room = CLUSTER_INCIDENT_RECORD_MAX - (size_t)(out.at - bytes) - state_size;
        text_copy(part, MIN(sizeof(part), room), i->text + strlen(part));
        writer_put_text(&out, part);
        writer_put_bytes(&out, state, state_size);
        assert(!out.failed);
        return (size_t)(out.at - bytes);
}

bool cluster_incident_decode(const uint8_t *bytes, size_t n, const struct config *config, instant now,
                             struct cluster_incident *ret_incident)
{
        struct reader in;

        reader_init(&in, bytes, n);
        uint8_t version = reader_get_u8(&in), flags = reader_get_u8(&in), severity = reader_get_u8(&in);
        struct cluster_incident i = {.problem.severity = (enum problem_severity)severity,
                                     .failing = flags & FLAG_FAILING,
                                     .announced = flags & FLAG_ANNOUNCED,
                                     .consequence = flags & FLAG_CONSEQUENCE,
                                     .withheld = flags & FLAG_WITHHELD,
                                     .state.flapping = flags & FLAG_FLAPPING};
        i.problem.since_us = incident_wall_to_instant((int64_t)reader_get_u64(&in), now, now.us).us;
        i.wait_until.us = (int64_t)reader_get_u64(&in);
        reader_get_text(&in, i.problem.code, sizeof(i.problem.code));
        reader_get_text(&in, i.problem.group, sizeof(i.problem.group));
        reader_get_text(&in, i.problem.object, sizeof(i.problem.object));
        reader_get_text(&in, i.problem.node, sizeof(i.problem.node));
        reader_get_text(&in, i.summary, sizeof(i.summary));
        reader_get_text(&in, i.kind, sizeof(i.kind));
        reader_get_text(&in, i.text, sizeof(i.text));
        reader_get_text(&in, i.text + strlen(i.text), sizeof(i.text) - strlen(i.text));
        incident_decode(&i.state, config, now, now.us, &in);
        if (in.failed || version != RECORD_VERSION || severity > SEVERITY_SERVICE_DOWN ||
            i.state.transition_count > CLUSTER_INCIDENT_TRANSITIONS_MAX)
                return false;
        *ret_incident = i;
        return true;
}
