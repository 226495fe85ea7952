/* The libcurl implementation of haven-checker's `http` check type. It handles HTTPS, and the plain HTTP
 * checks that the built-in client (builtin_client.c) does not support.
 *
 * Every probe opens a new connection. No proxy is used, and the environment is ignored. The certificate is
 * verified only if the check asks for it, because a check usually addresses a server by its IP address while
 * the certificate names the site. The response is never decompressed. No compression is requested, and a body
 * that is compressed anyway is used as it is. */
#include "base/parse.h"
#include "monitor/check/probe.h"
#include "monitor/check/types/common/curl_loop.h"
#include "monitor/check/types/http/evaluate.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define REDIRECTS_MAX 5L

struct probe {
        struct probe_curl_loop *loop;
        const struct check_http *check;
        const char *socket; /* The Unix socket to connect to, or NULL. */
        CURL *easy;
        struct curl_slist *headers, *connect_to;
        size_t header_bytes;
        int status;             /* HTTP status code of the latest response. */
        bool protocol_switched; /* The server has switched protocols (status 101), as requested. */
        bool has_retry_after;   /* The latest response has that header. */
        size_t body_bytes;
        bool has_enough_body; /* The rest of the body is not needed. */
        char *body;           /* The response body. It is stored only if the check has an `expect` pattern. */
        EVP_MD_CTX *digest;   /* Digest of the whole body, or NULL if the check has no `digest` setting. */
        char error[CURL_ERROR_SIZE];
        probe_done_fn *on_done;
        void *user;
};

static void probe_free(struct probe *p)
{
        probe_curl_release_handle(p->loop, p->easy);
        curl_slist_free_all(p->headers);
        curl_slist_free_all(p->connect_to);
        EVP_MD_CTX_free(p->digest);
        free(p->body);
        free(p);
}

/* Computes the MD5 or SHA-256 digest of an HTTP body with OpenSSL, for the libcurl client in
 * haven-checker. */

#define MD5_DIGITS 32

/* Creates a digest context. The algorithm is MD5 if the digest `expected` has 32 hex digits, and SHA-256
 * otherwise. Free the context with EVP_MD_CTX_free(). Returns 0, -ENOMEM, or -ENOTSUP if OpenSSL does not
 * permit the algorithm, as with MD5 in FIPS mode. */
static int http_digest_begin(const char *expected, EVP_MD_CTX **ret_context)
{
        EVP_MD_CTX *context = EVP_MD_CTX_new();

        if (!context)
                return -ENOMEM;
        if (EVP_DigestInit_ex(context, strlen(expected) == MD5_DIGITS ? EVP_md5() : EVP_sha256(), nullptr) !=
            1) {
                EVP_MD_CTX_free(context);
                return -ENOTSUP;
        }
        *ret_context = context;
        return 0;
}

/* Turns `result` into a failure unless the body has the expected digest. */
static void http_digest_verify(EVP_MD_CTX *context, const char *expected, struct probe_result *result)
{
        unsigned char bytes[EVP_MAX_MD_SIZE];
        char text[2 * EVP_MAX_MD_SIZE + 1] = "";
        unsigned size = 0;

        if (EVP_DigestFinal_ex(context, bytes, &size) != 1) {
                *result = (struct probe_result){.reason = REASON_LOCAL_ERROR, .detail = ENOTSUP};
                return;
        }
        for (size_t i = 0; i < size; i++)
                snprintf(text + 2 * i, 3, "%02x", bytes[i]);
        if (strcmp(text, expected) == 0)
                return;
        *result = (struct probe_result){.reason = REASON_MISMATCH};
        probe_set_message(result, "the digest of the body is %s, which differs from the 'digest' setting",
                          text);
}

