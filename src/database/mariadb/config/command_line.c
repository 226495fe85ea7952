/* The options with which haven-data starts the MariaDB server. */
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/family.h"

#include "database/tls/certificate.h"

/* From 11.4 on, the server creates a certificate by itself. */
static void add_certificate(const struct data_context *d, const struct maria_config *c,
                            struct maria_cmdline *o)
{
        const char *certificate =
                c->has_tls_options || c->version >= 110400 ? nullptr : data_provide_certificate(d);

        if (certificate == nullptr)
                return;
        maria_cmdline_add(o, "--ssl-cert=%s", certificate);
        maria_cmdline_add(o, "--ssl-key=%s", certificate);
}

/* The command line overrides the option files, so haven does not have to edit them. The server always starts
 * as a read-only replica. haven-databases(5) lists these options. */
void maria_cmdline_build(const struct data_context *d, struct maria_cmdline *o, bool keep_tail, bool filtered)
{
        const struct maria_engine *m = d->engine_state;
        const struct maria_config *c = &m->config;
        char bind[MARIA_BIND_ADDRESS_SIZE];

        o->argc = o->used = 0;
        maria_cmdline_add(o, "%s", m->server_path);
        if (c->file[0] != '\0')
                maria_cmdline_add(o, "--defaults-file=%s", filtered ? m->options_path : c->file);
        else
                maria_cmdline_add(o, "--no-defaults");
        maria_cmdline_add(o, "--datadir=%s", d->settings.data);
        maria_cmdline_add(o, "--socket=%s", c->socket);
        maria_cmdline_add(o, "--port=%u", c->port);
        maria_cmdline_add(o, "--pid-file=%s/haven.pid", d->settings.data);
        if (c->skip_networking)
                maria_cmdline_add(o, "--skip-networking=0");
        maria_cmdline_add(o, "--ignore-db-dirs=" MARIA_PRIVATE_DIR);
        maria_cmdline_add(o, "--read-only=1");
        maria_cmdline_add(o, "--event-scheduler=OFF");
        maria_cmdline_add(o, "--skip-slave-start");
        maria_cmdline_add(o, "--init-rpl-role=%s", keep_tail ? "MASTER" : "SLAVE");
        maria_cmdline_add(o, "--server-id=%u", maria_random_id());
        maria_cmdline_add(o, "--log-bin=%s", c->log_bin);
        maria_cmdline_add(o, "--log-bin-index=%s", c->log_index);
        if (!c->has_binlog_expiry)
                maria_cmdline_add(o, "--binlog-expire-logs-seconds=259200");
        /* start_replication() enables parallel replication later. */
        maria_cmdline_add(o, "--slave-parallel-threads=0");
        maria_cmdline_add(o, "--relay-log=" MARIA_RELAY_LOG_NAME);
        maria_cmdline_add(o, "--relay-log-index=" MARIA_RELAY_LOG_NAME ".index");
        maria_cmdline_add(o, "--relay-log-info-file=relay-log.info");
        maria_cmdline_add(o, "--master-info-file=master.info");
        /* Relay log recovery would discard the relay log, including transactions that this replica has
         * acknowledged. */
        maria_cmdline_add(o, "--relay-log-recovery=0");
        maria_cmdline_add(o, "--log-slave-updates=1");
        maria_cmdline_add(o, "--gtid-strict-mode=1");
        /* A replica that skips or alters transactions is not a faithful copy. */
        maria_cmdline_add(o, "--slave-skip-errors=OFF");
        maria_cmdline_add(o, "--slave-exec-mode=STRICT");
        maria_cmdline_add(o, "--slave-run-triggers-for-rbr=NO");
        maria_cmdline_add(o, "--replicate-events-marked-for-skip=REPLICATE");
        /* Replicate rows, not statements. A statement can have a different result on a replica, and nothing
         * would reveal that. */
        maria_cmdline_add(o, "--binlog-format=ROW");
        maria_cmdline_add(o, "--loose-debug-no-sync=0");
        maria_cmdline_add(o, "--sync-binlog=1");
        maria_cmdline_add(o, "--innodb-flush-log-at-trx-commit=1");
        maria_cmdline_add(o, "--flush=1"); /* Flushes MyISAM tables to disk after each statement. */
        maria_cmdline_add(o, "--slave-net-timeout=5");
        maria_cmdline_add(o, "--rpl-semi-sync-master-enabled=0");
        maria_cmdline_add(o, "--rpl-semi-sync-slave-enabled=0");
        maria_cmdline_add(o, "--rpl-semi-sync-slave-kill-conn-timeout=1");
        maria_cmdline_add(o, "--rpl-semi-sync-master-wait-point=AFTER_SYNC");
        maria_cmdline_add(o, "--rpl-semi-sync-master-wait-no-slave=1");
        maria_cmdline_add(o, "--rpl-semi-sync-master-timeout=9223372036854775807");
        add_certificate(d, c, o);
        /* This option comes last because it can be long. haven recognizes a server that it has started by the
         * --relay-log option, and process_has_argument() reads only the beginning of the command line. */
        if (maria_build_bind_address(&d->settings, c, bind))
                maria_cmdline_add(o, "--bind-address=%s", bind);
}
