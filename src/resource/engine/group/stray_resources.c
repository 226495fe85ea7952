/* Handles stray resources, which run on a node that does not own their group because an operator has started
 * them there.
 *
 * When maintenance ends, every node probes the groups that it does not run, and stops the resources that it
 * finds. The owner of a group must not start a resource until the other nodes have done so. Each node
 * therefore publishes a note, a short string that is replicated to all nodes (struct engine_note_store), for
 * as long as the group might be running on it:
 *
 *     maintenance       maintenance is on, so a probe is due when it ends
 *     probe             the probe has not finished
 *     probe TYPE NAME   the probe has found this resource, which has not stopped yet
 *     stray TYPE NAME   this resource was started manually, and the data of the group is exclusive
 *
 * Each note begins with the incarnation of its writer, a number that changes whenever haven-core starts. After such a
 * restart, the note expires unless the new haven-core publishes it again. */
#include "resource/engine/group/group_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* After stopping a stray resource (one started outside haven) this many times in a row, haven assumes that
 * some program keeps restarting the resource, and leaves it running. */
#define STRAY_STOPS_MAX 3
/* If no resource started outside haven had to be stopped for this long, the count of such stops (see
 * STRAY_STOPS_MAX) is reset. */
#define STRAY_COUNT_RESET_TIME span_s(60)
/* When a resource started outside haven cannot be stopped, it is probed again after this delay. */
#define PROBE_RETRY_DELAY span_s(10)
/* A start can be blocked until another node confirms that it does not run the resource. This wait is reported
 * only after this time, because shorter waits are normal. */
#define WAIT_REPORT_DELAY span_s(5)
/* The time that a restarted haven-core needs at most to detect a manually mounted file system again. */
#define STRAY_MOUNT_DETECTION_TIME span_s(5)
/* How long a node's replicated note that it might be running a group stays valid after the haven-core that
 * wrote it has been replaced. This is longer than STRAY_MOUNT_DETECTION_TIME, so that the new haven-core has
 * time to publish the note again. */
#define OUTDATED_STRAY_NOTE_EXPIRY span_s(10)
#define STRAY_NOTE_NAME_SIZE       (2 * NAME_SIZE + 16)
#define STRAY_NOTE_VALUE_SIZE      160

/* ---- Probing ---- */

/* Returns the group's configuration if the group runs on one node at a time and this node is in its list.
 * Otherwise returns NULL. */
static const struct config_group *find_failover_group_config(const struct resource_group *g)
{
        const struct config *c = g->context->setup.config;
        int i = config_find_group(c, g->name);

        if (i < 0 || c->group[i].everywhere ||
            !memchr(c->group[i].node, g->context->setup.self, c->group[i].node_count))
                return nullptr;
        return &c->group[i];
}

/* Returns true if an active group has the same resource. For example, two groups can list the same script. */
static bool belongs_to_running_group(const struct resource_group *g, const struct resource *r)
{
        for (const struct resource_group *o = g->context->groups; o; o = o->next) {
                if (o->state == GROUP_IDLE || o->state == GROUP_PROBING)
                        continue;
                for (size_t i = 0; i < o->count; i++)
                        if (resource_matches_config(r, &o->resource[i]->config))
                                return true;
        }
        return false;
}

/* Returns true if a node that does not own the group must probe whether `r` is running there. A resource with
 * `warm = yes` or a systemd unit is allowed to run on such a node, unless the group has `exclusive = data`.
 * Some resource types need no probe: either only haven can start them, or haven monitors them on every node
 * all the time. */
static bool needs_standby_probe(const struct resource_group *g, const struct resource *r)
{
        enum resource_type_id kind = r->config.kind;

        if (!g->exclusive_data && (r->config.warm || kind == RESOURCE_SERVICE))
                return false;
        return resource_type_of(&r->config)->probed_on_standby;
}

void group_probe_for_strays(struct resource_group *g)
{
        bool was_stepping = g->stepping, listed = find_failover_group_config(g);

        if (group_in_maintenance(g) && g->state == GROUP_IDLE)
                return;
        group_set_state(g, GROUP_PROBING);
        g->stepping = true; /* Start all probes before acting on the first result. */
        for (size_t i = 0; i < g->count && g->state == GROUP_PROBING; i++) {
                struct resource *r = g->resource[i];
                bool busy = r->state == RESOURCE_PROBING || r->state == RESOURCE_STARTED ||
                            r->state == RESOURCE_STOPPING;
                if (!busy && listed && needs_standby_probe(g, r) && !belongs_to_running_group(g, r))
                        resource_probe(r, true);
        }
        g->stepping = was_stepping;
        group_run_state_machine(g);
}

