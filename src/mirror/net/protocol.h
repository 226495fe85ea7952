/* The replication protocol between a replica and the primary, carried by channel.h. The replica sends
 * requests, and the primary replies in order. The proto_send_*() functions encode messages, and the
 * proto_decode_*() functions decode them.
 *
 * For compatibility between releases, a new field goes at the end of a message, or into a message with a new
 * tag. */
#pragma once

#include "config/resource/mirror.h"
#include "mirror/fs/identity.h"
#include "mirror/manifest/hash.h"
#include "mirror/manifest/manifest.h"
#include "mirror/net/channel.h"

enum proto_tag {
        /* from the replica: its name, the expected epoch, and the newest timeline that it knows */
        PROTO_HELLO = 1,
        PROTO_REFUSED, /* from the primary: the reason why it cannot serve the replica now */
        PROTO_WELCOME, /* from the primary: its timeline, its earlier timelines and the hash seed */
        /* from the primary: the hash of a file version that it has lost, which the replica must keep (mirror
         * rule M9) */
        PROTO_MISSING_CONTENT,
        PROTO_READY,       /* from the primary: end of the handshake */
        PROTO_GET_CHANGES, /* from the replica: its progress, and a request for the changes after a version */
        /* from the primary: the metadata of one file, directory or link */
        PROTO_ENTRY,
        /* from the primary: the hash of a file that has disappeared and may have been renamed (mirror rule
         * M6), and the version in which its content appeared */
        PROTO_VANISHED_CONTENT,
        /* from the primary: end of the reply to PROTO_GET_CHANGES; see struct proto_changes_end */
        PROTO_CHANGES_END,
        PROTO_GET_FILE, /* from the replica: request for a file, up to a given size */
        /* from the primary: file data with its offset */
        PROTO_FILE_DATA,
        /* from the primary: end of the reply about a file; its status byte is 0 if the reply is complete.
         * After a slice, the offset of its end follows. */
        PROTO_FILE_END,
        /* from the replica: like PROTO_GET_CHUNK_LIST, but for the hashes of fixed blocks of PROTO_BLOCK_SIZE
         * bytes */
        PROTO_GET_BLOCK_HASHES,
        /* from the primary: the next part of the reply to PROTO_GET_BLOCK_HASHES; PROTO_FILE_END ends the
         * list */
        PROTO_BLOCK_HASHES,
        PROTO_GET_RANGE, /* from the replica: like PROTO_GET_FILE, but starting at an offset */
        /* from the primary: the whole content of the small file in the preceding PROTO_ENTRY */
        PROTO_INLINE_CONTENT,
        PROTO_ROOT_ATTRIBUTES, /* from the primary: mode, owner and attributes of the root directory */
        /* from the replica: request for the chunk list of a large file, for a delta transfer (chunk.h) */
        PROTO_GET_CHUNK_LIST,
        /* from the primary: hashes and sizes of some chunks, in order; PROTO_FILE_END ends the list */
        PROTO_CHUNK_LIST,
        /* from the primary: a rename (struct rename_record), which the replica needs if it becomes the
         * primary */
        PROTO_RENAME,
        /* from the primary: a user or group ID and its name */
        PROTO_OWNER_NAME,
        /* from the primary: a large file that is still being written and can be fetched in advance
         * (primary/upload.h) */
        PROTO_UPLOAD,
        /* from the replica: a text that says how much it has copied */
        PROTO_PROGRESS,
        /* from the replica: like PROTO_GET_FILE, but only for the pages that differ between two contents. The
         * reply fails if the primary does not know these pages. Only with PROTO_PRIMARY_PATCHES. */
        PROTO_GET_PAGES = 24,
};

#define PROTO_BLOCK_SIZE  (1 << 16) /* block size for PROTO_GET_BLOCK_HASHES, in bytes */
#define PROTO_HASHES_MAX  2048      /* maximum number of hashes in one message */
#define PROTO_REASON_SIZE 256
/* maximum size of a file whose content is sent together with its metadata */
#define PROTO_INLINE_FILE_MAX 32768

