/* Compares a PostgreSQL replica with the primary (the group's "owner"). The result shows whether the replica
 * can replicate as it is, must be rewound to where the histories diverge, or needs a new copy. */
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/database/postgresql/replication/history_check.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_MS   2000
#define STUCK_MS     5000
#define HISTORY_MAX  (1024 * 1024)
#define COMPARED     8192 /* Maximum bytes of WAL to compare: one page. */
#define PAGE_ADDRESS 8    /* Offset of a page's own WAL position in its header. */
#define WAL_HEADER   25   /* Bytes before the WAL in a message of the replication protocol. */
#define SEGMENT_NAME 24   /* 8 digits for the timeline and 16 for the segment number. */

static uint16_t port_of(const struct data *d, uint8_t node)
{
        return d->settings.node[node].port != 0 ? d->settings.node[node].port : pg_port(d);
}

/* Returns the sslmode for libpq, which ignores an empty value. */
static const char *ssl_mode(const struct data *d)
{
        return d->settings.tls == DATA_TLS_VERIFY    ? "verify-full"
               : d->settings.tls == DATA_TLS_REQUIRE ? "require"
                                                     : "";
}

static void standby_name(const struct data *d, char to[static DATA_NAME + 16])
{
        text_format(to, DATA_NAME + 16, "%s%s", PG_STANDBY_NAME, d->settings.node[d->settings.self].name);
}

/* The connection string names a password file instead of containing the password. That file is outside the
 * data directory, so that a copy of this node's data cannot connect as this node. */
void pg_owner_conninfo(const struct data *d, char *to, size_t size)
{
        const struct data_node *owner = &d->settings.node[d->want.owner];
        char port[16], name[DATA_NAME + 16];

        to[0] = '\0';
        text_format(port, sizeof(port), "%u", port_of(d, d->want.owner));
        standby_name(d, name);
        pg_conninfo_add(to, size, "host", owner->address);
        pg_conninfo_add(to, size, "port", port);
        pg_conninfo_add(to, size, "user", PG_ROLE);
        pg_conninfo_add(to, size, "passfile", pg_of(d)->place.passfile);
        pg_conninfo_add(to, size, "application_name", name);
        pg_conninfo_add(to, size, "connect_timeout", "2");
        pg_conninfo_add(to, size, "tcp_user_timeout", "5000");
        /* Setting the timeout here leaves it unchanged for the primary's other replication clients. */
        pg_conninfo_add(to, size, "options", "-c wal_sender_timeout=5s");
        if (d->settings.tls != DATA_TLS_PREFER) {
                pg_conninfo_add(to, size, "sslmode", ssl_mode(d));
                /* GSSAPI encryption would take precedence over TLS. */
                pg_conninfo_add(to, size, "gssencmode", "disable");
        }
        if (d->settings.tls == DATA_TLS_VERIFY)
                pg_conninfo_add(to, size, "sslrootcert", d->settings.ca);
        if (pg_of(d)->place.version >= 17) /* sync_replication_slots needs a database to list the slots. */
                pg_conninfo_add(to, size, "dbname", "postgres");
}

/* The application name differs from the replica's, so that the connection is not mistaken for that of the
 * replica itself. */
PGconn *pg_node_connect(struct data *d, uint8_t node, bool replication, char *why, size_t why_size)
{
        char port[16];
        const struct pg_option options[] = {
                {"host", data_node_address(&d->settings.node[node])},
                {"port", port},
                {"user", PG_ROLE},
                {"passfile", pg_of(d)->place.passfile},
                {"dbname", "postgres"},
                {"application_name", "haven"},
                {"gssencmode", "disable"},
                {"sslmode", ssl_mode(d)},
                {"sslrootcert", d->settings.tls == DATA_TLS_VERIFY ? d->settings.ca : ""},
                {replication ? "replication" : "options", replication ? "true" : "-c search_path=pg_catalog"},
                {NULL, NULL}};

        text_format(port, sizeof(port), "%u", port_of(d, node));
        return pg_connect(options, CONNECT_MS, why, why_size);
}

