/* Asynchronous requests from haven-web to havend, with a cache. A request to havend is called a "question".
 * However many HTTP clients need the same answer, havend is asked only once while that answer is fresh. Only
 * the connections that need an answer wait for it. */
#pragma once

#include "base/instant.h"
#include "web/identity.h"

#include <jansson.h>
#include <microhttpd.h>

struct ask;
struct question;

/* The state of one HTTP request, from its first line until the response is complete. */
struct visit {
        struct MHD_Connection *connection;
        struct client client;
        struct identity id;
        struct question *question; /* the question that this visit has asked, or NULL */
        json_t *kept;              /* earlier answers that are still needed while waiting for the next one */
        size_t body_size;
        char body[1024];
        struct visit *next; /* link in the list of suspended visits */
};

/* Creates the cache. `run_dir` must stay valid, and `wires` is the result of wires_new(). Returns NULL if out
 * of memory. */
struct ask *ask_new(const char *run_dir, int wires);

/* Gets havend's answer to `request`, which is one line as described in haven-socket(7). A cached answer is
 * used if it is no older than `fresh`; `patience` is the timeout. Events in the response are collected in the
 * array "events".
 *
 * Returns false if the connection has been suspended; call the function again when it is resumed. Otherwise
 * *ret_answer is borrowed until the visit ends. It is NULL if havend does not answer, or if too many
 * questions are in use. */
bool ask(struct ask *a, struct visit *v, const char *request, span fresh, span patience,
         const json_t **ret_answer);
/* Like ask(), but reads the answer as one line from `fd`, which belongs to a helper process. The first call
 * for a visit takes ownership of `fd`; later calls ignore it. */
bool ask_beside(struct ask *a, struct visit *v, int fd, span patience, const json_t **ret_answer);
/* Detaches the visit from its question. Call when the visit ends. */
void ask_forget(struct ask *a, struct visit *v);

/* Abandons the questions that have timed out, and resumes their connections. MHD_run() must follow before the next poll. */
void ask_expire(struct ask *a);
/* Returns the time in ms until the next question times out, or -1 if no question is pending. */
int ask_timeout(const struct ask *a);
