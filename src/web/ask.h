/* ask.h - what haven-web knows of the cluster. However many ask it, havend is asked each question once in a while, and
 * nobody waits for its answer but the connections that want it. */
#pragma once

#include "base/instant.h"
#include "web/identity.h"

#include <jansson.h>
#include <microhttpd.h>

struct ask;
struct question;

/* A request over HTTP from its first line to its end. */
struct visit {
        struct MHD_Connection *connection;
        struct client client;
        struct identity id;
        struct question *question; /* that it has asked; NULL: none */
        json_t *kept;              /* an answer that is wanted beside the next one */
        size_t body_size;
        char body[1024];
        struct visit *next; /* of those that wait */
};

/* `run_dir` must stay valid; `wires` as of wires_new(). NULL: no memory. */
struct ask *ask_new(const char *run_dir, int wires);

/* The answer to `request`, one line as of haven-socket(7), if it is no older than `fresh`; events are in it as a list.
 * false: the connection waits for it, and is to be answered when it is asked again. *ret_answer is borrowed until the
 * visit ends; NULL: havend does not answer, or is asked too much at once. */
bool ask(struct ask *a, struct visit *v, const char *request, span fresh, span patience,
         const json_t **ret_answer);
/* The same of a program of ours that answers with one line on `fd`, which is taken over; once the visit has asked it does not
 * matter. */
bool ask_beside(struct ask *a, struct visit *v, int fd, span patience, const json_t **ret_answer);
/* The visit ends. */
void ask_forget(struct ask *a, struct visit *v);

/* Abandons the questions that have timed out, and resumes their connections. MHD_run() must follow before the next poll. */
void ask_expire(struct ask *a);
/* The time in ms until the next question times out; -1: no question is open. */
int ask_timeout(const struct ask *a);
