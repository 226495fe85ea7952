/* Lets a MySQL replica keep its data after a maintenance statement, such as FLUSH PRIVILEGES.
 *
 * A GTID cannot be removed from a server. If the replica were promoted after its log had expired, no other node could
 * fetch that transaction, and each would need a full copy. The primary therefore adopts the GTID: it commits an empty
 * transaction under it. The replica asks for that by holding a user lock whose name has the GTID. */
#include "database/mysql/mysqld.h"
#include "database/mysql_family/replication/maintenance.h"

#include "base/text.h"

#define ADOPTION_LOCK_PREFIX "haven:empty:"
#define GTID_SIZE (64 - sizeof(ADOPTION_LOCK_PREFIX) + 2) /* A lock's name has at most 64 characters. */

static void find_missing(const struct mysqld_engine *y, const struct mysqld_gtids *local,
                         struct mysqld_gtids *missing)
{
        mysqld_gtids_copy(missing, local);
        mysqld_gtids_subtract(missing, &y->primary.executed);
        if (y->maintenance_pid == y->base.state.pid)
                mysqld_gtids_subtract(missing, &y->maintenance);
}

bool mysqld_primary_has(const struct mysqld_engine *y, const struct mysqld_gtids *local)
{
        struct mysqld_gtids missing = {0};

        find_missing(y, local, &missing);
        bool has_all = missing.count == 0;
        mysqld_gtids_clear(&missing);
        return has_all;
}

static bool includes_wanted(void *context, const char *gtids)
{
        const struct mysqld_engine *y = context;
        struct mysqld_gtids s = {0};
        bool wanted =
                !mysqld_gtids_add_text(&s, gtids) ||
                mysqld_gtids_count_missing(&s, &y->unexplained, "") < mysqld_gtids_size(&y->unexplained);

        mysqld_gtids_clear(&s);
        return wanted;
}

static bool accept_gtid(void *context, const char *gtid)
{
        struct mysqld_engine *y = context;

        (void)mysqld_gtids_add_text(&y->maintenance, gtid);
        mysqld_gtids_subtract(&y->unexplained, &y->maintenance);
        return y->unexplained.count == 0;
}

enum data_step_result mysqld_examine_unexplained(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);

        if (y->unexplained.count == 0 || y->maintenance_pid != y->base.state.pid)
                return DATA_STEP_DONE;
        if (y->base.clone_reason[0] != '\0')
                return DATA_STEP_FAILED;
        return maria_search_maintenance(d, &(struct maria_log_filter){includes_wanted, accept_gtid, y});
}

bool mysqld_has_diverged(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;

        if (y->primary.compared_pid == 0 || y->primary.compared_pid != m->state.pid)
                return false;
        if (y->maintenance_pid != m->state.pid) {
                mysqld_gtids_clear(&y->maintenance);
                m->search = (struct maria_log_search){0};
                y->maintenance_pid = m->state.pid;
        }
        find_missing(y, &y->primary.compared, &y->unexplained);
        enum data_step_result step = mysqld_examine_unexplained(d);
        if (step == DATA_STEP_DONE)
                m->search = (struct maria_log_search){.checkpoint = m->compared_log_end};
        return step == DATA_STEP_FAILED;
}

/* Formats the first GTID of `r`. Returns false if it is too long for the name of a lock, which takes a tag. */
static bool format_first_gtid(const struct mysqld_gtid_range *r, char gtid[static GTID_SIZE])
{
        return snprintf(gtid, GTID_SIZE, "%s:%llu", r->source, (unsigned long long)r->first) < (int)GTID_SIZE;
}

const char *mysqld_build_adoption_request(const struct mysqld_engine *y, char text[static 160])
{
        struct mysqld_gtids waiting = {0};
        char gtid[GTID_SIZE];
        size_t n = text_format(text, 160, "release_all_locks()");

        mysqld_gtids_copy(&waiting, &y->maintenance);
        mysqld_gtids_subtract(&waiting, &y->primary.executed);
        if (waiting.count > 0 && y->maintenance_pid == y->base.state.pid &&
            format_first_gtid(waiting.range, gtid))
                text_format(text + n, 160 - n, ", get_lock('" ADOPTION_LOCK_PREFIX "%s', 0)", gtid);
        mysqld_gtids_clear(&waiting);
        return text;
}

void mysqld_commit_empty_transaction(struct data_context *d, const char *gtid)
{
        MYSQL *sql = maria_open_connection(d);
        char statement[GTID_SIZE + 32];

        text_format(statement, sizeof(statement), "set gtid_next = '%s'", gtid);
        if (sql != nullptr && mysql_query(sql, "set sql_log_bin = 1, sql_log_off = 1") == 0 &&
            mysql_query(sql, statement) == 0 && mysql_query(sql, "begin") == 0)
                (void)mysql_send_query(sql, "commit", strlen("commit"));
        maria_close(&sql);
}

/* A GTID that is in gtid_owned is being adopted already. */
void mysqld_adopt_gtid(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct mysqld_gtids surplus = {0};
        char gtid[GTID_SIZE];
        bool requested = false;

        for (uint8_t node = 0; !requested && y->base.lock_conn == nullptr && node < DATA_NODES_MAX; node++) {
                mysqld_gtids_copy(&surplus, &y->replica[node]);
                mysqld_gtids_subtract(&surplus, &y->executed);
                for (size_t i = 0; !requested && i < surplus.count; i++)
                        requested = format_first_gtid(&surplus.range[i], gtid) &&
                                    maria_query_has_row(
                                            &y->base,
                                            "select 1 from dual where is_used_lock('" ADOPTION_LOCK_PREFIX
                                            "%s') and locate('%s', @@global.gtid_owned) = 0",
                                            gtid, surplus.range[i].source);
        }
        mysqld_gtids_clear(&surplus);
        if (requested)
                mysqld_commit_empty_transaction(d, gtid);
}