PGconn *pg_owner_connect(struct data *d, bool replication, char *why, size_t why_size)
{
        return pg_node_connect(d, d->want.owner, replication, why, why_size);
}

/* Returns the timeline of the local WAL at `position`: the highest timeline for which pg_wal has that
 * segment. */
static uint32_t own_timeline(const struct data *d, uint64_t position, uint64_t segment_size)
{
        char path[DATA_PATH + 16], piece[17];
        uint32_t timeline = 1;
        const struct dirent *entry;
        uint64_t segment = (position - 1) / segment_size, each = 0x100000000 / segment_size;

        text_format(path, sizeof(path), "%s/pg_wal", d->settings.data);
        text_format(piece, sizeof(piece), "%08X%08X", (unsigned int)(segment / each),
                    (unsigned int)(segment % each));
        DIR *wal = opendir(path);
        while (wal != NULL && (entry = readdir(wal)) != NULL) {
                char digits[9];

                if (strlen(entry->d_name) != SEGMENT_NAME || strcmp(entry->d_name + 8, piece) != 0)
                        continue;
                text_copy(digits, sizeof(digits), entry->d_name);
                uint32_t t = (uint32_t)strtoul(digits, NULL, 16);
                timeline = t > timeline ? t : timeline;
        }
        if (wal != NULL)
                closedir(wal);
        return timeline;
}

/* Classifies the SQLSTATE of a failed START_REPLICATION. Any other error, such as a lost connection or a
 * shutdown, says nothing about the histories. */
static enum pg_verdict verdict_of_error(const char *state)
{
        if (strcmp(state, "58P01") == 0) /* SQLSTATE undefined_file. */
                return PG_LOG_IS_GONE;
        /* A position or timeline that is not in the server's history has no error code of its own. */
        return strcmp(state, "XX000") == 0 ? PG_HAS_DIVERGED : PG_OWNER_SILENT;
}

/* Tests whether the replica could stream from the primary, by requesting the WAL from position `from` as the
 * replica would. If `from` is exactly the end of a timeline, the primary only responds with the number of the
 * next timeline. That timeline is then requested too, because its WAL may be gone. */
static enum pg_verdict try_to_stream(struct data *d, PGconn *conn, uint32_t timeline, uint64_t from)
{
        char sql[96], state[6] = "", *bytes = NULL;
        uint64_t until = data_now_ms() + 300;
        uint32_t next = 0;

        text_format(sql, sizeof(sql), "START_REPLICATION PHYSICAL %X/%X TIMELINE %u",
                    (unsigned int)(from >> 32), (unsigned int)from, timeline);
        if (PQsendQuery(conn, sql) != 1)
                return PG_OWNER_SILENT;
        while (data_now_ms() < until) {
                struct pollfd p = {.fd = PQsocket(conn), .events = POLLIN};

                if (PQisBusy(conn)) {
                        if (poll(&p, 1, 50) > 0 && PQconsumeInput(conn) != 1)
                                return PG_OWNER_SILENT;
                        continue;
                }
                PGresult *result = PQgetResult(conn);
                ExecStatusType status = PQresultStatus(result);
                if (result == NULL)
                        return next > timeline ? try_to_stream(d, conn, next, from) : PG_CAN_FOLLOW;
                if (status == PGRES_FATAL_ERROR && PQresultErrorField(result, PG_DIAG_SQLSTATE) != NULL)
                        text_copy(state, sizeof(state), PQresultErrorField(result, PG_DIAG_SQLSTATE));
                if (status == PGRES_TUPLES_OK)
                        next = (uint32_t)pg_number(result, 0, 0);
                PQclear(result);
                if (status == PGRES_FATAL_ERROR)
                        return verdict_of_error(state);
                if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK)
                        continue;
                if (status != PGRES_COPY_BOTH)
                        return PG_CAN_FOLLOW;
                int n;
                while ((n = PQgetCopyData(conn, &bytes, 1)) == 0 && data_now_ms() < until)
                        if (poll(&p, 1, 50) > 0 && PQconsumeInput(conn) != 1)
                                return PG_OWNER_SILENT;
                if (n > 0) {
                        PQfreemem(bytes);
                        return PG_CAN_FOLLOW;
                }
        }
        return PG_CAN_FOLLOW;
}

