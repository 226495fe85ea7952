/* Connects libcurl to haven-checker's event loop, and maps libcurl's errors to check results. */
#include "monitor/check/types/common/curl_loop.h"

#include "base/handle.h"
#include "base/net/vrf.h"
#include "base/parse.h"
#include "monitor/check/types/common/pattern_cache.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

/* Maximum number of idle libcurl handles that are kept for reuse. This is about the number of simultaneous
 * transfers at 10,000 probes per second, if each probe takes a few milliseconds. */
#define IDLE_HANDLES_MAX 64

struct probe_curl_loop {
        uv_loop_t *loop;
        CURLM *multi;
        uv_timer_t timer;
        CURL *idle_handle[IDLE_HANDLES_MAX];
        size_t idle_count;
};

/* Attached to a handle (CURLOPT_PRIVATE) while its transfer runs. */
struct transfer {
        probe_curl_done_fn *on_done;
        void *user;
        curl_socket_t fd; /* The transfer's latest socket, or -1. */
};

struct transfer_socket {
        uv_poll_t poll;
        struct probe_curl_loop *owner;
        curl_socket_t fd;
};

static void detach_transfer(struct probe_curl_loop *c, CURL *easy)
{
        struct transfer *t = nullptr;

        curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&t);
        if (t == nullptr)
                return;
        curl_easy_setopt(easy, CURLOPT_PRIVATE, (void *)nullptr);
        curl_multi_remove_handle(c->multi, easy);
        free(t);
}

static void handle_finished_transfers(struct probe_curl_loop *c)
{
        CURLMsg *message;
        int left;

        while ((message = curl_multi_info_read(c->multi, &left)) != nullptr) {
                CURL *easy = message->easy_handle;
                CURLcode code = message->data.result;
                struct transfer *t = nullptr;

                if (message->msg != CURLMSG_DONE)
                        continue;
                curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&t);
                const struct transfer done = *t;
                detach_transfer(c, easy);
                done.on_done(done.user, easy, code);
        }
}

static void on_socket_ready(uv_poll_t *poll, int status, int events)
{
        struct transfer_socket *s = poll->data;
        struct probe_curl_loop *c = s->owner; /* libcurl may free `s` during the call below. */
        int flags = status < 0 ? CURL_CSELECT_ERR : 0;
        int running;

        if (events & UV_READABLE)
                flags |= CURL_CSELECT_IN;
        if (events & UV_WRITABLE)
                flags |= CURL_CSELECT_OUT;
        curl_multi_socket_action(c->multi, s->fd, flags, &running);
        handle_finished_transfers(c);
}

void probe_curl_perform(struct probe_curl_loop *c)
{
        int running;

        curl_multi_perform(c->multi, &running);
        handle_finished_transfers(c);
}

static void on_timer(uv_timer_t *timer)
{
        struct probe_curl_loop *c = timer->data;
        int running;

        curl_multi_socket_action(c->multi, CURL_SOCKET_TIMEOUT, 0, &running);
        handle_finished_transfers(c);
}

static int on_curl_timer(CURLM *multi, long ms, void *user)
{
        struct probe_curl_loop *c = user;

        if (ms < 0)
                uv_timer_stop(&c->timer);
        else
                uv_timer_start(&c->timer, on_timer, (uint64_t)ms, 0);
        return 0;
}

static int on_curl_socket(CURL *easy, curl_socket_t fd, int what, void *user, void *socket_user)
{
        struct probe_curl_loop *c = user;
        struct transfer_socket *s = socket_user;
        struct transfer *t = nullptr;

        curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&t);
        if (t != nullptr && what != CURL_POLL_REMOVE)
                t->fd = fd;
        if (what == CURL_POLL_REMOVE) {
                if (s == nullptr)
                        return 0;
                uv_close((uv_handle_t *)&s->poll, loop_free_handle_data);
                curl_multi_assign(c->multi, fd, nullptr);
                return 0;
        }
        if (s == nullptr) {
                s = calloc(1, sizeof(*s));
                if (s == nullptr)
                        return -1;
                s->owner = c;
                s->fd = fd;
                if (uv_poll_init_socket(c->loop, &s->poll, fd) != 0) {
                        free(s);
                        return -1;
                }
                s->poll.data = s;
                curl_multi_assign(c->multi, fd, s);
        }
        uv_poll_start(&s->poll,
                      ((what & CURL_POLL_IN) != 0 ? UV_READABLE : 0) |
                              ((what & CURL_POLL_OUT) != 0 ? UV_WRITABLE : 0),
                      on_socket_ready);
        return 0;
}

