/* The credentials of the process at the other end of a Unix socket, as reported by the kernel (unix(7),
 * SO_PEERCRED). The control socket uses them for access control. */
#pragma once

#include <stddef.h>
#include <sys/types.h>

#define PEER_GROUPS_MAX 256 /* Maximum number of groups recorded for a peer. */

struct peer_credentials {
        pid_t pid;
        uid_t uid;
        /* The login user of the session, which sudo does not change; (uid_t)-1 if there is none. */
        uid_t login;
        size_t group_count;
        gid_t group[PEER_GROUPS_MAX];
};

/* Reads the credentials of the peer of socket `fd`. Returns 0 or a negative errno. */
[[nodiscard]] int peer_get_credentials(int fd, struct peer_credentials *ret_peer);
bool peer_in_group(const struct peer_credentials *p, gid_t group);
