/* Reads a configuration file, and checks its size, permissions and encoding. */
#include "config/parser/source_file.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/parse.h"
#include "config/parser/syntax_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Maximum size of a configuration file, which keeps a wrong file from exhausting memory. A thousand virtual
 * services with ten servers each take 650 KiB, or 3.7 MiB with all defaults as config_print() writes them. */
#define FILE_SIZE_MAX (8 * 1024 * 1024)

/* Returns true if the file is a regular file of acceptable size. When root reads the file, it must also not
 * be world-writable, because the commands in the file will run as root. Otherwise returns false with the
 * reason in `why`. */
static bool is_acceptable_file(const char *path, const struct stat *st, char why[static SOURCE_REASON_SIZE])
{
        if (!S_ISREG(st->st_mode))
                snprintf(why, SOURCE_REASON_SIZE, "it is not a regular file");
        else if (st->st_size > FILE_SIZE_MAX)
                snprintf(why, SOURCE_REASON_SIZE, "it is larger than %d MiB", FILE_SIZE_MAX >> 20);
        else if (geteuid() == 0 && (st->st_mode & S_IWOTH))
                snprintf(why, SOURCE_REASON_SIZE,
                         "it is world-writable (mode %04o), so any user could edit it to run commands as "
                         "root; to fix this, run chown root: %s && chmod 644 %s",
                         st->st_mode & 07777U, path, path);
        else
                return true;
        return false;
}

/* Writes a warning to `why` if a user other than root can write the file, and so gain root privileges. This
 * is not an error, because it is often intended. Sometimes, however, it is a side effect of `cp -p`. */
static void warn_if_non_root_writable(const char *path, const struct stat *st,
                                      char why[static SOURCE_REASON_SIZE])
{
        why[0] = '\0';
        if (geteuid() == 0 && st->st_uid != 0)
                snprintf(why, SOURCE_REASON_SIZE,
                         "the file is owned by uid %u, so that user can add commands to the file and have "
                         "haven run those commands as root; unless that is intended, run chown root: %s",
                         st->st_uid, path);
        else if (geteuid() == 0 && st->st_mode & S_IWGRP && st->st_gid != 0)
                snprintf(
                        why, SOURCE_REASON_SIZE,
                        "the file is writable by group %u, whose members can edit it to run commands as root; "
                        "unless that is intended, run chmod g-w %s",
                        st->st_gid, path);
}

/* Returns true if the `n` bytes are text. `n` may be a negative errno from io_read_up_to(), which is then
 * described in `why`. */
static bool is_text(const char *text, ssize_t n, char why[static SOURCE_REASON_SIZE])
{
        const char *nul = n > 0 ? memchr(text, '\0', (size_t)n) : nullptr;
        int line = 1;

        why[0] = '\0';
        for (const char *c = text; nul && c < nul; c++)
                line += *c == '\n';
        if (n < 0)
                snprintf(why, SOURCE_REASON_SIZE, "%s", strerror((int)-n));
        else if (encoding_is_utf16(text, (size_t)n))
                snprintf(why, SOURCE_REASON_SIZE, "it is encoded in UTF-16; convert it to UTF-8");
        else if (nul)
                snprintf(why, SOURCE_REASON_SIZE, "it contains a NUL byte on line %d and is not a text file",
                         line);
        return why[0] == '\0';
}

/* Removes a byte-order mark, and converts line endings that consist of only a carriage return. */
static void normalize_text(char *text)
{
        size_t mark = encoding_bom_size(text);

        for (char *c = text; mark && (*c = c[mark]) != '\0';)
                c++;
        if (!strchr(text, '\n')) /* Classic Mac OS line endings. */
                for (char *c = text; (c = strchr(c, '\r'));)
                        *c = '\n';
}

char *config_source_read_fd(int fd, char why[static SOURCE_REASON_SIZE])
{
        char *text = config_xcalloc(FILE_SIZE_MAX + 2, 1);
        ssize_t n = io_read_up_to(fd, text, FILE_SIZE_MAX + 1);

        if (n > FILE_SIZE_MAX)
                snprintf(why, SOURCE_REASON_SIZE, "it is larger than %d MiB", FILE_SIZE_MAX >> 20);
        if (n > FILE_SIZE_MAX || !is_text(text, n, why)) {
                free(text);
                return nullptr;
        }
        normalize_text(text);
        return text;
}

char *config_source_read_file(const char *path, char why[static SOURCE_REASON_SIZE])
{
        /* Check and read through one descriptor, so that both apply to the same file. */
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        char *text = nullptr;
        struct stat st;

        if (fd == -1 || fstat(fd, &st) == -1) {
                snprintf(why, SOURCE_REASON_SIZE, "%s", strerror(errno));
        } else if (is_acceptable_file(path, &st, why)) {
                size_t size = (size_t)st.st_size;
                text = config_xcalloc(size + 2, 1);
                ssize_t n = io_read_up_to(fd, text, size + 1);
                bool whole = n < 0 || (size_t)n == size;
                if (!whole)
                        snprintf(why, SOURCE_REASON_SIZE, "it changed while it was being read; try again");
                if (!whole || !is_text(text, n, why)) {
                        free(text);
                        text = nullptr;
                } else {
                        warn_if_non_root_writable(path, &st, why);
                        normalize_text(text);
                }
        }
        return text;
}
