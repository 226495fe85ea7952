/* Connects an `address` resource to its cloud provider: reports the result of the start, the machine to which
 * the provider routes the address, and the problems.
 *
 * An error of the API is never a failure of the resource, because a restart would not help. If the address is
 * not obtained, this node merely becomes less preferred, and keeps trying as long as it has the group.
 *
 * The last known holder of the address is kept in a note that is replicated to all nodes. That node can start
 * the address while the API is down, and placement prefers it among degraded nodes. */
#include "resource/types/address/address_provider.h"

#include "base/duration.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "net/cloud/account.h"
#include "resource/engine/exec/program.h"

#include <errno.h>
#include <stdlib.h>

#define ASSIGNMENT_TEXT_SIZE  128
#define HOLDER_NOTE_NAME_SIZE (IP_TEXT_SIZE + 16)
/* How long a start tries in vain to take the address from a node that is online, before that node is
 * preferred. */
#define GIVE_WAY_DELAY span_s(10)
/* If the cloud provider does not assign the address to this node in time, other nodes are preferred for this
 * many times `provider-timeout`. A successful API check ends this period early only if the previous one has
 * failed. Otherwise the check cannot detect the cause. */
#define NODE_AVOIDANCE_TIMEOUT_FACTOR 5
#define SWITCHOVER_API_CHECK_TRIES    2
/* Time limit for testing the provider's API before a switchover to this node. */
#define SWITCHOVER_CHECK_TIMEOUT span_s(30)
/* To cancel a switchover to this node, the resource reports for this long that the node cannot run the group.
 * The group then stays on its current node. */
#define SWITCHOVER_DECLINE_DURATION span_ms(500)

/* The stages of the test of the provider's API that precedes a switchover to this node. */
enum switchover_stage { SWITCHOVER_NONE, SWITCHOVER_CHECKING, SWITCHOVER_PASSED, SWITCHOVER_DECLINING };

struct address_provider {
        struct resource *r;
        struct cloud_address cloud;
        span interval; /* The setting `provider-interval`. */
        struct readiness_check check;
        struct loop_timer *timer; /* Calls on_report_timer(). */
        instant started_at;
        /* The start has succeeded in the group's epoch `started_epoch`. */
        bool was_started;
        struct engine_epoch started_epoch;
        bool loss_reported;

        /* Other nodes should be preferred for the group, because an assignment or an API test has failed
         * here. */
        bool avoided;
        const struct problem_type *avoid_problem;
        instant avoided_until;
        char avoid_reason[CLOUD_ERROR_SIZE + 128];
        uint32_t recheck;

        struct {
                struct engine_epoch epoch;
                enum switchover_stage stage;
                instant since, deadline;
                unsigned failures;
        } switchover;
        char text[ASSIGNMENT_TEXT_SIZE + CLOUD_ERROR_SIZE + 128];
};

static bool is_same_epoch(struct engine_epoch a, struct engine_epoch b)
{
        return a.term == b.term && a.n == b.n;
}

static bool is_assignment_missing(const struct address_provider *p)
{
        return p->cloud.state.missing_since.us != INSTANT_NEVER.us;
}

static const char *describe_assignment(const struct reconcile_state *s,
                                       char text[static ASSIGNMENT_TEXT_SIZE])
{
        if (s->accepted && instant_before(s->read_at, s->written_at))
                text_copy(text, ASSIGNMENT_TEXT_SIZE,
                          "the provider has accepted the assignment, but has not confirmed it");
        else if (s->presumed && s->location != CLOUD_ASSIGNED_HERE)
                text_copy(text, ASSIGNMENT_TEXT_SIZE, "the provider last routed it to this node");
        else if (s->location == CLOUD_ASSIGNED_HERE)
                text_format(text, ASSIGNMENT_TEXT_SIZE, "the provider routes it to this node%s%s%s",
                            s->holder[0] ? " (" : "", s->holder, s->holder[0] ? ")" : "");
        else if (s->location == CLOUD_ASSIGNMENT_PENDING && s->holder[0])
                text_format(text, ASSIGNMENT_TEXT_SIZE, "the provider reports its status as %s", s->holder);
        else if (s->location == CLOUD_ASSIGNED_ELSEWHERE)
                text_format(text, ASSIGNMENT_TEXT_SIZE, "the provider routes it to %s",
                            s->holder[0] ? s->holder : "another machine");
        else
                text_copy(text, ASSIGNMENT_TEXT_SIZE,
                          s->location == CLOUD_UNASSIGNED           ? "the provider routes it to no machine"
                          : s->location == CLOUD_ASSIGNMENT_PENDING ? "the provider is moving it"
                                                                    : "the provider's view is unknown");
        return text;
}

