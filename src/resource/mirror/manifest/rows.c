/* The manifest's queries for the entries of the tree. */
#include "resource/mirror/manifest/manifest_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define OWN (2 + ITEM_COLUMNS_COUNT) /* index of the first column after the item's columns */

void row_done(struct row *r)
{
        free(r->name);
        r->name = NULL;
        item_done(&r->is);
}

void rows_free(struct rows *r)
{
        for (size_t i = 0; i < r->count; i++)
                row_done(&r->row[i]);
        free(r->row);
        *r = (struct rows){0};
}

static bool read_row(struct manifest *m, sqlite3_stmt *s, struct row *ret_row)
{
        char name[ITEM_NAME];
        struct row r = {.inode = (uint64_t)sqlite3_column_int64(s, OWN),
                        .ctime = sqlite3_column_int64(s, OWN + 1),
                        .stamp = {.line = (uint64_t)sqlite3_column_int64(s, OWN + 2),
                                  .version = (uint64_t)sqlite3_column_int64(s, OWN + 3)},
                        .born = (uint64_t)sqlite3_column_int64(s, OWN + 4),
                        .first = (uint64_t)sqlite3_column_int64(s, OWN + 5),
                        .missing = sqlite3_column_int(s, OWN + 6) != 0};

        if (!column_text(s, 1, name, sizeof(name)) || !column_item(m, s, 2, &r.is))
                return false;
        r.name = strdup(name);
        if (!r.name) {
                item_done(&r.is);
                m->error = -ENOMEM;
                return false;
        }
        *ret_row = r;
        return true;
}

void manifest_children(struct manifest *m, const char *dir, struct rows *ret_rows)
{
        struct rows all = {0};
        size_t room = 0;
        struct row r;

        for (sqlite3_stmt *s = ask(m, ROW_CHILDREN, "t", dir); next(m, s) && read_row(m, s, &r);) {
                if (all.count == room) {
                        room = room ? 2 * room : 16;
                        struct row *more = realloc(all.row, room * sizeof(*more));
                        if (!more) {
                                row_done(&r);
                                m->error = -ENOMEM;
                                break;
                        }
                        all.row = more;
                }
                all.row[all.count++] = r;
        }
        *ret_rows = all;
}

bool manifest_get(struct manifest *m, const char *dir, const char *name, struct row *ret_row)
{
        sqlite3_stmt *s = ask(m, ROW_GET, "tt", dir, name);
        bool there = next(m, s) && read_row(m, s, ret_row);

        if (s)
                sqlite3_reset(s);
        return there;
}

bool manifest_next_file(struct manifest *m, char dir[static ITEM_PATH], const char *name, struct row *ret_row)
{
        sqlite3_stmt *s = ask(m, ROW_NEXT_FILE, "tt", dir, name);
        bool there = next(m, s) && column_text(s, 0, dir, ITEM_PATH) && read_row(m, s, ret_row);

        if (s)
                sqlite3_reset(s);
        return there;
}

void manifest_put(struct manifest *m, const char *dir, const struct row *r)
{
        run(m, ask(m, ROW_PUT, "tt" ITEM_TYPES "iiiiiii", dir, r->name, ITEM_VALUES(&r->is),
                   (int64_t)r->inode, r->ctime, (int64_t)r->stamp.line, (int64_t)r->stamp.version,
                   (int64_t)r->born, (int64_t)r->first, (int64_t)r->missing));
}

void manifest_forget(struct manifest *m, const char *dir, const char *name)
{
        run(m, ask(m, ROW_FORGET, "tt", dir, name));
}

void manifest_stamp(struct manifest *m, const char *dir, const struct row *r)
{
        run(m, ask(m, ROW_STAMP, "iiiitt", (int64_t)r->stamp.line, (int64_t)r->stamp.version,
                   (int64_t)r->born, (int64_t)r->first, dir, r->name));
}

void manifest_found(struct manifest *m, const char *dir, const char *name, uint64_t inode, int64_t ctime)
{
        run(m, ask(m, ROW_FOUND, "iitt", (int64_t)inode, ctime, dir, name));
}

static void each(struct manifest *m, sqlite3_stmt *s, row_fn *on_row, void *user)
{
        char dir[ITEM_PATH];
        bool more = true;
        struct row r;

        while (more && next(m, s) && column_text(s, 0, dir, sizeof(dir)) && read_row(m, s, &r)) {
                more = on_row(user, dir, &r);
                row_done(&r);
        }
        if (s)
                sqlite3_reset(s);
}

void manifest_with_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH], row_fn *on_row,
                        void *user)
{
        each(m, ask(m, ROW_HASH, "h", hash), on_row, user);
}

void manifest_with_inode(struct manifest *m, uint64_t inode, row_fn *on_row, void *user)
{
        each(m, ask(m, ROW_INODE, "i", (int64_t)inode), on_row, user);
}

void manifest_with_state(struct manifest *m, uint64_t inode, int64_t ctime, row_fn *on_row, void *user)
{
        each(m, ask(m, ROW_STATE, "ii", (int64_t)inode, ctime), on_row, user);
}

