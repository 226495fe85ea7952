/* The state of haven-mirror's main thread, shared by main.c and reconcile.c. */
#pragma once

#include "mirror/fs/tree_metadata.h"
#include "mirror/fs/write_protect.h"
#include "mirror/ipc.h"
#include "mirror/mirror.h"

struct mirror_main_state {
        struct mirror mirror;
        struct mirror_settings settings;
        struct mirror_desired_state desired;
        enum mirror_goal running_role; /* the role whose thread is running */
        enum mirror_goal last_role;    /* the role that was started last */
        pthread_t thread;
        atomic_bool ended;      /* the thread that runs the primary or replica role has finished */
        atomic_bool recovering; /* the new primary is still repairing files, so no service may start */
        char peers[MIRROR_NODES_MAX * IP_TEXT_SIZE]; /* `desired.peers` when the primary's thread began */
        enum mirror_tree_state tree_state;
        struct tree_metadata metadata;
        bool had_files;           /* the tree was not empty when it was opened */
        int64_t authoritative_at; /* when an operator declared this node's files authoritative, or 0 */
        bool abandons_fork; /* an operator has told this node to follow a primary that never had its changes */
        /* The test of the file system, which runs in its own thread (reconcile.c). */
        atomic_bool probing;
        _Atomic int probe_error;
        int64_t probe_at;
        char error_text[TREE_ERROR_SIZE]; /* why this node can be neither primary nor replica, or "" */
        /* whether the disk has lost files or has unannounced changes after a reboot
         * (history_verify_after_reboot()); applies to the timeline in `rebooted` */
        struct mirror_reboot_check reboot;
        uint64_t rebooted;
        bool write_protected;
        int64_t protect_check_at;
        /* haven-mirror lacks a privilege that the write protection of the replica needs, and has already
         * logged this */
        bool protect_denied, mark_denied;
        /* describes a process that writes to the replica despite its write protection, or "" */
        char writer[WRITER_TEXT_SIZE];
        int64_t retry_open_at, status_sent_at;
        int64_t rebuild_at;
        /* result of the last attempt to rebuild a damaged manifest: 0 or a negative errno */
        int rebuild_error;
};

extern struct mirror_main_state mirror_main;

/* Stops and starts the primary or replica thread to match the desired state, and opens or reopens the
 * mirrored directory as needed. Call this in every iteration of the main loop. */
void mirror_reconcile_role(void);
/* Returns true if the running role (primary or replica) is the one that haven-core has requested. The epoch
 * must match too, and on a replica also whether there is a primary. */
bool mirror_is_in_desired_role(void);
/* The main function of haven-mirror on a replica outside the cluster. Returns the exit status. */
int receiver_main(int argc, char **argv);
