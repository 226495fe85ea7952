/* The manifest's queries for the wanted entries: the changes that a replica has received but not yet
 * applied. */
#include "resource/mirror/manifest/manifest_internal.h"

#define OWN (2 + ITEM_COLUMNS_COUNT)

void wanted_clear(struct manifest *m)
{
        run(m, ask(m, WANTED_CLEAR, ""));
}

static enum wanted_part part_of(enum item_kind kind)
{
        switch (kind) {
        case ITEM_FILE:
        case ITEM_LINK: return WANTED_FILES;
        case ITEM_GONE: return WANTED_GONE;
        case ITEM_DIRECTORY:
        case ITEM_LEFT:
        case ITEM_KINDS: break;
        }
        return WANTED_DIRECTORIES;
}

void wanted_put(struct manifest *m, const struct wanted *w)
{
        enum wanted_part part = part_of(w->is.kind);

        run(m, ask(m, WANTED_PUT, "tt" ITEM_TYPES "iiiiiii", w->dir, w->name, ITEM_VALUES(&w->is),
                   (int64_t)w->stamp.line, (int64_t)w->stamp.version, (int64_t)w->born, (int64_t)w->first,
                   (int64_t)part, part == WANTED_FILES ? w->order : (int64_t)0, (int64_t)w->replaced));
}

void wanted_reorder(struct manifest *m, const char *dir, const char *name, int64_t order)
{
        run(m, ask(m, WANTED_REORDER, "itt", order, dir, name));
}

void wanted_drop(struct manifest *m, const char *dir, const char *name)
{
        run(m, ask(m, WANTED_DROP, "tt", dir, name));
}

void wanted_complete(struct manifest *m, struct stamp s)
{
        run(m, ask(m, WANTED_COMPLETE, "ii", (int64_t)s.line, (int64_t)s.version));
}

uint64_t wanted_count(struct manifest *m)
{
        sqlite3_stmt *s = ask(m, WANTED_COUNT, "");
        uint64_t n = next(m, s) ? (uint64_t)sqlite3_column_int64(s, 0) : 0;

        if (s)
                sqlite3_reset(s);
        return n;
}

static bool has_row(struct manifest *m, sqlite3_stmt *s)
{
        bool has = next(m, s);

        if (s)
                sqlite3_reset(s);
        return has;
}

bool wanted_is_gone(struct manifest *m, const char *dir, const char *name)
{
        return has_row(m, ask(m, WANTED_IS_GONE, "tt", dir, name));
}

bool wanted_is_removed(struct manifest *m, const char *dir, const char *name)
{
        return has_row(m, ask(m, WANTED_IS_REMOVED, "tt", dir, name));
}

void wanted_begin(struct manifest *m)
{
        run(m, ask(m, WANTED_BEGIN, ""));
}

void wanted_set(struct manifest *m, const char *dir, const char *name, enum wanted_state state)
{
        run(m, ask(m, WANTED_SET, "itt", (int64_t)state, dir, name));
}

/* Deletions are returned in reverse order, so that a directory's contents precede the directory. */
void wanted_each(struct manifest *m, enum wanted_part part, enum wanted_state state, wanted_fn *on_wanted,
                 void *user)
{
        sqlite3_stmt *s = ask(m, part == WANTED_GONE ? WANTED_EACH_BACK : WANTED_EACH, "ii", (int64_t)part,
                              (int64_t)state);
        bool more = true;
        struct wanted w;

        while (more && next(m, s) && column_text(s, 0, w.dir, sizeof(w.dir)) &&
               column_text(s, 1, w.name, sizeof(w.name)) && column_item(m, s, 2, &w.is)) {
                w.stamp = (struct stamp){.line = (uint64_t)sqlite3_column_int64(s, OWN),
                                         .version = (uint64_t)sqlite3_column_int64(s, OWN + 1)};
                w.born = (uint64_t)sqlite3_column_int64(s, OWN + 2);
                w.first = (uint64_t)sqlite3_column_int64(s, OWN + 3);
                w.order = sqlite3_column_int64(s, OWN + 6);
                w.replaced = sqlite3_column_int(s, OWN + 7) != 0;
                more = on_wanted(user, &w);
                item_done(&w.is);
        }
        if (s)
                sqlite3_reset(s);
}
