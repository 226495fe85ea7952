/* The Redis protocol code that redis.c and redis_tls.c share in haven-checker. */
#include "monitor/check/types/redis_protocol.h"

#include <stdio.h>
#include <string.h>

static bool decide(struct ending *e, enum reason reason, const char *said)
{
        e->reason = reason;
        ending_say(e, "%.*s", whole_letters(said, 120), said);
        return true;
}

/* Evaluates one response line without its CRLF. Returns true if the line decides the result. */
static bool on_line(struct redis_answer *a, const char *line, struct ending *e)
{
        if (a->login && strcmp(line, "+OK") == 0) {
                a->login = false;
                return false;
        }
        if (!a->login && strcmp(line, "+PONG") == 0)
                return decide(e, REASON_WORKS, "");
        if (line[0] == '-' &&
            (a->login || strncmp(line, "-NOAUTH", 7) == 0 || strncmp(line, "-NOPERM", 7) == 0))
                return decide(e, REASON_DENIED, line + 1);
        if (line[0] == '-')
                return decide(e, REASON_MISMATCH, line + 1);
        return decide(e, REASON_BAD_ANSWER, "not a Redis response");
}

bool redis_answer_read(struct redis_answer *a, const char *bytes, size_t n, struct ending *ret_ending)
{
        for (size_t i = 0; i < n; i++) {
                if (bytes[i] == '\0')
                        return decide(ret_ending, REASON_BAD_ANSWER, "not a Redis response");
                if (a->n == REDIS_LINE_MAX)
                        return decide(ret_ending, REASON_BAD_ANSWER, "a response line is too long");
                a->line[a->n++] = bytes[i];
                if (bytes[i] != '\n' || a->n < 2 || a->line[a->n - 2] != '\r')
                        continue;
                a->line[a->n - 2] = '\0';
                a->n = 0;
                if (on_line(a, a->line, ret_ending))
                        return true;
        }
        return false;
}

static size_t put_argument(char *to, size_t size, const char *text)
{
        return (size_t)snprintf(to, size, "$%zu\r\n%s\r\n", strlen(text), text);
}

size_t redis_request_write(const struct check_login *login, char text[static REDIS_REQUEST_MAX])
{
        size_t n = 0;

        if (login->password != NULL) {
                n += (size_t)snprintf(text, REDIS_REQUEST_MAX, "*%d\r\n$4\r\nAUTH\r\n",
                                      login->user == NULL ? 2 : 3);
                if (login->user != NULL)
                        n += put_argument(text + n, REDIS_REQUEST_MAX - n, login->user);
                n += put_argument(text + n, REDIS_REQUEST_MAX - n, login->password);
        }
        return n + (size_t)snprintf(text + n, REDIS_REQUEST_MAX - n, "*1\r\n$4\r\nPING\r\n");
}
