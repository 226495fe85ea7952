/* A worker that runs while it holds a cluster-wide lock, and prints the fencing token with each result.
 *
 *     cc lock.c -o lock $(pkg-config --cflags --libs libhaven) && ./lock reports */
#include <errno.h>
#include <haven.h>
#include <poll.h>
#include <stdio.h>

int main(int argc, char **argv)
{
        struct haven *haven;
        struct haven_event event;
        struct haven_role role = {0};

        if (argc != 2 || haven_open(NULL, &haven) != 0)
                return 1;
        struct pollfd wake = {.fd = haven_fd(haven), .events = POLLIN}; /* poll it with your own fds */
        for (;;) {
                while (haven_next(haven, &event) > 0)
                        continue;
                int error = haven_lock(haven, argv[1], 0, &role); /* before each piece of work */
                if (error == -EPERM || error == -EINVAL) {
                        fprintf(stderr, "%s: %s\n", argv[1],
                                error == -EINVAL ? "is not a valid lock name"
                                                 : haven_lock_refusal(haven, argv[1]));
                        return 1;
                }
                if (role.state == HAVEN_ACTIVE)
                        printf("working, token %llu\n", (unsigned long long)role.token);
                fflush(stdout);
                if (role.state == HAVEN_LEAVING || role.state == HAVEN_AWAY)
                        haven_unlock(haven, argv[1]); /* the next iteration requests it again */
                else
                        poll(&wake, 1, role.state == HAVEN_ACTIVE ? 20 : -1);
        }
}
