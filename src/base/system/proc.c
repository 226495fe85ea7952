/* Reads the facts of processes (proc.h). proc(5) describes the files. */
#include "base/system/proc.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define RPM_PROGRAMS "rpm dnf dnf5 dnf-automatic yum zypper"
#define RPM_QUERIES  "@(-*([a-z])[qV]*([a-zA-Z])|-[EK]|--@(checksig|eval*|query|showrc|verify))"
#define FRONT_END_QUERIES                                                                                    \
        "@(check-update|info|list|list-*|makecache|needs-restarting|repolist|repoquery|search|updateinfo)"

#define UNIT_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:_.@-\\"

constexpr size_t PROC_PATH_SIZE = 64;
/* Any user can start a process with a huge command line, and haven-core reads those of its clients. */
constexpr size_t COMMAND_LINE_SIZE = 64 * 1024;

#define PROC_PATH(pid, file) format_path((char[PROC_PATH_SIZE]){0}, pid, file)

static const char *format_path(char path[static PROC_PATH_SIZE], pid_t pid, const char *file)
{
        if (pid == PROC_SELF)
                text_format(path, PROC_PATH_SIZE, "/proc/self/%s", file);
        else
                text_format(path, PROC_PATH_SIZE, "/proc/%d/%s", pid, file);
        return path;
}

static bool read_link(int directory, const char *name, char target[static PATH_MAX])
{
        ssize_t n = readlinkat(directory, name, target, PATH_MAX - 1);

        target[n > 0 ? n : 0] = '\0';
        return n > 0;
}

/* --- Lists of processes --- */

DIR *proc_open_all(void)
{
        return opendir("/proc");
}

DIR *proc_open_threads(pid_t pid)
{
        return opendir(PROC_PATH(pid, "task"));
}

pid_t proc_next_pid(DIR *list)
{
        uint32_t pid;

        for (const struct dirent *e; (e = directory_next(list));)
                if (number_parse_u32(e->d_name, &pid))
                        return (pid_t)pid;
        return 0;
}

/* The list is read at once, because the kernel skips entries if the caller reaps children between two reads. */
pid_t *proc_read_children(pid_t thread)
{
        auto_free char *text = nullptr;
        ssize_t n = file_read_all(PATH_FORMAT("/proc/%d/task/%d/children", thread, thread), SIZE_MAX, &text);
        pid_t *children = n < 0 ? nullptr : calloc((size_t)n / 2 + 2, sizeof(*children));
        size_t count = 0;

        for (char *rest = text, *word; children && (word = strsep(&rest, " "));)
                if (atoi(word) > 1) /* A caller that negates 1 would signal all processes. */
                        children[count++] = atoi(word);
        return children;
}

/* --- State --- */

struct process_stat {
        char state;
        pid_t parent;
        int terminal;
        unsigned long long time[4]; /* User and system time, of the process and of its reaped children. */
        unsigned long long started;
};

/* Returns zeros on failure. The name can contain any character, so the fields begin after the last parenthesis. */
static struct process_stat read_stat(pid_t pid)
{
        struct process_stat s;
        char text[1024];

        (void)file_read_head(PROC_PATH(pid, "stat"), text, sizeof(text));
        const char *fields = strrchr(text, ')');
        if (!fields ||
            sscanf(fields,
                   ") %c %d %*s %*s %d %*s %*s %*s %*s %*s %*s %llu %llu %llu %llu %*s %*s %*s %*s %llu",
                   &s.state, &s.parent, &s.terminal, &s.time[0], &s.time[1], &s.time[2], &s.time[3],
                   &s.started) != 8)
                return (struct process_stat){0};
        return s;
}

char proc_read_state(pid_t pid, pid_t *ret_parent)
{
        struct process_stat s = read_stat(pid);

        if (ret_parent)
                *ret_parent = s.parent;
        return s.state;
}

unsigned long long proc_read_start_time(pid_t pid)
{
        return read_stat(pid).started;
}

unsigned long long proc_read_cpu_time(pid_t pid)
{
        struct process_stat s = read_stat(pid);

        return s.time[0] + s.time[1] + s.time[2] + s.time[3];
}

