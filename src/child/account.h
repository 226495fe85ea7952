/* account.h - the user and group that a configuration names as USER or USER:GROUP. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#define ACCOUNT_NAME_SIZE 128
#define ACCOUNT_ERROR     256

struct named_account {
        char user[ACCOUNT_NAME_SIZE];
        uid_t uid;
        gid_t gid; /* GROUP, or else the user's primary group */
        char home[PATH_MAX];
};

/* Asks the name service, which may block. Thread-safe. On failure, returns false with the cause in `error`. */
bool account_find(const char *name, struct named_account *ret_account, char error[static ACCOUNT_ERROR]);

/* Switches this process permanently to the account, with the user's supplementary groups. A process that is not root can
 * only remain what it is. 0 or a negative errno. */
int account_enter(const struct named_account *account);
