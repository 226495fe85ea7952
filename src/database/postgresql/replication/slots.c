/* Maintains the physical replication slots that each PostgreSQL server has for the other nodes of the
 * group. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <string.h>

void pg_slot_name(const struct data_context *d, uint8_t node, char *to, size_t size)
{
        const char *name = d->settings.node[node].name;
        size_t n = text_format(to, size, "%s%s", PG_SLOT_PREFIX, name);
        bool changed = false;

        for (char *c = to; *c != '\0'; c++) {
                if (*c >= 'A' && *c <= 'Z')
                        *c += 'a' - 'A';
                else if (*c == '-' || *c == '.')
                        *c = '_';
                else
                        continue;
                changed = true;
        }
        /* Append a hash of the original name, because two node names could otherwise map to the same slot
         * name. */
        if (changed)
                text_format(to + n, size - n, "_%08x", (unsigned int)text_hash(name));
}

bool pg_slot_create(PGconn *conn, const char *name, bool reserve_wal)
{
        const char *values[] = {name, reserve_wal ? "true" : "false"};
        auto_pqclear PGresult *r =
                pg_query(conn, DATA_TIMEOUT_MS, "select pg_create_physical_replication_slot($1, $2)", 2,
                         values, nullptr);

        return r != nullptr;
}

void pg_slot_drop(PGconn *conn, const char *name)
{
        PQclear(pg_query(conn, DATA_TIMEOUT_MS, "select pg_drop_replication_slot($1)", 1, &name, nullptr));
}

/* Returns the other node that a slot belongs to, or DATA_NO_NODE if there is none in this group. */
static uint8_t find_node_for_slot(const struct data_context *d, const char *slot)
{
        char name[64];

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                if (d->settings.node[i].name[0] == '\0' || i == d->settings.self)
                        continue;
                pg_slot_name(d, i, name, sizeof(name));
                if (strcmp(slot, name) == 0)
                        return i;
        }
        return DATA_NO_NODE;
}

void pg_slots_maintain(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool leads = !pg->state.in_recovery;
        uint64_t there = 0;
        char name[64];
        auto_pqclear PGresult *rows = pg_select(
                pg->conn, "select slot_name, restart_lsn is not null, coalesce(wal_status = 'lost', false) "
                          "from pg_replication_slots where slot_type = 'physical' and not active "
                          "and slot_name like 'haven\\_%' union all "
                          "select slot_name, null, null from pg_replication_slots where active");

        if (rows == nullptr)
                return;
        for (int i = 0; i < PQntuples(rows); i++) {
                const char *slot = pg_get_string(rows, i, 0);
                uint8_t node = find_node_for_slot(d, slot);
                bool active = PQgetisnull(rows, i, 1), keeps = pg_get_bool(rows, i, 1);

                if (active || (node != DATA_NO_NODE && keeps == leads && !pg_get_bool(rows, i, 2))) {
                        there |= node == DATA_NO_NODE ? 0 : UINT64_C(1) << node;
                        continue;
                }
                pg_slot_drop(pg->conn, slot);
        }
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                if (d->settings.node[i].name[0] == '\0' || i == d->settings.self || there >> i & 1)
                        continue;
                pg_slot_name(d, i, name, sizeof(name));
                pg_slot_create(pg->conn, name, leads);
        }
        pg_user_slots_maintain(d);
}
