/* The log of haven-ldirectord, which has the format and the messages of ldirectord's log. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/log.h"
#include "base/text.h"

#include <assert.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#define LOG_BUFFER_SIZE 65536 /* size of the log buffer in bytes */

static struct {
        FILE *stream; /* stderr or stdout if the log goes there; NULL to log to `path` or to syslog */
        char path[LDIRECTORD_PATH_SIZE]; /* empty to log to syslog */
        char name[64];
        pid_t pid;
        char when[64]; /* timestamp shared by all buffered lines */
        size_t gathered;
        char lines[LOG_BUFFER_SIZE];
} logger;

/* Returns the syslog(3) facility with this name. Only the common facilities are known; any other name yields
 * LOG_DAEMON. */
static int parse_syslog_facility(const char *name)
{
        static const struct {
                const char *name;
                int facility;
        } known[] = {
                {"daemon", LOG_DAEMON}, {"user", LOG_USER},     {"auth", LOG_AUTH},
                {"cron", LOG_CRON},     {"mail", LOG_MAIL},     {"local0", LOG_LOCAL0},
                {"local1", LOG_LOCAL1}, {"local2", LOG_LOCAL2}, {"local3", LOG_LOCAL3},
                {"local4", LOG_LOCAL4}, {"local5", LOG_LOCAL5}, {"local6", LOG_LOCAL6},
                {"local7", LOG_LOCAL7},
        };

        for (size_t i = 0; i < ARRAY_SIZE(known); i++)
                if (strcmp(known[i].name, name) == 0)
                        return known[i].facility;
        return LOG_DAEMON;
}

void ldirectord_log_open(const struct ldirectord_instance *instance)
{
        const char *to = instance->file.logfile ? instance->file.logfile : "/var/log/ldirectord.log";

        ldirectord_log_flush();
        logger.pid = getpid();
        text_copy(logger.name, sizeof(logger.name), instance->name);
        logger.stream = instance->debug ? stderr : instance->file.supervised ? stdout : nullptr;
        text_copy(logger.path, sizeof(logger.path), to[0] == '/' ? to : "");
        if (to[0] != '/') {
                closelog();
                openlog("ldirectord", LOG_PID, parse_syslog_facility(to));
        }
}

/* Writes the buffered lines to the log file. The file is reopened each time, so log rotation needs no signal.
 * Lines are buffered for one event loop iteration, because loading a large IPVS table logs a line for every
 * real server. */
void ldirectord_log_flush(void)
{
        if (logger.gathered == 0)
                return;
        auto_close int fd = open(logger.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0666);
        if (fd == -1)
                log_warning("cannot write to log file %s: %m; the first lost line was: %.*s", logger.path,
                            (int)strcspn(logger.lines, "\n"), logger.lines);
        else if (io_write_all(fd, logger.lines, logger.gathered) < 0)
                log_warning("cannot write to log file %s: %m", logger.path);
        logger.gathered = 0;
}

static void format_timestamp(char *text, size_t size)
{
        time_t now = time(nullptr);
        struct tm local;

        text[0] = '\0';
        if (localtime_r(&now, &local))
                strftime(text, size, "%a %b %e %H:%M:%S %Y", &local);
}

static void buffer_line(const char *line, size_t n)
{
        if (logger.gathered + n >= sizeof(logger.lines))
                ldirectord_log_flush();
        memcpy(logger.lines + logger.gathered, line, n + 1);
        logger.gathered += n;
}

void ldirectord_log(const char *format, ...)
{
        char text[512], line[sizeof(text) + sizeof(logger.name) + 96];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        if (!logger.stream && !logger.path[0]) {
                syslog(LOG_INFO, "%s", text);
                return;
        }
        if (logger.gathered == 0)
                format_timestamp(logger.when, sizeof(logger.when));
        int n = snprintf(line, sizeof(line), "[%s|%s|%d] %s\n", logger.when, logger.name, (int)logger.pid,
                         text);
        if (logger.stream) {
                fputs(line, logger.stream);
                fflush(logger.stream);
        } else {
                buffer_line(line, (size_t)n);
        }
}

const char *ldirectord_format_service(const struct lb_service_key *k, char text[static SERVICE_KEY_TEXT_SIZE])
{
        char endpoint[SERVER_TEXT_SIZE];

        if (k->mark)
                snprintf(text, SERVICE_KEY_TEXT_SIZE, "%u", k->mark);
        else
                snprintf(text, SERVICE_KEY_TEXT_SIZE, "%s", lb_endpoint_format(&k->ip, k->port, endpoint));
        return text;
}

bool ldirectord_is_fallback_change(const struct lb_change *c, const struct director_plan *p)
{
        const struct plan_service *s = plan_find_service(p, &c->service->key);

        for (size_t k = 0; s && k < s->server_count; k++)
                if (s->server[k].real.port == c->server->port &&
                    ip_equal(&s->server[k].real.ip, &c->server->ip))
                        return false;
        return s && s->has_fallback && ip_equal(&s->fallback.ip, &c->server->ip);
}

