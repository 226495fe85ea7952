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

#define EVERY_MS  10
#define ASKED_MAX 100 /* maximum number of pending connections: one second's worth */
/* if the time between two responses is longer than this, the service was interrupted */
#define MISSING span_ms(100)
/* the discard port, which is normally closed, so that a node with the address responds by refusing the
 * connection */
#define PORT_OF_NO_ONE 9

struct client {
        struct sockaddr_storage address;
        socklen_t size;
        bool any; /* a refused connection also counts as a response */
        pthread_t thread;
        pthread_mutex_t lock; /* protects all fields below */
        bool ends;
        instant last;      /* time of the last response; 0 if there was none */
        instant gap_ended; /* time of the first response after the latest interruption (see MISSING) */
        span longest;
};

bool client_is_own(const char *address)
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

static void note_answer(struct client *c)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        span gap = c->last.us ? span_between(c->last, now) : SPAN_ZERO;
        c->longest = span_max(c->longest, gap);
        if (gap.us > MISSING.us || !c->last.us)
                c->gap_ended = now;
        c->last = now;
        pthread_mutex_unlock(&c->lock);
}

static void judge(struct client *c, int error)
{
        if (error == 0 || (c->any && error == ECONNREFUSED))
                note_answer(c);
}

/* Starts a connection attempt. Returns its descriptor while the attempt is pending, or -1 if it has already
 * succeeded or failed. */
static int ask_once(struct client *c)
{
        int fd = socket(c->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -1;
        int error = connect(fd, (const struct sockaddr *)&c->address, c->size) == 0 ? 0 : errno;
        if (error == EINPROGRESS)
                return fd;
        /* connect() has finished at once, which means that this machine itself accepted or refused the
         * connection. */
        judge(c, error);
        close(fd);
        return -1;
}

static void take_answer(struct client *c, int fd)
{
        int error = 0;
        socklen_t size = sizeof(error);

        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0)
                judge(c, error);
}

static bool has_ended(struct client *c)
{
        pthread_mutex_lock(&c->lock);
        bool ends = c->ends;
        pthread_mutex_unlock(&c->lock);
        return ends;
}

/* The main function of the client thread. Starts a connection attempt every EVERY_MS. Pending attempts are
 * kept in a ring buffer, so an attempt that gets no response is abandoned when its slot is reused. */
static void *run(void *user)
{
        struct client *c = user;
        struct pollfd asked[ASKED_MAX];
        int next = 0;

        for (int i = 0; i < ASKED_MAX; i++)
                asked[i] = (struct pollfd){.fd = -1, .events = POLLOUT};
        while (!has_ended(c)) {
                instant due = instant_add(instant_now(), span_ms(EVERY_MS));
                if (asked[next].fd != -1)
                        close(asked[next].fd);
                asked[next].fd = ask_once(c);
                next = (next + 1) % ASKED_MAX;
                for (instant now = instant_now(); instant_before(now, due); now = instant_now()) {
                        poll(asked, ASKED_MAX, (int)span_to_ms(span_between(now, due)) + 1);
                        for (int i = 0; i < ASKED_MAX; i++) {
                                if (asked[i].fd == -1 || !asked[i].revents)
                                        continue;
                                take_answer(c, asked[i].fd);
                                close(asked[i].fd);
                                asked[i].fd = -1;
                        }
                }
        }
        for (int i = 0; i < ASKED_MAX; i++)
                if (asked[i].fd != -1)
                        close(asked[i].fd);
        return NULL;
}

struct client *client_new(const char *address, int port)
{
        struct client *c = calloc(1, sizeof(*c));
        struct ip ip;

        if (!c || ip_parse(address, &ip) != 0) {
                free(c);
                return NULL;
        }
        c->any = port == 0;
        c->size = ip_to_sockaddr(&ip, (uint16_t)(port ? port : PORT_OF_NO_ONE), &c->address);
        pthread_mutex_init(&c->lock, NULL);
        if (pthread_create(&c->thread, NULL, run, c) != 0) {
                free(c);
                return NULL;
        }
        return c;
}

void client_free(struct client *c)
{
        if (!c)
                return;
        pthread_mutex_lock(&c->lock);
        c->ends = true;
        pthread_mutex_unlock(&c->lock);
        pthread_join(c->thread, NULL);
        pthread_mutex_destroy(&c->lock);
        free(c);
}

bool client_answered(struct client *c)
{
        pthread_mutex_lock(&c->lock);
        bool answered = c->last.us != 0;
        pthread_mutex_unlock(&c->lock);
        return answered;
}

void client_begin(struct client *c)
{
        pthread_mutex_lock(&c->lock);
        c->longest = SPAN_ZERO;
        pthread_mutex_unlock(&c->lock);
}

bool client_quiet(struct client *c, span time)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        bool quiet = c->last.us && span_between(c->last, now).us <= MISSING.us &&
                     span_between(c->gap_ended, now).us >= time.us;
        pthread_mutex_unlock(&c->lock);
        return quiet;
}

span client_longest(struct client *c)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        span longest = span_max(c->longest, c->last.us ? span_between(c->last, now) : SPAN_ZERO);
        pthread_mutex_unlock(&c->lock);
        return longest;
}
