/* Looks up the account that a setting names as USER or USER:GROUP, and switches a process to that account. */
#pragma once

#include <limits.h>
#include <sys/types.h>

#define ACCOUNT_NAME_SIZE  128
#define ACCOUNT_ERROR_SIZE 256

struct named_account {
        char user[ACCOUNT_NAME_SIZE];
        uid_t uid;
        gid_t gid; /* The group from USER:GROUP if one is given, otherwise the user's primary group. */
        char home[PATH_MAX];
};

/* Looks up USER or USER:GROUP through the name service, which can block. Thread-safe. On failure, returns
 * false with the cause in `error`. */
bool account_find(const char *name, struct named_account *ret_account, char error[static ACCOUNT_ERROR_SIZE]);

/* Switches this process permanently to the account, with the user's supplementary groups. If the process is
 * not root, the call succeeds only if it already has this user and group. Returns 0 or a negative errno. */
[[nodiscard]] int account_switch_to(const struct named_account *account);