int probe_curl_open(const struct probe_context *context, void **ret_shared)
{
        struct probe_curl_loop *c = calloc(1, sizeof(*c));

        if (c != nullptr && curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
                c->multi = curl_multi_init();
        if (c == nullptr || c->multi == nullptr) {
                free(c);
                return -ENOMEM;
        }
        c->loop = context->loop;
        uv_timer_init(c->loop, &c->timer);
        c->timer.data = c;
        curl_multi_setopt(c->multi, CURLMOPT_SOCKETFUNCTION, on_curl_socket);
        curl_multi_setopt(c->multi, CURLMOPT_SOCKETDATA, c);
        curl_multi_setopt(c->multi, CURLMOPT_TIMERFUNCTION, on_curl_timer);
        curl_multi_setopt(c->multi, CURLMOPT_TIMERDATA, c);
        *ret_shared = c;
        return 0;
}

void probe_curl_close(void *shared)
{
        struct probe_curl_loop *c = shared;

        while (c->idle_count > 0)
                curl_easy_cleanup(c->idle_handle[--c->idle_count]);
        curl_multi_cleanup(c->multi);
        uv_close((uv_handle_t *)&c->timer, loop_free_handle_data);
        /* Free the compiled regular expressions. This code is in a shared object, whose pattern cache is
         * separate from that of the main program. */
        pattern_clear_cache();
}

CURL *probe_curl_acquire_handle(struct probe_curl_loop *c)
{
        CURL *e = c->idle_count > 0 ? c->idle_handle[--c->idle_count] : curl_easy_init();

        if (e == nullptr)
                return nullptr;
        curl_easy_setopt(e, CURLOPT_PROXY, "");
        curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(e, CURLOPT_FOLLOWLOCATION, 0L);
        /* Reusing a connection would hide a server that accepts no new ones. */
        curl_easy_setopt(e, CURLOPT_FRESH_CONNECT, 1L);
        curl_easy_setopt(e, CURLOPT_FORBID_REUSE, 1L);
        curl_easy_setopt(e, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(e, CURLOPT_SSL_VERIFYHOST, 0L);
        curl_easy_setopt(e, CURLOPT_SSL_SESSIONID_CACHE, 0L);
        /* An unresponsive name server must not block the event loop. With this option, an aborted lookup
         * abandons its resolver thread instead of waiting for it. */
        curl_easy_setopt(e, CURLOPT_QUICK_EXIT, 1L);
        return e;
}

int probe_curl_start_transfer(struct probe_curl_loop *c, CURL *easy, probe_curl_done_fn *on_done, void *user)
{
        struct transfer *t = calloc(1, sizeof(*t));

        if (t == nullptr)
                return -ENOMEM;
        t->on_done = on_done;
        t->user = user;
        t->fd = -1;
        curl_easy_setopt(easy, CURLOPT_PRIVATE, t);
        if (curl_multi_add_handle(c->multi, easy) == CURLM_OK)
                return 0;
        curl_easy_setopt(easy, CURLOPT_PRIVATE, (void *)nullptr);
        free(t);
        return -ENOMEM;
}

void probe_curl_destroy_handle(struct probe_curl_loop *c, CURL *easy)
{
        if (easy == nullptr)
                return;
        detach_transfer(c, easy);
        curl_easy_cleanup(easy);
}

/* Returns false if the installed libcurl has a bug that makes it unsafe to reuse a handle. In libcurl 7.84 to
 * 8.0, a reused handle points to a freed header of its previous transfer, and a response that begins with a
 * folded header line makes libcurl write to that freed memory (curl issue 11101). */
static bool handles_are_reusable(void)
{
        unsigned version = curl_version_info(CURLVERSION_NOW)->version_num;

        return version < CURL_VERSION_BITS(7, 84, 0) || version >= CURL_VERSION_BITS(8, 1, 0);
}

void probe_curl_release_handle(struct probe_curl_loop *c, CURL *easy)
{
        if (easy == nullptr || c->idle_count == IDLE_HANDLES_MAX || !handles_are_reusable()) {
                probe_curl_destroy_handle(c, easy);
                return;
        }
        detach_transfer(c, easy);
        curl_easy_reset(easy);
        c->idle_handle[c->idle_count++] = easy;
}

static int on_new_socket(void *source, curl_socket_t fd, curlsocktype purpose)
{
        return vrf_bind(fd, vrf_for_local_address(source)) == 0 ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ERROR;
}

struct curl_slist *probe_curl_set_addresses(CURL *easy, const struct ip *source, const struct ip *to)
{
        char text[IP_TEXT_SIZE + 16], ip[IP_TEXT_SIZE];
        struct curl_slist *list = nullptr;

        if (source->family != 0) {
                snprintf(text, sizeof(text), "host!%s", ip_format(source, ip));
                curl_easy_setopt(easy, CURLOPT_INTERFACE, text);
                curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, on_new_socket);
                curl_easy_setopt(easy, CURLOPT_SOCKOPTDATA, (void *)source);
        }
        if (to->family != 0) {
                snprintf(text, sizeof(text), to->family == AF_INET6 ? "::[%s]:" : "::%s:", ip_format(to, ip));
                list = curl_slist_append(nullptr, text);
                curl_easy_setopt(easy, CURLOPT_CONNECT_TO, list);
        }
        return list;
}

void probe_curl_set_tls_verify(CURL *easy, bool verify, const char *ca)
{
        curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, verify ? 1L : 0L);
        curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, verify ? 2L : 0L);
        if (ca == nullptr)
                return;
        curl_easy_setopt(easy, CURLOPT_CAINFO, ca);
        /* Disable libcurl's cache of the CA file. With the cache, a change to the file would take effect only
         * after a day. */
        curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
}

