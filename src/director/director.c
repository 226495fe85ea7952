/* The main part of a director: handles commands and new plans, and schedules the backend's work in the event
 * loop. */
#include "director/director_internal.h"

#include "base/handle.h"
#include "base/log.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Delay before the active director retries a failed update of the kernel's load balancing table. */
#define ACTIVE_RETRY_DELAY span_s(3)
/* Delay before a failed update of the kernel's load balancing table is retried on a standby node. Also the
 * interval of the readiness check, which tests whether a standby node could take over. */
#define STANDBY_RECHECK_INTERVAL       span_s(25)
#define READINESS_FAILURE_CONFIRM_TIME span_s(12)
/* Maximum number of changes to the load balancing table that are logged individually per batch. */
#define LOGGED_CHANGES_MAX 20

static const struct director_backend_ops *const backends[] = {&director_ipvs_backend, &director_nft_backend};

void director_schedule_update(struct director *d)
{
        d->changes_pending = true;
        director_reschedule(d);
}

const char *director_state_path(const struct director *d, const char *what,
                                char path[static DIRECTOR_PATH_SIZE])
{
        snprintf(path, DIRECTOR_PATH_SIZE, "%s.%s", d->state_prefix, what);
        return path;
}

/* --- event loop steps --- */

void director_begin_task(struct director *d, enum director_task task)
{
        lb_table_free(&d->desired);
        d->task = task;
        d->task_serial++;
}

/* Ends the task. The result is reported last, because the callback can issue the next command. */
void director_finish_task(struct director *d, enum director_event event, const char *text)
{
        director_begin_task(d, TASK_NONE);
        d->setup.on_event(d->setup.user, event, text);
}

void director_fail_task(struct director *d, const char *text)
{
        bool known = strcmp(d->error_text, text) == 0;

        text_copy(d->error_text, sizeof(d->error_text), text);
        d->verify_due = instant_add(instant_now(), d->active ? ACTIVE_RETRY_DELAY : STANDBY_RECHECK_INTERVAL);
        switch (d->task) {
        case TASK_START: director_finish_task(d, DIRECTOR_EV_START_FAILED, d->error_text); break;
        case TASK_STOP: director_finish_task(d, DIRECTOR_EV_STOP_FAILED, d->error_text); break;
        case TASK_PROBE: director_finish_task(d, DIRECTOR_EV_TABLE_ABSENT, d->error_text); break;
        case TASK_VERIFY:
                if (d->active)
                        log_warning("director: %s; retrying in 3 s", text);
                else if (!known)
                        log_warning("director: not ready to take over load balancing on this node: %s", text);
                director_begin_task(d, TASK_NONE);
                break;
        case TASK_NONE: break;
        }
}

static bool is_local_address(const void *user, const struct ip *ip)
{
        const struct director *d = user;

        return local_addresses_contain(&d->local_addresses, ip) ||
               (d->setup.is_local_server && d->setup.is_local_server(d->setup.user, ip));
}

static int build_standby_table(struct director *d)
{
        int error = d->eligible ? local_addresses_read(&d->local_addresses) : 0;

        if (error || !d->eligible)
                return error;
        return standby_build_table(d->farm, d->now, is_local_address, d, &d->desired);
}

int director_build_desired_table(struct director *d)
{
        bool active = d->active || d->task == TASK_START;

        lb_table_free(&d->desired);
        if (d->task == TASK_START || d->plan_changed)
                farm_adopt_kernel_state(d->farm, &d->actual);
        int error = active ? farm_build_table(d->farm, d->now, &d->desired) : build_standby_table(d);

        while (farm_pop_changed_service(d->farm) != SIZE_MAX)
                /* Empty the queue of changed services, because d->desired already includes their changes. */
                ;
        return error;
}

void director_note_removals(struct director *d, const struct lb_change_list *c)
{
        for (size_t i = 0; i < c->count; i++)
                d->removal_count += c->change[i].type == CHANGE_SERVER_REMOVE ||
                                    c->change[i].type == CHANGE_SERVICE_REMOVE;
}

uint32_t director_count_removed_servers(const struct director *d)
{
        return d->removal_count;
}