/* Returns a message that explains why the address is not known to be routed to this node: the latest API
 * error, or else where the provider says the address is. */
static const char *unconfirmed_reason(const struct address_provider *p,
                                      char text[static ASSIGNMENT_TEXT_SIZE])
{
        const char *error = reconcile_error(&p->cloud.state);

        return error[0] ? error : describe_assignment(&p->cloud.state, text);
}

/* Copies the current interface name, maintenance mode and polling interval into `p->cloud`, and reschedules
 * the next request to the provider's API. */
static void refresh_cloud_request(struct address_provider *p)
{
        struct cloud_vip *s = &p->cloud.request.vip;
        span interval = cloud_address_poll_interval(&p->cloud, p->interval);

        memset(s->device, 0, sizeof(s->device));
        text_copy(s->device, sizeof(s->device), address_device(resource_get_address(p->r)));
        if (p->cloud.state.passive && !p->r->maintenance)
                reconcile_force_recheck(&p->cloud.state, instant_now());
        p->cloud.state.passive = p->r->maintenance && p->r->state == RESOURCE_STARTED;
        p->cloud.state.slow_api = s->type == PROVIDER_SCRIPT;
        p->cloud.state.interval = p->check.retry_interval = interval;
        p->check.interval = span_multiply(interval, 2);
        cloud_address_reschedule(&p->cloud);
}

/* --- The last known holder --- */

static const char *format_holder_note_name(const struct ip *ip, char name[static HOLDER_NOTE_NAME_SIZE])
{
        char text[IP_TEXT_SIZE];

        text_format(name, HOLDER_NOTE_NAME_SIZE, "provider/%s", ip_format(ip, text));
        return name;
}

int address_provider_find_holder(const struct engine_note_store *notes, void *user,
                                 const struct config *config, const struct ip *ip)
{
        char name[HOLDER_NOTE_NAME_SIZE];
        const char *node = notes ? notes->get(user, format_holder_note_name(ip, name)) : nullptr;

        return node ? config_find_node(config, node) : -1;
}

static int find_holder(const struct address_provider *p)
{
        const struct engine_setup *s = &p->r->context->setup;

        return address_provider_find_holder(s->notes, s->user, s->config, &p->cloud.request.vip.ip);
}

static bool is_holder(const struct address_provider *p)
{
        return find_holder(p) == p->r->context->setup.self;
}

/* Records that the holder is this node, or that it is unknown. If that fails, the next reply repeats it. */
static void record_holder(const struct address_provider *p, bool self)
{
        const struct engine_setup *s = &p->r->context->setup;
        char name[HOLDER_NOTE_NAME_SIZE];

        if (s->notes && find_holder(p) != (self ? s->self : -1))
                (void)s->notes->put(s->user, format_holder_note_name(&p->cloud.request.vip.ip, name),
                                    self ? s->config->node[s->self].name : nullptr);
}

static void update_holder(const struct address_provider *p, enum cloud_operation operation,
                          const struct cloud_reply *reply)
{
        const struct reconcile_state *s = &p->cloud.state;
        bool absent = reply->location == CLOUD_ASSIGNED_ELSEWHERE || reply->location == CLOUD_UNASSIGNED;

        if (operation == CLOUD_ASSIGN && (reply->accepted || reply->result == CLOUD_OK))
                record_holder(p, reply->accepted);
        /* A standby's read can be older than another node's assignment, so it does not replace a holder. */
        else if (reply->location == CLOUD_ASSIGNED_HERE && (s->confirmed || find_holder(p) < 0))
                record_holder(p, true);
        else if (absent && !s->accepted && is_holder(p))
                record_holder(p, false);
}

