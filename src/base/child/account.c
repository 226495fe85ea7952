/* Resolves user and group names with the reentrant name service functions, and changes the credentials of the
 * process. */
#include "base/child/account.h"

#include "base/text.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOOKUP_BUFFER_SIZE_MIN ((size_t)4096)
/* The largest buffer for getpwnam_r() and getgrnam_r(). It is large because a group's entry lists all of its
 * members. */
#define LOOKUP_BUFFER_SIZE_MAX ((size_t)16 * 1024 * 1024)
#define NOT_FOUND              (-1)

/* Looks up a user or a group, and stores the result in `a`. Returns 0, NOT_FOUND or a positive errno. */
typedef int lookup_fn(const char *name, struct named_account *a, char *buffer, size_t size);

static int look_up_user(const char *name, struct named_account *a, char *buffer, size_t size)
{
        struct passwd entry, *found = nullptr;
        int status = getpwnam_r(name, &entry, buffer, size, &found);

        if (status || !found)
                return status ? status : NOT_FOUND;
        a->uid = entry.pw_uid;
        a->gid = entry.pw_gid;
        text_copy(a->home, sizeof(a->home), entry.pw_dir);
        return 0;
}

static int look_up_group(const char *name, struct named_account *a, char *buffer, size_t size)
{
        struct group entry, *found = nullptr;
        int status = getgrnam_r(name, &entry, buffer, size, &found);

        if (status || !found)
                return status ? status : NOT_FOUND;
        a->gid = entry.gr_gid;
        return 0;
}

static bool look_up_with_growing_buffer(lookup_fn *look_up, const char *what, const char *name,
                                        struct named_account *a, char error[static ACCOUNT_ERROR_SIZE])
{
        int status = ERANGE;

        for (size_t size = LOOKUP_BUFFER_SIZE_MIN; status == ERANGE && size <= LOOKUP_BUFFER_SIZE_MAX;
             size *= 4) {
                char *buffer = malloc(size);
                status = buffer ? look_up(name, a, buffer, size) : ENOMEM;
                free(buffer);
        }
        if (status == NOT_FOUND)
                text_format(error, ACCOUNT_ERROR_SIZE, "%s %s does not exist", what, name);
        else if (status)
                text_format(error, ACCOUNT_ERROR_SIZE, "cannot look up %s %s: %s", what, name,
                            strerror(status));
        return status == 0;
}

bool account_find(const char *name, struct named_account *ret_account, char error[static ACCOUNT_ERROR_SIZE])
{
        size_t length = strcspn(name, ":");

        text_format(ret_account->user, sizeof(ret_account->user), "%.*s", (int)length, name);
        return look_up_with_growing_buffer(look_up_user, "user", ret_account->user, ret_account, error) &&
               (!name[length] || look_up_with_growing_buffer(look_up_group, "user group", name + length + 1,
                                                             ret_account, error));
}

int account_switch_to(const struct named_account *a)
{
        if (geteuid() != 0)
                return a->uid == geteuid() && a->gid == getegid() ? 0 : -EPERM;
        if (initgroups(a->user, a->gid) == -1 || setresgid(a->gid, a->gid, a->gid) == -1 ||
            setresuid(a->uid, a->uid, a->uid) == -1)
                return -errno;
        return 0;
}
