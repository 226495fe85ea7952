/* A hash table of the primary's files whose changes are not yet recorded in the manifest. The table is used
 * to measure replication lag (mirror rule M20). */
#include "resource/mirror/scan/pending.h"

#include "base/text.h"
#include "resource/mirror/manifest/item.h"

#include <stdlib.h>
#include <string.h>

/* Returns the link that points to the file's entry, or the NULL link at the end of its bucket. */
static struct pending_file **find_entry(struct pending_files *p, const char *path)
{
        struct pending_file **at = &p->bucket[text_hash(path) % PENDING_BUCKETS];

        while (*at && strcmp((*at)->path, path) != 0)
                at = &(*at)->next;
        return at;
}

static void remove_entry(struct pending_files *p, struct pending_file **at)
{
        struct pending_file *f = *at;

        *at = f->next;
        free(f);
        p->count--;
}

bool pending_add(struct pending_files *p, const char *dir, const char *name, enum pending_type kind,
                 int64_t since_ms)
{
        char path[ITEM_PATH_SIZE];

        if (!item_path_join(dir, name, path))
                return true; /* The path is too long to be replicated. */
        struct pending_file **at = find_entry(p, path);
        if (!*at) {
                size_t size = strlen(path) + 1;
                *at = calloc(1, sizeof(**at) + size);
                if (!*at)
                        return false;
                memcpy((*at)->path, path, size);
                (*at)->since_ms = since_ms;
                p->count++;
        }
        (*at)->type = kind;
        (*at)->stale = false;
        return true;
}

void pending_remove(struct pending_files *p, const char *dir, const char *name)
{
        char path[ITEM_PATH_SIZE];

        if (p->count == 0 || !item_path_join(dir, name, path))
                return;
        struct pending_file **at = find_entry(p, path);
        if (*at)
                remove_entry(p, at);
}

int64_t pending_get_change_time(struct pending_files *p, const char *path, int64_t otherwise)
{
        const struct pending_file *f = *find_entry(p, path);

        return f ? f->since_ms : otherwise;
}

void pending_scan_begin(struct pending_files *p, unsigned kinds)
{
        for (size_t i = 0; p->count > 0 && i < PENDING_BUCKETS; i++)
                for (struct pending_file *f = p->bucket[i]; f; f = f->next)
                        f->stale = f->type & kinds;
}

void pending_scan_end(struct pending_files *p)
{
        for (size_t i = 0; p->count > 0 && i < PENDING_BUCKETS; i++)
                for (struct pending_file **at = &p->bucket[i]; *at;)
                        if ((*at)->stale)
                                remove_entry(p, at);
                        else
                                at = &(*at)->next;
}

const struct pending_file *pending_oldest(const struct pending_files *p)
{
        const struct pending_file *oldest = NULL;

        for (size_t i = 0; p->count > 0 && i < PENDING_BUCKETS; i++)
                for (const struct pending_file *f = p->bucket[i]; f; f = f->next)
                        if (!oldest || f->since_ms < oldest->since_ms)
                                oldest = f;
        return oldest;
}

void pending_clear(struct pending_files *p)
{
        pending_scan_begin(p, PENDING_RESCAN | PENDING_BUSY);
        pending_scan_end(p);
}