bool proc_has_terminal(pid_t pid)
{
        return read_stat(pid).terminal != 0;
}

/* This file escapes a newline in the name. */
bool proc_read_user(pid_t pid, uid_t *ret_user)
{
        char text[1024];

        (void)file_read_head(PROC_PATH(pid, "status"), text, sizeof(text));
        const char *line = strstr(text, "\nUid:");
        return line && sscanf(line, " Uid: %*s %u", ret_user) == 1;
}

/* --- Program --- */

bool proc_read_name(pid_t pid, char *name, size_t size)
{
        return file_read_line(PROC_PATH(pid, "comm"), name, size) == 0;
}

bool proc_read_program(pid_t pid, char path[static PATH_MAX])
{
        return read_link(AT_FDCWD, PROC_PATH(pid, "exe"), path);
}

bool proc_read_working_directory(pid_t pid, char path[static PATH_MAX])
{
        return read_link(AT_FDCWD, PROC_PATH(pid, "cwd"), path);
}

/* `text` has a NUL after its `n` bytes. The copies of the words follow the array in the same allocation. */
static char **split_arguments(const char *text, size_t n)
{
        size_t count = 0;

        for (size_t at = 0; at < n; at += strlen(text + at) + 1)
                count++;
        char **arguments = calloc(1, (count + 1) * sizeof(*arguments) + n + 1);
        char *word = arguments ? memcpy(arguments + count + 1, text, n) : nullptr;
        for (size_t i = 0; word && i < count; i++, word += strlen(word) + 1)
                arguments[i] = word;
        return arguments;
}

char **proc_read_arguments(pid_t pid)
{
        char *text = malloc(COMMAND_LINE_SIZE);
        ssize_t n = text ? file_read_head(PROC_PATH(pid, "cmdline"), text, COMMAND_LINE_SIZE) : -ENOMEM;
        char **arguments = n < 0 ? nullptr : split_arguments(text, (size_t)n);

        free(text);
        if (!arguments)
                errno = n < 0 ? (int)-n : ENOMEM;
        return arguments;
}

bool proc_is_package_manager_running(void)
{
        auto_closedir DIR *all = proc_open_all();
        char name[32];

        for (pid_t pid; (pid = proc_next_pid(all));)
                if (proc_read_name(pid, name, sizeof(name)) && text_has_word("dpkg " RPM_PROGRAMS, name))
                        return true;
        return false;
}

bool proc_may_change_rpm_packages(pid_t pid)
{
        char name[32];

        if (!proc_read_name(pid, name, sizeof(name)) || !text_has_word(RPM_PROGRAMS, name))
                return false;
        const char *query = strcmp(name, "rpm") == 0 ? RPM_QUERIES : FRONT_END_QUERIES;
        char **arguments = proc_read_arguments(pid);
        bool is_query = false;
        for (char **word = arguments; word && *word && !is_query; word++)
                is_query = fnmatch(query, *word, FNM_EXTMATCH) == 0;
        free(arguments);
        return !is_query;
}

/* --- Cgroups --- */

/* Each line has the form ID:CONTROLLERS:PATH, and the path can contain colons. */
static void find_hierarchy(const char *text, const char *prefix, char path[static PATH_MAX])
{
        path[0] = '\0';
        for (const char *line = text; line[0]; line = strchrnul(line, '\n'), line += line[0] == '\n') {
                const char *rest = line + strspn(line, "0123456789");
                if (!text_starts_with(rest, prefix))
                        continue;
                rest += strlen(prefix);
                if (rest[0] == '/')
                        text_format(path, PATH_MAX, "%.*s", (int)strcspn(rest, "\n"), rest);
        }
}

void proc_parse_cgroups(const char *text, struct proc_cgroups *ret_cgroups)
{
        find_hierarchy(text, "::", ret_cgroups->unified);
        find_hierarchy(text, ":name=systemd:", ret_cgroups->legacy);
}

