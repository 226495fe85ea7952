/* Transfers a full copy of a MariaDB primary's data, for replace.c. Contains both the replica's and the primary's
 * side.
 *
 * The replica's server is stopped, so its port is free. haven-data-copy listens on that port, and the replica
 * announces this by taking a user lock on the primary (replication/peer.c). The primary's haven-data then
 * runs mariabackup against the running server and sends the output, encrypted and authenticated with the
 * shared secret. Neither side needs a login on the other machine or an additional port. */
#include "database/mariadb/clone/transfer.h"
#include "database/mariadb/upgrade.h"
#include "database/mysql_family/family.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/keep_data.h"
#include "database/replace_data.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define BINLOG_POSITION_FILE "xtrabackup_binlog_info"
/* Name of mariabackup's binary log position file in MariaDB 11.1 and later. */
#define BINLOG_POSITION_FILE_V11 "mariadb_backup_binlog_info"
/* A request for a copy that comes this soon after the last transfer suggests that the transfer has failed. */
#define REPEATED_REQUEST_MS 60000

bool maria_clone_needs_position(const struct data_settings *s)
{
        return data_file_may_exist(PATH_FORMAT("%s/" BINLOG_POSITION_FILE, s->data));
}

bool maria_clone_read_position(const struct data_settings *s, struct gtid_set *ret_position)
{
        char text[GTID_TEXT_SIZE * 2] = "";

        *ret_position = (struct gtid_set){0};
        if (file_read(PATH_FORMAT("%s/" BINLOG_POSITION_FILE, s->data), text, sizeof(text) - 1) <= 0)
                return false;
        text[strcspn(text, "\r\n")] = '\0';
        char *tab = strrchr(text, '\t'); /* The fields are file, offset and GTIDs. */
        return tab != nullptr && gtid_set_parse(tab + 1, ret_position);
}

bool maria_clone_may_have_duplicates(const struct data_settings *s)
{
        return access(PATH_FORMAT("%s/" BINLOG_POSITION_FILE_V11, s->data), F_OK) == 0;
}

/* The replica's side. */

struct transfer_tools {
        char program[DATA_PATH_SIZE], mbstream[DATA_PATH_SIZE], mariabackup[DATA_PATH_SIZE], secret[64];
};

static bool find_transfer_tools(struct data_context *d, struct transfer_tools *h)
{
        static const char *const stream[] = {"mbstream", nullptr}, *const backup[] = {"mariabackup",
                                                                                      "mariadb-backup",
                                                                                      nullptr};
        char why[DATA_TEXT_SIZE];

        text_format(h->program, sizeof(h->program), "%s/haven-data-copy", data_program_directory());
        text_format(h->secret, sizeof(h->secret), "HAVEN_COPY=%s", maria_get_engine(d)->password);
        if (maria_find_program(&d->settings, stream, h->mbstream, why) &&
            maria_find_program(&d->settings, backup, h->mariabackup, why))
                return true;
        return data_fail(d, "%s (on Debian: mariadb-backup)", why);
}

static enum data_step_result start_clone_receiver(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char port[16];
        struct transfer_tools h;
        const char *old_data_policy =
                m->old_data_redundant || m->may_discard_old_data ? "may-remove" : "keep";
        char *argv[] = {
                h.program,  "receive",        (char *)data_node_address(&d->settings.node[d->settings.self]),
                port,       d->settings.data, (char *)old_data_policy,
                h.mbstream, h.mariabackup,    nullptr};
        char *environment[] = {h.secret, nullptr};

        if (!find_transfer_tools(d, &h) || !maria_preserve_old_data(d))
                return DATA_STEP_FAILED;
        data_replacement_begin(d);
        m->clone_end = (typeof(m->clone_end)){.owner = d->desired.owner};
        text_format(port, sizeof(port), "%u", maria_node_port(d, d->settings.self));
        return data_job_start_step(d, "clone", argv, environment);
}