static enum probe_reason reason_from_curl(CURL *easy, CURLcode code, int *ret_detail)
{
        curl_off_t connected_us = 0;
        long error = 0;

        curl_easy_getinfo(easy, CURLINFO_OS_ERRNO, &error);
        curl_easy_getinfo(easy, CURLINFO_CONNECT_TIME_T, &connected_us);
        switch (code) {
        case CURLE_OK: return REASON_OK;
        case CURLE_COULDNT_RESOLVE_HOST: return REASON_NAME_NOT_FOUND;
        case CURLE_COULDNT_CONNECT:
                *ret_detail = (int)error;
                /* libcurl reports no errno when all addresses of a name have failed. */
                return error == 0 ? REASON_REFUSED : reason_from_errno((int)error, false);
        case CURLE_OPERATION_TIMEDOUT:
                return connected_us > 0 ? REASON_RESPONSE_TIMEOUT : REASON_CONNECT_TIMEOUT;
        case CURLE_RECV_ERROR:
        case CURLE_SEND_ERROR: return REASON_RESET;
        case CURLE_GOT_NOTHING:
        case CURLE_PARTIAL_FILE: return REASON_CLOSED;
        case CURLE_SSL_CONNECT_ERROR:
        case CURLE_USE_SSL_FAILED:
        case CURLE_SSL_CIPHER: return REASON_TLS;
        case CURLE_PEER_FAILED_VERIFICATION: return REASON_CERTIFICATE;
        case CURLE_LOGIN_DENIED:
        case CURLE_REMOTE_ACCESS_DENIED: return REASON_DENIED;
        case CURLE_REMOTE_FILE_NOT_FOUND: return REASON_MISSING;
        case CURLE_OUT_OF_MEMORY: *ret_detail = ENOMEM; return REASON_LOCAL_ERROR;
        case CURLE_INTERFACE_FAILED: *ret_detail = EADDRNOTAVAIL; return REASON_LOCAL_ERROR;
        case CURLE_SSL_CERTPROBLEM: /* A problem with the check's own client certificate. */
        case CURLE_SSL_CACERT_BADFILE: return REASON_LOCAL_ERROR;
        case CURLE_SSL_CLIENTCERT: return REASON_TLS; /* The server requires a client certificate. */
        case CURLE_FAILED_INIT:
        case CURLE_NOT_BUILT_IN:
        case CURLE_URL_MALFORMAT: *ret_detail = EINVAL; return REASON_LOCAL_ERROR;
        default: return REASON_BAD_RESPONSE;
        }
}

