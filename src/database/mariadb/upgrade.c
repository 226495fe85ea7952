/* Upgrades the system tables of a MariaDB server (upgrade.h). Each node upgrades its own, outside the binary log,
 * because the other nodes can still run the previous release. */
#include "database/mariadb/upgrade.h"
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/family.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define UPGRADE_JOB "mariadb-upgrade"
#define RETRY_MS    60000

static struct {
        pid_t upgraded_pid, server_pid, job_pid;
        uint64_t retry_at;
        char warning[DATA_WARNING_SIZE];
} upgrade;

static const char *const record_names[] = {"mariadb_upgrade_info", "mysql_upgrade_info"};

/* `version` ends at a newline or at its NUL. */
static void write_record(const struct data_settings *s, const char *version)
{
        (void)file_replace(PATH_FORMAT("%s/%s", s->data, record_names[atoi(version) < 11]), version,
                           strcspn(version, "\n"), 0644);
}

void maria_upgrade_record_backup_release(const struct data_settings *s)
{
        static const char *const names[] = {"mariadb_backup_info", "xtrabackup_info"};
        static const char key[] = "\nserver_version = ";

        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                char text[8192];

                (void)file_read_text(PATH_FORMAT("%s/%s", s->data, names[i]), text, sizeof(text));
                const char *at = strstr(text, key);
                if (at != nullptr)
                        write_record(s, at + strlen(key));
        }
}

/* mariadb-upgrade records the release in the data directory, and has nothing to do within a series. It is not run
 * without need, because a power cut meanwhile can damage the system tables. Only a copy that an earlier haven has
 * made lacks the record. The unit ran the program as root, so an outdated record is replaced with a writable one. */
static bool needs_upgrade(struct data_context *d)
{
        unsigned long running = mysql_get_server_version(maria_get_engine(d)->sql) / 100;
        unsigned major, minor;
        bool found = false;

        for (size_t i = 0; i < ARRAY_SIZE(record_names); i++) {
                const char *path = PATH_FORMAT("%s/%s", d->settings.data, record_names[i]);
                char text[64] = "";
                if (file_read(path, text, sizeof(text) - 1) == -ENOENT)
                        continue;
                if (sscanf(text, "%4u.%2u", &major, &minor) == 2 && major * 100UL + minor >= running)
                        return false;
                if (access(path, W_OK) == -1)
                        (void)file_replace(path, text, strlen(text), 0644);
                found = true;
        }
        if (!found)
                write_record(&d->settings, mysql_get_server_info(maria_get_engine(d)->sql));
        return found;
}

static void record_failure(const char *why)
{
        text_format(upgrade.warning, sizeof(upgrade.warning), "mariadb-upgrade has failed: %s", why);
        upgrade.retry_at = data_now_ms() + RETRY_MS;
}

static void start_job(struct data_context *d)
{
        static const char *const names[] = {"mariadb-upgrade", "mysql_upgrade", nullptr};
        static struct maria_cmdline o;
        char program[DATA_PATH_SIZE], why[DATA_TEXT_SIZE];

        if (!maria_find_program(&d->settings, names, program, why)) {
                record_failure(why);
                return;
        }
        maria_cmdline_begin_script(&o, d->settings.data, "\"$@\" && sync -f \"$0\"");
        maria_cmdline_add(&o, "%s", program);
        maria_cmdline_add(&o, "--no-defaults");
        maria_cmdline_add(&o, "--socket=%s", maria_get_engine(d)->config.socket);
        maria_cmdline_add(&o, "--user=%s", d->settings.user);
        maria_cmdline_add(&o, "--skip-write-binlog");
        maria_cmdline_add(&o, "--silent");
        int error = data_side_job_start(d, UPGRADE_JOB, o.argv, nullptr);
        if (error != 0)
                record_failure(data_error_text(-error));
        upgrade.job_pid = d->side_job.pid;
}

static void finish_job(struct data_context *d)
{
        size_t length = strlen(d->side_job.output_tail);

        upgrade.job_pid = 0;
        if (d->side_job.status != 0) {
                record_failure(d->side_job.output_tail + (length > 200 ? length - 200 : 0));
                return;
        }
        upgrade.upgraded_pid = upgrade.server_pid;
        data_log_event(d, "mariadb-upgrade has brought the system tables up to date");
}

void maria_upgrade_tables(struct data_context *d, bool may_begin)
{
        struct maria_engine *m = maria_get_engine(d);

        if (upgrade.job_pid != 0 && d->side_job.pid != upgrade.job_pid)
                finish_job(d);
        if (upgrade.job_pid == 0 && upgrade.server_pid != m->state.pid)
                upgrade = (typeof(upgrade)){.server_pid = m->state.pid};
        if (may_begin && upgrade.upgraded_pid != m->state.pid && d->side_job.pid == 0 && m->sql != nullptr &&
            !d->desired.alone && data_now_ms() >= upgrade.retry_at) {
                if (needs_upgrade(d))
                        start_job(d);
                else
                        upgrade.upgraded_pid = m->state.pid;
        }
        if (upgrade.upgraded_pid != m->state.pid)
                data_set_warning(d, DATA_WARN_UPGRADE_FAILED, upgrade.warning);
}
