/* Classifies paths: whether they are on this node's own disks, and whether their names show that they hold no state. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/text.h"

#include <fnmatch.h>
#include <stdlib.h>

/* Any other file system is shared with the other nodes, or stores nothing. */
#define LOCAL_TYPES "bcachefs btrfs ext2 ext3 ext4 f2fs jfs reiserfs tmpfs xfs zfs"
#define SYSTEM_DIRECTORIES                                                                                   \
        "/ /etc /media /mnt /opt /root /usr /usr/local /usr/share /var /var/db /var/lib /var/lib/private "   \
        "/var/lib/systemd /var/local /var/opt /var/spool"
#define TRANSIENT_WORDS "cache caches lck lock locks log logs pid pids pycache run temp tmp"
/* What a login leaves in a home directory, and what the system and haven keep beside the data. */
#define INCIDENTAL_NAMES                                                                                     \
        ".bash_history .bash_logout .bash_profile .bashrc .lesshst .mysql_history .profile .psql_history "   \
        ".python_history .selected_editor .snapshots .ssh .viminfo .wget-hsts .zfs lost+found"

const char *inventory_find_enclosing(const json_t *directories, const char *path)
{
        char parent[PATH_MAX];

        text_copy(parent, sizeof(parent), path);
        for (char *slash; (slash = strrchr(parent, '/')); *slash = '\0') {
                void *found = json_object_iter_at((json_t *)directories, parent);
                if (found)
                        return json_object_iter_key(found);
        }
        return nullptr;
}

/* A file system that a script of a group might have mounted must not be kept busy. */
static bool is_foreign(const struct inspection *in, const struct mount_entry *e)
{
        return !text_has_word(LOCAL_TYPES, e->type) || text_starts_with(e->source, "/dev/drbd") ||
               (json_get_bool(in->request, "may_mount") && !inventory_is_system_directory(e->point) &&
                !inspect_is_mounted_at_boot(e->point));
}

void inventory_read_places(struct inspection *in)
{
        const json_t *provided = json_object_get(in->request, "provided");
        struct mount_table table = {0};
        char real[PATH_MAX];
        const char *path;
        json_t *group;

        (void)mount_table_read("/proc/self/mountinfo", &table);
        in->replicated = json_object();
        json_object_foreach (json_object_get(in->request, "replicated"), path, group) {
                /* A mounted file system might hang. */
                json_object_set(in->replicated,
                                !mount_find_by_path(&table, path) && realpath(path, real) ? real : path,
                                group);
        }
        in->foreign = json_object();
        for (const struct mount_entry *e = table.entry; e && e < table.entry + table.count; e++)
                if (is_foreign(in, e))
                        json_object_set_new(in->foreign, e->point, json_true());
                else
                        json_object_del(in->foreign, e->point); /* It can cover an automount point. */
        mount_table_free(&table);
        json_object_del(in->foreign, "/");
        json_auto_t *of_kernel = json_pack("{s:b, s:b, s:b}", "/dev", true, "/proc", true, "/sys", true);
        json_object_update(in->foreign, of_kernel);
        for (size_t i = 0; i < json_array_size(provided); i++)
                json_object_set_new(in->foreign, string_at(provided, i), json_true());
}

bool inventory_is_local(const struct inspection *in, const char *path)
{
        return !inventory_find_enclosing(in->replicated, path) &&
               !inventory_find_enclosing(in->foreign, path);
}

/* Stores number their journals, as in "000003.log". A log is named by a date or a word. */
bool inventory_is_journal_name(const char *name)
{
        return text_starts_with(name, "00") && strcmp(name + strspn(name, "0123456789"), ".log") == 0;
}

/* The last word decides, as in "cache", "proxy_temp" and "error.log.2.gz", but not in "blog" or "log-archive". */
bool inventory_is_transient_name(const char *name)
{
        char words[NAME_MAX + 1], *rest;
        const char *last = name;

        if (inventory_is_journal_name(name))
                return false;
        text_copy(words, sizeof(words), name);
        for (char *c = words; *c; c++)
                *c = (char)(*c >= 'A' && *c <= 'Z' ? *c - 'A' + 'a' : *c);
        for (char *word = strtok_r(words, "._-", &rest); word; word = strtok_r(nullptr, "._-", &rest))
                if (word[strspn(word, "0123456789")] && !text_has_word("bz2 gz xz zst", word))
                        last = word;
        return text_has_word(TRANSIENT_WORDS, last) || text_has_word(INCIDENTAL_NAMES, name) ||
               strstr(name, ".haven") || (strpbrk(name, ".~#") && inspect_is_backup(name));
}

bool inventory_is_transient(const char *path)
{
        char copy[PATH_MAX], *rest;

        text_copy(copy, sizeof(copy), path);
        for (char *name = strtok_r(copy, "/", &rest); name; name = strtok_r(nullptr, "/", &rest))
                if (inventory_is_transient_name(name))
                        return true;
        return fnmatch("/var/@(backups|crash|lib/haven*)", path, FNM_EXTMATCH | FNM_LEADING_DIR) == 0;
}

bool inventory_is_system_directory(const char *path)
{
        return !path[0] || text_has_word(SYSTEM_DIRECTORIES, path);
}
