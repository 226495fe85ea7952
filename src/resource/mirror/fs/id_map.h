/* Compares and translates the user and group IDs of mirrored files between the primary and a replica.
 *
 * The primary sends the name of each ID that its files use. A replica compares the IDs with its own. It
 * reports a difference or, with `owners = name`, translates the IDs of each entry as it arrives. A manifest
 * therefore always contains local IDs. ID 0 is never translated. */
#pragma once

#include "resource/mirror/fs/identity.h"
#include "resource/mirror/manifest/manifest.h"
#include "resource/mirror/net/channel.h"

/* The known IDs of one connection; each side has its own instance. A zeroed struct is empty. */
struct owners {
        void *index;
        struct owner *first;
        bool by_name;        /* the replica translates IDs */
        bool unresolved;     /* a lookup that the translation needs has failed; the connection must end */
        bool loaded;         /* the first reply has been sent or applied */
        bool changed;        /* on a replica: an ID has changed since the last owners_review() */
        bool slow;           /* the last lookup of owners_find_origin() has timed out */
        uint64_t generation; /* the last seen value of identity_generation() */
        uint64_t mapping;    /* on a replica: checksum of the current translation; 0 if it changes no ID */
        uint64_t requested;  /* checksum of the translation when all entries were last received */
        uint64_t applied;    /* checksum of the translation that the local files have */
};

void owners_clear(struct owners *o);

typedef uint32_t owners_id_fn(void *user, bool is_group, uint32_t id);
/* Calls `fn` for each ID of the item, including those in its ACLs. `fn` must return the ID unchanged. */
void owners_visit_ids(const struct item *is, owners_id_fn *fn, void *user);

/* On the primary: sends the names that are new or have changed. To be called in a transaction, before the
 * entries of each reply. */
void owners_send_changes(struct owners *o, struct wire *w, struct manifest *m);
/* On the primary: sends the names of the item's IDs that have not been sent yet. To be called before the item
 * is sent. */
void owners_send(struct owners *o, struct wire *w, const struct item *is);

/* On a replica: resets the state after connecting to the primary. */
void owners_begin(struct owners *o, struct manifest *m, bool by_name);
/* Processes a SAY_OWNER message. */
void owners_hear(struct owners *o, struct reader *r);
void owners_translate(const struct owners *o, struct item *is);
/* Looks up the name that the primary uses for the local ID `i->id`, and stores it in `i->name`; the name is
 * "" if there is none. Returns 0, -ENOTUNIQ if the ID can stand for several of the primary's IDs, or -EAGAIN
 * if the name service does not answer. */
int owners_find_origin(struct owners *o, struct identity *i);
/* Checks that restoring the item cannot give it to the wrong user or group. Returns 0, -EAGAIN if the name
 * service does not answer, or -ESRCH with the reason in `why`. */
int owners_check_restore(const struct owners *o, const struct item *is, char *why, size_t size);
/* Refreshes the translation after each batch, and raises or clears the problem mirror-owners-differ. `all`
 * means that the batch was a full listing, and `compared` that the last full listing has been applied
 * completely. Returns true if the translation has changed, so that the full listing must be requested
 * again. */
bool owners_review(struct owners *o, struct manifest *m, bool all, bool compared);
/* Clears the state and the problem when the node stops being a replica. */
void owners_end(struct owners *o);
