/* Reads from /proc under which accounts a program runs, and which files and sockets it has open. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/instant.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <fcntl.h>
#include <glob.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

/* A large server has many processes and descriptors of one kind, so a sample suffices. */
#define PROCESSES_MAX    128
#define DESCRIPTORS_MAX  4096
#define SAME_PROCESS_MAX 1024
#define MAPS_MAX         8
#define ACCOUNTS_MAX     32
#define GROUP_LIST_MAX   1024

struct sample {
        struct program *program;
        json_t *users; /* {UID: true} */
        size_t processes, descriptors;
};

static const struct group *find_group(const char *name)
{
        uint32_t number;

        return number_parse_u32(name, &number) ? getgrgid(number) : name[0] ? getgrnam(name) : nullptr;
}

static const struct passwd *find_user(const char *name)
{
        uint32_t number;

        return number_parse_u32(name, &number) ? getpwuid(number) : name[0] ? getpwnam(name) : nullptr;
}

static void add_group(json_t *groups, const struct group *group)
{
        if (group)
                json_object_set_new(groups, group->gr_name, json_integer(group->gr_gid));
}

json_t *inventory_describe_account(const struct program *p, const char *name)
{
        const json_t *further = json_object_get(p->unit, "SupplementaryGroups");
        const char *of_process = strchr(json_get_string(p->settings, "user"), ':');
        const struct passwd *user = getpwnam(name);
        gid_t list[GROUP_LIST_MAX];
        int count = GROUP_LIST_MAX;

        if (!user)
                return nullptr;
        json_t *groups = json_object(),
               *account = json_pack("{s:I, s:I, s:o}", "uid", (json_int_t)user->pw_uid, "gid",
                                    (json_int_t)user->pw_gid, "groups", groups);
        (void)getgrouplist(name, user->pw_gid, list, &count);
        for (int i = 0; i < count && i < GROUP_LIST_MAX; i++)
                add_group(groups, getgrgid(list[i]));
        add_group(groups, find_group(of_process ? of_process + 1 : json_get_string(p->unit, "Group")));
        for (size_t i = 0; i < json_array_size(further); i++)
                add_group(groups, find_group(string_at(further, i)));
        return account;
}

/* Unrelated programs share root and nobody, so the files of these accounts say nothing about one program. */
static bool is_distinctive(const char *name)
{
        return !TEXT_IS_ONE_OF(name, "root", "nobody");
}

bool inventory_has_user(const json_t *accounts, uid_t uid)
{
        const char *name;
        json_t *account;

        json_object_foreach ((json_t *)accounts, name, account) {
                if (json_get_integer(account, "uid") == uid && is_distinctive(name))
                        return true;
        }
        return false;
}

bool inventory_has_group(const json_t *accounts, gid_t gid)
{
        const char *name, *group;
        json_t *account, *number;

        json_object_foreach ((json_t *)accounts, name, account) {
                json_object_foreach (json_object_get(account, "groups"), group, number) {
                        if (json_integer_value(number) == gid && is_distinctive(name))
                                return true;
                }
        }
        return false;
}

bool inventory_is_writable_by(const json_t *accounts, const struct stat *st)
{
        return inventory_has_user(accounts, st->st_uid) ||
               (st->st_mode & S_IWGRP && inventory_has_group(accounts, st->st_gid));
}

static void add_open_file(struct program *p, const char *path, bool is_output)
{
        if (path[0] == '/' && !text_ends_with(path, " (deleted)") && text_is_sanitized(path) &&
            (is_output || !json_object_get(p->open_files, path)))
                json_object_set_new(p->open_files, path, json_boolean(!is_output));
}

static void read_descriptors(struct sample *s, pid_t pid)
{
        auto_closedir DIR *files = proc_open_files(pid);
        size_t end = s->descriptors + SAME_PROCESS_MAX;

        for (struct proc_file f; s->descriptors < end && proc_next_file(files, &f); s->descriptors++)
                if (text_starts_with(f.target, "socket:"))
                        json_object_set_new(s->program->sockets, f.target, json_true());
                else if (proc_file_is_writable(files, f.fd))
                        add_open_file(s->program, f.target, f.fd == STDOUT_FILENO || f.fd == STDERR_FILENO);
}

