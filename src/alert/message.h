/* message.h - what the files of haven-alert share, and no one else: the message that it has been given. */
#pragma once

#include "base/instant.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stddef.h>

#define SECRET_MAX 4096

/* Exit statuses: 0, told. */
enum {
        TELL_LATER = 1, /* not told now */
        TELL_REFUSED =
                3 /* this very message is refused for good: another may be taken. Of a probe: the login is refused */
};

struct message {
        json_t *json;
        bool probe;                  /* only check that a message could be delivered */
        instant deadline;            /* by the alert's timeout */
        char secret[SECRET_MAX + 1]; /* "" none */
        char *ca;
        size_t ca_size;
        CURL *curl;
        char error[CURL_ERROR_SIZE];
};

/* A member that is a text; "" where there is none. */
const char *text_of(const struct message *m, const char *key);
/* Says on one line why it was not told. Returns TELL_LATER. */
int fail(const char *what, const char *why);
/* Scheme and host of a url: all that may be said of one, since the rest can be a secret. Returns `text`. */
#define ORIGIN_TEXT 300
const char *origin_of(const char *url, char text[static ORIGIN_TEXT]);

/* mail_send.c */
int send_mail(struct message *m);
/* mail_probe.c: continues on the connection that libcurl has opened. Returns the exit status. */
int probe_envelope(const struct message *m, const char *from);
