/* Lists processes in /proc. */
#include "base/system/proc.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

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
