/* Internal header of the haven-alert program: the message that it has to deliver, and shared helper
 * functions. */
#pragma once

#include "base/instant.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stddef.h>

#define SECRET_MAX 4096

/* Exit statuses of haven-alert, besides 0 for a delivered message. */
enum {
        ALERT_EXIT_RETRY_LATER = 1, /* Not delivered, but a later attempt may succeed. */
        /* This message was rejected permanently, but others may be accepted. If haven-alert was only testing
         * the mail server, the status means that the test failed at or after a login. */
        ALERT_EXIT_REJECTED = 3
};

struct alert_message {
        json_t *json;
        bool probe;                  /* Only check that a message could be delivered. */
        instant deadline;            /* When the alert's timeout expires. */
        char secret[SECRET_MAX + 1]; /* The password or token, or empty if there is none. */
        char *ca;
        size_t ca_size;
        CURL *curl;
        char error[CURL_ERROR_SIZE];
};

/* Returns the string member `key` of the message, or "" if there is none. */
const char *alert_get_string(const struct alert_message *m, const char *key);
/* Prints the reason for a failed delivery as one line on standard output. Returns ALERT_EXIT_RETRY_LATER. */
int alert_print_failure(const char *what, const char *why);
#define URL_ORIGIN_SIZE 300
/* Writes the scheme and host of `url` to `text` and returns `text`. Log and error messages may show only this
 * part, because the rest of a URL can contain a secret. */
const char *alert_format_url_origin(const char *url, char text[static URL_ORIGIN_SIZE]);

/* Sends the mail, or probes the mail server if `m->probe` is set. Returns the exit status. */
int mail_send(struct alert_message *m);
