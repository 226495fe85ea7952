/* Ensures that the switchover of a mirror loses no files (M21 in docs/mirror-rules.md).
 *
 * The target catches up while the primary is still serving. The primary then stops and sends its last
 * changes. If the next primary has not received them, the old one publishes its last position, and no node
 * with a lower position takes over. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>

/* If a switchover's stop takes longer than this, the primary forbids the other nodes to take over until
 * further notice. A slow stop might be killed before it has published its last position. */
#define SLOW_STOP span_s(1)
/* The longest time that a switchover waits for the target to catch up. It must be less than the 90 s for
 * which a havend that is shutting down waits for its groups to begin stopping. */
#define LONGEST_WAIT span_s(60)
#define NO_STOP      "none"

/* --- The target --- */

bool mirror_catches_up(struct resource *r, struct engine_epoch epoch)
{
        struct mirrored *m = (struct mirrored *)r;
        struct mirror_catch_up *c = &m->catch_up;

        if ((c->epoch.term != epoch.term || c->epoch.n != epoch.n) && m->planned && mirror_has_primary(m))
                *c = (struct mirror_catch_up){.epoch = epoch, .since = instant_now()};
        return c->since.us != INSTANT_LONG_AGO.us || c->gave_up.us != INSTANT_LONG_AGO.us;
}

void mirror_catch_up_step(struct mirrored *m)
{
        struct mirror_catch_up *c = &m->catch_up;
        instant since = instant_max(c->since, c->gave_up), now = instant_now();
        /* The target has caught up once it has all changes that the primary has offered so far (`received`).
         * It cannot wait to be fully up to date, because the primary can read a file that the service keeps
         * rewriting only after the service has stopped. */
        bool caught_up = instant_before(since, m->received);

        if (since.us == INSTANT_LONG_AGO.us)
                return;
        if (caught_up) {
                m->attempted = since;
                m->attempted_epoch = m->owner_epoch;
        }
        if (caught_up || !m->planned || !mirror_has_primary(m)) {
                c->since = c->gave_up = INSTANT_LONG_AGO;
                resource_say(
                        &m->r, RESOURCE_EV_NOTE, "%s",
                        caught_up
                                ? "has caught up with the primary"
                                : "has stopped catching up for the switchover, because the switchover is no longer pending or the mirror has no primary");
        } else if (c->since.us != INSTANT_LONG_AGO.us &&
                   span_between(c->since, now).us > span_min(m->r.config.start_timeout, LONGEST_WAIT).us) {
                c->since = INSTANT_LONG_AGO;
                c->gave_up = now;
        }
}

/* --- The note with the last position of a stopped primary: "LINE VERSION NODE" --- */

static void note_name(const struct mirrored *m, char name[static MIRROR_NOTE])
{
        text_format(name, MIRROR_NOTE, "mirror-stop %s %s", m->r.group, m->r.config.name);
}

static const char *get_note(const struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        char name[MIRROR_NOTE];

        note_name(m, name);
        return setup->notes ? setup->notes->get(setup->user, name) : NULL;
}

static int put_note(const struct mirrored *m, const char *text)
{
        const struct engine_setup *setup = &m->r.world->setup;
        char name[MIRROR_NOTE];

        note_name(m, name);
        return setup->notes ? setup->notes->put(setup->user, name, text) : 0;
}

static bool is_note_late(const struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        char name[MIRROR_NOTE];
        int node;

        note_name(m, name);
        return setup->notes && setup->notes->is_late(setup->user, name, &node);
}

static int put_position(const struct mirrored *m, uint64_t line, uint64_t version)
{
        const struct engine_setup *setup = &m->r.world->setup;
        char text[64 + NAME_SIZE];

        text_format(text, sizeof(text), "%llu %llu %s", (unsigned long long)line, (unsigned long long)version,
                    setup->config->node[setup->self].name);
        return put_note(m, text);
}

int mirror_stopped_ahead(const struct mirrored *m, uint64_t line, uint64_t version)
{
        const char *text = get_note(m);
        unsigned long long last_line, last_version;
        int at = 0;

        if (!text || sscanf(text, "%llu %llu %n", &last_line, &last_version, &at) != 2 ||
            (line != last_line ? line > last_line : version >= last_version))
                return -1;
        return config_find_node(m->r.world->setup.config, text + at);
}

void mirror_stop_forget(const struct mirrored *m)
{
        const char *text = get_note(m);

        if (text && strcmp(text, NO_STOP) != 0)
                (void)put_note(m, NO_STOP);
}

/* --- The primary --- */

void mirror_stop_begin(struct mirrored *m)
{
        if (m->stop.led)
                return; /* This is a retry of a failed stop; keep its state. */
        bool led = m->admitted && m->said.opened != 0 && m->said.role != MIRROR_FAILED;
        m->stop = (struct mirror_stop){.led = led,
                                       .planned = led && m->planned && m->owner != m->r.world->setup.self,
                                       .since = instant_now()};
        m->admitted = false;
}

/* Publishes the position of this node's last change after it has stopped being the primary, so that no node
 * with an older position takes over. Returns false if the position must be published but that has failed; the
 * caller then tries again later. */
static bool publish_result(struct mirrored *m)
{
        const struct mirror_handover *h = &m->said.handover;
        bool known = m->heard && h->line != 0, gone = m->heard && m->said.role == MIRROR_FAILED;
        bool safe = known && h->heir;

        /* No position needs to be published if all replicas have caught up. If this node has lost its
         * directory, none must be published, because the other nodes could never fetch the missing
         * changes. */
        if (gone || (known && h->all))
                mirror_stop_forget(m);
        else if (m->stop.planned &&
                 put_position(m, known ? h->line : m->said.opened, known ? h->version : MIRROR_UNPUBLISHED) <
                         0 &&
                 !safe)
                return false;
        m->stop.waits = m->stop.planned && (m->stop.barred || !safe);
        m->stop.ended = true;
        if (!safe && !gone && m->want.others[0])
                resource_say(
                        &m->r, RESOURCE_EV_NOTE, "stopped before its last changes were replicated; %s",
                        m->stop.planned
                                ? "keep this node online until the group has started here again, because haven will not start the group on a node that is missing these changes"
                                : "if another node takes over, this node will move the unreplicated files to its "
                                  "quarantine directory (see 'haven files')");
        return true;
}

void mirror_stop_step(struct mirrored *m, bool ended)
{
        struct mirror_stop *s = &m->stop;

        if (m->r.state != RESOURCE_STOPPING)
                return;
        if (!ended && !s->ended) {
                if (s->planned && !s->barred && span_between(s->since, instant_now()).us > SLOW_STOP.us)
                        s->barred = put_position(m, m->said.opened, MIRROR_UNPUBLISHED) == 0;
                return;
        }
        if ((s->led && !s->ended && !publish_result(m)) || (s->waits && is_note_late(m)))
                return;
        *s = (struct mirror_stop){0};
        resource_say(&m->r, RESOURCE_EV_STOPPED, "%s", m->heard ? m->said.text : "");
}
