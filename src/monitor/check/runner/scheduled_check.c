/* Runs one check in haven-checker: schedules its probes, resolves its host name, tries each address, enforces
 * the timeout and updates the check's state. */
#include "monitor/check/runner/runner_internal.h"

#include "base/text.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define FIRST_LOOK_MS 1000 /* First probes are spread over this time, or over the interval if shorter. */
/* A probe may start late by 1/SLACK_PARTS of its interval, but by at most SLACK_MAX_MS. A result may be late
 * by a tenth of the interval in total. A late start may use half of that allowance, and a late read of the
 * response the other half. */
#define SLACK_PARTS  20
#define SLACK_MAX_MS 100
/* While a probe runs, the runner wakes up this many times per timeout. A late wakeup reveals that the process
 * was paused. */
#define TIME_PARTS 4
/* Delay before a probe is repeated because this process was paused during it. The delay is long enough for an
 * aborted check command to have been killed. */
#define AGAIN_MS 1500

/* Returns `n` with its bits reversed, which is the van der Corput sequence: as fractions of 2^32, the results
 * are 0, 1/2, 1/4, 3/4, 1/8 and so on. However many checks there are, their offsets are therefore spread
 * evenly. */
uint32_t look_place(uint32_t n)
{
        uint32_t place = 0;

        for (int bit = 0; bit < 32; bit++)
                place |= (n >> bit & 1U) << (31 - bit);
        return place;
}

static uint64_t at_least_one_ms(span s)
{
        int64_t ms = span_to_ms(s);

        return ms < 1 ? 1 : (uint64_t)ms;
}

/* Returns the latest time at which the next probe may start. The slack lets probes start in batches, which is
 * much cheaper than waking up for each one. */
static uint64_t latest(const struct look *l)
{
        span interval = l->on_grid ? l->check.interval : span_min(l->check.quick, l->check.interval);
        uint64_t slack = at_least_one_ms(interval) / SLACK_PARTS;

        return l->turn_ms + (slack < SLACK_MAX_MS ? slack : SLACK_MAX_MS);
}

int look_add(struct look *l)
{
        struct runner *r = l->runner;
        uint64_t spread = (uint64_t)span_to_ms(span_min(l->check.interval, span_ms(FIRST_LOOK_MS)));

        l->turn_ms = uv_now(r->loop) + ((uint64_t)l->place * spread >> 32);
        return due_add(&r->due, &l->due, l->turn_ms, latest(l));
}

/* Returns true if the state of the check may be about to change: the state is unknown, or the latest probe
 * contradicts it. */
static bool may_change(const struct look *l)
{
        bool worked = (l->verdict.history & 1) != 0;

        switch (l->verdict.state) {
        case VERDICT_UNKNOWN: return true;
        case VERDICT_UP: return !worked;
        case VERDICT_DOWN: return worked;
        }
        return false;
}

/* Chooses the start time of the next probe. Each check has a regular schedule (its "grid"): one probe per
 * interval, at the check's own offset. The offsets keep thousands of checks that were started together from
 * running at once.
 *
 * While the state may be about to change, probes follow each other at the shorter `quick` interval instead.
 * After such a probe, and after the first probe of a check, the next regular time is at most one interval
 * away. Times that have already passed are skipped. */
static void choose_turn(struct look *l)
{
        uint64_t interval = at_least_one_ms(l->check.interval), quick = at_least_one_ms(l->check.quick);
        uint64_t place = (uint64_t)l->place * interval >> 32;
        uint64_t now = uv_now(l->runner->loop);
        uint64_t next = l->turn_ms + (l->on_grid ? interval - interval / 8 : 1);

        if (quick < interval && may_change(l)) {
                l->turn_ms += quick;
                if (l->turn_ms <= now)
                        l->turn_ms += (now - l->turn_ms) / quick * quick + quick;
                l->on_grid = false;
                return;
        }
        if (next <= now)
                next = now + 1;
        l->turn_ms = (next + interval - 1 - place) / interval * interval + place;
        l->on_grid = true;
}

static void look_say(struct look *l, const char *said)
{
        const char *before = l->outcome.said == NULL ? "" : l->outcome.said;

        if (strcmp(before, said) == 0)
                return;
        free((char *)l->outcome.said);
        l->outcome.said = said[0] == '\0' ? NULL : strdup(said);
        l->reworded = true;
}

static void count_failure(struct look *l, enum finding finding)
{
        switch (finding) {
        case FINDING_WORKS: l->outcome.failures = 0; break;
        case FINDING_BROKEN: l->outcome.failures += l->outcome.failures < FAILURES_MAX; break;
        case FINDING_NONE: break;
        }
}

/* Returns true if the probe's result must be discarded and the probe repeated. That is the case if the probe
 * failed while this process was paused for at least a quarter of the timeout. The pause may have caused the
 * failure: the service may have responded in time and then closed the connection. A probe is repeated only
 * once, so that a machine that pauses constantly still produces results. */
