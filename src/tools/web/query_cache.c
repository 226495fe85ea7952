/* Sends the requests of haven-web to havend, caches the responses, and suspends the HTTP connections that
 * wait for them. */
#include "tools/web/query_cache.h"

#include "base/text.h"
#include "tools/web/ipc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Maximum number of cached or pending queries to havend. Each pending query uses a connection. havend's
 * socket accepts 32 connections, and other clients need some of them. */
#define QUERIES_MAX  24
#define REQUEST_SIZE 512

struct cached_query {
        char request[REQUEST_SIZE]; /* "" if the slot is unused */
        struct query_cache *cache;
        struct web_ipc_connection connection; /* open while the answer is pending */
        instant deadline;                     /* when to stop waiting for the answer */
        instant completed_at;                 /* when the query was answered or abandoned */
        json_t *events;   /* for an "events" query: the events that havend has sent so far */
        json_t *response; /* NULL if there was no answer */
        int ref_count;    /* number of HTTP requests that use this query */
};

struct query_cache {
        const char *run_dir;
        int epoll_fd;
        /* counter that gives each query of query_cache_fetch_from_fd() a unique cache key, so that its answer
         * is never shared */
        unsigned long long fd_query_serial;
        struct web_request *waiting;
        struct cached_query query[QUERIES_MAX];
};

static bool is_query_pending(const struct cached_query *q)
{
        return q->connection.fd != -1;
}

/* Stores the answer, which may be NULL, and resumes the connections that wait for it. Consumes `answer`. */
static void complete_query(struct cached_query *q, json_t *answer)
{
        struct web_request **v = &q->cache->waiting;

        web_ipc_close(&q->connection);
        json_decref(q->response);
        q->response = answer;
        if (answer && q->events)
                json_object_set(answer, "events", q->events);
        json_decref(q->events);
        q->events = nullptr;
        q->completed_at = instant_now();
        while (*v) {
                struct web_request *one = *v;
                if (one->query != q) {
                        v = &one->next;
                        continue;
                }
                *v = one->next;
                MHD_resume_connection(one->connection);
        }
}

static void on_response_line(void *user, char *line, size_t n)
{
        struct cached_query *q = user;
        json_t *json = json_loadb(line, n, 0, nullptr), *event = json_object_get(json, "event");

        if (!event) {
                complete_query(q, json);
                return;
        }
        if (!q->events)
                q->events = json_array();
        json_array_append(q->events, event);
        json_decref(json);
}

static void on_connection_closed(void *user)
{
        complete_query(user, nullptr);
}

struct query_cache *query_cache_new(const char *run_dir, int fds)
{
        struct query_cache *cache = calloc(1, sizeof(*cache));

        if (!cache)
                return nullptr;
        cache->run_dir = run_dir;
        cache->epoll_fd = fds;
        for (size_t i = 0; i < QUERIES_MAX; i++)
                cache->query[i] = (struct cached_query){.cache = cache,
                                                        .connection = {.fd = -1,
                                                                       .on_line = on_response_line,
                                                                       .on_close = on_connection_closed,
                                                                       .user = &cache->query[i]}};
        return cache;
}

/* Returns the cache slot that already holds this request. If there is none, returns a slot to reuse: the one
 * with the oldest answer among those that no HTTP request needs. Returns NULL if all slots are in use. */
static struct cached_query *find_query_slot(struct query_cache *cache, const char *request)
{
        struct cached_query *oldest = nullptr;

        for (size_t i = 0; i < QUERIES_MAX; i++) {
                struct cached_query *q = &cache->query[i];
                if (strcmp(q->request, request) == 0)
                        return q;
                if (!is_query_pending(q) && q->ref_count == 0 &&
                    (!oldest || instant_before(q->completed_at, oldest->completed_at)))
                        oldest = q;
        }
        return oldest;
}

/* If the query has completed, stores its answer in *ret_answer and returns true. Otherwise suspends the HTTP
 * connection and returns false. */
static bool get_response_or_suspend(struct cached_query *q, struct web_request *request,
                                    const json_t **ret_answer)
{
        if (!is_query_pending(q)) {
                *ret_answer = q->response;
                return true;
        }
        request->next = q->cache->waiting;
        q->cache->waiting = request;
        MHD_suspend_connection(request->connection);
        return false;
}

static void send_query(struct cached_query *q, const char *request, span timeout)
{
        char line[REQUEST_SIZE + 1];

        memmove(q->request, request, strlen(request) + 1);
        snprintf(line, sizeof(line), "%s\n", request);
        q->deadline = instant_add(instant_now(), timeout);
        if (web_ipc_open(&q->connection, q->cache->epoll_fd, q->cache->run_dir, line) != 0)
                complete_query(q, nullptr);
}

bool query_cache_fetch(struct query_cache *cache, struct web_request *http, const char *request, span fresh,
                       span timeout, const json_t **ret_answer)
{
        struct cached_query *q = http->query;

        *ret_answer = nullptr;
        if (q && strcmp(q->request, request) != 0) {
                query_cache_detach_request(cache, http);
                q = nullptr;
        }
        if (!q) {
                q = strlen(request) < REQUEST_SIZE ? find_query_slot(cache, request) : nullptr;
                if (!q)
                        return true;
                http->query = q;
                q->ref_count++;
                bool known = strcmp(q->request, request) == 0 && q->completed_at.us != 0 &&
                             !instant_reached(instant_now(), instant_add(q->completed_at, fresh));
                if (!is_query_pending(q) && !known)
                        send_query(q, request, timeout);
        }
        return get_response_or_suspend(q, http, ret_answer);
}

bool query_cache_fetch_from_fd(struct query_cache *cache, struct web_request *request, int fd, span timeout,
                               const json_t **ret_answer)
{
        struct cached_query *q = request->query;
        char name[32];

        *ret_answer = nullptr;
        if (!q) {
                snprintf(name, sizeof(name), "beside %llu", ++cache->fd_query_serial);
                q = find_query_slot(cache, name);
                if (!q) {
                        close(fd);
                        return true;
                }
                request->query = q;
                q->ref_count++;
                text_copy(q->request, sizeof(q->request), name);
                q->deadline = instant_add(instant_now(), timeout);
                if (web_ipc_attach_fd(&q->connection, cache->epoll_fd, fd) != 0)
                        complete_query(q, nullptr);
        }
        return get_response_or_suspend(q, request, ret_answer);
}

void query_cache_detach_request(struct query_cache *cache, struct web_request *request)
{
        struct web_request **at = &cache->waiting;

        while (*at && *at != request)
                at = &(*at)->next;
        if (*at)
                *at = request->next;
        if (request->query)
                request->query->ref_count--;
        request->query = nullptr;
}

void query_cache_expire(struct query_cache *cache)
{
        instant now = instant_now();

        for (size_t i = 0; i < QUERIES_MAX; i++)
                if (is_query_pending(&cache->query[i]) && instant_reached(now, cache->query[i].deadline))
                        complete_query(&cache->query[i], nullptr);
}

int query_cache_next_timeout(const struct query_cache *cache)
{
        instant now = instant_now();
        int64_t soonest = -1;

        for (size_t i = 0; i < QUERIES_MAX; i++) {
                const struct cached_query *q = &cache->query[i];
                if (!is_query_pending(q))
                        continue;
                int64_t left = span_to_ms(span_between(now, q->deadline)) + 1;
                soonest = soonest == -1 || left < soonest ? left : soonest;
        }
        return (int)soonest;
}