void director_report_changes(const struct director *d, const struct lb_change_list *c)
{
        char text[CHANGE_TEXT_SIZE];

        for (size_t i = 0; i < c->count; i++) {
                if (i < LOGGED_CHANGES_MAX)
                        log_info("director: %s", lb_change_format(&c->change[i], text));
                if (d->setup.on_change)
                        d->setup.on_change(d->setup.user, &c->change[i]);
        }
        if (c->count > LOGGED_CHANGES_MAX)
                log_info(
                        "director: %zu further changes were made to the load balancer's table; they are not logged individually",
                        c->count - LOGGED_CHANGES_MAX);
}

bool director_maintains_table(const struct director *d)
{
        return d->active || (d->backend->can_preload && d->may_preload && (d->eligible || d->preloaded));
}

static void run_work_between_tasks(struct director *d)
{
        director_save_check_results(d);
        director_scan_maintenance_dirs(d);
        if (!d->setup.never_active)
                director_hooks_run_pending(&d->hooks, d->farm, d->active, d->now);
        d->changes_pending = false;
        if (!director_maintains_table(d))
                return;
        if (d->active)
                director_run_fallback_commands(d);
        farm_advance(d->farm, d->now);
        d->backend->maintain_table(d);
}

static void schedule_step_from(struct director *d, instant now);

static void run_step(struct director *d)
{
        d->now = instant_now();
        if (d->task == TASK_NONE)
                run_work_between_tasks(d);
        else
                d->backend->step_task(d);
        if (!d->freed)
                schedule_step_from(d, d->now);
}

static void on_idle(uv_idle_t *soon)
{
        run_step(soon->data);
}

static void on_timer(uv_timer_t *timer)
{
        run_step(timer->data);
}

/* Schedules the next step. Immediate work uses an idle handle instead of a zero timeout, because libuv keeps
 * running expired timers until none is left before it polls for I/O. A long series of steps would then delay
 * incoming heartbeats. */
static void schedule_step_from(struct director *d, instant now)
{
        instant due = instant_min(instant_min(d->save_due, d->maintenance_due),
                                  director_hooks_next_deadline(&d->hooks));

        if (d->backend->is_busy && d->backend->is_busy(d))
                due = INSTANT_NEVER; /* The backend schedules a step when its job ends. */
        else if (d->task != TASK_NONE || d->changes_pending)
                due = now;
        else if (director_maintains_table(d))
                due = instant_min(
                        instant_min(due, d->backend->next_deadline ? d->backend->next_deadline(d) : due),
                        instant_min(d->verify_due, farm_next_deadline(d->farm, now)));
        uv_idle_stop(d->idle_handle);
        uv_timer_stop(d->timer);
        if (instant_reached(now, due))
                uv_idle_start(d->idle_handle, on_idle);
        else if (due.us != INSTANT_NEVER.us)
                uv_timer_start(d->timer, on_timer, (uint64_t)span_to_ms(span_between(now, due)) + 1, 0);
}

void director_reschedule(struct director *d)
{
        schedule_step_from(d, instant_now());
}

/* --- commands --- */

static const struct director_backend_ops *choose_backend(struct director *d)
{
        if (d->setup.backend != BACKEND_AUTO)
                return d->setup.backend == BACKEND_NFT ? &director_nft_backend : &director_ipvs_backend;
        if (d->active)
                return d->backend;
        return director_nft_was_used(d) || !director_ipvs_is_available(d) ? &director_nft_backend
                                                                          : &director_ipvs_backend;
}

static void request_task(struct director *d, enum director_task task)
{
        d->backend = choose_backend(d);
        d->active = d->active && task != TASK_STOP;
        d->may_preload = d->may_preload || task != TASK_PROBE;
        director_begin_task(d, task);
        director_reschedule(d);
}

void director_start(struct director *d)
{
        request_task(d, TASK_START);
}

void director_stop(struct director *d)
{
        request_task(d, TASK_STOP);
}

void director_probe(struct director *d)
{
        request_task(d, TASK_PROBE);
}

/* If the director is being stopped, a change of `ready` makes the stop begin again, because its goal has
 * changed. A node that is eligible to take over keeps a preloaded table after the stop; any other node keeps
 * none. */
void director_set_eligible(struct director *d, bool ready, bool held)
{
        bool released = d->may_preload || !held;

        if (d->setup.never_active || (d->eligible == ready && d->may_preload == released))
                return;
        d->eligible = ready;
        d->may_preload = released;
        if (d->active)
                return;
        d->plan_changed = true;
        d->verify_due = INSTANT_LONG_AGO;
        if (d->task == TASK_STOP && d->backend->can_preload)
                director_begin_task(d, TASK_STOP);
        director_reschedule(d);
}

