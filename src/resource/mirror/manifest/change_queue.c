/* The manifest's SQL queries for the change queue, which holds the changes that a replica has received but
 * not yet applied. */
#include "resource/mirror/manifest/manifest_internal.h"

#define COLUMN_AFTER_ITEM (2 + ITEM_COLUMNS_COUNT)

void change_queue_clear(struct manifest *m)
{
        manifest_exec(m, manifest_prepare(m, SQL_QUEUE_CLEAR, ""));
}

static enum batch_phase phase_for_type(enum item_type kind)
{
        switch (kind) {
        case ITEM_FILE:
        case ITEM_SYMLINK: return BATCH_FILES;
        case ITEM_DELETED: return BATCH_DELETIONS;
        case ITEM_DIRECTORY:
        case ITEM_SKIPPED:
        case ITEM_TYPE_COUNT: break;
        }
        return BATCH_DIRECTORIES;
}

void change_queue_put(struct manifest *m, const struct queued_change *w)
{
        enum batch_phase part = phase_for_type(w->item.type);

        manifest_exec(m,
                      manifest_prepare(m, SQL_QUEUE_PUT, "tt" ITEM_BIND_TYPES "iiiiiii", w->dir, w->name,
                                       ITEM_BIND_VALUES(&w->item), (int64_t)w->stamp.timeline,
                                       (int64_t)w->stamp.version, (int64_t)w->content_version,
                                       (int64_t)w->name_version, (int64_t)part,
                                       part == BATCH_FILES ? w->sort_key : (int64_t)0, (int64_t)w->replaced));
}

void change_queue_reorder(struct manifest *m, const char *dir, const char *name, int64_t order)
{
        manifest_exec(m, manifest_prepare(m, SQL_QUEUE_REORDER, "itt", order, dir, name));
}

void change_queue_remove(struct manifest *m, const char *dir, const char *name)
{
        manifest_exec(m, manifest_prepare(m, SQL_QUEUE_REMOVE, "tt", dir, name));
}

void change_queue_add_implied_deletions(struct manifest *m, struct version_stamp s)
{
        manifest_exec(m, manifest_prepare(m, SQL_QUEUE_DELETE_UNLISTED, "ii", (int64_t)s.timeline,
                                          (int64_t)s.version));
}

uint64_t change_queue_count(struct manifest *m)
{
        return manifest_query_number(m, manifest_prepare(m, SQL_QUEUE_COUNT, ""));
}

uint64_t change_queue_count_bytes(struct manifest *m)
{
        return manifest_query_number(m, manifest_prepare(m, SQL_QUEUE_BYTES, ""));
}

uint64_t change_queue_predict_digest(struct manifest *m, uint64_t digest)
{
        return digest ^ manifest_query_number(m, manifest_prepare(m, SQL_QUEUE_DIGEST, ""));
}

bool change_queue_has_explicit_deletion(struct manifest *m, const char *dir, const char *name)
{
        return manifest_query_number(m, manifest_prepare(m, SQL_QUEUE_HAS_TOMBSTONE, "tt", dir, name));
}

bool change_queue_has_deletion(struct manifest *m, const char *dir, const char *name)
{
        return manifest_query_number(m, manifest_prepare(m, SQL_QUEUE_HAS_DELETION, "tt", dir, name));
}

void change_queue_begin_batch(struct manifest *m)
{
        manifest_exec(m, manifest_prepare(m, SQL_QUEUE_RESET_STATES, ""));
}

void change_queue_set_state(struct manifest *m, const char *dir, const char *name,
                            enum queued_change_state state)
{
        manifest_exec(m, manifest_prepare(m, SQL_QUEUE_SET_STATE, "itt", (int64_t)state, dir, name));
}

/* Deletions are returned in reverse order, so that a directory's contents precede the directory. */
void change_queue_for_each(struct manifest *m, enum batch_phase part, enum queued_change_state state,
                           queued_change_fn *on_wanted, void *user)
{
        sqlite3_stmt *s =
                manifest_prepare(m, part == BATCH_DELETIONS ? SQL_QUEUE_LIST_REVERSE : SQL_QUEUE_LIST, "ii",
                                 (int64_t)part, (int64_t)state);
        bool more = true;
        struct queued_change w;

        while (more && manifest_step(m, s) && manifest_column_text(s, 0, w.dir, sizeof(w.dir)) &&
               manifest_column_text(s, 1, w.name, sizeof(w.name)) && manifest_column_item(m, s, 2, &w.item)) {
                w.stamp = (struct version_stamp){
                        .timeline = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM),
                        .version = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 1)};
                w.content_version = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 2);
                w.name_version = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 3);
                w.sort_key = sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 6);
                w.replaced = sqlite3_column_int(s, COLUMN_AFTER_ITEM + 7) != 0;
                more = on_wanted(user, &w);
                item_destroy(&w.item);
        }
        if (s)
                sqlite3_reset(s);
}
