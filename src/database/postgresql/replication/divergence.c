/* Compares a PostgreSQL replica with the primary (the group's "owner"). The result shows whether the replica
 * can replicate as it is, must be rewound to where the histories diverge, or needs a new copy. */
#include "database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/text.h"
#include "database/postgresql/replication/history_check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_TIMEOUT_MS      2000
#define REPLAY_STUCK_MS         5000
#define HISTORY_FILE_MAX        (1024 * 1024)
#define COMPARED_PAGE_SIZE      8192 /* Maximum bytes of WAL to compare: one page. */
#define PAGE_ADDRESS_OFFSET     8    /* Offset of a page's own WAL position in its header. */
#define WAL_MESSAGE_HEADER_SIZE 25   /* Bytes before the WAL in a message of the replication protocol. */
#define SEGMENT_NAME_LENGTH     24   /* 8 digits for the timeline and 16 for the segment number. */

static uint16_t get_node_port(const struct data_context *d, uint8_t node)
{
        return d->settings.node[node].port != 0 ? d->settings.node[node].port : pg_port(d);
}

/* Returns the sslmode for libpq, which ignores an empty value. */
static const char *ssl_mode(const struct data_context *d)
{
        return d->settings.tls == DATA_TLS_VERIFY    ? "verify-full"
               : d->settings.tls == DATA_TLS_REQUIRE ? "require"
                                                     : "";
}

/* The connection string names a password file instead of containing the password. That file is outside the
 * data directory, so that a copy of this node's data cannot connect as this node. */
void pg_build_primary_conninfo(const struct data_context *d, char *to, size_t size)
{
        const struct data_node *owner = &d->settings.node[d->desired.owner];
        char port[16], name[DATA_NAME_SIZE + 16];

        to[0] = '\0';
        text_format(port, sizeof(port), "%u", get_node_port(d, d->desired.owner));
        text_format(name, sizeof(name), PG_STANDBY_PREFIX "%s", d->settings.node[d->settings.self].name);
        pg_conninfo_add(to, size, "host", owner->address);
        pg_conninfo_add(to, size, "port", port);
        pg_conninfo_add(to, size, "user", PG_REPLICATION_USER);
        pg_conninfo_add(to, size, "passfile", pg_get_engine(d)->install.passfile);
        pg_conninfo_add(to, size, "application_name", name);
        pg_conninfo_add(to, size, "connect_timeout", "2");
        pg_conninfo_add(to, size, "tcp_user_timeout", "5000");
        /* Set wal_sender_timeout for this connection only, so that the primary's other replication clients
         * keep their value. */
        pg_conninfo_add(to, size, "options", "-c wal_sender_timeout=5s");
        if (d->settings.tls != DATA_TLS_PREFER) {
                pg_conninfo_add(to, size, "sslmode", ssl_mode(d));
                /* GSSAPI encryption would take precedence over TLS. */
                pg_conninfo_add(to, size, "gssencmode", "disable");
        }
        if (d->settings.tls == DATA_TLS_VERIFY)
                pg_conninfo_add(to, size, "sslrootcert", d->settings.ca);
        if (pg_get_engine(d)->install.version >=
            17) /* sync_replication_slots needs a database to list the slots. */
                pg_conninfo_add(to, size, "dbname", "postgres");
}

/* The application name differs from the replica's, so that the connection is not mistaken for that of the
 * replica itself. */
PGconn *pg_connect_to_node(struct data_context *d, uint8_t node, bool replication, char *why, size_t why_size)
{
        char port[16];
        const struct pg_connect_option options[] = {
                {"host", data_node_address(&d->settings.node[node])},
                {"port", port},
                {"user", PG_REPLICATION_USER},
                {"passfile", pg_get_engine(d)->install.passfile},
                {"dbname", "postgres"},
                {"application_name", "haven"},
                {"gssencmode", "disable"},
                {"sslmode", ssl_mode(d)},
                {"sslrootcert", data_trusted_ca(d)},
                {replication ? "replication" : "options", replication ? "true" : "-c search_path=pg_catalog"},
                {nullptr, nullptr}};

        text_format(port, sizeof(port), "%u", get_node_port(d, node));
        return pg_connect(options, CONNECT_TIMEOUT_MS, why, why_size);
}

PGconn *pg_connect_to_primary(struct data_context *d, bool replication, char *why, size_t why_size)
{
        return pg_connect_to_node(d, d->desired.owner, replication, why, why_size);
}

