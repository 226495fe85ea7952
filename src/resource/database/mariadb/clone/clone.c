/* Replaces a replica's data with a full copy of the primary's. Contains both the replica's and the primary's
 * side.
 *
 * The replica's server is stopped, so its port is free. haven-data-copy listens on that port, and the replica
 * announces this by taking a user lock on the primary (replication/peer.c). The primary's haven-data then runs
 * mariabackup against the running server and sends the output, encrypted and authenticated with the shared
 * secret. Neither side needs a login on the other machine or an additional port.
 *
 * The copy is received into DATA/.haven/new. The previous contents of DATA are then moved to
 * DATA/.haven/before (or to found-TIME, if they never belonged to this group), and the copy is moved into
 * DATA. The file DATA/.haven/replace records which move is in progress, so that it can be resumed after a
 * crash. */
#include "resource/database/mariadb/clone/transfer.h"
#include "resource/database/mariadb/directory.h"
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/saved_state.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define POSITION    "xtrabackup_binlog_info"
#define POSITION_11 "mariadb_backup_binlog_info" /* Name used by MariaDB 11.1 and later. */
#define CLONES_MOST 3
#define CLONES_MS   (30 * 60 * 1000)

/* Moves all entries of `from` to `to`, except haven's own directory and lost+found. */
static int move_all(const char *from, const char *to)
{
        char old[MARIA_PATH], new[MARIA_PATH];
        DIR *dir = opendir(from);
        int r = 0;

        if (dir == NULL)
                return -errno;
        for (struct dirent *e; r == 0 && (e = readdir(dir)) != NULL;) {
                if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
                    strcmp(e->d_name, MARIA_OWN) == 0 || strcmp(e->d_name, "lost+found") == 0)
                        continue;
                text_format(old, sizeof(old), "%s/%s", from, e->d_name);
                text_format(new, sizeof(new), "%s/%s", to, e->d_name);
                if (rename(old, new) == -1)
                        r = -errno;
        }
        closedir(dir);
        (void)files_sync_directory(to);
        (void)files_sync_directory(from);
        return r;
}

/* Carries out the moves that the file "replace" describes. "out NAME" means that the previous data is being
 * moved to DATA/.haven/NAME. "in" means that the copy is being moved into DATA. */
static int replace_data(struct data *d)
{
        const struct data_settings *s = &d->settings;
        char state[MARIA_PATH], before[MARIA_PATH], new[MARIA_PATH], word[64] = "";
        int r = 0;

        maria_own(s, "replace", state);
        maria_own(s, "new", new);
        ssize_t n = file_read(state, word, sizeof(word) - 1);
        if (n <= 0)
                return n == -ENOENT || n == -ENOTDIR || access(s->data, X_OK) == -1 ? 0 : (int)n;
        if (strncmp(word, "out ", 4) == 0) {
                maria_own(s, word + 4, before);
                if (mkdir(before, 0700) == -1 && errno != EEXIST)
                        return -errno;
                r = move_all(s->data, before);
                if (r == 0)
                        r = maria_keep_outside_logs(&maria_of(d)->config, before);
                if (r == 0)
                        r = file_replace(state, "in", 2, 0600);
        }
        if (r == 0)
                r = move_all(new, s->data);
        if (r == 0)
                r = maria_data_belongs_now(s);
        if (r != 0)
                return r;
        maria_crash_forget(s);
        unlink(state);
        rmdir(new);
        return files_sync_directory(maria_own(s, "", state));
}

int maria_clone_resume(struct data *d)
{
        int r = replace_data(d);

        if (r != 0)
                data_text(d, "cannot replace the contents of %s with the new data: %s", d->settings.data,
                          data_error_text(-r));
        return r;
}

int maria_take_new(struct data *d, const char *name)
{
        char state[MARIA_PATH], word[64];

        text_format(word, sizeof(word), "out %s", name);
        int r = file_replace(maria_own(&d->settings, "replace", state), word, strlen(word), 0600);
        if (r != 0)
                data_text(d, "cannot write %s: %s", state, data_error_text(-r));
        return r != 0 ? r : maria_clone_resume(d);
}

bool maria_clone_is_fresh(const struct data_settings *s)
{
        char path[MARIA_PATH];

        text_format(path, sizeof(path), "%s/" POSITION, s->data);
        return access(path, F_OK) == 0;
}

