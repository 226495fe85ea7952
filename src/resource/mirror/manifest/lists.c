/* The manifest's queries for the content lists, renames, held-back files and named values. */
#include "resource/mirror/manifest/manifest_internal.h"

#include <string.h>

/* maximum number of renames to keep */
#define FORMER_MOST 100000
#define FORMER_TOLD 20000 /* number of renames that a replica receives at the start of a timeline */

/* --- Content lists --- */

void manifest_content_add(struct manifest *m, enum content_list list, const struct content *c)
{
        run(m, ask(m, CONTENT_ADD, "ihii", (int64_t)list, c->hash, (int64_t)c->version, (int64_t)c->born));
}

void manifest_content_drop(struct manifest *m, enum content_list list, uint64_t version)
{
        run(m, ask(m, CONTENT_DROP, "ii", (int64_t)list, (int64_t)version));
}

void manifest_content(struct manifest *m, enum content_list list, content_fn *on_content, void *user)
{
        sqlite3_stmt *s = ask(m, CONTENT_EACH, "i", (int64_t)list);
        bool more = true;

        while (more && next(m, s)) {
                struct content c = {.version = (uint64_t)sqlite3_column_int64(s, 1),
                                    .born = (uint64_t)sqlite3_column_int64(s, 2)};
                column_hash(s, 0, c.hash);
                more = on_content(user, &c);
        }
        if (s)
                sqlite3_reset(s);
}

bool manifest_content_get(struct manifest *m, enum content_list list, const uint8_t hash[static MIRROR_HASH],
                          struct content *ret_content)
{
        sqlite3_stmt *s = ask(m, CONTENT_GET, "ih", (int64_t)list, hash);
        bool there = next(m, s);

        if (there) {
                *ret_content = (struct content){.version = (uint64_t)sqlite3_column_int64(s, 0),
                                                .born = (uint64_t)sqlite3_column_int64(s, 1)};
                memcpy(ret_content->hash, hash, MIRROR_HASH);
        }
        if (s)
                sqlite3_reset(s);
        return there;
}

void manifest_lack_names(struct manifest *m, const uint8_t name[static MIRROR_HASH], uint64_t inode,
                         struct stamp s)
{
        run(m, ask(m, CONTENT_LACK_NAMES, "hiii", name, (int64_t)inode, (int64_t)s.version, (int64_t)s.line));
}

void manifest_names_age(struct manifest *m)
{
        manifest_content_drop(m, CONTENT_NAMES, 0);
        run(m, ask(m, CONTENT_AGE, "i", (int64_t)CONTENT_NAMES));
}

void manifest_content_found(struct manifest *m)
{
        run(m, ask(m, CONTENT_FOUND, "i", (int64_t)CONTENT_LACKED));
}

/* --- Former names --- */

void manifest_former_put(struct manifest *m, const struct former *f)
{
        run(m, ask(m, FORMER_PUT, "hhii", f->name, f->before, (int64_t)f->stamp.line,
                   (int64_t)f->stamp.version));
}

void manifest_former_follow(struct manifest *m, const struct former *f, uint64_t inode)
{
        /* Most files have no former name, and a query costs much less than an insertion of no rows. */
        sqlite3_stmt *s = ask(m, FORMER_ANY, "i", (int64_t)inode);
        bool any = next(m, s);

        if (s)
                sqlite3_reset(s);
        if (!any)
                return;
        run(m, ask(m, FORMER_FOLLOW, "hiii", f->name, (int64_t)f->stamp.line, (int64_t)f->stamp.version,
                   (int64_t)inode));
        /* Remove the inode's old names; otherwise the next file with this inode number would inherit them. */
        run(m, ask(m, FORMER_FOLLOWED, "i", (int64_t)inode));
}

