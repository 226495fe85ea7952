/* Searches /proc for the users of a directory (directory_users.h). */
#include "base/system/directory_users.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/system/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TABLE_SIZE_MAX ((size_t)16 * 1024 * 1024)

/* The name is compared first, because other files might hang. In a container, the same name is another file. */
static bool leads_into(int at, const char *link, const char *directory, bool must_be_writable)
{
        char target[PATH_MAX];
        struct stat theirs, ours;
        ssize_t n = readlinkat(at, link, target, sizeof(target) - 1);

        target[n > 0 ? n : 0] = '\0';
        if (!path_is_within(target, directory) || fstatat(at, link, &theirs, AT_SYMLINK_NOFOLLOW) != 0 ||
            (must_be_writable && !(theirs.st_mode & S_IWUSR)))
                return false;
        return fstatat(at, link, &theirs, 0) == 0 && lstat(target, &ours) == 0 &&
               theirs.st_dev == ours.st_dev && theirs.st_ino == ours.st_ino;
}

static bool has_link_into(pid_t pid, const char *kind, const char *directory, bool must_be_writable)
{
        auto_closedir DIR *links = opendir(PATH_FORMAT("/proc/%d/%s", pid, kind));

        for (const struct dirent *e; links && (e = directory_next(links));)
                if (leads_into(dirfd(links), e->d_name, directory, must_be_writable))
                        return true;
        return false;
}

/* The table names the source of a bind mount relative to its file system, so the last two components are compared. */
static bool has_bind_mount(pid_t pid, const char *directory)
{
        const char *ending = memrchr(directory, '/', (size_t)(strrchr(directory, '/') - directory));
        auto_free char *table = nullptr;

        if (!ending || file_read_all(PATH_FORMAT("/proc/%d/mountinfo", pid), TABLE_SIZE_MAX, &table) <= 0)
                return false;
        (void)mount_unescape_path(table);
        return strstr(table, PATH_FORMAT("%s ", ending)) || strstr(table, PATH_FORMAT("%s/", ending));
}

/* One read of the list is much quicker than a link for each mapping. The list escapes newlines. */
static bool might_map(pid_t pid, const char *directory)
{
        auto_free char *list = nullptr;

        return strchr(directory, '\n') ||
               file_read_all(PATH_FORMAT("/proc/%d/maps", pid), TABLE_SIZE_MAX, &list) < 0 ||
               strstr(list, directory);
}

/* Returns false for a kernel thread, and for a process that has exited. */
static bool has_program(pid_t pid)
{
        char path[PATH_MAX];

        return proc_read_program(pid, path) || errno != ENOENT;
}

bool directory_users_include(pid_t pid, const char *directory, enum directory_use use)
{
        if (!has_program(pid))
                return false;
        if (leads_into(AT_FDCWD, PATH_FORMAT("/proc/%d/cwd", pid), directory, false) &&
            (use == USE_ANY || !proc_has_terminal(pid)))
                return true;
        return has_link_into(pid, "fd", directory, use != USE_ANY) ||
               (use != USE_WRITING && might_map(pid, directory) &&
                has_link_into(pid, "map_files", directory, use != USE_ANY)) ||
               (use == USE_WRITING_INDIRECTLY && has_bind_mount(pid, directory));
}

ssize_t directory_users_find(const char *directory, enum directory_use use,
                             pid_t ret_pid[static DIRECTORY_USERS_MAX])
{
        auto_closedir DIR *all = proc_open_all();
        ssize_t count = 0;

        for (pid_t pid; count < DIRECTORY_USERS_MAX && (pid = proc_next_pid(all));)
                if (pid != getpid() && directory_users_include(pid, directory, use))
                        ret_pid[count++] = pid;
        return all ? count : -1;
}
