/* A minimal NFS version 4 client for health checks (RFC 5531, RFC 7530). */
#include "base/bytes.h"
#include "nfs/nfs.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define LAST_FRAGMENT 0x80000000u
#define CALL_MAX      2048 /* bytes: an export path has at most 128 components, which take 12 bytes each */
#define REPLY_MAX     2048
#define NFS           100003
#define CALL_ID       0x6861766e

enum { PROCEDURE_NULL = 0, PROCEDURE_COMPOUND = 1 };
enum { AUTH_NONE = 0, AUTH_SYS = 1 };
enum { OP_GETFH = 10, OP_LOOKUP = 15, OP_PUTROOTFH = 24 };

const char *probe_address(const struct server *s)
{
        /* A wildcard is no source address, and in a list of clients it would admit every host. */
        if (strcmp(s->address, "::") == 0)
                return "::1";
        return s->address[0] && strcmp(s->address, "0.0.0.0") != 0 ? s->address : "127.0.0.1";
}

/* The connection comes from probe_address() as well, because the exports admit that address. */
static int connect_to(const struct server *s, int ms)
{
        struct sockaddr_in6 six = {.sin6_family = AF_INET6};
        struct sockaddr_in four = {.sin_family = AF_INET};
        bool is_six = inet_pton(AF_INET6, probe_address(s), &six.sin6_addr) == 1;
        struct timeval limit = {.tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000};
        void *address = is_six ? (void *)&six : (void *)&four;
        socklen_t size = is_six ? sizeof(six) : sizeof(four);

        inet_pton(AF_INET, probe_address(s), &four.sin_addr);
        int fd = socket(is_six ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd == -1)
                return -1;
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
        bool bound = bind(fd, address, size) == 0;
        six.sin6_port = four.sin_port = htons((uint16_t)s->port);
        if (bound && connect(fd, address, size) == 0)
                return fd;
        close(fd);
        return -1;
}

static void put_zeros(struct writer *w, size_t count)
{
        while (count-- > 0)
                put_u8(w, 0);
}

static void begin_call(struct writer *w, uint8_t call[static CALL_MAX], uint32_t procedure)
{
        writer_init(w, call, CALL_MAX);
        put_u32(w, 0); /* the record mark, which exchange() fills in */
        put_u32(w, CALL_ID);
        put_u32(w, 0); /* a call */
        put_u32(w, 2); /* of RPC version 2 */
        put_u32(w, NFS);
        put_u32(w, 4);
        put_u32(w, procedure);
        uint32_t credentials = procedure == PROCEDURE_NULL ? 0 : 20; /* all zero: root, with no host name */
        put_u32(w, credentials ? AUTH_SYS : AUTH_NONE);
        put_u32(w, credentials);
        put_zeros(w, credentials);
        put_u32(w, AUTH_NONE); /* the verifier */
        put_u32(w, 0);
}

/* Sends the call that `w` has written. True if the server has accepted it; `r` then stands at the accept status. */
static bool exchange(const struct server *s, int ms, uint8_t *call, const struct writer *w, struct reader *r)
{
        static uint8_t reply[REPLY_MAX];
        size_t length = (size_t)(w->at - call);
        uint32_t mark = htonl(LAST_FRAGMENT | (uint32_t)(length - sizeof(mark)));
        int fd = w->failed ? -1 : connect_to(s, ms);

        if (fd == -1)
                return false;
        memcpy(call, &mark, sizeof(mark));
        bool replied = send(fd, call, length, MSG_NOSIGNAL) == (ssize_t)length &&
                       recv(fd, &mark, sizeof(mark), MSG_WAITALL) == sizeof(mark);
        length = ntohl(mark) & ~LAST_FRAGMENT;
        replied = replied && length <= REPLY_MAX && recv(fd, reply, length, MSG_WAITALL) == (ssize_t)length;
        close(fd);
        reader_init(r, reply, replied ? length : 0);
        if (get_u32(r) != CALL_ID || get_u32(r) != 1 || get_u32(r) != 0)
                return false;
        (void)get_u32(r); /* the verifier */
        (void)get_bytes(r, ((size_t)get_u32(r) + 3) / 4 * 4);
        return !r->failed;
}

bool ask_null(const struct server *s, int ms)
{
        uint8_t call[CALL_MAX];
        struct writer w;
        struct reader r;

        begin_call(&w, call, PROCEDURE_NULL);
        return exchange(s, ms, call, &w, &r);
}

int ask_lookup(const struct server *s, const char *path, int ms)
{
        uint8_t call[CALL_MAX];
        uint32_t components = 0;
        struct writer w;
        struct reader r;

        for (const char *at = path; *at; at++)
                components += at[0] == '/' && at[1] != '\0';
        begin_call(&w, call, PROCEDURE_COMPOUND);
        put_u32(&w, 0); /* no tag */
        put_u32(&w, 0); /* minor version 0, which needs no session */
        put_u32(&w, components + 2);
        put_u32(&w, OP_PUTROOTFH);
        for (const char *at = path; components-- > 0;) {
                size_t length = strcspn(++at, "/");
                put_u32(&w, OP_LOOKUP);
                put_u32(&w, (uint32_t)length);
                put_bytes(&w, at, length);
                put_zeros(&w, (4 - length % 4) % 4);
                at += length;
        }
        put_u32(&w, OP_GETFH);
        if (!exchange(s, ms, call, &w, &r) || get_u32(&r) != 0)
                return -1;
        uint32_t status = get_u32(&r);
        return r.failed || status > INT32_MAX ? -1 : (int)status;
}
