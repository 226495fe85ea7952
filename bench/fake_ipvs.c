/* Preloaded into keepalived by keepalived_dump.py. Accepts the socket options of IPVS, so that keepalived loads its virtual
 * servers on a kernel that has no IPVS. */
#include <netinet/in.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define IPVS_OPTION_FIRST (64 + 1024 + 64) /* IP_VS_BASE_CTL */
#define IPVS_OPTION_LAST  (IPVS_OPTION_FIRST + 15)

static bool is_ipvs(int level, int option)
{
        return level == IPPROTO_IP && option >= IPVS_OPTION_FIRST && option <= IPVS_OPTION_LAST;
}

int getsockopt(int fd, int level, int optname, void *restrict optval, socklen_t *restrict optlen)
{
        if (!is_ipvs(level, optname))
                return (int)syscall(SYS_getsockopt, fd, level, optname, optval, optlen);
        memset(optval, 0, *optlen);
        return 0;
}

int setsockopt(int fd, int level, int optname, const void *optval, socklen_t optlen)
{
        return is_ipvs(level, optname) ? 0 : (int)syscall(SYS_setsockopt, fd, level, optname, optval, optlen);
}