/* Returns true if the primary's control file shows `timeline`. A newly promoted server records its timeline
 * there only at its first checkpoint. Before that, pg_rewind would conclude that there is nothing to
 * rewind. */
static bool has_written_timeline(struct data *d, uint32_t timeline)
{
        char why[DATA_TEXT];
        PGconn *conn = pg_owner_connect(d, false, why, sizeof(why));
        PGresult *r =
                pg_ask(conn, DATA_PATIENCE_MS,
                       "select timeline_id from pg_control_checkpoint() where not pg_is_in_recovery() and "
                       "timeline_id = ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int",
                       0, NULL, NULL);
        bool written = r != NULL && pg_number(r, 0, 0) == timeline;

        PQclear(r);
        PQfinish(conn);
        return written;
}

/* Reads the system identifier and the WAL segment size of the local server. Returns false if it does not
 * respond. */
static bool read_own(struct data *d, uint64_t *ret_system, uint64_t *ret_segment_size)
{
        PGresult *r = pg_ask(
                pg_of(d)->conn, DATA_PATIENCE_MS,
                "select system_identifier, bytes_per_wal_segment from pg_control_system(), pg_control_init()",
                0, NULL, NULL);

        *ret_system = pg_number(r, 0, 0);
        *ret_segment_size = pg_number(r, 0, 1);
        PQclear(r);
        return *ret_system != 0 && *ret_segment_size != 0;
}

/* Sets pg->fork from the two timeline histories. Sets *ret_same_number if the primary's history uses the
 * local timeline's number for a different timeline. Returns false if the primary does not respond. */
static bool find_fork(struct data *d, PGconn *conn, uint32_t ours, uint32_t theirs, bool *ret_same_number)
{
        static char own[HISTORY_MAX + 1];
        char text[PG_PATH], line[16];

        text_format(text, sizeof(text), "TIMELINE_HISTORY %u", theirs);
        PGresult *r = theirs == 1 ? NULL : pg_ask(conn, DATA_PATIENCE_MS, text, PG_SIMPLE, NULL, NULL);
        if (theirs != 1 && r == NULL)
                return false;
        const char *history = pg_value(r, 0, 1);
        text_format(text, sizeof(text), "%s/pg_wal/%08X.history", d->settings.data, ours);
        ssize_t n = ours == 1 ? 0 : file_read(text, own, HISTORY_MAX);
        own[n > 0 ? n : 0] = '\0';
        pg_of(d)->fork = n < 0 ? 0 : pg_history_fork(own, ours, history, theirs);
        text_format(line, sizeof(line), "\n%u\t", ours);
        /* The number is reused if the primary also has a timeline with this number, but a different history
         * before it. The same timeline would have begun at the same position, and so have the same history
         * file. */
        *ret_same_number = n >= 0 && (ours == theirs || strstr(history, line) != NULL) &&
                           strncmp(history, own, (size_t)n) != 0;
        PQclear(r);
        return true;
}

static void segment_name(uint32_t timeline, uint64_t position, uint64_t segment_size,
                         char to[static PG_WAL_NAME])
{
        text_format(to, PG_WAL_NAME, "%08X%08X%08X", timeline, (unsigned int)(position >> 32),
                    (unsigned int)((position & UINT32_MAX) / segment_size));
}

bool pg_has_next_segment(struct data *d)
{
        uint64_t position = pg_of(d)->seen.replayed, system, segment_size;
        char name[PG_WAL_NAME], wal[PG_PATH];

        if (!read_own(d, &system, &segment_size))
                return true;
        segment_name(own_timeline(d, position, segment_size), position - 1, segment_size, name);
        return pg_wal_is_complete(pg_path(d, "pg_wal", wal), name);
}