bool maria_clone_position(const struct data_settings *s, struct gtid_set *ret_position)
{
        char path[MARIA_PATH], text[GTID_TEXT * 2] = "";

        *ret_position = (struct gtid_set){0};
        text_format(path, sizeof(path), "%s/" POSITION, s->data);
        if (file_read(path, text, sizeof(text) - 1) <= 0)
                return false;
        text[strcspn(text, "\r\n")] = '\0';
        char *tab = strrchr(text, '\t'); /* The fields are file, offset and GTIDs. */
        return tab != NULL && gtid_set_read(tab + 1, ret_position);
}

bool maria_clone_is_doubtful(const struct data_settings *s)
{
        char path[MARIA_PATH];

        text_format(path, sizeof(path), "%s/" POSITION_11, s->data);
        return access(path, F_OK) == 0;
}

void maria_clone_settled(const struct data_settings *s)
{
        static const char *const files[] = {
                POSITION,        "xtrabackup_checkpoints",       "xtrabackup_info",
                POSITION_11,     "mariadb_backup_checkpoints",   "mariadb_backup_info",
                "backup-my.cnf", "xtrabackup_binlog_pos_innodb", "xtrabackup_slave_info"};
        char path[MARIA_PATH];

        for (size_t i = 0; i < COUNT(files); i++) {
                text_format(path, sizeof(path), "%s/%s", s->data, files[i]);
                unlink(path);
        }
        /* Make the deletion durable. If the position file reappeared after a power failure, haven would reset
         * the server to that old position. */
        (void)files_sync_directory(s->data);
}

/* The replica's side. */

struct helper {
        char program[DATA_PATH], mbstream[DATA_PATH], mariabackup[DATA_PATH], secret[64];
};

static bool find_helper(struct data *d, struct helper *h)
{
        static const char *const stream[] = {"mbstream", NULL}, *const backup[] = {"mariabackup",
                                                                                   "mariadb-backup", NULL};
        char why[DATA_TEXT];
        ssize_t n = readlink("/proc/self/exe", h->program, sizeof(h->program) - 1);

        h->program[n < 0 ? 0 : n] = '\0';
        if (strlen(h->program) + sizeof("-copy") > sizeof(h->program))
                return false;
        strcat(h->program, "-copy");
        text_format(h->secret, sizeof(h->secret), "HAVEN_COPY=%s", maria_of(d)->password);
        if (maria_program(&d->settings, stream, h->mbstream, why) &&
            maria_program(&d->settings, backup, h->mariabackup, why))
                return true;
        data_text(d, "%s (on Debian: mariadb-backup)", why);
        return false;
}

static int start_receiving(struct data *d)
{
        struct maria *m = maria_of(d);
        char port[16];
        struct helper h;
        const char *room = m->redundant || m->may_discard ? "may-remove" : "keep";
        char *argv[] = {
                h.program,  (char *)"receive", (char *)data_node_address(&d->settings.node[d->settings.self]),
                port,       d->settings.data,  (char *)room,
                h.mbstream, h.mariabackup,     NULL};
        char *environment[] = {h.secret, NULL};
        uint16_t number = d->settings.node[d->settings.self].port;

        if (!find_helper(d, &h) || !maria_keep_earlier(d))
                return -ENOENT;
        m->end = (typeof(m->end)){.owner = d->want.owner};
        text_format(port, sizeof(port), "%u", number != 0 ? number : m->config.port);
        int r = data_job_start(d, "clone", argv, environment);
        if (r != 0)
                data_text(d, "cannot run %s: %s", h.program, data_error_text(-r));
        return r;
}

/* Copies the last line of `said` to `line`, and returns `line`. */
static const char *last_line(const char *said, char line[static DATA_TEXT])
{
        size_t end = strlen(said);

        while (end > 0 && (said[end - 1] == '\n' || said[end - 1] == ' '))
                end--;
        size_t at = end;
        while (at > 0 && said[at - 1] != '\n')
                at--;
        text_format(line, DATA_TEXT, "%.*s", (int)(end - at), said + at);
        return line;
}

/* Copies the last line of a failed job's output to `line`, followed by mariabackup's error message if there
 * is one. Returns `line`. */
