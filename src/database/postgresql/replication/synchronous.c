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
 * session. Its completion proves that the flag is set.
 *
 * From version 17 on, synchronized_standby_slots makes the consumers of failover slots wait for the same
 * replicas. That parameter is always written before the list, so a process that has read the new list has
 * read the new slots too. */
#include "database/postgresql/postgresql_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* A replica counts as unresponsive after this time without a reply. Replicas normally reply every second. */
#define CONNECT_POLL_MS           10
#define REPLY_TIMEOUT_MS          2500
#define SHUTDOWN_REPLY_TIMEOUT_MS 1600
#define SYNC_SLOTS_CHECK_MS       500
#define SLOT_NAME_SIZE            64
#define DUMMY_STANDBY_NAME        "\"-\","

static void format_standby_name(const struct data_context *d, uint8_t node,
                                char to[static DATA_NAME_SIZE + 16])
{
        text_format(to, DATA_NAME_SIZE + 16, "%s%s", PG_STANDBY_PREFIX, d->settings.node[node].name);
}

static uint8_t find_node_for_standby(const struct data_context *d, const char *standby)
{
        return data_node_find(&d->settings, text_skip_prefix(standby, PG_STANDBY_PREFIX));
}

/* Returns the position of `standby` in `list`, a value of synchronous_standby_names, counting from 1, or 0 if
 * it is not listed. */
static int find_standby_priority(const char *list, const char *standby)
{
        size_t n = strlen(standby);
        int place = 1;

        for (const char *at = strchr(list, '"'); at != nullptr; place++) {
                const char *end = strchr(at + 1, '"');

                if (end == nullptr)
                        return 0;
                if ((size_t)(end - at - 1) == n && strncmp(at + 1, standby, n) == 0)
                        return place;
                at = strchr(end + 1, '"');
        }
        return 0;
}

uint64_t pg_sync_names_parse(const struct data_context *d, const char *list)
{
        char name[DATA_NAME_SIZE + 16];
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                format_standby_name(d, i, name);
                if (d->settings.node[i].name[0] != '\0' && find_standby_priority(list, name) != 0)
                        nodes |= UINT64_C(1) << i;
        }
        return nodes;
}

static void format_standby_list(const struct data_context *d, uint64_t nodes, int dummies, char *to,
                                size_t size)
{
        size_t n = text_format(to, size, "FIRST %d (", __builtin_popcountll(nodes));
        char name[DATA_NAME_SIZE + 16];

        for (int i = 0; i < dummies; i++)
                n += text_format(to + n, size - n, DUMMY_STANDBY_NAME);
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (nodes >> i & 1) {
                        format_standby_name(d, i, name);
                        n += text_format(to + n, size - n, "\"%s\",", name);
                }
        text_format(to + n - 1, size - n + 1, ")");
}

static bool all_priorities_differ(const struct data_context *d, uint64_t nodes, const char *list,
                                  const char *before)
{
        char name[DATA_NAME_SIZE + 16];

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                format_standby_name(d, i, name);
                if (nodes >> i & 1 &&
                    find_standby_priority(list, name) == find_standby_priority(before, name))
                        return false;
        }
        return true;
}

/* Returns the value of synchronous_standby_names for a primary without a synchronous replica. With the
 * setting synchronous-strict, commits must wait even then (replication rule K11). */
static const char *empty_standby_list(const struct data_context *d)
{
        return d->desired.strict ? PG_SYNC_NAMES_BLOCK_ALL : "";
}

void pg_sync_names_build(const struct data_context *d, uint64_t nodes, char *to, size_t size)
{
        const char *before = pg_get_engine(d)->state.sync_names;
        /* Find a number of leading dummy names that gives every node a different position in
         * synchronous_standby_names than before. A WAL sender's priority then shows whether it has read the
         * new value. Each node rules out at most one number, so the loop below ends. */
        int dummies = 0, maximum = __builtin_popcountll(nodes) + 2;

        text_copy(to, size, empty_standby_list(d));
        if (nodes == 0)
                return;
        for (const char *at = before; (at = strstr(at, DUMMY_STANDBY_NAME)) != nullptr;
             at += strlen(DUMMY_STANDBY_NAME))
                dummies++;
        do {
                dummies = (dummies + 1) % maximum;
                format_standby_list(d, nodes, dummies, to, size);
        } while (!all_priorities_differ(d, nodes, to, before));
}

