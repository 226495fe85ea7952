/* Decides whether this node may become the primary of a mirror (M19 to M22 in docs/mirror-rules.md).
 *
 * The nodes compare their replication positions through notes, which are short strings that are replicated to
 * all nodes (struct engine_notes). A position consists of a timeline (`line`), which a new primary begins,
 * and a `version` within that timeline. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/duration.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

#define TALKS_EVERY span_s(2) /* An up-to-date replica confirms its state at least this often. */
/* How long a former primary waits for the other nodes to report their positions. The wait is limited because
 * nodes that run an earlier release never report one. */
#define REPORTS_IN span_s(5)
#define OR_ACCEPT  "or run 'haven files --accept-loss %s' to continue with this node's files"

static const char *node_name(const struct mirrored *m, int node)
{
        return m->r.world->setup.config->node[node].name;
}

static bool is_offline(const struct mirrored *m, int node)
{
        const struct engine_setup *setup = &m->r.world->setup;

        return setup->is_silent && setup->is_silent(setup->user, node);
}

bool mirror_has_primary(const struct mirrored *m)
{
        return m->owner >= 0 && m->owner != m->r.world->setup.self && !is_offline(m, m->owner);
}

/* --- Reports between the nodes --- */

/* Builds the name of the note in which `node` describes its data: "mirror GROUP PATH NODE". The note's value
 * begins with "empty" (no files), "found" (files that were never replicated) or "copy" (a replicated
 * copy). */
static void note_name(const struct mirrored *m, int node, char name[static MIRROR_NOTE])
{
        text_format(name, 192, "mirror %s %s %s", m->r.group, m->r.config.name, node_name(m, node));
}

static const char *own_note(const struct mirrored *m)
{
        switch (m->said.mark) {
        case MIRROR_EMPTY: return "empty";
        case MIRROR_FOUND: return "found";
        case MIRROR_COPY: return "copy";
        case MIRROR_UNKNOWN:
        case MIRROR_LOST:
        case MIRROR_MARKS: break;
        }
        return NULL;
}

/* Decides whether this node may become the mirror's very first primary, whose files become the initial
 * content. All other nodes must first have reported that they have no replicated copy, because a node that
 * has not reported might have one. If this node's directory is empty and another node has files, that node
 * must go first. */
bool mirror_may_begin(const struct mirrored *m, char *why, size_t size)
{
        const struct engine_setup *setup = &m->r.world->setup;
        int g = config_find_group(setup->config, m->r.group);
        char name[MIRROR_NOTE];

        for (size_t i = 0; g >= 0 && i < setup->config->group[g].node_count; i++) {
                int node = setup->config->group[g].node[i];
                if (node == setup->self)
                        continue;
                note_name(m, node, name);
                const char *has = setup->notes ? setup->notes->get(setup->user, name) : NULL;
                if (has && (strcmp(has, "empty") == 0 ||
                            (strcmp(has, "found") == 0 && m->said.mark == MIRROR_FOUND)))
                        continue;
                text_format(
                        why, size,
                        has ? "waiting for the initial synchronization from %s"
                            : "waiting for %s to report whether it has files; all nodes must be online for the first start of a mirror",
                        setup->config->node[node].name);
                return false;
        }
        return true;
}

/* Publishes the note that describes this node's data. A replica appends its replication position, "LINE
 * VERSION OPENED UNPUBLISHED" (see struct mirror_said), but only while it is not connected to a primary or
 * the primary is missing heartbeats. In normal operation the position changes constantly, and publishing it
 * would be too expensive because every node writes each change of a note to disk. */
static void tell_others(const struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        const struct mirror_said *s = &m->said;
        char name[MIRROR_NOTE], now[96];

        if (!m->heard || !setup->notes)
                return;
        note_name(m, setup->self, name);
        const char *said = setup->notes->get(setup->user, name), *has = own_note(m);
        if (!has && (!said || strncmp(said, "copy ", 5) != 0))
                return;
        if (s->mark == MIRROR_COPY && s->role != MIRROR_LEADS && (m->compares || !s->connected))
                text_format(now, sizeof(now), "copy %llu %llu %llu %d", (unsigned long long)s->line,
                            (unsigned long long)s->version, (unsigned long long)s->opened,
                            s->reboot.unpublished);
        else
                text_copy(now, sizeof(now), has ? has : "copy");
        if (!said || strcmp(said, now) != 0)
                (void)setup->notes->put(setup->user, name, now);
}

struct report {
        int node;
        unsigned long long line, version, opened;
        int unpublished;
};