/* --- Events for the group --- */

/* Returns the time by which the provider must have assigned the address to this node. After that time, other
 * nodes are preferred. Returns INSTANT_NEVER if no such deadline applies. */
static instant assignment_deadline(const struct address_provider *p)
{
        const struct reconcile_state *s = &p->cloud.state;

        if (!s->wanted || s->confirmed || s->passive || p->avoided)
                return INSTANT_NEVER;
        return instant_add(p->r->state == RESOURCE_STARTING ? p->started_at : s->missing_since,
                           p->cloud.request.vip.timeout);
}

/* Returns the time at which a start whose requests fail gives way to the node that still gets the traffic, or
 * INSTANT_NEVER. */
static instant give_way_deadline(const struct address_provider *p)
{
        const struct engine_setup *s = &p->r->context->setup;
        int holder = find_holder(p);

        if (!address_provider_is_starting(p) || p->avoided || p->cloud.state.writing.count == 0 ||
            holder < 0 || holder == s->self || !s->is_offline || s->is_offline(s->user, holder))
                return INSTANT_NEVER;
        return instant_add(p->started_at, GIVE_WAY_DELAY);
}

static void deprioritize_node(struct address_provider *p, instant until, const struct problem_type *problem,
                              const char *what, const char *cause)
{
        p->avoided = true;
        p->avoided_until = until;
        p->avoid_problem = problem;
        text_format(p->avoid_reason, sizeof(p->avoid_reason), "%s: %s", what, cause);
}

static void deprioritize_node_if_stuck(struct address_provider *p, instant now)
{
        instant until =
                instant_add(now, span_multiply(p->cloud.request.vip.timeout, NODE_AVOIDANCE_TIMEOUT_FACTOR));
        char view[ASSIGNMENT_TEXT_SIZE];
        const char *cause = unconfirmed_reason(p, view);
        instant deadline = assignment_deadline(p);

        if (deadline.us != INSTANT_NEVER.us && reconcile_has_too_many_refusals(&p->cloud.state))
                deprioritize_node(p, until, &problem_provider_refused, "cannot be assigned to this node",
                                  cause);
        else if (instant_reached(now, deadline))
                deprioritize_node(p, until, &problem_provider_unreachable,
                                  "was not assigned to this node within 'provider-timeout'", cause);
        else if (instant_reached(now, give_way_deadline(p)))
                deprioritize_node(p, until, &problem_provider_unreachable,
                                  "cannot be moved here from the node that still gets its traffic", cause);
}

static void report_started(struct address_provider *p)
{
        p->was_started = true;
        p->started_epoch = p->r->epoch;
        resource_set_seen_running(p->r, true);
        resource_report(p->r, RESOURCE_EV_STARTED, "%s", "");
}

static void report_assignment_change(struct address_provider *p)
{
        char view[ASSIGNMENT_TEXT_SIZE];

        p->loss_reported = !p->loss_reported;
        if (!p->loss_reported)
                resource_report_phrase(p->r, RESOURCE_EV_INFO,
                                       "is assigned to this node again by the provider");
        else
                resource_report_phrase(p->r, RESOURCE_EV_INFO, "is not assigned to this node, because %s; %s",
                                       describe_assignment(&p->cloud.state, view),
                                       p->cloud.state.passive ? "not assigning it during maintenance"
                                                              : "assigning it again");
}

static void decline_switchover(struct address_provider *p, const char *cause)
{
        p->switchover.stage = SWITCHOVER_DECLINING;
        p->switchover.deadline = instant_now();
        deprioritize_node(p, p->switchover.deadline, &problem_provider_unreachable,
                          "cannot be assigned to this node", cause);
}

/* Moves the API test that precedes a switchover to its next stage. Called when `p->switchover.deadline` is
 * reached. */
