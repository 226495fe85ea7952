/* The steps of a group's state machine: starting and stopping its resources in order, and recovering from
 * failures. This code runs in haven-core's event loop. */
#include "resource/engine/group/group_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/engine/nonlocal_bind.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BACKOFF    span_s(1) /* The delay before each restart in place except the first. */
#define POLL       span_ms(50)
#define LEASE_ENDS span_ms(50)

static const char *const state_name[] = {"idle",        "probing",  "looking", "starting", "up",
                                         "mending",     "paused",   "undoing", "stopping", "broken",
                                         "stop failed", "freezing", "frozen"};

void group_set_state(struct group_run *g, enum group_state state)
{
        if (g->state != state)
                log_debug("group %s: %s -> %s", g->name, state_name[g->state], state_name[state]);
        g->state = state;
        if (state == GROUP_STOPPING || state == GROUP_UNDOING || state == GROUP_MENDING)
                group_thaw(g);
        if (state == GROUP_IDLE || state == GROUP_STARTING)
                g->stop_has_failed = g->early = false;
        if (state != GROUP_PAUSED)
                loop_timer_clear(g->pause);
        if (state != GROUP_STARTING)
                g->intact = false;
        if (group_is_rising(g))
                return;
        if (state != GROUP_UP)
                group_run_forget_probes(g);
        g->abandoned = g->routine = g->postponed = g->recovering = false;
        g->waiting_since = INSTANT_LONG_AGO;
        group_end_reloading(g);
}

void group_report(struct group_run *g, enum engine_report_kind kind, const char *text)
{
        g->on_report(g->user, g, kind, RESOURCE_NONE, text);
}

void group_report_note(struct group_run *g, enum resource_kind resource, const char *text)
{
        g->on_report(g->user, g, ENGINE_NOTE, resource, text);
}

/* ---- Queries about the resource list ---- */

bool group_is_rising(const struct group_run *g)
{
        return g->state == GROUP_LOOKING || g->state == GROUP_STARTING || g->state == GROUP_MENDING ||
               g->state == GROUP_PAUSED;
}

static bool wanted(const struct group_run *g, const struct resource *r)
{
        return g->part == ENGINE_ALL || r->config.warm;
}

bool group_must_stop(const struct resource *r, bool unknown)
{
        switch (r->state) {
        case RESOURCE_STOPPED: return false;
        case RESOURCE_UNKNOWN: return unknown || r->unclear;
        case RESOURCE_LOOKING:
        case RESOURCE_STARTING:
        case RESOURCE_STARTED:
        case RESOURCE_STOPPING:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: return true;
        }
        return true;
}

static size_t index_of(const struct group_run *g, const struct resource *r)
{
        size_t i = 0;

        while (i < g->count && g->resource[i] != r)
                i++;
        return i;
}

static bool is_unfit(const struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->unfit)
                        return true;
        return false;
}

static bool is_lesser(const struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->lesser)
                        return true;
        return false;
}

/* ---- Steps ---- */

/* Each step function returns true if it has made progress, so that another step should follow immediately. */

/* Returns true if the start or stop of `r` must wait for a later loop iteration, and schedules that step.
 * This happens if `r` is an address and src/net/address has used up its time slice for this iteration. Without
 * the limit, moving many groups at once could block the event loop for longer than the node's lease. */
static bool waits_for_others(struct group_run *g, const struct resource *r)
{
        if (r->kind != &kind_address || !takeover_rests(g->world->setup.takeover))
                return false;
        loop_timer_set_next(g->turn);
        return true;
}

void group_poll(struct group_run *g)
{
        loop_timer_set(g->turn, POLL);
}

void group_on_turn(void *user)
{
        group_freeze_turn(user);
        group_reload_done(user);
        group_step(user);
}

bool group_stop_one(struct group_run *g, struct resource *r)
{
        if (r->state == RESOURCE_STOPPING || waits_for_others(g, r))
                return false;
        bool more;
        if (group_host_step(g, r, &more))
                return more;
        resource_stop(r);
        return true;
}

