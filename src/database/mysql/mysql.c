/* Entry points of haven-data's engine for MySQL 8.0 and 8.4. See engine.h and mysqld.h. */
#include "database/mysql/mysqld.h"
#include "database/mysql/table_scan.h"

#include "base/text.h"
#include "database/mysql_family/config/compatibility.h"

#include <sodium.h>
#include <string.h>

#define SESSION_SQL                                                                                                       \
        "set session autocommit = 1, sql_mode = '', max_execution_time = 0, long_query_time = 3600, sql_big_selects = 1," \
        " sql_select_limit = 18446744073709551615"

static const char replicas_sql[] =
        "select 'open', user, 0 from mysql.user where user like '" MARIA_SYNC_USER_PREFIX
        "%' and account_locked = 'N'"
        " union all select case when command like 'Binlog%' then 'runs' when user = 'system user' then 'source' else 'write' end, user, id"
        " from information_schema.processlist where command like 'Binlog Dump%' or (user = 'system user' and command = 'Connect')"
        " or (time > 1 and lower(state) in ('copy to tmp table', 'altering table'))"
        " union all select 'write', '', 0 from information_schema.innodb_trx where trx_rows_modified >= " MARIA_LONG_WRITE_ROWS;

static const char settings_sql[] =
        "select lower(variable_name), ifnull(variable_value, '') from performance_schema.global_variables"
        " where variable_name in ('autocommit', 'auto_increment_increment', 'binlog_encryption', 'character_set_server',"
        " 'collation_server', 'default_table_encryption', 'explicit_defaults_for_timestamp', 'group_concat_max_len',"
        " 'init_connect', 'innodb_ft_min_token_size', 'innodb_strict_mode', 'local_infile', 'log_bin_trust_function_creators',"
        " 'lower_case_table_names', 'max_allowed_packet', 'max_connections', 'max_execution_time', 'max_user_connections',"
        " 'require_secure_transport', 'skip_name_resolve', 'sql_mode', 'sql_require_primary_key', 'time_zone',"
        " 'transaction_isolation', 'version', 'wait_timeout')"
        " union all select 'the system time zone (minutes from UTC in January/July)', concat("
        " timestampdiff(minute, '2026-01-15', convert_tz('2026-01-15', '+00:00', 'SYSTEM')), '/',"
        " timestampdiff(minute, '2026-07-15', convert_tz('2026-07-15', '+00:00', 'SYSTEM')))"
        " union all select 'plugins', ifnull(group_concat(lower(plugin_name) order by plugin_name), '')"
        " from information_schema.plugins where plugin_status = 'ACTIVE' and plugin_library is not null";

static char version_group[16]; /* The option group of the server's series, such as "mysqld-8.4". */

static struct mysqld_engine engine_state = {.base.owner = DATA_NO_NODE, .primary.node = DATA_NO_NODE};

/* Derives the password from the replication secret that the nodes share. It has the 32 characters that replication
 * allows, and its prefix satisfies the usual policies of validate_password. */
static void derive_password(const struct data_settings *s, char password[static 33])
{
        static const char purpose[] = "haven mysql", prefix[] = "Hv7-Qz3+X.";
        uint8_t hash[16];

        crypto_generichash(hash, sizeof(hash), (const uint8_t *)s->secret, strlen(s->secret),
                           (const uint8_t *)purpose, sizeof(purpose) - 1);
        text_copy(password, 33, prefix);
        sodium_bin2base64(password + strlen(prefix), 33 - strlen(prefix), hash, sizeof(hash),
                          sodium_base64_VARIANT_URLSAFE_NO_PADDING);
}

static bool detect_installation(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        static const char *const names[] = {"mysqld", nullptr};
        struct maria_engine *m = &engine_state.base;
        unsigned version;

        d->engine_state = &engine_state;
        if (!maria_find_program(&d->settings, names, m->server_path, why) ||
            maria_detect_version(&d->settings, m->server_path, &version, why) != 0)
                return false;
        text_format(version_group, sizeof(version_group), "mysqld-%u.%u", version / 10000,
                    version / 100 % 100);
        if (maria_config_read(&d->settings, &m->config, why) != 0)
                return false;
        m->config.version = version;
        return true;
}

static bool prepare_engine(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        struct maria_engine *m = &engine_state.base;

        derive_password(&d->settings, m->password);
        data_state_path(&d->settings, "mysql.log", m->log_path, sizeof(m->log_path));
        /* The distribution's AppArmor profile lets the server read the data directory, but not haven's state. */
        text_format(m->options_path, sizeof(m->options_path), "%s/" MARIA_PRIVATE_DIR "/mysql.cnf",
                    d->settings.data);
        return true;
}