static void advance_switchover_api_check(struct address_provider *p)
{
        if (p->switchover.stage == SWITCHOVER_CHECKING) {
                decline_switchover(p, "the check of the provider's API has timed out");
        } else if (p->switchover.stage == SWITCHOVER_PASSED) {
                p->switchover.stage = SWITCHOVER_NONE;
                resource_report_phrase(p->r, RESOURCE_EV_INFO,
                                       "has passed the check of the provider's API before the switchover");
        } else if (!p->r->ineligible) {
                p->switchover.deadline = instant_add(instant_now(), SWITCHOVER_DECLINE_DURATION);
                resource_report_phrase(p->r, RESOURCE_EV_INELIGIBLE,
                                       "has failed the check of the provider's API before the switchover");
        } else {
                p->switchover.stage = SWITCHOVER_NONE;
                resource_report_phrase(p->r,
                                       address_has_carrier(resource_get_address(p->r)) ? RESOURCE_EV_ELIGIBLE
                                                                                       : RESOURCE_EV_INFO,
                                       "has declined the switchover");
        }
}

static void set_report_timer(struct address_provider *p, instant now)
{
        instant next = instant_min(assignment_deadline(p),
                                   p->switchover.stage ? p->switchover.deadline : INSTANT_NEVER);

        if (address_provider_is_starting(p))
                next = instant_min(next,
                                   instant_min(reconcile_usable_at(&p->cloud.state), give_way_deadline(p)));
        if (next.us == INSTANT_NEVER.us)
                loop_timer_cancel(p->timer);
        else
                loop_timer_set(p->timer, span_between(now, next));
}

/* Reports one pending change of the provider's state to the group, and sets the timer to handle any further
 * changes. Nothing may follow the report, because the group might react by freeing the resource. */
static void on_report_timer(void *user)
{
        struct address_provider *p = user;
        const struct reconcile_state *s = &p->cloud.state;
        bool starting = address_provider_is_starting(p);
        instant now = instant_now();

        deprioritize_node_if_stuck(p, now);
        p->avoided &= !s->confirmed;
        loop_timer_set_soon(p->timer);
        if (p->avoided != p->r->less_preferred)
                resource_report_phrase(
                        p->r, p->avoided ? RESOURCE_EV_PREFERENCE_LOWERED : RESOURCE_EV_PREFERENCE_RESTORED,
                        "%s", p->avoided ? p->avoid_reason : "can be assigned to this node again");
        else if (starting && instant_reached(now, reconcile_usable_at(s)))
                report_started(p);
        else if (s->wanted && !starting && (p->loss_reported ? s->confirmed : is_assignment_missing(p)))
                report_assignment_change(p);
        else if (p->switchover.stage && instant_reached(now, p->switchover.deadline))
                advance_switchover_api_check(p);
        else
                set_report_timer(p, now);
}

/* --- Replies --- */

static void request_switchover_check(struct address_provider *p)
{
        p->cloud.state.check_requested = p->cloud.state.check_urgent = true;
}

static void on_switchover_check_reply(struct address_provider *p, instant sent,
                                      const struct cloud_reply *reply)
{
        if (instant_before(sent, p->switchover.since) ||
            (reply->result != CLOUD_OK && ++p->switchover.failures < SWITCHOVER_API_CHECK_TRIES)) {
                request_switchover_check(p);
        } else if (reply->result == CLOUD_OK) {
                p->switchover.stage = SWITCHOVER_PASSED;
                p->switchover.deadline = instant_now();
        } else {
                decline_switchover(p, reply->error);
        }
}

static void on_check_reply(struct address_provider *p, instant sent, const struct cloud_reply *reply)
{
        instant now = instant_now();

        if (reply->result == CLOUD_OK) {
                if (p->check.failures > 0)
                        p->avoided_until = now;
                readiness_record_success(&p->check, now);
                p->avoided &= p->cloud.state.wanted || !instant_reached(now, p->avoided_until);
        } else {
                readiness_record_failure(&p->check, now,
                                         reply->result == CLOUD_REFUSED ? &problem_provider_refused
                                                                        : &problem_provider_unreachable,
                                         "%s", reply->error);
        }
        if (p->switchover.stage == SWITCHOVER_CHECKING)
                on_switchover_check_reply(p, sent, reply);
}