/* Returns the timeline of the local WAL at `position`: the highest timeline for which pg_wal has that
 * segment. */
static uint32_t find_local_timeline(const struct data_context *d, uint64_t position, uint64_t segment_size)
{
        char piece[17];
        uint32_t timeline = 1;
        uint64_t segment = (position - 1) / segment_size, each = 0x100000000 / segment_size;

        text_format(piece, sizeof(piece), "%08X%08X", (unsigned int)(segment / each),
                    (unsigned int)(segment % each));
        const char *path = PATH_FORMAT("%s/pg_wal", d->settings.data);
        auto_closedir DIR *wal = opendir(path);
        data_file_note_error(path, wal == nullptr ? -errno : 0);
        for (const struct dirent *entry; (entry = directory_next(wal));) {
                char digits[9];

                if (strlen(entry->d_name) != SEGMENT_NAME_LENGTH || strcmp(entry->d_name + 8, piece) != 0)
                        continue;
                text_copy(digits, sizeof(digits), entry->d_name);
                uint32_t t = (uint32_t)strtoul(digits, nullptr, 16);
                timeline = t > timeline ? t : timeline;
        }
        return timeline;
}

/* Classifies the SQLSTATE of a failed START_REPLICATION. Only the two codes below tell anything about the
 * primary's WAL; other errors, such as a lost connection or a shutdown, make the comparison unavailable. */
static enum pg_compare_result classify_sqlstate(const char *state)
{
        if (strcmp(state, "58P01") == 0) /* SQLSTATE undefined_file. */
                return PG_COMPARE_WAL_REMOVED;
        /* A position or timeline that is not in the server's history has no error code of its own. */
        return strcmp(state, "XX000") == 0 ? PG_COMPARE_DIVERGED : PG_COMPARE_UNAVAILABLE;
}

/* Tests whether the replica could stream from the primary, by requesting the WAL from position `from` as the
 * replica would. If `from` is exactly the end of a timeline, the primary only responds with the number of the
 * next timeline. That timeline is then requested too, because its WAL may be gone. */
static enum pg_compare_result test_streaming(struct data_context *d, PGconn *conn, uint32_t timeline,
                                             uint64_t from)
{
        char sql[96], state[6] = "", *bytes = nullptr;
        uint64_t until = data_now_ms() + 300;
        uint32_t next = 0;

        text_format(sql, sizeof(sql), "START_REPLICATION PHYSICAL %X/%X TIMELINE %u",
                    (unsigned int)(from >> 32), (unsigned int)from, timeline);
        if (PQsendQuery(conn, sql) != 1)
                return PG_COMPARE_UNAVAILABLE;
        while (data_now_ms() < until) {
                struct pollfd p = {.fd = PQsocket(conn), .events = POLLIN};

                if (PQisBusy(conn)) {
                        if (poll(&p, 1, 50) > 0 && PQconsumeInput(conn) != 1)
                                return PG_COMPARE_UNAVAILABLE;
                        continue;
                }
                PGresult *result = PQgetResult(conn);
                ExecStatusType status = PQresultStatus(result);
                if (result == nullptr)
                        return next > timeline ? test_streaming(d, conn, next, from) : PG_COMPARE_CAN_STREAM;
                if (status == PGRES_FATAL_ERROR && PQresultErrorField(result, PG_DIAG_SQLSTATE) != nullptr)
                        text_copy(state, sizeof(state), PQresultErrorField(result, PG_DIAG_SQLSTATE));
                if (status == PGRES_TUPLES_OK)
                        next = (uint32_t)pg_get_number(result, 0, 0);
                PQclear(result);
                if (status == PGRES_FATAL_ERROR)
                        return classify_sqlstate(state);
                if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK)
                        continue;
                if (status != PGRES_COPY_BOTH)
                        return PG_COMPARE_CAN_STREAM;
                int n;
                while ((n = PQgetCopyData(conn, &bytes, 1)) == 0 && data_now_ms() < until)
                        if (poll(&p, 1, 50) > 0 && PQconsumeInput(conn) != 1)
                                return PG_COMPARE_UNAVAILABLE;
                if (n > 0) {
                        PQfreemem(bytes);
                        return PG_COMPARE_CAN_STREAM;
                }
        }
        return PG_COMPARE_CAN_STREAM;
}

/* Returns true if the primary's control file shows `timeline`. A newly promoted server records its timeline
 * there only at its first checkpoint. Before that, pg_rewind would conclude that there is nothing to
 * rewind. */