int proc_read_cgroups(pid_t pid, struct proc_cgroups *ret_cgroups)
{
        auto_free char *text = nullptr;
        ssize_t n = file_read_all(PROC_PATH(pid, "cgroup"), SIZE_MAX, &text);

        proc_parse_cgroups(text ? text : "", ret_cgroups);
        return n < 0 ? (int)n : 0;
}

bool proc_cgroup_contains(pid_t pid, const char *part)
{
        struct proc_cgroups cgroups;

        return proc_read_cgroups(pid, &cgroups) == 0 &&
               (strstr(cgroups.unified, part) || strstr(cgroups.legacy, part));
}

/* systemctl would take other characters for a pattern. */
static bool find_service(const char *cgroup, char path[static PATH_MAX])
{
        for (const char *end = cgroup; end[0];) {
                const char *name = end + 1;
                end = strchrnul(name, '/');
                text_format(path, PATH_MAX, "%.*s", (int)(end - cgroup), cgroup);
                if (text_ends_with(path, ".service"))
                        return name + strspn(name, UNIT_NAME_CHARACTERS) == end;
        }
        return false;
}

bool proc_read_service_cgroup(pid_t pid, char path[static PATH_MAX])
{
        struct proc_cgroups cgroups;

        return proc_read_cgroups(pid, &cgroups) == 0 &&
               (find_service(cgroups.unified, path) || find_service(cgroups.legacy, path));
}

/* --- Open files --- */

DIR *proc_open_files(pid_t pid)
{
        return opendir(PROC_PATH(pid, "fd"));
}

bool proc_next_file(DIR *files, struct proc_file *ret_file)
{
        const struct dirent *e = directory_next(files);

        if (!e)
                return false;
        ret_file->fd = atoi(e->d_name);
        (void)read_link(dirfd(files), e->d_name, ret_file->target);
        return true;
}

/* The mode of the link shows how the file is open. */
bool proc_file_is_writable(DIR *files, int fd)
{
        struct stat link;

        return files && fstatat(dirfd(files), PATH_FORMAT("%d", fd), &link, AT_SYMLINK_NOFOLLOW) == 0 &&
               link.st_mode & S_IWUSR;
}

int proc_next_socket(DIR *files, unsigned *ret_inode)
{
        for (struct proc_file file; proc_next_file(files, &file);)
                if (sscanf(file.target, "socket:[%u]", ret_inode) == 1)
                        return file.fd;
        return -1;
}

DIR *proc_open_descriptors(pid_t pid)
{
        return opendir(PROC_PATH(pid, "fdinfo"));
}

bool proc_next_descriptor(DIR *descriptors, struct proc_descriptor *ret_descriptor)
{
        for (const struct dirent *e; (e = directory_next(descriptors));) {
                auto_close int fd = openat(dirfd(descriptors), e->d_name, O_RDONLY | O_CLOEXEC);
                char text[256] = "";
                ret_descriptor->inode = 0;
                if (fd != -1 && read(fd, text, sizeof(text) - 1) > 0 &&
                    sscanf(text, "pos: %*s flags: %o mnt_id: %d ino: %" SCNu64, &ret_descriptor->flags,
                           &ret_descriptor->mount_id, &ret_descriptor->inode) >= 2)
                        return true;
        }
        return false;
}

FILE *proc_open_mappings(pid_t pid)
{
        return file_open_stream(PROC_PATH(pid, "maps"));
}

bool proc_next_mapping(FILE *mappings, struct proc_mapping *ret_mapping)
{
        char *line = nullptr;
        size_t size = 0;
        unsigned major, minor;
        int name = 0;
        bool found = mappings && getline(&line, &size, mappings) != -1 &&
                     sscanf(line, "%*s %4s %*s %x:%x %*s %n", ret_mapping->permissions, &major, &minor,
                            &name) == 3;

        if (found) {
                const char *path = line[name] == '/' ? line + name : "";
                ret_mapping->device = makedev(major, minor);
                text_format(ret_mapping->path, PATH_MAX, "%.*s", (int)strcspn(path, "\n"), path);
        }
        free(line);
        return found;
}