static void check_response_against_settings(struct probe *p, struct probe_result *result)
{
        long status = 0, version = 0;

        curl_easy_getinfo(p->easy, CURLINFO_RESPONSE_CODE, &status);
        curl_easy_getinfo(p->easy, CURLINFO_HTTP_VERSION, &version);
        http_evaluate_response(p->check, (int)status, p->has_retry_after, p->body, p->body_bytes, result);
        if (result->reason == REASON_OK && p->digest != nullptr)
                http_digest_verify(p->digest, p->check->digest, result);
        if (result->reason == REASON_OK && p->check->version == HTTP_VERSION_2 &&
            version != CURL_HTTP_VERSION_2) {
                result->reason = REASON_MISMATCH;
                probe_set_message(result, "the server did not use HTTP/2");
        }
}

/* Returns true if libcurl aborted the transfer because on_body() had received enough of the body. */
static bool was_aborted_with_enough_body(const struct probe *p, CURLcode code)
{
        return code == CURLE_WRITE_ERROR && p->has_enough_body;
}

static void on_transfer_done(void *user, CURL *easy, CURLcode code)
{
        struct probe *p = user;
        probe_done_fn *on_done = p->on_done;
        void *callback_user = p->user;
        struct probe_result result = {0};

        if (code == CURLE_OK || p->protocol_switched || was_aborted_with_enough_body(p, code)) {
                check_response_against_settings(p, &result);
        } else if (code == CURLE_WRITE_ERROR && p->header_bytes > HTTP_HEADERS_MAX) {
                result.reason = REASON_BAD_RESPONSE;
                probe_set_message(&result, "the HTTP response has more than 64 KiB of headers");
        } else if (code == CURLE_WRITE_ERROR) {
                result.reason = REASON_LOCAL_ERROR;
                result.detail = ENOMEM;
        } else {
                probe_curl_convert_result(easy, code, p->error, &result);
                if (code == CURLE_COULDNT_CONNECT && p->socket != nullptr && result.detail != 0)
                        probe_set_unix_error(&result, result.detail);
        }
        probe_free(p);
        on_done(callback_user, &result);
}

static size_t on_header(char *bytes, size_t size, size_t n, void *user)
{
        struct probe *p = user;

        p->header_bytes += size * n;
        if (n >= 12 && strncmp(bytes, "HTTP/1.", 7) == 0)
                p->status = atoi(bytes + 9);
        if (n >= 12 && strncmp(bytes, "HTTP/", 5) == 0)
                p->has_retry_after = false;
        p->has_retry_after |= n >= 12 && strncasecmp(bytes, "retry-after:", 12) == 0;
        p->protocol_switched = p->status == 101 && bytes[0] == '\r'; /* An empty line ends the headers. */
        return p->header_bytes > HTTP_HEADERS_MAX || p->protocol_switched ? 0 : size * n;
}

static size_t on_body(char *bytes, size_t size, size_t n, void *user)
{
        struct probe *p = user;
        size_t before = p->body_bytes, capacity = HTTP_BODY_MAX - before;
        size_t take = n < capacity ? n : capacity;

        if (p->digest != nullptr && EVP_DigestUpdate(p->digest, bytes, n) != 1)
                return 0;
        if (p->check->expect != nullptr) {
                if (p->body == nullptr)
                        p->body = malloc(HTTP_BODY_MAX + 1);
                if (p->body == nullptr)
                        return 0;
                memcpy(p->body + p->body_bytes, bytes, take);
        }
        p->body_bytes += take;
        if (p->body != nullptr)
                /* regexec(3) requires a terminating NUL, even with REG_STARTEND. */
                p->body[p->body_bytes] = '\0';
        p->has_enough_body =
                p->digest == nullptr && http_has_enough_body(p->check, p->body, before, p->body_bytes);
        return p->has_enough_body ? 0 : n;
}

static bool add_header(struct probe *p, const char *line)
{
        struct curl_slist *list = curl_slist_append(p->headers, line);

        if (list == nullptr)
                return false;
        p->headers = list;
        return true;
}

static bool set_headers(struct probe *p)
{
        char host[160];

        if (p->check->host != nullptr) {
                snprintf(host, sizeof(host), "Host: %s", p->check->host);
                if (!add_header(p, host))
                        return false;
        }
        for (char **h = p->check->header; h != nullptr && *h != nullptr; h++)
                if (!add_header(p, *h))
                        return false;
        curl_easy_setopt(p->easy, CURLOPT_HTTPHEADER, p->headers);
        return true;
}

