/* The part of haven-alert that sends a mail over SMTP. It follows the server's replies to learn which
 * recipients were accepted and whether a rejection is permanent. */
#include "monitor/alert/mail_format.h"
#include "monitor/alert/helper_internal.h"

#include "base/compat/curl_compat.h"
#include "base/redact.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SAID_MAX   200
#define MISSED_MAX 1000
#define LEFT_MAX   8192

/* The state of the SMTP session, as observed through libcurl's debug callback. */
struct talk {
        const char *mail;
        size_t size, sent;
        const json_t *to;
        int rcpt;                /* Index of the recipient in the latest RCPT command, or -1. */
        bool naming;             /* A RCPT command has been sent, and its reply has not arrived yet. */
        bool body;               /* The server has asked for the mail body (reply 354). */
        int code;                /* Code of the latest error reply, or 0 if there is none. */
        char said[SAID_MAX];     /* Text of the latest error reply. */
        bool open_answer;        /* The current reply has more lines. */
        char missed[MISSED_MAX]; /* The rejected recipients and the reasons, for the operator. */
        char left[LEFT_MAX];     /* The temporarily rejected recipients, one per line. */
};

static size_t give_mail(char *buffer, size_t size, size_t count, void *user)
{
        struct talk *t = user;
        size_t left = t->size - t->sent, n = size * count < left ? size * count : left;

        memcpy(buffer, t->mail + t->sent, n);
        t->sent += n;
        return n;
}

static void hear_refusal(struct talk *t, const char *line, size_t n)
{
        size_t used = t->open_answer ? strlen(t->said) : 0, skip = used > 0 && n > 4 ? 4 : 0;

        text_format(t->said + used, sizeof(t->said) - used, "%s%.*s", used > 0 ? " " : "", (int)(n - skip),
                    line + skip);
        text_clean(redact(t->said));
        for (size_t end = strlen(t->said); end > 0 && t->said[end - 1] == ' '; end--)
                t->said[end - 1] = '\0';
}

/* Processes one line of a server reply. A line begins with a three-digit code, followed by '-' if more lines
 * follow. */
static void hear(struct talk *t, const char *line, size_t n)
{
        int code = n >= 3 && isdigit((unsigned char)line[0]) ? atoi((char[]){line[0], line[1], line[2], '\0'})
                                                             : 0;
        bool last = n < 4 || line[3] != '-';
        char address[ENVELOPE_TEXT];

        if (code >= 400) {
                t->code = code;
                hear_refusal(t, line, n);
        }
        t->open_answer = !last;
        if (!last)
                return;
        if (code == 354) {
                t->body = true;
                t->code = 0;
        }
        if (t->naming && code >= 400) {
                const char *whom = json_string_value(json_array_get(t->to, (size_t)t->rcpt));
                size_t used = strlen(t->missed);
                text_format(t->missed + used, sizeof(t->missed) - used, "%s%s: %s", used > 0 ? "; " : "",
                            mail_envelope(whom, address), t->said);
                used = strlen(t->left);
                if (code < 500)
                        text_format(t->left + used, sizeof(t->left) - used, "%s\n", whom);
        }
        t->naming = false;
}

static int on_talk(CURL *curl, curl_infotype type, char *bytes, size_t n, void *user)
{
        struct talk *t = user;

        (void)curl;
        if (type == CURLINFO_HEADER_IN)
                hear(t, bytes, n);
        if (type == CURLINFO_HEADER_OUT && n > 5 && strncasecmp(bytes, "QUIT", 4) != 0)
                /* Libcurl is sending a command other than QUIT, so the previous error reply did not end the
                 * session. Forget that error. */
                t->code = 0;
        if (type == CURLINFO_HEADER_OUT && n > 5 && strncasecmp(bytes, "RCPT ", 5) == 0) {
                t->rcpt++;
                t->naming = true;
        }
        return 0;
}

/* Determines the fully qualified name of this machine, which many servers require (RFC 5321 2.3.5), and falls
 * back to the short name. The lookup is done in haven-alert so that a hanging resolver delays only this
 * message. */
static void own_name(const struct message *m, char name[static 256])
{
        const struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM};
        struct addrinfo *found = NULL;

        text_copy(name, 256, text_of(m, "hostname"));
        if (name[0] != '\0')
                return;
        if (gethostname(name, 256) == -1)
                strcpy(name, "localhost");
        name[255] = '\0';
        setenv("RES_OPTIONS", "timeout:2 attempts:1", 1);
        if (!strchr(name, '.') && getaddrinfo(name, NULL, &hints, &found) == 0 && found->ai_canonname &&
            strchr(found->ai_canonname, '.') && strncmp(found->ai_canonname, "localhost", 9) != 0)
                text_copy(name, 256, found->ai_canonname);
        if (found)
                freeaddrinfo(found);
}

/* Configures TLS. Certificates are verified only if TLS is required (`tls = require` or an smtps URL). With
 * optional TLS, verification would add no security, because the mail would also be sent without any
 * encryption. */
static void set_tls(const struct message *m, const char *url)
{
        const char *tls = text_of(m, "tls");
        bool look = strcmp(tls, "require") == 0 || strncmp(url, "smtps:", 6) == 0;

        curl_easy_setopt(m->curl, CURLOPT_USE_SSL,
                         strcmp(tls, "off") == 0 ? (long)CURLUSESSL_NONE
                         : look                  ? (long)CURLUSESSL_ALL
                                                 : (long)CURLUSESSL_TRY);
        curl_easy_setopt(m->curl, CURLOPT_SSL_VERIFYPEER, look ? 1L : 0L);
        curl_easy_setopt(m->curl, CURLOPT_SSL_VERIFYHOST, look ? 2L : 0L);
}