/* Reads the last used page of the local WAL before `position`, up to that position. The pages after a segment
 * switch are unused. Returns the number of bytes, or 0 if there are none. */
static size_t read_last_page(const struct data *d, uint32_t timeline, uint64_t position,
                             uint64_t segment_size, char to[static COMPARED], uint64_t *ret_start)
{
        char name[PG_WAL_NAME], path[PG_PATH];
        uint64_t start = (position - 1) / COMPARED * COMPARED, address;

        segment_name(timeline, start, segment_size, name);
        text_format(path, sizeof(path), "%s/pg_wal/%s", d->settings.data, name);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd == -1)
                return 0;
        bool used = false;
        for (; pread(fd, to, COMPARED, (off_t)(start % segment_size)) == COMPARED; start -= COMPARED) {
                memcpy(&address, to + PAGE_ADDRESS, sizeof(address));
                used = address == start;
                if (used || start % segment_size == 0)
                        break;
        }
        close(fd);
        *ret_start = start;
        return !used ? 0 : position - start < COMPARED ? position - start : COMPARED;
}

/* Waits briefly for input. Returns false if the deadline has passed or the connection is lost. */
static bool receive(PGconn *conn, uint64_t until)
{
        struct pollfd p = {.fd = PQsocket(conn), .events = POLLIN};

        return data_now_ms() < until && (poll(&p, 1, 50) <= 0 || PQconsumeInput(conn) == 1);
}

/* Classifies the result with which the primary ends or refuses the stream for compare_wal(). If the primary
 * no longer has that WAL, there is nothing to compare, so no difference is assumed. */
static enum pg_verdict verdict_of_result(PGresult *result)
{
        const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        bool gone = state != NULL && verdict_of_error(state) == PG_LOG_IS_GONE;

        PQclear(result);
        return gone ? PG_CAN_FOLLOW : PG_OWNER_SILENT;
}

static enum pg_verdict compare_stream(PGconn *conn, const char *own, size_t n)
{
        uint64_t until = data_now_ms() + CONNECT_MS;
        char *message;

        while (PQisBusy(conn))
                if (!receive(conn, until))
                        return PG_OWNER_SILENT;
        PGresult *result = PQgetResult(conn);
        if (PQresultStatus(result) != PGRES_COPY_BOTH)
                return verdict_of_result(result);
        PQclear(result);
        while (n > 0) {
                int size = PQgetCopyData(conn, &message, 1);

                if (size < 0)
                        return PQisBusy(conn) ? PG_OWNER_SILENT : verdict_of_result(PQgetResult(conn));
                if (size == 0 && !receive(conn, until))
                        return PG_OWNER_SILENT;
                if (size == 0)
                        continue;
                size_t sent = message[0] == 'w' && size > WAL_HEADER ? (size_t)size - WAL_HEADER : 0;
                size_t common = sent < n ? sent : n;
                bool differs = common > 0 && memcmp(message + WAL_HEADER, own, common) != 0;
                PQfreemem(message);
                if (differs)
                        return PG_SAME_NUMBER;
                own += common;
                n -= common;
        }
        return PG_CAN_FOLLOW;
}

/* Compares the WAL bytes before `position` with the primary's. Two servers that are promoted at the same
 * position write identical history files, so only the WAL itself shows the difference. A replication
 * connection is used, because waiting clients may occupy all other connection slots. */
static enum pg_verdict compare_wal(struct data *d, uint32_t timeline, uint64_t position,
                                   uint64_t segment_size)
{
        char own[COMPARED], sql[96], why[DATA_TEXT] = "the primary did not send its WAL";
        uint64_t start;
        size_t n = read_last_page(d, timeline, position, segment_size, own, &start);

        if (n == 0)
                return PG_CAN_FOLLOW;
        text_format(sql, sizeof(sql), "START_REPLICATION PHYSICAL %X/%X TIMELINE %u",
                    (unsigned int)(start >> 32), (unsigned int)start, timeline);
        PGconn *conn = pg_owner_connect(d, true, why, sizeof(why));
        enum pg_verdict verdict =
                conn != NULL && PQsendQuery(conn, sql) == 1 ? compare_stream(conn, own, n) : PG_OWNER_SILENT;
        if (verdict == PG_OWNER_SILENT)
                data_text(d, "cannot compare this node's WAL with the primary's: %s", why);
        PQfinish(conn);
        return verdict;
}

