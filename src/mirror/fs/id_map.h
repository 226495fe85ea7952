/* Compares and translates the user and group IDs of mirrored files between the primary and a replica.
 *
 * The primary sends the name of each ID that its files use. A replica compares the IDs with its own. It
 * reports a difference or, with `owners = name`, translates the IDs of each entry as it arrives. A manifest
 * therefore always contains local IDs. ID 0 is never translated. */
#pragma once

#include "mirror/fs/identity.h"
#include "mirror/manifest/manifest.h"
#include "mirror/net/channel.h"

/* The user and group IDs whose names the primary has sent on one replication connection. The primary and the
 * replica each have their own instance. A zeroed struct is empty. */
struct id_map {
        void *index;
        struct id_mapping *first;
        bool by_name; /* the replica translates user and group IDs by name (setting `owners = name`) */
        /* a user or group lookup that is needed to translate IDs has failed, so the replication connection
         * must be closed */
        bool unresolved;
        /* the names of all existing file owners have been sent or applied */
        bool loaded;
        bool changed;          /* on a replica: an ID has changed since the last id_map_refresh() */
        bool lookup_timed_out; /* the last lookup of id_map_reverse_lookup() has timed out */
        uint64_t generation;   /* the last seen value of identity_generation() */
        /* on a replica: checksum of the current mapping from the primary's IDs to local IDs; 0 if no ID
         * differs */
        uint64_t current_checksum;
        /* the value of `current_checksum` when the replica last received the primary's full file list */
        uint64_t requested_checksum;
        uint64_t applied_checksum; /* checksum of the ID mapping that has been applied to the local files */
};

void id_map_clear(struct id_map *o);

typedef uint32_t id_map_fn(void *user, bool is_group, uint32_t id);
/* Calls `fn` for each user and group ID of the item, including those in its ACLs. `fn` must return the ID
 * unchanged. */
void id_map_visit_item_ids(const struct item *is, id_map_fn *fn, void *user);

/* On the primary: sends the user and group names that are new or have changed. To be called in a transaction,
 * before the entries of each reply. Finding the owners of all files takes long, and so waits for an `idle` reply
 * unless the replica translates IDs. */
void id_map_send_changes(struct id_map *o, struct channel *w, struct manifest *m, bool idle);
/* On the primary: sends the names of the item's user and group IDs that have not been sent yet. To be called
 * before the item is sent. */
void id_map_send_item_names(struct id_map *o, struct channel *w, const struct item *is);

/* On a replica: resets the mapping of user and group IDs after connecting to the primary. */
void id_map_begin(struct id_map *o, struct manifest *m, bool by_name);
/* On a replica: records the name of one of the primary's user or group IDs (message PROTO_OWNER_NAME), and
 * looks up the local ID for that name. */
void id_map_receive_name(struct id_map *o, struct reader *r);
void id_map_translate(const struct id_map *o, struct item *is);
/* Looks up the name that the primary uses for the local ID `i->id`, and stores it in `i->name`; the name is
 * "" if there is none. Returns 0, -ENOTUNIQ if the ID can stand for several of the primary's IDs, or -EAGAIN
 * if the name service does not answer. */
int id_map_reverse_lookup(struct id_map *o, struct identity *i);
/* Checks that restoring a deleted file from the trash cannot give it to the wrong user or group. Returns 0,
 * -EAGAIN if the name service does not answer, or -ESRCH with the reason in `why`. */
int id_map_check_restore(const struct id_map *o, const struct item *is, char *why, size_t size);
/* Updates a replica's mapping of user and group IDs after each batch of changes, and raises or clears the
 * problem mirror-owners-differ. `all` means that the batch listed all of the primary's files. `compared`
 * means that the last such list has been applied completely. Returns true if the mapping has changed, so that
 * the full list must be requested again to correct the owners of existing files. */
bool id_map_refresh(struct id_map *o, struct manifest *m, bool all, bool compared);
/* Frees the ID mapping and clears the problem mirror-owners-differ. Called when the node stops being a
 * replica. */
void id_map_end(struct id_map *o);