struct reports {
        size_t count;
        struct report of[MIRROR_NODES];
        int offline,
                /* `offline` is the index of one offline node, and `unreported` that of one online node that
                 * has not reported its position. Each is -1 if there is no such node. */
                unreported;
};

static void read_reports(const struct mirrored *m, struct reports *ret_reports)
{
        const struct engine_setup *setup = &m->r.world->setup;
        int g = config_find_group(setup->config, m->r.group);
        struct reports *all = ret_reports;
        char name[MIRROR_NOTE];

        *all = (struct reports){.offline = -1, .unreported = -1};
        for (size_t i = 0; g >= 0 && i < setup->config->group[g].node_count; i++) {
                struct report r = {.node = setup->config->group[g].node[i]};
                if (r.node == setup->self)
                        continue;
                note_name(m, r.node, name);
                const char *has = setup->notes ? setup->notes->get(setup->user, name) : NULL;
                bool reported = has && (strncmp(has, "copy", 4) != 0 ||
                                        sscanf(has, "copy %llu %llu %llu %d", &r.line, &r.version, &r.opened,
                                               &r.unpublished) == 4);
                if (is_offline(m, r.node))
                        all->offline = r.node;
                else if (reported && all->count < COUNT(all->of))
                        all->of[all->count++] = r;
                else
                        all->unreported = r.node;
        }
}

/* Returns a positive number if the other node is ahead of this one, a negative one if it is behind, and 0
 * otherwise. */
static int compare_position(const struct report *r, const struct mirror_said *s)
{
        if (r->line != s->line)
                return r->line > s->line ? 1 : -1;
        return (r->version > s->version) - (r->version < s->version);
}

/* --- The most advanced replica (M19) --- */

static bool is_further(const struct mirrored *m, int node)
{
        const struct engine_setup *setup = &m->r.world->setup;
        unsigned long long line, version;
        char name[MIRROR_NOTE];

        if (node == setup->self || node == m->owner || setup->is_late(setup->user, node))
                return false;
        note_name(m, node, name);
        const char *has = setup->notes->get(setup->user, name);
        return has && sscanf(has, "copy %llu %llu", &line, &version) == 2 &&
               (line != m->said.line ? line > m->said.line : version > m->said.version);
}

/* Compares the positions of the replicas as soon as the owner misses heartbeats, before the cluster begins a
 * failover. A replica that is behind another one lowers its own preference, so that the other one takes over
 * if it can. */
static void compare(struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        int g = config_find_group(setup->config, m->r.group), further = -1;
        const struct config_group *group = g < 0 ? NULL : &setup->config->group[g];
        bool late = group && group->node_count > 2 && setup->notes && setup->is_late && m->heard &&
                    m->said.mark == MIRROR_COPY && !resource_is_to_lead(&m->r) && m->owner >= 0 &&
                    m->owner != setup->self && setup->is_late(setup->user, m->owner);

        if (late && !m->compares)
                /* Get a fresh position from haven-mirror, because its last report can be a second old. */
                mirror_ask_position(m);
        m->compares = late;
        tell_others(m);
        for (size_t i = 0; late && i < group->node_count && further < 0; i++)
                if (is_further(m, group->node[i]))
                        further = group->node[i];
        if (m->r.lesser == (further >= 0))
                return;
        /* Once this replica has been found to be behind, keep it less preferred until it has been up to date
         * again. Otherwise the group could fail back to this node right after another node has taken over. */
        if (further < 0 && m->lesser_since.us && !resource_is_to_lead(&m->r) &&
            !instant_before(m->lesser_since, m->level))
                return;
        m->lesser_since = further >= 0 ? instant_now() : INSTANT_LONG_AGO;
        if (further >= 0)
                resource_say(&m->r, RESOURCE_EV_LESSER,
                             "has older files than %s, so that node is preferred in a failover",
                             setup->config->node[further].name);
        else
                resource_say(&m->r, RESOURCE_EV_EQUAL, "%s",
                             "is no longer known to have older files than another node");
}

/* Returns the lag of this replica at the time when the owner was last online. */
static span loss_of(const struct mirrored *m)
{
        return m->level.us == INSTANT_LONG_AGO.us ? SPAN_FOREVER
                                                  : span_max(span_between(m->level, m->owner_was), SPAN_ZERO);
}

/* --- Whether the files are recent enough --- */

static bool has_reported(const struct reports *all, int node)
{
        for (size_t i = 0; i < all->count; i++)
                if (all->of[i].node == node)
                        return true;
        return false;
}

/* Returns true if this node, which was the last primary as far as it knows, may become the primary again.
 * Otherwise writes the reason to `why`. Having been the primary is not sufficient (M22): a crash can have
 * lost changes from this node's disk that a replica has already received, or another node can have been the
 * primary since. */