static bool cannot_replay(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (pg->stuck_at != pg->seen.replayed || pg->seen.position <= pg->seen.replayed) {
                pg->stuck_at = pg->seen.replayed;
                pg->stuck_since = data_now_ms();
        }
        return pg->seen.exhausted && data_now_ms() >= pg->stuck_since + STUCK_MS;
}

/* Returns true if the primary has accepted writes outside haven's control, for example after it was restored
 * from a backup. Such a server may have stayed on its old timeline. This replica's position then seems to be
 * in the primary's history, although the primary's WAL does not continue the replica's. compare_wal() cannot
 * detect that, because the replica's WAL receiver has already overwritten the last local segment with the
 * primary's. */
static bool primary_is_foreign(struct data *d)
{
        char why[DATA_TEXT];
        PGconn *conn = pg_owner_connect(d, false, why, sizeof(why));
        PGresult *r = pg_ask(conn, DATA_PATIENCE_MS,
                             "select size is not null from pg_stat_file('" PG_FOREIGN_FILE "', true)", 0,
                             NULL, NULL);
        bool foreign = pg_value(r, 0, 0)[0] == 't';

        PQclear(r);
        PQfinish(conn);
        return foreign;
}

static enum pg_verdict compare(struct data *d, PGconn *conn, uint32_t theirs, uint64_t segment_size)
{
        struct pg *pg = pg_of(d);
        uint64_t from = pg->seen.replayed;
        uint32_t ours = own_timeline(d, from, segment_size);
        bool same_number;

        if (!find_fork(d, conn, ours, theirs, &same_number))
                return PG_OWNER_SILENT;
        enum pg_verdict verdict = same_number ? PG_SAME_NUMBER : try_to_stream(d, conn, ours, from);
        /* The replica is ahead of the primary on the same timeline, so the primary will write different WAL
         * at positions that the replica already has. */
        if (verdict == PG_HAS_DIVERGED && ours == theirs)
                verdict = PG_SAME_NUMBER;
        if (verdict == PG_CAN_FOLLOW && (pg_has_mark(d, PG_MARK_PROMOTED) || pg_history_is_due(d)))
                verdict = compare_wal(d, ours, from, segment_size);
        if (verdict == PG_CAN_FOLLOW && cannot_replay(d) && primary_is_foreign(d))
                verdict = PG_SAME_NUMBER;
        if (verdict == PG_LOG_IS_GONE &&
            /* The replica may still have the needed WAL itself, so wait until it has replayed all of its
             * own. */
            !pg->seen.exhausted) {
                data_text(d, "replaying the local WAL");
                return PG_OWNER_NOT_YET;
        }
        pg->archive.conflict = verdict == PG_SAME_NUMBER ? ours : 0;
        if (verdict == PG_SAME_NUMBER)
                pg->fork = 0;
        else if (verdict == PG_LOG_IS_GONE && pg->seen.position <= pg->fork)
                pg->fork = UINT64_MAX;
        return verdict;
}

static enum pg_verdict judge(struct data *d)
{
        const char *name = d->settings.node[d->want.owner].name;
        char why[DATA_TEXT];
        PGconn *conn = pg_owner_connect(d, true, why, sizeof(why));
        PGresult *r = pg_ask(conn, DATA_PATIENCE_MS, "IDENTIFY_SYSTEM", PG_SIMPLE, NULL, NULL);
        enum pg_verdict verdict = PG_OWNER_SILENT;
        uint64_t system, segment_size;

