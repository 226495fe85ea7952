/* Derives the state and weight of each real server from check results, drains and slow start. The director
 * calls this module; see server_farm.h. */
#include "director/server_farm.h"

#include "director/plan.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

/* An index that finds a real server's entries in a plan by its address. One server can belong to many
 * services. */
struct server_index_entry {
        size_t service, server;
        const struct real_server *real; /* points into the plan, which must outlive the index */
};

static int compare_by_endpoint(const void *one, const void *two)
{
        const struct server_index_entry *a = one, *b = two;

        int by = lb_server_compare(a->real, b->real);

        return by || a->service == b->service ? by : a->service < b->service ? -1 : 1;
}

/* Minimum interval between weight increases during slow start. Each increase is a change to the kernel's
 * table. */
#define SLOW_START_MIN_INTERVAL span_s(1)

struct farm_server {
        enum server_state state; /* never SERVER_DRAINED; see `drained` */
        bool drained;
        bool withdrawn;    /* see farm_set_withdrawn() */
        bool found_in_use; /* The kernel already gave the server connections before it had a check result. */
        bool in_maintenance; /* in maintenance: down regardless of its checks */
        bool replaced;    /* Its check has stalled beside a healthy server, and has not been prompt since. */
        bool tolerated;   /* It is down, but stays in use because no other server is better. */
        bool was_in_use;  /* at the last update_service_up_state() */
        instant up_since; /* Time at which the server recovered; valid only in the state SERVER_SLOW_START. */
};

struct farm_service {
        struct farm_server *server;
        bool up;
        bool changed;
        /* When the fallback server leaves the table; zero if it has. INSTANT_NEVER until farm_advance() has seen
         * that the service is up again. */
        instant fallback_until;
};

/* Links a health check to a server of a service that depends on it. */
struct check_binding {
        size_t check, service, server;
};

struct last_probe {
        enum probe_reason reason;
        enum check_condition condition;
};

struct farm {
        const struct director_plan *plan;
        struct farm_service *service;
        enum check_state *check_state; /* indexed by check */
        uint8_t *weight_percent;       /* indexed by check: percentage of the server's weight */
        struct last_probe *probe;      /* indexed by check */
        size_t binding_count;
        struct check_binding *binding; /* sorted by check */
        size_t entry_count;
        struct server_index_entry *entry; /* sorted by address and port */
        size_t slow_start_count;          /* number of servers in slow start */
        instant fallback_due;             /* next run of remove_drained_fallbacks() */
        size_t queue_head, queue_length;  /* head index and length of the queue in `changed_queue` */
        size_t *changed_queue;            /* queue of changed services; capacity: the number of services */
};

static int compare_by_check(const void *one, const void *two)
{
        const struct check_binding *a = one, *b = two;

        return a->check < b->check ? -1 : a->check > b->check;
}

static bool build_check_bindings(struct farm *f)
{
        const struct director_plan *p = f->plan;
        size_t count = 0;

        for (size_t i = 0; i < p->service_count; i++)
                for (size_t j = 0; j < p->service[i].server_count; j++)
                        count += p->service[i].server[j].check_count;
        f->binding = calloc(count + 1, sizeof(*f->binding));
        for (size_t i = 0; f->binding && i < p->service_count; i++)
                for (size_t j = 0; j < p->service[i].server_count; j++) {
                        const struct plan_server *s = &p->service[i].server[j];
                        for (size_t k = 0; k < s->check_count; k++)
                                f->binding[f->binding_count++] = (struct check_binding){s->check[k], i, j};
                }
        if (f->binding)
                qsort(f->binding, f->binding_count, sizeof(*f->binding), compare_by_check);
        return f->binding;
}

