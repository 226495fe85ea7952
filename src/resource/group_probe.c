/* Resources that run on a node that does not have their group, because an administrator has started them there.
 *
 * When maintenance ends, every node probes the groups that it does not run and stops what it finds. The node that runs a
 * group must not start a resource before that. A node therefore publishes a note (struct engine_notes) as long as the
 * group may be running on it:
 *
 *     probe             maintenance is on, or the probe after it has not finished
 *     probe TYPE NAME   the probe has found this resource, which has not stopped yet
 *     stray TYPE NAME   this resource was started manually, and the data of the group is exclusive
 *
 * A node of an earlier release publishes nothing, so nobody waits for it. */
#include "resource/group_inside.h"

#include "base/text.h"

#include <string.h>

#define STRAYS_MAX   3          /* started again so often after a stop, it is no person who does it */
#define STRAYS_FAR   span_s(60) /* apart from each other, they have nothing to do with each other */
#define PROBE_AGAIN  span_s(10) /* after a failed stop */
#define REPORT_AFTER span_s(5)  /* a shorter wait for another node is normal */
#define NOTE_NAME    (2 * NAME_SIZE + 16)
#define NOTE_VALUE   160

/* ---- probing ---- */

/* The group's configuration if the group is exclusive and this node is in its list, or NULL. */
static const struct config_group *own_config(const struct group_run *g)
{
        const struct config *c = g->world->setup.config;
        int i = config_find_group(c, g->name);

        if (i < 0 || c->group[i].everywhere ||
            !memchr(c->group[i].node, g->world->setup.self, c->group[i].node_count))
                return NULL;
        return &c->group[i];
}

/* Two groups may list the same script. */
static bool belongs_to_running_group(const struct group_run *g, const struct resource *r)
{
        for (const struct group_run *o = g->world->groups; o; o = o->next) {
                if (o->state == GROUP_IDLE || o->state == GROUP_PROBING)
                        continue;
                for (size_t i = 0; i < o->count; i++)
                        if (resource_is(r, &o->resource[i]->config))
                                return true;
        }
        return false;
}

/* The other types are started only by haven, or are supervised on every node all the time. A warm resource and a systemd
 * unit may run on a standby node unless the data of the group is exclusive. */
static bool is_probed(const struct group_run *g, const struct resource *r)
{
        enum resource_kind kind = r->config.kind;

        if (!g->data && (r->config.warm || kind == RESOURCE_SERVICE))
                return false;
        return kind == RESOURCE_ADDRESS || kind == RESOURCE_SERVICE || kind == RESOURCE_SCRIPT ||
               kind == RESOURCE_OCF || kind == RESOURCE_FILESYSTEM || kind == RESOURCE_NFS;
}

void group_probe(struct group_run *g)
{
        bool was_stepping = g->stepping, listed = own_config(g);

        if (g->world->maintenance && g->state == GROUP_IDLE)
                return;
        group_set_state(g, GROUP_PROBING);
        g->stepping = true; /* all are asked before the first answer counts */
        for (size_t i = 0; i < g->count && g->state == GROUP_PROBING; i++) {
                struct resource *r = g->resource[i];
                bool busy = r->state == RESOURCE_LOOKING || r->state == RESOURCE_STARTED ||
                            r->state == RESOURCE_STOPPING;
                if (!busy && listed && is_probed(g, r) && !belongs_to_running_group(g, r))
                        resource_look(r, true);
        }
        g->stepping = was_stepping;
        group_step(g);
}

bool group_step_probing(struct group_run *g)
{
        bool more;

        if (group_leaving_step(g, &more))
                return more;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state == RESOURCE_LOOKING)
                        return false;
        for (size_t i = g->count; i-- > 0;)
                if (group_must_stop(g->resource[i], false))
                        return group_stop_one(g, g->resource[i]);
        group_set_state(g, GROUP_IDLE);
        if (g->again)
                group_start_again(g);
        return true;
}

void group_on_stray_stuck(struct group_run *g)
{
        group_set_state(g, GROUP_IDLE);
        if (g->again)
                group_start_again(g);
        else
                loop_timer_set(g->pause, PROBE_AGAIN);
}

/* What is exclusive in its data must not run twice: it is stopped again. What is not may be wanted, and is left alone. */
void group_on_stray(struct group_run *g, struct resource *r)
{
        char text[sizeof(g->why) + 256];
        const char *action = "";
        instant now = instant_now();

        if (g->state == GROUP_PROBING && r->state == RESOURCE_STARTED) {
                text_format(text, sizeof(text),
                            "%s %s was found running on this node, which does not run the group; stopping it",
                            r->kind->name, r->config.name);
                group_report_note(g, r->config.kind, text);
        }
        if (g->state != GROUP_IDLE)
                return; /* what is under way decides */
        if (span_between(g->stray_at, now).us > STRAYS_FAR.us)
                g->strays = 0;
        bool mounted = r->config.kind == RESOURCE_FILESYSTEM; /* by a person, to look at it or to mend it */
        bool stops = g->data && !g->world->maintenance && g->strays < STRAYS_MAX && !mounted;
        if (mounted)
                action = "; unmount it here, because writes from two nodes destroy the file system";
        else if (stops)
                action = "; stopping it, because the group has exclusive = data";
        else if (g->data)
                action = g->world->maintenance
                                 ? "; not stopping it during maintenance"
                                 : "; not stopping it again, because something keeps restarting it";
        text_format(text, sizeof(text), "%s %s: %s, but the group does not run on this node%s", r->kind->name,
                    r->config.name, r->text, action);
        group_report_note(g, r->config.kind, text);
        if (!stops || g->state != GROUP_IDLE)
                return;
        g->strays++;
        g->stray_at = now;
        resource_stop(r);
}