static bool proves_nothing(struct look *l, enum finding finding)
{
        uint64_t lost = runner_lost(l->runner) - l->lost_ms;

        l->repeated = finding == FINDING_BROKEN && !l->repeated &&
                      lost * TIME_PARTS >= at_least_one_ms(l->check.timeout);
        return l->repeated;
}

static void look_again(struct look *l)
{
        uint64_t interval = at_least_one_ms(l->check.interval);

        l->turn_ms = uv_now(l->runner->loop) + (interval < AGAIN_MS ? interval : AGAIN_MS);
        l->on_grid = false;
        due_move(&l->runner->due, &l->due, l->turn_ms, latest(l));
}

static void look_ended(struct look *l, const struct ending *e)
{
        enum finding finding = reason_finding(e->reason);
        /* Replace a negative value with 0. The value can come from an untrusted server, and haven-core
         * rejects a report with a negative `detail`. */
        int detail = e->detail > 0 ? e->detail : 0;
        bool changed;

        l->probe = NULL;
        free(l->addresses);
        l->addresses = NULL;
        if (proves_nothing(l, finding)) {
                look_again(l);
                return;
        }
        l->at = runner_now(l->runner);
        changed = verdict_step(&l->verdict, l->check.rise, l->check.fall, finding, l->at);
        changed |= e->reason != l->outcome.reason || detail != l->outcome.detail ||
                   e->told.us != l->outcome.told.us || l->verdict.blind == l->check.fall;
        count_failure(l, finding);
        look_say(l, e->said);
        l->outcome.reason = e->reason;
        l->outcome.detail = detail;
        l->outcome.told = e->told;
        l->outcome.took = span_between(l->began, l->at);
        look_report(l, changed);
        choose_turn(l);
        due_move(&l->runner->due, &l->due, l->turn_ms, latest(l));
}

static void look_failed(struct look *l, int error)
{
        struct ending ending = {.reason = reason_from_errno(-error, false), .detail = -error};

        look_ended(l, &ending);
}

/* Attaches the check to an implementation, and opens the implementation on its first use. */
static int enter_room(struct look *l, const struct probe_kind *door)
{
        struct runner *r = l->runner;
        struct room room = {.door = door};
        int e = 0;

        for (size_t i = 0; i < r->room_count; i++)
                if (r->room[i].door == door) {
                        l->room = &r->room[i];
                        return 0;
                }
        if (door->open != NULL)
                e = door->open(&r->house, &room.shared);
        if (e != 0)
                return e;
        assert(r->room_count < sizeof(r->room) / sizeof(r->room[0]));
        r->room[r->room_count] = room;
        l->room = &r->room[r->room_count++];
        return 0;
}

static int find_room(struct look *l)
{
        const struct probe_kind *door;
        int e;

        if (l->room != NULL)
                return 0;
        e = probe_kind_find(&l->check, l->runner->object_dir, &door);
        return e != 0 ? e : enter_room(l, door);
}

static int find_other_room(struct look *l)
{
        const struct probe_kind *door;
        int e = probe_kind_find_other(&l->check, l->runner->object_dir, &door);

        return e != 0 ? e : enter_room(l, door);
}

static void on_probe_done(void *user, const struct ending *ending);

static int ask(struct look *l)
{
        return l->room->door->begin(l->room->shared, &l->runner->house, &l->check, on_probe_done, l,
                                    &l->probe);
}

/* Sets the timeout of the probe, or of its current address, to `end`. The timer is set to fire after at most
 * 1/TIME_PARTS of the check's timeout, so that a pause of this process is noticed. look_turn() then sets the
 * timer again until `end` is reached. */
static void look_until(struct look *l, uint64_t end)
{
        uint64_t part = uv_now(l->runner->loop) + at_least_one_ms(l->check.timeout) / TIME_PARTS + 1;
        uint64_t at = part < end ? part : end;

        l->end_ms = end;
        due_move(&l->runner->due, &l->due, at, at);
}

/* Starts a probe of the host's next address. The remaining time is divided equally among the addresses that
 * have not been tried yet, and this address must connect within its share. */
static int ask_next(struct look *l)
{
        struct addresses *a = l->addresses;
        uint64_t now = uv_now(l->runner->loop), end = a->end_ms;

        l->check.ip = a->ip[a->next++];
        if (now < end && l->room->door->connects != NULL)
                end = now + (end - now) / (a->count - a->next + 1);
        look_until(l, end);
        return ask(l);
}

/* Starts a probe of the host's next address if the failure `e` means that the current address could not be
 * connected to. Returns true if such a probe is now running, and false if `e` is the final result. */