static bool build_server_index(struct farm *f)
{
        const struct director_plan *p = f->plan;
        size_t count = 0;

        for (size_t i = 0; i < p->service_count; i++)
                count += p->service[i].server_count;
        f->entry = calloc(count + 1, sizeof(*f->entry));
        if (!f->entry)
                return false;
        for (size_t i = 0; i < p->service_count; i++)
                for (size_t j = 0; j < p->service[i].server_count; j++)
                        f->entry[f->entry_count++] =
                                (struct server_index_entry){i, j, &p->service[i].server[j].real};
        qsort(f->entry, count, sizeof(*f->entry), compare_by_endpoint);
        return true;
}

/* Returns the number of entries that sort before `r`. */
static size_t find_lower_bound(const struct farm *f, const struct real_server *r)
{
        size_t low = 0, high = f->entry_count;

        while (low < high) {
                size_t middle = low + (high - low) / 2;
                if (lb_server_compare(f->entry[middle].real, r) < 0)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

/* Returns the first of `*ret_count` consecutive entries for the server. Port 0 matches every port. */
static const struct server_index_entry *server_index_find(const struct farm *f, const struct ip *ip,
                                                          uint16_t port, size_t *ret_count)
{
        size_t first = find_lower_bound(f, &(struct real_server){.ip = *ip, .port = port}), n = 0;

        while (first + n < f->entry_count && ip_equal(&f->entry[first + n].real->ip, ip) &&
               (port == 0 || f->entry[first + n].real->port == port))
                n++;
        *ret_count = n;
        return f->entry + first;
}

/* Queues the service for farm_pop_changed_service(), unless it is already queued. */
static void mark_service_changed(struct farm *f, size_t service)
{
        if (f->service[service].changed)
                return;
        f->service[service].changed = true;
        f->changed_queue[(f->queue_head + f->queue_length++) % f->plan->service_count] = service;
}

static void set_server_state(struct farm *f, struct farm_server *s, enum server_state state)
{
        f->slow_start_count += state == SERVER_SLOW_START;
        f->slow_start_count -= s->state == SERVER_SLOW_START;
        s->state = state;
}

static enum server_state effective_server_state(const struct farm_server *s)
{
        return (s->in_maintenance || s->replaced) && s->state != SERVER_DISABLED ? SERVER_DOWN : s->state;
}

size_t farm_count_usable_servers(const struct farm *f, size_t service)
{
        size_t n = 0;

        for (size_t j = 0; j < f->plan->service[service].server_count; j++) {
                const struct farm_server *s = &f->service[service].server[j];
                n += !s->drained && effective_server_state(s) != SERVER_DOWN && s->state != SERVER_DISABLED;
        }
        return n;
}

size_t farm_count_tolerated_servers(const struct farm *f, size_t service)
{
        size_t n = 0;

        for (size_t j = 0; j < f->plan->service[service].server_count; j++)
                n += f->service[service].server[j].tolerated;
        return n;
}

/* What the latest probe of at least one of a server's checks has found. */
struct findings {
        bool failed, no_connection, late, overdue, stalled, unreached;
};

static struct findings get_findings(const struct farm *f, const struct plan_server *s)
{
        struct findings found = {0};

        for (size_t k = 0; k < s->check_count; k++) {
                const struct last_probe *p = &f->probe[s->check[k]];
                found.failed |= reason_to_probe_status(p->reason) == PROBE_FAILED;
                found.no_connection |= p->reason == REASON_REFUSED || p->reason == REASON_CONNECT_TIMEOUT ||
                                       p->reason == REASON_DATAGRAM_TIMEOUT ||
                                       p->reason == REASON_UNREACHABLE;
                found.late |= p->condition == CONDITION_SLOW || check_is_overdue(p->condition);
                found.overdue |= check_is_overdue(p->condition);
                found.stalled |= check_is_stalled(p->condition);
                found.unreached |= p->condition == CONDITION_UNREACHED;
        }
        return found;
}

/* Returns whether the service has a server that can take clients, and that shows no sign of failing next. */
static bool has_healthy_server(const struct farm *f, size_t service)
{
        const struct plan_service *p = &f->plan->service[service];

        for (size_t j = 0; j < p->server_count; j++) {
                const struct farm_server *s = &f->service[service].server[j];
                struct findings found = get_findings(f, &p->server[j]);
                if ((s->state == SERVER_UP || s->state == SERVER_SLOW_START) && !s->drained &&
                    !s->in_maintenance && p->server[j].real.weight > 0 && !(s->replaced && found.late) &&
                    !found.failed && !found.overdue)
                        return true;
        }
        return false;
}

/* Servers that share a fault go down and up a moment apart. A server that is in use therefore stays while the others
 * are about to fail too, or while it is about to recover. Removing it would end its connections. */
static void update_service_up_state(struct farm *f, size_t service)
{
        const struct plan_service *p = &f->plan->service[service];
        struct farm_service *s = &f->service[service];
        bool has_healthy = has_healthy_server(f, service);

        for (size_t j = 0; j < p->server_count; j++) {
                struct findings found = get_findings(f, &p->server[j]);
                s->server[j].replaced =
                        (has_healthy && (found.stalled || (found.late && s->server[j].replaced))) ||
                        (found.unreached && p->has_fallback);
        }
        size_t n = farm_count_usable_servers(f, service);
        for (size_t j = 0; j < p->server_count; j++) {
                struct farm_server *one = &s->server[j];
                struct findings found = get_findings(f, &p->server[j]);
                one->tolerated = p->server[j].fails_open && one->state == SERVER_DOWN && !one->drained &&
                                 !found.no_connection &&
                                 (n == 0 || (one->was_in_use && !(has_healthy && found.failed)));
                one->was_in_use = one->tolerated || effective_server_state(one) != SERVER_DOWN;
        }
        if (n >= p->quorum)
                s->up = true;
        else if (n < p->quorum_down)
                s->up = false;
        if (!s->up && p->fallback_drain.us > 0)
                s->fallback_until = INSTANT_NEVER;
        else if (s->fallback_until.us == INSTANT_NEVER.us)
                f->fallback_due = (instant){0};
}

struct farm *farm_new(const struct director_plan *plan)
{
        struct farm *f = calloc(1, sizeof(*f));

        if (!f)
                return nullptr;
        f->plan = plan;
        f->fallback_due = INSTANT_NEVER;
        f->service = calloc(plan->service_count + 1, sizeof(*f->service));
        f->check_state = calloc(plan->check_count + 1, sizeof(*f->check_state));
        f->weight_percent = malloc(plan->check_count + 1);
        f->changed_queue = calloc(plan->service_count + 1, sizeof(*f->changed_queue));
        f->probe = calloc(plan->check_count + 1, sizeof(*f->probe));
        bool whole = f->service && f->check_state && f->probe && f->weight_percent && f->changed_queue &&
                     build_check_bindings(f) && build_server_index(f);
        if (f->weight_percent)
                memset(f->weight_percent, 100, plan->check_count + 1);
        for (size_t i = 0; whole && i < plan->service_count; i++) {
                const struct plan_service *p = &plan->service[i];
                f->service[i].server = calloc(p->server_count + 1, sizeof(struct farm_server));
                whole = f->service[i].server;
                for (size_t j = 0; whole && j < p->server_count; j++) {
                        const struct plan_server *s = &p->server[j];
                        bool always = s->use == USE_ALWAYS || s->check_count == 0;
                        f->service[i].server[j].state = s->use == USE_NEVER          ? SERVER_DISABLED
                                                        : always                     ? SERVER_UP
                                                        : s->use == USE_ONCE_HEALTHY ? SERVER_DOWN
                                                                                     : SERVER_UNKNOWN;
                }
                if (whole)
                        update_service_up_state(f, i);
        }
        if (whole)
                return f;
        farm_free(f);
        return nullptr;
}

void farm_free(struct farm *f)
{
        if (!f)
                return;
        for (size_t i = 0; f->service && i < f->plan->service_count; i++)
                free(f->service[i].server);
        free(f->service);
        free(f->check_state);
        free(f->probe);
        free(f->weight_percent);
        free(f->binding);
        free(f->changed_queue);
        free(f->entry);
        free(f);
}

/* Returns a server's state after a check result. Slow start applies only to a server that was down, because
 * all servers are in the unknown state when a director starts. */
static enum server_state next_server_state(const struct plan_service *p, enum server_state before,
                                           enum check_state state)
{
        switch (state) {
        case CHECK_STATE_DOWN: return SERVER_DOWN;
        case CHECK_STATE_UNKNOWN: return before;
        case CHECK_STATE_UP: break;
        }
        if (before == SERVER_DOWN && p->slow_start.us > 0)
                return SERVER_SLOW_START;
        return before == SERVER_SLOW_START ? SERVER_SLOW_START : SERVER_UP;
}

/* Combines the results of a server's checks. The server is down if any check is down, and up only if all
 * checks are up. */
static enum check_state combine_check_results(const struct farm *f, const struct plan_server *s)
{
        enum check_state state = CHECK_STATE_UP;

        for (size_t k = 0; k < s->check_count; k++) {
                enum check_state one = f->check_state[s->check[k]];
                if (one == CHECK_STATE_DOWN)
                        return CHECK_STATE_DOWN;
                if (one == CHECK_STATE_UNKNOWN)
                        state = CHECK_STATE_UNKNOWN;
        }
        return state;
}

static bool update_server_from_checks(struct farm *f, const struct check_binding *binding, instant now)
{
        const struct plan_service *p = &f->plan->service[binding->service];
        struct farm_server *s = &f->service[binding->service].server[binding->server];
        enum server_state state;

        if (p->server[binding->server].use == USE_ALWAYS || p->server[binding->server].use == USE_NEVER)
                return false;
        state = next_server_state(p, s->state, combine_check_results(f, &p->server[binding->server]));
        if (state == s->state)
                return false;
        set_server_state(f, s, state);
        s->up_since = now;
        mark_service_changed(f, binding->service);
        update_service_up_state(f, binding->service);
        return true;
}

/* Returns the first entry of f->binding that links this health check to a server, or NULL if no server
 * depends on the check. */
static const struct check_binding *first_check_binding(const struct farm *f, size_t check)
{
        struct check_binding sought = {.check = check};
        const struct check_binding *binding =
                bsearch(&sought, f->binding, f->binding_count, sizeof(*f->binding), compare_by_check);

        while (binding && binding > f->binding && binding[-1].check == check)
                binding--;
        return binding;
}

static const struct check_binding *next_check_binding(const struct farm *f,
                                                      const struct check_binding *binding)
{
        return binding + 1 < f->binding + f->binding_count && binding[1].check == binding->check ? binding + 1
                                                                                                 : nullptr;
}

bool farm_record_check_result(struct farm *f, size_t check, enum check_state health, instant now)
{
        bool changed = false;

        if (f->check_state[check] == health)
                return false;
        f->check_state[check] = health;
        for (const struct check_binding *binding = first_check_binding(f, check); binding;
             binding = next_check_binding(f, binding))
                changed |= update_server_from_checks(f, binding, now);
        return changed;
}

bool farm_record_probe(struct farm *f, size_t check, enum probe_reason reason, enum check_condition condition)
{
        if (f->probe[check].reason == reason && f->probe[check].condition == condition)
                return false;
        f->probe[check] = (struct last_probe){reason, condition};
        for (const struct check_binding *binding = first_check_binding(f, check); binding;
             binding = next_check_binding(f, binding)) {
                mark_service_changed(f, binding->service);
                update_service_up_state(f, binding->service);
        }
        return true;
}

static void keep_using_servers_found_in_kernel(struct farm *f, size_t service,
                                               const struct virtual_service *actual)
{
        const struct plan_service *p = &f->plan->service[service];

        for (size_t j = 0; j < p->server_count; j++) {
                const struct plan_server *planned = &p->server[j];
                struct farm_server *s = &f->service[service].server[j];
                if (s->state != (planned->use == USE_ONCE_HEALTHY ? SERVER_DOWN : SERVER_UNKNOWN) ||
                    combine_check_results(f, planned) != CHECK_STATE_UNKNOWN)
                        continue;
                const struct real_server *r =
                        lb_service_find_server(actual, &planned->real.ip, planned->real.port);
                if (!r || r->weight == 0)
                        continue;
                set_server_state(f, s, SERVER_UNKNOWN);
                s->found_in_use = true;
                mark_service_changed(f, service);
        }
        update_service_up_state(f, service);
}

void farm_adopt_kernel_state(struct farm *f, const struct lb_table *actual)
{
        for (size_t i = 0; i < f->plan->service_count; i++) {
                const struct virtual_service *s =
                        lb_table_find_service(actual, &f->plan->service[i].service.key);
                if (s)
                        keep_using_servers_found_in_kernel(f, i, s);
        }
}

bool farm_set_weight_percent(struct farm *f, size_t check, uint8_t percent)
{
        if (f->weight_percent[check] == percent)
                return false;
        f->weight_percent[check] = percent;
        for (const struct check_binding *binding = first_check_binding(f, check); binding;
             binding = next_check_binding(f, binding))
                mark_service_changed(f, binding->service);
        return true;
}

size_t farm_set_drained(struct farm *f, const struct ip *ip, uint16_t port, bool drain)
{
        size_t places;
        const struct server_index_entry *at = server_index_find(f, ip, port, &places);

        for (size_t n = 0; n < places; n++, at++) {
                struct farm_server *s = &f->service[at->service].server[at->server];
                if (s->drained == drain)
                        continue;
                s->drained = drain;
                mark_service_changed(f, at->service);
                update_service_up_state(f, at->service);
        }
        return places;
}

size_t farm_set_withdrawn(struct farm *f, const struct ip *ip, bool withdrawn, bool *ret_changed)
{
        size_t places;
        const struct server_index_entry *at = server_index_find(f, ip, 0, &places);

        *ret_changed = places > 0 && f->service[at->service].server[at->server].withdrawn != withdrawn;
        for (size_t n = 0; *ret_changed && n < places; n++, at++) {
                f->service[at->service].server[at->server].withdrawn = withdrawn;
                mark_service_changed(f, at->service);
        }
        return places;
}

bool farm_set_maintenance(struct farm *f, size_t service, size_t server, bool closed)
{
        struct farm_server *s = &f->service[service].server[server];

        if (s->in_maintenance == closed)
                return false;
        s->in_maintenance = closed;
        mark_service_changed(f, service);
        update_service_up_state(f, service);
        return true;
}

/* Returns the configured weight scaled by the lowest percentage that the server's checks report. The result
 * is rounded up, so scaling yields 0 only if a check reports 0 percent. */
static uint32_t target_weight(const struct farm *f, const struct plan_server *planned)
{
        uint32_t share = 100;

        for (size_t k = 0; k < planned->check_count; k++)
                if (f->weight_percent[planned->check[k]] < share)
                        share = f->weight_percent[planned->check[k]];
        return (uint32_t)(((uint64_t)planned->real.weight * share + 99) / 100);
}

static uint32_t current_weight(const struct farm *f, const struct plan_service *p,
                               const struct plan_server *planned, const struct farm_server *s, instant now)
{
        uint32_t full = target_weight(f, planned);
        int64_t passed = span_between(s->up_since, now).us;

        if (s->tolerated)
                return full;
        if (s->drained || effective_server_state(s) == SERVER_DOWN || s->state == SERVER_DISABLED)
                return 0;
        if (s->state != SERVER_SLOW_START || passed >= p->slow_start.us || full == 0)
                return full;
        uint32_t weight = (uint32_t)((double)full * (double)passed / (double)p->slow_start.us);
        return weight ? weight : 1;
}

/* Returns the interval between two weight increases during slow start. */
static span slow_start_interval(const struct plan_service *p, const struct plan_server *planned)
{
        uint32_t full = planned->real.weight ? planned->real.weight : 1;

        return span_max(SLOW_START_MIN_INTERVAL, span_us(p->slow_start.us / full));
}

static void remove_drained_fallbacks(struct farm *f, instant now)
{
        f->fallback_due = INSTANT_NEVER;
        for (size_t i = 0; i < f->plan->service_count; i++) {
                struct farm_service *s = &f->service[i];
                if (!s->up || !s->fallback_until.us)
                        continue;
                s->fallback_until =
                        instant_min(s->fallback_until, instant_add(now, f->plan->service[i].fallback_drain));
                if (instant_reached(now, s->fallback_until)) {
                        s->fallback_until = (instant){0};
                        mark_service_changed(f, i);
                } else {
                        f->fallback_due = instant_min(f->fallback_due, s->fallback_until);
                }
        }
}

void farm_advance(struct farm *f, instant now)
{
        if (instant_reached(now, f->fallback_due))
                remove_drained_fallbacks(f, now);
        for (size_t i = 0; f->slow_start_count && i < f->plan->service_count; i++) {
                const struct plan_service *p = &f->plan->service[i];
                for (size_t j = 0; j < p->server_count && p->slow_start.us > 0; j++) {
                        struct farm_server *s = &f->service[i].server[j];
                        if (s->state != SERVER_SLOW_START)
                                continue;
                        mark_service_changed(f, i);
                        if (instant_reached(now, instant_add(s->up_since, p->slow_start)))
                                set_server_state(f, s, SERVER_UP);
                }
        }
}

instant farm_next_deadline(const struct farm *f, instant now)
{
        instant due = f->fallback_due;

        for (size_t i = 0; f->slow_start_count && i < f->plan->service_count; i++) {
                const struct plan_service *p = &f->plan->service[i];
                for (size_t j = 0; j < p->server_count && p->slow_start.us > 0; j++) {
                        const struct farm_server *s = &f->service[i].server[j];
                        if (s->state != SERVER_SLOW_START)
                                continue;
                        instant end = instant_add(s->up_since, p->slow_start);
                        due = instant_min(
                                due,
                                instant_min(end, instant_add(now, slow_start_interval(p, &p->server[j]))));
                }
        }
        return due;
}

size_t farm_pop_changed_service(struct farm *f)
{
        if (!f->queue_length)
                return SIZE_MAX;
        size_t service = f->changed_queue[f->queue_head];
        f->queue_head = (f->queue_head + 1) % f->plan->service_count;
        f->queue_length--;
        f->service[service].changed = false;
        return service;
}

/* Returns true if the server should have an entry in the kernel's load balancing table. A failed server
 * normally keeps its entry, with weight 0, if the service uses ON_FAILURE_QUIESCE. So does a withdrawn
 * server, which may have closed its port and still be finishing requests.
 *
 * In a UDP service, a failed server is removed even then. A UDP client that keeps sending from one port never
 * opens a new connection, so it would stay with the failed server for as long as the entry exists. This does
 * not apply if each packet is scheduled separately. */
static bool needs_table_entry(const struct plan_service *p, const struct farm_server *s)
{
        bool forgets = p->service.key.protocol != IPPROTO_UDP || (p->service.flags & SERVICE_ONE_PACKET);

        return s->tolerated || (effective_server_state(s) != SERVER_DOWN && s->state != SERVER_DISABLED) ||
               ((p->on_server_failure == ON_FAILURE_QUIESCE || s->withdrawn) && forgets);
}

/* Returns whether the server gets new connections only while too few others are left. */
static bool is_reserve(const struct farm_server *s)
{
        return s->withdrawn || (s->state == SERVER_UNKNOWN && !s->found_in_use);
}

static bool can_spare_reserves(const struct farm *f, size_t service, instant now)
{
        const struct plan_service *p = &f->plan->service[service];
        size_t n = 0;

        for (size_t j = 0; j < p->server_count; j++) {
                const struct farm_server *s = &f->service[service].server[j];
                n += !is_reserve(s) && current_weight(f, p, &p->server[j], s, now) > 0;
        }
        return n > 0 && n >= p->quorum;
}

/* The fallback server can also be in the pool, but the table has one entry for each server. */
static int add_fallback(struct virtual_service *s, struct real_server fallback, bool in_use)
{
        fallback.weight = in_use ? fallback.weight : 0;
        int error = lb_service_add_server(s, &fallback);

        for (size_t j = 0; !error && j + 1 < s->count; j++)
                if (lb_server_compare(&s->server[j], &s->server[s->count - 1]) == 0) {
                        s->count--;
                        if (in_use)
                                s->server[j] = s->server[s->count];
                        break;
                }
        return error;
}

int farm_build_service(const struct farm *f, size_t i, instant now, struct virtual_service *ret_service)
{
        const struct plan_service *p = &f->plan->service[i];
        const struct farm_service *s = &f->service[i];
        bool fallback = !s->up && p->has_fallback, spare = can_spare_reserves(f, i, now);

        *ret_service = p->service;
        ret_service->count = 0;
        ret_service->capacity = p->server_count + 1;
        ret_service->server = calloc(ret_service->capacity, sizeof(*ret_service->server));
        int error = ret_service->server ? 0 : -ENOMEM;
        for (size_t j = 0; j < p->server_count && !error; j++) {
                struct real_server r = p->server[j].real;
                if (!needs_table_entry(p, &s->server[j]))
                        continue;
                /* If too few servers are healthy (fewer than `quorum`), the remaining ones would be
                 * overloaded. Give them weight 0, so that they keep their existing connections while the
                 * fallback server gets the new ones. */
                r.weight = fallback || (spare && is_reserve(&s->server[j]))
                                   ? 0
                                   : current_weight(f, p, &p->server[j], &s->server[j], now);
                error = lb_service_add_server(ret_service, &r);
        }
        if (!error && (fallback || s->fallback_until.us))
                error = add_fallback(ret_service, p->fallback, fallback);
        if (error)
                lb_service_free_servers(ret_service);
        else
                lb_service_sort_servers(ret_service);
        return error;
}

const struct director_plan *farm_get_plan(const struct farm *f)
{
        return f->plan;
}

int farm_build_table(const struct farm *f, instant now, struct lb_table *ret_table)
{
        int error = 0;

        *ret_table = (struct lb_table){0};
        for (size_t i = 0; i < f->plan->service_count && !error; i++) {
                struct virtual_service s;
                error = farm_build_service(f, i, now, &s);
                if (!error)
                        error = lb_table_add_with_servers(ret_table, &s);
        }
        if (error)
                lb_table_free(ret_table);
        else
                lb_table_sort(ret_table, nullptr);
        return error;
}

bool farm_is_check_slow(const struct farm *f, size_t check)
{
        return f->probe[check].condition == CONDITION_SLOW && f->check_state[check] == CHECK_STATE_UP;
}

bool farm_is_service_up(const struct farm *f, size_t service)
{
        return f->service[service].up;
}

enum server_state farm_server_state(const struct farm *f, size_t service, size_t server)
{
        const struct farm_server *s = &f->service[service].server[server];

        return s->drained && s->state != SERVER_DISABLED ? SERVER_DRAINED : effective_server_state(s);
}

size_t farm_find_failed_check(const struct farm *f, size_t service, size_t server)
{
        const struct plan_server *planned = &f->plan->service[service].server[server];
        const struct farm_server *s = &f->service[service].server[server];

        if (s->state != SERVER_DOWN || s->drained || s->in_maintenance)
                return SIZE_MAX;
        for (size_t k = 0; k < planned->check_count; k++)
                if (f->check_state[planned->check[k]] == CHECK_STATE_DOWN)
                        return planned->check[k];
        return SIZE_MAX;
}

const char *farm_server_state_name(enum server_state state)
{
        static const char *const names[] = {
                [SERVER_UNKNOWN] = "unknown",       [SERVER_UP] = "up",
                [SERVER_SLOW_START] = "slow-start", [SERVER_DOWN] = "down",
                [SERVER_DRAINED] = "drained",       [SERVER_DISABLED] = "off",
        };

        return names[state];
}
