/* Evaluates an HTTP response against the settings of a check. Both the built-in client (builtin_client.c) and
 * the libcurl client (curl_client.c) use it. */
#pragma once

#include "monitor/check/probe.h"

#define HTTP_BODY_MAX ((size_t)1024 * 1024) /* The most body bytes that are read and matched. */
/* Reading stops after this many body bytes if the result of the check is already certain. */
#define HTTP_BODY_EARLY_STOP_SIZE ((size_t)64 * 1024)
#define HTTP_HEADERS_MAX          ((size_t)64 * 1024) /* Maximum size of all header lines together. */

/* Evaluates the status and the body. `body` must be NUL-terminated. It may be NULL if the body is empty or
 * the check has no `expect` pattern. */
void http_evaluate_response(const struct check_http *check, int status, bool has_retry_after,
                            const char *body, size_t body_size, struct probe_result *ret_result);
/* Returns true if the rest of the body is not needed. `before` and `now` are the body sizes before and after
 * the latest read. The caller should then stop reading, because further data might never arrive. */
bool http_has_enough_body(const struct check_http *check, const char *body, size_t before, size_t now);