bool group_step_probing(struct resource_group *g)
{
        bool more;

        if (group_step_stop_queue(g, &more))
                return more;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state == RESOURCE_PROBING)
                        return false;
        for (size_t i = g->count; i-- > 0;)
                if (group_resource_needs_stop(g->resource[i], false))
                        return group_stop_resource(g, g->resource[i]);
        group_set_state(g, GROUP_IDLE);
        if (g->start_after_stop)
                group_start_again(g);
        return true;
}

void group_on_stray_stop_failed(struct resource_group *g)
{
        group_set_state(g, GROUP_IDLE);
        if (g->start_after_stop)
                group_start_again(g);
        else
                loop_timer_set(g->retry_timer, PROBE_RETRY_DELAY);
}

/* Reports a resource that was started on this node outside haven. If the group has `exclusive = data`, the
 * resource must not run twice and is stopped. Otherwise it might be running on purpose, and is left alone. */
void group_on_stray_resource(struct resource_group *g, struct resource *r)
{
        char text[sizeof(g->reason) + 256];
        const char *action = "";
        instant now = instant_now();

        if (g->state == GROUP_PROBING && r->state == RESOURCE_STARTED) {
                text_format(
                        text, sizeof(text),
                        "%s %s was found running on this node, although its group is not assigned to this "
                        "node; stopping it",
                        r->ops->name, r->config.name);
                group_report_info(g, r->config.kind, text);
        }
        if (g->state != GROUP_IDLE)
                return; /* The operation in progress deals with the resource. */
        if (span_between(g->stray_stopped_at, now).us > STRAY_COUNT_RESET_TIME.us)
                g->stray_stop_count = 0;
        /* A stray file system is never unmounted automatically, because an operator might be inspecting or
         * repairing it. */
        bool mounted = r->config.kind == RESOURCE_FILESYSTEM;
        bool stops = g->exclusive_data && !group_in_maintenance(g) && g->stray_stop_count < STRAY_STOPS_MAX &&
                     !mounted;
        if (mounted)
                action = "; unmount it on this node, because writes from two nodes destroy the file system";
        else if (stops)
                action =
                        "; stopping it, because the group has the setting exclusive = data and must run on one node only";
        else if (g->exclusive_data)
                action =
                        group_in_maintenance(g)
                                ? "; not stopping it during maintenance"
                                : "; not stopping it again, because something keeps restarting it; find and disable whatever starts it outside haven";
        text_format(text, sizeof(text), "%s %s: %s, but the group does not run on this node%s", r->ops->name,
                    r->config.name, r->text, action);
        group_report_info(g, r->config.kind, text);
        if (!stops || g->state != GROUP_IDLE)
                return;
        g->stray_stop_count++;
        g->stray_stopped_at = now;
        resource_stop(r);
}

bool resource_group_is_stray_resource(const struct resource_group *g, const struct resource *r)
{
        return r->stray || (g->state == GROUP_IDLE && r->state != RESOURCE_STOPPING &&
                            group_resource_needs_stop(r, false));
}

/* Probes the resources on the node that runs the group. During maintenance, an operator might have stopped or
 * started any of them. */
static void probe_running_group_resources(struct resource_group *g)
{
        bool was_stepping = g->stepping, routine = true;

        g->stepping = true; /* Start all probes before acting on the first result. */
        for (size_t i = 0; i < g->count && (g->state == GROUP_UP || g->state == GROUP_ADOPTING); i++) {
                struct resource *r = g->resource[i];
                bool started = r->state == RESOURCE_STARTED;
                bool unchecked = r->config.kind == RESOURCE_SCRIPT && r->config.status_interval.us == 0;
                if (g->start_scope != ENGINE_START_ALL && !r->config.warm)
                        continue;
                if (r->state == RESOURCE_STARTING || r->state == RESOURCE_STOPPING)
                        continue; /* An independent resource is being retried. */
                routine = routine && (started || config_resource_is_independent(&r->config));
                /* A resource type without `check_now` is monitored continuously. If such a resource is in the
                 * started state, it is therefore known to be running here without a new check. */
                r->ran_here = started && !r->ops->check_now;
                if (!started || unchecked) {
                        group_set_state(g, GROUP_ADOPTING);
                        resource_probe(r, false);
                } else if (r->ops->check_now) {
                        r->ops->check_now(r);
                }
        }
        g->routine_probe = routine && g->state == GROUP_ADOPTING;
        g->stepping = was_stepping;
        group_run_state_machine(g);
}

void resource_group_clear_ran_here_flags(struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                g->resource[i]->ran_here = false;
}

