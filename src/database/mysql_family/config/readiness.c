/* Periodic checks of the MariaDB server's option files and settings, which haven-data reports as warnings. */
#include "database/mysql_family/config/readiness.h"
#include "database/mysql_family/config/network.h"
#include "database/mysql_family/config/validate.h"
#include "database/mysql_family/family.h"

#include "base/text.h"
#include "database/error_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CHECK_INTERVAL_MS 10000
/* A warning that the settings differ from the primary's is dropped if they have not been compared again
 * within this time. */
#define MISMATCH_WARNING_EXPIRY_MS 35000
/* Waiting commits do not count as stuck if the replica has acknowledged any commit within this time. */
#define RECENT_ACK_MS  100
#define CHECKSUM_JOB   "options-checksum"
#define VALIDATION_JOB "options-validation"

/* Processes the result of the job that checksums or validates the option files. Validation runs only after
 * the options have changed, because it loads all plugins. Invalid options are validated repeatedly, because
 * installing a plugin can make them valid. */
static void handle_job_result(struct data_context *d)
{
        struct maria_readiness *r = &maria_get_engine(d)->readiness;

        r->job_pid = 0;
        if (d->side_job.name != nullptr && strcmp(d->side_job.name, VALIDATION_JOB) == 0) {
                if (maria_option_validation_passed(d, r->config_warning))
                        r->config_warning[0] = '\0';
        } else if (d->side_job.name != nullptr && strcmp(d->side_job.name, CHECKSUM_JOB) == 0 &&
                   (r->config_warning[0] != '\0' ||
                    strncmp(d->side_job.output_tail, r->checksum, sizeof(r->checksum) - 1) != 0)) {
                text_copy(r->checksum, sizeof(r->checksum), d->side_job.output_tail);
                if (maria_start_option_validation(d, VALIDATION_JOB) == 0)
                        r->job_pid = d->side_job.pid;
                else
                        r->checksum[0] = '\0';
        }
}

static void check_option_files(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_readiness *r = &m->readiness;

        if (r->job_pid != 0 && d->side_job.pid != r->job_pid)
                handle_job_result(d);
        if (m->config.file[0] == '\0' || d->side_job.pid != 0 || data_now_ms() < r->files_next)
                return;
        r->files_next = data_now_ms() + CHECK_INTERVAL_MS;
        int error = maria_start_option_checksum(d, CHECKSUM_JOB);
        if (error == 0)
                r->job_pid = d->side_job.pid;
        else
                text_format(r->config_warning, sizeof(r->config_warning),
                            "cannot check the options in %s: %s", m->config.file, data_error_text(-error));
}

static void describe_promotion_blocker(struct data_context *d, const char *variable, bool has_tls,
                                       char text[static DATA_TEXT_SIZE])
{
        text[0] = '\0';
        if (variable[0] != '\0')
                text_format(
                        text, DATA_TEXT_SIZE,
                        "%s is set, so clients cannot write when this server is the primary; turn that variable off in the server and in its option files",
                        variable);
        else if (d->settings.tls != DATA_TLS_PREFER && !has_tls)
                text_copy(
                        text, DATA_TEXT_SIZE,
                        "the setting 'replication-tls' requires TLS, but the server has no certificate; set ssl_cert and ssl_key in its option file");
        else if (d->settings.tls == DATA_TLS_VERIFY && access(d->settings.ca, R_OK) == -1)
                text_format(text, DATA_TEXT_SIZE, "user %s cannot read the replication-ca file %s: %s",
                            d->settings.user, d->settings.ca, data_error_text(errno));
}

/* Closes the connections of haven's accounts. Connections that were opened before TLS was required would
 * otherwise stay unencrypted. */
static void close_unencrypted_sessions(struct maria_engine *m)
{
        maria_kill_connections(
                m,
                maria_query(m, "select id from information_schema.processlist where user like 'haven:%%'"));
}

/* Reads the binary log filters (binlog-do-db, binlog-ignore-db) from the running server. The server keeps the
 * filters that it started with, whereas the option files may have changed since then. The query is deferred
 * while commits are stuck waiting for a replica, because it would block behind them. */
static void query_binlog_filter(struct maria_engine *m)
{
        struct maria_readiness *r = &m->readiness;

        if (maria_flavor.binlog_filter_sql == nullptr || r->filter_pid == m->state.pid ||
            (m->state.waiting_commits > 0 && data_now_ms() > m->last_ack_at + RECENT_ACK_MS))
                return;
        auto_free_result MYSQL_RES *result = maria_query(m, "%s", maria_flavor.binlog_filter_sql);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);
        if (row != nullptr) {
                const char *only = maria_column_value(result, row, "Binlog_Do_DB");
                const char *ignored = maria_column_value(result, row, "Binlog_Ignore_DB");

                r->filter_pid = m->state.pid;
                r->filter[0] = '\0';
                if (only[0] != '\0')
                        text_format(r->filter, sizeof(r->filter), "binlog-do-db = %s", only);
                else if (ignored[0] != '\0')
                        text_format(r->filter, sizeof(r->filter), "binlog-ignore-db = %s", ignored);
                text_sanitize(r->filter);
        }
}

