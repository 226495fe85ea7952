/* The server mode of haven-join, which runs on the inviting node. It waits for a client that knows the join
 * token (called `word` in the code). It then obtains the parcel, which holds the cluster key and the
 * configuration, from its parent process `haven invite`, and sends it to that client. The parent runs as
 * root, and is called "root" in function names. */
#include "tools/cli/join/protocol.h"

#include "base/net/ip.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define GUESTS_MAX 16
/* timeout from accepting a connection to receiving the client's complete first message, the hello
 * (crypto.h) */
#define HELLO_TIME span_s(10)
#define ASK_TIME   span_s(10)
#define GIVE_TIME  span_s(60)
#define WRITE_TIME span_s(120) /* timeout for the client to install the files and report the outcome */
#define TRIES_MAX  5           /* maximum number of wrong tokens; allows for a mistyped or outdated token */
#define ASK_MAX    128

/* A client that has connected, but has not sent a complete hello yet. */
struct guest {
        int fd; /* -1 if the slot is free */
        instant until;
        size_t used;
        uint8_t hello[JOIN_HELLO];
        char from[IP_TEXT];
};

struct listener {
        char word[JOIN_WORD];
        instant until;
        int tries;
        bool over;
        struct guest guest[GUESTS_MAX];
};

static void let_go(struct guest *g)
{
        if (g->fd != -1)
                close(g->fd);
        g->fd = -1;
}

/* Accepts a connection. If all slots are in use, the oldest connection is dropped, so that idle clients
 * cannot lock others out. */
static void admit(struct listener *l)
{
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);
        struct guest *g = &l->guest[0];
        struct ip ip;

        int fd = accept4(JOIN_LISTEN_FD, (struct sockaddr *)&from, &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd == -1)
                return;
        for (int i = 0; i < GUESTS_MAX && g->fd != -1; i++)
                if (l->guest[i].fd == -1 || instant_before(l->guest[i].until, g->until))
                        g = &l->guest[i];
        let_go(g);
        *g = (struct guest){.fd = fd, .until = instant_add(instant_now(), HELLO_TIME)};
        ip_from_sockaddr((const struct sockaddr *)&from, &ip);
        ip_format(&ip, g->from);
}

static void note_try(struct listener *l, const struct guest *g)
{
        join_talk_say_text(JOIN_TALK_FD, JOIN_TRIED, g->from);
        if (++l->tries < TRIES_MAX)
                return;
        join_talk_say_text(JOIN_TALK_FD, JOIN_TOO_MANY, "");
        l->over = true;
}

/* Sends the join request "HOST ADDRESS" to the parent, and waits for its answer. Returns false if the parent
 * has exited. */
static bool ask_root(const struct guest *g, const struct join_message *host, struct join_message *ret_answer)
{
        char text[ASK_MAX + IP_TEXT + 2];

        snprintf(text, sizeof(text), "%s %s", (const char *)host->bytes, g->from);
        return join_talk_say_text(JOIN_TALK_FD, JOIN_ASKS, text) == 0 &&
               join_talk_hear(JOIN_TALK_FD, ret_answer) == 0;
}

/* Waits until the client has installed the parcel and reported the outcome, and passes that outcome to the
 * parent. */
static void hear_outcome(struct guest *g, struct join_keys *keys)
{
        struct join_message outcome;
        int error =
                join_wire_hear(g->fd, keys, ASK_MAX * 8, instant_add(instant_now(), WRITE_TIME), &outcome);

        if (error || outcome.kind != JOIN_OUTCOME)
                join_talk_say_text(JOIN_TALK_FD, JOIN_LOST, g->from);
        else
                join_talk_say(JOIN_TALK_FD, JOIN_OUTCOME, outcome.bytes, outcome.n);
        if (!error)
                free(outcome.bytes);
}

static void serve(struct listener *l, struct guest *g)
{
        uint8_t answer[JOIN_ANSWER];
        struct join_keys keys;
        struct join_message host = {0}, given = {0};
        instant soon = instant_add(instant_now(), ASK_TIME);

        /* A valid hello is not enough, because an attacker could replay a captured one. The client is
         * authenticated only by its next message, which such an attacker cannot encrypt. */
        if (!join_answer(l->word, g->hello, answer, &keys) ||
            join_write(g->fd, answer, sizeof(answer), soon) != 0 ||
            join_wire_hear(g->fd, &keys, ASK_MAX, soon, &host) != 0) {
                note_try(l, g);
                return;
        }
        l->over = host.kind != JOIN_ASKS || !ask_root(g, &host, &given);
        if (!l->over) {
                int error = join_wire_say(g->fd, &keys, &given, instant_add(instant_now(), GIVE_TIME));
                /* The token is for one use only, so the invitation ends once the parcel has been sent, even
                 * if it may not have arrived. */
                l->over = given.kind == JOIN_PARCEL;
                if (l->over && error)
                        join_talk_say_text(JOIN_TALK_FD, JOIN_LOST, g->from);
                else if (l->over)
                        hear_outcome(g, &keys);
        }
        free(host.bytes);
        free(given.bytes);
}

static void hear(struct listener *l, struct guest *g)
{
        ssize_t n = recv(g->fd, g->hello + g->used, JOIN_HELLO - g->used, 0);

        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n > 0) {
                g->used += (size_t)n;
                if (g->used < JOIN_HELLO)
                        return;
                serve(l, g);
        }
        let_go(g);
}

/* Waits until a socket is readable, or until the invitation or a client times out. */
static void wait(struct listener *l, struct pollfd p[static GUESTS_MAX + 2])
{
        instant until = l->until, now = instant_now();

        p[0] = (struct pollfd){.fd = JOIN_TALK_FD, .events = POLLIN};
        p[1] = (struct pollfd){.fd = JOIN_LISTEN_FD, .events = POLLIN};
        for (int i = 0; i < GUESTS_MAX; i++) {
                struct guest *g = &l->guest[i];
                if (g->fd != -1 && instant_reached(now, g->until))
                        let_go(g);
                if (g->fd != -1)
                        until = instant_min(until, g->until);
                p[i + 2] = (struct pollfd){.fd = g->fd, .events = POLLIN};
        }
        if (poll(p, GUESTS_MAX + 2, (int)span_to_ms(span_between(now, until))) <= 0)
                for (int i = 0; i < GUESTS_MAX + 2; i++)
                        p[i].revents = 0;
}

int join_listen(span lasts)
{
        struct listener l = {.until = instant_add(instant_now(), lasts)};
        struct pollfd p[GUESTS_MAX + 2];
        struct join_message word;

        if (join_talk_hear(JOIN_TALK_FD, &word) != 0 || word.kind != JOIN_WORD_IS ||
            !join_word_read((const char *)word.bytes, l.word))
                return EXIT_FAILURE;
        free(word.bytes);
        for (int i = 0; i < GUESTS_MAX; i++)
                l.guest[i].fd = -1;
        while (!l.over) {
                if (instant_reached(instant_now(), l.until))
                        return join_talk_say_text(JOIN_TALK_FD, JOIN_LATE, "") ? EXIT_FAILURE : EXIT_SUCCESS;
                wait(&l, p);
                if (p[0].revents)
                        /* The parent sends only in response to a message from this process. A readable socket
                         * therefore means that the parent has exited. */
                        break;
                for (int i = 0; i < GUESTS_MAX && !l.over; i++)
                        if (p[i + 2].revents)
                                hear(&l, &l.guest[i]);
                if (p[1].revents && !l.over)
                        admit(&l);
        }
        return EXIT_SUCCESS;
}