static const char *failure_of(const char *said, char line[static DATA_TEXT])
{
        static const char *const signs[] = {"FATAL ERROR: ", "[ERROR] ", "Failed to ", "Error: ", "error: "};
        size_t n = strlen(last_line(said, line));
        const char *at = NULL;

        for (size_t i = 0; i < COUNT(signs) && at == NULL; i++)
                at = strstr(said, signs[i]);
        if (at != NULL && strstr(line, "failed with exit status") != NULL)
                text_format(line + n, DATA_TEXT - n, ": %.*s", (int)strcspn(at, "\n"), at);
        return line;
}

/* Returns true if the received copy has a position file, which is renamed to POSITION if necessary. Without
 * the position, the replica would apply all of the primary's transactions again. Only the file in the new
 * copy is renamed, because existing data may contain a POSITION_11 file from a copy that was made long
 * ago. */
static bool has_position(const struct data_settings *s)
{
        char new[MARIA_PATH], name[MARIA_PATH], name_11[MARIA_PATH];

        maria_own(s, "new", new);
        maria_own(s, "new/" POSITION, name);
        if (rename(maria_own(s, "new/" POSITION_11, name_11), name) == 0)
                (void)files_sync_directory(new);
        return access(name, F_OK) == 0;
}

/* Reads the position file of the received copy, whose format is "FILE<tab>OFFSET<tab>GTIDS". */
static bool read_end(struct data *d)
{
        struct maria *m = maria_of(d);
        char path[MARIA_PATH], text[GTID_TEXT * 2] = "";

        if (file_read(maria_own(&d->settings, "new/" POSITION, path), text, sizeof(text) - 1) <= 0)
                return false;
        text[strcspn(text, "\r\n")] = '\0';
        char *at = strchr(text, '\t'), *gtids = strrchr(text, '\t');
        if (at == NULL || strcspn(text, "'\\") < (size_t)(at - text))
                return false;
        *at = '\0';
        m->end.at = strtoull(at + 1, NULL, 10);
        gtid_set_read(gtids + 1, &m->end.position);
        return text_copy(m->end.file, sizeof(m->end.file), text);
}

/* Asks the primary for the GTID position that corresponds to the copy's binary log offset, and stores it in
 * the copy's position file.
 *
 * The position that mariabackup records can be too old, because mariabackup considers only transactions with
 * the current server_id. A session that connected before server_id was changed still writes with the old ID,
 * so the replica would apply its transactions twice. */
static enum data_step learn_end(struct data *d)
{
        struct maria *m = maria_of(d);
        char path[MARIA_PATH], text[GTID_TEXT * 2], position[GTID_TEXT];

        if (m->end.file[0] == '\0' && !read_end(d)) {
                data_text(
                        d,
                        "cannot read the binary log position of the data that was copied from the primary; copying the data again");
                return DATA_FAILED;
        }
        if (d->want.owner != m->end.owner && d->want.owner != DATA_NOBODY) {
                data_text(
                        d,
                        "the primary changed before the GTID position of the copied data was known; copying the data again from the new primary");
                return DATA_FAILED;
        }
        if (!m->end.answered) {
                data_text(d, "copied the data; asking %s for the GTID position of the copy",
                          d->settings.node[m->end.owner].name);
                return DATA_AGAIN;
        }
        if (!m->end.known) {
                data_text(
                        d,
                        "%s cannot determine the GTID position of the data that was copied to this node; copying the data again",
                        d->settings.node[m->end.owner].name);
                return DATA_FAILED;
        }
        text_format(text, sizeof(text), "%s\t%llu\t%s\n", m->end.file, (unsigned long long)m->end.at,
                    gtid_set_write(&m->end.position, position, sizeof(position)));
        int r = file_replace(maria_own(&d->settings, "new/" POSITION, path), text, strlen(text), 0600);
        if (r != 0)
                data_text(d, "cannot write %s: %s", path, data_error_text(-r));
        return r == 0 ? DATA_DONE : DATA_FAILED;
}

/* Returns the change time of the mariabackup executable, which shows when it was installed. */
static struct timespec program_since(struct data *d)
{
        struct stat st = {0};
        struct helper h;

        if (find_helper(d, &h))
                (void)stat(h.mariabackup, &st);
        return st.st_ctim;
}

static void remember_too_new(struct data *d)
{
        struct maria *m = maria_of(d);

        last_line(d->job.said, m->too_new.why);
        m->too_new.owner = d->want.owner;
        m->too_new.program = program_since(d);
        data_event(d, "cannot copy the data from %s: %s", d->settings.node[d->want.owner].name,
                   m->too_new.why);
}

