/* The log is read through the server, which decrypts and decompresses it. A file can have millions of events, so the
 * search begins at the checkpoint if there is one, and is spread over several loop iterations. */
#include "database/mysql_family/replication/maintenance.h"

#include "base/parse.h"
#include "base/text.h"
#include "database/mysql_family/replication/binlog.h"

#include <errmsg.h>
#include <stdlib.h>

#define FIRST_EVENT_OFFSET 4
#define HEADER_EVENTS_MAX  4
#define PAGE_EVENTS        2000
#define STEP_MS            300

/* The columns of SHOW BINLOG EVENTS. */
enum { COLUMN_OFFSET = 1, COLUMN_TYPE = 2, COLUMN_END = 4, COLUMN_INFO = 5 };

enum outcome {
        SEARCH_CONTINUES,
        SEARCH_END_OF_FILE,
        SEARCH_INTERRUPTED, /* The server has not answered. */
        SEARCH_NOT_FOUND,
        SEARCH_FOUND_CHANGE,
        SEARCH_FOUND_ALL,
};

static enum outcome classify_error(const struct maria_engine *m)
{
        return m->sql_code >= CR_MIN_ERROR && m->sql_code <= CR_MAX_ERROR ? SEARCH_INTERRUPTED
                                                                          : SEARCH_NOT_FOUND;
}

static MYSQL_RES *list_events(struct maria_engine *m, const struct maria_log_position *from, unsigned count)
{
        char file[2 * sizeof(from->file) + 4];

        maria_quote(from->file, '\'', file, sizeof(file));
        return maria_query(m, "show binlog events in %s from %llu limit %u", file,
                           (unsigned long long)from->offset, count);
}

static void go_to_file(struct maria_log_position *p, const char *file)
{
        text_copy(p->file, sizeof(p->file), file);
        p->offset = FIRST_EVENT_OFFSET;
}

/* Extracts the GTIDs from an event's description, in place. MariaDB writes "[LIST]" or "BEGIN GTID 0-7-12 cid=3", and
 * MySQL a plain list or "SET @@SESSION.GTID_NEXT= 'UUID:12'". */
static const char *extract_gtids(char *info)
{
        char *at = strpbrk(info, "['");

        if (at != nullptr)
                at++;
        else if ((at = strstr(info, "GTID ")) != nullptr)
                at += strlen("GTID ");
        else
                return info;
        at[strcspn(at, "]' ")] = '\0';
        return at;
}

/* Goes to the newest file that no wanted transaction precedes. Each file begins with a list of the earlier ones. */
static enum outcome find_first_file(struct maria_engine *m, MYSQL_RES *files,
                                    const struct maria_log_filter *filter)
{
        struct maria_log_position start;

        for (uint64_t i = mysql_num_rows(files); i-- > 0;) {
                mysql_data_seek(files, i);
                go_to_file(&start, mysql_fetch_row(files)[0]);
                auto_free_result MYSQL_RES *events = list_events(m, &start, HEADER_EVENTS_MAX);
                MYSQL_ROW row;

                if (events == nullptr)
                        return classify_error(m);
                while ((row = mysql_fetch_row(events)) != nullptr &&
                       !TEXT_IS_ONE_OF(row[COLUMN_TYPE], "Gtid_list", "Previous_gtids"))
                        ;
                if (row != nullptr && row[COLUMN_INFO] != nullptr &&
                    !filter->includes_wanted(filter->context, extract_gtids(row[COLUMN_INFO]))) {
                        m->search.next = start;
                        return SEARCH_CONTINUES;
                }
        }
        return SEARCH_NOT_FOUND;
}

static enum outcome go_to_next_file(struct maria_log_search *s, MYSQL_RES *files)
{
        MYSQL_ROW row;

        mysql_data_seek(files, 0);
        while ((row = mysql_fetch_row(files)) != nullptr && strcmp(row[0], s->next.file) != 0)
                ;
        if (row == nullptr || (row = mysql_fetch_row(files)) == nullptr || s->in_wanted_transaction)
                return SEARCH_NOT_FOUND;
        go_to_file(&s->next, row[0]);
        return SEARCH_CONTINUES;
}