void director_remove_standby_table(struct director *d)
{
        if (d->active || d->setup.never_active)
                return;
        director_begin_task(d, TASK_NONE);
        d->eligible = d->preloaded = false;
        if (d->backend->remove_standby_table)
                d->backend->remove_standby_table(d);
}

/* Frees the plan together with the state that refers to it. */
static void free_plan(struct director *d)
{
        farm_free(d->farm);
        if (d->plan)
                plan_free(d->plan);
        free(d->plan);
        free(d->checks_by_id);
}

/* Installs a new plan. The old plan is replaced only after the allocations for the new one have succeeded. */
static int install_plan(struct director *d, struct director_plan *plan)
{
        struct director_plan *copy = malloc(sizeof(*copy));
        struct director_check_id *number = copy ? director_assign_check_ids(plan) : nullptr;
        unsigned char *fallback_state = number ? calloc(plan->service_count + 1, 1) : nullptr;
        struct farm *farm = nullptr;

        if (fallback_state) {
                *copy = *plan;
                farm = farm_new(copy);
        }
        if (!farm || director_hooks_set_plan(&d->hooks, copy) < 0) {
                farm_free(farm);
                plan_free(plan);
                free(copy);
                free(number);
                free(fallback_state);
                return -ENOMEM;
        }
        *plan = (struct director_plan){0};
        free_plan(d);
        d->plan = copy;
        d->farm = farm;
        d->checks_by_id = number;
        director_ldirectord_compat_init(d, fallback_state);
        for (size_t i = 0; i < d->drains.count; i++)
                farm_set_drained(farm, &d->drains.server[i].ip, d->drains.server[i].port,
                                 !d->drains.server[i].exception);
        director_start_checks(d);
        return 0;
}

static int init_loop_handles(struct director *d)
{
        d->idle_handle = malloc(sizeof(*d->idle_handle));
        d->timer = malloc(sizeof(*d->timer));
        if (!d->idle_handle || !d->timer) {
                free(d->idle_handle);
                free(d->timer);
                d->idle_handle = nullptr;
                d->timer = nullptr;
                return -ENOMEM;
        }
        uv_idle_init(d->setup.loop, d->idle_handle);
        uv_timer_init(d->setup.loop, d->timer);
        d->idle_handle->data = d->timer->data = d;
        return 0;
}

static void on_hook_finished(void *user, const char *failure)
{
        struct director *d = user;

        director_schedule_update(d);
        if (failure)
                d->setup.on_event(d->setup.user, DIRECTOR_EV_MESSAGE, failure);
}

int director_new(const struct director_setup *setup, struct director_plan *plan,
                 struct director **ret_director)
{
        struct director *d = calloc(1, sizeof(*d));
        char path[DIRECTOR_PATH_SIZE];

        if (!d) {
                plan_free(plan);
                return -ENOMEM;
        }
        d->setup = *setup;
        d->readiness = (struct readiness_check){.subject = "the load balancer",
                                                .interval = STANDBY_RECHECK_INTERVAL,
                                                .retry_interval = TABLE_VERIFY_INTERVAL,
                                                .conclusive_after = READINESS_FAILURE_CONFIRM_TIME};
        text_copy(d->name, sizeof(d->name), setup->name);
        d->hooks = (struct director_hooks){
                .loop = setup->loop, .director = d->name, .on_end = on_hook_finished, .user = d};
        text_copy(d->checker_path, sizeof(d->checker_path), setup->checker_path);
        d->setup.checker_path = d->checker_path;
        text_copy(d->state_prefix, sizeof(d->state_prefix), setup->state_prefix);
        for (size_t i = 0; i < ARRAY_SIZE(backends); i++)
                if (backends[i]->init)
                        backends[i]->init(d);
        d->verify_due = d->save_due = d->maintenance_due = INSTANT_NEVER;
        director_load_drains(director_state_path(d, "drained", path), &d->drains);
        int error = install_plan(d, plan);
        if (!error)
                error = init_loop_handles(d);
        if (error) {
                director_free(d);
                return error;
        }
        d->backend = choose_backend(d);
        if (!setup->never_active && d->backend->prepare_standby)
                d->backend->prepare_standby(d);
        *ret_director = d;
        return 0;
}

/* Frees the director itself. This is deferred because an event callback can call director_free() while
 * run_step() is still using the structure. */
