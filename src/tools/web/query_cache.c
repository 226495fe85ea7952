/* Sends the requests of haven-web to havend, caches the responses, and suspends the HTTP connections that
 * wait for them. */
#include "tools/web/query_cache.h"

#include "base/text.h"
#include "tools/web/ipc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Maximum number of cached or pending questions. havend's socket accepts 32 connections, and other clients
 * need some of them. */
#define QUESTIONS_MAX 24
#define REQUEST_SIZE  512

struct question {
        char request[REQUEST_SIZE]; /* "" if the slot is unused */
        struct ask *ask;
        struct wire wire; /* open while the answer is pending */
        instant due;      /* when a pending question times out */
        instant answered; /* when the question was answered or abandoned */
        json_t *events;   /* the events received so far */
        json_t *answer;   /* NULL if there was no answer */
        int visits;       /* number of visits that use this question */
};

struct ask {
        const char *run_dir;
        int wires;
        unsigned long long beside; /* counter that gives each question of ask_beside() a unique name */
        struct visit *waiting;
        struct question question[QUESTIONS_MAX];
};

static bool is_asked(const struct question *q)
{
        return q->wire.fd != -1;
}

/* Stores the answer, which may be NULL, and resumes the connections that wait for it. Consumes `answer`. */
static void settle(struct question *q, json_t *answer)
{
        struct visit **v = &q->ask->waiting;

        wire_close(&q->wire);
        json_decref(q->answer);
        q->answer = answer;
        if (answer && q->events)
                json_object_set(answer, "events", q->events);
        json_decref(q->events);
        q->events = NULL;
        q->answered = instant_now();
        while (*v) {
                struct visit *one = *v;
                if (one->question != q) {
                        v = &one->next;
                        continue;
                }
                *v = one->next;
                MHD_resume_connection(one->connection);
        }
}

static void on_line(void *user, char *line, size_t n)
{
        struct question *q = user;
        json_t *json = json_loadb(line, n, 0, NULL), *event = json_object_get(json, "event");

        if (!event) {
                settle(q, json);
                return;
        }
        if (!q->events)
                q->events = json_array();
        json_array_append(q->events, event);
        json_decref(json);
}

static void on_end(void *user)
{
        settle(user, NULL);
}

struct ask *ask_new(const char *run_dir, int wires)
{
        struct ask *a = calloc(1, sizeof(*a));

        if (!a)
                return NULL;
        a->run_dir = run_dir;
        a->wires = wires;
        for (size_t i = 0; i < QUESTIONS_MAX; i++)
                a->question[i] = (struct question){
                        .ask = a,
                        .wire = {.fd = -1, .on_line = on_line, .on_end = on_end, .user = &a->question[i]}};
        return a;
}

/* Returns the slot that holds this request, or else the unused slot with the oldest answer. Returns NULL if
 * all slots are in use. */
static struct question *find(struct ask *a, const char *request)
{
        struct question *oldest = NULL;

        for (size_t i = 0; i < QUESTIONS_MAX; i++) {
                struct question *q = &a->question[i];
                if (strcmp(q->request, request) == 0)
                        return q;
                if (!is_asked(q) && q->visits == 0 &&
                    (!oldest || instant_before(q->answered, oldest->answered)))
                        oldest = q;
        }
        return oldest;
}

/* Gets the answer if it is available. Otherwise suspends the visit and returns false. */
static bool take(struct question *q, struct visit *v, const json_t **ret_answer)
{
        if (!is_asked(q)) {
                *ret_answer = q->answer;
                return true;
        }
        v->next = q->ask->waiting;
        q->ask->waiting = v;
        MHD_suspend_connection(v->connection);
        return false;
}

static void begin(struct question *q, const char *request, span patience)
{
        char line[REQUEST_SIZE + 1];

        memmove(q->request, request, strlen(request) + 1);
        snprintf(line, sizeof(line), "%s\n", request);
        q->due = instant_add(instant_now(), patience);
        if (wire_open(&q->wire, q->ask->wires, q->ask->run_dir, line) != 0)
                settle(q, NULL);
}

bool ask(struct ask *a, struct visit *v, const char *request, span fresh, span patience,
         const json_t **ret_answer)
{
        struct question *q = v->question;

        *ret_answer = NULL;
        if (q && strcmp(q->request, request) != 0) {
                ask_forget(a, v);
                q = NULL;
        }
        if (!q) {
                q = strlen(request) < REQUEST_SIZE ? find(a, request) : NULL;
                if (!q)
                        return true;
                v->question = q;
                q->visits++;
                bool known = strcmp(q->request, request) == 0 && q->answered.us != 0 &&
                             !instant_reached(instant_now(), instant_add(q->answered, fresh));
                if (!is_asked(q) && !known)
                        begin(q, request, patience);
        }
        return take(q, v, ret_answer);
}

bool ask_beside(struct ask *a, struct visit *v, int fd, span patience, const json_t **ret_answer)
{
        struct question *q = v->question;
        char name[32];

        *ret_answer = NULL;
        if (!q) {
                snprintf(name, sizeof(name), "beside %llu", ++a->beside);
                q = find(a, name);
                if (!q) {
                        close(fd);
                        return true;
                }
                v->question = q;
                q->visits++;
                text_copy(q->request, sizeof(q->request), name);
                q->due = instant_add(instant_now(), patience);
                if (wire_take(&q->wire, a->wires, fd) != 0)
                        settle(q, NULL);
        }
        return take(q, v, ret_answer);
}

void ask_forget(struct ask *a, struct visit *v)
{
        struct visit **at = &a->waiting;

        while (*at && *at != v)
                at = &(*at)->next;
        if (*at)
                *at = v->next;
        if (v->question)
                v->question->visits--;
        v->question = NULL;
}

void ask_expire(struct ask *a)
{
        instant now = instant_now();

        for (size_t i = 0; i < QUESTIONS_MAX; i++)
                if (is_asked(&a->question[i]) && instant_reached(now, a->question[i].due))
                        settle(&a->question[i], NULL);
}

int ask_timeout(const struct ask *a)
{
        instant now = instant_now();
        int64_t soonest = -1;

        for (size_t i = 0; i < QUESTIONS_MAX; i++) {
                const struct question *q = &a->question[i];
                if (!is_asked(q))
                        continue;
                int64_t left = span_to_ms(span_between(now, q->due)) + 1;
                soonest = soonest == -1 || left < soonest ? left : soonest;
        }
        return (int)soonest;
}
