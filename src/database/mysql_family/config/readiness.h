/* Finds faults in a MariaDB server's configuration that would otherwise appear only at its next start or
 * promotion. */
#pragma once

#include "database/engine.h"

#include <mysql.h>

/* Queries the plugins and settings that should be equal on all nodes, because clients would notice a
 * difference after a failover. Needs no privileges. The variable system_time_zone cannot be compared, because
 * its value depends on whether the server was started in summer or in winter. */
#define MARIA_SETTINGS_SQL                                                                                      \
        "select lower(variable_name), ifnull(variable_value, '') from information_schema.global_variables"      \
        " where variable_name in ('autocommit', 'auto_increment_increment', 'character_set_server',"            \
        " 'collation_server', 'default_storage_engine', 'encrypt_binlog', 'explicit_defaults_for_timestamp',"   \
        " 'ft_min_word_len', 'group_concat_max_len', 'have_ssl', 'init_connect', 'innodb_encrypt_tables',"      \
        " 'innodb_ft_min_token_size', 'innodb_strict_mode', 'local_infile', 'log_bin_trust_function_creators'," \
        " 'lower_case_table_names', 'max_allowed_packet', 'max_connections', 'max_statement_time',"             \
        " 'max_user_connections', 'old_mode', 'require_secure_transport', 'skip_name_resolve', 'sql_mode',"     \
        " 'time_zone', 'tx_isolation', 'wait_timeout')"                                                         \
        " union all select 'the system time zone (minutes from UTC in January/July)', concat("                  \
        " timestampdiff(minute, '2026-01-15', convert_tz('2026-01-15', '+00:00', 'SYSTEM')), '/',"              \
        " timestampdiff(minute, '2026-07-15', convert_tz('2026-07-15', '+00:00', 'SYSTEM')))"                   \
        " union all select 'plugins', ifnull(group_concat(lower(plugin_name) order by plugin_name), '')"        \
        " from information_schema.plugins where plugin_status = 'ACTIVE' and plugin_library is not null"

struct maria_readiness {
        uint64_t next_check, files_next; /* Times of the next checks of the server and of its option files. */
        /* Time at which the server's settings were last compared with the primary's, which sets
         * `mismatch_warning`. */
        uint64_t compared_at;
        pid_t server_pid;    /* The process that `promotion_warning` and `restart_warning` describe. */
        bool refuses_writes; /* `promotion_warning` names a variable that keeps clients from writing. */
        bool lacks_tls;
        pid_t filter_pid;            /* The process that `filter` describes. */
        char filter[DATA_TEXT_SIZE]; /* The server's binary log filter, as an option; "" if there is none. */
        /* Process ID of the background job (d->side_job) that checksums or validates the option files; 0 if
         * there is none. */
        pid_t job_pid;
        char checksum[48]; /* Checksum of the options that were validated last. */
        char config_warning[DATA_TEXT_SIZE], promotion_warning[DATA_TEXT_SIZE],
                restart_warning[DATA_TEXT_SIZE],
                mismatch_warning[DATA_TEXT_SIZE]; /* Warning messages; "" means no warning. */
};

/* Runs the periodic checks of the server's settings and option files if they are due, and reports the
 * resulting warnings. Called in each loop iteration. */
void maria_readiness_check(struct data_context *d);
/* Compares the primary's result of maria_flavor.settings_sql with that of the local server. */
void maria_compare_settings(struct data_context *d, uint8_t primary, MYSQL_RES *theirs);
