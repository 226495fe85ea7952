/* Tests on a standby what a program has on the group's owner: the access of its accounts, the local units that it
 * connects to, and the names in /etc/hosts that its configuration uses. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#define GROUP_LIST_MAX 1024
#define HOSTS_SIZE_MAX (64 << 10) /* A larger file is a list of blocked names. */

/* --- Access --- */

/* Returns the bits of access(2) that matter. A program rarely writes its configuration, even if it may. */
static int find_relevant_access(const char *path, const struct stat *st)
{
        if (!S_ISDIR(st->st_mode))
                return path_is_within(path, "/etc") ? R_OK : R_OK | X_OK;
        return path_is_within(path, "/etc") ? X_OK : W_OK | X_OK;
}

static void add_existing_paths(const struct inspection *in, json_t *found, json_t *paths)
{
        const char *path;
        json_t *unused;
        struct stat st;

        json_object_foreach (paths, path, unused) {
                if (inspect_stat(in, path, &st))
                        json_object_set_new(found, path, json_integer(find_relevant_access(path, &st)));
        }
}

static json_t *test_paths(json_t *paths)
{
        json_t *granted = json_object(), *wanted;
        const char *path;

        json_object_foreach (paths, path, wanted) {
                int bits = 0;
                for (int bit = X_OK; bit <= R_OK; bit <<= 1) /* paths.c reports a read-only file system. */
                        if (json_integer_value(wanted) & bit &&
                            (faccessat(AT_FDCWD, path, bit, AT_EACCESS) == 0 || errno == EROFS))
                                bits |= bit;
                if (bits != R_OK)
                        json_object_set_new(granted, path, json_integer(bits));
        }
        return granted;
}

/* Returns {PATH: granted bits} without the most common result, R_OK. Returns NULL if this process cannot take the
 * account's identity. The kernel decides, so access control lists and the directories above a path count. */
static json_t *test_access(const json_t *account, json_t *paths)
{
        gid_t own[GROUP_LIST_MAX], groups[GROUP_LIST_MAX];
        int own_count = getgroups(GROUP_LIST_MAX, own);
        json_t *granted = nullptr, *number;
        const char *name;
        size_t count = 0;

        json_object_foreach (json_object_get(account, "groups"), name, number) {
                if (count < GROUP_LIST_MAX)
                        groups[count++] = (gid_t)json_integer_value(number);
        }
        if (own_count < 0 || setgroups(count, groups) == -1)
                return nullptr;
        if (setegid((gid_t)json_get_integer(account, "gid")) == 0 &&
            seteuid((uid_t)json_get_integer(account, "uid")) == 0)
                granted = test_paths(paths);
        if (seteuid(getuid()) == -1 || setegid(getgid()) == -1 || setgroups((size_t)own_count, own) == -1)
                abort();
        return granted;
}

static void report_denial(struct inspection *in, const struct program *p, const char *user, const char *path,
                          int denied)
{
        struct stat st;

        if (stat(path, &st) == -1)
                return;
        json_auto_t *own = inspect_describe_path(path, &st);
        inspect_report(
                in, "service-file-differs", p, PATH_FORMAT("file %s", path),
                "the user %s of %s can %s this path on %s, but not on %s, where it has the owner %s:%s and the mode %o",
                user, json_object_get(p->settings, "files") ? "the group" : p->object,
                denied & R_OK         ? "read"
                : denied & W_OK       ? "write"
                : S_ISDIR(st.st_mode) ? "enter"
                                      : "execute",
                json_get_string(p->group, "owner"), in->self, json_get_string(own, "user"),
                json_get_string(own, "group"), st.st_mode & 0777);
}

static void compare_access(struct inspection *in, const struct program *p, const char *user,
                           const json_t *on_owner, json_t *paths)
{
        json_auto_t *account = inventory_describe_account(p, user),
                    *granted = account ? test_access(account, paths) : nullptr, *reported = json_object();
        const char *path;
        json_t *wanted;

        /* haven-core itself reports the user that a unit or a process names. */
        if (!account && !json_object_get(p->settings, "files") && !json_has_string(p->unit, "User", user) &&
            !json_get_string(p->settings, "user")[0])
                inspect_report(in, "service-account-missing", p, PATH_FORMAT("user %s", user),
                               "%s runs as %s on %s, but that user does not exist on %s", p->object, user,
                               json_get_string(p->group, "owner"), in->self);
        if (!granted)
                return;
        json_object_foreach (paths, path, wanted) {
                json_int_t denied = json_integer_value(wanted) & json_get_integer_or(on_owner, path, R_OK) &
                                    ~json_get_integer_or(granted, path, R_OK);
                if (!denied || inventory_find_enclosing(reported, path))
                        continue;
                report_denial(in, p, user, path, (int)denied);
                json_object_set_new(reported, path, json_true());
        }
}

