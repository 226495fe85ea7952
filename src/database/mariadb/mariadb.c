/* Entry points of haven-data's engine for MariaDB 10.5 and later. See engine.h and family.h. */
#include "database/mariadb/accounts.h"
#include "database/mariadb/replication/acknowledge.h"
#include "database/mariadb/replication/fetch.h"
#include "database/mariadb/replication/local_gtids.h"
#include "database/mariadb/replication/strict_mode.h"
#include "database/mariadb/table_scan.h"
#include "database/mariadb/upgrade.h"
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/config/compatibility.h"
#include "database/mysql_family/config/validate.h"
#include "database/mysql_family/family.h"

#include "base/path.h"
#include "base/text.h"

#include <sodium.h>
#include <string.h>
#include <unistd.h>

#define SESSION_SQL                                                                                                   \
        "set session autocommit = 1, sql_mode = '', slow_query_log = 0, max_statement_time = 0, sql_big_selects = 1," \
        " sql_select_limit = 18446744073709551615, group_concat_max_len = 65536"

static bool accept_installation(const struct data_settings *s, const char *server, const char *banner,
                                unsigned version, char why[static DATA_TEXT_SIZE])
{
        static const char remedy[] =
                "the mariadb section supports only MariaDB; use a mysql section for MySQL 8.0 and 8.4, and otherwise the OCF agent heartbeat:mysql (see haven-agents(5))";

        if (strstr(banner, "MariaDB") == nullptr)
                text_format(why, DATA_TEXT_SIZE, "%s is %s %u.%u.%u, but %s", server,
                            strstr(banner, "Percona") != nullptr ? "Percona Server" : "MySQL",
                            version / 10000, version / 100 % 100, version % 100, remedy);
        else if (access(PATH_FORMAT("%s/mysql.ibd", s->data), F_OK) == 0)
                text_format(why, DATA_TEXT_SIZE, "%s is a data directory of MySQL or Percona Server, but %s",
                            s->data, remedy);
        else
                return true;
        return false;
}

static uint64_t finish_inspection(struct data_context *d)
{
        maria_strict_unlock_writes_if_done(d);
        maria_local_gtids_update(d);
        return maria_fetch_update_survivors(d);
}

/* Derives a 32-character password from the replication secret that the nodes share, because MariaDB silently
 * truncates longer replication passwords. */
static void derive_password(const struct data_settings *s, char password[static 33])
{
        static const char purpose[] = "haven mariadb";
        uint8_t hash[16];

        crypto_generichash(hash, sizeof(hash), (const uint8_t *)s->secret, strlen(s->secret),
                           (const uint8_t *)purpose, sizeof(purpose) - 1);
        sodium_bin2hex(password, 33, hash, sizeof(hash));
}

static struct maria_engine engine_state = {.owner = DATA_NO_NODE};

static bool detect_installation(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        static const char *const names[] = {"mariadbd", "mysqld", nullptr};
        unsigned version;

        d->engine_state = &engine_state;
        if (!maria_find_program(&d->settings, names, engine_state.server_path, why) ||
            maria_detect_version(&d->settings, engine_state.server_path, &version, why) != 0 ||
            maria_config_read(&d->settings, &engine_state.config, why) != 0)
                return false;
        engine_state.config.version = version;
        return true;
}

static bool prepare_engine(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        if (!maria_config_is_supported(&engine_state.config, why))
                return false;
        derive_password(&d->settings, engine_state.password);
        data_state_path(&d->settings, "mariadb.log", engine_state.log_path, sizeof(engine_state.log_path));
        data_state_path(&d->settings, "mariadb.cnf", engine_state.options_path,
                        sizeof(engine_state.options_path));
        return true;
}