static void check_server_settings(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_readiness *r = &m->readiness;
        char lacking[MARIA_BIND_ADDRESS_SIZE];
        auto_free_result MYSQL_RES *result = maria_query(m, "%s", maria_flavor.readiness_sql);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        r->next_check = data_now_ms() + CHECK_INTERVAL_MS;
        if (row != nullptr) {
                bool has_tls = row[1][0] == '1';

                r->refuses_writes = row[0][0] != '\0';
                r->lacks_tls = !has_tls;
                describe_promotion_blocker(d, row[0], has_tls, r->promotion_warning);
                if (d->settings.tls != DATA_TLS_PREFER && !has_tls)
                        close_unencrypted_sessions(m);
                if (r->server_pid != m->state.pid &&
                    maria_find_unbound_addresses(&d->settings, (uint16_t)atoi(row[2]), lacking))
                        text_format(
                                r->restart_warning, sizeof(r->restart_warning),
                                "the server does not listen on %s, because that address was not in bind-address when the server started; a restart is required",
                                lacking);
                else if (r->server_pid != m->state.pid)
                        r->restart_warning[0] = '\0';
                if (r->server_pid != m->state.pid && m->sql != nullptr)
                        maria_record_series(d);
                r->server_pid = m->state.pid;
                query_binlog_filter(m);
                if (maria_flavor.exclude_from_audit != nullptr)
                        maria_flavor.exclude_from_audit(d);
        }
}

void maria_readiness_check(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_readiness *r = &m->readiness;
        uint64_t now = data_now_ms();

        /* Skip the checks during a role change, so that they do not delay a promotion. */
        bool settled = m->state.responsive && m->prepared_pid == m->state.pid &&
                       (d->desired.goal == DATA_GOAL_PRIMARY) == m->state.is_primary;
        if (maria_flavor.upgrade_tables != nullptr)
                maria_flavor.upgrade_tables(d, settled && r->job_pid == 0);
        if (settled) {
                check_option_files(d);
                if (now >= r->next_check)
                        check_server_settings(d);
        }
        data_set_warning(d, DATA_WARN_CONFIG, r->config_warning);
        if (r->server_pid == m->state.pid) {
                data_set_warning(d,
                                 r->refuses_writes ? DATA_WARN_REFUSES_WRITES : DATA_WARN_CANNOT_BE_PRIMARY,
                                 r->promotion_warning);
                data_set_warning(d, DATA_WARN_RESTART_NEEDED, r->restart_warning);
                d->observed.lacks_tls = r->lacks_tls;
        }
        if (d->observed.role == DATA_ROLE_PRIMARY || now > r->compared_at + MISMATCH_WARNING_EXPIRY_MS)
                r->mismatch_warning[0] = '\0';
        data_set_warning(d, DATA_WARN_CONFIG_MISMATCH, r->mismatch_warning);
}

static size_t append_missing_plugins(char *text, size_t n, const char *list, const char *other,
                                     const char *where)
{
        char name[80];

        while (*(list += strspn(list, ",")) != '\0') {
                size_t length = strcspn(list, ",");

                text_format(name, sizeof(name), "%.*s", (int)length, list);
                if (!text_list_contains(other, name))
                        n += text_format(text + n, DATA_TEXT_SIZE - n, "; plugin %s is loaded only on %s",
                                         name, where);
                list += length;
        }
        return n;
}

/* A variable that only one of the two server versions has is not compared. */
void maria_compare_settings(struct data_context *d, uint8_t primary, MYSQL_RES *theirs)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *self = d->settings.node[d->settings.self].name, *other = d->settings.node[primary].name;
        auto_free_result MYSQL_RES *ours = maria_query(m, "%s", maria_flavor.settings_sql);
        char text[DATA_TEXT_SIZE] = "";
        size_t n = 0;

        if (ours == nullptr)
                return;
        for (MYSQL_ROW here, there; (here = mysql_fetch_row(ours)) != nullptr;) {
                mysql_data_seek(theirs, 0);
                while ((there = mysql_fetch_row(theirs)) != nullptr && strcmp(there[0], here[0]) != 0)
                        ;
                if (there == nullptr || strcmp(here[1], there[1]) == 0)
                        continue;
                if (strcmp(here[0], "plugins") == 0) {
                        n = append_missing_plugins(text, n, there[1], here[1], other);
                        n = append_missing_plugins(text, n, here[1], there[1], self);
                } else if (strlen(here[1]) + strlen(there[1]) > 48) {
                        n += text_format(text + n, sizeof(text) - n, "; %s differs between %s and %s",
                                         here[0], self, other);
                } else {
                        n += text_format(text + n, sizeof(text) - n, "; %s is '%s' on %s and '%s' on %s",
                                         here[0], here[1], self, there[1], other);
                }
        }
        text_copy(m->readiness.mismatch_warning, sizeof(m->readiness.mismatch_warning),
                  n > 0 ? text + strlen("; ") : "");
        m->readiness.compared_at = data_now_ms();
}
