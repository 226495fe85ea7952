/* Connects an `address` resource to its cloud provider: reports the result of the start, the provider's view
 * and the problems.
 *
 * An API that does not answer is never a failure of the resource, because a restart would not help. If the
 * address is not obtained in time, this node merely becomes less preferred. Only a refusal fails the resource. */
#include "resource/types/address/address_provider.h"

#include "base/duration.h"
#include "base/text.h"
#include "net/cloud/account.h"
#include "net/cloud/settings.h"
#include "base/problem/readiness.h"
#include "resource/engine/exec/program.h"

#include <errno.h>
#include <stdlib.h>

#define VIEW_SIZE 128
/* After an assignment has timed out, the node is avoided for this many times `provider-timeout`. A passed
 * check alone does not prove that the next assignment would work. */
#define AVOID_TIMEOUTS   5
#define SWITCHOVER_TRIES 2
#define SWITCHOVER_LIMIT span_s(30) /* The time limit of the check before a switchover. */
/* The node declines a switchover by being ineligible for this long. The group then stays where it is. */
#define DECLINE_TIME span_ms(500)

/* The stages of a switchover to this node. */
enum switchover_stage { SWITCHOVER_NONE, SWITCHOVER_CHECKING, SWITCHOVER_PASSED, SWITCHOVER_DECLINING };

struct address_provider {
        struct resource *r;
        struct cloud_address cloud;
        span interval; /* The setting `provider-interval`. */
        struct readiness check;
        struct loop_timer *timer; /* Calls report(). */
        instant started_at;
        bool was_confirmed; /* The provider has confirmed the address in `confirmed_epoch`. */
        struct engine_epoch confirmed_epoch;
        bool loss_reported;

        bool avoided; /* Other nodes should be preferred. */
        instant avoided_until;
        char avoided_why[CLOUD_ERROR_SIZE + 128];
        uint32_t recheck;

        struct {
                struct engine_epoch epoch;
                enum switchover_stage stage;
                instant since, deadline;
                unsigned failures;
        } switchover;
        char text[VIEW_SIZE + CLOUD_ERROR_SIZE + 128];
};

static const struct problem_type provider_unreachable = {
        .code = "provider-unreachable",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .disqualifies = true,
        .remedy = "check the node's connection to the provider's API and metadata service, the provider's "
                  "status page, and whether other programs use up the rate limit",
};

static const struct problem_type provider_refused = {
        .code = "provider-refused",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .disqualifies = true,
        .remedy = "correct the credentials, their permissions, or the address's provider settings",
};

static const struct problem_type provider_unassigned = {
        .code = "provider-unassigned",
        .severity = SEVERITY_SERVICE_DOWN,
        .delay_s = 15,
        .remedy = "haven keeps assigning the address, except during maintenance; check the provider's "
                  "status page, and whether another program or cluster assigns the same address",
};

static bool is_same_epoch(struct engine_epoch a, struct engine_epoch b)
{
        return a.term == b.term && a.n == b.n;
}

static bool is_missing(const struct address_provider *p)
{
        return p->cloud.state.missing_since.us != INSTANT_NEVER.us;
}

static const char *describe_view(const struct reconcile *s, char text[static VIEW_SIZE])
{
        if (s->place == CLOUD_HERE)
                text_format(text, VIEW_SIZE, "the provider routes it to this node%s%s%s",
                            s->holder[0] ? " (" : "", s->holder, s->holder[0] ? ")" : "");
        else if (s->place == CLOUD_ELSEWHERE)
                text_format(text, VIEW_SIZE, "the provider routes it to %s",
                            s->holder[0] ? s->holder : "another machine");
        else
                text_copy(text, VIEW_SIZE,
                          s->place == CLOUD_NOWHERE  ? "the provider routes it to no machine"
                          : s->place == CLOUD_MOVING ? "the provider is moving it"
                                                     : "the provider's view is unknown");
        return text;
}

/* Returns why the address is not confirmed: the latest error, or else the provider's view. */
static const char *obstacle(const struct address_provider *p, char text[static VIEW_SIZE])
{
        const char *error = reconcile_error(&p->cloud.state);

        return error[0] ? error : describe_view(&p->cloud.state, text);
}

