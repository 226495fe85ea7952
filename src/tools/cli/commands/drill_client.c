/* The test client of `haven drill`: a thread that connects to an address repeatedly, and measures the gaps
 * between the responses. */
#include "tools/cli/commands/drill_client.h"

#include "base/net/ip.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_INTERVAL_MS  10
#define PENDING_CONNECTS_MAX 100 /* maximum number of pending connections: one second's worth */
/* if the time between two responses is longer than this, the service was interrupted */
#define OUTAGE_THRESHOLD span_ms(100)
/* The port to probe if the service's port is unknown. The discard port is normally closed, so a refused
 * connection shows that some node has the virtual IP. */
#define DISCARD_PORT 9

struct drill_client {
        struct sockaddr_storage address;
        socklen_t size;
        bool accept_refusal; /* a refused connection also counts as a response */
        pthread_t thread;
        pthread_mutex_t lock; /* protects all fields below */
        bool stop_requested;
        instant last_response; /* time of the last response; 0 if there was none */
        /* time of the first response after the latest interruption (see OUTAGE_THRESHOLD) */
        instant outage_ended_at;
        span longest_outage;
};

bool cli_is_local_address(const char *address)
{
        struct ifaddrs *all = NULL;
        struct ip wanted, ip;
        bool own = false;

        if (ip_parse(address, &wanted) != 0 || getifaddrs(&all) != 0)
                return false;
        for (const struct ifaddrs *i = all; i && !own; i = i->ifa_next) {
                if (!i->ifa_addr || (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6))
                        continue;
                ip_from_sockaddr(i->ifa_addr, &ip);
                own = ip_equal(&ip, &wanted);
        }
        freeifaddrs(all);
        return own;
}

static void record_response(struct drill_client *c)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        span gap = c->last_response.us ? span_between(c->last_response, now) : SPAN_ZERO;
        c->longest_outage = span_max(c->longest_outage, gap);
        if (gap.us > OUTAGE_THRESHOLD.us || !c->last_response.us)
                c->outage_ended_at = now;
        c->last_response = now;
        pthread_mutex_unlock(&c->lock);
}

static void handle_connect_result(struct drill_client *c, int error)
{
        if (error == 0 || (c->accept_refusal && error == ECONNREFUSED))
                record_response(c);
}

/* Starts a connection attempt. Returns its descriptor while the attempt is pending, or -1 if it has already
 * succeeded or failed. */
static int start_connect(struct drill_client *c)
{
        int fd = socket(c->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -1;
        int error = connect(fd, (const struct sockaddr *)&c->address, c->size) == 0 ? 0 : errno;
        if (error == EINPROGRESS)
                return fd;
        /* connect() has finished at once, which means that this machine itself accepted or refused the
         * connection. */
        handle_connect_result(c, error);
        close(fd);
        return -1;
}

static void finish_connect(struct drill_client *c, int fd)
{
        int error = 0;
        socklen_t size = sizeof(error);

        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0)
                handle_connect_result(c, error);
}

static bool is_stop_requested(struct drill_client *c)
{
        pthread_mutex_lock(&c->lock);
        bool ends = c->stop_requested;
        pthread_mutex_unlock(&c->lock);
        return ends;
}

/* The main function of the client thread. Starts a connection attempt every CONNECT_INTERVAL_MS. Pending
 * attempts are kept in a ring buffer, so an attempt that gets no response is abandoned when its slot is
 * reused. */
static void *client_thread_main(void *user)
{
        struct drill_client *c = user;
        struct pollfd asked[PENDING_CONNECTS_MAX];
        int next = 0;

        for (int i = 0; i < PENDING_CONNECTS_MAX; i++)
                asked[i] = (struct pollfd){.fd = -1, .events = POLLOUT};
        while (!is_stop_requested(c)) {
                instant due = instant_add(instant_now(), span_ms(CONNECT_INTERVAL_MS));
                if (asked[next].fd != -1)
                        close(asked[next].fd);
                asked[next].fd = start_connect(c);
                next = (next + 1) % PENDING_CONNECTS_MAX;
                for (instant now = instant_now(); instant_before(now, due); now = instant_now()) {
                        poll(asked, PENDING_CONNECTS_MAX, (int)span_to_ms(span_between(now, due)) + 1);
                        for (int i = 0; i < PENDING_CONNECTS_MAX; i++) {
                                if (asked[i].fd == -1 || !asked[i].revents)
                                        continue;
                                finish_connect(c, asked[i].fd);
                                close(asked[i].fd);
                                asked[i].fd = -1;
                        }
                }
        }
        for (int i = 0; i < PENDING_CONNECTS_MAX; i++)
                if (asked[i].fd != -1)
                        close(asked[i].fd);
        return NULL;
}

struct drill_client *drill_client_new(const char *address, int port)
{
        struct drill_client *c = calloc(1, sizeof(*c));
        struct ip ip;

        if (!c || ip_parse(address, &ip) != 0) {
                free(c);
                return NULL;
        }
        c->accept_refusal = port == 0;
        c->size = ip_to_sockaddr(&ip, (uint16_t)(port ? port : DISCARD_PORT), &c->address);
        pthread_mutex_init(&c->lock, NULL);
        if (pthread_create(&c->thread, NULL, client_thread_main, c) != 0) {
                free(c);
                return NULL;
        }
        return c;
}

void drill_client_free(struct drill_client *c)
{
        if (!c)
                return;
        pthread_mutex_lock(&c->lock);
        c->stop_requested = true;
        pthread_mutex_unlock(&c->lock);
        pthread_join(c->thread, NULL);
        pthread_mutex_destroy(&c->lock);
        free(c);
}

bool drill_client_has_response(struct drill_client *c)
{
        pthread_mutex_lock(&c->lock);
        bool answered = c->last_response.us != 0;
        pthread_mutex_unlock(&c->lock);
        return answered;
}

void drill_client_reset_outage(struct drill_client *c)
{
        pthread_mutex_lock(&c->lock);
        c->longest_outage = SPAN_ZERO;
        pthread_mutex_unlock(&c->lock);
}

bool drill_client_service_is_stable(struct drill_client *c, span time)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        bool quiet = c->last_response.us && span_between(c->last_response, now).us <= OUTAGE_THRESHOLD.us &&
                     span_between(c->outage_ended_at, now).us >= time.us;
        pthread_mutex_unlock(&c->lock);
        return quiet;
}

span drill_client_longest_outage(struct drill_client *c)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        span longest = span_max(c->longest_outage,
                                c->last_response.us ? span_between(c->last_response, now) : SPAN_ZERO);
        pthread_mutex_unlock(&c->lock);
        return longest;
}
