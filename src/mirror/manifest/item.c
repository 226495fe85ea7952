/* Copies, compares, encodes and decodes items, and handles paths within a mirrored tree. */
#include "mirror/manifest/item.h"

#include "base/text.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

bool item_is_file(const struct item *i)
{
        return i->type == ITEM_FILE || (i->type == ITEM_SKIPPED && i->size == ITEM_VM_IMAGE_MARKER);
}

void item_destroy(struct item *i)
{
        free(i->extra);
        i->extra = nullptr;
        i->extra_size = 0;
}

int item_copy(const struct item *from, struct item *ret_item)
{
        uint8_t *extra = nullptr;

        if (from->extra_size > 0) {
                extra = malloc(from->extra_size);
                if (!extra)
                        return -ENOMEM;
                memcpy(extra, from->extra, from->extra_size);
        }
        *ret_item = *from;
        ret_item->extra = extra;
        return 0;
}

bool item_same_content(const struct item *a, const struct item *b)
{
        return a->type == b->type && a->size == b->size && memcmp(a->hash, b->hash, MIRROR_HASH_SIZE) == 0;
}

bool item_equal(const struct item *a, const struct item *b)
{
        return item_same_content(a, b) && a->mode == b->mode && a->uid == b->uid && a->gid == b->gid &&
               a->mtime == b->mtime && a->hard_link_id == b->hard_link_id && a->extra_size == b->extra_size &&
               (a->extra_size == 0 || memcmp(a->extra, b->extra, a->extra_size) == 0);
}

int64_t item_timespec_ns(const struct timespec *t)
{
        return t->tv_sec * NS_PER_SECOND + t->tv_nsec;
}

void item_encode(struct writer *w, const struct item *i)
{
        writer_put_u8(w, (uint8_t)i->type);
        writer_put_u32(w, i->mode);
        writer_put_u32(w, i->uid);
        writer_put_u32(w, i->gid);
        writer_put_u64(w, i->size);
        writer_put_u64(w, (uint64_t)i->mtime);
        writer_put_u64(w, i->hard_link_id);
        writer_put_bytes(w, i->hash, MIRROR_HASH_SIZE);
        writer_put_u16(w, (uint16_t)i->extra_size);
        writer_put_bytes(w, i->extra, i->extra_size);
}

void item_decode(struct reader *r, struct item *ret_item)
{
        struct item i = {.type = reader_get_u8(r)};

        i.mode = reader_get_u32(r);
        i.uid = reader_get_u32(r);
        i.gid = reader_get_u32(r);
        i.size = reader_get_u64(r);
        i.mtime = (int64_t)reader_get_u64(r);
        i.hard_link_id = reader_get_u64(r);
        const uint8_t *hash = reader_get_bytes(r, MIRROR_HASH_SIZE);
        i.extra_size = reader_get_u16(r);
        i.extra = (uint8_t *)reader_get_bytes(r, i.extra_size);

        r->failed |= i.type >= ITEM_TYPE_COUNT || i.mode > 07777 || i.size > INT64_MAX ||
                     i.extra_size > ITEM_EXTRA_MAX ||
                     (i.type == ITEM_SYMLINK && (i.extra_size == 0 || i.extra_size >= PATH_MAX));
        r->failed = r->failed || item_copy(&i, ret_item) < 0;
        if (r->failed)
                *ret_item = (struct item){0};
        else
                memcpy(ret_item->hash, hash, MIRROR_HASH_SIZE);
}

static bool is_valid_name(const char *text, size_t n)
{
        return n > 0 && n < ITEM_NAME_SIZE && !(n == 1 && text[0] == '.') &&
               !(n == 2 && text[0] == '.' && text[1] == '.');
}

bool item_path_is_valid(const char *dir, const char *name)
{
        if (strlen(dir) + strlen(name) + 2 > ITEM_PATH_SIZE || strchr(name, '/') ||
            !is_valid_name(name, strlen(name)))
                return false;
        for (const char *at = dir; *at;) {
                size_t n = strcspn(at, "/");
                if (!is_valid_name(at, n) || (at[n] == '/' && !at[n + 1]))
                        return false;
                at += at[n] ? n + 1 : n;
        }
        return true;
}

bool item_path_join(const char *dir, const char *name, char path[static ITEM_PATH_SIZE])
{
        if (strlen(dir) + strlen(name) + 2 > ITEM_PATH_SIZE)
                return false;
        text_format(path, ITEM_PATH_SIZE, "%s%s%s", dir, dir[0] ? "/" : "", name);
        return true;
}

const char *item_path_split(const char *path, char dir[static ITEM_PATH_SIZE])
{
        const char *slash = strrchr(path, '/');
        size_t n = slash ? (size_t)(slash - path) : 0;

        memcpy(dir, path, n);
        dir[n] = '\0';
        return slash ? slash + 1 : path;
}