/* Returns true if the last copy was too new for the local MariaDB release. Another transfer would be useless
 * until mariabackup is upgraded or the primary changes. */
static bool is_too_new(struct data *d)
{
        struct maria *m = maria_of(d);

        if (m->too_new.why[0] == '\0')
                return false;
        struct timespec since = program_since(d);
        if (m->too_new.owner != d->want.owner || since.tv_sec != m->too_new.program.tv_sec ||
            since.tv_nsec != m->too_new.program.tv_nsec)
                m->too_new.why[0] = '\0';
        else
                data_text(d, "cannot copy the data from the primary: %s", m->too_new.why);
        return m->too_new.why[0] != '\0';
}

static enum data_step finish(struct data *d)
{
        struct maria *m = maria_of(d);
        char name[64] = "before", line[DATA_TEXT];
        bool good = d->job.status == 0;

        if (!good)
                data_text(d, "cannot copy the data from the primary: %s", failure_of(d->job.said, line));
        if (WIFEXITED(d->job.status) && WEXITSTATUS(d->job.status) == COPY_TOO_NEW)
                remember_too_new(d);
        if (good && !has_position(&d->settings)) {
                data_text(
                        d,
                        "mariadb-backup did not write the binary log position file that haven needs; on all nodes, install the mariadb-backup release that matches the server");
                good = false;
        }
        if (good) {
                enum data_step step = learn_end(d);

                if (step == DATA_AGAIN)
                        return step;
                good = step == DATA_DONE;
        }
        data_job_clear(d);
        if (!good)
                return DATA_FAILED;
        bool empty = maria_data_is(&d->settings, line) == MARIA_NONE;
        /* Data that never belonged to this group gets a unique name, so that no later copy deletes it. */
        if (!empty && !maria_data_belongs(&d->settings))
                text_format(name, sizeof(name), "found-%llu", (unsigned long long)time(NULL));
        if (maria_take_new(d, name) != 0)
                return DATA_FAILED;
        if (m->redundant && !empty)
                maria_keep_mark_redundant(&d->settings);
        m->want_clone = m->damaged = m->keep_tail = m->tail_saved = m->primary_recovered = m->conflicts =
                false;
        m->may_discard = false;
        m->differs[0] = '\0';
        m->failed = 0;
        m->on_disk_read = false;
        m->clones++;
        m->cloned_at = data_now_ms();
        if (empty)
                data_event(d, "finished copying the data from the primary");
        else
                data_event(d,
                           "finished copying the data from the primary; the previous data is in %s/" MARIA_OWN
                           "/%s%s",
                           d->settings.data, name,
                           m->redundant ? " until the next full copy"
                                        : " and might contain changes that no other node has");
        return DATA_AGAIN;
}

/* Starts a full copy. The data is invalidated before anything is removed, and stays invalid until the replica
 * has caught up again (K7). */
static enum data_step begin(struct data *d, const char *why)
{
        struct maria *m = maria_of(d);
        const char *owner =
                d->want.owner == DATA_NOBODY ? "the primary" : d->settings.node[d->want.owner].name;

        if (why != NULL && why != m->differs)
                text_copy(m->differs, sizeof(m->differs), why);
        int r = data_copy_void(d);
        if (r == 0)
                r = maria_note_forget(d);
        if (r != 0) {
                data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        /* Stop replication before the checks below. Even if no copy can be taken, this replica must not
         * acknowledge transactions or become synchronous again. */
        if (m->now.slave.io_runs && !maria_stop_receiving(m)) {
                data_text(d, "cannot stop replication: %s", m->sql_error);
                return DATA_FAILED;
        }
        if (data_now_ms() >= m->cloned_at + CLONES_MS)
                m->clones = 0;
        if (m->clones >= CLONES_MOST) {
                data_text(
                        d,
                        "replication is stopped, and haven retries within 30 minutes; the last %u full copies of the primary's data did not fix this problem: %s",
                        m->clones, why != NULL ? why : "the data directory is empty");
                return DATA_FAILED;
        }
        if (m->config.outside[0] != '\0') {
                data_text(
                        d,
                        "cannot copy the data from %s: the MariaDB option %s stores part of the data outside the data directory %s; move those files into the data directory, and remove that option",
                        owner, m->config.outside, d->settings.data);
                return DATA_FAILED;
        }
        m->want_clone = true;
        data_event(d, "%s%staking a full copy of the data from %s", why != NULL ? why : "",
                   why != NULL ? "; " : "", owner);
        return DATA_AGAIN;
}

enum data_step maria_clone(struct data *d, const char *why)
{
        struct maria *m = maria_of(d);
        char line[DATA_TEXT];

