/* A worker that runs while its group runs on this node, and prints the fencing token with each result.
 *
 *     cc worker.c -o worker $(pkg-config --cflags --libs libhaven) && ./worker shop */
#include <haven.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
        struct haven *haven;
        struct haven_event event;
        struct haven_role role = {0};

        if (argc != 2 || haven_open(NULL, &haven) != 0)
                return 1;
        struct pollfd wake = {.fd = haven_fd(haven), .events = POLLIN}; /* poll it with your own fds */
        for (;;) {
                poll(&wake, 1, role.state == HAVEN_ACTIVE ? 1000 : -1);
                while (haven_next(haven, &event) > 0)
                        if (strcmp(event.group, argv[1]) == 0)
                                printf("%s: %s\n", event.group,
                                       event.role.state == HAVEN_ACTIVE ? "here" : "not here");
                /* Check before each piece of work, because the group might have left this node. */
                haven_role(haven, argv[1], &role);
                if (role.state == HAVEN_ACTIVE)
                        printf("working, token %llu\n", (unsigned long long)role.token);
                fflush(stdout);
        }
}
