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
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "tools/web/auth/secrets.h"
#include "tools/web/auth/session.h"
#include "tools/web/ipc.h"
#include "tools/web/lifecycle.h"
#include "tools/web/server.h"

#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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
        w->logins_enabled = s->secret_path[SECRET_USERS] != NULL;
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
        s->epoll_fd = web_ipc_create_epoll();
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
