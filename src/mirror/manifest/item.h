/* An item describes one entry of a mirrored tree (type, attributes and content hash) as the primary publishes
 * it. This header also has helpers for paths within the tree. */
#pragma once

#include "base/bytes.h"
#include "base/path.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#define MIRROR_HASH_SIZE 16
#define ITEM_NAME_SIZE   256
#define ITEM_PATH_SIZE   4096
/* maximum size of the extended attributes (including ACLs) or of a link target */
#define ITEM_EXTRA_MAX   32768
#define ITEM_ENCODED_MAX (ITEM_PATH_SIZE + ITEM_NAME_SIZE + ITEM_EXTRA_MAX + 128)

enum item_type {
        /* a deleted entry */
        ITEM_DELETED,
        ITEM_DIRECTORY,
        ITEM_FILE,
        ITEM_SYMLINK,
        /* An entry that is not replicated: a mount point, a device, a database directory, or the disk image
         * of a running virtual machine. A replica leaves its own files at and below that name unchanged. */
        ITEM_SKIPPED,
        ITEM_TYPE_COUNT
};
/* A special value for the `size` of an item that is not an ITEM_FILE. In an ITEM_SKIPPED, it marks the disk
 * image of a running virtual machine, which is replicated once the machine has stopped. In an ITEM_DELETED,
 * it means that the file still exists under another name, where a virtual machine is writing to it. Only the
 * replicas then still have the content that was last replicated. */
#define ITEM_VM_IMAGE_MARKER 1

struct item {
        enum item_type type;
        uint32_t mode, uid, gid; /* `mode` excludes the file type bits */
        uint64_t size;           /* size of a regular file */
        int64_t mtime;           /* ns since 1970 */
        /* names with the same value are hard links to one file (mirror rule M5); 0 for a single name */
        uint64_t hard_link_id;
        uint8_t hash[MIRROR_HASH_SIZE];
        size_t extra_size;
        uint8_t *extra; /* extended attributes or link target; owned by the item */
};

/* Returns true for a regular file, including the disk image of a running virtual machine, which is not
 * replicated for the time being. */
bool item_is_file(const struct item *i);
void item_destroy(struct item *i);
/* Makes a deep copy. Returns 0 or -ENOMEM. */
int item_copy(const struct item *from, struct item *ret_item);
/* Returns true if the items have the same content and attributes. */
bool item_equal(const struct item *a, const struct item *b);
/* Returns true if the items have the same type, size and hash, regardless of their attributes. */
bool item_same_content(const struct item *a, const struct item *b);
#define NS_PER_SECOND 1000000000LL
int64_t item_timespec_ns(const struct timespec *t);

void item_encode(struct writer *w, const struct item *i);
/* Decodes an item. An invalid item makes the reader fail; there is then nothing to free. */
void item_decode(struct reader *r, struct item *ret_item);

/* Validates a directory ("" for the root, or "a/b") and a name in it. Rejects overlong paths, empty
 * components, "." and "..", so that a path cannot lead out of the tree. */
bool item_path_is_valid(const char *dir, const char *name);
/* Joins "a" and "b" into "a/b". Returns false if the result is too long. */
bool item_path_join(const char *dir, const char *name, char path[static ITEM_PATH_SIZE]);
/* Splits "a/b/c" into the directory "a/b" and the returned name "c". The root has an empty name. */
const char *item_path_split(const char *path, char dir[static ITEM_PATH_SIZE]);