/* A maintenance statement is a transaction by itself, and directly follows its GTID. */
static enum outcome examine_event(struct maria_log_search *s, MYSQL_ROW row,
                                  const struct maria_log_filter *filter)
{
        char none[] = "", *info = row[COLUMN_INFO] != nullptr ? row[COLUMN_INFO] : none;

        if (s->in_wanted_transaction) {
                s->in_wanted_transaction = false;
                if (!text_starts_with(row[COLUMN_TYPE], "Query") || !binlog_is_maintenance_statement(info))
                        return SEARCH_FOUND_CHANGE;
                return filter->accept(filter->context, s->gtid) ? SEARCH_FOUND_ALL : SEARCH_CONTINUES;
        }
        if (text_starts_with(row[COLUMN_TYPE], "Gtid") && strcmp(row[COLUMN_TYPE], "Gtid_list") != 0) {
                text_copy(s->gtid, sizeof(s->gtid), extract_gtids(info));
                s->in_wanted_transaction = filter->includes_wanted(filter->context, s->gtid);
        }
        return SEARCH_CONTINUES;
}

/* The last event of a full page begins the next one, because MariaDB 11.4 omits the end of most events. The events of a
 * compressed transaction of MySQL share one offset. */
static enum outcome read_page(struct maria_engine *m, const struct maria_log_filter *filter)
{
        struct maria_log_search *s = &m->search;
        auto_free_result MYSQL_RES *events = list_events(m, &s->next, PAGE_EVENTS);
        enum outcome outcome = SEARCH_CONTINUES;
        unsigned count = 0;

        if (events == nullptr)
                return classify_error(m);
        for (MYSQL_ROW row; outcome == SEARCH_CONTINUES && (row = mysql_fetch_row(events)) != nullptr;) {
                if (++count < PAGE_EVENTS) {
                        outcome = examine_event(s, row, filter);
                        continue;
                }
                uint64_t offset = strtoull(row[COLUMN_OFFSET], nullptr, 10);
                if (offset <= s->next.offset)
                        offset = strtoull(row[COLUMN_END], nullptr, 10);
                if (offset <= s->next.offset)
                        return SEARCH_NOT_FOUND;
                s->next.offset = offset;
                return SEARCH_CONTINUES;
        }
        return outcome == SEARCH_CONTINUES ? SEARCH_END_OF_FILE : outcome;
}

/* The files are listed first, so a file that has a successor is complete. */
static enum outcome search_briefly(struct maria_engine *m, const struct maria_log_filter *filter)
{
        auto_free_result MYSQL_RES *files = maria_query(m, "show binary logs");
        struct maria_log_search *s = &m->search;
        enum outcome outcome = SEARCH_CONTINUES;

        if (files == nullptr)
                return classify_error(m);
        if (s->next.file[0] == '\0')
                s->next = s->checkpoint;
        if (s->next.file[0] == '\0')
                outcome = find_first_file(m, files, filter);
        for (uint64_t end = data_now_ms() + STEP_MS; outcome == SEARCH_CONTINUES && data_now_ms() < end;) {
                outcome = read_page(m, filter);
                if (outcome == SEARCH_END_OF_FILE)
                        outcome = go_to_next_file(s, files);
        }
        return outcome;
}

enum data_step_result maria_search_maintenance(struct data_context *d, const struct maria_log_filter *filter)
{
        struct maria_engine *m = maria_get_engine(d);
        enum outcome outcome = search_briefly(m, filter);

        /* The checkpoint is a file size, which can fall inside an event, or follow a transaction that was committing. */
        if (outcome == SEARCH_NOT_FOUND && m->search.checkpoint.file[0] != '\0') {
                m->search = (struct maria_log_search){0};
                outcome = search_briefly(m, filter);
        }
        if (outcome == SEARCH_CONTINUES || outcome == SEARCH_INTERRUPTED)
                return DATA_STEP_PENDING;
        m->search = (struct maria_log_search){.checkpoint = m->search.checkpoint};
        return outcome == SEARCH_FOUND_ALL ? DATA_STEP_DONE : DATA_STEP_FAILED;
}
