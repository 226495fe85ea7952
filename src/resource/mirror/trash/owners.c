/* Writes and reads the record of user and group names on the deleted files that a replica keeps. */
#include "resource/mirror/trash/owners.h"

#include "base/text.h"
#include "resource/mirror/net/protocol.h"

#include <errno.h>
#include <string.h>
#include <sys/xattr.h>

/* maximum size of TRASH_OWNERS_XATTR; the last IDs of a very long ACL are omitted */
#define OWNER_RECORD_SIZE      2048
#define OWNER_LINE_PREFIX_SIZE 16
#define FD_PATH_SIZE           32
/* stored for a local ID to which several of the primary's IDs map; ":" cannot be a valid name */
#define AMBIGUOUS_NAME ":"

struct owner_record {
        char text[OWNER_RECORD_SIZE];
        struct id_map *id_map;
        struct channel *channel;
        int error;
};

/* Returns the /proc path of `fd`. A symbolic link is open with O_PATH, which fsetxattr() does not accept. */
static const char *proc_fd_path(int fd, char path[static FD_PATH_SIZE])
{
        text_format(path, FD_PATH_SIZE, "/proc/self/fd/%d", fd);
        return path;
}

static size_t format_owner_line_prefix(const struct identity *i, char key[static OWNER_LINE_PREFIX_SIZE])
{
        return text_format(key, OWNER_LINE_PREFIX_SIZE, "%c %u ", i->is_group ? 'g' : 'u', i->id);
}

/* Looks up the user or group ID of `i` in `text`, the value of TRASH_OWNERS_XATTR, and sets `i->name`.
 * Returns false if the ID is not listed. */
static bool find_recorded_name(const char *text, struct identity *i)
{
        char key[OWNER_LINE_PREFIX_SIZE];
        size_t n = format_owner_line_prefix(i, key);

        for (const char *end; (end = strchr(text, '\n')); text = end + 1)
                if (strncmp(text, key, n) == 0) {
                        text_format(i->name, sizeof(i->name), "%.*s", (int)(end - text - (ptrdiff_t)n),
                                    text + n);
                        return true;
                }
        return false;
}

static uint32_t append_owner_name(void *user, bool is_group, uint32_t id)
{
        struct owner_record *r = user;
        struct identity i = {.is_group = is_group, .id = id};
        size_t used = strlen(r->text);
        char key[OWNER_LINE_PREFIX_SIZE];

        if (id == 0 || find_recorded_name(r->text, &i))
                return id;
        int error = id_map_reverse_lookup(r->id_map, &i);
        const char *name = error == -ENOTUNIQ ? AMBIGUOUS_NAME : i.name;
        if (error != -EAGAIN && used + format_owner_line_prefix(&i, key) + strlen(name) + 1 < sizeof(r->text))
                text_format(r->text + used, sizeof(r->text) - used, "%s%s\n", key, name);
        return id;
}

void trash_record_owners(struct id_map *replica, int fd, const struct item *is)
{
        struct owner_record r = {.id_map = replica};
        char path[FD_PATH_SIZE];

        id_map_visit_item_ids(is, append_owner_name, &r);
        if (r.text[0])
                (void)setxattr(proc_fd_path(fd, path), TRASH_OWNERS_XATTR, r.text, strlen(r.text), 0);
        else
                (void)removexattr(proc_fd_path(fd, path), TRASH_OWNERS_XATTR);
}

static uint32_t send_owner_name(void *user, bool is_group, uint32_t id)
{
        struct owner_record *r = user;
        struct identity i = {.is_group = is_group, .id = id};

        if (id == 0 || r->error)
                return id;
        if (!find_recorded_name(r->text, &i) && identity_find_name(&i, true) == IDENTITY_PENDING)
                r->error = -EAGAIN;
        else if (strcmp(i.name, AMBIGUOUS_NAME) == 0)
                r->error = -ENOTUNIQ;
        else
                proto_send_owner_name(r->channel, &i);
        return id;
}

int trash_send_owners(struct channel *w, int fd, const struct item *is)
{
        struct owner_record r = {.channel = w};
        char path[FD_PATH_SIZE];

        (void)getxattr(proc_fd_path(fd, path), TRASH_OWNERS_XATTR, r.text, sizeof(r.text) - 1);
        id_map_visit_item_ids(is, send_owner_name, &r);
        return r.error;
}