static void on_provider_reply(void *user, enum cloud_operation operation, instant sent,
                              const struct cloud_reply *reply)
{
        struct address_provider *p = user;

        update_holder(p, operation, reply);
        if (operation == CLOUD_CHECK_ASSIGNABLE)
                on_check_reply(p, sent, reply);
        refresh_cloud_request(p);
        loop_timer_set_soon(p->timer);
}

static instant assignment_permitted_until(void *user)
{
        const struct address_provider *p = user;

        return p->r->maintenance && p->r->state == RESOURCE_STARTED ? INSTANT_LONG_AGO
                                                                    : p->r->context->lease_end;
}

/* --- Operations --- */

int address_provider_reconfigure(struct address_provider *p, const struct config_resource *config)
{
        struct resource_context *world = p->r->context;
        const struct config *c = world->setup.config;
        struct cloud_request before = p->cloud.request;
        char program[PROGRAM_PATH_SIZE];
        struct cloud_setup setup = {
                .loop = world->setup.loop,
                .accounts = &world->cloud_accounts,
                .program = program_find_helper(&world->setup, "haven-cloud", program) ? program : "",
                .nodes = c->node_count};

        cloud_request_from_config(config, c->node[world->setup.self].name, &p->cloud.request);
        p->cloud.group = p->r->group;
        int error = cloud_address_register(&p->cloud, &setup);
        if (error) {
                p->cloud.request = before;
                return error;
        }
        p->interval = config->address.provider.interval;
        p->cloud.state.check_requested = p->check.has_result || p->check.running;
        reconcile_force_recheck(&p->cloud.state, instant_now());
        refresh_cloud_request(p);
        return 0;
}

int address_provider_new(struct resource *r, struct address_provider **ret_provider)
{
        struct address_provider *p = malloc(sizeof(*p));

        if (!p)
                return -ENOMEM;
        *p = (struct address_provider){.r = r,
                                       .cloud = {.permitted_until = assignment_permitted_until,
                                                 .on_reply = on_provider_reply,
                                                 .user = p},
                                       .check = {.subject = "the provider's API",
                                                 .conclusive_after = span_s(9),
                                                 .expected_duration = span_s(5)},
                                       .timer = loop_timer_new(r->context->setup.loop, on_report_timer, p)};
        reconcile_init(&p->cloud.state, r->config.address.provider.interval);
        *ret_provider = p;
        int error = p->timer ? address_provider_reconfigure(p, &r->config) : -ENOMEM;
        /* Keep only the provider's type. The other settings point into the configuration, which a reload
         * frees. */
        r->config.address.provider = (struct config_provider){.type = r->config.address.provider.type};
        return error;
}

void address_provider_free(struct address_provider *p)
{
        cloud_address_unregister(&p->cloud);
        loop_timer_free(p->timer);
        free(p);
}

static void request_assignment(struct address_provider *p, enum reconcile_start start)
{
        p->started_at = instant_now();
        p->loss_reported = false;
        if (p->switchover.stage != SWITCHOVER_DECLINING)
                p->switchover.stage = SWITCHOVER_NONE;
        reconcile_acquire(&p->cloud.state, p->started_at, start);
        refresh_cloud_request(p);
        loop_timer_set_soon(p->timer);
}

void address_provider_start(struct address_provider *p)
{
        enum cloud_location known = p->cloud.state.location;

        /* If the address has already been started in this epoch, the group is only resuming after a freeze,
         * and the address is probably still routed here. Report success at once. */
        if (p->was_started && is_same_epoch(p->started_epoch, p->r->epoch)) {
                request_assignment(p, find_holder(p) < 0 || is_holder(p) ? RECONCILE_CONTINUE
                                                                         : RECONCILE_TAKE_OVER);
                report_started(p);
        } else if (is_holder(p)) {
                request_assignment(p, RECONCILE_RETURN);
        } else {
                bool elsewhere = find_holder(p) >= 0 || known != CLOUD_LOCATION_UNKNOWN;
                request_assignment(p, elsewhere ? RECONCILE_TAKE_OVER : RECONCILE_DISCOVER);
        }
}

