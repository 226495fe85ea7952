/* Composes the mails that ldirectord's `emailalert` directives request, including reminders about servers
 * that stay down. mail_queue.c delivers them. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/text.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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

static bool is_alert_enabled_in_state(const struct ldirectord_service *v, enum ldirectord_state state)
{
        const char *list = v->common.emailalertstatus;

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

        for (char *one = strtok_r(list, ",", &rest); one; one = strtok_r(NULL, ",", &rest))
                json_array_append_new(addresses, json_string(one + strspn(one, " \t")));
        free(list);
        snprintf(url, sizeof(url), "smtp://%s", server);
        snprintf(id, sizeof(id), "%lld.%d", (long long)instant_now().us, (int)getpid());
        json_t *message =
                json_pack("{s:s, s:s, s:s, s:o, s:s, s:s, s:s, s:s, s:s, s:i}", "kind", "mail", "server", url,
                          "tls", "off", "to", addresses, "from", from ? from : "", "subject", subject, "body",
                          body, "id", id, "cluster", "ldirectord", "timeout_ms", SMTP_TIMEOUT_MS);
        char *text = message ? json_dumps(message, JSON_COMPACT) : NULL;
        if (text)
                ldirectord_mail_enqueue(loop, true, text);
        free(text);
        json_decref(message);
}

static void send_alert(uv_loop_t *loop, const struct ldirectord_file *f, const struct ldirectord_service *v,
                       enum ldirectord_state state, const char *subject)
{
        char body[1024], title[512], host[256] = "";
        const char *to = v->common.emailalert;

        if (!to || !to[0] || !is_alert_enabled_in_state(v, state))
                return;
        ldirectord_log("emailalert: %s", subject);
        gethostname(host, sizeof(host) - 1);
        snprintf(title, sizeof(title), v->servicename ? "[%s] %s" : "%s%s",
                 v->servicename ? v->servicename : "", subject);
        int n = snprintf(body, sizeof(body), "ldirectord host: %s\nLog-Message: %s\nDaemon-Status: %s\n",
                         host, title, state_names[state]);
        if (v->servicename && n < (int)sizeof(body))
                n += snprintf(body + n, sizeof(body) - (size_t)n, "\nService name: %s\n", v->servicename);
        if (v->comment && n < (int)sizeof(body))
                snprintf(body + n, sizeof(body) - (size_t)n, "%sComment: %s\n", v->servicename ? "" : "\n",
                         v->comment);
        if (v->common.smtp || access(SENDMAIL_PATH, X_OK) == -1)
                queue_for_smtp(loop, v->common.smtp ? v->common.smtp : "localhost", f->emailalertfrom, to,
                               title, body);
        else
                queue_for_sendmail(loop, f->emailalertfrom, to, title, body);
}

static struct lb_service_key make_service_key(const struct ldirectord_service *v)
{
        return (struct lb_service_key){
                .family = v->family, .protocol = v->protocol, .port = v->port, .mark = v->mark, .ip = v->ip};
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
static bool update_down_servers(const struct ldirectord_service *v, const struct real_server *server,
                                bool back)
{
        struct lb_service_key key = make_service_key(v);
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
                                   const struct ldirectord_service *v, enum ldirectord_state state,
                                   const struct lb_change *c, bool fallback, const char *subject)
{
        bool removed = c->type == CHANGE_SERVER_REMOVE, serves = !removed && c->server->weight > 0;
        /* Do not record a removed fallback server as down. It is removed because it is no longer needed. */
        bool was_down = update_down_servers(v, c->server, serves || (removed && fallback));
        bool weight_only = c->type == CHANGE_SERVER_UPDATE && serves && !was_down;

        if (!weight_only)
                send_alert(loop, f, v, state, subject);
}

void ldirectord_mail_initially_down(uv_loop_t *loop, const struct ldirectord_file *f,
                                    const struct ldirectord_service *v, enum ldirectord_state state,
                                    const struct real_server *server)
{
        char subject[SERVER_TEXT_SIZE + SERVICE_KEY_TEXT_SIZE + 40], endpoint[SERVER_TEXT_SIZE],
                virtual[SERVICE_KEY_TEXT_SIZE];
        struct lb_service_key key = make_service_key(v);

        if (find_down_server(&key, server) < down_count || down_count == DOWN_SERVERS_MAX)
                return;
        snprintf(subject, sizeof(subject), "Deleted real server: %s (%s)",
                 lb_endpoint_format(&server->ip, server->port, endpoint),
                 ldirectord_format_service(&key, virtual));
        update_down_servers(v, server, false);
        send_alert(loop, f, v, state, subject);
}

/* Returns the virtual service in the configuration `f` that contains the server down_servers[i], or NULL if a
 * reload has removed that server. */
static const struct ldirectord_service *find_service_of_down_server(const struct ldirectord_file *f, size_t i)
{
        for (size_t k = 0; k < f->service_count; k++) {
                const struct ldirectord_service *v = &f->service[k];
                struct lb_service_key key = make_service_key(v);
                if (lb_service_key_compare(&down_servers[i].service, &key) != 0)
                        continue;
                for (size_t s = 0; s < v->server_count; s++)
                        if (ip_equal(&v->server[s].ip, &down_servers[i].ip))
                                return v;
        }
        return NULL;
}

void ldirectord_mail_reminders(uv_loop_t *loop, const struct ldirectord_file *f, enum ldirectord_state state)
{
        char subject[SERVER_TEXT_SIZE + SERVICE_KEY_TEXT_SIZE + 40], endpoint[SERVER_TEXT_SIZE],
                virtual[SERVICE_KEY_TEXT_SIZE];

        if (ldirectord_mail_is_sending()) /* Do not queue reminders while earlier mail is undelivered. */
                return;
        for (size_t i = 0; i < down_count;) {
                const struct ldirectord_service *v = find_service_of_down_server(f, i);
                span every = v ? span_s((int64_t)v->common.emailalertfreq) : SPAN_ZERO;
                if (!v) {
                        down_servers[i] = down_servers[--down_count];
                        continue;
                }
                if (every.us && span_between(down_servers[i].notified_at, instant_now()).us >= every.us) {
                        down_servers[i].notified_at = instant_now();
                        snprintf(subject, sizeof(subject), "Inaccessible real server: %s (%s)",
                                 lb_endpoint_format(&down_servers[i].ip, down_servers[i].port, endpoint),
                                 ldirectord_format_service(&down_servers[i].service, virtual));
                        send_alert(loop, f, v, state, subject);
                }
                i++;
        }
}