static bool has_checkpointed_timeline(struct data_context *d, const char *name, uint32_t timeline)
{
        char why[DATA_TEXT_SIZE];
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, false, why, sizeof(why));
        auto_pqclear PGresult *r = pg_select(
                conn, "select timeline_id from pg_control_checkpoint() where not pg_is_in_recovery() and "
                      "timeline_id = ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int");
        bool written = r != nullptr && pg_get_number(r, 0, 0) == timeline;

        if (conn == nullptr)
                data_set_status(d, "cannot open a connection to the new primary %s: %s", name, why);
        else if (!written)
                data_set_status(d, "waiting for the new primary %s to complete its first checkpoint", name);
        return written;
}

/* Returns true if pg_rewind can use the replica d->desired.owner, which is on `timeline`. PostgreSQL 13
 * requires a primary. 14 and 15 take the timeline from the source's last restartpoint. */
static bool can_rewind_from_replica(struct data_context *d, uint32_t timeline)
{
        int version = pg_get_engine(d)->install.version;
        char why[DATA_TEXT_SIZE];

        if (version < 14 || version > 15)
                return version > 15;
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, false, why, sizeof(why));
        auto_pqclear PGresult *r = pg_select(conn, "select timeline_id from pg_control_checkpoint()");

        return r != nullptr && pg_get_number(r, 0, 0) == timeline;
}

/* Reads the system identifier and the WAL segment size of the local server. Returns false if it does not
 * respond. */
static bool query_local_system_info(struct data_context *d, uint64_t *ret_system, uint64_t *ret_segment_size)
{
        auto_pqclear PGresult *r = pg_select(
                pg_get_engine(d)->conn,
                "select system_identifier, bytes_per_wal_segment from pg_control_system(), pg_control_init()");

        *ret_system = pg_get_number(r, 0, 0);
        *ret_segment_size = pg_get_number(r, 0, 1);
        return *ret_system != 0 && *ret_segment_size != 0;
}

/* Sets pg->divergence_lsn from the two timeline histories. Sets *ret_same_number if the primary's history
 * uses the local timeline's number for a different timeline. Returns false if the primary does not
 * respond. */
static bool find_divergence_point(struct data_context *d, PGconn *conn, uint32_t ours, uint32_t theirs,
                                  bool *ret_same_number)
{
        static char own[HISTORY_FILE_MAX + 1];
        char text[PG_PATH_SIZE], line[16];

        text_format(text, sizeof(text), "TIMELINE_HISTORY %u", theirs);
        auto_pqclear PGresult *r =
                theirs == 1 ? nullptr
                            : pg_query(conn, DATA_TIMEOUT_MS, text, PG_SIMPLE_QUERY, nullptr, nullptr);
        if (theirs != 1 && r == nullptr)
                return false;
        const char *history = pg_get_string(r, 0, 1);
        text_format(text, sizeof(text), "%s/pg_wal/%08X.history", d->settings.data, ours);
        ssize_t n = ours == 1 ? 0 : data_file_read(text, own, HISTORY_FILE_MAX);
        own[n > 0 ? n : 0] = '\0';
        pg_get_engine(d)->divergence_lsn = n < 0 ? 0 : pg_history_find_divergence(own, ours, history, theirs);
        text_format(line, sizeof(line), "\n%u\t", ours);
        /* Detect two different timelines with the same number. If the primary's timeline with the local
         * number were the same timeline, the primary's history file would begin with the contents of the
         * local one. */
        *ret_same_number = n >= 0 && (ours == theirs || strstr(history, line) != nullptr) &&
                           strncmp(history, own, (size_t)n) != 0;
        return true;
}

static void format_segment_name(uint32_t timeline, uint64_t position, uint64_t segment_size,
                                char to[static PG_WAL_NAME_SIZE])
{
        text_format(to, PG_WAL_NAME_SIZE, "%08X%08X%08X", timeline, (unsigned int)(position >> 32),
                    (unsigned int)((position & UINT32_MAX) / segment_size));
}

bool pg_has_next_wal_segment(struct data_context *d)
{
        uint64_t position = pg_get_engine(d)->state.replayed, system, segment_size;
        char name[PG_WAL_NAME_SIZE];

        if (!query_local_system_info(d, &system, &segment_size))
                return true;
        format_segment_name(find_local_timeline(d, position, segment_size), position - 1, segment_size, name);
        return pg_wal_segment_is_complete(PG_DATA_PATH(d, "pg_wal"), name);
}

