/* Runs the haven-cloud process of one account, and chooses the address whose request it gets next. */
#include "net/cloud/account.h"

#include "base/child/supervised.h"
#include "base/handle.h"
#include "base/text.h"
#include "net/cloud/rate_limit.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <utlist.h>

/* haven-cloud is killed if its reply is this much later than its own time limit. */
#define REPLY_TIMEOUT_MARGIN span_s(5)
/* The largest count of API calls that is accepted in a reply. The count is validated because haven-cloud is
 * not trusted. */
#define API_CALLS_PER_REPLY_MAX 200
/* A haven-cloud process of this age is restarted before a periodic check. The process reads the credentials
 * file only once, and the check should test the current contents. */
#define HELPER_MAX_AGE span_s(600)
/* How long the first attempt to assign an address waits for a read that is already running. */
#define READ_PREEMPTION_DELAY span_s(1)

struct cloud_account {
        struct cloud_account **list, *next;
        struct cloud_account_settings settings;
        char program[PATH_MAX];
        struct cloud_address *first;
        size_t count;
        struct cloud_budget budget;
        struct cloud_session session;
        /* While `busy`, fires when the reply is overdue. Otherwise fires when the next request is due. */
        uv_timer_t timer;
        /* The haven-cloud process. It needs no restart backoff, because it is started only when there is a
         * request. */
        struct supervised helper;
        bool busy;
        /* The address for which the current request runs, or NULL if that address has been unregistered. */
        struct cloud_address *requester;
        struct reconcile_step step;
        uint32_t companions; /* The bits of the other addresses that the current request includes. */
        instant sent;
        bool preempting; /* The timer will cancel the current request, because an assignment is waiting. */
};

static void on_timer(uv_timer_t *timer);

#define HETZNER_URL          "https://api.hetzner.cloud/v1"
#define HETZNER_METADATA_URL "http://169.254.169.254/hetzner/v1/metadata"
#define AWS_METADATA_URL     "http://169.254.169.254/latest"

static const struct {
        const char *url, *metadata_url;
} default_urls[PROVIDER_TYPE_COUNT] = {
        [PROVIDER_HETZNER_FLOATING] = {HETZNER_URL, HETZNER_METADATA_URL},
        [PROVIDER_HETZNER_ALIAS] = {HETZNER_URL, HETZNER_METADATA_URL},
        [PROVIDER_AWS_PRIVATE] = {nullptr, AWS_METADATA_URL},
        [PROVIDER_AWS_ELASTIC] = {nullptr, AWS_METADATA_URL},
        [PROVIDER_AWS_ROUTE] = {nullptr, AWS_METADATA_URL},
};

static void copy_optional(char *to, size_t size, const char *text)
{
        text_copy(to, size, text ? text : "");
}

static void copy_url(char to[static PROVIDER_TEXT_SIZE], const char *url, const char *fallback)
{
        copy_optional(to, PROVIDER_TEXT_SIZE, url ? url : fallback);
        for (size_t n = strlen(to); n > 0 && to[n - 1] == '/'; n--)
                to[n - 1] = '\0';
}

static void copy_command(struct cloud_account_settings *a, char *const *command)
{
        for (size_t used = 0; command && *command; command++, a->command_argc++) {
                size_t size = strlen(*command) + 1;
                /* config_validate_providers() has checked the length. */
                assert(used + size <= sizeof(a->command));
                memcpy(a->command + used, *command, size);
                used += size;
        }
}

void cloud_request_from_config(const struct config_resource *config, const char *node,
                               struct cloud_request *ret_request)
{
        const struct config_provider *p = &config->address.provider;
        struct cloud_account_settings *a = &ret_request->account;
        struct cloud_vip *s = &ret_request->vip;

        memset(ret_request, 0, sizeof(*ret_request));
        ret_request->version = CLOUD_IPC_VERSION;
        copy_optional(a->credentials, sizeof(a->credentials), p->credentials);
        copy_url(a->url, p->url, default_urls[p->type].url);
        copy_url(a->metadata_url, p->metadata_url, default_urls[p->type].metadata_url);
        copy_optional(a->ca, sizeof(a->ca), p->ca);
        copy_optional(a->region, sizeof(a->region), p->region);
        copy_command(a, p->command);
        text_copy(a->node, sizeof(a->node), node);
        if (p->type == PROVIDER_SCRIPT)
                ip_format(&config->address.ip, a->script_ip);
        s->type = p->type;
        s->ip = config->address.ip;
        s->prefix = config->address.prefix;
        s->timeout = p->timeout;
        for (char *const *table = p->route_tables; table && *table; table++)
                text_copy(s->route_table[s->route_table_count++], PROVIDER_ID_SIZE, *table);
}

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

