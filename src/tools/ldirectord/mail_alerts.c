/* Sends the mails that ldirectord's `emailalert` directives request, including reminders about servers
 * that stay down. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/cleanup.h"
#include "base/system/memory_file.h"
#include "state/paths.h"

#include <assert.h>
#include <errno.h>
#include <jansson.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- The mail queue --- */

/* The mail queue of haven-ldirectord. Mails are delivered one at a time and in order, so the last mail about
 * a server always describes its current state. */

#define QUEUE_LENGTH_MAX 1000 /* queue limit; beyond it, the oldest mail is dropped */
/* Time limit per mail, in milliseconds. haven-alert gives up earlier, but sendmail might not. */
#define DELIVERY_TIMEOUT_MS 70000

struct queued_mail {
        struct queued_mail *next;
        bool use_smtp;
        char text[]; /* standard input of the mail program */
};

static struct {
        uv_loop_t *loop; /* NULL before the first mail and after shutdown */
        uv_timer_t limit;
        struct child *child;              /* the running mail program, or NULL */
        struct queued_mail *first, *last; /* the queued mails */
        size_t count;
        bool ending; /* the daemon is exiting, so one failed delivery discards all remaining mails */
} mail_queue;

static struct queued_mail *dequeue_mail(void)
{
        struct queued_mail *mail = mail_queue.first;

        mail_queue.first = mail->next;
        mail_queue.count--;
        return mail;
}

static void send_next_mail(void);

static void on_delivery_timeout(uv_timer_t *timer)
{
        child_signal(mail_queue.child, SIGKILL);
}

static void on_mailer_exit(void *user, int status)
{
        mail_queue.child = nullptr;
        uv_timer_stop(&mail_queue.limit);
        if (child_status_exec_errno(status))
                ldirectord_log("cannot send mail: %s", strerror(child_status_exec_errno(status)));
        else if (status != 0)
                ldirectord_log(
                        "cannot send mail: the mail program failed or timed out; check the log of the mail server");
        if (status != 0 && mail_queue.ending && mail_queue.count > 0) {
                ldirectord_log("discarding %zu queued mails, because the daemon is exiting",
                               mail_queue.count);
                while (mail_queue.first)
                        free(dequeue_mail());
        }
        send_next_mail();
}

/* Starts the mail program. The text is passed in an in-memory file, because a pipe might not hold all of
 * it. */
static int spawn_mailer(const struct queued_mail *mail)
{
        static char *environment[] = {CHILD_PATH_VARIABLE, (char *)"LANG=C", nullptr};
        char program[PATH_SIZE],
                *by_server[] = {program, (char *)"mail", nullptr},
                *by_sendmail[] = {(char *)SENDMAIL_PATH, (char *)"-t", (char *)"-i", nullptr};
        int error = mail->use_smtp ? path_find_program("haven-alert", program) : 0;
        auto_close int fd = error ? error : memory_file_create("mail", mail->text, strlen(mail->text));
        const struct child_setup setup = {.loop = mail_queue.loop,
                                          .argv = mail->use_smtp ? by_server : by_sendmail,
                                          .environment = environment,
                                          .stdin_fd = fd,
                                          .extra_fd = -1,
                                          .on_exit = on_mailer_exit};

        if (fd < 0)
                return fd;
        error = child_start(&setup, &mail_queue.child);
        if (!error)
                uv_timer_start(&mail_queue.limit, on_delivery_timeout, DELIVERY_TIMEOUT_MS, 0);
        return error;
}

static void send_next_mail(void)
{
        while (mail_queue.first && !mail_queue.child) {
                struct queued_mail *mail = dequeue_mail();
                int error = spawn_mailer(mail);
                free(mail);
                if (error)
                        ldirectord_log("cannot send mail: %s", strerror(-error));
        }
        if (mail_queue.ending && !mail_queue.child && mail_queue.loop) {
                uv_close((uv_handle_t *)&mail_queue.limit, nullptr);
                mail_queue.loop = nullptr;
        }
}

/* Queues a mail. If `by_server` is set, `text` is JSON for haven-alert, which delivers over SMTP. Otherwise
 * `text` is a message for sendmail. Each mail is sent after the previous one has been delivered or has
 * failed. The event loop stays alive until the queue is empty. */
static void ldirectord_mail_enqueue(uv_loop_t *loop, bool by_server, const char *text)
{
        size_t size = strlen(text) + 1;
        struct queued_mail *mail = malloc(sizeof(*mail) + size);

        assert(!mail_queue.ending);
        if (!mail) {
                ldirectord_log("cannot send mail: %s", strerror(ENOMEM));
                return;
        }
        if (mail_queue.count == QUEUE_LENGTH_MAX) {
                ldirectord_log("the mail queue is full; discarding the oldest mail");
                free(dequeue_mail());
        }
        mail->next = nullptr;
        mail->use_smtp = by_server;
        memcpy(mail->text, text, size);
        if (mail_queue.first)
                mail_queue.last->next = mail;
        else
                mail_queue.first = mail;
        mail_queue.last = mail;
        mail_queue.count++;
        if (!mail_queue.loop)
                uv_timer_init(loop, &mail_queue.limit);
        mail_queue.loop = loop;
        send_next_mail();
}

