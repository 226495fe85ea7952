/* Writes check results to a service's `monitorfile` for haven-ldirectord, one line per result, in
 * ldirectord's format:
 *
 *     [Sat Nov 21 18:40:00 2026] [4711] negotiate http tcp 192.0.2.11 80 1 masq /index.html OK [up] TEXT */
#include "tools/ldirectord/ldirectord_internal.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#define SERVER_NAME_SIZE 1024

static const char *empty_if_null(const char *text)
{
        return text ? text : "";
}

/* Writes the part of a `monitorfile` line that identifies the real server and its health check. To match
 * ldirectord's format, the fields are first joined with colons. Each run of colons then becomes a space, and
 * backslashes are removed. */
static void write_server_and_check_fields(const struct ldirectord_service *v,
                                          const struct ldirectord_server *s, FILE *to)
{
        static const char *const types[] = {[LD_CHECK_NEGOTIATE] = "negotiate",
                                            [LD_CHECK_CONNECT] = "connect",
                                            [LD_CHECK_PING] = "ping",
                                            [LD_CHECK_EXTERNAL] = "external",
                                            [LD_CHECK_EXTERNAL_PERL] = "external-perl",
                                            [LD_CHECK_ON] = "on",
                                            [LD_CHECK_OFF] = "off",
                                            [LD_CHECK_CONNECT_AND_NEGOTIATE] = "combined"};
        static const char *const forwards[] = {
                [FORWARD_MASQ] = "masq", [FORWARD_DIRECT] = "gate", [FORWARD_TUNNEL] = "ipip"};
        bool asks = v->checktype == LD_CHECK_NEGOTIATE || v->checktype == LD_CHECK_CONNECT_AND_NEGOTIATE;
        bool runs = v->checktype == LD_CHECK_EXTERNAL || v->checktype == LD_CHECK_EXTERNAL_PERL;
        char ip[IP_TEXT_SIZE], checkport[8] = "", name[SERVER_NAME_SIZE];
        bool blank = false;

        if (v->checkport)
                snprintf(checkport, sizeof(checkport), "%u", v->checkport);
        snprintf(name, sizeof(name), "%s:%s:%s:%s:%u:%s:%s:%u:%s:%s:%s", types[v->checktype],
                 asks   ? v->service
                 : runs ? empty_if_null(v->checkcommand)
                        : "",
                 v->mark ? "fwm" : lb_protocol_name(v->protocol), ip_format(&s->ip, ip), s->port,
                 empty_if_null(v->virtualhost), checkport, s->weight, forwards[s->forward],
                 s->request   ? s->request
                 : v->request ? v->request
                              : "/",
                 empty_if_null(s->receive ? s->receive : v->receive));
        for (const char *at = name; *at; at++) {
                if (*at == ':' && !blank)
                        fputc(' ', to);
                else if (*at != ':' && *at != '\\')
                        fputc(*at, to);
                blank = *at == ':';
        }
}

/* Writes the result text and ends the line. Characters that could begin another line or field are
 * percent-encoded. */
static void write_result_text(const char *text, FILE *to)
{
        for (const char *at = text; *at; at++)
                fprintf(to, strchr("%|\r\n", *at) ? "%%%02x" : "%c", *at);
        if (!text[0])
                fputc('-', to);
        fputc('\n', to);
}

static const struct ldirectord_server *find_parsed_server(const struct ldirectord_service *v,
                                                          const struct plan_server *planned)
{
        for (size_t i = 0; i < v->server_count; i++)
                if (v->server[i].port == planned->configured_port &&
                    ip_equal(&v->server[i].ip, &planned->real.ip))
                        return &v->server[i];
        return NULL;
}

void ldirectord_write_monitor_file(const struct ldirectord_service *v, const struct plan_server *planned,
                                   const struct check_result *result)
{
        const struct ldirectord_server *s = find_parsed_server(v, planned);
        time_t now = time(NULL);
        char when[64] = "";
        struct tm local;
        FILE *to = s ? fopen(v->monitorfile, "ae") : NULL;

        if (!to)
                return;
        if (localtime_r(&now, &local))
                strftime(when, sizeof(when), "%a %b %e %H:%M:%S %Y", &local);
        fprintf(to, "[%s] [%d] ", when, (int)getpid());
        write_server_and_check_fields(v, s, to);
        fprintf(to, " [%s] ", result->state == CHECK_STATE_UP ? "up" : "down");
        write_result_text(result->text, to);
        fclose(to);
}