static bool tries_another(struct look *l, const struct ending *e)
{
        struct ending failure = *e;

        while (l->addresses != NULL && l->addresses->next < l->addresses->count) {
                int r;

                if (failure.reason != REASON_REFUSED && failure.reason != REASON_UNREACHABLE &&
                    failure.reason != REASON_NO_CONNECTION &&
                    !(failure.reason == REASON_LOCAL && failure.detail == EADDRNOTAVAIL))
                        return false;
                r = ask_next(l);
                if (r == 0)
                        return true;
                failure = (struct ending){.reason = reason_from_errno(-r, false), .detail = -r};
        }
        return false;
}

static void on_probe_done(void *user, const struct ending *ending)
{
        struct look *l = user;
        int e;

        l->probe = NULL;
        if (!ending->elsewhere) {
                if (!tries_another(l, ending))
                        look_ended(l, ending);
                return;
        }
        e = find_other_room(l);
        if (e == 0)
                e = ask(l); /* Retry within the remaining timeout. */
        if (e != 0)
                look_failed(l, e);
}

static void look_cut(struct look *l)
{
        struct ending ending = {.reason = REASON_NO_LOOKUP};

        if (l->lookup != NULL) {
                l->runner->names->cut(l->lookup);
                l->lookup = NULL;
        } else {
                ending.reason = REASON_NO_ANSWER;
                l->room->door->cut(l->probe, &ending);
        }
        look_ended(l, &ending);
}

/* Handles the expiry of the probe's timer. If the whole timeout has passed, the probe fails. Otherwise only
 * the current address's share of the time has passed. A probe that is still connecting then moves on to the
 * next address, and one that is already connected gets the rest of the timeout. */
static void look_late(struct look *l)
{
        struct addresses *a = l->addresses;

        if (a == NULL || uv_now(l->runner->loop) >= a->end_ms) {
                look_cut(l);
        } else if (l->room->door->connects != NULL && l->room->door->connects(l->probe)) {
                struct ending unwanted = {0};

                l->room->door->cut(l->probe, &unwanted);
                on_probe_done(l, &(struct ending){.reason = REASON_NO_CONNECTION});
        } else {
                look_until(l, a->end_ms);
        }
}

/* Continues the probe after the host name lookup, within the remaining timeout. */
static void on_addresses(void *user, const struct ip *ip, size_t count, const struct ending *failure)
{
        struct look *l = user;
        int e;

        l->lookup = NULL;
        if (count == 0) {
                look_ended(l, failure);
                return;
        }
        l->check.ip = ip[0];
        /* If the allocation fails, the probe continues with the first address only. */
        l->addresses = count == 1 ? NULL : calloc(1, sizeof(*l->addresses));
        if (l->addresses == NULL) {
                e = ask(l);
        } else {
                l->addresses->count = count;
                l->addresses->end_ms = l->end_ms;
                memcpy(l->addresses->ip, ip, count * sizeof(*ip));
                e = ask_next(l);
        }
        if (e != 0)
                on_probe_done(l, &(struct ending){.reason = reason_from_errno(-e, false), .detail = -e});
}

static int find_address(struct look *l)
{
        struct runner *r = l->runner;

        if (r->names == NULL) {
                int e = lookup_kind_find(r->object_dir, &r->names);
                if (e != 0)
                        return e;
        }
        assert(r->names != NULL);
        return r->names->begin(r->loop, l->check.host, l->check.source.family, l->check.timeout, on_addresses,
                               l, &l->lookup);
}

static void look_begin(struct look *l)
{
        struct runner *r = l->runner;
        uint64_t end = uv_now(r->loop) + (uint64_t)span_to_ms(l->check.timeout);
        int e = find_room(l);

        l->began = runner_now(r);
        l->lost_ms = runner_lost(r);
        look_until(l, end);
        if (e == 0)
                e = l->check.host != NULL ? find_address(l) : ask(l);
        if (e != 0)
                look_failed(l, e);
}

void look_remember(struct look *l, const struct packet *p)
{
        struct ending past = {.told = p->outcome.told, .detail = p->outcome.detail};

        if (past.told.us == 0 || find_room(l) != 0 || l->room->door->remember == NULL)
                return;
        text_copy(past.said, sizeof(past.said), p->said);
        l->room->door->remember(l->room->shared, &l->check, &past);
}

void look_turn(struct look *l)
{
        if (l->probe == NULL && l->lookup == NULL)
                look_begin(l);
        else if (uv_now(l->runner->loop) < l->end_ms)
                look_until(l, l->end_ms);
        else
                look_late(l);
}

void look_free(struct look *l)
{
        struct ending unwanted = {0};

        if (l == NULL)
                return;
        if (l->lookup != NULL)
                l->runner->names->cut(l->lookup);
        if (l->probe != NULL)
                l->room->door->cut(l->probe, &unwanted);
        if (l->room != NULL && l->room->door->forget != NULL)
                l->room->door->forget(l->room->shared, &l->check);
        due_remove(&l->runner->due, &l->due);
        check_done(&l->check);
        free(l->addresses);
        free((char *)l->outcome.said);
        free(l);
}