void manifest_with_links(struct manifest *m, const struct item *is, row_fn *on_row, void *user)
{
        each(m, ask(m, LINKS_EACH, ITEM_TYPES, ITEM_VALUES(is)), on_row, user);
}

bool manifest_other_name(struct manifest *m, uint64_t inode, const char *dir, const char *name,
                         char path[static ITEM_PATH])
{
        sqlite3_stmt *s = ask(m, ROW_OTHER_NAME, "itt", (int64_t)inode, dir, name);
        char other_dir[ITEM_PATH], other[ITEM_NAME];
        bool there = next(m, s) && column_text(s, 0, other_dir, sizeof(other_dir)) &&
                     column_text(s, 1, other, sizeof(other)) && item_path(other_dir, other, path);

        if (s)
                sqlite3_reset(s);
        return there;
}

bool manifest_is_run(struct manifest *m, uint64_t inode, const char *dir, const char *name)
{
        sqlite3_stmt *s = ask(m, ROW_IS_RUN, "itt", (int64_t)inode, dir, name);
        bool is = next(m, s);

        if (s)
                sqlite3_reset(s);
        return is;
}

void manifest_run(struct manifest *m, row_fn *on_row, void *user)
{
        each(m, ask(m, ROW_RUN, ""), on_row, user);
}

void manifest_changes(struct manifest *m, struct stamp after, row_fn *on_row, void *user)
{
        each(m, ask(m, ROW_CHANGES, "ii", (int64_t)after.line, (int64_t)after.version), on_row, user);
}

uint64_t manifest_count_files(struct manifest *m)
{
        sqlite3_stmt *s = ask(m, ROW_COUNT, "");
        uint64_t n = next(m, s) ? (uint64_t)sqlite3_column_int64(s, 0) : 0;

        if (s)
                sqlite3_reset(s);
        return n;
}

void manifest_all(struct manifest *m, row_fn *on_row, void *user)
{
        each(m, ask(m, ROW_ALL, ""), on_row, user);
}

void manifest_owners(struct manifest *m, bool (*on_item)(void *user, const struct item *is), void *user)
{
        sqlite3_stmt *s = ask(m, ROW_OWNERS, "");
        struct item is;

        for (bool more = true; more && next(m, s) && column_item(m, s, 0, &is); item_done(&is))
                more = on_item(user, &is);
        if (s)
                sqlite3_reset(s);
}

/* A row to be restamped. The rows are collected first and changed afterward, because the table must not be
 * modified during a query. */
struct place {
        struct place *next;
        char *dir;
        struct row row;
};

struct found {
        const struct lines *l;
        struct place *first;
        bool failed;
};

static bool find_uncontained(void *user, const char *dir, const struct row *r)
{
        struct found *f = user;

        if (lines_contain(f->l, r->stamp))
                return true;
        struct place *p = calloc(1, sizeof(*p));
        if (p) {
                p->next = f->first;
                f->first = p;
                p->dir = strdup(dir);
                p->row = *r;
                p->row.name = strdup(r->name);
                p->row.is.extra = NULL;
                p->row.is.extra_size = 0;
        }
        f->failed = !p || !p->dir || !p->row.name || item_copy(&r->is, &p->row.is) != 0;
        return !f->failed;
}

void manifest_restamp(struct manifest *m, const struct lines *l, struct stamp s)
{
        struct found f = {.l = l};

        manifest_all(m, find_uncontained, &f);
        if (f.failed)
                m->error = m->error ? m->error : -ENOMEM;
        while (f.first) {
                struct place *p = f.first;
                f.first = p->next;
                p->row.stamp = s;
                p->row.born = p->row.first = s.version;
                if (!f.failed)
                        manifest_put(m, p->dir, &p->row);
                row_done(&p->row);
                free(p->dir);
                free(p);
        }
}

void manifest_leave_on(struct manifest *m, uint64_t from, uint64_t to)
{
        run(m, ask(m, ROW_LEAVE_ON, "iii", (int64_t)to, (int64_t)from, (int64_t)STAMP_LEFT));
}

void manifest_doubt(struct manifest *m, struct stamp after)
{
        run(m, ask(m, ROW_DOUBT, "ii", (int64_t)after.line, (int64_t)after.version));
}

void manifest_forget_gone(struct manifest *m, uint64_t line)
{
        run(m, ask(m, ROW_FORGET_GONE, "i", (int64_t)line));
}

uint64_t manifest_prune(struct manifest *m, uint64_t line, unsigned keep)
{
        sqlite3_stmt *s = ask(m, ROW_PRUNE_TO, "ii", (int64_t)line, (int64_t)keep);
        uint64_t version = next(m, s) ? (uint64_t)sqlite3_column_int64(s, 0) : 0;

        if (s)
                sqlite3_reset(s);
        if (version > 0)
                run(m, ask(m, ROW_PRUNE, "ii", (int64_t)line, (int64_t)version));
        return version;
}