static CURLcode perform(struct message *m, struct talk *t)
{
        t->sent = 0;
        t->rcpt = -1;
        t->naming = t->body = t->open_answer = false;
        t->code = 0;
        t->said[0] = '\0';
        t->missed[0] = t->left[0] = '\0';
        return curl_easy_perform(m->curl);
}

/* Sends the mail, and retries with PLAIN and LOGIN authentication if the login is denied. A server may
 * advertise a mechanism that it then refuses; for example, CRAM-MD5 fails on a server that stores only
 * password hashes. */
static CURLcode perform_with_login(struct message *m, struct talk *t)
{
        static const char *const ways[] = {"AUTH=PLAIN", "AUTH=LOGIN"};
        CURLcode r = perform(m, t);
        struct talk first = *t;
        char error[CURL_ERROR_SIZE];

        if (r != CURLE_LOGIN_DENIED)
                return r;
        memcpy(error, m->error, sizeof(error));
        for (size_t i = 0; i < COUNT(ways) && r == CURLE_LOGIN_DENIED; i++) {
                curl_easy_setopt(m->curl, CURLOPT_LOGIN_OPTIONS, ways[i]);
                /* For PLAIN, send the credentials together with the AUTH command (a SASL "initial
                 * response"). */
                curl_easy_setopt(m->curl, CURLOPT_SASL_IR, i == 0 ? 1L : 0L);
                r = perform(m, t);
        }
        if (r == CURLE_LOGIN_DENIED) {
                *t = first; /* Report the error of the first attempt. */
                memcpy(m->error, error, sizeof(error));
        }
        return r;
}

/* Prints the result and returns the exit status. An error is described by the server's reply if there is one,
 * and otherwise by libcurl's message. */
static int report(const struct message *m, const struct talk *t, CURLcode r)
{
        char origin[ORIGIN_TEXT];

        origin_of(text_of(m, "server"), origin);
        if (r == CURLE_OK) {
                if (t->missed[0])
                        printf("%s: some recipients were rejected: %s\n%s", origin, t->missed, t->left);
                return EXIT_SUCCESS;
        }
        const char *why = m->error[0] ? m->error : curl_easy_strerror(r);
        printf("%s: %s\n", origin,
               t->body && t->code ? t->said
               : t->missed[0]     ? t->missed
               : t->code          ? t->said
                                  : why);
        return t->body && t->code >= 500 ? TELL_REFUSED : TELL_LATER;
}

int send_mail(struct message *m)
{
        struct talk t = {.to = json_object_get(m->json, "to")};
        struct curl_slist *to = NULL;
        char url[600], host[256], from[ENVELOPE_TEXT], sender[ENVELOPE_TEXT], rcpt[ENVELOPE_TEXT];
        size_t i;
        const json_t *address;

        own_name(m, host);
        /* Libcurl uses the URL path as the EHLO name. */
        snprintf(url, sizeof(url), "%s/%s", text_of(m, "server"), host);
        snprintf(from, sizeof(from), "haven@%s", host);
        if (text_of(m, "from")[0])
                text_copy(from, sizeof(from), text_of(m, "from"));
        const struct mail mail = {.from = from,
                                  .to = t.to,
                                  .subject = text_of(m, "subject"),
                                  .body = text_of(m, "body"),
                                  .id = text_of(m, "id"),
                                  .cluster = text_of(m, "cluster")};
        char *text = m->probe ? NULL : mail_text(&mail, &t.size);
        t.mail = text;
        json_array_foreach(t.to, i, address)
        {
                to = curl_slist_append(to, mail_envelope(json_string_value(address), rcpt));
        }
        curl_easy_setopt(m->curl, CURLOPT_URL, url);
        curl_easy_setopt(m->curl, CURL_OPTION_PROTOCOLS,
                         CURL_PROTOCOLS("smtp,smtps", CURLPROTO_SMTP | CURLPROTO_SMTPS));
        curl_easy_setopt(m->curl, CURLOPT_MAIL_FROM, mail_envelope(from, sender));
        curl_easy_setopt(m->curl, CURLOPT_MAIL_RCPT, to);
        curl_easy_setopt(m->curl, CURLOPT_MAIL_RCPT_ALLLOWFAILS,
                         1L); /* Deliver even if some recipients are rejected. */
        curl_easy_setopt(m->curl, CURLOPT_UPLOAD, m->probe ? 0L : 1L);
        curl_easy_setopt(m->curl, CURLOPT_READFUNCTION, give_mail);
        curl_easy_setopt(m->curl, CURLOPT_READDATA, &t);
        curl_easy_setopt(m->curl, CURLOPT_VERBOSE, 1L);
        curl_easy_setopt(m->curl, CURLOPT_DEBUGFUNCTION, on_talk);
        curl_easy_setopt(m->curl, CURLOPT_DEBUGDATA, &t);
        set_tls(m, url);
        if (m->secret[0]) {
                curl_easy_setopt(m->curl, CURLOPT_USERNAME, text_of(m, "user"));
                curl_easy_setopt(m->curl, CURLOPT_PASSWORD, m->secret);
        }
        CURLcode r = perform_with_login(m, &t);
        int status = m->probe && r == CURLE_OK ? probe_envelope(m, from) : report(m, &t, r);
        if (m->probe && r == CURLE_LOGIN_DENIED && t.code >= 500)
                status = TELL_REFUSED;
        curl_slist_free_all(to);
        free(text);
        return status;
}
