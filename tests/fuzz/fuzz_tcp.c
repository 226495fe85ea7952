/* Any bytes as a decrypted message between two haven-tcp processes, and as the headers of a packet. */
#include "net/tcp/stream.h"
#include "net/tcp/tap.h"

#include <assert.h>

#define SESSION_OFFSET 9
#define TOKEN_OFFSET   17

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static uint8_t sent[STREAM_MESSAGE_MAX];

static void on_send(void *user, int node, const uint8_t *bytes, size_t n, bool is_retry)
{
        assert(n <= sizeof(sent));
        memcpy(sent, bytes, n);
}

static bool on_offer(void *user, int node, const struct connection *id, bool is_orphan)
{
        assert(id->local_port && IN6_IS_ADDR_V4MAPPED(&id->local) == IN6_IS_ADDR_V4MAPPED(&id->peer));
        return id->peer_port % 2;
}

/* The session and the token are random, so the input is also tried with those that the stream has sent. */
static void receive_with(struct stream *s, const uint8_t *data, size_t n, size_t offset)
{
        uint8_t message[STREAM_MESSAGE_MAX];

        if (n < offset + 8 || n > sizeof(message))
                return;
        memcpy(message, data, n);
        memcpy(message + offset, sent + offset, 8);
        stream_receive(s, message, n, (instant){1});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        static struct table *table;
        struct tap_segment segment;
        uint32_t count;

        if (!table && sodium_init() >= 0 && (table = table_new()))
                table_add(table, &(struct connection){.local_port = 80}, 0);
        struct stream *s = stream_new(&(struct stream_setup){
                .table = table, .own_id = 11, .peer_id = 10, .send = on_send, .offer = on_offer});
        stream_mark(s, 0);
        stream_flush(s, (instant){1});
        receive_with(s, data, n, SESSION_OFFSET);
        stream_receive(s, data, n, (instant){1});
        receive_with(s, data, n, TOKEN_OFFSET);
        stream_flush(s, (instant){10000000});
        stream_get_list(s, &count);
        assert(count <= TCP_CONNECTIONS_MAX);
        stream_free(s);
        tap_parse_segment(data, n, n % 2, &segment);
        return 0;
}
