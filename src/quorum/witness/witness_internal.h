/* Internal header of the haven-witness program. The witness votes in many clusters, runs no resources, and
 * has no privileges.
 *
 * src/cluster/arbiter/witness_vote.c decides how to vote. The code in this directory decrypts requests, saves
 * each vote to disk before the answer is sent, counts rejected packets, and reports its status on a
 * control socket. */
#pragma once

#include "api/api.h"
#include "cluster/arbiter/witness_vote.h"
#include "config/witness_config.h"
#include "net/heartbeat/voting_key.h"
#include "net/heartbeat/witness_protocol.h"
#include "state/paths.h"

#include <uv.h>

/* Rate limit: the requests per second that are served for each cluster. Even sixteen nodes with the fastest
 * heartbeat timing stay below it. */
#define WITNESS_RATE_LIMIT  500
#define WITNESS_BURST_LIMIT 200

/* Maximum number of "unknown key" replies per second for each cluster. */
#define WITNESS_KEY_ERROR_REPLIES_PER_S 32

/* The packets that were rejected for one reason. */
struct witness_rejection_stats {
        uint64_t count;
        char from[IP_TEXT_SIZE]; /* The sender of the last rejected packet. */
};

#define WITNESS_FILE_HASH_SIZE 16
#define WITNESS_FILE_SIZE_MAX  (64 + DOCUMENT_BYTES_MAX + WITNESS_FILE_HASH_SIZE)
#define WITNESS_FILE_NAME_SIZE (NAME_SIZE + 8)

/* A write of a cluster's state file. It runs in a worker thread, so that the event loop can serve the other
 * clusters. */
struct witness_write_job {
        uv_work_t work;
        bool busy; /* While set, the worker thread owns the members below. */
        char name[WITNESS_FILE_NAME_SIZE];
        size_t n;
        uint8_t bytes[WITNESS_FILE_SIZE_MAX];
        int error;
};

#define WITNESS_MARKS_SIZE_MAX (5 + 20 * WITNESS_REQUESTERS_MAX + WITNESS_FILE_HASH_SIZE)

/* The content of a cluster's file of marks. It belongs to the worker thread while the storage check is busy. */
struct witness_marks_file {
        bool is_unsaved;
        size_t n;
        uint8_t bytes[WITNESS_MARKS_SIZE_MAX];
};

/* Maximum number of requests that are queued while their cluster's state is being written. Further requests
 * are dropped, and the nodes repeat them. */
#define WITNESS_QUEUE_MAX 4

struct witness_queued_request {
        uv_udp_t *udp;
        struct sockaddr_storage from;
        uint32_t key_id;
        size_t n;
        uint8_t *body; /* The decrypted body, owned by this entry. */
};

struct witness_keys {
        char file_name[NAME_SIZE + 16]; /* of the saved keys, in the state directory */
        size_t cluster_key_count;       /* 0 if the key file has voting keys */
        uint32_t cluster_key_id[KEYS_MAX];
        struct voting_key_recipient recipient;
        int logged_error;
        uv_work_t work;
        bool is_saving; /* While set, the worker thread owns the members below. */
        struct keyring offered;
        int result;
};

/* One cluster that the witness serves. */
struct served_cluster {
        char name[NAME_SIZE];
        struct packet_cipher cipher;
        struct witness_keys keys;
        struct witness witness;
        char write_error[128]; /* The error from the last write of this cluster's state file, or "". */
        uint64_t asked, stale_requests, too_many;
        instant last_request; /* Time of the last request. */
        instant refilled;
        /* The level of the token bucket. It grows with elapsed time, and each request costs
         * 1/WITNESS_RATE_LIMIT s. */
        int64_t tokens_us;
        /* Start of the one-second window in which `key_errors` counts "unknown key" replies. */
        instant key_errors_since;
        unsigned key_errors;
        struct witness_process *process;
        struct witness_write_job write_job;
        struct witness_marks_file marks;
        void (*on_written)(struct served_cluster *s, int error);
        struct { /* The answer to send once the state is on disk. */
                uv_udp_t *udp;
                struct sockaddr_storage to;
                size_t n;
                uint8_t packet[PACKET_MAX];
                bool was_voter;
                uint32_t was_term, was_vote;
                uint32_t node; /* The recipient. */
                struct incarnation incarnation;
        } reply;
        size_t queue_length;
        struct witness_queued_request queue[WITNESS_QUEUE_MAX];
};

