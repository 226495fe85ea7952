/* The Redis protocol code that redis.c and redis_tls.c share in haven-checker. */
#include "monitor/check/types/redis_protocol.h"

#include "base/parse.h"

#include <stdio.h>
#include <string.h>

static bool set_probe_result(struct probe_result *result, enum probe_reason reason, const char *message)
{
        result->reason = reason;
        probe_set_message(result, "%.*s", probe_utf8_prefix_length(message, 120), message);
        return true;
}

/* Evaluates one line of the Redis response without its CRLF. Returns true if the line decides the check's
 * result, which is then stored in `result`. */
static bool evaluate_response_line(struct redis_response_parser *parser, const char *line,
                                   struct probe_result *result)
{
        if (parser->awaiting_auth && strcmp(line, "+OK") == 0) {
                parser->awaiting_auth = false;
                return false;
        }
        if (!parser->awaiting_auth && strcmp(line, "+PONG") == 0)
                return set_probe_result(result, REASON_OK, "");
        if (line[0] == '-' &&
            (parser->awaiting_auth || text_starts_with(line, "-NOAUTH") || text_starts_with(line, "-NOPERM")))
                return set_probe_result(result, REASON_DENIED, line + 1);
        if (line[0] == '-')
                return set_probe_result(result, REASON_MISMATCH, line + 1);
        return set_probe_result(result, REASON_BAD_RESPONSE, "not a Redis response");
}

bool redis_parse_response(struct redis_response_parser *parser, const char *bytes, size_t n,
                          struct probe_result *ret_result)
{
        for (size_t i = 0; i < n; i++) {
                if (bytes[i] == '\0')
                        return set_probe_result(ret_result, REASON_BAD_RESPONSE, "not a Redis response");
                if (parser->n == REDIS_LINE_MAX)
                        return set_probe_result(ret_result, REASON_BAD_RESPONSE,
                                                "a response line is too long");
                parser->line[parser->n++] = bytes[i];
                if (bytes[i] != '\n' || parser->n < 2 || parser->line[parser->n - 2] != '\r')
                        continue;
                parser->line[parser->n - 2] = '\0';
                parser->n = 0;
                if (evaluate_response_line(parser, parser->line, ret_result))
                        return true;
        }
        return false;
}

static size_t put_argument(char *to, size_t size, const char *text)
{
        return (size_t)snprintf(to, size, "$%zu\r\n%s\r\n", strlen(text), text);
}

size_t redis_encode_request(const struct check_login *login, char text[static REDIS_REQUEST_MAX])
{
        size_t n = 0;

        if (login->password != nullptr) {
                n += (size_t)snprintf(text, REDIS_REQUEST_MAX, "*%d\r\n$4\r\nAUTH\r\n",
                                      login->user == nullptr ? 2 : 3);
                if (login->user != nullptr)
                        n += put_argument(text + n, REDIS_REQUEST_MAX - n, login->user);
                n += put_argument(text + n, REDIS_REQUEST_MAX - n, login->password);
        }
        return n + (size_t)snprintf(text + n, REDIS_REQUEST_MAX - n, "*1\r\n$4\r\nPING\r\n");
}
