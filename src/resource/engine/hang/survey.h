/* One round of observing the queues of the programs' listening sockets. The functions can block. haven-checks(7) has
 * the rules. Time is counted in rounds, so that a pause of the machine counts for nothing. */
#pragma once

#include "resource/engine/hang/sockets.h"

#include <sys/types.h>

#define SURVEY_INTERVAL_S 2

enum queue_verdict {
        QUEUE_DRAINS,
        QUEUE_STALLED,   /* Clients are not served, but the program might be working. */
        QUEUE_ABANDONED, /* The program has had nothing else to do either, for a long time. */
        QUEUE_BLOCKED,   /* The program is suspended or deadlocked. */
};

struct listening_socket {
        uint32_t inode;
        int protocol; /* IPPROTO_TCP, IPPROTO_UDP, or 0 for a Unix socket. */
        struct ip ip;
        uint16_t port;
        uint32_t length, drops; /* `length` counts connections, or for UDP bytes. */
        bool is_server; /* It is TCP, or UDP with a port that the kernel does not assign to clients. */
        int network;    /* The container in whose network namespace the socket is, or HANG_NOBODY. */

        bool is_resolved; /* The next four members are valid. */
        int owner;        /* The index of a program, or HANG_NOBODY. */
        pid_t pid;        /* One process that has the socket, as descriptor `fd`. */
        int fd;
        bool has_running_holder; /* Not all processes that have the socket are suspended. */

        /* What has happened since the queue was last empty or became shorter. */
        struct queue_stall {
                int rounds;
                int blocked_rounds, unread_rounds, idle_rounds; /* Consecutive rounds in these conditions. */
                int grown_in;     /* The last round in which a request arrived, or 0. */
                uint64_t served;  /* Changes when the program reads or answers anything on this port. */
                uint64_t oldest;  /* The cookie of the first connection in the queue. */
                bool has_clients; /* An accepted connection is still open. */
                unsigned long long cpu_ticks;
        } stall;
        enum queue_verdict verdict;

        struct wrong_reply {
                struct ip client, asked, source;
                int rounds_left; /* 0 if no reply has left from the wrong address. */
        } wrong_reply;
};

/* What the threads of a program are doing. */
struct program_activity {
        bool is_wanted;
        bool has_blocked;  /* A thread is suspended, or waits for a lock without a timeout. */
        bool can_continue; /* A thread waits for something other than the program itself. */
        bool waits_for_disk;
        unsigned long long cpu_ticks;
        pid_t member; /* The first process that the last examination has found, or 0. It outlasts the round. */
        ino_t network; /* Identifies a container's network namespace, or is 0. */
};

struct survey {
        int program_count;
        bool has_new_programs; /* The list differs from that of the last round. */
        struct program_processes *program;
        struct program_activity *activity;
        struct listening_socket *socket; /* Sorted by inode. */
        size_t socket_count;
};

void survey_run(struct survey *s);

/* ---- owners.c ---- */

struct listening_socket *survey_find_socket(const struct survey *s, uint32_t inode);
/* Finds the owners of all sockets, and the activity of the programs with `is_wanted`. */
void survey_examine_processes(struct survey *s);
/* Returns a duplicate of the owner's descriptor, or -1. That needs Linux 5.6 and CAP_SYS_PTRACE. */
int survey_borrow_socket(const struct listening_socket *l);
/* Returns the socket's owner, or else the container for which the engine's proxy has the UDP socket, or HANG_NOBODY. */
int survey_find_responder(const struct survey *s, const struct listening_socket *l);

/* ---- networks.c ---- */

/* Sets `network` of the containers. Returns false if a container's `member` is gone. */
bool survey_identify_networks(struct survey *s);
/* Returns whether the program is the first one in a network namespace other than the node's. */
bool survey_has_own_network(const struct survey *s, int program);
/* Moves the calling thread to a container's network namespace, or with HANG_NOBODY to the node's. Returns false if that
 * fails. */
bool survey_enter_network(const struct survey *s, int program);
