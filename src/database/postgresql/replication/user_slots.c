/* Handles the PostgreSQL replication slots that haven did not create for its own nodes.
 *
 * A replica keeps a copy of each physical slot of the primary and advances it, so that the consumer can
 * continue after a failover. For logical slots, see failover_slots.c. Of the physical slots, haven drops
 * only its own copies. It recognizes them by a file in the slot's directory, which disappears with the
 * slot. */
#include "database/postgresql/postgresql_internal.h"

#include "base/directory.h"
#include "base/log.h"
#include "base/text.h"
#include "database/error_text.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* Marker file in a replication slot's directory: the slot is haven's copy of a slot of the primary. */
#define SLOT_COPY_MARKER_FILE "haven.copy"
/* Marker file in a replication slot's directory: the slot existed while this node was the primary. */
#define SLOT_ORIGINAL_MARKER_FILE "haven.primary"
#define COMPARE_INTERVAL_MS       9000

enum {
        COLUMN_NAME,
        COLUMN_PHYSICAL,
        COLUMN_ACTIVE,
        COLUMN_RESTART_LSN,
        COLUMN_WAL_STATUS,
        COLUMN_HAS_XMIN,
        COLUMN_SYNCED,
        COLUMN_FAILOVER
};

/* --- Logical slots that a failover or switchover has lost --- */

/* This file in the data directory has one slot name on each line. On a replica, it lists the logical slots that
 * the primary has or has lost. The primary removes the name of each slot that it has, so the remaining names
 * are those of lost slots. */
#define PG_EXPECTED_SLOTS_FILE "haven.expected-slots"
#define NAMES_IN_FILE                                                                                        \
        "select n from regexp_split_to_table(encode(pg_read_binary_file('" PG_EXPECTED_SLOTS_FILE            \
        "', 0, 1000000, true), 'escape'), '[^a-z0-9_]+') n where n <> ''"
#define VALID_SLOTS                                                                                          \
        "select slot_name::text from pg_replication_slots where slot_type = 'logical' and not temporary "    \
        "and wal_status <> 'lost' and slot_name !~ '^pg_[0-9]+_sync_'"
#define AS_LINES(names) "select string_agg(n || chr(10), '' order by n) from (" names ") names"

static void save_names(const struct data_context *d, const char *lines)
{
        const char *path = PG_DATA_PATH(d, PG_EXPECTED_SLOTS_FILE);
        int r;

        if (lines[0] != '\0')
                r = pg_conf_write_if_changed(path, lines);
        else
                r = unlink(path) == 0 ? directory_sync_parent(path) : errno == ENOENT ? 0 : -errno;
        if (r < 0)
                log_error("cannot update %s: %s", path, data_error_text(-r));
}

/* On a replica, records the slots that the server must have after a promotion. */
static void record_expected_slots(struct data_context *d, PGconn *primary)
{
        auto_pqclear PGresult *names = pg_select(primary, AS_LINES(NAMES_IN_FILE " union " VALID_SLOTS));

        if (names != nullptr)
                save_names(d, pg_get_string(names, 0, 0));
}

/* On the primary, updates the file and sets the warning. On a replica, clears the warning. */
static void report_lost_slots(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        if (pg->state.in_recovery || pg_is_file_absent(PG_DATA_PATH(d, PG_EXPECTED_SLOTS_FILE))) {
                pg_clear_warning(d, PG_WARN_SLOTS_LOST);
                return;
        }
        auto_pqclear PGresult *lost = pg_select(pg->conn, AS_LINES(NAMES_IN_FILE " except " VALID_SLOTS));
        if (lost == nullptr)
                return;
        const char *lines = pg_get_string(lost, 0, 0);
        save_names(d, lines);
        for (size_t n; (n = strcspn(lines, "\n")) > 0; lines += n + (lines[n] != '\0')) {
                text_format(text, sizeof(text), "%.*s", (int)n, lines);
                pg_name_list_add(&names, text);
        }
        pg_set_list_warning(d, PG_WARN_SLOTS_LOST,
                            "these logical replication slots were lost when the primary changed", &names);
}

/* --- Copies of physical slots, and warnings --- */

/* Lists the user's slots. Temporary slots, and those for the initial copy of a subscription's table, are
 * omitted because they end with their session. */
static PGresult *list_slots(PGconn *conn)
{
        static const char sql[] =
                "select slot_name, slot_type = 'physical', active, restart_lsn, wal_status, "
                "xmin is not null or catalog_xmin is not null, to_jsonb(s) ->> 'synced', "
                "to_jsonb(s) ->> 'failover' from pg_replication_slots s "
                "where not temporary and not (slot_type = 'physical' and slot_name like 'haven\\_%') "
                "and slot_name !~ '^pg_[0-9]+_sync_' order by 1";

        return pg_select(conn, sql);
}

static PGresult *list_primary_slots(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        /* The last comparison before a switchover must be completed, although haven-core is busy then. */
        pg_set_interrupt_fd(epoch_is_none(d->desired.switchover) ? d->ipc_fd : -1);
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, false, why, sizeof(why));
        PGresult *slots = list_slots(conn);
        if (slots != nullptr)
                record_expected_slots(d, conn);
        pg_set_interrupt_fd(-1);
        return slots;
}

