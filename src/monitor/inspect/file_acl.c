/* Converts between the kernel's access control lists and those of trees (file_acl.h). */
#include "monitor/inspect/file_acl.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <endian.h>
#include <errno.h>
#include <grp.h>
#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define ENTRIES_MAX (XATTR_SIZE_MAX / sizeof(struct posix_acl_xattr_entry) - 1)

struct kernel_acl {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry entry[ENTRIES_MAX];
};

static const struct list {
        const char *member, *attribute;
} lists[] = {{"acl", "system.posix_acl_access"}, {"default_acl", "system.posix_acl_default"}};

static const struct tag {
        uint16_t value;
        const char *word; /* the ENTRY, or its prefix if there is an account */
        const char *unnamed;
} tags[] = {{ACL_USER_OBJ, "owner", nullptr},
            {ACL_USER, "user:", "uid:"},
            {ACL_GROUP_OBJ, "owning-group", nullptr},
            {ACL_GROUP, "group:", "gid:"},
            {ACL_MASK, "mask", nullptr},
            {ACL_OTHER, "other", nullptr}};

/* Returns NULL if the account has no name that a tree can hold. */
static const char *find_name(const struct tag *tag, uint32_t id)
{
        const struct passwd *user = tag->value == ACL_USER ? getpwuid(id) : nullptr;
        const struct group *group = tag->value == ACL_GROUP ? getgrgid(id) : nullptr;
        const char *name = user ? user->pw_name : group ? group->gr_name : nullptr;

        return name && text_is_sanitized(name) ? name : nullptr;
}

static void add_entry(json_t *acl, const struct posix_acl_xattr_entry *e)
{
        for (const struct tag *tag = tags; tag < tags + ARRAY_SIZE(tags); tag++) {
                if (tag->value != le16toh(e->e_tag))
                        continue;
                const char *name = tag->unnamed ? find_name(tag, le32toh(e->e_id)) : "",
                           *key = name ? PATH_FORMAT("%s%s", tag->word, name)
                                       : PATH_FORMAT("%s%u", tag->unnamed, le32toh(e->e_id));
                /* A list without this entry could admit the account. */
                if (!json_object_get(acl, key) &&
                    json_object_set_new(acl, key, json_integer(le16toh(e->e_perm))) != 0)
                        abort();
        }
}

int file_acl_read(int fd, json_t *entry)
{
        static struct kernel_acl k;

        for (const struct list *list = lists; list < lists + ARRAY_SIZE(lists); list++) {
                ssize_t n = fgetxattr(fd, list->attribute, &k, sizeof(k));
                if (n == -1 && errno != ENODATA && errno != ENOTSUP)
                        return -errno;
                if (n <= (ssize_t)sizeof(k.header))
                        continue;
                json_auto_t *acl = json_object();
                for (size_t i = 0; i < ((size_t)n - sizeof(k.header)) / sizeof(k.entry[0]); i++)
                        add_entry(acl, &k.entry[i]);
                /* The kernel's order depends on this node's IDs, and would change the digest of the tree. */
                auto_free char *sorted = json_dumps(acl, JSON_SORT_KEYS);
                if (!sorted || json_object_set_new(entry, list->member, json_loads(sorted, 0, nullptr)) != 0)
                        return -ENOMEM;
        }
        return 0;
}

/* Returns the tag of an ENTRY, or NULL. */
static const struct tag *find_tag(const char *key)
{
        for (const struct tag *tag = tags; tag < tags + ARRAY_SIZE(tags); tag++)
                if (tag->unnamed ? text_starts_with(key, tag->word) || text_starts_with(key, tag->unnamed)
                                 : strcmp(key, tag->word) == 0)
                        return tag;
        return nullptr;
}

/* `key` must be a valid ENTRY. */
static bool find_id(const char *key, uint32_t *ret_id)
{
        const struct tag *tag = find_tag(key);
        char *end;

        *ret_id = (uint32_t)ACL_UNDEFINED_ID;
        if (!tag->unnamed)
                return true;
        const char *account = strchr(key, ':') + 1;
        if (text_starts_with(key, tag->unnamed)) {
                unsigned long long number = strtoull(account, &end, 10);
                *ret_id = (uint32_t)number;
                return end != account && !*end && number < UINT32_MAX && !find_name(tag, *ret_id);
        }
        const struct passwd *user = tag->value == ACL_USER ? getpwnam(account) : nullptr;
        const struct group *group = tag->value == ACL_GROUP ? getgrnam(account) : nullptr;
        *ret_id = user ? user->pw_uid : group ? group->gr_gid : *ret_id;
        return user || group;
}

static int compare_entries(const void *first, const void *second)
{
        const struct posix_acl_xattr_entry *a = first, *b = second;

        if (a->e_tag != b->e_tag)
                return le16toh(a->e_tag) - le16toh(b->e_tag);
        return (le32toh(a->e_id) > le32toh(b->e_id)) - (le32toh(a->e_id) < le32toh(b->e_id));
}

static int write_list(int fd, const char *attribute, json_t *acl)
{
        static struct kernel_acl k;
        const char *key;
        json_t *permissions;
        size_t count = 0;
        uint32_t id;

        json_object_foreach (acl, key, permissions) {
                if (count == ENTRIES_MAX || !find_id(key, &id))
                        return -EINVAL;
                k.entry[count++] = (struct posix_acl_xattr_entry){
                        .e_tag = htole16(find_tag(key)->value),
                        .e_perm = htole16((uint16_t)json_integer_value(permissions)),
                        .e_id = htole32(id)};
        }
        k.header.a_version = htole32(POSIX_ACL_XATTR_VERSION);
        qsort(k.entry, count, sizeof(k.entry[0]), compare_entries);
        return fsetxattr(fd, attribute, &k, sizeof(k.header) + count * sizeof(k.entry[0]), 0) == 0 ? 0
                                                                                                   : -errno;
}

int file_acl_write(int fd, const json_t *entry)
{
        for (const struct list *list = lists; list < lists + ARRAY_SIZE(lists); list++) {
                json_t *acl = json_object_get(entry, list->member);
                int error = acl ? write_list(fd, list->attribute, acl) : 0;
                if (error)
                        return error;
                if (acl || fgetxattr(fd, list->attribute, nullptr, 0) <= 0)
                        continue;
                /* Without the access list, the owning group would have the permissions of the mask. */
                if ((list == lists && fchmod(fd, 0700) == -1) || fremovexattr(fd, list->attribute) == -1)
                        return -errno;
        }
        return 0;
}

bool file_acl_is_valid(const json_t *entry)
{
        const char *key;
        json_t *permissions;

        for (const struct list *list = lists; list < lists + ARRAY_SIZE(lists); list++) {
                json_t *acl = json_object_get(entry, list->member);
                if (acl && (json_object_size(acl) == 0 || json_has_string(entry, "type", "link")))
                        return false;
                json_object_foreach (acl, key, permissions) {
                        if (!find_tag(key) || !text_is_sanitized(key) || !json_is_integer(permissions) ||
                            json_integer_value(permissions) & ~07)
                                return false;
                }
        }
        return true;
}

const char *file_acl_find_untranslatable(const json_t *entry)
{
        const char *key;
        json_t *unused;
        uint32_t id;

        for (const struct list *list = lists; list < lists + ARRAY_SIZE(lists); list++) {
                json_object_foreach (json_object_get(entry, list->member), key, unused) {
                        if (!find_id(key, &id))
                                return key;
                }
        }
        return nullptr;
}
