/* The entry point of haven-web, which serves the health endpoints, the metrics and the dashboard over HTTP.
 * haven-core starts it if the configuration has a `web` section:
 *
 *     haven-web -d RUN_DIR -p PORT [-a ADDRESS]... [-t TRUSTED]... [-x PROXY]... [-l no] [-n NAME]...
 *               [-s TLS_PORT -c CERTIFICATE -k KEY] [-u USERS]
 *
 * Descriptor 3 connects the process to haven-core; see lifecycle.h. Untrusted clients can connect, so the
 * process drops its privileges once it listens, and limits the resources that clients can make it hold.
 * Responses from havend are cached (query_cache.h), so many clients cause no more load on havend than one.
 * There is a single event loop, in which libmicrohttpd neither blocks nor needs a thread. */
#include "base/child/sandbox.h"
#include "base/cleanup.h"
#include "base/log.h"
#include "base/net/vrf.h"
#include "base/parse.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "tools/web/auth/accounts.h"
#include "tools/web/auth/secrets.h"
#include "tools/web/auth/session.h"
#include "tools/web/ipc.h"
#include "tools/web/lifecycle.h"
#include "tools/web/routes.h"

#include <errno.h>
#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <limits.h>
#include <microhttpd.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

/* --- TLS --- */

/* Loads the TLS certificate and key of haven-web with GnuTLS, and supplies them to each handshake. */

#define CERT_CHAIN_MAX 10
/* Number of TLS certificates kept in memory, including the current one. A replaced certificate cannot be
 * freed at once, because a handshake in progress may still use it. */
#define RETAINED_CERTIFICATE_COUNT 4

struct tls_credentials {
        unsigned count;
        gnutls_pcert_st chain[CERT_CHAIN_MAX];
        gnutls_privkey_t key;
};

static struct tls_credentials credentials[RETAINED_CERTIFICATE_COUNT];
static unsigned current_index; /* index of the current certificate; initially that of an empty entry */

static gnutls_datum_t string_to_datum(const char *text)
{
        return (gnutls_datum_t){.data = (unsigned char *)text, .size = (unsigned)strlen(text)};
}

static void free_credentials(struct tls_credentials *entry)
{
        for (unsigned k = 0; k < entry->count; k++)
                gnutls_pcert_deinit(&entry->chain[k]);
        if (entry->key)
                gnutls_privkey_deinit(entry->key);
        *entry = (struct tls_credentials){0};
}

/* Has GnuTLS verify that the certificate and the key are valid and belong together. Returns 0 or a GnuTLS
 * error code. */
static int validate_key_pair(const gnutls_datum_t *certificate, const gnutls_datum_t *key)
{
        gnutls_certificate_credentials_t both;
        int error = gnutls_certificate_allocate_credentials(&both);

        if (error < 0)
                return error;
        error = gnutls_certificate_set_x509_key_mem(both, certificate, key, GNUTLS_X509_FMT_PEM);
        gnutls_certificate_free_credentials(both);
        return error < 0 ? error : 0;
}

static int load_credentials(struct tls_credentials *entry, const gnutls_datum_t *certificate,
                            const gnutls_datum_t *key)
{
        unsigned count = CERT_CHAIN_MAX;
        int error =
                gnutls_pcert_list_import_x509_raw(entry->chain, &count, certificate, GNUTLS_X509_FMT_PEM, 0);

        if (error < 0)
                return error;
        entry->count = count;
        error = gnutls_privkey_init(&entry->key);
        return error < 0 ? error
                         : gnutls_privkey_import_x509_raw(entry->key, key, GNUTLS_X509_FMT_PEM, nullptr, 0);
}

/* Installs a certificate chain and its key, both in PEM format. TLS handshakes fail until this function has
 * succeeded once. On failure, keeps the previous certificate, writes the reason to `why` and returns
 * false. */
static bool web_tls_install_certificate(const char *certificate, const char *key, char *why, size_t size)
{
        const gnutls_datum_t c = string_to_datum(certificate), k = string_to_datum(key);
        unsigned place = (current_index + 1) % RETAINED_CERTIFICATE_COUNT;
        int error = validate_key_pair(&c, &k);

        if (!error) {
                free_credentials(&credentials[place]);
                error = load_credentials(&credentials[place], &c, &k);
        }
        if (error) {
                snprintf(why, size, "%s", gnutls_strerror(error));
                return false;
        }
        current_index = place;
        return true;
}

