/* A farm tracks which real servers of a director are healthy, and computes the desired kernel table from that
 * state.
 *
 * This module performs no I/O. Its inputs are check results, drain requests and the time. After farm_new(),
 * it allocates only the results that it returns. Services, servers and checks are identified by their indexes
 * in the plan.
 *
 * A server that has no check result yet receives connections only while too few other servers are left. A
 * director that has just started thus serves clients before its first checks complete. A server marked
 * USE_ONCE_HEALTHY must pass its checks in any case.
 *
 * Two decisions depend on the other servers of the service. A server whose check has stalled is down only if a
 * healthy one can replace it, and a server with `fails_open` stays in use if none can. */
#pragma once

#include "base/instant.h"
#include "director/plan.h"
#include "monitor/check/reason.h"

struct farm;

/* The state of a real server, which determines its entry in the table. */
enum server_state {
        SERVER_UNKNOWN, /* The server has not been checked yet. */
        SERVER_UP,
        SERVER_SLOW_START, /* recovered; its weight is still rising */
        SERVER_DOWN,
        SERVER_DRAINED,  /* weight 0 at an operator's request */
        SERVER_DISABLED, /* never used */
};

/* Creates a farm. `plan` must outlive the farm. Returns NULL if out of memory. */
struct farm *farm_new(const struct director_plan *plan);
void farm_free(struct farm *f);
const struct director_plan *farm_get_plan(const struct farm *f);

/* Records the result of a health check. Returns true if a server changed state. The caller must then update
 * the services that farm_pop_changed_service() returns. */
bool farm_record_check_result(struct farm *f, size_t check, enum check_state health, instant now);
/* Records the latest probe of a check; call it before farm_record_check_result(). Returns true if the caller must
 * update the changed services. */
bool farm_record_probe(struct farm *f, size_t check, enum probe_reason reason,
                       enum check_condition condition);
/* Takes initial server states from `actual`, the kernel's current table, which must be sorted. If a server
 * without a check result already has a nonzero weight there, it stays in use until a check fails. */
void farm_adopt_kernel_state(struct farm *f, const struct lb_table *actual);
/* Limits the server that `check` probes to `percent` (0 to 100) of its weight. If several checks set a limit,
 * the lowest applies. Returns true if the value changed. */
bool farm_set_weight_percent(struct farm *f, size_t check, uint8_t percent);
/* Drains or undrains a server in every service that uses it; port 0 matches every port. Returns the number of
 * matching server entries. */
size_t farm_set_drained(struct farm *f, const struct ip *ip, uint16_t port, bool drain);
/* Marks the servers with this address as about to stop. They keep their open connections, and get new ones only
 * while too few other servers are left. Returns the number of matching server entries. */
size_t farm_set_withdrawn(struct farm *f, const struct ip *ip, bool withdrawn, bool *ret_changed);
/* Takes a server into or out of maintenance. A server in maintenance is down regardless of its checks.
 * Returns true if the setting changed. */
bool farm_set_maintenance(struct farm *f, size_t service, size_t server, bool closed);
/* Advances slow starts and the draining of fallback servers, and queues the affected services. */
void farm_advance(struct farm *f, instant now);
/* Returns when farm_advance() must be called next, or INSTANT_NEVER. */
instant farm_next_deadline(const struct farm *f, instant now);

/* Dequeues the next service for which the result of farm_build_service() might have changed. Returns SIZE_MAX
 * if there is none. */
size_t farm_pop_changed_service(struct farm *f);
/* Computes the desired table entry for service `i`. The caller frees it with lb_service_free_servers().
 * Returns 0 or -ENOMEM. */
int farm_build_service(const struct farm *f, size_t i, instant now, struct virtual_service *ret_service);
/* Computes the whole desired table, sorted. The caller frees it with lb_table_free(). Returns 0 or
 * -ENOMEM. */
int farm_build_table(const struct farm *f, instant now, struct lb_table *ret_table);

bool farm_is_check_slow(const struct farm *f, size_t check);
bool farm_is_service_up(const struct farm *f, size_t service);
/* Returns the number of the service's servers that can receive new connections: those that are not down,
 * drained or disabled. */
size_t farm_count_usable_servers(const struct farm *f, size_t service);
/* Returns the number of the service's servers that are in use although they are down. */
size_t farm_count_tolerated_servers(const struct farm *f, size_t service);
enum server_state farm_server_state(const struct farm *f, size_t service, size_t server);
/* Returns the index of a check that has taken the server out of use. Returns SIZE_MAX if there is none, or if
 * the server is drained or in maintenance. */
size_t farm_find_failed_check(const struct farm *f, size_t service, size_t server);
const char *farm_server_state_name(enum server_state state); /* "unknown", "up", "slow-start", ... */
