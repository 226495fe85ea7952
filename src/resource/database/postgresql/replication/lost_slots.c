/* Keeps the record of the logical slots that the primary should have (lost_slots.h). */
#include "resource/database/postgresql/replication/lost_slots.h"

#include "base/directory.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define NAMES_IN_FILE                                                                                        \
        "select n from regexp_split_to_table(encode(pg_read_binary_file('" PG_EXPECTED_SLOTS_FILE            \
        "', 0, 1000000, true), 'escape'), '[^a-z0-9_]+') n where n <> ''"
#define VALID_SLOTS                                                                                          \
        "select slot_name::text from pg_replication_slots where slot_type = 'logical' and not temporary "    \
        "and wal_status <> 'lost' and slot_name !~ '^pg_[0-9]+_sync_'"
#define AS_LINES(names) "select string_agg(n || chr(10), '' order by n) from (" names ") names"

static void save_names(const struct data_context *d, const char *lines)
{
        char path[PG_PATH_SIZE];
        int r;

        pg_data_path(d, PG_EXPECTED_SLOTS_FILE, path);
        if (lines[0] != '\0')
                r = pg_conf_write_if_changed(path, lines);
        else
                r = unlink(path) == 0 ? directory_sync_parent(path) : errno == ENOENT ? 0 : -errno;
        if (r < 0)
                log_error("cannot update %s: %s", path, data_error_text(-r));
}

void pg_lost_slots_record_expected(struct data_context *d, PGconn *primary)
{
        auto_pqclear PGresult *names = pg_select(primary, AS_LINES(NAMES_IN_FILE " union " VALID_SLOTS));

        if (names != NULL)
                save_names(d, pg_get_string(names, 0, 0));
}

void pg_lost_slots_report(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        struct pg_name_list names = {0};
        char path[PG_PATH_SIZE], text[PG_WARNING_SIZE];

        if (pg->state.in_recovery || pg_is_file_absent(pg_data_path(d, PG_EXPECTED_SLOTS_FILE, path))) {
                pg_clear_warning(d, PG_WARN_SLOTS_LOST);
                return;
        }
        auto_pqclear PGresult *lost = pg_select(pg->conn, AS_LINES(NAMES_IN_FILE " except " VALID_SLOTS));
        if (lost == NULL)
                return;
        const char *lines = pg_get_string(lost, 0, 0);
        save_names(d, lines);
        for (size_t n; (n = strcspn(lines, "\n")) > 0; lines += n + (lines[n] != '\0')) {
                text_format(text, sizeof(text), "%.*s", (int)n, lines);
                pg_name_list_add(&names, text);
        }
        if (names.text[0] == '\0')
                pg_clear_warning(d, PG_WARN_SLOTS_LOST);
        else
                pg_set_warning(d, PG_WARN_SLOTS_LOST,
                               "these logical replication slots were lost when the primary changed: %s",
                               pg_name_list_format(&names, text));
}