const struct maria_flavor maria_flavor = {
        .name = "MySQL",
        .source = "source",
        .replica = "replica",
        .socket_authentication = "with auth_socket",
        .user_name_max = 32,
        .session_sql = SESSION_SQL,
        .local_session_sql = SESSION_SQL
        ", sql_log_bin = 0, sql_log_off = 1, lock_wait_timeout = 1, sql_safe_updates = 0, wait_timeout = 31536000",
        .probe_sql =
                "select /*+ set_var(lock_wait_timeout = 1) set_var(max_execution_time = 0) set_var(sql_big_selects = on) */ 1 from mysql.engine_cost where cost_name = 'io_block_read_cost' limit 1",
        /* A commit that cannot write the binary log does not show that in its state. */
        .disk_full_sql =
                "select count(*) from information_schema.processlist where state = 'Waiting for disk space'"
                " or (state = 'waiting for handler commit' and time > 1)",
        .replicas_sql = replicas_sql,
        .readiness_sql =
                "select case when @@global.transaction_read_only then 'transaction_read_only'"
                " when @@global.offline_mode then 'offline_mode' when @@global.innodb_read_only then 'innodb_read_only'"
                " when @@global.innodb_force_recovery > 0 then 'innodb_force_recovery' else '' end,"
                " exists (select 1 from performance_schema.global_status where variable_name = 'Ssl_server_not_after' and variable_value <> ''),"
                " @@global.port",
        .settings_sql = settings_sql,
        .detect_installation = detect_installation,
        .prepare_engine = prepare_engine,
        .accept_installation = mysqld_accept_installation,
        .option_groups = (char *const[4]){"--show", "mysqld", "server", version_group},
        .default_binlog = "binlog",
        .default_event_scheduler = true,
        /* Sending a copy releases the locks on the files that it reads, such as ibdata1. */
        .locked_files = (const char *const[]){"ibdata1", "ibtmp1", "#ib_16384_0.dblwr", nullptr},
        .may_lose_locks = true,
        .is_node_file = mysqld_is_node_file,
        .find_nontransactional_tables = mysqld_find_nontransactional_tables,
        .build_validation_command = mysqld_build_validation_command,
        .find_conflicts = mysqld_find_conflicts,
        .print_changes = mysqld_print_changes,
        .global_lock_states = "'Waiting for global read lock', 'Waiting for commit lock'",
        .writable_option = "--super-read-only=0",
        .shutdown_completes_commit = true,
        .build_command_line = mysqld_build_command_line,
        .prepare_start = mysqld_prepare_start,
        .start_creation = mysqld_start_creation,
        .read_on_disk_state = mysqld_read_on_disk_state,
        .query_variables = mysqld_query_variables,
        .query_replication = mysqld_query_replication,
        .prepare_server = mysqld_prepare_server,
        .start_replica_server = mysqld_start_replica_server,
        .apply_until = mysqld_apply_until,
        .block_writes = mysqld_block_writes,
        .unlock_only_account = mysqld_unlock_only_account,
        .record_sync_start = mysqld_record_sync_start,
        .has_reached_sync_start = mysqld_has_reached_sync_start,
        .break_strict_deadlock = mysqld_break_strict_deadlock,
        .build_peer_query = mysqld_build_peer_query,
        .handle_peer_result = mysqld_handle_peer_result,
        .begin_copy = mysqld_begin_copy,
        .continue_copy = mysqld_continue_copy,
        .accept_restored_data = mysqld_accept_restored_data,
};

static const struct data_role_phases phases = {
        .start_as_primary = maria_start_as_primary,
        .promote = mysqld_promote,
        .update_sync_set = maria_update_sync_set,
        .serve = mysqld_serve,
        .demote = maria_demote_if_primary,
        .resynchronize = maria_resynchronize,
        .start_as_replica = maria_start_as_replica,
        .follow = mysqld_follow,
};

const struct data_engine data_engine = {
        .sync_set_max = 2,
        .init = maria_init,
        .inspect = maria_inspect,
        .phases = &phases,
        .step_to_shutdown = maria_step_to_shutdown,
        .can_resume = maria_can_resume,
        .shutdown_file = "#innodb_temp",
        .probe = maria_probe_server,
        .kill_blocking_sessions = mysqld_kill_blocking_sessions,
        .end_client_sessions = mysqld_end_client_sessions,
        .check_config = maria_print_compatibility,
        .write_trial_config = maria_write_trial_options,
        .operations = &maria_operations,
};