/* Passes on what can change at any time, and lets the account send the next request. */
static void refresh(struct address_provider *p)
{
        struct cloud_subject *s = &p->cloud.request.subject;
        span interval = cloud_address_interval(&p->cloud, p->interval);

        memset(s->device, 0, sizeof(s->device));
        text_copy(s->device, sizeof(s->device), address_device(resource_address(p->r)));
        if (p->cloud.state.passive && !p->r->maintenance)
                reconcile_doubt(&p->cloud.state, instant_now());
        p->cloud.state.passive = p->r->maintenance && p->r->state == RESOURCE_STARTED;
        p->cloud.state.interval = p->check.retry = interval;
        p->check.interval = span_times(interval, 2);
        cloud_address_wake(&p->cloud);
}

/* --- Events for the group --- */

/* Returns the time at which the node should give way to others, or INSTANT_NEVER. */
static instant stall_time(const struct address_provider *p)
{
        const struct reconcile *s = &p->cloud.state;

        if (!s->wanted || s->confirmed || s->passive || p->avoided)
                return INSTANT_NEVER;
        return instant_add(p->r->state == RESOURCE_STARTING ? p->started_at : s->missing_since,
                           p->cloud.request.subject.timeout);
}

static void avoid(struct address_provider *p, instant until, const char *what, const char *cause)
{
        p->avoided = true;
        p->avoided_until = until;
        text_format(p->avoided_why, sizeof(p->avoided_why), "%s: %s", what, cause);
}

static void report_started(struct address_provider *p)
{
        p->was_confirmed = true;
        p->confirmed_epoch = p->r->epoch;
        resource_set_seen(p->r, true);
        resource_say(p->r, RESOURCE_EV_STARTED, "%s", "");
}

static void report_refused(struct address_provider *p)
{
        char error[CLOUD_ERROR_SIZE];
        bool starting = p->r->state == RESOURCE_STARTING;

        text_copy(error, sizeof(error), reconcile_error(&p->cloud.state));
        p->was_confirmed = false;
        address_provider_stop(p);
        resource_say(p->r, starting ? RESOURCE_EV_START_REFUSED : RESOURCE_EV_FAILED,
                     "the provider does not assign the address to this node: %s", error);
}

static void report_loss(struct address_provider *p)
{
        char view[VIEW_SIZE];

        p->loss_reported = !p->loss_reported;
        if (!p->loss_reported)
                resource_say(p->r, RESOURCE_EV_NOTE, "is assigned to this node again by the provider");
        else
                resource_say(p->r, RESOURCE_EV_NOTE, "is not assigned to this node, because %s; %s",
                             describe_view(&p->cloud.state, view),
                             p->cloud.state.passive ? "not assigning it during maintenance"
                                                    : "assigning it again");
}

static void decline_switchover(struct address_provider *p, const char *cause)
{
        p->switchover.stage = SWITCHOVER_DECLINING;
        p->switchover.deadline = instant_now();
        avoid(p, p->switchover.deadline, "cannot be assigned to this node", cause);
}

/* Ends the current stage of a switchover, whose deadline has come. */
static void report_switchover(struct address_provider *p)
{
        if (p->switchover.stage == SWITCHOVER_CHECKING) {
                decline_switchover(p, "the check of the provider's API has timed out");
        } else if (p->switchover.stage == SWITCHOVER_PASSED) {
                p->switchover.stage = SWITCHOVER_NONE;
                resource_say(p->r, RESOURCE_EV_NOTE,
                             "has passed the check of the provider's API before the switchover");
        } else if (!p->r->unfit) {
                p->switchover.deadline = instant_add(instant_now(), DECLINE_TIME);
                resource_say(p->r, RESOURCE_EV_UNFIT,
                             "has failed the check of the provider's API before the switchover");
        } else {
                p->switchover.stage = SWITCHOVER_NONE;
                resource_say(p->r,
                             address_carrier(resource_address(p->r)) ? RESOURCE_EV_FIT : RESOURCE_EV_NOTE,
                             "has declined the switchover");
        }
}

static void set_report_timer(struct address_provider *p, instant now)
{
        instant next =
                instant_min(stall_time(p), p->switchover.stage ? p->switchover.deadline : INSTANT_NEVER);

        if (next.us == INSTANT_NEVER.us)
                loop_timer_clear(p->timer);
        else
                loop_timer_set(p->timer, span_between(now, next));
}

/* Reports the first change that the group does not know yet, and sets the timer for the next one. The report
 * comes last, because the group might react by freeing the resource. */