bool address_provider_is_starting(const struct address_provider *p)
{
        return p->cloud.state.wanted && p->r->state == RESOURCE_STARTING;
}

bool address_provider_adopt(struct address_provider *p)
{
        if (!resource_was_seen_running(p->r))
                return false;
        p->was_started = true;
        p->started_epoch = p->r->epoch;
        request_assignment(p, RECONCILE_CONTINUE);
        return true;
}

void address_provider_stop(struct address_provider *p)
{
        reconcile_release(&p->cloud.state);
        resource_set_seen_running(p->r, false);
}

void address_provider_verify(struct address_provider *p)
{
        reconcile_force_recheck(&p->cloud.state, instant_now());
        refresh_cloud_request(p);
}

static struct wait describe_switchover_wait(const struct address_provider *p)
{
        if (p->switchover.stage == SWITCHOVER_NONE)
                return NO_WAIT;
        return wait_until(p->switchover.deadline, "the provider's API has confirmed that %s can be assigned",
                          p->r->config.name);
}

struct wait address_provider_delays_switchover(struct address_provider *p, struct engine_epoch epoch)
{
        /* Test the API only once per switchover. Also skip the test if this node has already asked that
         * others be preferred: it was chosen anyway, so no other node can run the group. The last known
         * holder does not need the API. */
        if (p->avoided || is_holder(p) || is_same_epoch(p->switchover.epoch, epoch))
                return describe_switchover_wait(p);
        p->switchover.epoch = epoch;
        p->switchover.stage = SWITCHOVER_CHECKING;
        p->switchover.failures = 0;
        p->switchover.since = instant_now();
        p->switchover.deadline = instant_add(p->switchover.since, SWITCHOVER_CHECK_TIMEOUT);
        request_switchover_check(p);
        refresh_cloud_request(p);
        loop_timer_set_soon(p->timer);
        return describe_switchover_wait(p);
}

bool address_provider_declines_switchover(const struct address_provider *p)
{
        return p->switchover.stage == SWITCHOVER_DECLINING;
}

void address_provider_report_problems(struct address_provider *p, const struct problem_sink *to)
{
        char view[ASSIGNMENT_TEXT_SIZE];

        if (p->recheck != to->recheck_generation)
                p->avoided_until = INSTANT_LONG_AGO;
        p->recheck = to->recheck_generation;
        if (readiness_begin_if_due(&p->check, to))
                p->cloud.state.check_requested = true;
        refresh_cloud_request(p);
        readiness_report(&p->check, to);
        if (is_assignment_missing(p) || address_provider_is_starting(p))
                problem_raise(to, &problem_provider_unassigned,
                              "the address is not assigned to the active node: %s",
                              unconfirmed_reason(p, view));
        else if (p->avoided && !p->cloud.state.wanted && p->check.failures == 0)
                problem_raise(to, p->avoid_problem, "the address %s", p->avoid_reason);
}

const char *address_provider_status_text(struct address_provider *p)
{
        const struct reconcile_state *s = &p->cloud.state;
        const struct address *a = resource_get_address(p->r);
        const char *error = s->wanted ? reconcile_error(s) : p->check.failures > 0 ? p->check.cause : "";
        char view[ASSIGNMENT_TEXT_SIZE], age[SPAN_TEXT_SIZE + 16] = "", time[SPAN_TEXT_SIZE];
        int64_t seconds = span_between(s->read_at, instant_now()).us / 1000000;
        bool was_read = s->location != CLOUD_LOCATION_UNKNOWN && !instant_before(s->read_at, s->written_at);

        if (address_state(a) == ADDRESS_WAITING)
                return address_status_text(a);
        if (was_read && seconds < 120)
                text_format(age, sizeof(age), ", read %d s ago", (int)seconds);
        else if (was_read)
                text_format(age, sizeof(age), ", read %s ago", duration_format(span_s(seconds), time));
        text_format(p->text, sizeof(p->text), "%s%s%s%s", describe_assignment(s, view), age,
                    error[0] ? "; " : "", error);
        return p->text;
}