static bool has_wal_status(const PGresult *slots, int row, const char *status)
{
        return strcmp(pg_get_string(slots, row, COLUMN_WAL_STATUS), status) == 0;
}

#define SLOT_MARKER_PATH(d, slot, mark) PATH_FORMAT("%s/pg_replslot/%s/%s", (d)->settings.data, slot, mark)

static bool has_slot_marker(const struct data_context *d, const char *slot, const char *mark)
{
        return access(SLOT_MARKER_PATH(d, slot, mark), F_OK) == 0;
}

/* Creates the marker file `mark` (SLOT_COPY_MARKER_FILE or SLOT_ORIGINAL_MARKER_FILE) in the slot's
 * directory, and removes the other one. NULL removes both. */
static void set_slot_marker(const struct data_context *d, const char *slot, const char *mark)
{
        static const char *const marks[] = {SLOT_COPY_MARKER_FILE, SLOT_ORIGINAL_MARKER_FILE};

        for (size_t i = 0; i < ARRAY_SIZE(marks); i++) {
                const char *path = SLOT_MARKER_PATH(d, slot, marks[i]);

                if ((mark == nullptr || strcmp(mark, marks[i]) != 0) && has_slot_marker(d, slot, marks[i]) &&
                    unlink(path) == 0)
                        data_file_sync_parent_or_log(path); /* The markers are set again periodically. */
        }
        if (mark != nullptr && !has_slot_marker(d, slot, mark))
                (void)pg_touch_file(SLOT_MARKER_PATH(d, slot, mark));
}

static bool can_copy_slot(const PGresult *there, int row)
{
        return row != -1 && pg_get_bool(there, row, COLUMN_PHYSICAL) && !has_wal_status(there, row, "lost");
}

/* Returns true if the local copy of a slot must be dropped and created again, because advancing it is not
 * enough. For example, the copy's xmin cannot be advanced, and through hot_standby_feedback it would hold
 * back VACUUM on the primary. */
static bool must_recreate_slot(const PGresult *here, int i, const PGresult *there, int k)
{
        return has_wal_status(here, i, "lost") ||
               PQgetisnull(here, i, COLUMN_RESTART_LSN) != PQgetisnull(there, k, COLUMN_RESTART_LSN) ||
               (pg_get_bool(here, i, COLUMN_HAS_XMIN) && pg_get_bool(there, k, COLUMN_ACTIVE));
}

static void create_slot_copy(struct data_context *d, const PGresult *there, int k)
{
        const char *name = pg_get_string(there, k, COLUMN_NAME);

        if (pg_slot_create(pg_get_engine(d)->conn, name, !PQgetisnull(there, k, COLUMN_RESTART_LSN)))
                set_slot_marker(d, name, SLOT_COPY_MARKER_FILE);
}

static void update_slot_copy(struct data_context *d, const PGresult *here, int i, const PGresult *there)
{
        static const char advance[] =
                "select pg_replication_slot_advance(slot_name, $2::pg_lsn) "
                "from pg_replication_slots where slot_name = $1 and restart_lsn < $2::pg_lsn";
        PGconn *conn = pg_get_engine(d)->conn;
        const char *name = pg_get_string(here, i, COLUMN_NAME);
        bool is_copy = has_slot_marker(d, name, SLOT_COPY_MARKER_FILE);
        int k = pg_find_row(there, name);

        if (!pg_get_bool(here, i, COLUMN_PHYSICAL) ||
            (!is_copy && !has_slot_marker(d, name, SLOT_ORIGINAL_MARKER_FILE)))
                return;
        if (!can_copy_slot(there, k)) {
                if (is_copy && !d->desired.alone)
                        pg_slot_drop(conn, name);
        } else if (!d->desired.alone && must_recreate_slot(here, i, there, k)) {
                pg_slot_drop(conn, name);
                create_slot_copy(d, there, k);
        } else {
                const char *values[] = {name, pg_get_string(there, k, COLUMN_RESTART_LSN)};

                set_slot_marker(d, name, SLOT_COPY_MARKER_FILE);
                if (!PQgetisnull(there, k, COLUMN_RESTART_LSN))
                        PQclear(pg_query(conn, DATA_TIMEOUT_MS, advance, 2, values, nullptr));
        }
}

/* In maintenance mode, no slot is created or dropped. The local copies of the primary's slots are still
 * advanced, because they would otherwise retain all WAL. */
static void update_slot_copies(struct data_context *d, const PGresult *here, const PGresult *there)
{
        for (int i = 0; i < PQntuples(here); i++)
                if (!pg_get_bool(here, i, COLUMN_ACTIVE))
                        update_slot_copy(d, here, i, there);
        for (int k = 0; k < PQntuples(there) && !d->desired.alone; k++)
                if (can_copy_slot(there, k) && pg_find_row(here, pg_get_string(there, k, COLUMN_NAME)) == -1)
                        create_slot_copy(d, there, k);
}

