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
} told;

static const char *setting(const char *name)
{
        size_t length = strlen(name);

        for (const char *at = told.bytes; at < told.bytes + told.n; at += strlen(at) + 1)
                if (strncmp(at, name, length) == 0 && at[length] == '=')
                        return at[length + 1] == '\0' ? NULL : at + length + 1;
        return NULL;
}

/* Receives the settings from haven-checker. Returns false if none arrive, which means that the program was
 * started by hand. */
static bool hear(void)
{
        ssize_t n;

/* Make this process's memory unreadable to other processes before it receives the password. Sanitizer builds
 * skip this, because the sanitizers must inspect the process when it exits. */
#ifndef SANITIZED
        prctl(PR_SET_DUMPABLE, 0);
#endif
        fputs(LOOK_READY, stdout);
        fflush(stdout);
        n = recv(0, told.bytes, sizeof(told.bytes) - 1, 0);
        told.n = n < 0 ? 0 : (size_t)n;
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
                sql_look_end(REASON_LOCAL, "password-file %s: %s", path, strerror(errno));
        close(fd);
        const char *wrong = secret_line(text, (size_t)n, sizeof(text));
        if (wrong)
                sql_look_end(REASON_LOCAL, "password-file %s %s", path, wrong);
        return text;
}

struct sql_look sql_look_begin(void)
{
        bool heard = hear();
        struct sql_look l = {.address = setting("address"),
                             .port = setting("port"),
                             .source = setting("source"),
                             .user = setting("user"),
                             .password = setting("password"),
                             .database = setting("database"),
                             .tls = setting("tls") != NULL,
                             .verify = setting("verify"),
                             .ca = setting("ca"),
                             .query = setting("query"),
                             .expect = setting("expect")};

        if (!heard || l.address == NULL || l.port == NULL || l.query == NULL) {
                fprintf(stderr, "%s is an internal helper of haven-checker; do not run it directly\n",
                        program_invocation_short_name);
                exit(2);
        }
        if (setting("password-file") != NULL)
                l.password = read_password(setting("password-file"));
        if (l.ca != NULL && access(l.ca, R_OK) == -1)
                sql_look_end(REASON_LOCAL, "ca %s: %s", l.ca, strerror(errno));
        limit_memory();
        return l;
}

void sql_look_connected(void)
{
        fputs(LOOK_CONNECTED, stdout);
        fflush(stdout);
}

short sql_look_wait(int fd, short events, int timeout_ms)
{
        struct pollfd p = {.fd = fd, .events = events};

        while (poll(&p, 1, timeout_ms) == -1)
                if (errno != EINTR)
                        sql_look_end(REASON_LOCAL, "%s", strerror(errno));
        return p.revents;
}

void sql_look_end(enum reason reason, const char *format, ...)
{
        char text[SAID_TEXT];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text[strcspn(text, "\r\n")] = '\0';
        puts(text);
        exit(LOOK_STATUS + (int)reason);
}

void sql_look_answer(const struct sql_look *l, const char *value)
{
        if (l->expect == NULL)
                sql_look_end(REASON_WORKS, value == NULL || value[0] == '\0' ? "%.*s" : "'%.*s'",
                             value == NULL ? 0 : whole_letters(value, 100), value == NULL ? "" : value);
        if (value == NULL)
                sql_look_end(REASON_MISMATCH, "the query returned no rows");
        sql_look_end(pattern_matches(l->expect, value, strlen(value)) ? REASON_WORKS : REASON_MISMATCH,
                     "'%.*s'", whole_letters(value, 100), value);
}