/* Returns true if `r` is an address that must be stopped after the other resources, because the group has a
 * database. While the database shuts down, its clients then get an immediate error instead of waiting for a
 * reply. If the node's lease is about to expire, the address is not held back. */
static bool stays_longest(const struct group_run *g, const struct resource *r)
{
        return r->kind == &kind_address && g->resource[0]->kind->copies &&
               !instant_reached(instant_add(instant_now(), LEASE_ENDS), g->world->lease_end);
}

/* Returns the next resource to stop among those from index `from` on, or NULL if none is left. With
 * `exclusive`, warm resources are skipped. With `unknown`, resources that have not been probed yet are
 * included. */
static struct resource *last_to_stop(const struct group_run *g, size_t from, bool unknown, bool exclusive)
{
        struct resource *late = NULL;

        for (size_t i = g->count; i > from; i--) {
                struct resource *r = g->resource[i - 1];
                if (!group_must_stop(r, unknown) || (exclusive && group_stops_after_release(g, r)))
                        continue;
                if (!stays_longest(g, r))
                        return r;
                late = late ? late : r;
        }
        return late;
}

static void become_up(struct group_run *g)
{
        enum engine_report_kind owed = g->owed;

        group_set_state(g, GROUP_UP);
        g->whole = g->part == ENGINE_ALL;
        g->owed = ENGINE_RESTARTED;
        /* This node holds the addresses now, so a later restart needs no duplicate address probe. */
        g->probe = false;
        group_report(g, owed, owed == ENGINE_RESTARTED ? g->why : "");
}

/* Returns true if a probe has found `r` not running, and the resources after `r` must therefore be restarted
 * with it, as after any other failure. Addresses, real servers and directors are simply started again. So is
 * a script without health checks, because its status is not reliable enough to justify stopping other
 * resources. */
static bool is_missed(const struct resource *r)
{
        enum resource_kind kind = r->config.kind;

        return (r->state == RESOURCE_STOPPED || r->state == RESOURCE_FAILED) &&
               !resource_type_of(&r->config)->restarts_alone &&
               (kind != RESOURCE_SCRIPT || r->config.status_interval.us > 0);
}

static bool step_looking(struct group_run *g)
{
        bool all = true, reloads = g->leaving_count > 0 || g->reloading;

        g->mend_from = g->count;
        for (size_t i = g->count; i-- > 0;) {
                const struct resource *r = g->resource[i];
                if (r->state == RESOURCE_LOOKING)
                        return false;
                all = all && (r->state == RESOURCE_STARTED || !wanted(g, r));
                if (wanted(g, r) && is_missed(r))
                        g->mend_from = i;
        }
        if (all && g->routine && !reloads && g->owed == ENGINE_RESTARTED) {
                group_set_state(g, GROUP_UP);
                return true;
        }
        if (!all && group_defers_recovery(g, g->mend_from) && !reloads) {
                become_up(g);
                group_report(g, ENGINE_BROKEN,
                             "some resources are not running; haven does not start them during maintenance");
                return true;
        }
        if (!reloads)
                text_copy(g->why, sizeof(g->why),
                          all ? "recovered manually during maintenance" : "some resources were not running");
        g->recovering = !all && !reloads;
        if (g->recovering)
                group_report(g, ENGINE_BROKEN, "some resources are not running; starting them");
        if (g->state == GROUP_LOOKING)
                group_set_state(g, g->mend_from < g->count ? GROUP_MENDING : GROUP_STARTING);
        return true;
}

static void give_up(struct group_run *g);

/* Does the next step of a pending reload, which takes precedence over starting resources. Returns false if
 * there is nothing to do, so that the caller continues with its own step. Otherwise returns true, and sets
 * `*ret_more` to whether another step should follow immediately. */
static bool reload_step(struct group_run *g, bool *ret_more)
{
        if (!group_waits_for_dependents(g)) {
                g->intact = false;
                return group_leaving_step(g, ret_more);
        }
        *ret_more = g->postponed && g->abandoned;
        if (*ret_more)
                give_up(g);
        else
                group_poll(g);
        return true;
}