static long choose_http_version(const struct check_http *check)
{
        if (check->version == HTTP_VERSION_1_1)
                return CURL_HTTP_VERSION_1_1;
        return text_starts_with(check->url, "https:") ? CURL_HTTP_VERSION_2TLS
                                                      : CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE;
}

static void set_curl_options(struct probe *p)
{
        static const char *const methods[] = {"GET", "HEAD", "OPTIONS"};
        CURL *e = p->easy;

        curl_easy_setopt(e, CURLOPT_URL, p->check->url);
        curl_easy_setopt(e, CURLOPT_UNIX_SOCKET_PATH, p->socket);
        curl_easy_setopt(e, CURLOPT_HAPROXYPROTOCOL, p->check->proxy_protocol ? 1L : 0L);
        curl_easy_setopt(e, CURLOPT_ERRORBUFFER, p->error);
        curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "http,https");
        curl_easy_setopt(e, CURLOPT_REDIR_PROTOCOLS_STR, "http,https");
        curl_easy_setopt(e, CURLOPT_FOLLOWLOCATION, p->check->redirect == HTTP_REDIRECT_FOLLOW ? 1L : 0L);
        curl_easy_setopt(e, CURLOPT_MAXREDIRS, REDIRECTS_MAX);
        /* Enable cookies, because some portals set a cookie in a redirect and expect it in the next request.
         * Clear them first, so that each probe starts without cookies. */
        curl_easy_setopt(e, CURLOPT_COOKIEFILE, "");
        curl_easy_setopt(e, CURLOPT_COOKIELIST, "ALL");
        curl_easy_setopt(e, CURLOPT_HTTP_VERSION, choose_http_version(p->check));
        if (p->check->method == METHOD_POST || p->check->body != nullptr)
                curl_easy_setopt(e, CURLOPT_POSTFIELDS, p->check->body != nullptr ? p->check->body : "");
        else if (p->check->method == METHOD_HEAD)
                curl_easy_setopt(e, CURLOPT_NOBODY, 1L);
        else if (p->check->method != METHOD_GET)
                curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, methods[p->check->method]);
        probe_curl_set_tls_verify(e, p->check->verify, p->check->ca);
        if (p->check->certificate != nullptr) {
                curl_easy_setopt(e, CURLOPT_SSLCERT, p->check->certificate);
                curl_easy_setopt(e, CURLOPT_SSLKEY,
                                 p->check->key != nullptr ? p->check->key : p->check->certificate);
        }
        curl_easy_setopt(e, CURLOPT_USERAGENT, "haven-checker");
        curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, on_header);
        curl_easy_setopt(e, CURLOPT_HEADERDATA, p);
        curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, on_body);
        curl_easy_setopt(e, CURLOPT_WRITEDATA, p);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        int r = -ENOMEM;

        if (p == nullptr)
                return -ENOMEM;
        p->loop = shared;
        p->check = &check->http;
        p->socket = check->socket;
        p->on_done = on_done;
        p->user = user;
        p->easy = probe_curl_acquire_handle(p->loop);
        if (p->easy != nullptr && set_headers(p)) {
                set_curl_options(p);
                p->connect_to = probe_curl_set_addresses(p->easy, &check->source, &check->ip);
                r = p->check->digest != nullptr ? http_digest_begin(p->check->digest, &p->digest) : 0;
        }
        if (r == 0)
                r = probe_curl_start_transfer(p->loop, p->easy, on_transfer_done, p);
        if (r != 0) {
                probe_free(p);
                return r;
        }
        *ret_probe = p;
        return 0;
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        ret_result->reason = probe_curl_timeout_reason(p->easy);
        probe_free(p);
}

PROBE_EXPORT extern const struct probe_ops probe_http;
const struct probe_ops probe_http = {
        .open = probe_curl_open, .close = probe_curl_close, .start = start_probe, .abort = abort_probe};
