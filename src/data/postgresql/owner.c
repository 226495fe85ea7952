/* owner.c - what a follower that gets nothing finds out from the owner's server: whether it may follow as
 * it is, has to go back to where their histories part, or needs a new copy. */
#include "data/postgresql/pg.h"

#include "base/text.h"

#include <ctype.h>
#include <dirent.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_MS   2000
#define SEGMENT_NAME 24 /* 8 digits of the timeline, 16 of the place */

static uint16_t port_of(const struct data *d, uint8_t node)
{
        const struct pg *pg = pg_of(d);

        return d->settings.node[node].port != 0 ? d->settings.node[node].port
               : d->settings.port != 0          ? d->settings.port
               : pg->running.port != 0          ? pg->running.port
               : pg->port != 0                  ? pg->port
                                                : 5432;
}

static void standby_name(const struct data *d, char to[static DATA_NAME + 16])
{
        text_format(to, DATA_NAME + 16, "%s%s", PG_STANDBY_NAME, d->settings.node[d->settings.self].name);
}

/* No password in it: that lies in a file which does not go where the data goes, so that a copy that somebody
 * makes of this node's data cannot pass for this node. */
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
        if (pg_of(d)->place.version >= 17) /* where sync_replication_slots reads which there are */
                pg_conninfo_add(to, size, "dbname", "postgres");
}

/* Under another name, so that nobody takes this for the follower itself. */
PGconn *pg_owner_connect(struct data *d, bool replication, char *why, size_t why_size)
{
        const struct data_node *owner = &d->settings.node[d->want.owner];
        char port[16];
        const struct pg_option options[] = {
                {"host", owner->address},
                {"port", port},
                {"user", PG_ROLE},
                {"passfile", pg_of(d)->place.passfile},
                {"dbname", "postgres"},
                {"application_name", "haven"},
                {"gssencmode", "disable"},
                {replication ? "replication" : "options", replication ? "true" : "-c search_path=pg_catalog"},
                {NULL, NULL}};

        text_format(port, sizeof(port), "%u", port_of(d, d->want.owner));
        return pg_connect(options, CONNECT_MS, why, why_size);
}

/* The history that our own log follows: the highest timeline of which we have the piece with this position.
 */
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

/* Asks for the log from where we need it, as the follower would, and hears what the answer is. Where that is the very end of a
 * timeline the answer is the next one, whose log may be gone. */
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
                if (status ==
                    PGRES_FATAL_ERROR) /* undefined_file: the piece is gone; else: not in its history */
                        return strcmp(state, "58P01") == 0 ? PG_LOG_IS_GONE : PG_HAS_DIVERGED;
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

/* A server that was promoted a moment ago has its new timeline in its control file after its first
 * checkpoint: whoever reads that file before believes that there is nothing to go back from. */
static bool has_written_timeline(struct data *d, uint32_t timeline)
{
        char why[DATA_TEXT];
        PGconn *conn = pg_owner_connect(d, false, why, sizeof(why));
        PGresult *r = pg_ask(conn, DATA_PATIENCE_MS,
                             "select timeline_id from pg_control_checkpoint() where not pg_is_in_recovery()",
                             0, NULL, NULL);
        bool written = r != NULL && pg_number(r, 0, 0) == timeline;

        PQclear(r);
        PQfinish(conn);
        return written;
}

/* False: not known. */
static bool is_other_system(struct data *d, uint64_t theirs)
{
        struct pg *pg = pg_of(d);

        if (pg->system == 0) {
                PGresult *r = pg_ask(pg->conn, DATA_PATIENCE_MS,
                                     "select system_identifier from pg_control_system()", 0, NULL, NULL);

                pg->system = r == NULL ? 0 : pg_number(r, 0, 0);
                PQclear(r);
        }
        return pg->system != 0 && pg->system != theirs;
}

static uint64_t segment_size(struct data *d)
{
        PGresult *r =
                pg_ask(pg_of(d)->conn, DATA_PATIENCE_MS,
                       "select setting from pg_settings where name = 'wal_segment_size'", 0, NULL, NULL);
        uint64_t size = r == NULL ? 0 : pg_number(r, 0, 0);

        PQclear(r);
        return size == 0 ? 16 * 1024 * 1024 : size;
}

static enum pg_verdict judge(struct data *d)
{
        struct pg *pg = pg_of(d);
        const char *name = d->settings.node[d->want.owner].name;
        char why[DATA_TEXT];
        PGconn *conn = pg_owner_connect(d, true, why, sizeof(why));
        PGresult *r = pg_ask(conn, DATA_PATIENCE_MS, "IDENTIFY_SYSTEM", PG_SIMPLE, NULL, NULL);
        enum pg_verdict verdict = PG_OWNER_SILENT;

        if (r == NULL || PQntuples(r) != 1) {
                data_text(d, "waits for %s: %s", name, conn == NULL ? why : "it does not say who it is");
        } else if (is_other_system(d, pg_number(r, 0, 0))) {
                verdict = PG_IS_ANOTHER;
        } else {
                uint32_t timeline = (uint32_t)pg_number(r, 0, 1);
                uint64_t size = segment_size(d), from = pg->seen.replayed;

                verdict = try_to_stream(d, conn, own_timeline(d, from, size), from);
                if (verdict == PG_HAS_DIVERGED && !has_written_timeline(d, timeline)) {
                        data_text(d, "waits for %s, which has just begun to lead", name);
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

/* Lines of timeline, position where it was left, and a reason: whether that piece of history has `position`. */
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