/* Abandons a recovery that would now have to restart a resource that is in maintenance. This can happen when
 * a second failure extends the recovery to more resources. A start or stop in progress is allowed to finish
 * first. Returns false if the recovery can continue. Otherwise returns true and sets `*ret_more` to false,
 * and the caller must end its step. */
static bool suspend_recovery(struct group_run *g, size_t from, bool *ret_more)
{
        if (!g->recovering || g->reloading || group_in_maintenance(g) || !group_defers_recovery(g, from))
                return false;
        *ret_more = false;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state == RESOURCE_STARTING || g->resource[i]->state == RESOURCE_STOPPING)
                        return true;
        char said[sizeof(g->why) + 64];
        text_format(said, sizeof(said), "%s; not recovering it during maintenance", g->why);
        g->mend_from = g->count;
        g->recovering = false;
        group_set_state(g, GROUP_UP);
        group_report(g, ENGINE_BROKEN, said);
        return true;
}

static bool step_starting(struct group_run *g)
{
        bool more;

        if (reload_step(g, &more) || (g->whole && suspend_recovery(g, g->count, &more)))
                return more;
        if (g->abandoned) {
                give_up(g);
                return true;
        }
        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                if (!wanted(g, r) || (r->state == RESOURCE_STARTED && r->freezer == RESOURCE_THAWED))
                        continue;
                if (r->state == RESOURCE_STARTING || waits_for_others(g, r))
                        return false;
                if (group_waits_for_prerequisite(g) || group_waits_for_other_node(g, r)) {
                        group_poll(g);
                        return false;
                }
                if (g->start_forbidden) {
                        group_set_state(g, GROUP_BROKEN);
                        group_report(g, ENGINE_MIGRATION_LOST,
                                     "the resource is no longer running on this node");
                        return true;
                }
                resource_start(r, g->epoch, g->probe);
                return true;
        }
        if (g->part == ENGINE_WARM && group_waits_for_other_node(g, NULL)) {
                group_poll(g); /* The old owner keeps serving until this node reports that it is ready. */
                return false;
        }
        if (g->part == ENGINE_WARM && group_catches_up(g))
                return false;
        become_up(g);
        return true;
}

void group_on_pause(void *user)
{
        struct group_run *g = user;

        if (g->state == GROUP_IDLE) {
                group_probe(g);
                return;
        }
        group_set_state(g, GROUP_STARTING);
        group_step(g);
}

/* Returns the next resource to stop for a recovery, or NULL. A started address stays up, because removing it
 * would not help, and other hosts would have to learn it again. */
static struct resource *last_to_mend(const struct group_run *g)
{
        for (size_t i = g->count; i > g->mend_from; i--) {
                struct resource *r = g->resource[i - 1];
                bool stays = r->kind == &kind_address && r->state == RESOURCE_STARTED;
                if (group_must_stop(r, false) && !stays)
                        return r;
        }
        return NULL;
}

static bool step_mending(struct group_run *g)
{
        struct resource *r;
        bool more;

        if (reload_step(g, &more) || (g->whole && suspend_recovery(g, g->mend_from, &more)))
                return more;
        r = last_to_mend(g);
        if (r)
                return group_stop_one(g, r);
        g->mend_from = g->count;
        if (g->restart_count <= 1) {
                group_set_state(g, GROUP_STARTING);
                return true;
        }
        group_set_state(g, GROUP_PAUSED);
        loop_timer_set(g->pause, BACKOFF);
        return false;
}

void group_start_again(struct group_run *g)
{
        g->again = false;
        group_set_state(g, GROUP_STARTING);
}

static bool step_undoing(struct group_run *g)
{
        struct resource *r;
        bool more;

        if (group_leaving_step(g, &more))
                return more;
        r = last_to_stop(g, 0, false, false);
        if (r)
                return group_stop_one(g, r);
        group_set_state(g, GROUP_IDLE);
        group_report(g, g->foreign ? ENGINE_REFUSED : ENGINE_START_FAILED, g->why);
        if (g->state == GROUP_IDLE && g->again)
                group_start_again(g);
        return true;
}