const char *ldirectord_format_table_change(const struct lb_change *c, const struct director_plan *p,
                                           const char *tag, char text[static LDIRECTORD_CHANGE_TEXT_SIZE])
{
        char virtual[SERVICE_KEY_TEXT_SIZE], server[SERVER_TEXT_SIZE] = "";
        const char *what = "";

        ldirectord_format_service(&c->service->key, virtual);
        if (c->server) {
                lb_endpoint_format(&c->server->ip, c->server->port, server);
                what = ldirectord_is_fallback_change(c, p) ? "fallback" : "real";
        }
        switch (c->type) {
        case CHANGE_SERVICE_ADD:
                snprintf(text, LDIRECTORD_CHANGE_TEXT_SIZE, "Added virtual server: %s", virtual);
                break;
        case CHANGE_SERVICE_UPDATE:
                snprintf(text, LDIRECTORD_CHANGE_TEXT_SIZE, "Changed virtual server: %s", virtual);
                break;
        case CHANGE_SERVICE_REMOVE:
                snprintf(text, LDIRECTORD_CHANGE_TEXT_SIZE, "Purged virtual server (%s): %s", tag, virtual);
                break;
        case CHANGE_SERVER_ADD:
        case CHANGE_SERVER_UPDATE:
                assert(c->server);
                snprintf(text, LDIRECTORD_CHANGE_TEXT_SIZE, "%s %s server: %s (%s) (Weight set to %u)",
                         c->type == CHANGE_SERVER_ADD ? "Added"
                         : c->server->weight == 0     ? "Quiescent"
                                                      : "Restored",
                         what, server, virtual, c->server->weight);
                break;
        case CHANGE_SERVER_REMOVE:
                snprintf(text, LDIRECTORD_CHANGE_TEXT_SIZE, "Deleted %s server: %s (%s)", what, server,
                         virtual);
                break;
        }
        return text;
}

/* --- The monitor file --- */

/* Writes check results to a service's `monitorfile` for haven-ldirectord, one line per result, in
 * ldirectord's format:
 *
 *     [Sat Nov 21 18:40:00 2026] [4711] negotiate http tcp 192.0.2.11 80 1 masq /index.html OK [up] TEXT */

#define SERVER_NAME_SIZE 1024

static const char *empty_if_null(const char *text)
{
        return text ? text : "";
}

/* Writes the part of a `monitorfile` line that identifies the real server and its health check. To match
 * ldirectord's format, the fields are first joined with colons. Each run of colons then becomes a space, and
 * backslashes are removed. */
static void write_server_and_check_fields(const struct ldirectord_service *service,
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
        bool asks = service->checktype == LD_CHECK_NEGOTIATE ||
                    service->checktype == LD_CHECK_CONNECT_AND_NEGOTIATE;
        bool runs = service->checktype == LD_CHECK_EXTERNAL || service->checktype == LD_CHECK_EXTERNAL_PERL;
        char ip[IP_TEXT_SIZE], checkport[8] = "", name[SERVER_NAME_SIZE];
        bool blank = false;

        if (service->checkport)
                snprintf(checkport, sizeof(checkport), "%u", service->checkport);
        snprintf(name, sizeof(name), "%s:%s:%s:%s:%u:%s:%s:%u:%s:%s:%s", types[service->checktype],
                 asks   ? service->service
                 : runs ? empty_if_null(service->checkcommand)
                        : "",
                 service->mark ? "fwm" : lb_protocol_name(service->protocol), ip_format(&s->ip, ip), s->port,
                 empty_if_null(service->virtualhost), checkport, s->weight, forwards[s->forward],
                 s->request         ? s->request
                 : service->request ? service->request
                                    : "/",
                 empty_if_null(s->receive ? s->receive : service->receive));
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

static const struct ldirectord_server *find_parsed_server(const struct ldirectord_service *service,
                                                          const struct plan_server *planned)
{
        for (size_t i = 0; i < service->server_count; i++)
                if (service->server[i].port == planned->configured_port &&
                    ip_equal(&service->server[i].ip, &planned->real.ip))
                        return &service->server[i];
        return nullptr;
}

void ldirectord_write_monitor_file(const struct ldirectord_service *service,
                                   const struct plan_server *planned, const struct check_result *result)
{
        const struct ldirectord_server *s = find_parsed_server(service, planned);
        char when[64];
        FILE *to = s ? fopen(service->monitorfile, "ae") : nullptr;

        if (!to)
                return;
        format_timestamp(when, sizeof(when));
        fprintf(to, "[%s] [%d] ", when, (int)getpid());
        write_server_and_check_fields(service, s, to);
        fprintf(to, " [%s] ", result->state == CHECK_STATE_UP ? "up" : "down");
        write_result_text(result->text, to);
        fclose(to);
}
