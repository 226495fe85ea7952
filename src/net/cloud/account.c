/* Runs the haven-cloud process of one account, and chooses the address whose request it gets next. */
#include "net/cloud/account.h"

#include "base/child/supervised.h"
#include "base/handle.h"
#include "base/text.h"
#include "net/cloud/rate_limit.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/socket.h>

/* haven-cloud is killed if its reply is this much later than its own time limit. */
#define REPLY_TIMEOUT_MARGIN span_s(5)
/* The largest count of API calls that is accepted in a reply. The count is validated because haven-cloud is
 * not trusted. */
#define API_CALLS_PER_REPLY_MAX 200
/* A haven-cloud process of this age is restarted before a periodic check. The process reads the credentials
 * file only once, and the check should test the current contents. */
#define HELPER_MAX_AGE span_s(600)

struct cloud_account {
        struct cloud_account **list, *next;
        struct cloud_account_settings settings;
        char program[PATH_MAX];
        struct cloud_address *first;
        size_t count;
        struct cloud_budget budget;
        /* While `busy`, fires when the reply is overdue. Otherwise fires when the next request is due. */
        uv_timer_t timer;
        /* The haven-cloud process. It needs no restart backoff, because it is started only when there is a
         * request. */
        struct supervised helper;
        bool busy;
        /* The address for which the current request runs, or NULL if that address has been unregistered. */
        struct cloud_address *requester;
        struct reconcile_step step;
        instant sent;
};

static void on_timer(uv_timer_t *timer);

static void set_timer(struct cloud_account *c, span in)
{
        uv_update_time(c->timer.loop);
        uv_timer_start(&c->timer, on_timer, (uint64_t)span_to_ms(span_max(in, span_ms(1))), 0);
}

static void stop_helper(struct cloud_account *c)
{
        supervised_stop(&c->helper, 0);
}

/* --- Replies --- */

static void finish_request(struct cloud_account *c, const struct cloud_reply *reply)
{
        struct cloud_address *a = c->requester;
        instant now = instant_now();

        c->busy = false;
        c->requester = NULL;
        cloud_budget_spend(&c->budget, now, c->step.urgent, reply->calls);
        if (reply->result == CLOUD_THROTTLED)
                cloud_budget_pause_after_throttle(&c->budget, now, span_s(reply->retry_after_s));
        else
                c->budget.throttles = 0;
        /* Stop haven-cloud if it asks for that or the provider refused the request. The next process reads
         * the credentials again and has no cached IDs. */
        if (reply->restart || reply->result == CLOUD_REFUSED)
                stop_helper(c);
        set_timer(c, SPAN_ZERO);
        if (!a)
                return;
        reconcile_handle_reply(&a->state, c->step.operation, c->sent, now, reply);
        a->on_reply(a->user, c->step.operation, c->sent, reply);
}

/* Ends the helper process, and fails the running request if there is one. */
static void handle_helper_failure(struct cloud_account *c, const char *what, const char *cause)
{
        struct cloud_reply reply = {.result = CLOUD_FAILED, .calls = 1};

        stop_helper(c);
        text_format(reply.error, sizeof(reply.error), "the helper process haven-cloud %s%s", what, cause);
        if (c->busy)
                finish_request(c, &reply);
}

static void send_message(struct cloud_account *c, const void *message, size_t size)
{
        int error = supervised_send(&c->helper, message, size);

        if (error)
                handle_helper_failure(c, "cannot be reached: ", strerror(-error));
}

static void answer_permission_request(struct cloud_account *c)
{
        const struct cloud_address *a = c->requester;
        bool permitted = a && c->step.operation == CLOUD_ASSIGN && a->state.wanted && !a->state.passive;
        struct cloud_permission permission = {permitted ? a->permitted_until(a->user) : INSTANT_LONG_AGO};

        send_message(c, &permission, sizeof(permission));
}

static bool sanitize_reply(struct cloud_reply *reply)
{
        reply->holder[sizeof(reply->holder) - 1] = reply->error[sizeof(reply->error) - 1] = '\0';
        text_sanitize(reply->holder);
        text_sanitize(reply->error);
        return (unsigned)reply->result <= CLOUD_NEEDS_PERMISSION &&
               (unsigned)reply->location <= CLOUD_ASSIGNMENT_PENDING &&
               reply->calls <= API_CALLS_PER_REPLY_MAX;
}

static void on_helper_readable(void *user, int events)
{
        struct cloud_account *c = user;
        struct cloud_reply reply;
        size_t n = supervised_receive(&c->helper, &reply, sizeof(reply), MSG_TRUNC);

        if (n == 0)
                return;
        if (n != sizeof(reply) || !c->busy || !sanitize_reply(&reply))
                handle_helper_failure(c, "sent an invalid reply; after an upgrade, run 'haven restart'", "");
        else if (reply.result == CLOUD_NEEDS_PERMISSION)
                answer_permission_request(c);
        else
                finish_request(c, &reply);
}

static void on_helper_exit(void *user, int status)
{
        struct cloud_account *c = user;
        char how[CHILD_STATUS_TEXT_SIZE];

        handle_helper_failure(c, "exited: ", child_status_format(status, how));
}

/* --- Requests --- */