static bool step_stopping(struct group_run *g)
{
        struct resource *r;
        bool more;

        if (group_migration_delays_stop(g))
                return false;
        if (group_leaving_step(g, &more))
                return more;
        r = last_to_stop(g, 0, true, true);
        if (r)
                return group_stop_one(g, r);
        if (!g->released) {
                g->released = true;
                group_report(g, ENGINE_RELEASED, "");
                return true;
        }
        r = last_to_stop(g, 0, true, false);
        if (r)
                return group_stop_one(g, r);
        group_set_state(g, GROUP_IDLE);
        group_report(g, ENGINE_STOPPED, "");
        if (g->state == GROUP_IDLE && g->again)
                group_start_again(g);
        return true;
}

static bool step_once(struct group_run *g)
{
        switch (g->state) {
        case GROUP_PROBING: return group_step_probing(g);
        case GROUP_LOOKING: return step_looking(g);
        case GROUP_STARTING: return step_starting(g);
        case GROUP_MENDING: return step_mending(g);
        case GROUP_UNDOING: return step_undoing(g);
        case GROUP_STOPPING: return step_stopping(g);
        case GROUP_FREEZING: return group_step_freezing(g);
        case GROUP_FROZEN:
        case GROUP_IDLE:
        case GROUP_UP:
        case GROUP_PAUSED:
        case GROUP_BROKEN:
        case GROUP_STOP_FAILED: return false; /* These states wait for an external event. */
        }
        return false;
}

/* Runs steps until the group has to wait. Resource events and report callbacks can call this function
 * recursively. A nested call only sets `step_again`, and the outermost call does the work. */
void group_step(struct group_run *g)
{
        g->step_again = true;
        if (g->stepping)
                return;
        g->stepping = true;
        while (g->step_again) {
                g->step_again = false;
                nonlocal_bind_update(g, false);
                if (step_once(g))
                        g->step_again = true;
        }
        g->stepping = false;
        nonlocal_bind_update(g, false);
        group_publish_note(g);
}

/* ---- Failures ---- */

/* Uses up one restart of the `restart` limit. Returns false if none is left. */
static bool restart_allowed(struct group_run *g)
{
        instant now = instant_now();
        size_t old = 0;

        while (old < g->restart_count &&
               instant_reached(now, instant_add(g->restarts[old], g->restart_window)))
                old++;
        g->restart_count -= old;
        if (old > 0)
                memmove(g->restarts, g->restarts + old, g->restart_count * sizeof(*g->restarts));
        if (g->restart_count >= (size_t)g->restart_max)
                return false;
        g->restarts[g->restart_count++] = now;
        return true;
}

static void give_up(struct group_run *g)
{
        if (!g->whole) {
                group_set_state(g, GROUP_UNDOING);
                return;
        }
        group_set_state(g, GROUP_BROKEN);
        group_report(g, ENGINE_FAILED, g->why);
}

/* Restarts the resources from index `from` on, or gives up if the failure is `hopeless` or no restart is
 * left. The reason must be in g->why. */
static void mend(struct group_run *g, size_t from, bool hopeless)
{
        char text[sizeof(g->why) + 96], window[SPAN_TEXT];

        if (g->ignores_failures && g->state == GROUP_UP) {
                text_format(text, sizeof(text), "%s; not recovering it (setting 'on-failure = ignore')",
                            g->why);
                group_report(g, ENGINE_BROKEN, text);
                return;
        }
        if (hopeless || !restart_allowed(g)) {
                give_up(g);
                return;
        }
        g->mend_from = g->state == GROUP_UP || from < g->mend_from ? from : g->mend_from;
        group_set_state(g, GROUP_MENDING);
        g->recovering = true;
        text_format(text, sizeof(text), "%s; restarting on this node (restart %zu of %d allowed in %s)",
                    g->why, g->restart_count, g->restart_max, span_format(g->restart_window, window));
        group_report(g, ENGINE_BROKEN, text);
}

