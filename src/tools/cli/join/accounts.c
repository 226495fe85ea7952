/* Describes, compares and creates accounts (accounts.h). */
#include "tools/cli/join/accounts.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "state/paths.h"
#include "tools/cli/cli.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <grp.h>
#include <linux/capability.h>
#include <mntent.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define FIRST_SYSTEM_ID  100
#define FIRST_LOGIN_ID   1000
#define FIRST_DYNAMIC_ID 61184 /* From here on, the IDs are those of systemd's DynamicUser= and of nobody. */
#define GROUPS_OF_USER_MAX   256
#define ACCOUNT_NAME_SIZE    256
#define CAPABILITY_ATTRIBUTE "security.capability"
/* Has "KIND NAME OLD-ID NEW-ID" while an account's files still have the old ID. */
#define RENUMBERING_FILE PATH_STATE_DEFAULT "/renumbering"
/* The owners in these directories are accounts of containers or of other nodes. */
#define FOREIGN_DIRECTORIES "/var/lib/@(containerd|containers|docker|haven-data|incus|lxc|lxd|machines)"

enum kind { GROUP, USER };

static const struct {
        const char *name, *member, *modify, *id_option, *process_option;
} kinds[] = {
        [GROUP] = {"group", "groups", "groupmod", "--gid", "--group"},
        [USER] = {"user", "users", "usermod", "--uid", "--uid"},
};

/* Returns -1 if there is no such account. */
static json_int_t find_id(enum kind kind, const char *name)
{
        const struct passwd *user = kind == USER ? getpwnam(name) : nullptr;
        const struct group *group = kind == GROUP ? getgrnam(name) : nullptr;

        return user ? (json_int_t)user->pw_uid : group ? (json_int_t)group->gr_gid : -1;
}

static bool find_name(enum kind kind, json_int_t id, char name[static ACCOUNT_NAME_SIZE])
{
        const struct passwd *user = kind == USER ? getpwuid((uid_t)id) : nullptr;
        const struct group *group = kind == GROUP ? getgrgid((gid_t)id) : nullptr;

        text_copy(name, ACCOUNT_NAME_SIZE, user ? user->pw_name : group ? group->gr_name : "");
        return name[0];
}

/* --- On the inviting node --- */

/* Returns the entry if there is something to add to it. */
static json_t *add_account(json_t *accounts, enum kind kind, const char *name, bool is_fixed)
{
        json_t *all = json_object_get(accounts, kinds[kind].member), *known = json_object_get(all, name);

        if (known && (!is_fixed || json_get_bool(known, "is_fixed")))
                return nullptr;
        json_int_t id = find_id(kind, name);
        if (id <= 0 || (id >= FIRST_DYNAMIC_ID && id <= UINT16_MAX))
                return nullptr;
        json_object_set_new(all, name, json_pack("{s:I, s:b}", "id", id, "is_fixed", is_fixed));
        return json_object_get(all, name);
}

void join_add_group(json_t *accounts, const char *name, bool is_fixed)
{
        (void)add_account(accounts, GROUP, name, is_fixed);
}

void join_add_user(json_t *accounts, const char *name, bool is_fixed)
{
        json_t *entry = add_account(accounts, USER, name, is_fixed);
        const struct passwd *user = entry ? getpwnam(name) : nullptr;
        char group[ACCOUNT_NAME_SIZE];
        gid_t ids[GROUPS_OF_USER_MAX];
        int count = GROUPS_OF_USER_MAX;

        if (!user)
                return;
        gid_t primary = user->pw_gid;
        json_object_update_new(entry,
                               json_pack("{s:s, s:s, s:o*, s:{}}", "home", user->pw_dir, "shell",
                                         user->pw_shell, "comment", json_string(user->pw_gecos), "groups"));
        if (getgrouplist(name, primary, ids, &count) == -1)
                count = GROUPS_OF_USER_MAX;
        for (int i = 0; i < count; i++) {
                if (!find_name(GROUP, ids[i], group))
                        continue;
                join_add_group(accounts, group, is_fixed && ids[i] == primary);
                if (ids[i] == primary)
                        json_object_set_new(entry, "group", json_string(group));
                else
                        set_add(json_object_get(entry, "groups"), group);
        }
}

/* --- Changing an ID --- */

