/* The server numbers a new binary log after the highest one in the directory, whether or not the index lists that
 * file. An empty file, the placeholder, therefore decides where the numbers continue.
 *
 * NUMBER_FILE has the highest number so far, in decimal. It is beside the state file, because an operator may replace
 * the whole data directory. */
#include "database/mysql_family/log_names.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/mysql_family/replication/binlog.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#define NUMBER_FILE "binlog-number"
/* Logs that have disappeared may have gone beyond the recorded number, so at least this many numbers are skipped. */
#define SKIPPED_NUMBERS 100

/* Returns the number of the file `name`, or 0 unless it is a binary log with the base name `base`. */
static uint32_t number_of_log(const char *name, const char *base)
{
        const char *rest = text_skip_prefix(name, base);
        uint32_t number;

        return rest != nullptr && rest[0] == '.' && number_parse_u32(rest + 1, &number) ? number : 0;
}

/* Returns the highest number in the directory of the binary logs. Deletes the placeholders below `in_use`. */
static uint32_t scan_directory(const struct maria_config *c, uint32_t in_use)
{
        char directory[DATA_PATH_SIZE];
        const char *base = maria_split_path(c->log_bin, directory, sizeof(directory));
        auto_closedir DIR *dir = opendir(directory);
        uint32_t highest = 0;
        struct stat st;

        for (const struct dirent *e; dir != nullptr && (e = directory_next(dir));) {
                uint32_t number = number_of_log(e->d_name, base);

                highest = number > highest ? number : highest;
                if (number != 0 && number < in_use && fstatat(dirfd(dir), e->d_name, &st, 0) == 0 &&
                    st.st_size == 0)
                        unlinkat(dirfd(dir), e->d_name, 0);
        }
        return highest;
}

/* Raises `log_number` to `number` and to the value in the file, and saves it. After an error, the next call tries again:
 * a fault of the state directory must not keep the server from running. */
static void record_number(struct data_context *d, uint32_t number)
{
        struct maria_engine *m = maria_get_engine(d);
        char path[MARIA_PATH_SIZE], text[16];
        uint32_t saved = 0;

        m->log_number = number > m->log_number ? number : m->log_number;
        if (m->saved_log_number == m->log_number && m->log_number != 0)
                return;
        int r = file_read_line(data_state_path(&d->settings, NUMBER_FILE, path, sizeof(path)), text,
                               sizeof(text));
        if (r != 0 && r != -ENOENT)
                return;
        if (number_parse_u32(text, &saved) && saved > m->log_number)
                m->log_number = saved;
        size_t n = text_format(text, sizeof(text), "%u\n", m->log_number);
        if (saved == m->log_number || file_replace(path, text, n, 0600) == 0)
                m->saved_log_number = m->log_number;
}

void maria_log_names_observe(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char path[BINLOG_PATH_SIZE], directory[DATA_PATH_SIZE];
        struct stat st;

        if (binlog_find_newest(m->config.log_index, m->config.log_bin, path) != 0 || stat(path, &st) == -1)
                return;
        const char *name = maria_split_path(path, directory, sizeof(directory));
        uint32_t number =
                number_of_log(name, maria_split_path(m->config.log_bin, directory, sizeof(directory)));

        record_number(d, number);
        if (m->state.pid > 0 && strcmp(name, m->log_end.file) != 0)
                (void)scan_directory(&m->config, number);
        text_copy(m->log_end.file, sizeof(m->log_end.file), name);
        m->log_end.offset = (uint64_t)st.st_size;
}

int maria_log_names_reserve(struct data_context *d, bool reset)
{
        struct maria_engine *m = maria_get_engine(d);
        uint32_t highest = scan_directory(&m->config, 0);

        record_number(d, highest);
        if (highest == m->log_number && !reset)
                return 0;
        record_number(d, highest == m->log_number ? highest + 1
                                                  : (m->log_number / SKIPPED_NUMBERS + 2) * SKIPPED_NUMBERS);
        return file_write_text(PATH_FORMAT("%s.%06u", m->config.log_bin, m->log_number), "", 0600);
}
