/* Records who has turned maintenance mode on, and why. The cluster state machine replicates only the fact
 * that maintenance is on. The user name and the comment are replicated separately, as a record in the alert
 * state. */
#include "daemon/core/monitoring/watch.h"

#include "api/view_text.h"
#include "base/bytes.h"
#include "base/duration.h"
#include "base/text.h"
#include "cluster/append.h"
#include "daemon/core/group/maintenance.h"

#include <stdio.h>
#include <string.h>

/* Record format: version u8, user text, comment text, expiry time u64 (UTC in microseconds; 0: no time
 * limit). Later releases may append fields. */
#define RECORD_VERSION 1
/* The recorded reason for a maintenance stays valid for this long after its expiry time. The leader ends the
 * maintenance by its own clock, which can differ from the clock of the node that wrote the record. */
#define EXPIRY_TOLERANCE_US 60000000

/* Returns the key under which the reason for a maintenance is stored in the replicated alert state. `type` is
 * "group" or "node". `name` is empty for maintenance of the whole cluster. */
static uint64_t reason_record_key(const char *type, const char *name)
{
        char text[2 * NAME_SIZE];

        text_format(text, sizeof(text), "maintenance/%s/%s", type, name);
        return alert_state_key(ALERT_RECORD_MAINTENANCE_REASON, name[0] ? text : "maintenance");
}

static uint64_t record_key_for_request(const struct request *c)
{
        return c->group[0] ? reason_record_key("group", c->group) : reason_record_key("node", c->node);
}

static void write_maintenance_reason(struct monitoring *w, const struct request *c)
{
        uint8_t bytes[1 + sizeof(c->who) + 1 + sizeof(c->text) + 1 + 8];
        int64_t now = monitoring_now().wall_us;
        struct writer out;

        writer_init(&out, bytes, sizeof(bytes));
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_text(&out, c->who);
        writer_put_text(&out, c->text);
        writer_put_u64(&out, c->duration.us ? (uint64_t)(now + c->duration.us) : 0);
        alert_state_put(w->alert_state, record_key_for_request(c), ALERT_RECORD_MAINTENANCE_REASON, bytes,
                        (size_t)(out.at - bytes), (uint32_t)(now / 1000000));
}

void core_maintenance_record_reason(struct core *core, const struct request *c)
{
        char text[sizeof(c->who) + sizeof(c->text) + sizeof(c->resource) + SPAN_TEXT_SIZE + 80],
                duration[SPAN_TEXT_SIZE];
        struct monitoring *w = core->monitoring;

        if (w && c->on)
                write_maintenance_reason(w, c);
        else if (w)
                alert_state_erase(w->alert_state, record_key_for_request(c),
                                  (uint32_t)(monitoring_now().wall_us / 1000000));
        if (w)
                file_saver_mark_dirty(w->saver);
        snprintf(text, sizeof(text), "maintenance%s%s is %s%s%s, by %s%s%s",
                 c->resource[0] ? " of resource " : "", c->resource, c->on ? "on" : "off",
                 c->duration.us ? " for " : "", c->duration.us ? duration_format(c->duration, duration) : "",
                 c->who[0] ? c->who : "an unknown user", c->text[0] ? ": " : "", c->text);
        core_log_event(core, "order", c->on ? CODE_MAINTENANCE_STARTED : CODE_MAINTENANCE_ENDED,
                       c->group[0] ? c->group : c->node, 0, text);
}

static void append_if_nonempty(char *text, size_t size, const char *before, const char *part,
                               const char *after)
{
        size_t n = strlen(text);

        if (part[0])
                text_format(text + n, size - n, "%s%s%s%s", n ? ", " : "", before, part, after);
}

struct maintenance_reason {
        char who[32], why[64];
        char text[160]; /* `who`, `why` and the remaining time, for display */
};

/* Returns who turned the maintenance on and why, from the record with the key `record`. `left` is the
 * remaining time, or zero. An expired record is ignored, because it can belong to an earlier maintenance: a
 * node with an older release turns maintenance on without writing a new record. */
static struct maintenance_reason read_maintenance_reason(const struct core *core, uint64_t record, span left)
{
        const struct alert_record *r =
                core->monitoring ? alert_state_get(core->monitoring->alert_state, record) : NULL;
        struct maintenance_reason e = {0};
        char remaining[AGE_TEXT_SIZE] = "";
        struct reader in;

        reader_init(&in, r ? r->bytes : NULL, r ? r->size : 0);
        uint8_t version = reader_get_u8(&in);
        reader_get_text(&in, e.who, sizeof(e.who));
        reader_get_text(&in, e.why, sizeof(e.why));
        int64_t until = (int64_t)reader_get_u64(&in);
        if (in.failed || version != RECORD_VERSION ||
            (until && until + EXPIRY_TOLERANCE_US < monitoring_now().wall_us))
                e.who[0] = e.why[0] = '\0';
        if (left.us)
                view_format_age(left.us, remaining);
        append_if_nonempty(e.text, sizeof(e.text), "", e.why, "");
        append_if_nonempty(e.text, sizeof(e.text), "by ", e.who, "");
        append_if_nonempty(e.text, sizeof(e.text), "", remaining, " remaining");
        return e;
}

void core_maintenance_view(const struct core *core, struct view *v)
{
        const struct document *d = cluster_document(core->cluster);

        v->maintenance = d->maintenance;
        if (!d->maintenance)
                return;
        struct maintenance_reason e =
                read_maintenance_reason(core, reason_record_key("", ""), d->maintenance_left);
        text_copy(v->maintenance_who, sizeof(v->maintenance_who), e.who);
        text_copy(v->maintenance_why, sizeof(v->maintenance_why), e.why);
        text_copy(v->maintenance_text, sizeof(v->maintenance_text), e.text);
}

void core_maintenance_append_reason(const struct core *core, const char *type, const char *name, span left,
                                    char *text, size_t size)
{
        struct maintenance_reason e = read_maintenance_reason(core, reason_record_key(type, name), left);

        if (e.text[0])
                append_formatted(text, size, " (%s)", e.text);
}
