/* Adds and removes haven's block in the option files of MariaDB and MySQL (option_file.h). */
#include "database/unit/option_file.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define OWN_FILE      "zz-haven.cnf"
#define FILE_SIZE_MAX (4 << 20)

/* Sets `directory` if the last directive of the option file is !includedir. */
static bool find_final_directory(const char *path, char directory[static PATH_MAX])
{
        auto_free char *text = nullptr;
        const char *last = "";

        (void)file_read_all(path, FILE_SIZE_MAX, &text);
        for (char *at = text, *line; (line = strsep(&at, "\n")) != nullptr;) {
                line += strspn(line, " \t\r");
                if (line[0] != '\0' && line[0] != '#' && line[0] != ';')
                        last = line;
        }
        const char *name = text_skip_prefix(last, "!includedir");
        if (name == nullptr)
                return false;
        name += strspn(name, " \t");
        return realpath(PATH_FORMAT("%.*s", (int)strcspn(name, " \t\r"), name), directory) != nullptr;
}

/* Prefers a file of its own, because the main file belongs to a package. The server's account might own that file, so
 * neither a link nor a directive may lead to another kind of file. */
static void choose_file(char path[static PATH_MAX])
{
        char directory[PATH_MAX];

        if ((!realpath("/etc/mysql/my.cnf", path) && !realpath("/etc/my.cnf", path)) ||
            !(text_ends_with(path, ".cnf") || text_ends_with(path, "/my.cnf.fallback")))
                text_copy(path, PATH_MAX, "/etc/my.cnf");
        else if (find_final_directory(path, directory) &&
                 (path_is_within(directory, "/etc/mysql") || path_is_within(directory, "/etc/my.cnf.d")))
                text_format(path, PATH_MAX, "%s/" OWN_FILE, directory);
}

/* Writes in place, which keeps the owner and the mode, and never touches the text before `offset`. */
static int replace_tail(const char *path, size_t offset, const char *tail)
{
        auto_close int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);

        errno = fd == -1 ? errno : ENOSPC;
        if (fd == -1 || pwrite(fd, tail, strlen(tail), (off_t)offset) != (ssize_t)strlen(tail) ||
            ftruncate(fd, (off_t)(offset + strlen(tail))) == -1 || fsync(fd) == -1)
                return -errno;
        return directory_sync_parent(path);
}

int option_file_set_block(const char *options, char ret_path[static PATH_MAX])
{
        auto_free char *old = nullptr, *tail = nullptr;

        choose_file(ret_path);
        ssize_t n = file_read_all(ret_path, FILE_SIZE_MAX, &old);
        if (n < 0 && n != -ENOENT)
                return (int)n;
        const char *text = old ? old : "", *begin = strstr(text, OPTION_BLOCK_BEGIN);
        const char *end = begin ? strstr(begin, OPTION_BLOCK_END "\n") : nullptr;
        const char *rest = end ? end + strlen(OPTION_BLOCK_END "\n") : "";
        size_t offset = end ? (size_t)(begin - text) : strlen(text);

        if (options[0] == '\0' && end == nullptr)
                return 0;
        if (options[0] == '\0' && offset == 0 && rest[0] == '\0')
                return unlink(ret_path) == 0 ? directory_sync_parent(ret_path) : -errno;
        if (options[0] == '\0')
                return replace_tail(ret_path, offset, rest);
        if (asprintf(
                    &tail,
                    "%s%s" OPTION_BLOCK_BEGIN
                    ": written at its removal, and deleted if it manages this server again\n[mysqld]\n%s" OPTION_BLOCK_END
                    "\n",
                    rest, text[0] != '\0' && !text_ends_with(text, "\n") ? "\n" : "", options) < 0)
                return -ENOMEM;
        return replace_tail(ret_path, offset, tail);
}
