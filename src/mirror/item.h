/* item.h - what a name in a mirrored tree stands for, as its owner tells it. */
#pragma once

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#define MIRROR_HASH  16
#define ITEM_NAME    256
#define ITEM_PATH    4096
#define ITEM_EXTRA   32768 /* extended attributes, ACLs among them; or where a link leads */
#define ITEM_ENCODED (ITEM_PATH + ITEM_NAME + ITEM_EXTRA + 128)

enum item_kind {
        ITEM_GONE,
        ITEM_DIRECTORY,
        ITEM_FILE,
        ITEM_LINK,
        ITEM_LEFT, /* something is there that is not mirrored: a mount, a device, a database, the disk of a machine that runs. What a copy has
                      at that name and below is left alone */
        ITEM_KINDS
};
/* The size of an ITEM_LEFT that is a file, and is told once no machine runs from it; and of an ITEM_GONE that is such a one
 * elsewhere now: nobody but the copies has it as it was told. */
#define ITEM_LEFT_FILE 1

struct item {
        enum item_kind kind;
        uint32_t mode, uid, gid; /* mode without the kind */
        uint64_t size;           /* of a file */
        int64_t mtime;           /* ns since 1970 */
        uint64_t shared;         /* names with one number are one file (M5); 0: it has one name */
        uint8_t hash[MIRROR_HASH];
        size_t extra_size;
        uint8_t *extra; /* the item's own */
};

/* A file, told or not. */
bool item_is_file(const struct item *i);
void item_done(struct item *i);
/* 0 or -ENOMEM. */
int item_copy(const struct item *from, struct item *ret_item);
/* A copy that has `a` need not be changed to have `b`. */
bool item_equal(const struct item *a, const struct item *b);
/* The same but for what a person may change without touching the content. */
bool item_same_content(const struct item *a, const struct item *b);
int64_t item_time(const struct timespec *t);

void item_put(struct writer *w, const struct item *i);
/* Fails the reader for what no owner tells; then there is nothing to free. */
void item_get(struct reader *r, struct item *ret_item);

/* A directory as "" (the root) or "a/b", and a name in it: nothing that leads out of the tree or hides. */
bool item_place_is_good(const char *dir, const char *name);
/* "a/b" from "a" and "b". False: too long. */
bool item_path(const char *dir, const char *name, char path[static ITEM_PATH]);
/* Whether `path` is the directory `dir`, which is not the root, or is below it. */
bool item_is_within(const char *path, const char *dir);
/* Splits "a/b/c" into "a/b" and "c"; the root has no name. */
const char *item_split(const char *path, char dir[static ITEM_PATH]);