/* The account is described again, because it can come from another program, whose unit grants further groups. */
static json_t *test_own_access(const struct program *p, const char *user, json_t *paths)
{
        json_auto_t *account = inventory_describe_account(p, user);

        return account ? test_access(account, paths) : nullptr;
}

void inspect_access(struct inspection *in, const struct program *p)
{
        bool is_owner = json_has_string(p->group, "owner", in->self);
        json_t *users = is_owner ? p->accounts : inspect_program_view(in, p, "access"), *value;
        json_auto_t *paths = json_object();
        const char *user;

        add_existing_paths(in, paths, inspect_program_view(in, p, "paths"));
        add_existing_paths(in, paths,
                           json_object_get(inspect_program_view(in, p, "configuration"), "digests"));
        if (json_object_get(p->settings, "files"))
                add_existing_paths(in, paths, p->files);
        json_object_foreach (users, user, value) {
                if (!is_owner)
                        compare_access(in, p, user, value, paths);
                else if (json_get_integer(value, "uid") != 0)
                        json_object_set_new(inspect_ensure_object(
                                                    inspect_group_member(in, p->group, "access"), p->object),
                                            user, test_own_access(p, user, paths));
        }
}

/* --- Local units --- */

static bool is_started_with_a_group(const char *unit, const struct program *programs, size_t count)
{
        static const char *const relations[] = {"Names",   "Requires",   "Wants",
                                                "BindsTo", "ConsistsOf", "Triggers"};

        for (const struct program *p = programs; p < programs + count; p++)
                for (size_t i = 0; i < ARRAY_SIZE(relations); i++)
                        if (inspect_list_contains(json_object_get(p->unit, relations[i]), unit))
                                return true;
        return false;
}

void inspect_needed_units(struct inspection *in, const struct program *p, const struct program *programs,
                          size_t count)
{
        const char *owner = json_get_string(p->group, "owner"), *unit;
        json_t *endpoint;

        if (json_get_bool(p->group, "has_scripts"))
                return;
        if (strcmp(owner, in->self) == 0) {
                json_object_set(inspect_group_member(in, p->group, "units"), p->object, p->units);
                return;
        }
        json_object_foreach (inspect_program_view(in, p, "units"), unit, endpoint) {
                if (json_is_string(endpoint) && !is_started_with_a_group(unit, programs, count) &&
                    unit_is_unavailable(unit))
                        inspect_report(in, "service-dependency-stopped", p, PATH_FORMAT("unit %s", unit),
                                       "%s uses %s at %s on %s, but that unit does not run on %s", p->object,
                                       unit, json_string_value(endpoint), owner, in->self);
        }
}

/* --- Host names --- */

json_t *inspect_read_hosts(const struct inspection *in)
{
        auto_free char *text = nullptr;
        json_t *hosts = json_object();
        struct ip ip;

        (void)file_read_all("/etc/hosts", HOSTS_SIZE_MAX, &text);
        for (char *lines = text, *line, *words; (line = strsep(&lines, "\n"));) {
                const char *address = strtok_r(strsep(&line, "#"), " \t\r", &words);
                if (!address || ip_parse(address, &ip) != 0 || ip_is_loopback(&ip) ||
                    inspect_is_node_address(in, address))
                        continue;
                for (const char *name; (name = strtok_r(nullptr, " \t\r", &words));)
                        json_object_set_new(hosts, name, json_true());
        }
        return hosts;
}

void inspect_hosts(struct inspection *in, const struct program *p)
{
        const char *owner = json_get_string(p->group, "owner"), *name;
        struct addrinfo *found;
        json_t *unused;

        if (strcmp(owner, in->self) == 0) {
                json_object_set(inspect_group_member(in, p->group, "hosts"), p->object, p->hosts);
                return;
        }
        json_object_foreach (inspect_program_view(in, p, "hosts"), name, unused) {
                int error = getaddrinfo(name, nullptr, nullptr, &found);
                if (error) {
                        inspect_report(
                                in, "backend-unreachable", p, PATH_FORMAT("server %s", name),
                                "%s finds this name in /etc/hosts on %s, but would not resolve it on %s",
                                p->object, owner, in->self);
                        return; /* Each failure can take as long as a name server's timeout. */
                }
                freeaddrinfo(found);
        }
}