/* Copies the last line of `message` to `line`, and returns `line`. */
static const char *copy_last_line(const char *message, char line[static DATA_TEXT_SIZE])
{
        size_t end = strlen(message);

        while (end > 0 && (message[end - 1] == '\n' || message[end - 1] == ' '))
                end--;
        size_t at = end;
        while (at > 0 && message[at - 1] != '\n')
                at--;
        text_format(line, DATA_TEXT_SIZE, "%.*s", (int)(end - at), message + at);
        return line;
}

/* Copies the last line of a failed job's output to `line`, followed by the error message of mbstream or
 * mariabackup if there is one. Returns `line`. */
static const char *describe_job_failure(const char *message, char line[static DATA_TEXT_SIZE])
{
        static const char *const signs[] = {"mbstream: ", "FATAL ERROR: ", "[ERROR] ",
                                            "Failed to ", "Error: ",       "error: "};
        size_t n = strlen(copy_last_line(message, line));
        const char *at = nullptr;

        for (size_t i = 0; i < ARRAY_SIZE(signs) && at == nullptr; i++)
                at = strstr(message, signs[i]);
        if (at != nullptr && strstr(line, " failed ") != nullptr)
                text_format(line + n, DATA_TEXT_SIZE - n, ": %.*s", (int)strcspn(at, "\n"), at);
        return line;
}

/* Returns true if the received copy has the file in which mariabackup records the binary log position.
 * Without that position, the replica would apply all of the primary's transactions again. If the file has its
 * newer name, BINLOG_POSITION_FILE_V11, it is renamed to BINLOG_POSITION_FILE. This is done only in the new
 * copy, because such a file in the existing data may hold a position from long ago. */
static bool ensure_position_file(const struct data_settings *s)
{
        const char *name = MARIA_PRIVATE_PATH(s, "new/" BINLOG_POSITION_FILE);

        if (rename(MARIA_PRIVATE_PATH(s, "new/" BINLOG_POSITION_FILE_V11), name) == 0)
                return file_sync(MARIA_PRIVATE_PATH(s, "new")) == 0;
        return access(name, F_OK) == 0;
}

/* Reads the position file of the received copy, whose format is "FILE<tab>OFFSET<tab>GTIDS". */
static bool read_clone_position(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char text[GTID_TEXT_SIZE * 2] = "";

        if (file_read(MARIA_PRIVATE_PATH(&d->settings, "new/" BINLOG_POSITION_FILE), text,
                      sizeof(text) - 1) <= 0)
                return false;
        text[strcspn(text, "\r\n")] = '\0';
        char *at = strchr(text, '\t'), *gtids = strrchr(text, '\t');
        if (at == nullptr || strcspn(text, "'\\") < (size_t)(at - text))
                return false;
        *at = '\0';
        m->clone_end.at = strtoull(at + 1, nullptr, 10);
        gtid_set_parse(gtids + 1, &m->clone_end.position);
        return text_copy(m->clone_end.file, sizeof(m->clone_end.file), text);
}

/* Asks the primary for the GTID position that corresponds to the copy's binary log offset, and stores it in
 * the copy's position file.
 *
 * The position that mariabackup records can be too old, because mariabackup considers only transactions with
 * the current server_id. A session that connected before server_id was changed still writes with the old ID,
 * so the replica would apply its transactions twice. */
static enum data_step_result resolve_clone_position(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *path = MARIA_PRIVATE_PATH(&d->settings, "new/" BINLOG_POSITION_FILE);
        char text[GTID_TEXT_SIZE * 2], position[GTID_TEXT_SIZE];

        if (m->clone_end.file[0] == '\0' && !read_clone_position(d))
                return data_fail_step(
                        d,
                        "cannot read the binary log position of the data that was copied from the primary; copying the data again");
        if (d->desired.owner != m->clone_end.owner && d->desired.owner != DATA_NO_NODE)
                return data_fail_step(
                        d,
                        "the primary changed before the GTID position of the copied data was known; copying the data again from the new primary");
        if (!m->clone_end.answered) {
                data_set_status(d, "copied the data; asking %s for the GTID position of the copy",
                                d->settings.node[m->clone_end.owner].name);
                return DATA_STEP_PENDING;
        }
        if (!m->clone_end.known)
                return data_fail_step(
                        d,
                        "%s cannot determine the GTID position of the data that was copied to this node; copying the data again",
                        d->settings.node[m->clone_end.owner].name);
        text_format(text, sizeof(text), "%s\t%llu\t%s\n", m->clone_end.file,
                    (unsigned long long)m->clone_end.at,
                    gtid_set_format(&m->clone_end.position, position, sizeof(position)));
        int r = file_replace(path, text, strlen(text), 0600);
        if (r != 0)
                return data_fail_step(d, "cannot write %s: %s", path, data_error_text(-r));
        return DATA_STEP_DONE;
}