void ldirectord_mail_shutdown(void)
{
        mail_queue.ending = true;
        send_next_mail();
}

/* --- Alerts --- */

#define DOWN_SERVERS_MAX 4096  /* maximum number of failed real servers for which reminder mails are sent */
#define SMTP_TIMEOUT_MS  60000 /* timeout for a mail server, in milliseconds */

static const char *const state_names[] = {[LDIRECTORD_STARTING] = "starting",
                                          [LDIRECTORD_RUNNING] = "running",
                                          [LDIRECTORD_STOPPING] = "stopping",
                                          [LDIRECTORD_RELOADING] = "reloading"};

/* The real servers that are down, and when the last mail about each was sent. They are identified by address,
 * because a reload would invalidate pointers into the parsed configuration. */
static struct {
        struct lb_service_key service;
        struct ip ip;
        uint16_t port;
        instant notified_at;
} down_servers[DOWN_SERVERS_MAX];
static size_t down_count;

static bool is_alert_enabled_in_state(const struct ldirectord_service *service, enum ldirectord_state state)
{
        const char *list = service->common.emailalertstatus;

        return !list || strstr(list, "all") || strstr(list, state_names[state]);
}

static void queue_for_sendmail(uv_loop_t *loop, const char *from, const char *to, const char *subject,
                               const char *body)
{
        char *mail;

        if (asprintf(&mail, "%s%s%sTo: %s\nSubject: %s\nAuto-Submitted: auto-generated\n\n%s",
                     from ? "From: " : "", from ? from : "", from ? "\n" : "", to, subject, body) == -1)
                return;
        ldirectord_mail_enqueue(loop, false, mail);
        free(mail);
}

/* Queues a mail for delivery over SMTP by haven-alert, which reads it as JSON. */
static void queue_for_smtp(uv_loop_t *loop, const char *server, const char *from, const char *to,
                           const char *subject, const char *body)
{
        char url[300], id[40], *list = strdup(to), *rest;
        json_t *addresses = json_array();

        for (char *one = strtok_r(list, ",", &rest); one; one = strtok_r(nullptr, ",", &rest))
                json_array_append_new(addresses, json_string(one + strspn(one, " \t")));
        free(list);
        snprintf(url, sizeof(url), "smtp://%s", server);
        snprintf(id, sizeof(id), "%lld.%d", (long long)instant_now().us, (int)getpid());
        json_auto_t *message =
                json_pack("{s:s, s:s, s:s, s:o, s:s, s:s, s:s, s:s, s:s, s:i}", "kind", "mail", "server", url,
                          "tls", "off", "to", addresses, "from", from ? from : "", "subject", subject, "body",
                          body, "id", id, "cluster", "ldirectord", "timeout_ms", SMTP_TIMEOUT_MS);
        auto_free char *text = message ? json_dumps(message, JSON_COMPACT) : nullptr;
        if (text)
                ldirectord_mail_enqueue(loop, true, text);
}

static void send_alert(uv_loop_t *loop, const struct ldirectord_file *f,
                       const struct ldirectord_service *service, enum ldirectord_state state,
                       const char *subject)
{
        char body[1024], title[512], host[256] = "";
        const char *to = service->common.emailalert;

        if (!to || !to[0] || !is_alert_enabled_in_state(service, state))
                return;
        ldirectord_log("emailalert: %s", subject);
        gethostname(host, sizeof(host) - 1);
        snprintf(title, sizeof(title), service->servicename ? "[%s] %s" : "%s%s",
                 service->servicename ? service->servicename : "", subject);
        int n = snprintf(body, sizeof(body), "ldirectord host: %s\nLog-Message: %s\nDaemon-Status: %s\n",
                         host, title, state_names[state]);
        if (service->servicename && n < (int)sizeof(body))
                n += snprintf(body + n, sizeof(body) - (size_t)n, "\nService name: %s\n",
                              service->servicename);
        if (service->comment && n < (int)sizeof(body))
                snprintf(body + n, sizeof(body) - (size_t)n, "%sComment: %s\n",
                         service->servicename ? "" : "\n", service->comment);
        if (service->common.smtp || access(SENDMAIL_PATH, X_OK) == -1)
                queue_for_smtp(loop, service->common.smtp ? service->common.smtp : "localhost",
                               f->emailalertfrom, to, title, body);
        else
                queue_for_sendmail(loop, f->emailalertfrom, to, title, body);
}