static void read_shared_mappings(struct program *p, pid_t pid)
{
        auto_fclose FILE *mappings = proc_open_mappings(pid);

        for (struct proc_mapping m; proc_next_mapping(mappings, &m);)
                if (strcmp(m.permissions, "rw-s") == 0 && m.path[0])
                        add_open_file(p, m.path, false);
}

static void read_start_time(struct program *p, pid_t pid)
{
        int64_t ticks = (int64_t)proc_read_start_time(pid);

        if (ticks == 0)
                return;
        int64_t age_ms = clock_now_ms(CLOCK_BOOTTIME) - ticks * 1000 / sysconf(_SC_CLK_TCK);
        int64_t started = instant_wall_clock_us() - age_ms * 1000;
        if (!p->started_us || started < p->started_us)
                p->started_us = started;
}

/* The counter includes the children that have ended. */
static bool has_written(pid_t pid)
{
        char text[512];

        return file_read_head(PATH_FORMAT("/proc/%d/io", pid), text, sizeof(text)) > 0 &&
               !strstr(text, "\nwrite_bytes: 0\n");
}

static void read_process(struct sample *s, pid_t pid)
{
        char name[32];
        uid_t user;

        if (!proc_read_user(pid, &user) || !proc_read_name(pid, name, sizeof(name)) ||
            strcmp(name, "haven-guard") == 0)
                return;
        json_object_set_new(s->users, PATH_FORMAT("%u", user), json_true());
        read_start_time(s->program, pid);
        if (!s->program->unit && !s->program->has_written && user == 0)
                s->program->has_written = has_written(pid);
        if (s->descriptors < DESCRIPTORS_MAX)
                read_descriptors(s, pid);
        if (s->processes++ < MAPS_MAX)
                read_shared_mappings(s->program, pid);
}

static void read_process_list(struct sample *s, const char *path)
{
        auto_free char *pids = nullptr;

        (void)file_read_all(path, SIZE_MAX, &pids);
        for (char *rest = pids, *pid; s->processes < PROCESSES_MAX && (pid = strsep(&rest, "\n")) && pid[0];)
                read_process(s, atoi(pid));
}

static void read_cgroup(struct sample *s, const char *cgroup)
{
        glob_t found;

        if (!cgroup[0] || glob(PATH_FORMAT("%s{,/*,/*/*}/cgroup.procs", cgroup), GLOB_BRACE | GLOB_NOESCAPE,
                               nullptr, &found) != 0)
                return;
        for (char **path = found.gl_pathv; *path; path++)
                read_process_list(s, *path);
        globfree(&found);
}

/* An account is remembered, because its processes might exist only during a request. */
static void describe_accounts(struct program *p, json_t *users)
{
        json_t *known = inspect_ensure_object(p->memory, "accounts"), *unused;
        const char *name;

        json_object_foreach (users, name, unused) {
                const struct passwd *user = find_user(name);
                if (user && json_object_size(known) < ACCOUNTS_MAX)
                        json_object_set_new(known, user->pw_name, json_true());
        }
        json_object_foreach (known, name, unused) {
                json_object_set_new(p->accounts, name, inventory_describe_account(p, name));
        }
}

void inventory_read_processes(struct program *p)
{
        const char *user = p->unit ? json_get_string(p->unit, "User") : json_get_string(p->settings, "user");
        const json_t *parts = json_object_get(p->unit, "ConsistsOf");
        json_auto_t *users = json_pack("{s#:b}", user, (int)strcspn(user, ":"), true);
        struct sample s = {.program = p, .users = users};
        char cgroup[sizeof(p->cgroup)];

        read_cgroup(&s, p->cgroup);
        /* A unit such as postfix.service exists only to start its parts. */
        for (size_t i = 0, count = s.processes ? 0 : json_array_size(parts); i < count; i++)
                read_cgroup(&s, unit_cgroup(string_at(parts, i), cgroup, sizeof(cgroup)));
        if (!json_get_bool(p->unit, "DynamicUser"))
                describe_accounts(p, users);
}