static void report(void *user)
{
        struct address_provider *p = user;
        const struct reconcile *s = &p->cloud.state;
        bool starting = address_provider_is_starting(p);
        instant now = instant_now();
        char view[VIEW_SIZE];

        if (instant_reached(now, stall_time(p)))
                avoid(p, instant_add(now, span_times(p->cloud.request.subject.timeout, AVOID_TIMEOUTS)),
                      "was not assigned to this node within 'provider-timeout'", obstacle(p, view));
        p->avoided &= !s->confirmed;
        loop_timer_set_next(p->timer);
        if (p->avoided != p->r->lesser)
                resource_say(p->r, p->avoided ? RESOURCE_EV_LESSER : RESOURCE_EV_EQUAL, "%s",
                             p->avoided ? p->avoided_why : "can be assigned to this node again");
        else if (starting && s->confirmed)
                report_started(p);
        else if (reconcile_is_refused(s) && !s->passive && (starting || is_missing(p)))
                report_refused(p);
        else if (s->wanted && !starting && (p->loss_reported ? s->confirmed : is_missing(p)))
                report_loss(p);
        else if (p->switchover.stage && instant_reached(now, p->switchover.deadline))
                report_switchover(p);
        else
                set_report_timer(p, now);
}

/* --- Replies --- */

static void ask_switchover_check(struct address_provider *p)
{
        p->cloud.state.check_asked = p->cloud.state.check_urgent = true;
}

static void on_switchover_check(struct address_provider *p, instant sent, const struct cloud_reply *reply)
{
        if (instant_before(sent, p->switchover.since) ||
            (reply->result != CLOUD_OK && ++p->switchover.failures < SWITCHOVER_TRIES)) {
                ask_switchover_check(p);
        } else if (reply->result == CLOUD_OK) {
                p->switchover.stage = SWITCHOVER_PASSED;
                p->switchover.deadline = instant_now();
        } else {
                decline_switchover(p, reply->error);
        }
}

static void on_check(struct address_provider *p, instant sent, const struct cloud_reply *reply)
{
        instant now = instant_now();

        if (reply->result == CLOUD_OK) {
                readiness_passed(&p->check, now);
                p->avoided &= p->cloud.state.wanted || !instant_reached(now, p->avoided_until);
        } else {
                readiness_failed(&p->check, now,
                                 reply->result == CLOUD_REFUSED ? &provider_refused : &provider_unreachable,
                                 "%s", reply->error);
        }
        if (p->switchover.stage == SWITCHOVER_CHECKING)
                on_switchover_check(p, sent, reply);
}

static void on_reply(void *user, enum cloud_operation operation, instant sent,
                     const struct cloud_reply *reply)
{
        struct address_provider *p = user;

        if (operation == CLOUD_CHECK)
                on_check(p, sent, reply);
        refresh(p);
        loop_timer_set_next(p->timer);
}

static instant permitted_until(void *user)
{
        const struct address_provider *p = user;

        return p->r->maintenance && p->r->state == RESOURCE_STARTED ? INSTANT_LONG_AGO
                                                                    : p->r->world->lease_end;
}

/* --- Operations --- */

int address_provider_renew(struct address_provider *p, const struct config_resource *config)
{
        struct resource_world *world = p->r->world;
        const struct config *c = world->setup.config;
        struct cloud_request before = p->cloud.request;
        char program[PROGRAM_PATH];
        struct cloud_setup setup = {
                .loop = world->setup.loop,
                .accounts = &world->cloud_accounts,
                .program = program_find_helper(&world->setup, "haven-cloud", program) ? program : "",
                .nodes = c->node_count};

        cloud_settings_make(config, c->node[world->setup.self].name, &p->cloud.request);
        int error = cloud_address_join(&p->cloud, &setup);
        if (error) {
                p->cloud.request = before;
                return error;
        }
        p->interval = config->address.provider.interval;
        p->cloud.state.check_asked = p->check.has_result || p->check.running;
        reconcile_doubt(&p->cloud.state, instant_now());
        refresh(p);
        return 0;
}

int address_provider_new(struct resource *r, struct address_provider **ret_provider)
{
        struct address_provider *p = malloc(sizeof(*p));

        if (!p)
                return -ENOMEM;
        *p = (struct address_provider){
                .r = r,
                .cloud = {.permitted_until = permitted_until, .on_reply = on_reply, .user = p},
                .check = {.what = "the provider's API", .conclusive = span_s(9), .usual = span_s(5)},
                .timer = loop_timer_new(r->world->setup.loop, report, p)};
        reconcile_init(&p->cloud.state, r->config.address.provider.interval);
        *ret_provider = p;
        int error = p->timer ? address_provider_renew(p, &r->config) : -ENOMEM;
        /* The strings belong to the configuration, which a reload frees. */
        r->config.address.provider = (struct config_provider){.kind = r->config.address.provider.kind};
        return error;
}