/* Returns why a slot is stale, or NULL if it is not. A replica's copies of the primary's slots are skipped,
 * because the primary reports the originals. */
static const char *find_stale_reason(const struct data_context *d, const PGresult *here, int i, bool compared)
{
        const char *name = pg_get_string(here, i, COLUMN_NAME);

        if (pg_get_engine(d)->state.in_recovery &&
            (has_slot_marker(d, name, SLOT_COPY_MARKER_FILE) || pg_get_bool(here, i, COLUMN_SYNCED)))
                return nullptr;
        if (has_wal_status(here, i, "lost"))
                return "invalidated";
        if (has_wal_status(here, i, "unreserved"))
                return "exceeds max_slot_wal_keep_size";
        if (pg_get_bool(here, i, COLUMN_ACTIVE))
                return nullptr;
        if (compared && has_slot_marker(d, name, SLOT_ORIGINAL_MARKER_FILE))
                return "left on this former primary";
        return has_wal_status(here, i, "extended") ? "inactive, retains more WAL than max_wal_size" : nullptr;
}

static void report_stale_slots(struct data_context *d, const PGresult *here, bool compared)
{
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        for (int i = 0; i < PQntuples(here); i++) {
                const char *why = find_stale_reason(d, here, i, compared);

                if (why == nullptr)
                        continue;
                text_format(text, sizeof(text), "%s (%s)", pg_get_string(here, i, COLUMN_NAME), why);
                pg_name_list_add(&names, text);
        }
        pg_set_list_warning(d, PG_WARN_SLOTS_STALE, "stale replication slots", &names);
}

static const char *describe_slot_type(const PGresult *slots, int row)
{
        return pg_get_bool(slots, row, COLUMN_PHYSICAL) ? "physical" : "logical, not synchronized yet";
}

static bool is_bound_to_server(const PGresult *slots, int row)
{
        return !pg_get_bool(slots, row, COLUMN_PHYSICAL) && !pg_get_bool(slots, row, COLUMN_FAILOVER);
}

/* On the primary, reports the slots of which no replica can have a copy. */
static void report_bound_slots(struct data_context *d, const PGresult *here)
{
        struct pg_name_list names = {0};

        for (int i = 0; i < PQntuples(here); i++)
                if (is_bound_to_server(here, i) && !has_wal_status(here, i, "lost"))
                        pg_name_list_add(&names, pg_get_string(here, i, COLUMN_NAME));
        pg_set_list_warning(
                d, PG_WARN_SLOTS_BOUND,
                "a failover or switchover loses the logical replication slots without the failover option",
                &names);
}

static void report_missing_slots(struct data_context *d, const PGresult *here, const PGresult *there)
{
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        for (int k = 0; k < PQntuples(there); k++) {
                const char *name = pg_get_string(there, k, COLUMN_NAME);
                bool is_physical = pg_get_bool(there, k, COLUMN_PHYSICAL);
                int i = pg_find_row(here, name);

                if (has_wal_status(there, k, "lost") || is_bound_to_server(there, k) ||
                    (i != -1 && pg_get_bool(here, i, is_physical ? COLUMN_PHYSICAL : COLUMN_SYNCED) &&
                     (is_physical || !has_wal_status(here, i, "lost"))))
                        continue;
                text_format(text, sizeof(text), "%s (%s)", name, describe_slot_type(there, k));
                pg_name_list_add(&names, text);
        }
        pg_set_list_warning(d, PG_WARN_SLOTS_MISSING,
                            "a failover to this node would lose these replication slots of the primary",
                            &names);
}

static void sync_slots_with_primary(struct data_context *d, const PGresult *before)
{
        auto_pqclear PGresult *there = list_primary_slots(d);

        if (there == nullptr)
                return;
        update_slot_copies(d, before, there);
        auto_pqclear PGresult *here = list_slots(pg_get_engine(d)->conn);
        if (here != nullptr) {
                report_stale_slots(d, here, true);
                report_missing_slots(d, here, there);
        }
}

void pg_user_slots_maintain(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *here = list_slots(pg->conn);

        if (here == nullptr)
                return;
        for (int i = 0; i < PQntuples(here); i++)
                if (!pg->state.in_recovery)
                        set_slot_marker(d, pg_get_string(here, i, COLUMN_NAME), SLOT_ORIGINAL_MARKER_FILE);
                /* A consumer reads from this slot on the replica, so haven must not treat the slot as its own
                 * copy. */
                else if (pg_get_bool(here, i, COLUMN_ACTIVE))
                        set_slot_marker(d, pg_get_string(here, i, COLUMN_NAME), nullptr);
        report_lost_slots(d);
        if (!pg->state.in_recovery)
                report_bound_slots(d, here);
        if (!pg->state.streaming || !data_should_replicate_from_peer(d)) {
                report_stale_slots(d, here, false);
                pg_clear_warning(d, PG_WARN_SLOTS_MISSING);
                pg->slots_due = 0;
        } else if (data_now_ms() >= pg->slots_due) {
                pg->slots_due = data_now_ms() + COMPARE_INTERVAL_MS;
                sync_slots_with_primary(d, here);
        }
}
