/* Sets which replicas a PostgreSQL primary waits for, and verifies that the setting is in effect. Two things
 * must be verified after synchronous_standby_names (the "list") has changed.
 *
 * First, every WAL sender must have read the new list. Each sender reads it independently, some time after a
 * reload, and releases waiting commits according to the list that it has read. The value in haven's own
 * session therefore proves nothing. However, a sender reports its replica's position in the list as its
 * priority. haven gives each replica a different position than in the previous list, by inserting dummy
 * names, so a sender that shows the new priority has read the new list.
 *
 * Second, commits must check the list at all. They do so only if the checkpointer has set a shared flag,
 * which it does after it has read a nonempty list. The checkpointer reads its configuration before it begins
 * a requested checkpoint. When the list was empty before, haven therefore requests a checkpoint from a new
 * session. Its completion proves that the flag is set. */
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/log.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define ANSWERS_MS 2500 /* Replicas send a reply every second. */
#define SILENT_MS  1600
#define DUMMY      "\"-\","

static void standby_name(const struct data *d, uint8_t node, char to[static DATA_NAME + 16])
{
        text_format(to, DATA_NAME + 16, "%s%s", PG_STANDBY_NAME, d->settings.node[node].name);
}

static uint8_t node_of(const struct data *d, const char *standby)
{
        return strncmp(standby, PG_STANDBY_NAME, strlen(PG_STANDBY_NAME)) == 0
                       ? data_node_find(&d->settings, standby + strlen(PG_STANDBY_NAME))
                       : DATA_NOBODY;
}

/* Returns the position of `standby` in the list, counting from 1, or 0 if it is not listed. */
static int place_in(const char *list, const char *standby)
{
        size_t n = strlen(standby);
        int place = 1;

        for (const char *at = strchr(list, '"'); at != NULL; place++) {
                const char *end = strchr(at + 1, '"');

                if (end == NULL)
                        return 0;
                if ((size_t)(end - at - 1) == n && strncmp(at + 1, standby, n) == 0)
                        return place;
                at = strchr(end + 1, '"');
        }
        return 0;
}

uint64_t pg_wait_nodes(const struct data *d, const char *list)
{
        char name[DATA_NAME + 16];
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                standby_name(d, i, name);
                if (d->settings.node[i].name[0] != '\0' && place_in(list, name) != 0)
                        nodes |= UINT64_C(1) << i;
        }
        return nodes;
}

static void make_list(const struct data *d, uint64_t nodes, int dummies, char *to, size_t size)
{
        size_t n = text_format(to, size, "FIRST %d (", __builtin_popcountll(nodes));
        char name[DATA_NAME + 16];

        for (int i = 0; i < dummies; i++)
                n += text_format(to + n, size - n, DUMMY);
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (nodes >> i & 1) {
                        standby_name(d, i, name);
                        n += text_format(to + n, size - n, "\"%s\",", name);
                }
        text_format(to + n - 1, size - n + 1, ")");
}

static bool differs(const struct data *d, uint64_t nodes, const char *list, const char *before)
{
        char name[DATA_NAME + 16];

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                standby_name(d, i, name);
                if (nodes >> i & 1 && place_in(list, name) == place_in(before, name))
                        return false;
        }
        return true;
}

/* Returns the list for no synchronous replica. In strict mode, commits must still wait (K11). */
static const char *empty_list(const struct data *d)
{
        return d->want.strict ? PG_NOBODY : "";
}

void pg_wait_list(const struct data *d, uint64_t nodes, char *to, size_t size)
{
        const char *before = pg_of(d)->seen.names;
        /* Find a number of leading dummy names that moves every node to a new position. Each node rules out
         * at most one number, so the loop below ends. */
        int dummies = 0, most = __builtin_popcountll(nodes) + 2;

        text_copy(to, size, empty_list(d));
        if (nodes == 0)
                return;
        for (const char *at = before; (at = strstr(at, DUMMY)) != NULL; at += strlen(DUMMY))
                dummies++;
        do {
                dummies = (dummies + 1) % most;
                make_list(d, nodes, dummies, to, size);
        } while (!differs(d, nodes, to, before));
}