const struct maria_flavor maria_flavor = {
        .name = "MariaDB",
        .source = "master",
        .replica = "slave",
        .socket_authentication = "via unix_socket",
        .user_name_max = MARIA_USER_SIZE - 1,
        .session_sql = SESSION_SQL,
        .local_session_sql = SESSION_SQL
        ", sql_log_bin = 0, sql_log_off = 1, lock_wait_timeout = 1, sql_safe_updates = 0,"
        " wait_timeout = 31536000, idle_transaction_timeout = 0, enforce_storage_engine = NULL, old_passwords = 0",
        .probe_sql = "set statement lock_wait_timeout = 1, max_statement_time = 0, sql_big_selects = 1 "
                     "for select 1 from mysql.gtid_slave_pos where domain_id = 0 limit 1",
        .disk_full_sql =
                "select count(*) from information_schema.processlist where state = 'Waiting for someone to free space'",
        .replicas_sql =
                "select 'open', user, 0 from mysql.global_priv where user like "
                "'" MARIA_SYNC_USER_PREFIX
                "%' and coalesce(json_value(priv, '$.account_locked'), '0') in ('0', 'false')"
                " union all select case when command like 'Binlog%' then 'runs' when command like 'Slave%' then 'source' else 'write' end, user, id"
                " from information_schema.processlist where command like 'Binlog Dump%' or command in ('Slave_IO', 'Slave_SQL')"
                " or (time > 1 and lower(state) in ('copy to tmp table', 'altering table', 'enabling keys', 'repair by sorting'))"
                " union all select 'write', '', 0 from information_schema.innodb_trx where trx_rows_modified >= " MARIA_LONG_WRITE_ROWS,
        .readiness_sql = "select case when @@global.tx_read_only then 'tx_read_only'"
                         " when @@global.innodb_read_only then 'innodb_read_only'"
                         " when @@global.innodb_force_recovery > 3 then 'innodb_force_recovery' else '' end,"
                         " @@global.have_ssl = 'YES', @@global.port",
        .settings_sql = MARIA_SETTINGS_SQL,
        .binlog_filter_sql = "show master status",
        .detect_installation = detect_installation,
        .prepare_engine = prepare_engine,
        .accept_installation = accept_installation,
        .option_groups = (char *const[4]){"--mariadbd"},
        .default_binlog = "haven-bin",
        .bind_list_version = 101100,
        .needs_own_tmpdir = true,
        .locked_files = (const char *const[]){"ibdata1", "aria_log_control", nullptr},
        .find_nontransactional_tables = maria_find_nontransactional_tables,
        .build_validation_command = maria_build_validation_command,
        .find_conflicts = maria_find_conflicts,
        .print_changes = maria_print_changes,
        .global_lock_states = "'Waiting for backup lock'",
        .kill_completes_commit = true,
        .build_command_line = maria_cmdline_build,
        .start_creation = maria_start_creation,
        .read_on_disk_state = maria_read_binlog_end,
        .query_variables = maria_query_variables,
        .query_replication = maria_query_replication,
        .finish_inspection = finish_inspection,
        .prepare_server = maria_prepare_server,
        .upgrade_tables = maria_upgrade_tables,
        .start_replica_server = maria_start_replica_server,
        .apply_until = maria_apply_until,
        .block_writes = maria_block_writes,
        .unlock_only_account = maria_accounts_allow_acks_only_from,
        .record_sync_start = maria_record_sync_start,
        .has_reached_sync_start = maria_has_reached_sync_start,
        .break_strict_deadlock = maria_strict_break_deadlock,
        .build_peer_query = maria_build_peer_query,
        .handle_peer_result = maria_handle_peer_result,
        .begin_copy = maria_begin_copy,
        .continue_copy = maria_continue_copy,
        .serve_copies = maria_serve_clone_requests,
        .exclude_from_audit = maria_accounts_exclude_from_audit,
        .accept_restored_data = maria_accept_restored_data,
};

static const struct data_role_phases phases = {
        .start_as_primary = maria_start_as_primary,
        .promote = maria_promote,
        .update_sync_set = maria_update_sync_set,
        .serve = maria_serve_and_acknowledge,
        .demote = maria_demote_if_primary,
        .resynchronize = maria_resynchronize,
        .start_as_replica = maria_start_as_replica,
        .follow = maria_follow,
};

const struct data_engine data_engine = {
        .sync_set_max = 2,
        .init = maria_init,
        .inspect = maria_inspect,
        .phases = &phases,
        .step_to_shutdown = maria_step_to_shutdown,
        .can_resume = maria_can_resume,
        .shutdown_file = "aria_log_control",
        .probe = maria_probe_server,
        .kill_blocking_sessions = maria_kill_blocking_sessions,
        .end_client_sessions = maria_end_client_sessions,
        .check_config = maria_print_compatibility,
        .write_trial_config = maria_write_trial_options,
        .operations = &maria_operations,
};