static void on_timer_closed(uv_handle_t *timer)
{
        free(timer->data);
        free(timer);
}

void director_free(struct director *d)
{
        if (!d)
                return;
        checker_free(d->checker);
        nft_job_free(d->nft_probe);
        director_ldirectord_compat_free(d);
        director_hooks_free(&d->hooks);
        for (size_t i = 0; i < ARRAY_SIZE(backends); i++)
                backends[i]->free(d);
        lb_table_free(&d->desired);
        lb_table_free(&d->actual);
        local_addresses_free(&d->local_addresses);
        director_drains_free(&d->drains);
        free_plan(d);
        d->freed = true;
        if (!d->timer) {
                free(d);
                return;
        }
        uv_close((uv_handle_t *)d->idle_handle, loop_free_handle);
        uv_close((uv_handle_t *)d->timer, on_timer_closed);
}

/* A start, stop, probe or verification that is in progress begins again with the new plan. */
int director_set_plan(struct director *d, struct director_plan *plan)
{
        struct director_check_id *old = d->checks_by_id;
        size_t count = d->plan->check_count;
        int error;

        d->checks_by_id = nullptr;
        error = install_plan(d, plan);
        if (error) {
                d->checks_by_id = old;
                return error;
        }
        director_stop_removed_checks(d, old, count);
        free(old);
        d->plan_changed = true;
        if (d->task != TASK_NONE)
                director_begin_task(d, d->task);
        else if (director_maintains_table(d))
                director_begin_task(d, TASK_VERIFY);
        director_reschedule(d);
        return 0;
}

size_t director_set_drained(struct director *d, const struct ip *ip, uint16_t port, bool drain)
{
        size_t places = farm_set_drained(d->farm, ip, port, drain);
        char path[DIRECTOR_PATH_SIZE];

        int error = places ? director_drains_set(&d->drains, ip, port, drain) : 0;

        if (places && !error)
                error = director_save_drain(director_state_path(d, "drained", path), &d->drains,
                                            &(struct drain_entry){.ip = *ip, .port = port}, drain);
        if (error)
                log_warning(
                        "director: cannot save the list of drained servers to %s: %s; if havend restarts, these servers will receive new connections again",
                        director_state_path(d, "drained", path), strerror(-error));
        director_schedule_update(d);
        return places;
}

bool director_set_withdrawn(struct director *d, const struct ip *ip, bool withdrawn)
{
        bool changed;
        size_t places = farm_set_withdrawn(d->farm, ip, withdrawn, &changed);

        if (changed)
                director_schedule_update(d);
        return places > 0;
}

/* --- status information --- */

const char *director_name(const struct director *d)
{
        return d->name;
}

const struct director_plan *director_get_plan(const struct director *d)
{
        return d->plan;
}

const struct farm *director_get_farm(const struct director *d)
{
        return d->farm;
}

bool director_is_active(const struct director *d)
{
        return d->active;
}

bool director_has_pending_changes(const struct director *d)
{
        return d->task != TASK_NONE || d->changes_pending;
}

bool director_has_standby_table(const struct director *d)
{
        return !d->active && d->preloaded && d->eligible;
}

enum standby_scope director_standby_scope(const struct director *d, size_t service)
{
        return standby_service_scope(&d->plan->service[service], is_local_address, d);
}

int director_build_service(const struct director *d, size_t i, instant now,
                           struct virtual_service *ret_service)
{
        int error = -ENOENT;

        if (director_has_standby_table(d))
                error = standby_build_service(d->farm, i, now, is_local_address, d, ret_service);
        return error == -ENOENT ? farm_build_service(d->farm, i, now, ret_service) : error;
}

const char *director_error_text(const struct director *d)
{
        return d->error_text[0] ? d->error_text : d->forwarding_error;
}

const char *director_backend_name(const struct director *d)
{
        return d->backend->name;
}

bool director_counts_bytes(const struct director *d)
{
        return d->backend->counts_bytes;
}

int director_read_table(struct director *d, struct lb_table *ret_table, size_t *ret_foreign, span *ret_age)
{
        int error;

        *ret_table = (struct lb_table){0};
        *ret_foreign = 0;
        *ret_age = SPAN_ZERO;
        if (!d->active && !director_has_standby_table(d))
                return 0;
        error = d->backend->read_table(d, ret_table, ret_foreign, ret_age);
        if (error)
                lb_table_free(ret_table);
        director_reschedule(d);
        return error;
}