/* The checkpoint is requested on a new connection, which is opened after haven has seen the reload take
 * effect. The postmaster both forwards the reload signal and accepts connections, so it has signaled the
 * checkpointer by the time it accepts this connection. */
void pg_checkpoint(struct data *d, bool proves)
{
        struct pg *pg = pg_of(d);
        const struct pg_option options[] = {{"host", pg->running.socket},  {"port", NULL},
                                            {"user", d->settings.user},    {"dbname", PQdb(pg->conn)},
                                            {"application_name", "haven"}, {NULL, NULL}};
        struct pg_option all[COUNT(options)];
        char port[16], why[DATA_TEXT];

        if (pg->side != NULL)
                return;
        memcpy(all, options, sizeof(all));
        text_format(port, sizeof(port), "%u", pg->running.port);
        all[1].value = port;
        pg->side = pg_connect(all, DATA_PATIENCE_MS, why, sizeof(why));
        pg->side_proves = proves;
        if (pg->side != NULL && PQsendQuery(pg->side, "checkpoint") != 1) {
                PQfinish(pg->side);
                pg->side = NULL;
        }
}

static void poll_checkpoint(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool done = false;

        if (pg->side == NULL)
                return;
        if (PQconsumeInput(pg->side) == 1 && PQisBusy(pg->side))
                return;
        PGresult *result = PQgetResult(pg->side);
        done = PQresultStatus(result) == PGRES_COMMAND_OK;
        PQclear(result);
        PQfinish(pg->side);
        pg->side = NULL;
        if (done && pg->side_proves && pg->seen.names[0] != '\0') {
                pg->defined = true;
                text_copy(pg->defined_for, sizeof(pg->defined_for), pg->seen.started);
                pg_note_write(d);
        }
}

/* Updates pg->defined, which shows whether commits check the list, and starts a checkpoint to prove it if
 * necessary. */
static void see_defined(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool there = pg->seen.names[0] != '\0';

        poll_checkpoint(d);
        if (!there) {
                pg->defined = pg->side_proves = false;
                if (pg->defined_for[0] != '\0') {
                        pg->defined_for[0] = '\0';
                        pg_note_write(d);
                }
        } else if (pg->defined && strcmp(pg->defined_for, pg->seen.started) != 0) {
                text_copy(pg->defined_for, sizeof(pg->defined_for), pg->seen.started);
                pg_note_write(d);
        } else if (!pg->defined && strcmp(pg->defined_for, pg->seen.started) == 0) {
                pg->defined = true; /* An earlier haven-data process proved it for this server process. */
        } else if (!pg->defined && pg->side == NULL) {
                pg_checkpoint(d, true);
        }
}

static void see_follower(struct data *d, const PGresult *rows, int row, uint8_t node)
{
        struct pg *pg = pg_of(d);
        const char *reply = pg_value(rows, row, 5);
        bool streams = strcmp(pg_value(rows, row, 1), "streaming") == 0;
        uint64_t bit = UINT64_C(1) << node, now = data_now_ms();

        if (strcmp(reply, pg->reply[node]) != 0) {
                text_copy(pg->reply[node], sizeof(pg->reply[node]), reply);
                pg->heard[node] = now;
        }
        d->is.told |= bit;
        d->is.follower[node] = (struct data_follower){.stream = streams ? DATA_STREAMING : DATA_CATCHING_UP,
                                                      .behind_bytes = pg_number(rows, row, 4),
                                                      .behind_seconds = (uint32_t)pg_number(rows, row, 6)};
        if (streams && now < pg->heard[node] + ANSWERS_MS)
                d->is.answers |= bit;
        if (d->is.answers & pg->waits & bit && pg_number(rows, row, 3) >= pg->since[node])
                d->is.complete |= bit;
}

/* Records the current WAL position for each of `nodes`, for which commits have just begun to wait. A replica
 * has every acknowledged commit once it has flushed that position. Returns false if the query fails. */
static bool begin_to_wait(struct pg *pg, uint64_t nodes)
{
        PGresult *now =
                nodes == 0 ? NULL
                           : pg_ask(pg->conn, DATA_PATIENCE_MS,
                                    "select pg_wal_lsn_diff(case when pg_is_in_recovery() then "
                                    "pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end, '0/0')",
                                    0, NULL, NULL);

        for (uint8_t i = 0; now != NULL && i < DATA_NODES_MAX; i++)
                if (nodes >> i & 1)
                        pg->since[i] = pg_number(now, 0, 0);
        PQclear(now);
        return nodes == 0 || now != NULL;
}