void resource_group_end_maintenance(struct resource_group *g)
{
        if (g->state == GROUP_UP && !group_is_migrating(g))
                probe_running_group_resources(g);
        else if (g->state == GROUP_IDLE)
                group_probe_for_strays(g);
}

/* ---- Notes for other nodes ---- */

static const char *format_stray_note_name(const struct resource_group *g, int node,
                                          char name[static STRAY_NOTE_NAME_SIZE])
{
        text_format(name, STRAY_NOTE_NAME_SIZE, "running/%s/%s", g->name,
                    g->context->setup.config->node[node].name);
        return name;
}

/* Returns the replicated note in which `node` says that it might be running resources of the group, or NULL
 * if there is none. The incarnation number at the start of the note is skipped. Sets `*ret_outdated` if the
 * node's haven-core has restarted since the note was written. */
static const char *read_stray_note(const struct resource_group *g, int node, bool *ret_outdated)
{
        const struct engine_setup *s = &g->context->setup;
        char name[STRAY_NOTE_NAME_SIZE], *rest;
        const char *note = s->notes ? s->notes->get(s->user, format_stray_note_name(g, node, name)) : nullptr;

        *ret_outdated = false;
        if (!note)
                return nullptr;
        *ret_outdated = strtoul(note, &rest, 10) != s->notes->incarnation(s->user, node);
        return rest + strspn(rest, " ");
}

/* Builds the replicated note that warns other nodes that resources of the group might be running here.
 * Returns NULL if no warning is needed. If several resources might be running here, the note names the first
 * of them. */
static const char *format_local_stray_note(const struct resource_group *g,
                                           char value[static STRAY_NOTE_VALUE_SIZE])
{
        if ((g->state != GROUP_IDLE && g->state != GROUP_PROBING) || !find_failover_group_config(g))
                return nullptr;
        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                bool found = group_resource_needs_stop(r, false);
                if (r->state == RESOURCE_PROBING)
                        return "probe";
                if (found || (r->stray && (g->exclusive_data || r->config.kind == RESOURCE_COMPOSE) &&
                              !r->stray_is_harmless)) {
                        text_format(value, STRAY_NOTE_VALUE_SIZE, "%s %s %s", found ? "probe" : "stray",
                                    r->ops->name, r->config.name);
                        return value;
                }
        }
        return g->state == GROUP_PROBING ? "probe" : g->maintenance.group ? "maintenance" : nullptr;
}

void group_publish_stray_note(struct resource_group *g)
{
        const struct engine_setup *s = &g->context->setup;
        char name[STRAY_NOTE_NAME_SIZE], value[STRAY_NOTE_VALUE_SIZE], text[STRAY_NOTE_VALUE_SIZE];
        const char *note = s->notes ? format_local_stray_note(g, value) : nullptr;

        if (note)
                text_format(text, sizeof(text), "%" PRIu32 " %s", s->notes->incarnation(s->user, s->self),
                            note);
        if (s->notes &&
            (note || g->stray_note_published)) /* If this fails, group_refresh_stray_note() tries again. */
                (void)s->notes->put(s->user, format_stray_note_name(g, s->self, name), note ? text : nullptr);
        g->stray_note_published = note != nullptr;
}

static bool is_stray_note_outdated_for(const struct resource_group *g, int node, span time)
{
        instant since = g->outdated_since[node];

        return since.us != 0 && instant_reached(instant_now(), instant_add(since, time));
}

void group_refresh_stray_note(struct resource_group *g)
{
        const struct engine_setup *s = &g->context->setup;
        bool outdated;

        for (int node = 0; node < (int)s->config->node_count; node++) {
                if (!read_stray_note(g, node, &outdated) || !outdated)
                        g->outdated_since[node] = (instant){0};
                else if (g->outdated_since[node].us == 0)
                        g->outdated_since[node] = instant_now();
        }
        const char *note = read_stray_note(g, s->self, &outdated);
        bool mount = note && outdated && text_starts_with(note, "stray filesystem ");
        /* A note that this process has not published was left by this node's previous haven-core. That
         * process did not finish probing for resources started outside haven, so repeat the probe. */
        bool probe = note && !g->stray_note_published && !mount;

        /* A note about a manually mounted file system is treated differently, because a probe would unmount
         * the file system. Leave that note in place until resource/types/filesystem/filesystem.c has had
         * time to detect the mount again. Setting `stray_note_published` makes group_publish_stray_note()
         * replace or delete the old note. */
        if (note && (!mount || is_stray_note_outdated_for(g, s->self, STRAY_MOUNT_DETECTION_TIME)))
                g->stray_note_published = true;
        if (probe && g->state == GROUP_IDLE)
                group_probe_for_strays(g);
        group_publish_stray_note(g);
}