static bool web_tls_is_ready(void)
{
        return credentials[current_index].count > 0;
}

/* The callback for MHD_OPTION_HTTPS_CERT_CALLBACK. That callback has no user pointer, so this module keeps
 * its state in static variables. */
static int on_certificate_request(gnutls_session_t session, const gnutls_datum_t *ca, int ca_count,
                                  const gnutls_pk_algorithm_t *algorithms, int algorithm_count,
                                  gnutls_pcert_st **ret_chain, unsigned *ret_count, gnutls_privkey_t *ret_key)
{
        struct tls_credentials *entry = &credentials[current_index];

        if (entry->count == 0)
                return -1;
        *ret_chain = entry->chain;
        *ret_count = entry->count;
        *ret_key = entry->key;
        return 0;
}

/* --- The server --- */

/* The event loop drives one libmicrohttpd server for each listening socket, and passes complete requests to
 * routes.c. */

#define HTTP_DAEMONS_MAX 16 /* one HTTP and one HTTPS server for each address */

struct web_server {
        struct web_context web;
        const char *run_dir;
        int epoll_fd; /* epoll descriptor for the connections to havend (ipc.h) */
        /* The socket to the helper that reads the certificate, key and users file; -1 if none is needed. */
        int secrets_fd;
        bool users_file_read; /* the first attempt to read the users file has finished */
        const char *secret_path[3];
        size_t count;
        struct MHD_Daemon *daemon[HTTP_DAEMONS_MAX];
};

/* bytes per connection; must hold all request headers, including the cookies of other applications on the
 * same host */
#define CONNECTION_MEMORY_LIMIT 32768
#define CONNECTION_TIMEOUT_S    5U
/* Time allowed to finish the current requests when a new haven-web takes over. A health endpoint waits up to
 * one second for havend, so this leaves enough time to answer it. */
#define DRAIN_TIMEOUT span_ms(1500)
/* Maximum time to wait for the users file at startup. If reading the file hangs, health checks from load
 * balancers must still be answered. */
#define USERS_FILE_TIMEOUT_MS 1000

/* Connection limits for each listening socket. Further connections are closed at once. */
static const struct connection_limits {
        unsigned total, per_client; /* maximum number of connections in total, and from one client address */
        /* the TLS limits are lower, because a TLS connection needs about a hundred times as much memory */
} plain_limits = {1000, 200}, tls_limits = {200, 50};

/* Appends to the request body, and discards what does not fit. A full buffer marks the body as too large. */
static void append_body(struct web_request *request, const char *data, size_t n)
{
        size_t capacity = sizeof(request->body) - request->body_size;

        memcpy(request->body + request->body_size, data, n < capacity ? n : capacity);
        request->body_size += n < capacity ? n : capacity;
}

static enum MHD_Result on_request(void *user, struct MHD_Connection *c, const char *url, const char *method,
                                  const char *version, const char *data, size_t *data_size, void **begun)
{
        struct web_request *request = *begun;

        /* This is the first call for the request, when only the headers have arrived. Do not respond yet,
         * because libmicrohttpd would then close the connection. */
        if (!request) {
                *begun = request = calloc(1, sizeof(*request));
                if (!request)
                        return MHD_NO;
                request->connection = c;
                request->client = web_identify_client(&((struct web_context *)user)->rules, c);
                request->id = web_authenticate(c, &request->client);
                return MHD_YES;
        }
        if (*data_size > 0) {
                append_body(request, data, *data_size);
                *data_size = 0;
                return MHD_YES;
        }
        return web_handle_request(user, request, url, method);
}

static void on_request_completed(void *user, struct MHD_Connection *c, void **begun,
                                 enum MHD_RequestTerminationCode how)
{
        struct web_context *w = user;
        struct web_request *request = *begun;

        if (!request)
                return;
        query_cache_detach_request(w->cache, request);
        json_decref(request->partial_results);
        explicit_bzero(request->body, sizeof(request->body)); /* The body may contain a password. */
        free(request);
        *begun = nullptr;
}