static void on_broken(struct group_run *g, struct resource *r, bool hopeless)
{
        size_t i = index_of(g, r);

        g->intact = false;
        for (size_t k = 0; k < g->leaving_count; k++)
                if (g->leaving[k].resource == r)
                        return; /* A reload is about to stop this resource anyway. */
        if (g->state == GROUP_UP && group_defers_recovery(g, i)) {
                char said[sizeof(g->why) + 64];
                text_format(said, sizeof(said), "%s; not recovering it during maintenance", g->why);
                group_report(g, ENGINE_BROKEN, said);
                return;
        }
        switch (g->state) {
        case GROUP_STARTING:
        case GROUP_UP: mend(g, i, hopeless); break;
        case GROUP_FREEZING:
        case GROUP_FROZEN: group_freeze_failed(g, g->why); break;
        case GROUP_MENDING:
        case GROUP_PAUSED: /* A further failure becomes part of the same recovery. */
                if (i < g->mend_from)
                        g->mend_from = i;
                group_set_state(g, GROUP_MENDING);
                break;
        /* No recovery is needed here: when the probes have finished, the resource is started together with
         * any others that are not running. */
        case GROUP_LOOKING:
        case GROUP_UNDOING:
        case GROUP_STOPPING:
        case GROUP_BROKEN:
        case GROUP_STOP_FAILED: /* The group is stopping, or waiting to be stopped. */
        case GROUP_PROBING:
        case GROUP_IDLE: break; /* Stopped or unknown resources cannot fail. */
        }
}

/* Handles a database that has stopped being the primary, or has failed to become it. A restart in place is
 * impossible, because its epoch has ended (K5). */
static void on_ended(struct group_run *g)
{
        char said[sizeof(g->why) + 64];

        switch (g->state) {
        case GROUP_UP:
                if (group_in_maintenance(g)) {
                        text_format(said, sizeof(said), "%s; not recovering it during maintenance", g->why);
                        group_report(g, ENGINE_BROKEN, said);
                        return;
                }
                __attribute__((fallthrough));
        case GROUP_LOOKING:
        case GROUP_STARTING:
        case GROUP_MENDING:
        case GROUP_FREEZING:
        case GROUP_FROZEN:
        case GROUP_PAUSED:
                g->ended = true;
                group_set_state(g, GROUP_BROKEN);
                group_report(g, ENGINE_ENDED, g->why);
                break;
        case GROUP_UNDOING:
        case GROUP_STOPPING:
        case GROUP_BROKEN:
        case GROUP_STOP_FAILED: /* The group is stopping, or waiting to be stopped. */
        case GROUP_PROBING:
        case GROUP_IDLE: break;
        }
}

static void on_stop_failed(struct group_run *g, const struct resource *r, const char *text)
{
        char said[sizeof(g->why) * 2 + 128];
        bool undoing = g->state == GROUP_UNDOING || g->state == GROUP_MENDING;

        if (group_host_takes_over_stop(g, r))
                return;
        text_format(said, sizeof(said), "%s %s cannot be stopped: %s%s%s%s", r->kind->name, r->config.name,
                    text, undoing ? " (reason for the stop: " : "", undoing ? g->why : "",
                    undoing ? ")" : "");
        if (g->state == GROUP_IDLE ||
            /* The group is not assigned to this node, so the resource is a stray one that was started outside
             * haven. */
            g->state == GROUP_PROBING) {
                group_on_stray_stuck(g);
                group_report_note(g, r->config.kind, said);
                return;
        }
        g->stuck = g->leaving_count > 0;
        g->stop_has_failed = true;
        group_set_state(g, GROUP_STOP_FAILED);
        group_report(g, ENGINE_STOP_FAILED, said);
}

/* Returns true if the text continues a sentence whose subject is the resource. */
static bool starts_with_verb(const char *text)
{
        static const char *const verbs[] = {"applied ",       "becomes ",      "can ", "cannot be ",
                                            "cannot become ", "cannot start ", "did ", "exited",
                                            "failed ",        "has ",          "is ",  "no longer ",
                                            "stopped ",       "verified ",     "was ", "would "};

        for (size_t i = 0; i < COUNT(verbs); i++)
                if (strncmp(text, verbs[i], strlen(verbs[i])) == 0)
                        return true;
        return false;
}