/* chown(2) clears the set-ID bits and the capabilities. The descriptor keeps another file from getting them. */
static bool change_owner(const FTSENT *e, enum kind kind, json_int_t to)
{
        auto_close int fd = open(e->fts_accpath, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        const char *path = PATH_FORMAT("/proc/self/fd/%d", fd);
        char capabilities[XATTR_CAPS_SZ];
        struct stat st;

        if (fd == -1 || fstat(fd, &st) != 0)
                return false;
        bool is_file = S_ISREG(st.st_mode);
        ssize_t size = is_file ? getxattr(path, CAPABILITY_ATTRIBUTE, capabilities, sizeof(capabilities)) : 0;
        return fchownat(fd, "", kind == USER ? (uid_t)to : (uid_t)-1, kind == GROUP ? (gid_t)to : (gid_t)-1,
                        AT_EMPTY_PATH) == 0 &&
               (!is_file || !(st.st_mode & (S_ISUID | S_ISGID)) || chmod(path, st.st_mode & 07777) == 0) &&
               (size <= 0 || setxattr(path, CAPABILITY_ATTRIBUTE, capabilities, (size_t)size, 0) == 0);
}

static bool change_owners_below(char *top, enum kind kind, json_int_t from, json_int_t to)
{
        FTS *tree = fts_open((char *[]){top, nullptr}, FTS_PHYSICAL | FTS_XDEV, nullptr);
        bool good = tree;

        for (FTSENT *e; good && (e = fts_read(tree));) {
                if (fnmatch(FOREIGN_DIRECTORIES, e->fts_path, FNM_EXTMATCH | FNM_LEADING_DIR) == 0)
                        fts_set(tree, e, FTS_SKIP);
                else if (e->fts_info != FTS_NS && e->fts_info != FTS_DP &&
                         (kind == USER ? e->fts_statp->st_uid : e->fts_statp->st_gid) == from &&
                         !change_owner(e, kind, to) && errno != ENOENT) {
                        cli_fail("cannot change the owner of %s: %s", e->fts_path, strerror(errno));
                        good = false;
                }
        }
        if (tree)
                fts_close(tree);
        return good;
}

/* A file that kept the old ID would belong to the next account with that ID. The owners in a network file system are
 * those of its server. */
static bool change_owners(enum kind kind, json_int_t from, json_int_t to)
{
        FILE *mounts = setmntent("/proc/self/mounts", "re");

        if (!mounts) {
                cli_fail("cannot read /proc/self/mounts: %s", strerror(errno));
                return false;
        }
        bool good = change_owners_below("/", kind, from, to);
        for (const struct mntent *m; good && (m = getmntent(mounts));)
                if (strcmp(m->mnt_dir, "/") != 0 && !hasmntopt(m, MNTOPT_RO) &&
                    TEXT_IS_ONE_OF(m->mnt_type, "bcachefs", "btrfs", "ext2", "ext3", "ext4", "f2fs", "tmpfs",
                                   "xfs", "zfs"))
                        good = change_owners_below(m->mnt_dir, kind, from, to);
        endmntent(mounts);
        return good;
}

/* usermod would change the owners in the home directory itself, and clear what change_owner() keeps. */
static bool change_id(enum kind kind, const char *name, json_int_t from, json_int_t to)
{
        const struct passwd *user = kind == USER ? getpwnam(name) : nullptr;
        char home[PATH_MAX];

        if (user && realpath(user->pw_dir, home) && !change_owners_below(home, kind, from, to))
                return false;
        return TOOL_RUN(kinds[kind].modify, kinds[kind].id_option, PATH_FORMAT("%lld", to), "--", name);
}

/* Also continues after an interruption, which must happen before another account gets the old ID. */
static bool complete_renumbering(void)
{
        char line[2 * ACCOUNT_NAME_SIZE], name[ACCOUNT_NAME_SIZE], occupant[ACCOUNT_NAME_SIZE], word[8];
        long long from, to;

        if (file_read_line(RENUMBERING_FILE, line, sizeof(line)) != 0 ||
            sscanf(line, "%7s %255s %lld %lld", word, name, &from, &to) != 4)
                return true;
        enum kind kind = strcmp(word, kinds[USER].name) == 0 ? USER : GROUP;
        if (find_id(kind, name) == from && !find_name(kind, to, occupant) && !change_id(kind, name, from, to))
                return false;
        if (find_id(kind, name) == to && !change_owners(kind, from, to))
                return false;
        sync();
        return unlink(RENUMBERING_FILE) == 0 && directory_sync_parent(RENUMBERING_FILE) == 0;
}

static bool renumber(enum kind kind, const char *name, json_int_t to)
{
        json_int_t from = find_id(kind, name);
        const char *line = PATH_FORMAT("%s %s %lld %lld\n", kinds[kind].name, name, from, to);
        auto_free char *processes = TOOL_READ("pgrep", kinds[kind].process_option, PATH_FORMAT("%lld", from));

        processes[strcspn(processes, "\n")] = '\0';
        if (from < FIRST_SYSTEM_ID || processes[0]) {
                cli_fail(
                        "the %s %s must give up the ID %lld, because replicated files have that owner, but %s",
                        kinds[kind].name, name, from,
                        processes[0]
                                ? PATH_FORMAT(
                                          "it has processes; stop the unit that 'systemctl status %s' shows",
                                          processes)
                                : "that ID is reserved; change the ID on the inviting node");
                return false;
        }
        int error = directory_create(PATH_STATE_DEFAULT, 0700);
        if (!error)
                error = file_replace(RENUMBERING_FILE, line, strlen(line), 0600);
        if (error)
                cli_fail("cannot write %s: %s", RENUMBERING_FILE, strerror(-error));
        return !error && complete_renumbering();
}

/* --- On the joining node --- */

static bool is_wanted(const json_t *all, json_int_t id)
{
        SET_FOREACH (all, name)
                if (json_get_integer(json_object_get(all, name), "id") == id)
                        return true;
        return false;
}

/* Returns an unused ID of the same range as `like`. Packages take system IDs from both ends of their range. */
static json_int_t find_free_id(enum kind kind, const json_t *all, json_int_t like)
{
        json_int_t id = like < FIRST_LOGIN_ID ? FIRST_LOGIN_ID / 2 : 2 * FIRST_LOGIN_ID;
        char name[ACCOUNT_NAME_SIZE];

        while (find_name(kind, id, name) || is_wanted(all, id))
                id++;
        return id;
}

void join_compare_accounts(const json_t *accounts, json_t *missing, json_t *moved)
{
        char occupant[ACCOUNT_NAME_SIZE];

        for (int kind = USER; kind >= GROUP; kind--) {
                const json_t *all = json_object_get(accounts, kinds[kind].member);
                SET_FOREACH (all, name) {
                        json_int_t wanted = json_get_integer(json_object_get(all, name), "id"),
                                   present = find_id(kind, name);
                        if (present == -1)
                                set_add(missing, PATH_FORMAT("%s %s (%lld)", kinds[kind].name, name, wanted));
                        if (present == wanted || !json_get_bool(json_object_get(all, name), "is_fixed"))
                                continue;
                        if (find_name(kind, wanted, occupant))
                                set_add(moved, PATH_FORMAT("%s %s (to free %lld)", kinds[kind].name, occupant,
                                                           wanted));
                        if (present != -1)
                                set_add(moved,
                                        PATH_FORMAT("%s %s (to %lld)", kinds[kind].name, name, wanted));
                }
        }
}

static bool create_account(enum kind kind, const char *name, const json_t *entry, json_int_t id)
{
        if (kind == GROUP)
                return TOOL_RUN("groupadd", "--gid", PATH_FORMAT("%lld", id), "--", name);
        return TOOL_RUN("useradd", id < FIRST_LOGIN_ID ? "--system" : "--no-user-group", "--no-create-home",
                        "--uid", PATH_FORMAT("%lld", id), "--gid",
                        json_object_get(entry, "group") ? json_get_string(entry, "group") : "65534",
                        "--home-dir", json_get_string(entry, "home"), "--shell",
                        json_get_string(entry, "shell"), "--comment", json_get_string(entry, "comment"), "--",
                        name);
}

static bool provide_account(enum kind kind, const json_t *all, const char *name, json_t *notes)
{
        const json_t *entry = json_object_get(all, name);
        json_int_t id = json_get_integer(entry, "id"), present = find_id(kind, name);
        bool is_fixed = json_get_bool(entry, "is_fixed");
        char occupant[ACCOUNT_NAME_SIZE];

        if (present == id || (present != -1 && !is_fixed))
                return true;
        if (find_name(kind, id, occupant)) {
                json_int_t other = find_free_id(kind, all, id);
                if (is_fixed && !renumber(kind, occupant, other))
                        return false;
                if (!is_fixed) {
                        set_add(notes,
                                PATH_FORMAT(
                                        "the %s %s has the ID %lld here, because %s has %lld; no replicated file depends on the ID",
                                        kinds[kind].name, name, other, occupant, id));
                        id = other;
                }
        }
        return present == -1 ? create_account(kind, name, entry, id) : renumber(kind, name, id);
}

bool join_create_accounts(const json_t *accounts, json_t *notes)
{
        const json_t *users = json_object_get(accounts, "users");

        if (!complete_renumbering())
                return false;
        for (enum kind kind = GROUP; kind <= USER; kind++)
                SET_FOREACH (json_object_get(accounts, kinds[kind].member), name)
                        if (!provide_account(kind, json_object_get(accounts, kinds[kind].member), name,
                                             notes))
                                return false;
        SET_FOREACH (users, name)
                SET_FOREACH (json_object_get(json_object_get(users, name), "groups"), group)
                        if (!TOOL_RUN("usermod", "--append", "--groups", group, "--", name))
                                return false;
        return true;
}
