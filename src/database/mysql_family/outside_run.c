/* Detects a server that ran outside haven, by comparing the data directory with the fingerprint that haven's
 * own server has left in MARIA_LAST_RUN_FILE. The fingerprint has one of two forms:
 *
 *   open INODE TIME  The server is running or has crashed. Each start creates the file ibtmp1 anew, and a
 *                    clean shutdown deletes it.
 *   closed TIME      The server has shut down. Each clean shutdown modifies data_engine.shutdown_file.
 *
 * haven deletes the fingerprint before it starts a server, and when it replaces the data. */
#include "database/mysql_family/outside_run.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/replace_data.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#define FINGERPRINT_SIZE 80
#define OPEN_PREFIX      "open "

static bool stat_data_file(const struct data_settings *s, const char *name, struct statx *ret_stat)
{
        const char *path = PATH_FORMAT("%s/%s", s->data, name);
        int r = statx(AT_FDCWD, path, 0, STATX_INO | STATX_MTIME | STATX_BTIME, ret_stat) == 0 ? 0 : -errno;

        data_file_note_error(path, r);
        return r == 0;
}

/* Returns false if the directory contains no database. */
static bool take_fingerprint(const struct data_settings *s, char text[static FINGERPRINT_SIZE])
{
        struct statx st;

        if (stat_data_file(s, "ibtmp1", &st)) {
                /* File systems reuse inode numbers, but not all of them record a creation time. */
                struct statx_timestamp born =
                        (st.stx_mask & STATX_BTIME) != 0 ? st.stx_btime : (struct statx_timestamp){0};

                text_format(text, FINGERPRINT_SIZE, OPEN_PREFIX "%llu %lld.%09u\n",
                            (unsigned long long)st.stx_ino, (long long)born.tv_sec, born.tv_nsec);
                return true;
        }
        if (!stat_data_file(s, data_engine.shutdown_file, &st))
                return false;
        text_format(text, FINGERPRINT_SIZE, "closed %lld.%09u\n", (long long)st.stx_mtime.tv_sec,
                    st.stx_mtime.tv_nsec);
        return true;
}

static bool is_open(const char *fingerprint)
{
        return text_starts_with(fingerprint, OPEN_PREFIX);
}

/* An error is ignored, because a full disk must not keep the server from running. */
static void save_fingerprint(const struct data_settings *s, const char *fingerprint)
{
        if (file_sync(s->data) == 0)
                (void)file_replace(MARIA_PRIVATE_PATH(s, MARIA_LAST_RUN_FILE), fingerprint,
                                   strlen(fingerprint), 0600);
}

/* Returns true if the last shutdown was that of haven's own server, although no haven-data was running to see
 * it. That server has closed its binary log, and has written the last line of its log after the data. */
static bool was_last_shutdown_managed(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        struct statx data;
        struct stat log;

        if (m->unclean_shutdown || !stat_data_file(&d->settings, data_engine.shutdown_file, &data) ||
            stat(m->log_path, &log) == -1)
                return false;
        return log.st_mtim.tv_sec != data.stx_mtime.tv_sec
                       ? log.st_mtim.tv_sec > data.stx_mtime.tv_sec
                       : log.st_mtim.tv_nsec >= (long)data.stx_mtime.tv_nsec;
}

static bool has_stopped_server_run_outside(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char saved[FINGERPRINT_SIZE] = "", now[FINGERPRINT_SIZE];
        bool own_server_exited = m->last_run.pid != 0;

        bool has_data = take_fingerprint(&d->settings, now);
        bool known = data_file_read(MARIA_PRIVATE_PATH(&d->settings, MARIA_LAST_RUN_FILE), saved,
                                    sizeof(saved) - 1) > 0;
        if (data_file_error() != nullptr)
                return false;
        m->last_run.pid = 0;
        if (!has_data || strcmp(saved, now) == 0)
                return false;
        if (known && !own_server_exited && !(is_open(saved) && !is_open(now) && was_last_shutdown_managed(d)))
                return data_file_error() == nullptr;
        save_fingerprint(&d->settings, now);
        return false;
}

static bool is_server_running_outside(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char now[FINGERPRINT_SIZE];

        if (m->last_run.pid != m->state.pid) {
                m->last_run.pid = m->state.managed ? m->state.pid : 0;
                m->last_run.saved = false;
        }
        if (m->last_run.pid != 0 && m->state.responsive && !m->last_run.saved) {
                m->last_run.saved = true;
                if (take_fingerprint(&d->settings, now) && is_open(now))
                        save_fingerprint(&d->settings, now);
        }
        /* The command line of a process that is exiting cannot be read, so only a response proves that the
         * server is not haven's. */
        return m->state.in_other_namespace || (m->last_run.pid == 0 && m->state.responsive);
}

/* The last primary keeps its claim: its data has every acknowledged write, and a change to it is like any
 * other write to a primary. Its next promotion makes the replicas copy the data again. */
static bool record_outside_run(struct data_context *d)
{
        const struct data_persistent_state *p = &d->persistent;
        /* The marker can already have the epoch of the next promotion. */
        bool was_last_primary = p->sole_copy || epoch_compare(p->led, p->epoch) >= 0;

        if ((!was_last_primary && !p->unproven && !data_replacement_invalidate(d)) ||
            maria_mark_outside_run(&d->settings) != 0)
                return false;
        data_log_event(
                d,
                "a server has run outside haven in %s, or its files were replaced, so the data might differ from that of the other nodes. %s",
                d->settings.data,
                was_last_primary
                        ? "If this node becomes the primary again, the replicas take a full copy; otherwise this node does"
                        : "This replica cannot be promoted until it has taken a full copy");
        return true;
}

void maria_detect_outside_run(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!maria_data_belongs_to_group(&d->settings))
                return;
        m->last_run.outside |= m->state.pid > 0 || m->state.in_other_namespace
                                       ? is_server_running_outside(d)
                                       : has_stopped_server_run_outside(d);
        bool marked = maria_has_run_outside(&d->settings);
        if (data_file_error() != nullptr)
                return;
        m->tables_differ |= marked;
        if (!m->last_run.outside)
                return;
        if (marked || record_outside_run(d))
                m->last_run.outside = false;
        else
                d->observed.data = DATA_REPLICA_STALE;
}