/* Bits of proto_hello.features. */
#define PROTO_FEATURE_OWNER_NAMES 1U
/* the replica translates user and group IDs, so PROTO_OWNER_NAME must precede the entries that use an ID */
#define PROTO_FEATURE_ID_MAPPING      2U
#define PROTO_FEATURE_SECURITY_XATTRS 4U /* entries may have security attributes */
#define PROTO_FEATURE_LARGE_MESSAGES  8U /* PROTO_FILE_DATA may be a large message (channel.h) */
#define PROTO_FEATURE_PREFETCH        16U
/* the replica itself refuses a primary that never had its changes (mirror rule M32) */
#define PROTO_FEATURE_FORK_CHECK 32U
/* The primary refuses a replica that lacks one of these. */
#define PROTO_FEATURES_REQUIRED                                                                              \
        (PROTO_FEATURE_OWNER_NAMES | PROTO_FEATURE_PREFETCH | PROTO_FEATURE_FORK_CHECK)

/* Bits of proto_welcome.features. */
#define PROTO_PRIMARY_SLICES 1U /* the primary knows `slice_ms`, `transferring` and PROTO_PROGRESS */
/* the primary knows PROTO_GET_PAGES, and sets an entry's flag `replaced` whatever the size of the new file */
#define PROTO_PRIMARY_PATCHES 4U
/* A replica refuses a primary that lacks one of these. */
#define PROTO_PRIMARY_REQUIRED (PROTO_PRIMARY_SLICES | PROTO_PRIMARY_PATCHES)

struct proto_hello {
        char node[64];
        char epoch[24];
        uint64_t newest_timeline;
        uint32_t features;
};
struct proto_welcome {
        uint64_t timeline, base_version;
        uint8_t seed[HASH_SEED_SIZE];
        struct timelines history;
        bool supports_chunks; /* the primary supports PROTO_GET_CHUNK_LIST */
        /* if haven-mirror on the primary has only restarted, the timeline that it had before; otherwise 0 */
        uint64_t continued_timeline;
        /* the primary's `exclude` patterns */
        char exclude[MIRROR_EXCLUDE_BYTES_MAX];
        uint32_t features;
};
struct proto_changes_request {
        /* send the changes after this version */
        uint64_t after_version;
        bool full_listing;     /* send the entries of all files instead of only the changes */
        uint32_t long_poll_ms; /* ms for which the primary may delay its reply to wait for changes */
        uint64_t unfinished;   /* number of entries that the replica has not applied yet */
        uint64_t position;     /* the version in the current timeline up to which the replica has caught up */
        uint32_t inline_budget;          /* maximum total bytes of inline content in the reply */
        char error[PROTO_REASON_SIZE];   /* why a change could not be applied, or ""; optional */
        char warning[PROTO_REASON_SIZE]; /* a problem of the replica's files, or ""; optional */
        uint32_t transferring;           /* how many of the `unfinished` entries await slices; optional */
        /* With `full_listing`, the replica's position in an earlier timeline, or {0}; optional. The primary may
         * then send only the later changes, and a digest in place of the other entries (mirror rule M39). */
        struct version_stamp resume_from;
};
struct proto_changes_end {
        /* All changes up to `version` have been sent. For each file that vanished up to the version
         * `resolved_version`, the primary knows whether it was moved or deleted (mirror rule M6). */
        uint64_t version, resolved_version;
        /* the reply listed all files, not only the changed ones */
        bool full_listing;
        /* The following fields are optional. */
        /* age of the oldest change that the primary has not announced yet; it counts toward the replication
         * lag (mirror rule M20) */
        uint32_t unpublished_ms;
        /* why the primary has not announced its oldest change yet; may be "" */
        char unpublished_reason[PROTO_REASON_SIZE];
        /* describes a mount point or database whose files the primary does not send (mirror rule M21); may be "" */
        char skipped_mount[PROTO_REASON_SIZE];
        bool abridged;   /* the full listing has only the changes after `resume_from` */
        uint64_t digest; /* from manifest_compute_digest(); sent only if `abridged` is set */
        bool incomplete; /* until a full scan ends, changes are published in any order (mirror rule M15) */
        bool skips_database; /* mirror rule M45 */
};
struct proto_file_request {
        char dir[ITEM_PATH_SIZE], name[ITEM_NAME_SIZE];
        uint64_t size;     /* end of the requested range */
        uint64_t offset;   /* start of the requested range, for PROTO_GET_RANGE */
        uint32_t slice_ms; /* unless 0, the primary ends its reply after this time; optional */
        uint8_t old_hash[MIRROR_HASH_SIZE], new_hash[MIRROR_HASH_SIZE]; /* for PROTO_GET_PAGES */
};
struct proto_upload {
        struct proto_file_request file; /* the file, with the size that may be fetched in advance */
        uint64_t inode;
        int64_t written_ns; /* the time of the file's last change if that was a write, or else 0; optional */
};

