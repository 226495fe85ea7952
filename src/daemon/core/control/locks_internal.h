/* The state of the lock server, shared by locks.c (client connections), lock_ownership.c (held locks) and
 * lock_turns.c. */
#pragma once

#include "daemon/core/core.h"

#define REQUEST_LINE_MAX 256 /* maximum length of a request */

struct lock_client {
        uv_pipe_t pipe;
        struct lock_server *locks;
        struct lock_client *next;
        char name[DOCUMENT_NAME_SIZE]; /* lock name with LOCK_NAME_PREFIX; "" before the request */
        pid_t pid;
        uid_t uid;
        struct run_cgroup_move *move;        /* move into a cgroup that is in progress, or NULL */
        char description[64];                /* the program's name and PID, for messages */
        char reported_holder[NAME_SIZE + 1]; /* holder last reported to the client; "?": none yet */
        span grace;
        size_t used;
        char input[REQUEST_LINE_MAX];
};

/* A lock that this node holds or is releasing. */
struct local_lock {
        uint32_t id; /* 0: unused entry */
        char name[DOCUMENT_NAME_SIZE];
        struct epoch epoch;
        struct lock_client *client; /* the holder; NULL if it has gone or has not reconnected */
        bool awaiting_reconnect;    /* a holder from the previous haven-core may still be running */
        bool stopping;
        bool revoked; /* taken from its holder, and removed from the status file */
        /* deadline for the holder to release (if `stopping`) or reconnect (if `awaiting_reconnect`) */
        instant deadline;
        instant free_at; /* if `revoked`: when the former holder can no longer be using the lock */
        instant acquired_at;
        bool logged;
        bool killed; /* the processes in its cgroup have been sent SIGKILL */
};

struct lock_turn {
        uint32_t id; /* the hash of the name without LOCK_NAME_PREFIX */
        char node[NAME_SIZE];
        instant end;
        struct epoch epoch; /* of the latest grant to any node */
        instant seen_at;    /* when the lock was last in use */
};

struct lock_server {
        struct core *core;
        uv_pipe_t *server; /* freed by its close callback */
        uv_timer_t timer;
        bool closing;
        int error; /* last logged error of the socket, or 0 */
        size_t client_count;
        struct lock_client *first; /* clients in the order of their connection */
        struct local_lock held[CLUSTER_LOCKS_MAX];
        struct {
                uint32_t id;
                instant at;
        } last_logged[CLUSTER_LOCKS_MAX]; /* when each lock's acquisition was last logged */
        struct lock_turn turn[8 * CLUSTER_LOCKS_MAX];
};

/* locks.c */
/* Sends the state of its lock to the client. The member `key` is omitted if `value` is NULL. */
void core_locks_send_state(struct lock_client *c, const char *state, const char *key, const char *value);
/* Notifies the client that it holds the lock, and sends the epoch `e` as the fencing token. */
void core_locks_send_granted(struct lock_client *c, struct epoch e);
/* Sends an error and closes the connection, which releases the client's lock. */
void core_locks_reject_client(struct lock_client *c, enum api_error code, const char *why);

/* lock_ownership.c */
/* Returns the entry of the lock, or NULL if there is none. An `id` of 0 finds an unused entry. */
struct local_lock *core_locks_find_held(struct lock_server *l, uint32_t id);
/* Sends an event, such as "started" or "stopped", for this lock to the cluster state machine. The event
 * carries the epoch in which the lock was granted. */
void core_locks_post_event(struct lock_server *l, const struct local_lock *lock,
                           enum cluster_event_type kind);

/* lock_turns.c */
void core_locks_update_turns(struct lock_server *l);
/* Returns the name of the node that has the lock's turn, or "" if no other node has it. */
const char *core_locks_find_other_turn(struct lock_server *l, const char *name);