/* Returns the change time of the mariabackup executable, which shows when it was installed. */
static struct timespec backup_program_ctime(struct data_context *d)
{
        struct stat st = {0};
        struct transfer_tools h;

        if (find_transfer_tools(d, &h))
                (void)stat(h.mariabackup, &st);
        return st.st_ctim;
}

static void record_version_mismatch(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        copy_last_line(d->job.output_tail, m->version_mismatch.why);
        m->version_mismatch.owner = d->desired.owner;
        m->version_mismatch.program = backup_program_ctime(d);
}

/* Returns true if the last copy was too new for the local MariaDB release. Another transfer would be useless
 * until mariabackup is upgraded or the primary changes. */
static bool has_version_mismatch(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->version_mismatch.why[0] == '\0')
                return false;
        struct timespec since = backup_program_ctime(d);
        if (m->version_mismatch.owner != d->desired.owner ||
            since.tv_sec != m->version_mismatch.program.tv_sec ||
            since.tv_nsec != m->version_mismatch.program.tv_nsec)
                m->version_mismatch.why[0] = '\0';
        else
                data_set_status(d, "cannot copy the data from the primary: %s", m->version_mismatch.why);
        return m->version_mismatch.why[0] != '\0';
}

static enum data_step_result finish_clone(struct data_context *d)
{
        char line[DATA_TEXT_SIZE];
        bool good = d->job.status == 0;

        if (!good)
                data_replacement_fail(d, "%s", describe_job_failure(d->job.output_tail, line));
        if (WIFEXITED(d->job.status) && WEXITSTATUS(d->job.status) == TRANSFER_EXIT_VERSION_TOO_NEW)
                record_version_mismatch(d);
        if (WIFEXITED(d->job.status) && WEXITSTATUS(d->job.status) == TRANSFER_EXIT_OLD_DATA_IN_THE_WAY)
                data_keep_offer_deletion(d);
        if (good && !ensure_position_file(&d->settings)) {
                data_set_status(
                        d,
                        "mariadb-backup did not write the binary log position file that haven needs; on all nodes, install the mariadb-backup release that matches the server");
                good = false;
        }
        if (good) {
                enum data_step_result step = resolve_clone_position(d);

                if (step == DATA_STEP_PENDING)
                        return step;
                good = step == DATA_STEP_DONE;
        }
        data_job_clear(d);
        return good ? maria_install_copy(d) : DATA_STEP_FAILED;
}

enum data_step_result maria_begin_copy(struct data_context *d)
{
        if (has_version_mismatch(d))
                return DATA_STEP_FAILED;
        maria_get_engine(d)->old_data_redundant = maria_data_is_redundant(d);
        return start_clone_receiver(d);
}

enum data_step_result maria_continue_copy(struct data_context *d)
{
        char line[DATA_TEXT_SIZE];

        if (!data_job_is_running(d))
                return finish_clone(d);
        data_set_status(d, "taking a full copy of the data from %s: %s", data_primary_name(d),
                        copy_last_line(d->job.output_tail, line));
        return DATA_STEP_PENDING;
}

/* The primary's side. */

static void log_send_failure(struct data_context *d, const char *why)
{
        data_log_event(
                d,
                "could not send a copy of the data to a replica: %s; the replica will ask for the copy again",
                why);
}

