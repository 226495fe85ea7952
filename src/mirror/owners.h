/* owners.h - the users and groups of mirrored files.
 *
 * The primary sends the name of each ID that its files use. A replica compares the IDs with its own, and reports a difference or, with
 * `owners = name`, translates the IDs of each entry as it arrives. A manifest therefore always contains local IDs. ID 0 is exempt. */
#pragma once

#include "mirror/identity.h"
#include "mirror/manifest.h"
#include "mirror/wire.h"

/* One per connection, on each side. A zeroed struct is empty. */
struct owners {
        void *index;
        struct owner *first;
        bool by_name;        /* the replica translates IDs */
        bool unresolved;     /* a lookup that the translation needs has failed; the connection must end */
        bool loaded;         /* the first reply has been sent or applied */
        bool changed;        /* on a replica: since the last comparison */
        bool slow;           /* the last lookup of owners_find_origin() has timed out */
        uint64_t generation; /* of identity.h */
        uint64_t mapping;    /* on a replica: a checksum of the translation; 0: no ID changes */
        uint64_t requested;  /* likewise, of the translation when all entries were last received */
        uint64_t applied;    /* likewise, of the translation that the files have */
};

void owners_clear(struct owners *o);

/* Calls `fn` for each ID of the item, including those in its ACLs. `fn` returns the ID. */
typedef uint32_t owners_id_fn(void *user, bool is_group, uint32_t id);
void owners_visit_ids(const struct item *is, owners_id_fn *fn, void *user);

/* The primary. Before the entries of each reply, inside of a transaction. */
void owners_send_changes(struct owners *o, struct wire *w, struct manifest *m);
/* Before the item is sent. */
void owners_send(struct owners *o, struct wire *w, const struct item *is);

/* A replica. After it has connected. */
void owners_begin(struct owners *o, struct manifest *m, bool by_name);
void owners_hear(struct owners *o, struct reader *r);
void owners_translate(const struct owners *o, struct item *is);
/* Sets the name that the primary has for the local ID of `i`, or "" if it has none. Returns 0, -ENOTUNIQ if the ID can stand for several
 * of the primary's, or -EAGAIN if the name service does not answer. */
int owners_find_origin(struct owners *o, struct identity *i);
/* For a restore: 0 if the translation cannot give the item to the wrong user or group. Otherwise -EAGAIN as above, or -ESRCH with the
 * reason in `why`. */
int owners_check_restore(const struct owners *o, const struct item *is, char *why, size_t size);
/* After each batch. `all`: it had all entries. `compared`: the last such batch is complete. Raises or clears the problem. True: the
 * translation has changed, so all entries must be requested. */
bool owners_review(struct owners *o, struct manifest *m, bool all, bool compared);
/* The node is no longer a replica. */
void owners_end(struct owners *o);