void pg_wait_look(struct data *d)
{
        static const char sql[] =
                "select application_name, state, sync_priority, pg_wal_lsn_diff(flush_lsn, '0/0'), "
                "greatest(pg_wal_lsn_diff(case when pg_is_in_recovery() then pg_last_wal_replay_lsn() "
                "else pg_current_wal_flush_lsn() end, flush_lsn), 0), reply_time, "
                "floor(extract(epoch from coalesce(replay_lag, interval '0'))) "
                "from pg_stat_replication where application_name like 'haven-%'";
        struct pg *pg = pg_of(d);
        PGresult *rows = pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        uint64_t listed = pg_wait_nodes(d, pg->seen.names);
        bool read = rows != NULL;

        d->seen.silent = rows == NULL;
        see_defined(d);
        for (int i = 0; i < PQntuples(rows); i++) {
                int place = pg->seen.recovery ? 0 : place_in(pg->seen.names, pg_value(rows, i, 0));

                /* A sender has read the current list if its priority equals its position in that list. On a
                 * standby, the expected priority is 0: such a sender releases no commits, and rereads the
                 * list at the promotion. A sender whose replica has confirmed nothing yet also shows no
                 * priority. */
                read = read && atoi(pg_value(rows, i, 2)) == place;
        }
        /* As soon as haven has requested a list without a node, stop reporting that commits wait for that
         * node. The senders may have read the new list before this session has. */
        if (pg->asked_any)
                listed &= pg->asked;
        /* A replica that joins again may have lost its data, so it must reach the present position (K1). */
        pg->waits &= ~(d->want.may_join & ~pg->joining);
        pg->joining = d->want.may_join;
        if (pg->defined && read && begin_to_wait(pg, listed & ~pg->waits))
                pg->waits = listed;
        else
                pg->waits &= pg->defined ? listed : 0;
        if (read)
                text_copy(pg->proven, sizeof(pg->proven), pg->seen.names);
        for (int i = 0; i < PQntuples(rows); i++) {
                uint8_t node = node_of(d, pg_value(rows, i, 0));

                if (node != DATA_NOBODY && node != d->settings.self)
                        see_follower(d, rows, i, node);
        }
        PQclear(rows);
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (d->settings.node[i].name[0] != '\0' && i != d->settings.self)
                        /* Nodes without a WAL sender are reported as DATA_AWAY. */
                        d->is.told |= UINT64_C(1) << i;
        d->is.waits = pg->waits;
}

/* A shutdown waits until each connected replica has received everything, even if the connection is dead. It
 * must not wait for unresponsive or asynchronous replicas. */
void pg_wait_give_up(struct data *d)
{
        static const char sql[] =
                "select pg_terminate_backend(pid) from pg_stat_replication where application_name = $1";
        struct pg *pg = pg_of(d);
        char name[DATA_NAME + 16];
        const char *value = name;

        for (uint8_t i = 0; i < DATA_NODES_MAX && pg->conn != NULL; i++) {
                if (pg->heard[i] == 0 ||
                    (data_now_ms() < pg->heard[i] + SILENT_MS && !(d->want.asynchronous >> i & 1)))
                        continue;
                standby_name(d, i, name);
                PQclear(pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 1, &value, NULL));
        }
}

bool pg_wait_set(struct data *d, uint64_t nodes)
{
        struct pg *pg = pg_of(d);
        const char *names = pg->seen.names;
        bool there = nodes == 0 ? strcmp(names, empty_list(d)) == 0 : pg_wait_nodes(d, names) == nodes;
        char list[4096];

        pg->asked = nodes;
        pg->asked_any = true;
        if (!there) {
                pg_wait_list(d, nodes, list, sizeof(list));
                pg_set(d, "synchronous_standby_names", list);
                return false;
        }
        return pg->waits == nodes && strcmp(pg->proven, names) == 0 && (pg->defined || !d->want.strict);
}
