/* Saves the transactions that only this MySQL server has, before a full copy replaces its data. A crash of a busy
 * primary usually leaves some, and keeping the whole data directory each time would soon fill the disk. */
#include "database/mysql/binlog.h"
#include "database/mysql/mysqld.h"

#include "base/file.h"
#include "base/text.h"
#include "database/keep_data.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Bounds the time for which the search blocks the main loop. A file has up to 1 GB. */
#define SEARCHED_BYTES_MAX (INT64_C(1) << 30)

static int save_file_end(struct data_context *d, const char *log, const struct binlog_divergence *surplus)
{
        char path[MARIA_PATH_SIZE];
        int r = binlog_save_diverged_events(
                log, surplus, maria_make_unique_path(MARIA_PRIVATE_PATH(&d->settings, "unreplicated"), path));

        if (r == 0)
                r = file_sync(MARIA_PRIVATE_PATH(&d->settings, ""));
        if (r == 0)
                data_log_event(
                        d,
                        "the binary log has transactions that %s does not have; they are saved in %s (read that file with mysqlbinlog)",
                        data_primary_name(d), path);
        return r;
}

/* Turns the path of a binary log into that of its predecessor. Returns false if there can be none. */
static bool go_to_previous_file(char log[static BINLOG_PATH_SIZE])
{
        char *dot = strrchr(log, '.');
        unsigned long number = dot == nullptr ? 0 : strtoul(dot + 1, nullptr, 10);

        if (number > 1)
                text_format(dot, BINLOG_PATH_SIZE - (size_t)(dot - log), ".%06lu", number - 1);
        return number > 1;
}

/* Searches the files from the newest on, and returns true if they had every transaction that the primary lacks. */
static bool save_diverged_transactions(struct data_context *d)
{
        const struct mysqld_engine *y = mysqld_get_engine(d);
        uint64_t wanted = mysqld_gtids_count_missing(&y->primary.executed, &y->executed, ""), found = 0;
        struct binlog_divergence surplus;
        char log[BINLOG_PATH_SIZE];
        struct stat st;
        int64_t searched = 0;

        if (wanted == 0)
                return true;
        if (binlog_find_newest(y->base.config.log_index, y->base.config.log_bin, log) != 0)
                return false;
        do {
                if (stat(log, &st) == -1 ||
                    mysqld_binlog_find_divergence(log, &y->primary.executed, &y->executed, &surplus,
                                                  &found) != 0 ||
                    (surplus.first_offset != 0 && save_file_end(d, log, &surplus) != 0))
                        return false;
                searched += st.st_size;
        } while (found < wanted && searched < SEARCHED_BYTES_MAX && go_to_previous_file(log));
        return found >= wanted;
}

bool mysqld_preserve_diverged_transactions(struct data_context *d)
{
        static bool complete; /* The result of the search that `divergence_saved` refers to. */
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;

        if (data_must_be_kept(d) || !maria_data_belongs_to_group(&d->settings) || m->tables_differ ||
            !y->executed_known || !mysqld_knows_primary(d))
                return false;
        /* A further attempt at the copy must not save the transactions again, unless the primary has changed. */
        if (!m->divergence_saved || d->replacement.source != d->desired.owner)
                complete = save_diverged_transactions(d);
        m->divergence_saved = true;
        return complete;
}