/* Reads the last used page of the local WAL before `position`, up to that position. The pages after a segment
 * switch are unused. Returns the number of bytes, or 0 if there are none. */
static size_t read_last_wal_page(const struct data_context *d, uint32_t timeline, uint64_t position,
                                 uint64_t segment_size, char to[static COMPARED_PAGE_SIZE],
                                 uint64_t *ret_start)
{
        char name[PG_WAL_NAME_SIZE];
        uint64_t start = (position - 1) / COMPARED_PAGE_SIZE * COMPARED_PAGE_SIZE, address;

        format_segment_name(timeline, start, segment_size, name);
        auto_close int fd = open(PATH_FORMAT("%s/pg_wal/%s", d->settings.data, name), O_RDONLY | O_CLOEXEC);
        if (fd == -1)
                return 0;
        bool used = false;
        for (; pread(fd, to, COMPARED_PAGE_SIZE, (off_t)(start % segment_size)) == COMPARED_PAGE_SIZE;
             start -= COMPARED_PAGE_SIZE) {
                memcpy(&address, to + PAGE_ADDRESS_OFFSET, sizeof(address));
                used = address == start;
                if (used || start % segment_size == 0)
                        break;
        }
        *ret_start = start;
        return !used ? 0 : position - start < COMPARED_PAGE_SIZE ? position - start : COMPARED_PAGE_SIZE;
}

/* Waits briefly for input. Returns false if the deadline has passed or the connection is lost. */
static bool wait_for_input(PGconn *conn, uint64_t until)
{
        struct pollfd p = {.fd = PQsocket(conn), .events = POLLIN};

        return data_now_ms() < until && (poll(&p, 1, 50) <= 0 || PQconsumeInput(conn) == 1);
}

/* Classifies the result with which the primary ends or refuses the stream for compare_wal(). If the primary
 * no longer has that WAL, there is nothing to compare, so no difference is assumed. */
static enum pg_compare_result classify_stream_result(PGresult *result)
{
        const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        bool gone = state != nullptr && classify_sqlstate(state) == PG_COMPARE_WAL_REMOVED;

        PQclear(result);
        return gone ? PG_COMPARE_CAN_STREAM : PG_COMPARE_UNAVAILABLE;
}

static enum pg_compare_result compare_streamed_wal(PGconn *conn, const char *own, size_t n)
{
        uint64_t until = data_now_ms() + CONNECT_TIMEOUT_MS;
        char *message;

        while (PQisBusy(conn))
                if (!wait_for_input(conn, until))
                        return PG_COMPARE_UNAVAILABLE;
        PGresult *result = PQgetResult(conn);
        if (PQresultStatus(result) != PGRES_COPY_BOTH)
                return classify_stream_result(result);
        PQclear(result);
        while (n > 0) {
                int size = PQgetCopyData(conn, &message, 1);

                if (size < 0)
                        return PQisBusy(conn) ? PG_COMPARE_UNAVAILABLE
                                              : classify_stream_result(PQgetResult(conn));
                if (size == 0 && !wait_for_input(conn, until))
                        return PG_COMPARE_UNAVAILABLE;
                if (size == 0)
                        continue;
                size_t sent = message[0] == 'w' && size > WAL_MESSAGE_HEADER_SIZE
                                      ? (size_t)size - WAL_MESSAGE_HEADER_SIZE
                                      : 0;
                size_t common = sent < n ? sent : n;
                bool differs = common > 0 && memcmp(message + WAL_MESSAGE_HEADER_SIZE, own, common) != 0;
                PQfreemem(message);
                if (differs)
                        return PG_COMPARE_TIMELINE_CONFLICT;
                own += common;
                n -= common;
        }
        return PG_COMPARE_CAN_STREAM;
}

/* Compares the WAL bytes before `position` with the primary's. Two servers that are promoted at the same
 * position write identical history files, so only the WAL itself shows the difference. A replication
 * connection is used, because waiting clients may occupy all other connection slots. */