/* Returns the replicated note in which another node says that it might be running resources of the group.
 * Returns NULL if there is no note, the node is offline or the note has expired. */
static const char *read_valid_peer_stray_note(const struct resource_group *g, int node)
{
        const struct engine_setup *s = &g->context->setup;
        bool outdated = false;
        const char *note = node != s->self && s->config->node[node].name[0]
                                   ? read_stray_note(g, node, &outdated)
                                   : nullptr;

        if (!note || s->is_offline(s->user, node) ||
            (outdated && is_stray_note_outdated_for(g, node, OUTDATED_STRAY_NOTE_EXPIRY)))
                return nullptr;
        return note;
}

/* `note` is another node's warning that it might be running resources of the group. Returns the index of the
 * resource that the note names, or 0 if it names none. That resource and all later ones might be running on
 * the other node. */
static size_t first_possibly_stray_resource(const struct resource_group *g, const char *note)
{
        const char *named = strchr(note, ' ');
        char own[STRAY_NOTE_VALUE_SIZE];

        for (size_t i = 0; named && i < g->count; i++) {
                text_format(own, sizeof(own), " %s %s", g->resource[i]->ops->name,
                            g->resource[i]->config.name);
                if (strcmp(named, own) == 0)
                        return i;
        }
        return 0;
}

/* Returns the resource that must not start on this node because another node might be running it according to
 * `note`, or NULL if there is none. If `r` is not NULL, only `r` is considered. There are two exceptions. A
 * resource that was just running on this node (`ran_here`) may start, because restarting it does not add a
 * second instance. The note "maintenance" does not block a start that is already under way during
 * maintenance, so that a switchover that began earlier can finish. */
static struct resource *find_blocked_resource(const struct resource_group *g, const char *note,
                                              const struct resource *r)
{
        if (g->maintenance.group && strcmp(note, "maintenance") == 0 && !g->was_fully_started &&
            g->waiting_since.us == INSTANT_LONG_AGO.us)
                return nullptr;
        for (size_t i = first_possibly_stray_resource(g, note); i < g->count; i++)
                if ((!r || g->resource[i] == r) && !g->resource[i]->ran_here)
                        return g->resource[i];
        return nullptr;
}

bool resource_group_refuses_reload(const struct resource_group *g, char *text, size_t size)
{
        const struct config *c = g->context->setup.config;

        for (int node = 0; g->state == GROUP_UP && find_failover_group_config(g) && node < (int)c->node_count;
             node++) {
                const char *note = read_valid_peer_stray_note(g, node),
                           *named = note ? strchr(note, ' ') : nullptr;
                if (!named)
                        continue;
                text_format(
                        text, size,
                        "cannot change the resources of group %s while %s might still be running on %s. Stop that resource on that node (see 'haven events'), and reload again",
                        g->name, named + 1, c->node[node].name);
                return true;
        }
        return false;
}

static void report_waiting_for_node(struct resource_group *g, struct resource *r, const char *note,
                                    const char *node)
{
        const char *named = strchr(note, ' ');
        char text[sizeof(g->reason)];
        instant now = instant_now();

        if (named)
                text_format(r->text, sizeof(r->text),
                            "waiting until %s has stopped on %s; see 'haven events' on that node", named + 1,
                            node);
        else
                text_format(r->text, sizeof(r->text),
                            "waiting until %s has confirmed that the group is not running there", node);
        if (g->waiting_since.us == INSTANT_LONG_AGO.us) {
                g->waiting_since = now;
                g->wait_reported = false;
        }
        if (g->wait_reported || !instant_reached(now, instant_add(g->waiting_since, WAIT_REPORT_DELAY)))
                return;
        g->wait_reported = true;
        text_format(text, sizeof(text), "%s %s cannot start: %s", r->ops->name, r->config.name, r->text);
        group_send_report(g, ENGINE_RESOURCE_FAILED, text);
}

struct wait group_waits_for_remote_stray(struct resource_group *g, struct resource *r)
{
        const struct config *c = g->context->setup.config;

        for (int node = 0; find_failover_group_config(g) && node < (int)c->node_count; node++) {
                const char *note = read_valid_peer_stray_note(g, node);
                struct resource *blocked = note ? find_blocked_resource(g, note, r) : nullptr;
                if (blocked) {
                        report_waiting_for_node(g, blocked, note, c->node[node].name);
                        return wait_until(INSTANT_NEVER, "%s has confirmed that %s %s is not running there",
                                          c->node[node].name, blocked->ops->name, blocked->config.name);
                }
        }
        g->waiting_since = INSTANT_LONG_AGO;
        return NO_WAIT;
}
