/* Writes log messages to standard error or syslog, and buffers them while the receiver is not reading. */
#include "base/log.h"

#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/text.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/poll.h>
#include <sys/socket.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#define LINE_MAX_BYTES 1024
#define BUFFER_SIZE    32768

/* The state of logging in this process: where messages go, and the messages that could not be written yet. */
static struct {
        const char *name;
        bool to_stderr;
        bool journal;
        enum log_level max_level;
        bool opened;      /* log_open() was called, so logging must not block. */
        atomic_flag busy; /* Set while a thread uses the fields below. */
        unsigned lost;    /* The number of messages dropped because `buffer` was full. */
        size_t n;
        char buffer[BUFFER_SIZE]; /* Buffered messages, each as a level digit, the text and '\n'. */
} sink = {.name = "haven", .to_stderr = true, .max_level = LOG_LEVEL_INFO, .busy = ATOMIC_FLAG_INIT};

static const int syslog_priority[] = {LOG_ERR, LOG_WARNING, LOG_INFO, LOG_DEBUG};
static const char *const level_prefix[] = {"error: ", "warning: ", "", "debug: "};

void log_open(const char *name, bool to_stderr, enum log_level threshold)
{
        sink.name = name;
        sink.to_stderr = to_stderr;
        sink.journal = getenv("JOURNAL_STREAM") != nullptr;
        sink.max_level = threshold;
        sink.opened = true;
        if (!to_stderr)
                openlog(name, LOG_PID | LOG_NDELAY, LOG_DAEMON);
}

/* Formats a complete log line. Lines for syslog get no prefix, because syslog() adds its own timestamp. */
__attribute__((format(printf, 3, 0))) static void format_line(enum log_level level,
                                                              char line[static LINE_MAX_BYTES],
                                                              const char *format, va_list args)
{
        struct timespec now;
        struct tm tm;
        size_t n = 0;

        if (sink.to_stderr && sink.journal) {
                n = (size_t)snprintf(line, LINE_MAX_BYTES, "<%d>", syslog_priority[level]);
        } else if (sink.to_stderr) {
                clock_gettime(CLOCK_REALTIME, &now);
                localtime_r(&now.tv_sec, &tm);
                n = strftime(line, LINE_MAX_BYTES, "%H:%M:%S", &tm);
                n += text_format(line + n, LINE_MAX_BYTES - n, ".%03ld %s: %s", now.tv_nsec / 1000000,
                                 sink.name, level_prefix[level]);
        }
        vsnprintf(line + n, LINE_MAX_BYTES - n, format, args);
        text_trim_partial_utf8(line);
        text_sanitize(line); /* Keep the message on one line, whatever the arguments contained. */
}

static void write_line(enum log_level level, const char *line)
{
        if (sink.to_stderr)
                fprintf(stderr, "%s\n", line);
        else
                syslog(syslog_priority[level], "%s", line);
}

static bool is_writable(int fd)
{
        struct pollfd to = {.fd = fd, .events = POLLOUT};

        /* An error also counts as ready; the write will then fail without blocking. */
        return poll(&to, 1, 0) != 0;
}

/* Returns true if a log message can be written without blocking. A write can block because the log daemon
 * stops reading, for example when its disk hangs. syslog() does not expose its socket, so this function
 * connects a separate socket to /dev/log and polls that one. */
static bool can_write_without_blocking(void)
{
        if (sink.to_stderr)
                return is_writable(STDERR_FILENO);
        auto_close int fd = socket_connect_unix("/dev/log", SOCK_DGRAM | SOCK_NONBLOCK, SPAN_ZERO);
        return fd < 0 || is_writable(fd);
}

static void buffer_line(enum log_level level, const char *line)
{
        size_t n = strlen(line);

        if (n + 2 > sizeof(sink.buffer) - sink.n) {
                sink.lost++;
                return;
        }
        sink.buffer[sink.n] = (char)('0' + level);
        memcpy(sink.buffer + sink.n + 1, line, n);
        sink.buffer[sink.n + 1 + n] = '\n';
        sink.n += n + 2;
}

/* Writes the buffered messages in order. Returns false if syslog or standard error cannot accept another
 * message. */
static bool write_buffered_lines(void)
{
        char *at = sink.buffer, *end = sink.buffer + sink.n;

        while (at < end && can_write_without_blocking()) {
                char *next = memchr(at, '\n', (size_t)(end - at));
                *next = '\0';
                write_line((enum log_level)(at[0] - '0'), at + 1);
                at = next + 1;
        }
        sink.n = (size_t)(end - at);
        memmove(sink.buffer, at, sink.n);
        if (sink.n > 0 || !can_write_without_blocking())
                return false;
        if (sink.lost) {
                char text[192];
                snprintf(
                        text, sizeof(text),
                        "%s: %u log messages were dropped, because the program that receives the log (such as journald) did not read them fast enough",
                        sink.name, sink.lost);
                write_line(LOG_LEVEL_WARNING, text);
                sink.lost = 0;
        }
        return can_write_without_blocking();
}

void log_flush(void)
{
        if (sink.n == 0 || atomic_flag_test_and_set(&sink.busy))
                return;
        (void)write_buffered_lines();
        atomic_flag_clear(&sink.busy);
}

void log_line_va(enum log_level level, const char *format, va_list args)
{
        char line[LINE_MAX_BYTES];

        if (level > sink.max_level)
                return;
        format_line(level, line, format, args);
        if (!sink.opened) {
                write_line(level, line);
        } else if (atomic_flag_test_and_set(&sink.busy)) {
                /* Another thread is using the buffer. Write the message directly if that does not block, and
                 * otherwise drop the message. */
                if (can_write_without_blocking())
                        write_line(level, line);
        } else {
                if (write_buffered_lines())
                        write_line(level, line);
                else
                        buffer_line(level, line);
                atomic_flag_clear(&sink.busy);
        }
}

void log_line(enum log_level level, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        log_line_va(level, format, args);
        va_end(args);
}
