/* The protocol with haven-checker, and the evaluation of query results, for the database helper programs. */
#include "monitor/check/helpers/sql_probe.h"

#include "base/secret.h"
#include "monitor/check/types/common/pattern_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define MEMORY_MAX   ((rlim_t)512 * 1024 * 1024) /* Address space limit. The libraries take 100 MiB of it. */
#define PASSWORD_MAX 1024

/* Limits the address space, because a server can announce a response of any size. */
static void limit_memory(void)
{
#ifndef SANITIZED /* The sanitizers reserve terabytes of address space. */
        struct rlimit limit = {MEMORY_MAX, MEMORY_MAX};

        setrlimit(RLIMIT_AS, &limit);
#endif
}

/* The received settings, as NUL-terminated NAME=VALUE strings. */
static struct {
        char bytes[8192];
        size_t n;
} received_settings;

static const char *get_setting(const char *name)
{
        size_t length = strlen(name);

        for (const char *at = received_settings.bytes; at < received_settings.bytes + received_settings.n;
             at += strlen(at) + 1)
                if (strncmp(at, name, length) == 0 && at[length] == '=')
                        return at[length + 1] == '\0' ? nullptr : at + length + 1;
        return nullptr;
}

/* Receives the settings from haven-checker. Returns false if none arrive, which means that the program was
 * started by hand. */
static bool receive_settings(void)
{
        ssize_t n;

/* Make this process's memory unreadable to other processes before it receives the password. Sanitizer builds
 * skip this, because the sanitizers must inspect the process when it exits. */
#ifndef SANITIZED
        prctl(PR_SET_DUMPABLE, 0);
#endif
        fputs(SQL_PROBE_READY_LINE, stdout);
        fflush(stdout);
        n = recv(0, received_settings.bytes, sizeof(received_settings.bytes) - 1, 0);
        received_settings.n = n < 0 ? 0 : (size_t)n;
        return n > 0;
}

/* Returns the first line of the password file. An error is a local problem of this node, and does not count
 * as a failure of the server. */
static const char *read_password(const char *path)
{
        static char text[PASSWORD_MAX];
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n = fd == -1 ? -1 : read(fd, text, sizeof(text) - 1);

        if (n == -1)
                sql_probe_exit(REASON_LOCAL_ERROR, "password-file %s: %s", path, strerror(errno));
        close(fd);
        const char *wrong = secret_extract_first_line(text, (size_t)n, sizeof(text));
        if (wrong)
                sql_probe_exit(REASON_LOCAL_ERROR, "password-file %s %s", path, wrong);
        return text;
}

struct sql_probe_settings sql_probe_init(void)
{
        bool heard = receive_settings();
        struct sql_probe_settings l = {.address = get_setting("address"),
                                       .port = get_setting("port"),
                                       .source = get_setting("source"),
                                       .user = get_setting("user"),
                                       .password = get_setting("password"),
                                       .database = get_setting("database"),
                                       .tls = get_setting("tls") != nullptr,
                                       .verify = get_setting("verify"),
                                       .ca = get_setting("ca"),
                                       .query = get_setting("query"),
                                       .expect = get_setting("expect")};

        if (!heard || l.address == nullptr || l.port == nullptr || l.query == nullptr) {
                fprintf(stderr, "%s is an internal helper of haven-checker; do not run it directly\n",
                        program_invocation_short_name);
                exit(2);
        }
        if (get_setting("password-file") != nullptr)
                l.password = read_password(get_setting("password-file"));
        if (l.ca != nullptr && access(l.ca, R_OK) == -1)
                sql_probe_exit(REASON_LOCAL_ERROR, "ca %s: %s", l.ca, strerror(errno));
        limit_memory();
        return l;
}

void sql_probe_report_connected(void)
{
        fputs(SQL_PROBE_CONNECTED_LINE, stdout);
        fflush(stdout);
}

short sql_probe_wait_socket(int fd, short events, int timeout_ms)
{
        struct pollfd p = {.fd = fd, .events = events};

        while (poll(&p, 1, timeout_ms) == -1)
                if (errno != EINTR)
                        sql_probe_exit(REASON_LOCAL_ERROR, "%s", strerror(errno));
        return p.revents;
}

void sql_probe_exit(int reason, const char *format, ...)
{
        char text[PROBE_MESSAGE_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text[strcspn(text, "\r\n")] = '\0';
        puts(text);
        exit(SQL_PROBE_EXIT_BASE + reason);
}

void sql_probe_evaluate_and_exit(const struct sql_probe_settings *settings, const char *value)
{
        if (settings->expect == nullptr)
                sql_probe_exit(REASON_OK, value == nullptr || value[0] == '\0' ? "%.*s" : "'%.*s'",
                               value == nullptr ? 0 : probe_utf8_prefix_length(value, 100),
                               value == nullptr ? "" : value);
        if (value == nullptr)
                sql_probe_exit(SQL_PROBE_OTHER_RESULT, "the query returned no rows");
        sql_probe_exit(pattern_matches(settings->expect, value, strlen(value)) ? REASON_OK
                                                                               : SQL_PROBE_OTHER_RESULT,
                       "'%.*s'", probe_utf8_prefix_length(value, 100), value);
}