static int open_listening_socket(const struct ip *ip, uint16_t port)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, port, &address);
        auto_close int fd = socket(ip->family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        int on = 1;

        if (fd == -1)
                return -errno;
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
        /* Share the port with the previous haven-web, which keeps serving during a restart until this process
         * is ready. */
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
        setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on));
        if (ip->family == AF_INET6)
                setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
        if (vrf_bind(fd, vrf_for_local_address(ip)) == -1 ||
            bind(fd, (struct sockaddr *)&address, size) == -1 || listen(fd, 128) == -1)
                return -errno;
        return take_fd(&fd);
}

static struct MHD_Daemon *start_http_daemon(struct web_server *s, int fd, bool tls)
{
        const struct connection_limits *limits = tls ? &tls_limits : &plain_limits;
        const struct MHD_OptionItem secure[] = {
                {MHD_OPTION_HTTPS_CERT_CALLBACK, 0, (void *)on_certificate_request},
                {MHD_OPTION_HTTPS_PRIORITIES, 0, "SECURE128:+SECURE192:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"},
                {MHD_OPTION_END, 0, nullptr}};

        return MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | (tls ? MHD_USE_TLS : 0), 0,
                                nullptr, nullptr, on_request, &s->web, MHD_OPTION_NOTIFY_COMPLETED,
                                on_request_completed, &s->web, MHD_OPTION_LISTEN_SOCKET, fd,
                                MHD_OPTION_CONNECTION_LIMIT, limits->total,
                                MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_MEMORY_LIMIT,
                                MHD_OPTION_PER_IP_CONNECTION_LIMIT, limits->per_client,
                                MHD_OPTION_CONNECTION_TIMEOUT, CONNECTION_TIMEOUT_S, MHD_OPTION_ARRAY,
                                tls ? secure : &secure[ARRAY_SIZE(secure) - 1], MHD_OPTION_END);
}

static void add_listener(struct web_server *s, const struct ip *ip, uint16_t port, bool tls)
{
        int fd = open_listening_socket(ip, port);
        struct MHD_Daemon *d = fd < 0 ? nullptr : start_http_daemon(s, fd, tls);
        char text[IP_TEXT_SIZE], cause[PRIVILEGE_TEXT_SIZE];

        if (d)
                s->daemon[s->count++] = d;
        else
                web_lifecycle_report_error(
                        "cannot listen on %s port %u: %s", ip_format(ip, text), port,
                        fd < 0 ? privilege_explain_error(CAP_NET_BIND_SERVICE, fd, cause)
                               : "the HTTP library failed to start; check the limits on open files and threads and, for HTTPS, the certificate and key");
}

/* Listens on every configured address, including those that the machine does not have yet. Returns false if
 * no socket could be opened. */
static bool web_server_listen(struct web_server *s)
{
        for (size_t i = 0; i < s->web.listen_count; i++) {
                add_listener(s, &s->web.listen_ip[i], s->web.port, false);
                if (s->web.tls_port)
                        add_listener(s, &s->web.listen_ip[i], s->web.tls_port, true);
        }
        return s->count > 0;
}

static int min_timeout(int a, int b)
{
        return a == -1 || (b != -1 && b < a) ? b : a;
}

static int next_timeout(struct web_server *s)
{
        unsigned MHD_LONG_LONG ms;
        int soonest = min_timeout(query_cache_next_timeout(s->web.cache),
                                  web_stream_ensure_subscribed(s->web.streams));

        for (size_t i = 0; i < s->count; i++)
                if (MHD_get_timeout(s->daemon[i], &ms) == MHD_YES)
                        soonest = min_timeout(soonest, ms < INT_MAX ? (int)ms : INT_MAX);
        return soonest;
}

/* Applies the new contents of the certificate, key or users file. A new certificate and its key arrive in
 * separate messages, so the pair may briefly not match. The previous certificate then stays in use. */