        if (data_job_runs(d)) {
                if (strcmp(d->job.name, "clone") != 0 || d->want.owner == DATA_NOBODY)
                        data_job_end(d);
                else
                        data_text(d, "taking a full copy of the data from %s: %s",
                                  d->settings.node[d->want.owner].name, last_line(d->job.said, line));
                return DATA_AGAIN;
        }
        if (data_job_ended(d, "clone"))
                return finish(d);
        data_job_clear(d);
        if (d->want.owner == DATA_NOBODY)
                return DATA_DONE;
        if (!m->want_clone)
                return begin(d, why);
        if (m->now.pid > 0)
                return maria_end(d);
        m->since = 0; /* The server was stopped on purpose; this is not a failed start. */
        if (is_too_new(d))
                return DATA_FAILED;
        if (!m->peer[d->want.owner].leads)
                return maria_wait_for_promotion(d);
        m->redundant = maria_data_is_redundant(d);
        return start_receiving(d) == 0 ? DATA_AGAIN : DATA_FAILED;
}

/* The primary's side. */

/* Writes an option file for mariabackup that contains only the server's options. The groups [client] and
 * [mariabackup] are meant for the administrator's own programs. Their options could direct mariabackup to
 * another server, compress the copy or omit databases from it. */
static bool choose_backup_options(struct data *d, char option[static MARIA_PATH])
{
        struct maria *m = maria_of(d);
        char path[DATA_PATH + 16], why[DATA_TEXT];

        if (m->config.file[0] == '\0')
                return text_copy(option, MARIA_PATH, "--no-defaults");
        text_format(path, sizeof(path), "%s.backup", m->options);
        text_format(option, MARIA_PATH, "--defaults-file=%s", path);
        if (maria_config_write_server_options(&d->settings, &m->config, path, why))
                return true;
        data_event(
                d,
                "could not send a copy of the data to a replica: %s; the replica will ask for the copy again",
                why);
        m->give_next = data_now_ms() + 5000;
        return false;
}

void maria_give_copies(struct data *d)
{
        struct maria *m = maria_of(d);
        struct helper h;
        char port[16], file[MARIA_PATH], data[DATA_PATH + 32], socket[160], user[64];
        char line[DATA_TEXT];

        if (data_job_runs(d))
                return;
        if (d->job.name != NULL) {
                if (d->job.status != 0)
                        data_event(
                                d,
                                "could not send a copy of the data to a replica: %s; the replica will ask for the copy again",
                                failure_of(d->job.said, line));
                /* Wait before the next copy. A replica that has received its copy still holds the lock with
                 * which it requested the copy for a moment. */
                m->give_next = data_now_ms() + (d->job.status == 0 ? 5000 : 1000);
                data_job_clear(d);
        }
        if (m->now.clone_wanted == 0 || data_now_ms() < m->give_next || !find_helper(d, &h) ||
            !choose_backup_options(d, file))
                return;
        uint8_t node = (uint8_t)__builtin_ctzll(m->now.clone_wanted);
        const struct data_node *to = &d->settings.node[node];
        if (!maria_accounts_prepare_copy(d, node)) {
                data_event(
                        d,
                        "could not send a copy of the data to a replica: %s; the replica will ask for the copy again",
                        m->sql_error);
                m->give_next = data_now_ms() + 5000;
                return;
        }
        text_format(port, sizeof(port), "%u", to->port != 0 ? to->port : m->config.port);
        text_format(data, sizeof(data), "--datadir=%s", d->settings.data);
        text_format(socket, sizeof(socket), "--socket=%s", m->config.socket);
        text_format(user, sizeof(user), "--user=%s", d->settings.user);
        char *argv[] = {h.program,
                        (char *)"send",
                        (char *)to->address,
                        port,
                        d->settings.data,
                        h.mariabackup,
                        file,
                        (char *)"--backup",
                        (char *)"--stream=mbstream",
                        data,
                        socket,
                        user,
                        NULL};
        char *environment[] = {h.secret, NULL};
        data_job_start(d, "copy", argv, environment);
}