/* Writes an option file for mariabackup that contains only the server's options. The groups [client] and
 * [mariabackup] are meant for the administrator's own programs. Their options could direct mariabackup to
 * another server, compress the copy or omit databases from it. */
static bool write_backup_option_file(struct data_context *d, char option[static MARIA_PATH_SIZE])
{
        struct maria_engine *m = maria_get_engine(d);
        char path[DATA_PATH_SIZE + 16], why[DATA_TEXT_SIZE];

        if (m->config.file[0] == '\0')
                return text_copy(option, MARIA_PATH_SIZE, "--no-defaults");
        text_format(path, sizeof(path), "%s.backup", m->options_path);
        text_format(option, MARIA_PATH_SIZE, "--defaults-file=%s", path);
        if (maria_config_write_server_options(&d->settings, &m->config, path, why))
                return true;
        log_send_failure(d, why);
        m->next_clone_send = data_now_ms() + 5000;
        return false;
}

/* Returns an option for mariabackup, or NULL. Some statements, such as a TRUNCATE that has failed on a full
 * disk, make every backup unusable until the next checkpoint, which a quiet server puts off indefinitely. A
 * checkpoint slows a busy server down, so the first attempt does without. Older releases ignore the option. */
static char *checkpoint_option(const struct maria_engine *m)
{
        bool is_repeated =
                m->next_clone_send != 0 && data_now_ms() < m->next_clone_send + REPEATED_REQUEST_MS;

        return is_repeated ? "--loose-innodb-log-checkpoint-now" : nullptr;
}

void maria_serve_clone_requests(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct transfer_tools h;
        char port[16], file[MARIA_PATH_SIZE], data[DATA_PATH_SIZE + 32], socket[160], user[64];
        char line[DATA_TEXT_SIZE];

        if (data_job_is_running(d))
                return;
        if (d->job.name != nullptr) {
                if (d->job.status != 0)
                        log_send_failure(d, describe_job_failure(d->job.output_tail, line));
                /* Wait before sending another copy. A replica requests a copy by holding a user lock, and
                 * releases that lock only shortly after the transfer. Until then, the lock would look like a
                 * new request. */
                m->next_clone_send = data_now_ms() + (d->job.status == 0 ? 5000 : 1000);
                data_job_clear(d);
        }
        if (m->state.clone_requests == 0 || data_now_ms() < m->next_clone_send ||
            !find_transfer_tools(d, &h) || !write_backup_option_file(d, file))
                return;
        uint8_t node = (uint8_t)__builtin_ctzll(m->state.clone_requests);
        const struct data_node *to = &d->settings.node[node];
        text_format(port, sizeof(port), "%u", maria_node_port(d, node));
        text_format(data, sizeof(data), "--datadir=%s", d->settings.data);
        text_format(socket, sizeof(socket), "--socket=%s", m->config.socket);
        text_format(user, sizeof(user), "--user=%s", d->settings.user);
        char *argv[] = {h.program,
                        "send",
                        (char *)to->address,
                        port,
                        d->settings.data,
                        h.mariabackup,
                        file,
                        "--backup",
                        "--stream=mbstream",
                        data,
                        socket,
                        user,
                        checkpoint_option(m),
                        nullptr};
        char *environment[] = {h.secret, nullptr};
        (void)data_job_start(d, "copy", argv, environment);
}

bool maria_accept_restored_data(struct data_context *d)
{
        static const char *const files[] = {"xtrabackup_checkpoints", "mariadb_backup_checkpoints"};

        for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
                char text[1024] = "";

                if (file_read(PATH_FORMAT("%s/%s", d->settings.data, files[i]), text, sizeof(text) - 1) > 0 &&
                    strstr(text, "full-backuped") != nullptr)
                        return data_fail(
                                d, "the backup in %s is not prepared; run 'mariadb-backup --prepare' on it",
                                d->settings.data);
        }
        maria_upgrade_record_backup_release(&d->settings);
        return true;
}
