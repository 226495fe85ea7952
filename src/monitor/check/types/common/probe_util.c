/* Helper functions that the check types of haven-checker share. They are declared in probe.h. */
#include "monitor/check/probe.h"

#include "base/cleanup.h"
#include "base/net/vrf.h"
#include "base/text.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

void probe_set_message(struct probe_result *result, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(result->message, sizeof(result->message), format, args);
        va_end(args);
        text_trim_partial_utf8(result->message);
        text_sanitize(result->message);
}

static int bind_source_address(int fd, const struct ip *source)
{
        struct sockaddr_storage from;
        socklen_t size = ip_to_sockaddr(source, 0, &from);
        int on = 1;

        /* Let connect() choose the source port instead of bind(). The kernel can then reuse a port for
         * different destinations, which allows more than 64 K connections from one source address. */
        setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on));
        return vrf_bind(fd, vrf_for_local_address(source)) == -1 ||
                               bind(fd, (struct sockaddr *)&from, size) == -1
                       ? -errno
                       : 0;
}

int probe_connect(const struct ip *ip, uint16_t port, const struct ip *source)
{
        struct sockaddr_storage to;
        socklen_t size = ip_to_sockaddr(ip, port, &to);
        auto_close int fd = socket(ip->family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -errno;
        int r = source->family != 0 ? bind_source_address(fd, source) : 0;
        if (r != 0)
                return r;
        if (connect(fd, (struct sockaddr *)&to, size) == -1 && errno != EINPROGRESS)
                return -errno;
        return take_fd(&fd);
}

/* A missing socket counts as a refused connection, because it is the usual sign that nothing is listening, and
 * because that reason is tolerated while a group starts. */
void probe_set_unix_error(struct probe_result *result, int error)
{
        *result = (struct probe_result){.reason = reason_from_errno(error, false), .detail = error};
        if (error == ENOENT || error == ENOTDIR) {
                result->reason = REASON_REFUSED;
                probe_set_message(result, "the socket does not exist");
        } else if (error == EAGAIN) {
                result->reason = REASON_REFUSED;
                probe_set_message(result, "the server's queue of connections is full");
        } else if (error == EACCES) {
                probe_set_message(result,
                                  "give the checker user (haven, or else nobody) access to the socket");
        }
}