static void send_checkpoint_when_connected(struct pg_engine *pg, uint32_t ms)
{
        if (pg_wait_for_connect(pg->checkpoint_conn, ms) &&
            PQsendQuery(pg->checkpoint_conn, "checkpoint") != 1) {
                PQfinish(pg->checkpoint_conn);
                pg->checkpoint_conn = nullptr;
        }
}

/* The checkpoint is requested on a new connection, which is opened after haven has seen the reload take
 * effect. The postmaster both forwards the reload signal and accepts connections, so it has signaled the
 * checkpointer by the time it accepts this connection. */
void pg_start_checkpoint(struct data_context *d, bool proves)
{
        struct pg_engine *pg = pg_get_engine(d);
        char port[16];
        const struct pg_connect_option options[] = {
                {"host", pg->postmaster.socket_dir}, {"port", port},
                {"user", d->settings.user},          {"dbname", PQdb(pg->conn)},
                {"application_name", "haven"},       {nullptr, nullptr}};

        if (pg->checkpoint_conn != nullptr)
                return;
        text_format(port, sizeof(port), "%u", pg->postmaster.port);
        pg->checkpoint_conn = pg_begin_connect(options);
        pg->checkpoint_verifies_sync = proves;
        send_checkpoint_when_connected(pg, DATA_TIMEOUT_MS);
}

static void poll_checkpoint(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (pg->checkpoint_conn == nullptr)
                return;
        if (pg_is_connecting(pg->checkpoint_conn)) {
                send_checkpoint_when_connected(pg, CONNECT_POLL_MS);
                return;
        }
        if (PQconsumeInput(pg->checkpoint_conn) == 1 && PQisBusy(pg->checkpoint_conn))
                return;
        auto_pqclear PGresult *result = PQgetResult(pg->checkpoint_conn);
        bool done = PQresultStatus(result) == PGRES_COMMAND_OK;
        PQfinish(pg->checkpoint_conn);
        pg->checkpoint_conn = nullptr;
        if (done && pg->checkpoint_verifies_sync && pg->state.sync_names[0] != '\0') {
                pg->sync_enforced = true;
                text_copy(pg->sync_enforced_for, sizeof(pg->sync_enforced_for), pg->state.start_time);
                pg_save_engine_state(d);
        }
}

/* Updates pg->sync_enforced, which is true if commits are known to honor synchronous_standby_names. If that
 * is not known yet, starts a checkpoint, whose completion proves it (see the top of this file). */
static void verify_sync_enforced(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool there = pg->state.sync_names[0] != '\0';

        poll_checkpoint(d);
        if (!there) {
                pg->sync_enforced = pg->checkpoint_verifies_sync = false;
                if (pg->sync_enforced_for[0] != '\0') {
                        pg->sync_enforced_for[0] = '\0';
                        pg_save_engine_state(d);
                }
        } else if (pg->sync_enforced && strcmp(pg->sync_enforced_for, pg->state.start_time) != 0) {
                text_copy(pg->sync_enforced_for, sizeof(pg->sync_enforced_for), pg->state.start_time);
                pg_save_engine_state(d);
        } else if (!pg->sync_enforced && strcmp(pg->sync_enforced_for, pg->state.start_time) == 0) {
                /* According to the state file, an earlier haven-data process has verified that this server
                 * process honors synchronous_standby_names. */
                pg->sync_enforced = true;
        } else if (!pg->sync_enforced && pg->checkpoint_conn == nullptr) {
                pg_start_checkpoint(d, true);
        }
}

static void update_replica_state(struct data_context *d, const PGresult *rows, int row, uint8_t node)
{
        struct pg_engine *pg = pg_get_engine(d);
        const char *reply = pg_get_string(rows, row, 5);
        bool streams = strcmp(pg_get_string(rows, row, 1), "streaming") == 0;
        uint64_t bit = UINT64_C(1) << node, now = data_now_ms();

        if (strcmp(reply, pg->reply_timestamp[node]) != 0) {
                text_copy(pg->reply_timestamp[node], sizeof(pg->reply_timestamp[node]), reply);
                pg->last_reply_at[node] = now;
        }
        d->observed.reported_replicas |= bit;
        d->observed.replica[node] = (struct data_replica_progress){
                .stream = streams ? DATA_STREAM_STREAMING : DATA_STREAM_CATCHING_UP,
                .behind_bytes = pg_get_number(rows, row, 4),
                .behind_seconds = (uint32_t)pg_get_number(rows, row, 6)};
        if (streams && now < pg->last_reply_at[node] + REPLY_TIMEOUT_MS)
                d->observed.answers |= bit;
        if (d->observed.answers & pg->sync_nodes & bit &&
            pg_get_number(rows, row, 3) >= pg->sync_start_lsn[node])
                d->observed.complete |= bit;
}