static int start_helper(struct cloud_account *c)
{
        char *argv[] = {c->program, NULL}, *environment[] = {NULL};
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = -1};

        stop_helper(c);
        return c->program[0] ? supervised_start(&c->helper, &setup) : -ENOENT;
}

static void send_request(struct cloud_account *c, struct cloud_address *a, struct reconcile_step step)
{
        const struct cloud_vip *s = &a->request.vip;
        bool is_long = s->type == PROVIDER_SCRIPT && step.operation == CLOUD_ASSIGN;

        c->busy = true;
        c->requester = a;
        c->step = step;
        c->sent = instant_now();
        a->request.operation = step.operation;
        set_timer(c, span_add(is_long ? s->timeout : CLOUD_REQUEST_TIMEOUT, REPLY_TIMEOUT_MARGIN));
        bool is_old = step.operation == CLOUD_CHECK_ASSIGNABLE && !step.urgent &&
                      instant_reached(c->sent, instant_add(c->helper.started, HELPER_MAX_AGE));
        int error = c->helper.socket >= 0 && !is_old ? 0 : start_helper(c);
        if (error)
                handle_helper_failure(c, "cannot be started: ", strerror(-error));
        else
                send_message(c, &a->request, sizeof(a->request));
}

/* Moves the address to the end of the list, so that addresses with equally urgent requests take turns. */
static void move_address_to_list_end(struct cloud_account *c, struct cloud_address *a)
{
        struct cloud_address **at = &c->first;

        while (*at)
                if (*at == a)
                        *at = a->next;
                else
                        at = &(*at)->next;
        *at = a;
        a->next = NULL;
}

/* Sends the most important request that is due, or sets the timer to the next one. */
static void send_next_request(struct cloud_account *c)
{
        instant now = instant_now(), next = INSTANT_NEVER;
        struct cloud_address *best = NULL;
        struct reconcile_step best_step = {0};

        for (struct cloud_address *a = c->first; a; a = a->next) {
                struct reconcile_step step = reconcile_next_step(&a->state);
                instant due = instant_max(step.due, cloud_budget_next_allowed(&c->budget, step.urgent));
                next = instant_min(next, due);
                if (instant_reached(now, due) && (!best || step.urgent > best_step.urgent)) {
                        best = a;
                        best_step = step;
                }
        }
        if (best) {
                move_address_to_list_end(c, best);
                send_request(c, best, best_step);
        } else if (next.us != INSTANT_NEVER.us) {
                set_timer(c, span_between(now, next));
        }
}

static void on_timer(uv_timer_t *timer)
{
        struct cloud_account *c = timer->data;

        if (c->busy)
                handle_helper_failure(c, "does not respond", "");
        else
                send_next_request(c);
}

/* --- Addresses --- */

static struct cloud_account *find_or_add_account(const struct cloud_setup *setup,
                                                 const struct cloud_account_settings *settings)
{
        struct cloud_account *c = *setup->accounts;

        while (c && memcmp(&c->settings, settings, sizeof(*settings)) != 0)
                c = c->next;
        if (c)
                return c;
        c = malloc(sizeof(*c));
        if (!c)
                return NULL;
        *c = (struct cloud_account){.list = setup->accounts, .next = *setup->accounts};
        const struct supervised_setup helper = {
                .loop = setup->loop, .on_socket = on_helper_readable, .on_exit = on_helper_exit, .user = c};
        if (supervised_init(&c->helper, &helper) != 0) {
                free(c);
                return NULL;
        }
        memcpy(&c->settings, settings, sizeof(*settings));
        uv_timer_init(setup->loop, &c->timer);
        c->timer.data = c;
        *setup->accounts = c;
        return c;
}

int cloud_address_register(struct cloud_address *a, const struct cloud_setup *setup)
{
        struct cloud_account *c = find_or_add_account(setup, &a->request.account);

        if (!c)
                return -ENOMEM;
        if (a->account != c) {
                cloud_address_unregister(a);
                a->account = c;
                move_address_to_list_end(c, a);
                c->count++;
        }
        text_copy(c->program, sizeof(c->program), setup->program);
        cloud_budget_set_limits(&c->budget, a->request.vip.type, setup->nodes);
        if (!c->busy)
                /* Make the next request start a new process, so that a reload picks up a changed credentials
                 * file. */
                stop_helper(c);
        cloud_address_reschedule(a);
        return 0;
}

static void free_account(struct cloud_account *c)
{
        struct cloud_account **at = c->list;

        while (*at != c)
                at = &(*at)->next;
        *at = c->next;
        stop_helper(c);
        supervised_destroy(&c->helper);
        uv_close((uv_handle_t *)&c->timer, loop_free_handle_data);
}

void cloud_address_unregister(struct cloud_address *a)
{
        struct cloud_account *c = a->account;

        if (!c)
                return;
        struct cloud_address **at = &c->first;
        while (*at != a)
                at = &(*at)->next;
        *at = a->next;
        a->account = NULL;
        if (c->requester == a)
                c->requester = NULL;
        if (--c->count == 0)
                free_account(c);
}

void cloud_address_reschedule(struct cloud_address *a)
{
        if (!a->account->busy)
                set_timer(a->account, SPAN_ZERO);
}

span cloud_address_poll_interval(const struct cloud_address *a, span wanted)
{
        return span_max(wanted, cloud_budget_min_poll_interval(&a->account->budget, a->account->count));
}