static void apply_secret_update(struct web_server *s, const struct secret_update *update)
{
        static char *certificate, *key;
        const char *path = s->secret_path[update->type];
        char **stored = update->type == SECRET_KEY ? &key : &certificate, why[160];

        s->users_file_read |= update->type == SECRET_USERS;
        if (update->type == SECRET_USERS && update->error == ENOENT) {
                web_accounts_load(""); /* Deleting the file is taken as a request to disable all logins. */
                log_warning(
                        "web: the password file %s is missing; all logins are disabled; create its entries with 'haven password NAME'",
                        path);
        } else if (update->error) {
                log_warning(
                        "web: cannot read %s: %s; the last version that could be read, if any, stays in effect",
                        path, strerror(update->error));
        } else if (update->type == SECRET_USERS && encoding_is_utf16(update->text, strlen(update->text))) {
                web_accounts_load("");
                log_warning(
                        "web: the password file %s is encoded in UTF-16; all logins are disabled; save the file as UTF-8",
                        path);
        } else if (update->type == SECRET_USERS) {
                int count = web_accounts_load(update->text);
                log_info("web: read the password file %s; users loaded: %d", path, count);
        } else {
                free(*stored);
                *stored = strdup(update->text);
                if (!certificate || !key)
                        return;
                if (web_tls_install_certificate(certificate, key, why, sizeof(why)))
                        log_info("web: loaded the TLS certificate %s", s->secret_path[SECRET_CERTIFICATE]);
                else
                        log_warning("web: cannot use certificate %s with key %s: %s; %s",
                                    s->secret_path[SECRET_CERTIFICATE], s->secret_path[SECRET_KEY], why,
                                    web_tls_is_ready() ? "the previous certificate stays in use"
                                                       : "HTTPS is unavailable");
        }
}

/* Applies all pending changes of the certificate, key and users files. Returns false if the root helper that
 * reads them has exited. haven-web must then exit too, because it has dropped the privileges that it would
 * need to start another helper. */
static bool receive_secret_updates(struct web_server *s)
{
        static struct secret_update update;
        int n;

        while ((n = web_secrets_receive(s->secrets_fd, &update)) >= 0) {
                apply_secret_update(s, &update);
                explicit_bzero(update.text, (size_t)n);
        }
        return n == -EAGAIN || n == -EINTR;
}

/* Delays serving requests until the users file has been read. Without the accounts from that file, the login
 * sessions restored from the previous haven-web would be rejected. Returns false if the helper that reads the
 * file has exited. */
static bool wait_for_users_file(struct web_server *s)
{
        struct pollfd update = {.fd = s->secrets_fd, .events = POLLIN};

        while (s->web.logins_enabled && !s->users_file_read && poll(&update, 1, USERS_FILE_TIMEOUT_MS) == 1)
                if (!receive_secret_updates(s))
                        return false;
        return true;
}

/* Runs one iteration of the event loop, waiting at most `limit_ms` for input. Returns false if the server
 * cannot continue. */
static bool run_event_loop_iteration(struct web_server *s, struct pollfd *fds, int limit_ms)
{
        if (poll(fds, s->count + 3, min_timeout(limit_ms, next_timeout(s))) == -1)
                return errno == EINTR;
        if (fds[0].revents) {
                web_lifecycle_on_core_closed();
                fds[0].fd = -1;
        }
        if (fds[2].revents && !receive_secret_updates(s))
                return false;
        web_ipc_dispatch(s->epoll_fd);
        query_cache_expire(s->web.cache);
        for (size_t i = 0; i < s->count; i++)
                MHD_run(s->daemon[i]);
        return true;
}