/* Records the current WAL position for each of `nodes`, for which commits have just begun to wait. A replica
 * has every acknowledged commit once it has flushed that position. Returns false if the query fails. */
static bool record_sync_start_lsn(struct pg_engine *pg, uint64_t nodes)
{
        auto_pqclear PGresult *now =
                nodes == 0
                        ? nullptr
                        : pg_select(pg->conn,
                                    "select pg_wal_lsn_diff(case when pg_is_in_recovery() then "
                                    "pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end, '0/0')");

        for (uint8_t i = 0; now != nullptr && i < DATA_NODES_MAX; i++)
                if (nodes >> i & 1)
                        pg->sync_start_lsn[i] = pg_get_number(now, 0, 0);
        return nodes == 0 || now != nullptr;
}

void pg_inspect_replicas(struct data_context *d)
{
        static const char sql[] =
                "select application_name, state, sync_priority, pg_wal_lsn_diff(flush_lsn, '0/0'), "
                "greatest(pg_wal_lsn_diff(case when pg_is_in_recovery() then pg_last_wal_replay_lsn() "
                "else pg_current_wal_flush_lsn() end, flush_lsn), 0), reply_time, "
                "floor(extract(epoch from coalesce(replay_lag, interval '0'))) "
                "from pg_stat_replication where application_name like 'haven-%'";
        struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *rows = pg_select(pg->conn, sql);
        uint64_t listed = pg_sync_names_parse(d, pg->state.sync_names);
        bool read = rows != nullptr;

        d->inspection.unresponsive = rows == nullptr;
        verify_sync_enforced(d);
        for (int i = 0; i < PQntuples(rows); i++) {
                int place = pg->state.in_recovery
                                    ? 0
                                    : find_standby_priority(pg->state.sync_names, pg_get_string(rows, i, 0));

                /* A WAL sender has read the current synchronous_standby_names if its priority equals its
                 * position in that list. On a standby, the expected priority is 0: such a sender releases no
                 * commits, and rereads the list at the promotion. A sender whose replica has confirmed
                 * nothing yet also shows no priority. */
                read = read && atoi(pg_get_string(rows, i, 2)) == place;
        }
        /* As soon as haven has asked to remove a node from synchronous_standby_names, stop reporting that
         * commits wait for that node. The WAL senders may have read the new list before this session has. */
        if (pg->sync_requested)
                listed &= pg->requested_sync_nodes;
        /* A replica that starts a new attempt to become synchronous may have lost its data. Forget its
         * earlier progress, so that it must reach the primary's present position (replication rule K1). */
        pg->sync_nodes &= ~(d->desired.may_join & ~pg->joining);
        pg->joining = d->desired.may_join;
        if (pg->sync_enforced && read && record_sync_start_lsn(pg, listed & ~pg->sync_nodes))
                pg->sync_nodes = listed;
        else
                pg->sync_nodes &= pg->sync_enforced ? listed : 0;
        if (read)
                text_copy(pg->verified_sync_names, sizeof(pg->verified_sync_names), pg->state.sync_names);
        for (int i = 0; i < PQntuples(rows); i++) {
                uint8_t node = find_node_for_standby(d, pg_get_string(rows, i, 0));

                if (node != DATA_NO_NODE && node != d->settings.self)
                        update_replica_state(d, rows, i, node);
        }
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (d->settings.node[i].name[0] != '\0' && i != d->settings.self)
                        /* Nodes without a WAL sender are reported as DATA_STREAM_DISCONNECTED. */
                        d->observed.reported_replicas |= UINT64_C(1) << i;
        d->observed.waits = pg->sync_nodes;
}

/* A shutdown waits until each connected replica has received everything, even if the connection is dead. It
 * must not wait for unresponsive or asynchronous replicas. */