static bool former_primary_is_current(struct mirrored *m, const struct reports *all, char *why, size_t size)
{
        const struct mirror_said *s = &m->said;
        int self = m->r.world->setup.self;

        for (size_t i = 0; i < all->count; i++) {
                const struct report *r = &all->of[i];
                bool later = r->opened > s->opened || r->line > s->opened;
                bool further = r->line == s->opened && compare_position(r, s) > 0 && !s->reboot.unpublished &&
                               mirror_stopped_ahead(m, r->line, r->version) != self;
                if (later || further) {
                        text_format(why, size, "%s has newer files, so the group must start there first",
                                    node_name(m, r->node));
                        return false;
                }
        }
        int missing = all->offline >= 0 ? all->offline : all->unreported;
        if (s->reboot.damaged && missing >= 0) {
                text_format(
                        why, size,
                        "files were lost in a crash, and %s might still have them; start that node, " OR_ACCEPT,
                        node_name(m, missing), m->r.config.name);
                return false;
        }
        if (m->has_led || all->unreported < 0)
                m->asks_since = INSTANT_LONG_AGO;
        else if (m->asks_since.us == INSTANT_LONG_AGO.us)
                m->asks_since = instant_now();
        if (m->asks_since.us == INSTANT_LONG_AGO.us ||
            span_between(m->asks_since, instant_now()).us > REPORTS_IN.us)
                return true;
        text_format(why, size, "waiting for %s to report the state of its files",
                    node_name(m, all->unreported));
        return false;
}

/* Returns true if this replica has the newest files although it was not the last primary. That is the case if
 * the last primary is online again but has an older position than this node, for example after losing changes
 * in a crash, and no other online node has a newer position (M22). */
static bool is_ahead_of_last_primary(const struct mirrored *m, const struct reports *all)
{
        const struct report *last = NULL;

        for (size_t i = 0; i < all->count; i++) {
                if (compare_position(&all->of[i], &m->said) > 0)
                        return false;
                if (!last || all->of[i].opened > last->opened)
                        last = &all->of[i];
        }
        return last && last->opened == m->said.line && !last->unpublished &&
               compare_position(last, &m->said) < 0 && (m->successor < 0 || has_reported(all, m->successor));
}

static void explain_lag(const struct mirrored *m, bool known, char *why, size_t size)
{
        char loss[SPAN_TEXT], most[SPAN_TEXT];
        size_t n;

        /* Put the most important part first, because the status of a waiting group might show only the start
         * of the message. */
        if (!known)
                n = text_format(why, size, "the files on this node might be outdated");
        else
                n = text_format(why, size, "replication lag of %s exceeds the limit (setting loss = %s)",
                                duration_readable(loss_of(m), loss),
                                span_format(m->r.config.mirror.loss, most));
        if (!mirror_has_primary(m))
                n += text_format(why + n, size - n, "; start the other nodes, " OR_ACCEPT, m->r.config.name);
        if (mirror_has_primary(m) && !m->said.connected && m->said.text[0])
                text_format(why + n, size - n, "; %s", m->said.text);
        else if (m->said.lacks[0])
                text_format(why + n, size - n, "; %s", m->said.lacks);
}

bool mirror_is_current(struct mirrored *m, char *why, size_t size)
{
        int self = m->r.world->setup.self;
        struct reports all;

        if (m->said.chosen || m->said.mark != MIRROR_COPY)
                return true;
        int ahead = mirror_stopped_ahead(m, m->said.line, m->said.version);
        if (ahead >= 0 && ahead != self && !(ahead == m->owner && mirror_has_primary(m))) {
                text_format(
                        why, size,
                        "%s stopped before its last changes arrived on this node; run the group on that node, " OR_ACCEPT,
                        node_name(m, ahead), m->r.config.name);
                return false;
        }
        read_reports(m, &all);
        if (m->said.opened >= m->said.line && (m->owner < 0 || m->owner == self) &&
            (m->successor < 0 || has_reported(&all, m->successor)))
                return former_primary_is_current(m, &all, why, size);
        /* The lag is unknown if this node has never been in contact with the latest primary. */
        bool known = m->level.us != INSTANT_LONG_AGO.us && (m->successor < 0 || m->successor_heard);
        /* Even an up-to-date replica confirms its state only every TALKS_EVERY. While the owner is online, do
         * not count that much time as lag. */
        span young = m->owner == self || mirror_has_primary(m) ? TALKS_EVERY : SPAN_ZERO;
        if ((known && span_sub(loss_of(m), young).us <= m->r.config.mirror.loss.us) ||
            is_ahead_of_last_primary(m, &all))
                return true;
        explain_lag(m, known, why, size);
        return false;
}