void address_provider_free(struct address_provider *p)
{
        cloud_address_leave(&p->cloud);
        loop_timer_free(p->timer);
        free(p);
}

static void want(struct address_provider *p)
{
        p->started_at = instant_now();
        p->loss_reported = false;
        if (p->switchover.stage != SWITCHOVER_DECLINING)
                p->switchover.stage = SWITCHOVER_NONE;
        reconcile_want(&p->cloud.state, p->started_at);
        refresh(p);
        loop_timer_set_next(p->timer);
}

void address_provider_start(struct address_provider *p)
{
        want(p);
        /* A frozen group resumes in the same epoch, and the provider probably still routes the address to this
         * node. Waiting for the confirmation would keep the services frozen during an outage of the API. */
        if (p->was_confirmed && is_same_epoch(p->confirmed_epoch, p->r->epoch))
                report_started(p);
}

bool address_provider_is_starting(const struct address_provider *p)
{
        return p->cloud.state.wanted && p->r->state == RESOURCE_STARTING;
}

bool address_provider_adopt(struct address_provider *p)
{
        if (!resource_was_seen(p->r))
                return false;
        p->was_confirmed = true;
        p->confirmed_epoch = p->r->epoch;
        want(p);
        return true;
}

void address_provider_stop(struct address_provider *p)
{
        reconcile_release(&p->cloud.state);
        resource_set_seen(p->r, false);
}

void address_provider_verify(struct address_provider *p)
{
        reconcile_doubt(&p->cloud.state, instant_now());
        refresh(p);
}

bool address_provider_delays_switchover(struct address_provider *p, struct engine_epoch epoch)
{
        /* If a node that is being avoided is chosen nevertheless, no other node can run the group. */
        if (p->avoided || is_same_epoch(p->switchover.epoch, epoch))
                return p->switchover.stage != SWITCHOVER_NONE;
        p->switchover.epoch = epoch;
        p->switchover.stage = SWITCHOVER_CHECKING;
        p->switchover.failures = 0;
        p->switchover.since = instant_now();
        p->switchover.deadline = instant_add(p->switchover.since, SWITCHOVER_LIMIT);
        ask_switchover_check(p);
        refresh(p);
        loop_timer_set_next(p->timer);
        return true;
}

bool address_provider_declines(const struct address_provider *p)
{
        return p->switchover.stage == SWITCHOVER_DECLINING;
}

void address_provider_readiness(struct address_provider *p, const struct problem_sink *to)
{
        char view[VIEW_SIZE];

        if (p->recheck != to->recheck)
                p->avoided_until = INSTANT_LONG_AGO;
        p->recheck = to->recheck;
        if (readiness_due(&p->check, to))
                p->cloud.state.check_asked = true;
        refresh(p);
        readiness_report(&p->check, to);
        if (is_missing(p))
                problem_raise(to, &provider_unassigned, "the address is not assigned to the active node: %s",
                              obstacle(p, view));
        else if (p->avoided && !p->cloud.state.wanted && p->check.failures == 0)
                problem_raise(to, &provider_unreachable, "the address %s", p->avoided_why);
}

const char *address_provider_text(struct address_provider *p)
{
        const struct reconcile *s = &p->cloud.state;
        const struct address *a = resource_address(p->r);
        const char *error = s->wanted ? reconcile_error(s) : p->check.failures > 0 ? p->check.cause : "";
        char view[VIEW_SIZE], age[SPAN_TEXT + 16] = "", time[SPAN_TEXT];
        int64_t seconds = span_between(s->read_at, instant_now()).us / 1000000;

        if (address_state(a) == ADDRESS_WAITING)
                return address_text(a);
        if (s->place != CLOUD_UNKNOWN && seconds < 120)
                text_format(age, sizeof(age), ", read %d s ago", (int)seconds);
        else if (s->place != CLOUD_UNKNOWN)
                text_format(age, sizeof(age), ", read %s ago", duration_readable(span_s(seconds), time));
        text_format(p->text, sizeof(p->text), "%s%s%s%s", describe_view(s, view), age, error[0] ? "; " : "",
                    error);
        return p->text;
}