void pg_disconnect_slow_replicas(struct data_context *d)
{
        static const char sql[] =
                "select pg_terminate_backend(pid) from pg_stat_replication where application_name = $1";
        struct pg_engine *pg = pg_get_engine(d);
        char name[DATA_NAME_SIZE + 16];
        const char *value = name;

        for (uint8_t i = 0; i < DATA_NODES_MAX && pg->conn != nullptr; i++) {
                if (pg->last_reply_at[i] == 0 ||
                    (data_now_ms() < pg->last_reply_at[i] + SHUTDOWN_REPLY_TIMEOUT_MS &&
                     !(d->desired.asynchronous >> i & 1)))
                        continue;
                format_standby_name(d, i, name);
                PQclear(pg_query(pg->conn, DATA_TIMEOUT_MS, sql, 1, &value, nullptr));
        }
}

/* Appends the slots that the user's files list, such as those of standbys outside the cluster. PostgreSQL
 * would reject the whole value because of one invalid name. */
static void append_user_sync_slots(const struct data_context *d, char *to, size_t size)
{
        const char *list = pg_conf_value(&pg_get_engine(d)->files.conf, PG_SYNC_SLOTS_PARAMETER, "");
        char slot[SLOT_NAME_SIZE];

        while (pg_conf_next_item(&list, slot, sizeof(slot))) {
                size_t n = strlen(to);

                for (char *c = slot; *c != '\0'; c++)
                        *c = (char)tolower((unsigned char)*c);
                if (slot[0] != '\0' && slot[strspn(slot, "abcdefghijklmnopqrstuvwxyz0123456789_")] == '\0' &&
                    !text_starts_with(slot, PG_SLOT_PREFIX) && n + strlen(slot) + 1 < size)
                        text_format(to + n, size - n, "%s%s", n == 0 ? "" : ",", slot);
        }
}

/* Builds the value of synchronized_standby_slots for the synchronous replicas `nodes`. In strict mode without
 * such a replica, consumers must wait as commits do, so all other nodes are listed. */
static void format_sync_slots(const struct data_context *d, uint64_t nodes, char *to, size_t size)
{
        uint64_t listed = nodes == 0 && d->desired.strict ? ~(UINT64_C(1) << d->settings.self) : nodes;
        char slot[SLOT_NAME_SIZE];
        size_t n = 0;

        to[0] = '\0';
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (listed >> i & 1 && d->settings.node[i].name[0] != '\0') {
                        pg_slot_name(d, i, slot, sizeof(slot));
                        n += text_format(to + n, size - n, "%s%s", n == 0 ? "" : ",", slot);
                }
        append_user_sync_slots(d, to, size);
}

/* Sets synchronized_standby_slots if the list is about to change (`changing`), or if the parameter has
 * another value for any other reason. Returns false if that fails. */
static bool set_sync_slots(struct data_context *d, uint64_t nodes, bool changing)
{
        struct pg_engine *pg = pg_get_engine(d);
        char slots[4096];

        if (pg->install.version < PG_VERSION_FAILOVER_SLOTS ||
            (!changing && data_now_ms() < pg->sync_slots_due))
                return true;
        format_sync_slots(d, nodes, slots, sizeof(slots));
        auto_pqclear PGresult *shown =
                changing ? nullptr : pg_select(pg->conn, "show " PG_SYNC_SLOTS_PARAMETER);
        bool differs = changing || (shown != nullptr && strcmp(pg_get_string(shown, 0, 0), slots) != 0);

        pg->sync_slots_due = data_now_ms() + SYNC_SLOTS_CHECK_MS;
        return !differs || pg_set_parameter(d, PG_SYNC_SLOTS_PARAMETER, slots);
}

bool pg_set_sync_replicas(struct data_context *d, uint64_t nodes)
{
        struct pg_engine *pg = pg_get_engine(d);
        const char *names = pg->state.sync_names;
        bool there = nodes == 0 ? strcmp(names, empty_standby_list(d)) == 0
                                : pg_sync_names_parse(d, names) == nodes;
        char list[4096];

        pg->requested_sync_nodes = nodes;
        pg->sync_requested = true;
        /* A failure must keep a replica from being added, but not a failed one from being removed. */
        if (!set_sync_slots(d, nodes, !there) && (nodes & ~pg_sync_names_parse(d, names)) != 0)
                return false;
        if (!there) {
                pg_sync_names_build(d, nodes, list, sizeof(list));
                pg_set_parameter(d, "synchronous_standby_names", list);
                return false;
        }
        return pg->sync_nodes == nodes && strcmp(pg->verified_sync_names, names) == 0 &&
               (pg->sync_enforced || !d->desired.strict);
}