bool group_run_is_stray(const struct group_run *g, const struct resource *r)
{
        return r->stray ||
               (g->state == GROUP_IDLE && r->state != RESOURCE_STOPPING && group_must_stop(r, false));
}

/* On the node that runs the group: an administrator may have stopped or started any resource. */
static void probe_own(struct group_run *g)
{
        bool was_stepping = g->stepping, routine = true;

        g->stepping = true; /* all are asked before the first answer counts */
        for (size_t i = 0; i < g->count && (g->state == GROUP_UP || g->state == GROUP_LOOKING); i++) {
                struct resource *r = g->resource[i];
                bool started = r->state == RESOURCE_STARTED;
                bool unchecked = r->config.kind == RESOURCE_SCRIPT && r->config.status_interval.us == 0;
                if (g->part != ENGINE_ALL && !r->config.warm)
                        continue;
                routine = routine && started;
                if (!started || unchecked) {
                        group_set_state(g, GROUP_LOOKING);
                        resource_look(r, false);
                } else if (r->kind->check_now) {
                        r->kind->check_now(r);
                }
        }
        g->routine = routine && g->state == GROUP_LOOKING;
        g->stepping = was_stepping;
        group_step(g);
}

void group_run_resume(struct group_run *g)
{
        if (g->deferred) { /* applied from a timer, because the caller may be a resource that the reload frees */
                g->deferred = false;
                g->later = true;
                loop_timer_set_next(g->turn);
        }
        if (g->state == GROUP_UP)
                probe_own(g);
        else if (g->state == GROUP_IDLE)
                group_probe(g);
}

/* ---- what other nodes know ---- */

static const char *note_name(const struct group_run *g, int node, char name[static NOTE_NAME])
{
        text_format(name, NOTE_NAME, "running/%s/%s", g->name, g->world->setup.config->node[node].name);
        return name;
}

static const char *note_of(const struct group_run *g, int node)
{
        const struct engine_setup *s = &g->world->setup;
        char name[NOTE_NAME];

        return s->notes ? s->notes->get(s->user, note_name(g, node, name)) : NULL;
}

/* What this node has to publish, or NULL. */
static const char *own_note(const struct group_run *g, char value[static NOTE_VALUE])
{
        if ((g->state != GROUP_IDLE && g->state != GROUP_PROBING) || !own_config(g))
                return NULL;
        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                bool found = r->state != RESOURCE_LOOKING && group_must_stop(r, false);
                if (found || (r->stray && g->data && !r->stray_is_harmless)) {
                        text_format(value, NOTE_VALUE, "%s %s %s", found ? "probe" : "stray", r->kind->name,
                                    r->config.name);
                        return value;
                }
        }
        return g->state == GROUP_PROBING || g->world->maintenance ? "probe" : NULL;
}

void group_publish_note(struct group_run *g)
{
        const struct engine_setup *s = &g->world->setup;
        char name[NOTE_NAME], value[NOTE_VALUE];
        const char *note = s->notes ? own_note(g, value) : NULL;

        if (note || g->noted) /* a failure is repeated by group_run_refresh_note() */
                (void)s->notes->put(s->user, note_name(g, s->self, name), note);
        g->noted = note != NULL;
}

void group_run_refresh_note(struct group_run *g)
{
        const char *note = note_of(g, g->world->setup.self);
        bool inherited = note && !g->noted; /* from an earlier haven-core */

        g->noted = g->noted || note;
        if (inherited && strncmp(note, "probe", 5) == 0 && g->state == GROUP_IDLE)
                group_probe(g);
        group_publish_note(g);
}

/* Describes the first online node on which the group may be running. Returns false if there is none. */
static bool describe_other_node(const struct group_run *g, char *text, size_t size)
{
        const struct engine_setup *s = &g->world->setup;

        for (int node = 0; node < (int)s->config->node_count; node++) {
                const char *name = s->config->node[node].name;
                const char *note = node != s->self && name[0] ? note_of(g, node) : NULL;
                if (!note || s->is_silent(s->user, node))
                        continue;
                const char *resource = strchr(note, ' ');
                if (resource)
                        text_format(text, size,
                                    "waiting until %s has stopped on %s; see 'haven events' there",
                                    resource + 1, name);
                else
                        text_format(text, size,
                                    "waiting until %s has confirmed that the group is not running there",
                                    name);
                return true;
        }
        return false;
}

/* During maintenance only a switchover that began earlier starts resources, and no probe is due. */
bool group_waits_for_other_node(struct group_run *g, struct resource *r)
{
        char text[sizeof(g->why)];
        instant now = instant_now();

        if (g->world->maintenance || !own_config(g) || !describe_other_node(g, text, sizeof(r->text))) {
                g->waiting_since = INSTANT_LONG_AGO;
                return false;
        }
        text_copy(r->text, sizeof(r->text), text);
        if (g->waiting_since.us == INSTANT_LONG_AGO.us) {
                g->waiting_since = now;
                g->wait_reported = false;
        }
        if (!g->wait_reported && instant_reached(now, instant_add(g->waiting_since, REPORT_AFTER))) {
                g->wait_reported = true;
                text_format(text, sizeof(text), "%s %s cannot start: %s", r->kind->name, r->config.name,
                            r->text);
                group_report(g, ENGINE_BROKEN, text);
        }
        return true;
}
