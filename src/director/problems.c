/* Reports a director's problems to the cluster's problem list: failed virtual services and real servers while
 * it is active, and failed readiness checks while it is on standby. */
#include "director/director_internal.h"

#include "base/problem/types.h"
#include "base/text.h"

#include <string.h>

/* Maximum number of failed virtual services that are reported as separate problems. The same limit applies to
 * real servers. */
#define SEPARATE_PROBLEMS_MAX 16
/* Real servers with USE_ONCE_HEALTHY count as down until their first check succeeds. If a virtual service is
 * down only for that reason, its problem stays unconfirmed for this long. */
#define FIRST_CHECK_GRACE_US span_s(30).us

/* ---- the active director ---- */

struct server_list {
        const struct real_server *server[SEPARATE_PROBLEMS_MAX];
        size_t count;
};

void director_check_ip_forwarding(struct director *d)
{
        char text[sizeof(d->forwarding_error)] = "";

        if (d->active)
                plan_lacks_ip_forwarding(d->plan, text);
        if (strcmp(text, d->forwarding_error) == 0)
                return;
        memcpy(d->forwarding_error, text, sizeof(text));
        if (text[0])
                d->setup.on_event(d->setup.user, DIRECTOR_EV_MESSAGE, d->forwarding_error);
}

/* Formats "CHECK is down: REASON" for a server that has failed a check. Returns false if the server has not
 * failed one. */
static bool describe_failure(const struct director *d, size_t service, size_t server,
                             char text[static PROBLEM_TEXT_SIZE])
{
        size_t check = farm_find_failed_check(d->farm, service, server);
        char reason[REASON_TEXT_SIZE];
        struct check_result result;

        if (check == SIZE_MAX)
                return false;
        text_format(text, PROBLEM_TEXT_SIZE, "%s is down: %s", d->plan->check[check].name,
                    director_get_check_result(d, check, &result, reason) ? reason
                                                                         : "no check result is available");
        return true;
}

/* Returns whether the service is down. A service that is configured with only a fallback server does not
 * count as down. */
static bool is_service_down(const struct director *d, size_t service)
{
        const struct plan_service *p = &d->plan->service[service];

        return (p->server_count > 0 || !p->has_fallback) &&
               (!farm_is_service_up(d->farm, service) || farm_count_usable_servers(d->farm, service) == 0);
}

static void raise_service_down_problem(const struct director *d, size_t service,
                                       const struct problem_sink *to)
{
        const struct plan_service *p = &d->plan->service[service];
        char name[SERVICE_KEY_TEXT_SIZE], object[PROBLEM_OBJECT_SIZE], failure[PROBLEM_TEXT_SIZE] = "";
        struct problem_sink about = *to;
        bool unchecked = false;

        for (size_t i = 0; i < p->server_count && !describe_failure(d, service, i, failure); i++)
                unchecked |= p->server[i].use == USE_ONCE_HEALTHY &&
                             farm_server_state(d->farm, service, i) == SERVER_DOWN;
        text_format(object, sizeof(object), "virtual %s", lb_service_key_format(&p->service.key, name));
        about.object = object;
        struct problem *problem = problem_raise(
                &about, &problem_virtual_service_down,
                "%s has %zu of %zu real servers in use and requires %u%s%s%s", name,
                farm_count_usable_servers(d->farm, service), p->server_count, p->quorum ? p->quorum : 1,
                p->has_fallback ? "; the fallback server answers the clients instead"
                : farm_count_tolerated_servers(d->farm, service)
                        ? "; those that accept connections still get the clients"
                        : "",
                failure[0] ? "; " : "", failure);
        if (unchecked && !failure[0] && to->wall_us - problem->since_us < FIRST_CHECK_GRACE_US)
                problem->confirmed = false;
}

static bool is_server_listed(const struct server_list *listed, const struct real_server *r)
{
        for (size_t i = 0; i < listed->count; i++)
                if (listed->server[i]->port == r->port && ip_equal(&listed->server[i]->ip, &r->ip))
                        return true;
        return false;
}

/* Returns whether the server has answered a check that selects a role, and has another role. */
static bool has_other_role(const struct director *d, size_t service, size_t check)
{
        const struct config_check *c = &d->plan->check[check].check;
        char reason[REASON_TEXT_SIZE];
        struct check_result r;

        if (d->plan->service[service].file != SIZE_MAX || !director_get_check_result(d, check, &r, reason))
                return false;
        if (c->type == CHECK_POSTGRESQL || c->type == CHECK_MYSQL)
                return r.reason == REASON_MISMATCH && r.detail;
        return c->strict &&
               (r.reason == REASON_MISMATCH || (r.reason == REASON_BAD_STATUS && r.detail == 503));
}

/* Only TCP guarantees a reply. One connection without a reply can be the client's fault. */
static bool lacks_replies(const struct director *d, const struct plan_service *p, const struct real_server *r)
{
        const struct lb_table *counted =
                d->backend == &director_nft_backend ? &d->actual : &d->ipvs.last_read;
        const struct virtual_service *s = lb_table_find_service(counted, &p->service.key);

        r = s ? lb_service_find_server(s, &r->ip, r->port) : nullptr;
        return r && r->forward == FORWARD_MASQ && r->weight > 0 && r->unanswered > 1 &&
               (s->key.mark ? director_has_unanswered_handshakes(d, &r->ip) : s->key.protocol == IPPROTO_TCP);
}

