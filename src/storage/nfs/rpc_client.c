/* A minimal client for RPC, rpcbind and NFS version 4, with which haven-nfs checks the server (RFC 5531, RFC
 * 1833, RFC 7530). */
#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/net/socket.h"
#include "storage/nfs/nfs.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LAST_FRAGMENT 0x80000000u
/* Buffer size for a call. The largest is the lookup of an export path, which has at most 128 components with
 * 12 bytes of overhead each. */
#define RPC_CALL_BYTES_MAX  2048
#define RPC_REPLY_BYTES_MAX 2048
#define CALL_ID             0x6861766e

enum { PROCEDURE_NULL = 0, PROCEDURE_COMPOUND = 1 };
enum { AUTH_NONE = 0, AUTH_SYS = 1 };
enum { OP_GETFH = 10, OP_LOOKUP = 15, OP_PUTROOTFH = 24 };

const char *nfs_health_check_address(const struct nfs_server *s)
{
        /* If the server listens on a wildcard address, use the loopback address. A wildcard is not a valid
         * source address. The result is also added to the exports' lists of clients, where a wildcard would
         * admit every host. */
        if (strcmp(s->address, "::") == 0)
                return "::1";
        return s->address[0] && strcmp(s->address, "0.0.0.0") != 0 ? s->address : "127.0.0.1";
}

static void put_zeros(struct writer *w, size_t count)
{
        while (count-- > 0)
                writer_put_u8(w, 0);
}

void nfs_rpc_put_call_header(struct writer *w, const struct rpc_call *call)
{
        /* Length of the AUTH_SYS credentials. They are sent as all zeros, which means root without a host
         * name. */
        uint32_t credentials = call->as_root ? 20 : 0;

        writer_put_u32(w, call->id);
        writer_put_u32(w, 0); /* Message type: call. */
        writer_put_u32(w, 2); /* RPC version. */
        writer_put_u32(w, call->program);
        writer_put_u32(w, call->version);
        writer_put_u32(w, call->procedure);
        writer_put_u32(w, credentials ? AUTH_SYS : AUTH_NONE);
        writer_put_u32(w, credentials);
        put_zeros(w, credentials);
        writer_put_u32(w, AUTH_NONE); /* The verifier. */
        writer_put_u32(w, 0);
}

void nfs_rpc_put_string(struct writer *w, const char *text, size_t length)
{
        writer_put_u32(w, (uint32_t)length);
        writer_put_bytes(w, text, length);
        put_zeros(w, (4 - length % 4) % 4);
}

void nfs_rpc_put_getport_args(struct writer *w, uint32_t program, uint32_t version, uint32_t protocol)
{
        writer_put_u32(w, program);
        writer_put_u32(w, version);
        writer_put_u32(w, protocol);
        writer_put_u32(w, 0);
}

bool nfs_rpc_parse_reply_header(struct reader *r)
{
        uint32_t direction = reader_get_u32(r);

        if (direction != 1 || reader_get_u32(r) != 0) /* Not a reply, or the call was denied. */
                return false;
        (void)reader_get_u32(r); /* Skip the verifier. */
        (void)reader_get_bytes(r, ((size_t)reader_get_u32(r) + 3) / 4 * 4);
        return reader_get_u32(r) == 0 && !r->failed;
}

static void begin_call(struct writer *w, uint8_t call[static RPC_CALL_BYTES_MAX], uint32_t program,
                       uint32_t version, uint32_t procedure)
{
        writer_init(w, call, RPC_CALL_BYTES_MAX);
        /* Placeholder for the RPC record mark (the message length), which send_and_receive() fills in. */
        writer_put_u32(w, 0);
        nfs_rpc_put_call_header(w, &(struct rpc_call){CALL_ID, program, version, procedure,
                                                      program == RPC_NFS && procedure != PROCEDURE_NULL});
}

/* Sends the call that `w` has written. Returns true if the server has replied to it. `r` is then positioned
 * after the reply's ID. */