/* Returns the separator between the name of the resource and `text` in a message. The separator is a space if
 * `text` continues the sentence, and a colon if `text` is a message of its own. For most resource types,
 * an informational event is always a message of its own. */
static const char *separator(const struct resource *r, enum resource_event event, const char *text)
{
        bool alone = (event == RESOURCE_EV_NOTE || event == RESOURCE_EV_STRAY_GONE) &&
                     !resource_type_of(&r->config)->notes_follow_name;

        return !text[0] ? "" : alone || !starts_with_verb(text) ? ": " : " ";
}

void group_on_resource(void *user, struct resource *r, enum resource_event event, const char *text)
{
        struct group_run *g = user;
        char said[sizeof(g->why)];

        text_format(said, sizeof(said), "%s %s%s%s", r->kind->name, r->config.name, separator(r, event, text),
                    text);
        switch (event) {
        case RESOURCE_EV_STARTED:
        case RESOURCE_EV_STOPPED:
        case RESOURCE_EV_ABSENT:
        case RESOURCE_EV_UNCLEAR:
        case RESOURCE_EV_GONE: break;
        case RESOURCE_EV_PRESENT:
                if (g->state == GROUP_PROBING)
                        group_on_stray(g, r);
                break;
        case RESOURCE_EV_START_FAILED:
        case RESOURCE_EV_START_FOREIGN:
        case RESOURCE_EV_START_REFUSED:
                g->foreign = event == RESOURCE_EV_START_FOREIGN;
                text_format(g->why, sizeof(g->why), "%s %s %s: %s", r->kind->name, r->config.name,
                            g->whole && g->restart_count > 0 ? "could not be restarted" : "did not start",
                            text);
                on_broken(g, r, event != RESOURCE_EV_START_FAILED);
                break;
        case RESOURCE_EV_FAILED:
                text_copy(g->why, sizeof(g->why), said);
                on_broken(g, r, false);
                break;
        case RESOURCE_EV_ENDED:
                text_copy(g->why, sizeof(g->why), said);
                on_ended(g);
                break;
        case RESOURCE_EV_STOP_FAILED: on_stop_failed(g, r, text); break;
        case RESOURCE_EV_UNFIT: group_report(g, ENGINE_UNFIT, said); break;
        case RESOURCE_EV_FIT:
                if (is_unfit(g))
                        group_report_note(g, r->config.kind, said);
                else
                        group_report(g, ENGINE_FIT, said);
                break;
        case RESOURCE_EV_LESSER: group_report(g, ENGINE_LESSER, said); break;
        case RESOURCE_EV_EQUAL:
                if (!is_lesser(g))
                        group_report(g, ENGINE_EQUAL, said);
                break;
        case RESOURCE_EV_STRAY: group_on_stray(g, r); break;
        case RESOURCE_EV_STRAY_GONE:
        case RESOURCE_EV_NOTE: group_report_note(g, r->config.kind, said); break;
        case RESOURCE_EV_COPY:
                group_report(g, ENGINE_COPY, "");
                if (g->part != ENGINE_WARM ||
                    /* A group that is starting its warm part might be waiting for the replica to catch up, so
                     * only such a group needs another step. */
                    g->state != GROUP_STARTING)
                        return;
                break;
        }
        group_step(g);
}

/* Restarts the group's resources after a failed health check. Restarting addresses cannot repair a service,
 * so the restart begins with the first resource that is not an address. */
void group_run_check_failed(struct group_run *g, const char *text)
{
        size_t i = 0;

        if (group_defers_recovery(g, 0))
                return;
        g->intact = false;
        if (g->state != GROUP_UP || !g->whole || group_is_migrating(g))
                return; /* The group is already being recovered, moved or stopped. */
        while (i < g->count && g->resource[i]->config.kind == RESOURCE_ADDRESS)
                i++;
        text_copy(g->why, sizeof(g->why), text);
        mend(g, i, i == g->count);
        group_step(g);
}