void proto_send_hello(struct channel *w, const struct proto_hello *h);
/* `seed` is the hash seed that the primary will use once it is ready, or NULL. */
void proto_send_refused(struct channel *w, const char *why, const uint8_t *seed);
void proto_send_welcome(struct channel *w, const struct proto_welcome *s);
void proto_send_content_record(struct channel *w, enum proto_tag tag, const struct content_record *c);
void proto_send_rename(struct channel *w, const struct rename_record *f);
void proto_send_owner_name(struct channel *w, const struct identity *i);
void proto_send_changes_request(struct channel *w, const struct proto_changes_request *a);
/* `replaced` tells the replica that it must not append to its old file (struct queued_change). */
void proto_send_entry(struct channel *w, const char *dir, const struct manifest_row *r, bool replaced);
void proto_send_changes_end(struct channel *w, const struct proto_changes_end *t);
/* `tag` is PROTO_GET_FILE, PROTO_GET_RANGE, PROTO_GET_BLOCK_HASHES or PROTO_GET_CHUNK_LIST. */
void proto_send_file_request(struct channel *w, enum proto_tag tag, const struct proto_file_request *g);
void proto_send_pages_request(struct channel *w, const struct queued_change *new, const uint8_t *old_hash);
void proto_send_upload(struct channel *w, const struct proto_upload *u);
#define PROTO_CHUNK_RECORD_SIZE (MIRROR_HASH_SIZE + 4)
void proto_send_file_data(struct channel *w, uint64_t offset, const void *bytes, size_t n);
/* Sends a message without fields: PROTO_READY, PROTO_INLINE_CONTENT, PROTO_BLOCK_HASHES or PROTO_CHUNK_LIST. */
void proto_send_bytes(struct channel *w, enum proto_tag tag, const void *bytes, size_t n);
void proto_send_root_attributes(struct channel *w, const struct item *is);
void proto_send_file_end(struct channel *w, bool whole);
/* `grown_ns` is the time of the last write if the file has outgrown the requested size, or else 0. */
void proto_send_slice_end(struct channel *w, uint64_t end, int64_t grown_ns);
/* Returns false if the primary could not send the data. Both values are 0 unless the reply is a slice. */
bool proto_decode_file_end(struct reader *r, uint64_t *ret_end, int64_t *ret_grown_ns);
void proto_send_progress(struct channel *w, const char *text);

/* Each of the following functions makes the reader fail if the message is invalid. */
void proto_decode_hello(struct reader *r, struct proto_hello *ret);
void proto_decode_welcome(struct reader *r, struct proto_welcome *ret);
void proto_decode_content_record(struct reader *r, struct content_record *ret);
void proto_decode_rename(struct reader *r, struct rename_record *ret);
void proto_decode_owner_name(struct reader *r, struct identity *ret);
void proto_decode_changes_request(struct reader *r, struct proto_changes_request *ret);
/* On success, the caller must release the item. After a failure, `name` is still set if the path is valid,
 * because a later release may send an item that this one cannot decode. */
void proto_decode_entry(struct reader *r, struct queued_change *ret);
void proto_decode_changes_end(struct reader *r, struct proto_changes_end *ret);
/* On success, the caller must release the item. */
void proto_decode_root_attributes(struct reader *r, struct item *ret);
void proto_decode_file_request(struct reader *r, struct proto_file_request *ret);
void proto_decode_pages_request(struct reader *r, struct proto_file_request *ret);
void proto_decode_upload(struct reader *r, struct proto_upload *ret);
