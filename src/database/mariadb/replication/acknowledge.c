/* Acknowledges commits on behalf of the synchronous replica (acknowledge.h). */
#include "database/mariadb/replication/acknowledge.h"

#include "database/mysql_family/family.h"

#include <mariadb_rpl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

/* The next inspection would take this connection for a replica outside the cluster. */
static void await_end_of_dump(MYSQL *sql)
{
        struct pollfd fd = {.fd = (int)mysql_get_socket(sql), .events = POLLIN};
        uint64_t deadline = data_now_ms() + DATA_TIMEOUT_MS;
        char unused[16384];

        while (data_now_ms() < deadline && poll(&fd, 1, DATA_TIMEOUT_MS) == 1 &&
               recv(fd.fd, unused, sizeof(unused), MSG_DONTWAIT) > 0)
                ;
}

/* The server takes the position at which a semi-synchronous dump begins for an acknowledgment. */
static void acknowledge_position(struct data_context *d, struct maria_peer *p)
{
        static const char prepare[] = "set @rpl_semi_sync_slave = 1, @mariadb_slave_capability = 4,"
                                      " @master_binlog_checksum = @@global.binlog_checksum";
        MYSQL *sql = maria_open_connection(d);
        MARIADB_RPL *dump =
                sql != nullptr && mysql_query(sql, prepare) == 0 ? mariadb_rpl_init(sql) : nullptr;

        if (dump != nullptr) {
                mariadb_rpl_optionsv(dump, MARIADB_RPL_FILENAME, p->read_file, strlen(p->read_file));
                mariadb_rpl_optionsv(dump, MARIADB_RPL_START, (unsigned long)p->read_offset);
                mariadb_rpl_optionsv(dump, MARIADB_RPL_FLAGS, MARIADB_RPL_BINLOG_DUMP_NON_BLOCK);
                if (mariadb_rpl_open(dump) == 0)
                        await_end_of_dump(sql);
                mariadb_rpl_close(dump);
        }
        maria_close(&sql);
        p->read_file[0] = '\0';
}

enum data_step_result maria_serve_and_acknowledge(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (__builtin_popcountll(m->sync_nodes) == 1 && m->sync_nodes == m->state.semisync_nodes &&
            m->sync_nodes == d->desired.wait) {
                uint8_t node = (uint8_t)__builtin_ctzll(m->sync_nodes);
                struct maria_peer *p = &m->peer[node];

                if (maria_commits_predate_connection(m, node) && p->is_receiving && p->read_file[0] != '\0' &&
                    p->started_at >= p->connected_at && gtid_set_includes(&p->received, &m->state.binlog_pos))
                        acknowledge_position(d, p);
        }
        return maria_serve(d);
}
