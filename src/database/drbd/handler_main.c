/* haven-drbd, the handler program that the DRBD kernel module runs to ask whether the peer's data is outdated
 * (fence-peer), or to report a split brain. The program forwards the request to haven-data (handler_socket.c)
 * and exits with the reply as its status. The kernel acknowledges no writes until it has the reply, so the
 * program keeps retrying, even while haven is being upgraded. */
#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>

#define RETRY_DELAY_NS 200000000L
/* Number of attempts to get a reply to fence-peer, which take ten minutes in total. If this program then
 * gives up, I/O stays suspended until haven-data finds it safe to run `drbdadm resume-io`. */
#define FENCE_PEER_ATTEMPTS         3000
#define SPLIT_BRAIN_NOTIFY_ATTEMPTS 10 /* Attempts for a notification, which needs no reply. */
#define EXIT_PEER_STATE_UNKNOWN     1

static int send_request(const char *word, const char *path)
{
        auto_close int fd = socket_connect_unix(path, SOCK_SEQPACKET, SPAN_ZERO);
        char answer;

        if (fd < 0 || send(fd, word, strlen(word), MSG_NOSIGNAL) <= 0 || recv(fd, &answer, 1, 0) != 1)
                return -1;
        return answer;
}

int main(int argc, char **argv)
{
        const struct timespec pause = {.tv_nsec = RETRY_DELAY_NS};
        struct sockaddr_un address = {.sun_family = AF_UNIX};

        if (argc != 3 || !text_copy(address.sun_path, sizeof(address.sun_path), argv[2])) {
                fprintf(stderr, "haven-drbd is a handler that DRBD runs; see haven-databases(5)\n");
                return EXIT_PEER_STATE_UNKNOWN;
        }
        int tries = strcmp(argv[1], "fence-peer") == 0 ? FENCE_PEER_ATTEMPTS : SPLIT_BRAIN_NOTIFY_ATTEMPTS;
        for (int i = 0; i < tries; i++) {
                int answer = send_request(argv[1], address.sun_path);
                if (answer >= 0)
                        return answer;
                nanosleep(&pause, nullptr);
        }
        return EXIT_PEER_STATE_UNKNOWN;
}
