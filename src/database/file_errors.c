/* Remembers the file that haven-data cannot access (file_errors.h). */
#include "database/file_errors.h"

#include "base/directory.h"
#include "base/file.h"
#include "base/log.h"
#include "database/error_text.h"

#include <limits.h>
#include <unistd.h>

static char failed_path[PATH_MAX], message[512];

static bool is_io_error(ssize_t result)
{
        return result < 0 && result != -ENOENT && result != -ENOTDIR && result != -EISDIR && result != -EFBIG;
}

bool data_file_note_error(const char *path, ssize_t result)
{
        if (is_io_error(result) && message[0] == '\0') {
                text_copy(failed_path, sizeof(failed_path), path);
                text_format(message, sizeof(message), "cannot access %s: %s", path,
                            data_error_text((int)-result));
        }
        return is_io_error(result);
}

const char *data_file_error(void)
{
        return message[0] != '\0' ? message : nullptr;
}

void data_file_recheck(void)
{
        char byte;

        if (message[0] != '\0' && !is_io_error(file_read(failed_path, &byte, 1)))
                message[0] = '\0';
}

ssize_t data_file_read(const char *path, void *buffer, size_t size)
{
        ssize_t n = file_read(path, buffer, size);

        data_file_note_error(path, n);
        return n;
}

bool data_file_may_exist(const char *path)
{
        return access(path, F_OK) == 0 || data_file_note_error(path, -errno);
}

void data_file_sync_parent_or_log(const char *path)
{
        int r = directory_sync_parent(path);

        if (r != 0)
                log_warning("cannot sync the directory of %s: %s", path, data_error_text(-r));
}
