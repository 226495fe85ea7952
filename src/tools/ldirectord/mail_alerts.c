/* Composes the mails that ldirectord's `emailalert` directives request, including reminders about servers
 * that stay down. mail_queue.c delivers them. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/text.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DOWN_MAX   4096  /* maximum number of servers tracked for reminders */
#define MAIL_LIMIT 60000 /* timeout for a mail server, in milliseconds */

static const char *const states[] = {[STANDIN_STARTING] = "starting",
                                     [STANDIN_RUNNING] = "running",
                                     [STANDIN_STOPPING] = "stopping",
                                     [STANDIN_RELOADING] = "reloading"};

/* The servers that are down, and when each was last reported. They are identified by address, because a
 * reload replaces the parsed file. */
static struct {
        struct virtual_key service;
        struct ip ip;
        uint16_t port;
        instant told;
} down[DOWN_MAX];
static size_t down_count;

static bool wanted_in(const struct ldirectord_service *v, enum standin_state state)
{
        const char *list = v->common.emailalertstatus;

        return !list || strstr(list, "all") || strstr(list, states[state]);
}

static void by_sendmail(uv_loop_t *loop, const char *from, const char *to, const char *subject,
                        const char *body)
{
        char *mail;

        if (asprintf(&mail, "%s%s%sTo: %s\nSubject: %s\nAuto-Submitted: auto-generated\n\n%s",
                     from ? "From: " : "", from ? from : "", from ? "\n" : "", to, subject, body) == -1)
                return;
        post_send(loop, false, mail);
        free(mail);
}

/* Queues a mail for delivery over SMTP by haven-alert, which reads it as JSON. */
static void by_server(uv_loop_t *loop, const char *server, const char *from, const char *to,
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
                          body, "id", id, "cluster", "ldirectord", "timeout_ms", MAIL_LIMIT);
        char *text = message ? json_dumps(message, JSON_COMPACT) : NULL;
        if (text)
                post_send(loop, true, text);
        free(text);
        json_decref(message);
}

static void send_one(uv_loop_t *loop, const struct ldirectord_file *f, const struct ldirectord_service *v,
                     enum standin_state state, const char *subject)
{
        char body[1024], title[512], host[256] = "";
        const char *to = v->common.emailalert;

        if (!to || !to[0] || !wanted_in(v, state))
                return;
        say("emailalert: %s", subject);
        gethostname(host, sizeof(host) - 1);
        snprintf(title, sizeof(title), v->servicename ? "[%s] %s" : "%s%s",
                 v->servicename ? v->servicename : "", subject);
        int n = snprintf(body, sizeof(body), "ldirectord host: %s\nLog-Message: %s\nDaemon-Status: %s\n",
                         host, title, states[state]);
        if (v->servicename && n < (int)sizeof(body))
                n += snprintf(body + n, sizeof(body) - (size_t)n, "\nService name: %s\n", v->servicename);
        if (v->comment && n < (int)sizeof(body))
                snprintf(body + n, sizeof(body) - (size_t)n, "%sComment: %s\n", v->servicename ? "" : "\n",
                         v->comment);
        if (v->common.smtp || access(SENDMAIL, X_OK) == -1)
                by_server(loop, v->common.smtp ? v->common.smtp : "localhost", f->emailalertfrom, to, title,
                          body);
        else
                by_sendmail(loop, f->emailalertfrom, to, title, body);
}

static struct virtual_key key_of(const struct ldirectord_service *v)
{
        return (struct virtual_key){
                .family = v->family, .protocol = v->protocol, .port = v->port, .mark = v->mark, .ip = v->ip};
}

/* Returns the server's index in `down`, or `down_count` if it is not there. */
static size_t find_down(const struct virtual_key *key, const struct real_server *server)
{
        size_t i = 0;

        while (i < down_count && (virtual_key_compare(&down[i].service, key) != 0 ||
                                  down[i].port != server->port || !ip_equal(&down[i].ip, &server->ip)))
                i++;
        return i;
}

/* Adds the server to `down`, or removes it if `back` is set. Returns whether it was in `down` before. */
static bool note_down(const struct ldirectord_service *v, const struct real_server *server, bool back)
{
        struct virtual_key key = key_of(v);
        size_t i = find_down(&key, server);
        bool was = i < down_count;
        if (back && was)
                down[i] = down[--down_count];
        if (back || i == DOWN_MAX)
                return was;
        down_count += !was;
        down[i].service = key;
        down[i].ip = server->ip;
        down[i].port = server->port;
        down[i].told = instant_now();
        return was;
}

void mail_change(uv_loop_t *loop, const struct ldirectord_file *f, const struct ldirectord_service *v,
                 enum standin_state state, const struct change *c, bool fallback, const char *subject)
{
        bool removed = c->kind == CHANGE_SERVER_REMOVE, serves = !removed && c->server->weight > 0;
        /* A fallback server is removed because it is no longer needed, not because it is down. */
        bool was_down = note_down(v, c->server, serves || (removed && fallback));
        bool weight_only = c->kind == CHANGE_SERVER_SET && serves && !was_down;

        if (!weight_only)
                send_one(loop, f, v, state, subject);
}

void mail_missing(uv_loop_t *loop, const struct ldirectord_file *f, const struct ldirectord_service *v,
                  enum standin_state state, const struct real_server *server)
{
        char subject[SERVER_TEXT + VIRTUAL_TEXT + 40], endpoint[SERVER_TEXT], virtual[VIRTUAL_TEXT];
        struct virtual_key key = key_of(v);

        if (find_down(&key, server) < down_count || down_count == DOWN_MAX)
                return;
        snprintf(subject, sizeof(subject), "Deleted real server: %s (%s)",
                 endpoint_format(&server->ip, server->port, endpoint), say_virtual(&key, virtual));
        note_down(v, server, false);
        send_one(loop, f, v, state, subject);
}

/* Returns the service in the file that still contains the server down[i], or NULL. */
static const struct ldirectord_service *service_of(const struct ldirectord_file *f, size_t i)
{
        for (size_t k = 0; k < f->service_count; k++) {
                const struct ldirectord_service *v = &f->service[k];
                struct virtual_key key = key_of(v);
                if (virtual_key_compare(&down[i].service, &key) != 0)
                        continue;
                for (size_t s = 0; s < v->server_count; s++)
                        if (ip_equal(&v->server[s].ip, &down[i].ip))
                                return v;
        }
        return NULL;
}

void mail_again(uv_loop_t *loop, const struct ldirectord_file *f, enum standin_state state)
{
        char subject[SERVER_TEXT + VIRTUAL_TEXT + 40], endpoint[SERVER_TEXT], virtual[VIRTUAL_TEXT];

        if (post_waits()) /* Do not queue reminders while earlier mail is undelivered. */
                return;
        for (size_t i = 0; i < down_count;) {
                const struct ldirectord_service *v = service_of(f, i);
                span every = v ? span_s((int64_t)v->common.emailalertfreq) : SPAN_ZERO;
                if (!v) {
                        down[i] = down[--down_count];
                        continue;
                }
                if (every.us && span_between(down[i].told, instant_now()).us >= every.us) {
                        down[i].told = instant_now();
                        snprintf(subject, sizeof(subject), "Inaccessible real server: %s (%s)",
                                 endpoint_format(&down[i].ip, down[i].port, endpoint),
                                 say_virtual(&down[i].service, virtual));
                        send_one(loop, f, v, state, subject);
                }
                i++;
        }
}
