/* A round is a portion of a batch that is small enough to fit into memory. This header is private to apply.c
 * and files.c. */
#pragma once

#include "resource/mirror/apply/in_place.h"

/* How far a replica has got in preparing the new file for one change. */
enum stage_state {
        STAGE_NONE, /* no new file has been prepared */
        /* the whole file has been requested */
        STAGE_REQUESTED,
        STAGE_APPENDED_DATA_REQUESTED, /* the appended part has been requested */
        STAGE_APPEND_MISMATCH, /* the reply has shown that the file changed in other ways than by appending */
        STAGE_UPDATE_IN_PLACE, /* the file in the tree is to be changed in place */
        STAGE_PATCH,           /* the changed blocks are in the work area */
        STAGE_READY,           /* complete in the work area */
        STAGE_SMALL_FILE,      /* being created by small_files.c */
        STAGE_HARD_LINK,       /* to be created as a hard link to the entry with the index `link_source` */
        STAGE_INSTALLED        /* moved into the mirrored directory */
};

/* One change from the primary, together with the replica's progress in applying it. */
struct round_entry {
        struct queued_change change;
        uint64_t work_number;
        enum stage_state state;
        size_t link_source;
        struct small_file *small_file;
        struct installed_file installed;
        struct in_place_update update;
        int error; /* result of in_place_apply_update() */
};

struct apply_round {
        struct applier *applier;
        size_t count;
        uint64_t bytes;
        struct round_entry *entries;           /* array of ROUND_FILES_MAX entries */
        size_t answered;                       /* the entries before this index have no outstanding request */
        size_t outstanding, outstanding_bytes; /* number and total size of the outstanding requests */
        int error;
};

/* Loads the next portion of the queued changes of the phase `part` into `r`. Changes that the current batch
 * has already attempted are skipped. */
void round_load_queued_changes(struct apply_round *r, enum batch_phase part);
/* If the queued change `w` must not or need not modify the mirrored directory, records its result and returns
 * true. */
bool round_settle_without_writing(struct applier *c, const struct queued_change *w);
/* Records the result of applying the change `w`. `error` is 0 or a negative errno. A successful change leaves
 * the queue; a failed one stays for the next batch. */
void round_record_change_result(struct applier *c, const struct queued_change *w, int error);
/* Applies all files and symbolic links of the batch. Returns 0, or a negative errno if the batch was
 * aborted. */
int round_apply_files(struct apply_round *r, uint64_t published);