/* Returns true if this replica may be the target of a switchover although it lags too much for a failover.
 * That is the case if it lacks only changes that the primary has not offered to the replicas yet, because the
 * primary sends those when it stops (M21). Returns false if an earlier switchover failed to deliver those
 * changes, so that the service is not interrupted again in vain. */
static bool suffices_for_switchover(const struct mirrored *m)
{
        int ahead = mirror_stopped_ahead(m, m->said.line, m->said.version);
        bool failed =
                instant_before(m->level, m->attempted) &&
                (m->attempted_epoch.term != m->owner_epoch.term || m->attempted_epoch.n != m->owner_epoch.n);

        return m->planned && mirror_has_primary(m) && !failed && (ahead < 0 || ahead == m->owner) &&
               m->received.us != INSTANT_LONG_AGO.us &&
               span_sub(span_between(m->received, m->owner_was), TALKS_EVERY).us <=
                       m->r.config.mirror.loss.us &&
               instant_before(m->level, instant_sub(m->received, span_ms(1)));
}

/* Works like mirror_may_begin(), but adds haven-mirror's explanation of why the initial synchronization
 * cannot finish. */
static bool may_begin_or_explain(const struct mirrored *m, char *why, size_t size)
{
        if (mirror_may_begin(m, why, size))
                return true;
        size_t n = strlen(why);
        if (m->said.lacks[0])
                text_format(why + n, size - n, "; %s", m->said.lacks);
        return false;
}

/* Returns true if this node is eligible, and otherwise writes the reason to `why`. If it returns true and
 * `why` is not empty, the node is eligible only for a switchover. */
static bool is_fit(struct mirrored *m, char *why, size_t size)
{
        if ((resource_is_to_lead(&m->r) && m->admitted) || (m->r.state == RESOURCE_STOPPING && m->stop.led))
                return true;
        if (!m->heard && m->owner == m->r.world->setup.self)
                /* This node is the owner, but haven-mirror has not reported yet. Stay eligible, because the
                 * mirror is about to be adopted or its start is waiting for that report. */
                return true;
        if (!m->heard) {
                text_copy(why, size,
                          "haven has not scanned the mirrored directory yet; the scan starts automatically");
                return false;
        }
        if (m->said.chosen && m->said.mark != MIRROR_LOST && m->said.mark != MIRROR_UNKNOWN)
                return true;
        if (m->said.mark == MIRROR_EMPTY || m->said.mark == MIRROR_FOUND)
                return may_begin_or_explain(m, why, size);
        if (m->said.mark != MIRROR_COPY || m->said.role == MIRROR_FAILED) {
                text_copy(why, size, m->said.text);
                return false;
        }
        if (m->catch_up.since.us != INSTANT_LONG_AGO.us)
                return true; /* The primary keeps serving until this node has caught up. */
        if (m->catch_up.gave_up.us != INSTANT_LONG_AGO.us) {
                text_format(why, size, "switchover postponed: this node did not catch up with %s in time%s%s",
                            node_name(m, m->owner), m->said.lacks[0] ? "; " : "", m->said.lacks);
                return false;
        }
        return mirror_is_current(m, why, size) || suffices_for_switchover(m);
}

void mirror_judge(struct mirrored *m)
{
        char why[RESOURCE_TEXT / 2] = "";

        if (mirror_has_primary(m)) {
                m->owner_was = instant_now();
                m->successor_heard = true;
        }
        mirror_catch_up_step(m);
        compare(m);
        bool fit = is_fit(m, why, sizeof(why)), was_limited = m->switchover_only;
        m->switchover_only = fit && why[0];
        if (m->switchover_only)
                text_format(m->text, sizeof(m->text), "is not ready for a failover: %s", why);
        if (m->switchover_only && !was_limited)
                resource_say(&m->r, RESOURCE_EV_NOTE, "%s", m->text);
        if (fit) {
                m->lacks[0] = '\0';
                resource_say(&m->r, RESOURCE_EV_FIT, "%s", "is eligible to become the primary");
                return;
        }
        text_copy(m->text, sizeof(m->text), why);
        if (strcmp(m->lacks, why) != 0) {
                text_copy(m->lacks, sizeof(m->lacks), why);
                m->r.unfit = false; /* The reason has changed, so make resource_say() report it again. */
                resource_say(&m->r, RESOURCE_EV_UNFIT, "is not ready: %s", why);
        }
}