void probe_curl_convert_result(CURL *easy, CURLcode code, const char *error_text,
                               struct probe_result *ret_result)
{
        ret_result->reason = reason_from_curl(easy, code, &ret_result->detail);
        switch (ret_result->reason) {
        case REASON_TLS:
        case REASON_CERTIFICATE:
        case REASON_DENIED:
        case REASON_BAD_RESPONSE: probe_set_message(ret_result, "%s", error_text); break;
        default: break; /* The other reason codes are clear without libcurl's message. */
        }
        if (code == CURLE_SSL_CACERT_BADFILE || code == CURLE_SSL_CERTPROBLEM)
                probe_set_message(ret_result, "%s", error_text);
}

/* Returns the expiry time of the server's certificate, which is first in the chain, or -1 if there is none.
 * libcurl formats it as "Expire date:Jan  2 10:00:00 2027 GMT". */
static time_t get_certificate_expiry(CURL *easy)
{
        static const char name[] = "Expire date:";
        struct curl_certinfo *shown = nullptr;

        if (curl_easy_getinfo(easy, CURLINFO_CERTINFO, &shown) != CURLE_OK || shown == nullptr ||
            shown->num_of_certs == 0)
                return -1;
        for (const struct curl_slist *line = shown->certinfo[0]; line != nullptr; line = line->next)
                if (text_starts_with(line->data, name))
                        return curl_getdate(line->data + strlen(name), nullptr);
        return -1;
}

void probe_curl_check_cert_expiry(CURL *easy, int days, struct probe_result *ret_result)
{
        time_t end = get_certificate_expiry(easy);
        int left = (int)((end - time(nullptr)) / 86400);
        struct tm tm;
        char date[16];

        if (end == -1 || end < time(nullptr)) {
                ret_result->reason = REASON_CERTIFICATE;
                if (end == -1)
                        probe_set_message(ret_result, "the server sent no certificate");
                else
                        probe_set_message(ret_result, "it expired %d days ago", -left);
                return;
        }
        strftime(date, sizeof(date), "%Y-%m-%d", gmtime_r(&end, &tm));
        if (left < days)
                ret_result->reason = REASON_THRESHOLD;
        probe_set_message(
                ret_result,
                left < days
                        ? "the certificate expires in %d day%s (%s), but at least %d days of remaining validity are required"
                        : "the certificate expires in %d day%s (%s)",
                left, left == 1 ? "" : "s", date, days);
}

/* Returns true if the TCP connection is established. The function asks the socket directly, because libcurl
 * (as of 7.88) reports a connection only after the TLS handshake. */
static bool is_connected(CURL *easy)
{
        struct sockaddr_storage peer;
        socklen_t size = sizeof(peer);
        struct transfer *t = nullptr;

        curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&t);
        return t != nullptr && t->fd != -1 && getpeername(t->fd, (struct sockaddr *)&peer, &size) == 0;
}

enum probe_reason probe_curl_timeout_reason(CURL *easy)
{
        curl_off_t looked_up_us = 0, connected_us = 0;

        curl_easy_getinfo(easy, CURLINFO_NAMELOOKUP_TIME_T, &looked_up_us);
        curl_easy_getinfo(easy, CURLINFO_CONNECT_TIME_T, &connected_us);
        if (looked_up_us == 0)
                return REASON_LOOKUP_TIMEOUT;
        return connected_us > 0 || is_connected(easy) ? REASON_RESPONSE_TIMEOUT : REASON_CONNECT_TIMEOUT;
}