        if (r == NULL || PQntuples(r) != 1) {
                data_text(
                        d, "cannot connect to the primary %s: %s", name,
                        conn == NULL
                                ? why
                                : "no reply to IDENTIFY_SYSTEM, the first command of a replication connection");
        } else if (!read_own(d, &system, &segment_size)) {
                data_text(
                        d,
                        "cannot compare this node's data with the primary's, because the server on this node is not responding; retrying");
        } else if (system != pg_number(r, 0, 0)) {
                verdict = PG_IS_ANOTHER;
        } else {
                uint32_t theirs = (uint32_t)pg_number(r, 0, 1);

                verdict = compare(d, conn, theirs, segment_size);
                if ((verdict == PG_HAS_DIVERGED || verdict == PG_SAME_NUMBER) &&
                    !has_written_timeline(d, theirs)) {
                        data_text(d, "waiting for the new primary %s to complete its first checkpoint", name);
                        verdict = PG_OWNER_NOT_YET;
                }
        }
        PQclear(r);
        PQfinish(conn);
        return verdict;
}

enum pg_verdict pg_owner_judge(struct data *d)
{
        pg_interrupt_by(d->talk);
        enum pg_verdict verdict = judge(d);
        pg_interrupt_by(-1);
        return verdict;
}

/* Returns true if `history` includes `timeline` up to at least `position`. Each line has a timeline, the
 * position at which it ended, and a reason. */
static bool history_has(const char *history, uint32_t timeline, uint64_t position)
{
        unsigned int number, high, low;

        for (const char *line = history; line != NULL; line = strchr(line, '\n')) {
                line += strspn(line, "\n");
                if (sscanf(line, "%u %X/%X", &number, &high, &low) == 3 && number == timeline)
                        return position <= ((uint64_t)high << 32 | low);
        }
        return false;
}

static bool has_parted(struct data *d)
{
        const struct pg_control *own = &pg_of(d)->control;
        char why[DATA_TEXT], sql[48];

        pg_control_read(d);
        if (!own->known || own->timeline == 0)
                return false;
        PGconn *conn = pg_owner_connect(d, true, why, sizeof(why));
        PGresult *r = pg_ask(conn, DATA_PATIENCE_MS, "IDENTIFY_SYSTEM", PG_SIMPLE, NULL, NULL),
                 *history = NULL;
        uint32_t timeline = r == NULL ? 0 : (uint32_t)pg_number(r, 0, 1);

        if (timeline > own->timeline && pg_number(r, 0, 0) == own->system) {
                text_format(sql, sizeof(sql), "TIMELINE_HISTORY %u", timeline);
                history = pg_ask(conn, DATA_PATIENCE_MS, sql, PG_SIMPLE, NULL, NULL);
        }
        const char *text = history == NULL ? "" : pg_value(history, 0, 1);
        bool parted = history != NULL && (!history_has(text, own->timeline, own->checkpoint) ||
                                          (own->least != 0 && own->least_timeline != timeline &&
                                           !history_has(text, own->least_timeline, own->least)));

        PQclear(history);
        PQclear(r);
        PQfinish(conn);
        return parted;
}

bool pg_owner_forget(struct data *d)
{
        char path[2 * DATA_PATH];
        const struct dirent *entry;
        bool any = false;

        if (!has_parted(d))
                return false;
        if (pg_is_unique(d)) {
                pg_of(d)->needs_clone = true;
                return true;
        }
        text_format(path, sizeof(path), "%s/pg_wal", d->settings.data);
        DIR *wal = opendir(path);
        while (wal != NULL && (entry = readdir(wal)) != NULL) {
                char *end;
                unsigned long timeline = strtoul(entry->d_name, &end, 16);

                if (end != entry->d_name + 8 || strcmp(end, ".history") != 0 ||
                    timeline <= pg_of(d)->control.timeline)
                        continue;
                text_format(path, sizeof(path), "%s/pg_wal/%s", d->settings.data, entry->d_name);
                any |= unlink(path) == 0;
        }
        if (wal != NULL)
                closedir(wal);
        return any;
}
