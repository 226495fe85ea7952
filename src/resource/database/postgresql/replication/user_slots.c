/* Handles the PostgreSQL replication slots that haven did not create for its own nodes.
 *
 * A replica keeps a copy of each physical slot of the primary and advances it, so that the consumer can
 * continue after a failover. Logical slots cannot be copied with SQL, so they are only reported. haven drops
 * only its own copies. It recognizes them by a file in the slot's directory, which disappears with the
 * slot. */
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <string.h>
#include <unistd.h>

#define COPY       "haven.copy"    /* The slot is a copy of the primary's slot. */
#define ORIGINAL   "haven.primary" /* The slot existed while this node was the primary. */
#define COMPARE_MS 9000

enum { NAME, PHYSICAL, ACTIVE, POSITION, WAL_STATUS, HOLDS_ROWS, SYNCED };

/* Lists the user's slots. Temporary slots, and those for the initial copy of a subscription's table, are
 * omitted because they end with their session. */
static PGresult *list_slots(PGconn *conn)
{
        static const char sql[] =
                "select slot_name, slot_type = 'physical', active, restart_lsn, wal_status, "
                "xmin is not null or catalog_xmin is not null, to_jsonb(s) ->> 'synced' from pg_replication_slots s "
                "where not temporary and not (slot_type = 'physical' and slot_name like 'haven\\_%') "
                "and slot_name !~ '^pg_[0-9]+_sync_' order by 1";

        return pg_ask(conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
}

static PGresult *list_primary_slots(struct data *d)
{
        char why[DATA_TEXT];

        pg_interrupt_by(d->talk);
        PGconn *conn = pg_owner_connect(d, false, why, sizeof(why));
        PGresult *slots = list_slots(conn);
        pg_interrupt_by(-1);
        PQfinish(conn);
        return slots;
}

static bool is(const PGresult *slots, int row, int column)
{
        return pg_value(slots, row, column)[0] == 't';
}

static bool has_status(const PGresult *slots, int row, const char *status)
{
        return strcmp(pg_value(slots, row, WAL_STATUS), status) == 0;
}

/* Returns the row of the slot called `name`, or -1 if there is none. */
static int find(const PGresult *slots, const char *name)
{
        for (int i = 0; i < PQntuples(slots); i++)
                if (strcmp(pg_value(slots, i, NAME), name) == 0)
                        return i;
        return -1;
}

static char *mark_path(const struct data *d, const char *slot, const char *mark, char to[static PG_PATH])
{
        text_format(to, PG_PATH, "%s/pg_replslot/%s/%s", d->settings.data, slot, mark);
        return to;
}

static bool has_mark(const struct data *d, const char *slot, const char *mark)
{
        char path[PG_PATH];

        return access(mark_path(d, slot, mark, path), F_OK) == 0;
}

/* Replaces the slot's mark; NULL removes it. */
static void set_mark(const struct data *d, const char *slot, const char *mark)
{
        static const char *const marks[] = {COPY, ORIGINAL};
        char path[PG_PATH];

        for (size_t i = 0; i < COUNT(marks); i++)
                if ((mark == NULL || strcmp(mark, marks[i]) != 0) && has_mark(d, slot, marks[i]) &&
                    unlink(mark_path(d, slot, marks[i], path)) == 0)
                        (void)pg_sync_parent(path);
        if (mark != NULL && !has_mark(d, slot, mark))
                (void)pg_touch(mark_path(d, slot, mark, path));
}

static bool can_be_copied(const PGresult *there, int row)
{
        return row != -1 && is(there, row, PHYSICAL) && !has_status(there, row, "lost");
}

/* Returns true if the local copy of a slot must be dropped and created again, because advancing it is not
 * enough. For example, the copy's xmin cannot be advanced, and through hot_standby_feedback it would hold
 * back VACUUM on the primary. */
static bool must_be_recreated(const PGresult *here, int i, const PGresult *there, int k)
{
        return has_status(here, i, "lost") ||
               PQgetisnull(here, i, POSITION) != PQgetisnull(there, k, POSITION) ||
               (is(here, i, HOLDS_ROWS) && is(there, k, ACTIVE));
}

static void create_copy(struct data *d, const PGresult *there, int k)
{
        const char *name = pg_value(there, k, NAME);

        if (pg_slot_create(pg_of(d)->conn, name, !PQgetisnull(there, k, POSITION)))
                set_mark(d, name, COPY);
}

static void update_copy(struct data *d, const PGresult *here, int i, const PGresult *there)
{
        static const char advance[] =
                "select pg_replication_slot_advance(slot_name, $2::pg_lsn) "
                "from pg_replication_slots where slot_name = $1 and restart_lsn < $2::pg_lsn";
        PGconn *conn = pg_of(d)->conn;
        const char *name = pg_value(here, i, NAME);
        bool is_copy = has_mark(d, name, COPY);
        int k = find(there, name);

        if (!is(here, i, PHYSICAL) || (!is_copy && !has_mark(d, name, ORIGINAL)))
                return;
        if (!can_be_copied(there, k)) {
                if (is_copy && !d->want.alone)
                        pg_slot_drop(conn, name);
        } else if (!d->want.alone && must_be_recreated(here, i, there, k)) {
                pg_slot_drop(conn, name);
                create_copy(d, there, k);
        } else {
                const char *values[] = {name, pg_value(there, k, POSITION)};

                set_mark(d, name, COPY);
                if (!PQgetisnull(there, k, POSITION))
                        PQclear(pg_ask(conn, DATA_PATIENCE_MS, advance, 2, values, NULL));
        }
}

/* In maintenance mode, no slot is created or dropped. The copies are still advanced, because they would
 * otherwise retain all WAL. */
static void update_copies(struct data *d, const PGresult *here, const PGresult *there)
{
        for (int i = 0; i < PQntuples(here); i++)
                if (!is(here, i, ACTIVE))
                        update_copy(d, here, i, there);
        for (int k = 0; k < PQntuples(there) && !d->want.alone; k++)
                if (can_be_copied(there, k) && find(here, pg_value(there, k, NAME)) == -1)
                        create_copy(d, there, k);
}

/* Returns why a slot is stale, or NULL if it is not. Copies are skipped, because the primary reports the
 * originals. */
static const char *why_stale(const struct data *d, const PGresult *here, int i, bool compared)
{
        const char *name = pg_value(here, i, NAME);

        if (pg_of(d)->seen.recovery && (has_mark(d, name, COPY) || is(here, i, SYNCED)))
                return NULL;
        if (has_status(here, i, "lost"))
                return "invalidated";
        if (has_status(here, i, "unreserved"))
                return "exceeds max_slot_wal_keep_size";
        if (is(here, i, ACTIVE))
                return NULL;
        if (compared && has_mark(d, name, ORIGINAL))
                return "left on this former primary";
        return has_status(here, i, "extended") ? "inactive, retains more WAL than max_wal_size" : NULL;
}

static void report_stale(struct data *d, const PGresult *here, bool compared)
{
        struct pg_names names = {0};
        char text[PG_WARNING_TEXT];

        for (int i = 0; i < PQntuples(here); i++) {
                const char *why = why_stale(d, here, i, compared);

                if (why == NULL)
                        continue;
                text_format(text, sizeof(text), "%s (%s)", pg_value(here, i, NAME), why);
                pg_names_add(&names, text);
        }
        if (names.text[0] != '\0')
                pg_warn(d, PG_WARN_SLOTS_STALE, "stale replication slots: %s", pg_names_text(&names, text));
        else
                pg_warn_clear(d, PG_WARN_SLOTS_STALE);
}

static void report_missing(struct data *d, const PGresult *here, const PGresult *there)
{
        struct pg_names names = {0};
        char text[PG_WARNING_TEXT];

        for (int k = 0; k < PQntuples(there); k++) {
                const char *name = pg_value(there, k, NAME);
                bool is_physical = is(there, k, PHYSICAL);
                int i = find(here, name);

                if (has_status(there, k, "lost") || (i != -1 && is(here, i, is_physical ? PHYSICAL : SYNCED)))
                        continue;
                text_format(text, sizeof(text), "%s (%s)", name, is_physical ? "physical" : "logical");
                pg_names_add(&names, text);
        }
        if (names.text[0] != '\0')
                pg_warn(d, PG_WARN_SLOTS_MISSING,
                        "a failover to this node would lose these replication slots of the primary: %s",
                        pg_names_text(&names, text));
        else
                pg_warn_clear(d, PG_WARN_SLOTS_MISSING);
}

static void compare_with_primary(struct data *d, const PGresult *before)
{
        PGresult *there = list_primary_slots(d);

        if (there == NULL)
                return;
        update_copies(d, before, there);
        PGresult *here = list_slots(pg_of(d)->conn);
        if (here != NULL) {
                report_stale(d, here, true);
                report_missing(d, here, there);
        }
        PQclear(here);
        PQclear(there);
}

void pg_user_slots_keep(struct data *d)
{
        struct pg *pg = pg_of(d);
        PGresult *here = list_slots(pg->conn);

        if (here == NULL)
                return;
        for (int i = 0; i < PQntuples(here); i++)
                if (!pg->seen.recovery)
                        set_mark(d, pg_value(here, i, NAME), ORIGINAL);
                /* A consumer reads from this slot on the replica, so haven must not treat the slot as its own
                 * copy. */
                else if (is(here, i, ACTIVE))
                        set_mark(d, pg_value(here, i, NAME), NULL);
        if (!pg->seen.streams || !pg_has_owner(d)) {
                report_stale(d, here, false);
                pg_warn_clear(d, PG_WARN_SLOTS_MISSING);
                pg->slots_due = 0;
        } else if (data_now_ms() >= pg->slots_due) {
                pg->slots_due = data_now_ms() + COMPARE_MS;
                compare_with_primary(d, here);
        }
        PQclear(here);
}