/* Raises a problem for each failed server of the service. A server that belongs to several services is listed
 * once. Returns false if the list is full. */
static bool raise_server_down_problems(const struct director *d, size_t service, struct server_list *listed,
                                       const struct problem_sink *to)
{
        const struct plan_service *p = &d->plan->service[service];
        char name[SERVER_TEXT_SIZE], object[PROBLEM_OBJECT_SIZE], failure[PROBLEM_TEXT_SIZE];
        struct problem_sink about = *to;

        about.object = object;
        for (size_t i = 0; i < p->server_count; i++) {
                const struct real_server *r = &p->server[i].real;
                size_t check = farm_find_failed_check(d->farm, service, i);
                if ((check == SIZE_MAX ? !lacks_replies(d, p, r) : has_other_role(d, service, check)) ||
                    is_server_listed(listed, r))
                        continue;
                if (listed->count == SEPARATE_PROBLEMS_MAX)
                        return false;
                listed->server[listed->count++] = r;
                text_format(object, sizeof(object), "real %s", lb_endpoint_format(&r->ip, r->port, name));
                if (describe_failure(d, service, i, failure))
                        problem_raise(&about, &problem_real_server_down, "%s", failure);
                else
                        problem_raise(&about, &problem_real_server_no_replies,
                                      "%s gets connections, but no reply returns", name);
        }
        return true;
}

/* Raises the problems of all services and servers. The servers of a service that is down are not reported
 * separately. */
static void raise_service_and_server_problems(const struct director *d, const struct problem_sink *to)
{
        struct problem_sink cluster = *to;
        struct server_list listed = {0};
        size_t down = 0;
        bool all_listed = true;

        cluster.node = "";
        for (size_t i = 0; i < d->plan->service_count; i++) {
                if (!is_service_down(d, i))
                        all_listed = all_listed && raise_server_down_problems(d, i, &listed, &cluster);
                else if (down++ < SEPARATE_PROBLEMS_MAX)
                        raise_service_down_problem(d, i, &cluster);
        }
        if (down > SEPARATE_PROBLEMS_MAX)
                problem_raise(
                        &cluster, &problem_virtual_service_down,
                        "%zu virtual services are down, of which only %d are listed as separate problems; 'haven lvs' on the active node shows all of them",
                        down, SEPARATE_PROBLEMS_MAX);
        if (!all_listed)
                problem_raise(
                        &cluster, &problem_real_server_down,
                        "more than %d real servers are down, and the rest are not listed as separate problems; 'haven lvs' on the active node shows all of them",
                        SEPARATE_PROBLEMS_MAX);
}

/* Raises one problem for all slow servers, which usually have a common cause. */
static void raise_slow_server_problem(const struct director *d, const struct problem_sink *to)
{
        char text[REASON_TEXT_SIZE];
        struct check_result result;

        for (size_t i = 0; i < d->plan->check_count; i++)
                if (farm_is_check_slow(d->farm, i) && director_get_check_result(d, i, &result, text)) {
                        problem_raise(to, &problem_check_slow, "%s is slow: %s", d->plan->check[i].name,
                                      text);
                        return;
                }
}

/* ---- the standby ---- */

static void on_nft_probed(void *user, int error, const char *text)
{
        struct director *d = user;

        d->nft_probe = nullptr;
        if (error)
                readiness_record_failure(&d->readiness, instant_now(), &problem_director_not_ready,
                                         "cannot use nftables: %s", text);
        else
                readiness_record_success(&d->readiness, instant_now());
}

/* Starts the readiness check, which tests whether this standby node could take over. The check always
 * verifies that IP forwarding is enabled if it is needed. With IPVS, nothing else is tested, because the
 * preloaded table proves that the kernel supports IPVS. With nftables, a standby node has no table, so the
 * check verifies that the services are supported and that haven-nft can read the ruleset. */
static void start_readiness_check(struct director *d, instant now)
{
        char why[PLAN_ERROR_SIZE];
        bool nft = d->backend == &director_nft_backend;

        if ((nft && !plan_is_supported_by_nft(d->plan, why)) || plan_lacks_ip_forwarding(d->plan, why)) {
                readiness_record_failure(&d->readiness, now, &problem_director_not_ready, "%s", why);
        } else if (!nft) {
                readiness_record_success(&d->readiness, now);
        } else {
                int error = nft_job_start(d->setup.loop, d->nft.program, d->nft.table, NFT_JOB_READ_DIGEST,
                                          nullptr, 0, on_nft_probed, d, &d->nft_probe);
                if (error)
                        readiness_record_failure(&d->readiness, now, &problem_director_not_ready,
                                                 "cannot run %s: %s", d->nft.program, strerror(-error));
        }
}

void director_report_problems(struct director *d, const struct problem_sink *to)
{
        if (d->active) {
                readiness_record_success(&d->readiness, to->now);
                if (director_error_text(d)[0])
                        problem_raise(to, &problem_director_not_forwarding, "%s", director_error_text(d));
                raise_service_and_server_problems(d, to);
                raise_slow_server_problem(d, to);
        } else if (director_maintains_table(d) && d->error_text[0]) {
                problem_raise(to, &problem_director_not_ready, "%s", d->error_text);
        } else {
                if (!d->nft_probe && d->task != TASK_START && readiness_begin_if_due(&d->readiness, to))
                        start_readiness_check(d, to->now);
                readiness_report(&d->readiness, to);
        }
}
