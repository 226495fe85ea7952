/* Sends the log entries of haven-alert directly to the socket of the journal or of syslog. */
#include "monitor/alert/system_log.h"

#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#define JOURNAL_SOCKET_PATH "/run/systemd/journal/socket"
#define SYSLOG_SOCKET_PATH  "/dev/log"

/* Sends a datagram to the socket at `path`. If `bytes` is NULL, only checks that the socket has a
 * receiver. */
static int send_datagram(const char *path, const char *bytes, size_t n)
{
        auto_close int fd = socket_connect_unix(path, SOCK_DGRAM, SPAN_ZERO);

        if (fd < 0)
                return fd;
        return bytes && send(fd, bytes, n, MSG_NOSIGNAL) == -1 ? -errno : 0;
}

/* Writes one journal field. Control characters become spaces, because a line break in the value would begin
 * another field. */
static void write_journal_field(FILE *to, const char *name, const char *value)
{
        fprintf(to, "%s=", name);
        for (; *value != '\0'; value++)
                fputc(iscntrl((unsigned char)*value) ? ' ' : *value, to);
        fputc('\n', to);
}

static int log_to_journal(const char *program, int priority, const char *text, const char *const *fields)
{
        char number[16], facility[16], *bytes = NULL;
        size_t n;
        FILE *to = open_memstream(&bytes, &n);

        if (to == NULL)
                return -ENOMEM;
        snprintf(number, sizeof(number), "%d", priority);
        snprintf(facility, sizeof(facility), "%d", LOG_FAC(LOG_DAEMON));
        write_journal_field(to, "MESSAGE", text);
        write_journal_field(to, "PRIORITY", number);
        write_journal_field(to, "SYSLOG_FACILITY", facility);
        write_journal_field(to, "SYSLOG_IDENTIFIER", program);
        for (; fields[0] != NULL; fields += 2)
                write_journal_field(to, fields[0], fields[1]);
        fclose(to);
        int r = send_datagram(JOURNAL_SOCKET_PATH, bytes, n);
        free(bytes);
        return r;
}

/* Sends a syslog message in the format that glibc uses: RFC 3164 without the host name. */
static int log_to_syslog(const char *program, int priority, const char *text)
{
        char line[1024], when[32];
        time_t now = time(NULL);
        struct tm tm;
        int n;

        strftime(when, sizeof(when), "%b %e %T", localtime_r(&now, &tm));
        n = snprintf(line, sizeof(line), "<%d>%s %s[%d]: %s", LOG_DAEMON | priority, when, program,
                     (int)getpid(), text);
        for (char *c = line; *c != '\0'; c++)
                if (iscntrl((unsigned char)*c))
                        *c = ' ';
        return send_datagram(SYSLOG_SOCKET_PATH, line, n < (int)sizeof(line) ? (size_t)n : sizeof(line) - 1);
}

int system_log_write(const char *program, int priority, const char *text, const char *const *fields)
{
        int r = log_to_journal(program, priority, text, fields);

        return r == 0 ? 0 : log_to_syslog(program, priority, text);
}

int system_log_probe(void)
{
        return send_datagram(JOURNAL_SOCKET_PATH, NULL, 0) == 0 ? 0
                                                                : send_datagram(SYSLOG_SOCKET_PATH, NULL, 0);
}