static enum pg_compare_result compare_wal(struct data_context *d, uint32_t timeline, uint64_t position,
                                          uint64_t segment_size)
{
        char own[COMPARED_PAGE_SIZE], sql[96], why[DATA_TEXT_SIZE] = "the primary did not send its WAL";
        uint64_t start;
        size_t n = read_last_wal_page(d, timeline, position, segment_size, own, &start);

        if (n == 0)
                return PG_COMPARE_CAN_STREAM;
        text_format(sql, sizeof(sql), "START_REPLICATION PHYSICAL %X/%X TIMELINE %u",
                    (unsigned int)(start >> 32), (unsigned int)start, timeline);
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, true, why, sizeof(why));
        enum pg_compare_result comparison = conn != nullptr && PQsendQuery(conn, sql) == 1
                                                    ? compare_streamed_wal(conn, own, n)
                                                    : PG_COMPARE_UNAVAILABLE;
        if (comparison == PG_COMPARE_UNAVAILABLE)
                data_set_status(d, "cannot compare this node's WAL with the primary's: %s", why);
        return comparison;
}

static bool is_replay_stuck(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (pg->stuck_lsn != pg->state.replayed || pg->state.position <= pg->state.replayed) {
                pg->stuck_lsn = pg->state.replayed;
                pg->stuck_since = data_now_ms();
        }
        return pg->state.waiting_for_wal && data_now_ms() >= pg->stuck_since + REPLAY_STUCK_MS;
}

/* Returns true if the primary has accepted writes outside haven's control, for example after it was restored
 * from a backup. Such a server may have stayed on its old timeline. This replica's position then seems to be
 * in the primary's history, although the primary's WAL does not continue the replica's. compare_wal() cannot
 * detect that, because the replica's WAL receiver has already overwritten the last local segment with the
 * primary's. */
static bool primary_ran_unmanaged(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, false, why, sizeof(why));
        auto_pqclear PGresult *r = pg_select(
                conn, "select size is not null from pg_stat_file('" PG_UNMANAGED_MARKER_FILE "', true)");

        return pg_get_bool(r, 0, 0);
}

static enum pg_compare_result compare_histories(struct data_context *d, PGconn *conn, uint32_t theirs,
                                                uint64_t segment_size)
{
        struct pg_engine *pg = pg_get_engine(d);
        uint64_t from = pg->state.replayed;
        uint32_t ours = find_local_timeline(d, from, segment_size);
        bool same_number;

        if (!find_divergence_point(d, conn, ours, theirs, &same_number))
                return PG_COMPARE_UNAVAILABLE;
        enum pg_compare_result comparison =
                same_number ? PG_COMPARE_TIMELINE_CONFLICT : test_streaming(d, conn, ours, from);
        /* The replica is ahead of the primary on the same timeline. That is a conflict, because the primary
         * will write different WAL at positions that the replica already has. */
        if (comparison == PG_COMPARE_DIVERGED && ours == theirs)
                comparison = PG_COMPARE_TIMELINE_CONFLICT;
        if (comparison == PG_COMPARE_CAN_STREAM &&
            (pg_has_marker(d, PG_MARKER_PROMOTED) || pg_history_needs_check(d)))
                comparison = compare_wal(d, ours, from, segment_size);
        if (comparison == PG_COMPARE_CAN_STREAM && is_replay_stuck(d) && primary_ran_unmanaged(d))
                comparison = PG_COMPARE_TIMELINE_CONFLICT;
        /* The replica may still have the needed WAL itself, so wait until it has replayed all of its own. */
        if (comparison == PG_COMPARE_WAL_REMOVED && !pg->state.waiting_for_wal) {
                data_set_status(d, "replaying the local WAL");
                return PG_COMPARE_NOT_READY;
        }
        pg->archive.conflicting_timeline = comparison == PG_COMPARE_TIMELINE_CONFLICT ? ours : 0;
        if (comparison == PG_COMPARE_TIMELINE_CONFLICT)
                pg->divergence_lsn = 0;
        else if (comparison == PG_COMPARE_WAL_REMOVED && pg->state.position <= pg->divergence_lsn)
                pg->divergence_lsn = UINT64_MAX;
        return comparison;
}

