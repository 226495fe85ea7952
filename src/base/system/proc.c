/* Lists processes in /proc. */
#include "base/system/proc.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RPM_PROGRAMS "rpm dnf dnf5 dnf-automatic yum zypper"
#define RPM_QUERIES  "@(-*([a-z])[qV]*([a-zA-Z])|-[EK]|--@(checksig|eval*|query|showrc|verify))"
#define FRONT_END_QUERIES                                                                                    \
        "@(check-update|info|list|list-*|makecache|needs-restarting|repolist|repoquery|search|updateinfo)"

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
                if (proc_read_name(pid, name, sizeof(name)) && text_has_word("dpkg " RPM_PROGRAMS, name))
                        return true;
        return false;
}

bool proc_may_change_rpm_packages(pid_t pid)
{
        char name[32], words[4096];

        if (!proc_read_name(pid, name, sizeof(name)) || !text_has_word(RPM_PROGRAMS, name))
                return false;
        const char *query = strcmp(name, "rpm") == 0 ? RPM_QUERIES : FRONT_END_QUERIES;
        ssize_t n = file_read_head(PATH_FORMAT("/proc/%d/cmdline", pid), words, sizeof(words));
        for (ssize_t at = 0; at < n; at += (ssize_t)strlen(words + at) + 1)
                if (fnmatch(query, words + at, FNM_EXTMATCH) == 0)
                        return false;
        return true;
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
