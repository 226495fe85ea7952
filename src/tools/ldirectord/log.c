/* The log of haven-ldirectord, which has the format and the messages of ldirectord's log. */
#include "tools/ldirectord/ldirectord_internal.h"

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

void ldirectord_log_open(const struct ldirectord_instance *s)
{
        const char *to = s->file.logfile ? s->file.logfile : "/var/log/ldirectord.log";

        ldirectord_log_flush();
        logger.pid = getpid();
        text_copy(logger.name, sizeof(logger.name), s->name);
        logger.stream = s->debug ? stderr : s->file.supervised ? stdout : NULL;
        text_copy(logger.path, sizeof(logger.path), to[0] == '/' ? to : "");
        if (to[0] != '/') {
                closelog();
                openlog("ldirectord", LOG_PID, parse_syslog_facility(to));
        }
}

static void write_lines(int fd, const char *lines, size_t n)
{
        if (io_write_all(fd, lines, n) < 0)
                log_warning("cannot write to log file %s: %m", logger.path);
}

/* Writes the buffered lines to the log file. The file is reopened each time, so log rotation needs no signal.
 * Lines are buffered for one event loop iteration, because loading a large IPVS table logs a line for every
 * real server. */
void ldirectord_log_flush(void)
{
        if (logger.gathered == 0)
                return;
        int fd = open(logger.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0666);
        if (fd == -1) {
                log_warning("cannot write to log file %s: %m; the first lost line was: %.*s", logger.path,
                            (int)strcspn(logger.lines, "\n"), logger.lines);
        } else {
                write_lines(fd, logger.lines, logger.gathered);
                close(fd);
        }
        logger.gathered = 0;
}

static void update_timestamp(void)
{
        time_t now = time(NULL);
        struct tm local;

        logger.when[0] = '\0';
        if (localtime_r(&now, &local))
                strftime(logger.when, sizeof(logger.when), "%a %b %e %H:%M:%S %Y", &local);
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
                update_timestamp();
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