static enum pg_compare_result check_divergence(struct data_context *d)
{
        const char *name = data_primary_name(d);
        char why[DATA_TEXT_SIZE];
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, true, why, sizeof(why));
        auto_pqclear PGresult *r =
                pg_query(conn, DATA_TIMEOUT_MS, "IDENTIFY_SYSTEM", PG_SIMPLE_QUERY, nullptr, nullptr);
        enum pg_compare_result comparison = PG_COMPARE_UNAVAILABLE;
        uint64_t system, segment_size;

        if (r == nullptr && pg_is_interrupted()) {
                data_set_status(d, "connecting to the primary %s", name);
        } else if (r == nullptr || PQntuples(r) != 1) {
                data_set_status(
                        d, "cannot connect to the primary %s: %s", name,
                        conn == nullptr
                                ? why
                                : "no reply to IDENTIFY_SYSTEM, the first command of a replication connection");
        } else if (!query_local_system_info(d, &system, &segment_size)) {
                data_set_status(
                        d,
                        "cannot compare this node's data with the primary's, because the server on this node is not responding; retrying");
        } else if (system != pg_get_number(r, 0, 0)) {
                comparison = PG_COMPARE_SYSTEM_ID_DIFFERS;
        } else {
                uint32_t theirs = (uint32_t)pg_get_number(r, 0, 1);

                comparison = compare_histories(d, conn, theirs, segment_size);
                if (d->desired.source != 0 && comparison == PG_COMPARE_DIVERGED &&
                    !can_rewind_from_replica(d, theirs))
                        comparison = PG_COMPARE_WAL_REMOVED; /* The remedy is the same: a new copy. */
                /* Do not replace the data until the primary's promotion is complete. Before that, the primary
                 * can report WAL as removed, because it renames the old timeline's last segment before it
                 * leaves recovery. */
                if (d->desired.source == 0 &&
                    (comparison == PG_COMPARE_DIVERGED || comparison == PG_COMPARE_TIMELINE_CONFLICT ||
                     comparison == PG_COMPARE_WAL_REMOVED) &&
                    !has_checkpointed_timeline(d, name, theirs))
                        comparison = PG_COMPARE_NOT_READY;
        }
        return comparison;
}

enum pg_compare_result pg_check_divergence(struct data_context *d)
{
        pg_set_interrupt_fd(d->ipc_fd);
        enum pg_compare_result comparison = check_divergence(d);
        pg_set_interrupt_fd(-1);
        return comparison;
}

/* Returns true if `history` includes `timeline` up to at least `position`. Each line has a timeline, the
 * position at which it ended, and a reason. */
static bool history_contains(const char *history, uint32_t timeline, uint64_t position)
{
        unsigned int number, high, low;

        for (const char *line = history; line != nullptr; line = strchr(line, '\n')) {
                line += strspn(line, "\n");
                if (sscanf(line, "%u %X/%X", &number, &high, &low) == 3 && number == timeline)
                        return position <= ((uint64_t)high << 32 | low);
        }
        return false;
}

static bool has_timeline_diverged(struct data_context *d)
{
        const struct pg_control_data *own = &pg_get_engine(d)->control;
        char why[DATA_TEXT_SIZE], sql[48];

        pg_control_read(d);
        if (!own->valid || own->timeline == 0)
                return false;
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, true, why, sizeof(why));
        auto_pqclear PGresult *r =
                pg_query(conn, DATA_TIMEOUT_MS, "IDENTIFY_SYSTEM", PG_SIMPLE_QUERY, nullptr, nullptr);
        auto_pqclear PGresult *history = nullptr;
        uint32_t timeline = r == nullptr ? 0 : (uint32_t)pg_get_number(r, 0, 1);

        if (timeline > own->timeline && pg_get_number(r, 0, 0) == own->system_id) {
                text_format(sql, sizeof(sql), "TIMELINE_HISTORY %u", timeline);
                history = pg_query(conn, DATA_TIMEOUT_MS, sql, PG_SIMPLE_QUERY, nullptr, nullptr);
        }
        const char *text = history == nullptr ? "" : pg_get_string(history, 0, 1);
        return history != nullptr &&
               (!history_contains(text, own->timeline, own->checkpoint) ||
                (own->min_recovery_lsn != 0 && own->min_recovery_timeline != timeline &&
                 !history_contains(text, own->min_recovery_timeline, own->min_recovery_lsn)));
}

bool pg_repair_timeline_history(struct data_context *d)
{
        bool any = false;

        if (!has_timeline_diverged(d))
                return false;
        if (pg_may_have_unreplicated_data(d)) {
                pg_get_engine(d)->needs_clone = true;
                return true;
        }
        auto_closedir DIR *wal = opendir(PATH_FORMAT("%s/pg_wal", d->settings.data));
        for (const struct dirent *entry; (entry = directory_next(wal));) {
                char *end;
                unsigned long timeline = strtoul(entry->d_name, &end, 16);

                if (end != entry->d_name + 8 || strcmp(end, ".history") != 0 ||
                    timeline <= pg_get_engine(d)->control.timeline)
                        continue;
                any |= unlink(PATH_FORMAT("%s/pg_wal/%s", d->settings.data, entry->d_name)) == 0;
        }
        return any;
}
