/* Writes and reads the record of user and group names on the deleted files that a replica keeps. */
#include "resource/mirror/trash/owners.h"

#include "base/text.h"
#include "resource/mirror/net/protocol.h"

#include <errno.h>
#include <string.h>
#include <sys/xattr.h>

#define RECORD_SIZE 2048 /* maximum size of the record; the last IDs of a very long ACL are omitted */
#define KEY_SIZE    16
#define FD_PATH     32
#define AMBIGUOUS   ":" /* cannot be a valid name */

struct record {
        char text[RECORD_SIZE];
        struct owners *replica;
        struct wire *wire;
        int error;
};

/* Returns the /proc path of `fd`. A symbolic link is open with O_PATH, which fsetxattr() does not accept. */
static const char *path_of(int fd, char path[static FD_PATH])
{
        text_format(path, FD_PATH, "/proc/self/fd/%d", fd);
        return path;
}

static size_t format_key(const struct identity *i, char key[static KEY_SIZE])
{
        return text_format(key, KEY_SIZE, "%c %u ", i->is_group ? 'g' : 'u', i->id);
}

/* Sets the name of `i` from the record. Returns false if the record has no line for that ID. */
static bool find_line(const char *text, struct identity *i)
{
        char key[KEY_SIZE];
        size_t n = format_key(i, key);

        for (const char *end; (end = strchr(text, '\n')); text = end + 1)
                if (strncmp(text, key, n) == 0) {
                        text_format(i->name, sizeof(i->name), "%.*s", (int)(end - text - (ptrdiff_t)n),
                                    text + n);
                        return true;
                }
        return false;
}

static uint32_t record_id(void *user, bool is_group, uint32_t id)
{
        struct record *r = user;
        struct identity i = {.is_group = is_group, .id = id};
        size_t used = strlen(r->text);
        char key[KEY_SIZE];

        if (id == 0 || find_line(r->text, &i))
                return id;
        int error = owners_find_origin(r->replica, &i);
        const char *name = error == -ENOTUNIQ ? AMBIGUOUS : i.name;
        if (error != -EAGAIN && used + format_key(&i, key) + strlen(name) + 1 < sizeof(r->text))
                text_format(r->text + used, sizeof(r->text) - used, "%s%s\n", key, name);
        return id;
}

void kept_owners_record(struct owners *replica, int fd, const struct item *is)
{
        struct record r = {.replica = replica};
        char path[FD_PATH];

        owners_visit_ids(is, record_id, &r);
        if (r.text[0])
                (void)setxattr(path_of(fd, path), KEPT_OWNERS_RECORD, r.text, strlen(r.text), 0);
        else
                (void)removexattr(path_of(fd, path), KEPT_OWNERS_RECORD);
}

static uint32_t send_id(void *user, bool is_group, uint32_t id)
{
        struct record *r = user;
        struct identity i = {.is_group = is_group, .id = id};

        if (id == 0 || r->error)
                return id;
        if (!find_line(r->text, &i) && identity_find_name(&i, true) == IDENTITY_PENDING)
                r->error = -EAGAIN;
        else if (strcmp(i.name, AMBIGUOUS) == 0)
                r->error = -ENOTUNIQ;
        else
                say_owner(r->wire, &i);
        return id;
}

int kept_owners_send(struct wire *w, int fd, const struct item *is)
{
        struct record r = {.wire = w};
        char path[FD_PATH];

        (void)getxattr(path_of(fd, path), KEPT_OWNERS_RECORD, r.text, sizeof(r.text) - 1);
        owners_visit_ids(is, send_id, &r);
        return r.error;
}
