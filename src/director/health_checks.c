/* Runs the health checks of a director's plan in the director's own haven-checker process, and passes the
 * results to server_farm.c, which tracks the state of the real servers. */
#include "director/director_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "monitor/check/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Delay between a changed check result and saving the results to a file. Each save writes all results, and
 * the results of many servers tend to change together, so the delay combines many changes into one write. */
#define CHECK_RESULTS_SAVE_DELAY span_ms(500)
/* Upper bound for hashed check IDs. The range above it is left for IDs that are incremented after a
 * collision. */
#define CHECK_ID_LIMIT (UINT32_MAX - 100000)

static int compare_by_id(const void *one, const void *two)
{
        const struct director_check_id *a = one, *b = two;

        return a->id < b->id ? -1 : a->id > b->id;
}

static const struct director_check_id *find_check_by_id(const struct director_check_id *sorted, size_t count,
                                                        uint32_t id)
{
        struct director_check_id sought = {.id = id};

        return count ? bsearch(&sought, sorted, count, sizeof(*sorted), compare_by_id) : nullptr;
}

static void report_server_state(const struct director *d, size_t check, const struct check_result *result)
{
        char text[REASON_TEXT_SIZE + 128];

        snprintf(text, sizeof(text), "%s is %s: %s", d->plan->check[check].name,
                 check_state_name(result->state), result->text);
        d->setup.on_event(d->setup.user, DIRECTOR_EV_MESSAGE, text);
}

/* Parses the weight that a check command printed: "75%", as load balancer agents print it, or "75". The rest
 * of the line is ignored. A server that reports no valid percentage gets its full weight. */
static uint8_t parse_weight_percent(const char *message)
{
        char *end;
        long percent = message ? strtol(message, &end, 10) : 100;

        if (!message || end == message || percent < 0 || percent > 100 || !strchr("% \t", *end))
                return 100;
        return (uint8_t)percent;
}

static bool apply_reported_weight(struct director *d, size_t check, const struct check_result *result)
{
        const struct config_check *c = &d->plan->check[check].check;

        if (c->type != CHECK_COMMAND || !c->command.weight ||
            reason_to_probe_status(result->reason) != PROBE_SUCCEEDED)
                return false;
        return farm_set_weight_percent(d->farm, check, parse_weight_percent(result->message));
}

static void on_check_result(void *user, uint32_t id, const struct check_result *result)
{
        struct director *d = user;
        const struct director_check_id *number = find_check_by_id(d->checks_by_id, d->plan->check_count, id);

        if (number && d->setup.on_check_result)
                d->setup.on_check_result(d->setup.user, number->check, result);
        if (number && apply_reported_weight(d, number->check, result))
                director_schedule_update(d);
        if (number && farm_record_probe(d->farm, number->check, result->reason, result->condition))
                director_schedule_update(d);
        if (!number || !result->changed)
                return;
        d->save_due = instant_min(d->save_due, instant_add(instant_now(), CHECK_RESULTS_SAVE_DELAY));
        report_server_state(d, number->check, result);
        farm_record_check_result(d->farm, number->check, result->state, instant_now());
        director_schedule_update(d);
}

void director_start_checks(struct director *d)
{
        char text[REASON_TEXT_SIZE], path[DIRECTOR_PATH_SIZE];
        struct check_result result;
        int error = 0;

        if (d->setup.never_active)
                return;
        if (d->plan->check_count && !d->checker) {
                error = checker_new(d->setup.loop, d->setup.checker_path, on_check_result, d, &d->checker);
                if (!error)
                        /* If loading fails, all results start as unknown. */
                        checker_load_states(d->checker, director_state_path(d, "checks", path));
        }
        for (size_t i = 0; i < d->plan->check_count && !error; i++) {
                const struct director_check_id *n = &d->checks_by_id[i];
                error = checker_start_check(d->checker, n->id, &d->plan->check[n->check].check);
                if (!error && checker_get_result(d->checker, n->id, &result, text)) {
                        farm_record_probe(d->farm, n->check, result.reason, result.condition);
                        farm_record_check_result(d->farm, n->check, result.state, instant_now());
                        apply_reported_weight(d, n->check, &result);
                }
        }
        if (error)
                log_error(
                        "director %s: cannot start the health checks: %s. Failed real servers might keep receiving "
                        "connections. Check that haven-checker is installed and that memory is available, then run "
                        "'haven restart' (or restart haven-ldirectord, if you use it)",
                        d->name, strerror(-error));
}

/* The ID is a hash of the check's name, so a check keeps its ID across reloads and restarts. If two IDs
 * collide, one of them is incremented. */
struct director_check_id *director_assign_check_ids(struct director_plan *p)
{
        struct director_check_id *number = calloc(p->check_count + 1, sizeof(*number));

        if (!number)
                return nullptr;
        for (size_t i = 0; i < p->check_count; i++)
                number[i] = (struct director_check_id){.id = text_hash(p->check[i].name) % CHECK_ID_LIMIT,
                                                       .check = i};
        qsort(number, p->check_count, sizeof(*number), compare_by_id);
        for (size_t i = 0; i < p->check_count; i++) {
                if (i > 0 && number[i].id <= number[i - 1].id)
                        number[i].id = number[i - 1].id + 1;
                p->check[number[i].check].id = number[i].id;
        }
        return number;
}

void director_stop_removed_checks(struct director *d, const struct director_check_id *old, size_t count)
{
        for (size_t i = 0; d->checker && i < count; i++)
                if (!find_check_by_id(d->checks_by_id, d->plan->check_count, old[i].id))
                        checker_stop_check(d->checker, old[i].id);
}

void director_save_check_results(struct director *d)
{
        char path[DIRECTOR_PATH_SIZE];

        if (!instant_reached(d->now, d->save_due))
                return;
        d->save_due = INSTANT_NEVER;
        checker_save_states(d->checker, director_state_path(d, "checks", path));
}

bool director_get_check_result(const struct director *d, size_t check, struct check_result *ret_result,
                               char text[static REASON_TEXT_SIZE])
{
        return d->checker && check < d->plan->check_count &&
               checker_get_result(d->checker, d->plan->check[check].id, ret_result, text);
}
