/* Lists processes in /proc. */
#include "base/system/proc.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <stdlib.h>
#include <unistd.h>

pid_t proc_next_pid(DIR *proc)
{
        uint32_t pid;

        for (const struct dirent *e; (e = directory_next(proc));)
                if (number_parse_u32(e->d_name, &pid))
                        return (pid_t)pid;
        return 0;
}

bool proc_read_name(pid_t pid, char *name, size_t size)
{
        return file_read_line(PATH_FORMAT("/proc/%d/comm", pid), name, size) == 0;
}

bool proc_is_package_manager_running(void)
{
        auto_closedir DIR *proc = opendir("/proc");
        char name[32];

        for (pid_t pid; (pid = proc_next_pid(proc));)
                if (proc_read_name(pid, name, sizeof(name)) &&
                    text_has_word("dpkg rpm dnf dnf5 dnf-automatic yum zypper", name))
                        return true;
        return false;
}

char proc_read_state(pid_t pid, pid_t *ret_parent)
{
        char text[512], state;

        if (file_read_head(PATH_FORMAT("/proc/%d/stat", pid), text, sizeof(text)) <= 0)
                return 0;
        const char *end = strrchr(text, ')');
        return end && sscanf(end, ") %c %d", &state, ret_parent) == 2 ? state : 0;
}

int proc_next_socket(DIR *descriptors, unsigned *ret_inode)
{
        for (const struct dirent *e; (e = directory_next(descriptors));) {
                char link[32] = "";
                if (readlinkat(dirfd(descriptors), e->d_name, link, sizeof(link) - 1) > 0 &&
                    sscanf(link, "socket:[%u]", ret_inode) == 1)
                        return atoi(e->d_name);
        }
        return -1;
}