void manifest_former(struct manifest *m, struct stamp after, former_fn *on_former, void *user)
{
        sqlite3_stmt *s = after.line
                                  ? ask(m, FORMER_CHANGES, "ii", (int64_t)after.line, (int64_t)after.version)
                                  : ask(m, FORMER_NEWEST, "i", (int64_t)FORMER_TOLD);
        bool more = true;

        while (more && next(m, s)) {
                struct former f = {.stamp = {.line = (uint64_t)sqlite3_column_int64(s, 2),
                                             .version = (uint64_t)sqlite3_column_int64(s, 3)}};
                column_hash(s, 0, f.name);
                column_hash(s, 1, f.before);
                more = on_former(user, &f);
        }
        if (s)
                sqlite3_reset(s);
}

void manifest_former_prune(struct manifest *m)
{
        run(m, ask(m, FORMER_PRUNE, "i", (int64_t)FORMER_MOST));
}

/* --- Held-back files --- */

void manifest_hold(struct manifest *m, const struct held *h)
{
        run(m, ask(m, HELD_PUT, "iith", (int64_t)h->number, (int64_t)h->until, h->path, h->hash));
}

void manifest_release(struct manifest *m, uint64_t number)
{
        run(m, ask(m, HELD_DROP, "i", (int64_t)number));
}

void manifest_hold_until(struct manifest *m, uint64_t version)
{
        run(m, ask(m, HELD_MOVE, "i", (int64_t)version));
}

static bool read_held(struct manifest *m, sqlite3_stmt *s, struct held *h)
{
        bool there = next(m, s) && column_text(s, 2, h->path, sizeof(h->path));

        if (there) {
                h->number = (uint64_t)sqlite3_column_int64(s, 0);
                h->until = (uint64_t)sqlite3_column_int64(s, 1);
                column_hash(s, 3, h->hash);
        }
        if (s)
                sqlite3_reset(s);
        return there;
}

bool manifest_held(struct manifest *m, uint64_t until, struct held *ret_held)
{
        return read_held(m, ask(m, HELD_UNTIL, "i", (int64_t)until), ret_held);
}

bool manifest_held_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH], struct held *ret_held)
{
        return read_held(m, ask(m, HELD_HASH, "h", hash), ret_held);
}

/* --- Named values --- */

uint64_t manifest_number(struct manifest *m, const char *name)
{
        uint64_t value = 0;
        struct reader r;
        uint8_t bytes[8];

        if (manifest_bytes(m, name, bytes, sizeof(bytes)) == sizeof(bytes)) {
                reader_init(&r, bytes, sizeof(bytes));
                value = get_u64(&r);
        }
        return value;
}

void manifest_set_number(struct manifest *m, const char *name, uint64_t value)
{
        struct writer w;
        uint8_t bytes[8];

        writer_init(&w, bytes, sizeof(bytes));
        put_u64(&w, value);
        manifest_set_bytes(m, name, bytes, sizeof(bytes));
}

size_t manifest_bytes(struct manifest *m, const char *name, void *bytes, size_t size)
{
        sqlite3_stmt *s = ask(m, THING_GET, "t", name);
        size_t n = next(m, s) ? (size_t)sqlite3_column_bytes(s, 0) : 0;

        if (n > size)
                n = 0;
        if (n > 0)
                memcpy(bytes, sqlite3_column_blob(s, 0), n);
        if (s)
                sqlite3_reset(s);
        return n;
}

void manifest_set_bytes(struct manifest *m, const char *name, const void *bytes, size_t n)
{
        run(m, ask(m, THING_PUT, "tb", name, bytes, n));
}

void manifest_lines(struct manifest *m, const char *name, struct lines *ret_lines)
{
        uint8_t bytes[LINES_BYTES];
        size_t n = manifest_bytes(m, name, bytes, sizeof(bytes));
        struct reader r;

        *ret_lines = (struct lines){0};
        if (n == 0)
                return;
        reader_init(&r, bytes, n);
        lines_get(&r, ret_lines);
}

void manifest_set_lines(struct manifest *m, const char *name, const struct lines *l)
{
        uint8_t bytes[LINES_BYTES];
        struct writer w;

        writer_init(&w, bytes, sizeof(bytes));
        lines_put(&w, l);
        manifest_set_bytes(m, name, bytes, (size_t)(w.at - bytes));
}