struct witness_storage_check {
        uv_timer_t timer;
        uv_work_t work;
        bool busy;
        instant started;
        size_t size; /* `size` and `result` belong to the worker thread while `busy` is set. */
        int result;
        int error; /* Result of the latest finished write test: 0 or a negative errno. */
};

struct witness_process {
        uv_loop_t *loop;
        char config_path[PATH_SIZE], run_dir[PATH_SIZE], state_dir[PATH_SIZE];
        bool foreground;
        struct witness_config config;
        size_t served_count;
        struct served_cluster *served;
        size_t udp_count;
        uv_udp_t udp[WITNESS_ADDRESSES_MAX];
        uv_signal_t term, interrupt;
        struct api *api;
        struct witness_storage_check storage;
        struct witness_rejection_stats refused[PACKET_RESULT_COUNT];
        uint8_t body[PACKET_BODY_MAX], reply[PACKET_BODY_MAX], input[PACKET_MAX];
};

/* Opens the UDP sockets and starts serving. Returns 0 or a negative errno. */
[[nodiscard]] int witness_listen(struct witness_process *p);
/* Frees the queued requests. Call this only when no write is in progress. */
void witness_free_queued_requests(struct served_cluster *s);

/* Loads the cluster's saved state into `s->witness.state`. If there is no valid state, zeroes it and logs the
 * reason. */
void witness_file_load(struct witness_process *p, struct served_cluster *s);
/* Starts saving the cluster's state. `done` is called from the event loop with 0, or with a negative errno
 * and the reason in `s->write_error`. Must not be called while a write for this cluster is in progress. */
void witness_file_save(struct witness_process *p, struct served_cluster *s,
                       void (*done)(struct served_cluster *s, int error));

/* Sets the cluster's cipher from its key file. Prints the reason for a failure, and returns a negative errno. */
[[nodiscard]] int witness_keys_read_key_file(struct served_cluster *s, const char *path);
/* Replaces the keys of the key file by those of a later rotation, if any were saved. */
void witness_keys_load(struct served_cluster *s);
/* Encodes the report for a reply, and returns its size. */
size_t witness_keys_report(const struct served_cluster *s, uint8_t bytes[static VOTING_KEY_REPORT_SIZE_MAX]);
/* Starts to save the offered keys, and then uses them. Ignores the offer while an earlier one is being saved. */
void witness_keys_accept_offer(struct witness_process *p, struct served_cluster *s, const uint8_t *offer,
                               size_t n);

void witness_marks_load(struct served_cluster *s); /* Call this after witness_init(). */
/* Copies the present marks into `s->marks`, which witness_marks_write() saves if they have changed. That function
 * blocks. */
void witness_marks_prepare(struct served_cluster *s);
void witness_marks_write(struct served_cluster *s);

/* Starts the periodic write test of the state directory, which also saves the marks. */
void witness_storage_check_start(struct witness_process *p);
/* Waits for a running write test to finish, saves the marks, and closes the timer. Afterwards the event loop must run once
 * more, so that libuv can complete the close. */
void witness_storage_check_stop(struct witness_process *p);
/* Returns 0 if a vote could be stored at present, and otherwise a negative errno. */
[[nodiscard]] int witness_storage_error(const struct witness_process *p, instant now);

/* Returns the status report as a new JSON object. `user` is the struct witness_process. */
json_t *witness_status_json(void *user);