static bool send_and_receive(const struct nfs_server *s, int ms, uint8_t *call, const struct writer *w,
                             struct reader *r)
{
        static uint8_t reply[RPC_REPLY_BYTES_MAX];
        size_t length = (size_t)(w->at - call);
        uint32_t mark = htonl(LAST_FRAGMENT | (uint32_t)(length - sizeof(mark)));
        struct ip ip = {.family = AF_INET};

        /* The source address is also nfs_health_check_address(), because the exports admit that address. */
        (void)ip_parse(nfs_health_check_address(s), &ip);
        auto_close int fd = w->failed ? -1 : socket_connect_tcp(&ip, &ip, (uint16_t)s->port, span_ms(ms));
        if (fd < 0)
                return false;
        memcpy(call, &mark, sizeof(mark));
        bool replied = send(fd, call, length, MSG_NOSIGNAL) == (ssize_t)length &&
                       recv(fd, &mark, sizeof(mark), MSG_WAITALL) == sizeof(mark);
        length = ntohl(mark) & ~LAST_FRAGMENT;
        replied = replied && length <= RPC_REPLY_BYTES_MAX &&
                  recv(fd, reply, length, MSG_WAITALL) == (ssize_t)length;
        reader_init(r, reply, replied ? length : 0);
        return reader_get_u32(r) == CALL_ID;
}

bool nfs_rpc_ping_server(const struct nfs_server *s, int ms)
{
        uint8_t call[RPC_CALL_BYTES_MAX];
        struct writer w;
        struct reader r;

        begin_call(&w, call, RPC_NFS, 4, PROCEDURE_NULL);
        /* Accept any reply, even an error. A server that does not support NFS version 4 still shows by its
         * reply that the port is in use. */
        return send_and_receive(s, ms, call, &w, &r);
}

bool nfs_rpc_ping_program(uint32_t program, uint32_t version, int port, int ms)
{
        uint8_t call[RPC_CALL_BYTES_MAX];
        struct writer w;
        struct reader r;

        begin_call(&w, call, program, version, PROCEDURE_NULL);
        return send_and_receive(&(struct nfs_server){.address = "", .port = port}, ms, call, &w, &r) &&
               nfs_rpc_parse_reply_header(&r);
}

int nfs_rpc_get_port(uint32_t program, uint32_t version, int ms)
{
        uint8_t call[RPC_CALL_BYTES_MAX];
        struct writer w;
        struct reader r;

        begin_call(&w, call, RPC_RPCBIND, 2, RPCBIND_GETPORT);
        nfs_rpc_put_getport_args(&w, program, version, IPPROTO_TCP);
        if (!send_and_receive(&(struct nfs_server){.address = "", .port = PORT_RPCBIND}, ms, call, &w, &r) ||
            !nfs_rpc_parse_reply_header(&r))
                return -1;
        uint32_t port = reader_get_u32(&r);
        return r.failed || port > UINT16_MAX ? -1 : (int)port;
}

int nfs_rpc_lookup(const struct nfs_server *s, const char *path, int ms)
{
        uint8_t call[RPC_CALL_BYTES_MAX];
        uint32_t components = 0;
        struct writer w;
        struct reader r;

        for (const char *at = path; *at; at++)
                components += at[0] == '/' && at[1] != '\0';
        begin_call(&w, call, RPC_NFS, 4, PROCEDURE_COMPOUND);
        writer_put_u32(&w, 0); /* An empty tag. */
        writer_put_u32(&w, 0); /* Minor version 0, which needs no session. */
        writer_put_u32(&w, components + 2);
        writer_put_u32(&w, OP_PUTROOTFH);
        for (const char *at = path; components-- > 0;) {
                size_t length = strcspn(++at, "/");
                writer_put_u32(&w, OP_LOOKUP);
                nfs_rpc_put_string(&w, at, length);
                at += length;
        }
        writer_put_u32(&w, OP_GETFH);
        if (!send_and_receive(s, ms, call, &w, &r) || !nfs_rpc_parse_reply_header(&r))
                return -1;
        uint32_t status = reader_get_u32(&r);
        return r.failed || status > INT32_MAX ? -1 : (int)status;
}