/* A provider can lock a server while it moves one of its addresses. */
static bool is_moving_another_address(const struct cloud_account *c, const struct cloud_address *a)
{
        for (const struct cloud_address *o = c->first; o; o = o->next)
                if (o != a && o->state.wanted && o->state.location == CLOUD_ASSIGNMENT_PENDING)
                        return true;
        return false;
}

static void deliver_reply(const struct cloud_account *c, struct cloud_address *a,
                          const struct cloud_reply *reply)
{
        if (c->step.operation == CLOUD_ASSIGN && reply->result == CLOUD_FAILED &&
            is_moving_another_address(c, a))
                a->state.writing.excused++;
        reconcile_handle_reply(&a->state, c->step.operation, c->sent, instant_now(), reply);
        a->on_reply(a->user, c->step.operation, c->sent, reply);
}

static void finish_request(struct cloud_account *c, const struct cloud_reply *reply)
{
        enum cloud_call_class calls = c->step.operation == CLOUD_ASSIGN ? CLOUD_WRITES : CLOUD_READS;
        struct cloud_address *a = c->requester;
        instant now = instant_now();

        c->busy = false;
        c->requester = nullptr;
        cloud_budget_spend(&c->budget, now, c->step.urgent, reply->calls);
        if (reply->result == CLOUD_THROTTLED)
                cloud_budget_pause_after_throttle(&c->budget, calls, now, span_s(reply->retry_after_s));
        else
                c->budget.pause[calls].throttles = 0;
        /* Stop haven-cloud if it asks for that or the provider refused the request. The next process tries
         * to renew the credentials and the IDs. */
        if (reply->restart || reply->result == CLOUD_REFUSED)
                stop_helper(c);
        set_timer(c, SPAN_ZERO);
        if (!a)
                return;
        for (struct cloud_address *o = c->first; o; o = o->next) {
                if (!(o->companion_bit & reply->companions))
                        continue;
                memcpy(o->ids.action, a->ids.action, sizeof(o->ids.action));
                o->ids.action_began = a->ids.action_began;
                deliver_reply(c, o, reply);
        }
        deliver_reply(c, a, reply);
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
        uint32_t wanted = 0;

        for (const struct cloud_address *o = c->first; o; o = o->next)
                wanted |= o->state.wanted && !o->state.passive ? o->companion_bit : 0;
        bool permitted = a && c->step.operation == CLOUD_ASSIGN && a->state.wanted && !a->state.passive &&
                         wanted == c->companions;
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
        struct cloud_reply_message m;
        size_t n = supervised_receive(&c->helper, &m, sizeof(m), MSG_TRUNC);

        if (n == 0)
                return;
        bool asks = n == sizeof(m.reply) && m.reply.result == CLOUD_NEEDS_PERMISSION;
        bool ends = n == sizeof(m) && m.reply.result != CLOUD_NEEDS_PERMISSION;
        if ((!asks && !ends) || !c->busy || !sanitize_reply(&m.reply)) {
                handle_helper_failure(c, "sent an invalid reply; after an upgrade, run 'haven restart'", "");
        } else if (asks) {
                answer_permission_request(c);
        } else {
                c->session = m.session;
                if (c->requester)
                        c->requester->ids = m.ids;
                finish_request(c, &m.reply);
        }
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
        char *argv[] = {c->program, nullptr}, *environment[] = {nullptr};
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = -1};

        stop_helper(c);
        for (struct cloud_address *a = c->first; a; a = a->next)
                a->ids.stale = true;
        return c->program[0] ? supervised_start(&c->helper, &setup) : -ENOENT;
}

/* Adds the other addresses that the same API call can assign. */
static void add_companions(struct cloud_account *c, struct cloud_request_message *m)
{
        const struct cloud_address *a = c->requester;
        const struct cloud_vip *s = &a->request.vip;
        bool shares = (s->type == PROVIDER_HETZNER_ALIAS || s->type == PROVIDER_AWS_PRIVATE) &&
                      c->step.operation == CLOUD_ASSIGN && reconcile_can_share_assignment(&a->state);

        c->companions = 0;
        for (struct cloud_address *o = c->first; o; o = o->next) {
                const struct cloud_vip *other = &o->request.vip;
                o->companion_bit = 0;
                if (!shares || o == a || m->companion_count == CLOUD_COMPANIONS_MAX ||
                    other->type != s->type || strcmp(other->device, s->device) != 0 ||
                    !reconcile_can_share_assignment(&o->state))
                        continue;
                o->companion_bit = 1U << m->companion_count;
                c->companions |= o->companion_bit;
                m->companion[m->companion_count++] = other->ip;
        }
}