static struct lb_service_key make_service_key(const struct ldirectord_service *service)
{
        return (struct lb_service_key){.family = service->family,
                                       .protocol = service->protocol,
                                       .port = service->port,
                                       .mark = service->mark,
                                       .ip = service->ip};
}

/* Returns the server's index in `down_servers`, or `down_count` if it is not there. */
static size_t find_down_server(const struct lb_service_key *key, const struct real_server *server)
{
        size_t i = 0;

        while (i < down_count &&
               (lb_service_key_compare(&down_servers[i].service, key) != 0 ||
                down_servers[i].port != server->port || !ip_equal(&down_servers[i].ip, &server->ip)))
                i++;
        return i;
}

/* Adds the server to `down_servers`, or removes it if `back` is set. Returns whether it was in `down_servers`
 * before. */
static bool update_down_servers(const struct ldirectord_service *service, const struct real_server *server,
                                bool back)
{
        struct lb_service_key key = make_service_key(service);
        size_t i = find_down_server(&key, server);
        bool was = i < down_count;
        if (back && was)
                down_servers[i] = down_servers[--down_count];
        if (back || i == DOWN_SERVERS_MAX)
                return was;
        down_count += !was;
        down_servers[i].service = key;
        down_servers[i].ip = server->ip;
        down_servers[i].port = server->port;
        down_servers[i].notified_at = instant_now();
        return was;
}

void ldirectord_mail_server_change(uv_loop_t *loop, const struct ldirectord_file *f,
                                   const struct ldirectord_service *service, enum ldirectord_state state,
                                   const struct lb_change *c, bool fallback, const char *subject)
{
        bool removed = c->type == CHANGE_SERVER_REMOVE, serves = !removed && c->server->weight > 0;
        /* Do not record a removed fallback server as down. It is removed because it is no longer needed. */
        bool was_down = update_down_servers(service, c->server, serves || (removed && fallback));
        bool weight_only = c->type == CHANGE_SERVER_UPDATE && serves && !was_down;

        if (!weight_only)
                send_alert(loop, f, service, state, subject);
}

void ldirectord_mail_initially_down(uv_loop_t *loop, const struct ldirectord_file *f,
                                    const struct ldirectord_service *service, enum ldirectord_state state,
                                    const struct real_server *server)
{
        char subject[SERVER_TEXT_SIZE + SERVICE_KEY_TEXT_SIZE + 40], endpoint[SERVER_TEXT_SIZE],
                virtual[SERVICE_KEY_TEXT_SIZE];
        struct lb_service_key key = make_service_key(service);

        if (find_down_server(&key, server) < down_count || down_count == DOWN_SERVERS_MAX)
                return;
        snprintf(subject, sizeof(subject), "Deleted real server: %s (%s)",
                 lb_endpoint_format(&server->ip, server->port, endpoint),
                 ldirectord_format_service(&key, virtual));
        update_down_servers(service, server, false);
        send_alert(loop, f, service, state, subject);
}

/* Returns the virtual service in the configuration `f` that contains the server down_servers[i], or NULL if a
 * reload has removed that server. */
static const struct ldirectord_service *find_service_of_down_server(const struct ldirectord_file *f, size_t i)
{
        for (size_t k = 0; k < f->service_count; k++) {
                const struct ldirectord_service *service = &f->service[k];
                struct lb_service_key key = make_service_key(service);
                if (lb_service_key_compare(&down_servers[i].service, &key) != 0)
                        continue;
                for (size_t s = 0; s < service->server_count; s++)
                        if (ip_equal(&service->server[s].ip, &down_servers[i].ip))
                                return service;
        }
        return nullptr;
}

void ldirectord_mail_reminders(uv_loop_t *loop, const struct ldirectord_file *f, enum ldirectord_state state)
{
        char subject[SERVER_TEXT_SIZE + SERVICE_KEY_TEXT_SIZE + 40], endpoint[SERVER_TEXT_SIZE],
                virtual[SERVICE_KEY_TEXT_SIZE];

        if (mail_queue.child) /* Do not queue reminders while earlier mail is undelivered. */
                return;
        for (size_t i = 0; i < down_count;) {
                const struct ldirectord_service *service = find_service_of_down_server(f, i);
                span every = service ? span_s((int64_t)service->common.emailalertfreq) : SPAN_ZERO;
                if (!service) {
                        down_servers[i] = down_servers[--down_count];
                        continue;
                }
                if (every.us && span_between(down_servers[i].notified_at, instant_now()).us >= every.us) {
                        down_servers[i].notified_at = instant_now();
                        snprintf(subject, sizeof(subject), "Inaccessible real server: %s (%s)",
                                 lb_endpoint_format(&down_servers[i].ip, down_servers[i].port, endpoint),
                                 ldirectord_format_service(&down_servers[i].service, virtual));
                        send_alert(loop, f, service, state, subject);
                }
                i++;
        }
}