static bool has_connections(const struct web_server *s)
{
        for (size_t i = 0; i < s->count; i++)
                if (MHD_get_daemon_info(s->daemon[i], MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections)
                        return true;
        return false;
}

/* Stops accepting connections, which go to the new haven-web instead, and finishes the requests that were
 * already accepted. */
static void drain_connections(struct web_server *s, struct pollfd *fds)
{
        instant end = instant_add(instant_now(), DRAIN_TIMEOUT);

        for (size_t i = 0; i < s->count; i++) {
                MHD_run(s->daemon[i]);
                close(MHD_quiesce_daemon(s->daemon[i]));
        }
        web_stream_close_all(s->web.streams);
        while (has_connections(s) && !instant_reached(instant_now(), end))
                if (!run_event_loop_iteration(s, fds, 10))
                        return;
}

/* Runs the event loop. Returns when the process must end; see lifecycle.h. */
static void web_server_run(struct web_server *s)
{
        struct pollfd fds[HTTP_DAEMONS_MAX + 3] = {{.fd = LIFECYCLE_FD, .events = POLLIN},
                                                   {.fd = s->epoll_fd, .events = POLLIN},
                                                   {.fd = s->secrets_fd, .events = POLLIN}};

        for (size_t i = 0; i < s->count; i++)
                fds[i + 3] = (struct pollfd){
                        .fd = MHD_get_daemon_info(s->daemon[i], MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd,
                        .events = POLLIN};
        if (!wait_for_users_file(s))
                return;
        web_lifecycle_announce_ready();
        for (int limit_ms; (limit_ms = web_lifecycle_poll()) >= 0;)
                if (!run_event_loop_iteration(s, fds, limit_ms))
                        return;
        if (web_lifecycle_is_handing_over())
                drain_connections(s, fds);
}

/* --- Startup --- */

static bool add_ip(struct ip *list, size_t maximum, size_t *count, const char *text)
{
        return *count < maximum && ip_parse(text, &list[(*count)++]) == 0;
}

static bool parse_option(struct web_server *s, int option, char *value)
{
        struct web_context *w = &s->web;

        switch (option) {
        case 'd': s->run_dir = value; return true;
        case 'p': w->port = (uint16_t)atoi(value); return true;
        case 's': w->tls_port = (uint16_t)atoi(value); return true;
        case 'c': s->secret_path[SECRET_CERTIFICATE] = value; return true;
        case 'k': s->secret_path[SECRET_KEY] = value; return true;
        case 'u': s->secret_path[SECRET_USERS] = value; return true;
        case 'a': return add_ip(w->listen_ip, ARRAY_SIZE(w->listen_ip), &w->listen_count, value);
        case 't': return web_network_list_add(&w->rules.trusted, value);
        case 'x': return web_network_list_add(&w->rules.proxies, value);
        case 'l': w->rules.trust_local = strcmp(value, "no") != 0; return true;
        case 'n': w->host[w->host_count++] = value; return true;
        default: return false;
        }
}

static bool parse_arguments(struct web_server *s, int argc, char **argv)
{
        struct web_context *w = &s->web;
        bool good = true;

        w->rules.trust_local = true;
        w->host = calloc((size_t)argc, sizeof(*w->host));
        for (int o; w->host && (o = getopt(argc, argv, "d:p:a:t:x:l:n:s:c:k:u:")) != -1;)
                good &= parse_option(s, o, optarg);
        w->logins_enabled = s->secret_path[SECRET_USERS] != nullptr;
        return good && w->host && s->run_dir && w->port && w->listen_count;
}

/* Opens everything that requires root, drops privileges, and then creates the remaining state. Returns 0 or a
 * negative errno. */
static int init_server(struct web_server *s)
{
        s->secrets_fd =
                s->web.tls_port || s->web.logins_enabled ? web_secrets_start_helper(s->secret_path) : -1;
        web_lifecycle_init(s->run_dir);
        if (s->web.logins_enabled)
                web_sessions_load(s->run_dir);
        if (s->secrets_fd < -1)
                return s->secrets_fd;
        int error = sandbox_enter();
        if (error) {
                char cause[PRIVILEGE_TEXT_SIZE];

                web_lifecycle_report_error("cannot switch to an unprivileged user: %s",
                                           privilege_explain_user_switch(error, cause));
                return error;
        }
        error = haven_open(s->run_dir, &s->web.haven);
        s->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
        s->web.cache = query_cache_new(s->run_dir, s->epoll_fd);
        s->web.streams = web_stream_hub_new(s->run_dir, s->epoll_fd);
        return error                                                                        ? error
               : s->epoll_fd == -1 || !s->web.cache || !s->web.streams || sodium_init() < 0 ? -ENOMEM
                                                                                            : 0;
}

int main(int argc, char **argv)
{
        static struct web_server s;

        log_open("haven-web", true, LOG_LEVEL_INFO);
        if (!parse_arguments(&s, argc, argv)) {
                fprintf(stderr, "haven-web is started by havend and cannot be run directly\n");
                return 2;
        }
        signal(SIGPIPE, SIG_IGN);
        if (!web_server_listen(&s))
                return 1;
        int error = init_server(&s);
        if (error) {
                web_lifecycle_report_error(
                        "cannot start the dashboard server: %s; check the free memory and the limit on open files",
                        strerror(-error));
                return 1;
        }
        web_server_run(&s);
        return 0;
}