static void add_aliases_of_group(const struct cloud_account *c, struct cloud_request_message *m)
{
        const struct cloud_address *a = c->requester;

        for (const struct cloud_address *o = c->first; o && m->companion_count < CLOUD_COMPANIONS_MAX;
             o = o->next)
                if (o != a && o->request.vip.type == PROVIDER_HETZNER_ALIAS && a->group && o->group &&
                    strcmp(o->group, a->group) == 0 &&
                    strcmp(o->request.vip.device, a->request.vip.device) == 0)
                        m->companion[m->companion_count++] = o->request.vip.ip;
}

static void send_request(struct cloud_account *c, struct cloud_address *a, struct reconcile_step step)
{
        const struct cloud_vip *s = &a->request.vip;
        bool is_long = s->type == PROVIDER_SCRIPT && step.operation == CLOUD_ASSIGN;

        c->busy = true;
        c->preempting = false;
        c->requester = a;
        c->step = step;
        c->sent = instant_now();
        a->request.operation = step.operation;
        set_timer(c, span_add(is_long ? s->timeout : CLOUD_REQUEST_TIMEOUT, REPLY_TIMEOUT_MARGIN));
        bool is_old = step.operation == CLOUD_CHECK_ASSIGNABLE && !step.urgent &&
                      instant_reached(c->sent, instant_add(c->helper.started, HELPER_MAX_AGE));
        int error = c->helper.socket >= 0 && !is_old ? 0 : start_helper(c);
        if (error) {
                handle_helper_failure(c, "cannot be started: ", strerror(-error));
                return;
        }
        struct cloud_request_message m = {.request = a->request, .ids = a->ids, .session = c->session};
        add_companions(c, &m);
        if (step.operation == CLOUD_CHECK_ASSIGNABLE && s->type == PROVIDER_HETZNER_ALIAS)
                add_aliases_of_group(c, &m);
        send_message(c, &m, sizeof(m));
}

/* Sends the most important request that is due, or sets the timer to the next one. */
static void send_next_request(struct cloud_account *c)
{
        instant now = instant_now(), next = INSTANT_NEVER;
        struct cloud_address *best = nullptr;
        struct reconcile_step best_step = {0};

        for (struct cloud_address *a = c->first; a; a = a->next) {
                struct reconcile_step step = reconcile_next_step(&a->state, &c->budget, now);
                next = instant_min(next, step.due);
                if (instant_reached(now, step.due) &&
                    (!best || step.urgent + step.first > best_step.urgent + best_step.first)) {
                        best = a;
                        best_step = step;
                }
        }
        if (best) {
                /* Move the address to the end, so that addresses with equally urgent requests take turns. */
                LL_DELETE(c->first, best);
                LL_APPEND(c->first, best);
                send_request(c, best, best_step);
        } else if (next.us != INSTANT_NEVER.us) {
                set_timer(c, span_between(now, next));
        }
}

static void on_timer(uv_timer_t *timer)
{
        struct cloud_account *c = timer->data;

        if (c->busy && c->preempting) { /* The canceled request remains due. */
                stop_helper(c);
                cloud_budget_spend(&c->budget, instant_now(), c->step.urgent, 1);
                c->busy = false;
                c->requester = nullptr;
        }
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
                return nullptr;
        *c = (struct cloud_account){.list = setup->accounts, .next = *setup->accounts};
        const struct supervised_setup helper = {
                .loop = setup->loop, .on_socket = on_helper_readable, .on_exit = on_helper_exit, .user = c};
        if (supervised_init(&c->helper, &helper) != 0) {
                free(c);
                return nullptr;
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
                a->ids = (struct cloud_id_cache){0};
                a->companion_bit = 0;
                LL_APPEND(c->first, a);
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
        LL_DELETE(*c->list, c);
        stop_helper(c);
        explicit_bzero(&c->session, sizeof(c->session));
        supervised_destroy(&c->helper);
        uv_close((uv_handle_t *)&c->timer, loop_free_handle_data);
}

void cloud_address_unregister(struct cloud_address *a)
{
        struct cloud_account *c = a->account;

        if (!c)
                return;
        LL_DELETE(c->first, a);
        a->account = nullptr;
        if (c->requester == a)
                c->requester = nullptr;
        if (--c->count == 0)
                free_account(c);
}

void cloud_address_reschedule(struct cloud_address *a)
{
        struct cloud_account *c = a->account;
        instant now = instant_now();

        if (!c->busy) {
                set_timer(c, SPAN_ZERO);
                return;
        }
        /* An urgent read is not canceled, because it can make the assignment unnecessary. */
        if (c->preempting || c->step.urgent)
                return;
        struct reconcile_step step = reconcile_next_step(&a->state, &c->budget, now);
        c->preempting = step.first && instant_reached(now, step.due);
        if (c->preempting)
                set_timer(c, span_between(now, instant_add(c->sent, READ_PREEMPTION_DELAY)));
}

span cloud_address_poll_interval(const struct cloud_address *a, span wanted)
{
        return span_max(wanted, cloud_budget_min_poll_interval(&a->account->budget, a->account->count));
}
