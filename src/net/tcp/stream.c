/* A go-back-N protocol for the slots of the connection table. See stream.h.
 *
 * A session is one copy of the table, and has a random number. The receiver accepts a new session only with a
 * random token that it has issued and not yet seen in use, so recorded messages cannot replace its list. */
#include "net/tcp/stream.h"

#include "base/bytes.h"

#include <stdlib.h>
#include <sys/mman.h>

#define HEADER_SIZE     (1 + 4 + 4 + 8 + 8 + 4)
#define RECORD_SIZE_MAX (1 + 4 + 2 * (16 + 2))
#define LIST_SIZE       (TCP_CONNECTIONS_MAX * sizeof(struct connection))
#define TIMEOUT_MIN     span_ms(50)
#define TIMEOUT_MAX     span_s(1)
#define SILENT_AFTER    span_s(3)

enum { MESSAGE_CHANGES = 1, MESSAGE_ACK };
enum { RECORD_EMPTY = 0, RECORD_IPV4 = 4, RECORD_IPV6 = 6 };

struct header {
        uint8_t type;
        uint64_t session, token;
        uint32_t number;
};

struct stream {
        struct stream_setup setup;
        struct {
                uint64_t session, token;
                uint32_t next, acked; /* The messages from `acked` to before `next` are in `window`. */
                uint32_t cursor;      /* The word of `changed` at which the next message begins. */
                uint32_t changed_count;
                bool must_ping, is_accepted;
                span timeout;
                instant retry_at, waiting_since;
        } out;
        struct {
                uint64_t session, token;
                uint32_t next, used;
                bool must_ack;
                struct connection *list; /* NULL until the first connection arrives. */
        } in;
        uint64_t changed[TCP_CONNECTIONS_MAX / 64];
        struct records {
                size_t size;
                uint8_t bytes[STREAM_MESSAGE_MAX - HEADER_SIZE];
        } window[STREAM_WINDOW];
};

static uint64_t random_id(void)
{
        uint64_t id;

        randombytes_buf(&id, sizeof(id));
        return id | 1;
}

struct stream *stream_new(const struct stream_setup *setup)
{
        struct stream *s = calloc(1, sizeof(*s));

        if (!s)
                return nullptr;
        s->setup = *setup;
        s->out.session = random_id();
        s->in.token = random_id();
        return s;
}

void stream_free(struct stream *s)
{
        if (s && s->in.list)
                munmap(s->in.list, LIST_SIZE);
        free(s);
}

/* --- Sending --- */

static void send_message(struct stream *s, const struct header *h, const struct records *records,
                         bool is_retry)
{
        uint8_t bytes[STREAM_MESSAGE_MAX];
        struct writer w;

        writer_init(&w, bytes, sizeof(bytes));
        writer_put_u8(&w, h->type);
        writer_put_u32(&w, s->setup.own_id);
        writer_put_u32(&w, s->setup.peer_id);
        writer_put_u64(&w, h->session);
        writer_put_u64(&w, h->token);
        writer_put_u32(&w, h->number);
        if (records)
                writer_put_bytes(&w, records->bytes, records->size);
        s->setup.send(s->setup.user, s->setup.node, bytes, (size_t)(w.at - bytes), is_retry);
}

static void send_changes(struct stream *s, uint32_t number, bool is_retry)
{
        send_message(s, &(struct header){MESSAGE_CHANGES, s->out.session, s->out.token, number},
                     &s->window[number % STREAM_WINDOW], is_retry);
}

static void put_record(struct writer *w, uint32_t slot, const struct connection *id)
{
        bool is_ipv4 = IN6_IS_ADDR_V4MAPPED(&id->local);
        size_t size = is_ipv4 ? 4 : 16;

        writer_put_u8(w, !id->local_port ? RECORD_EMPTY : is_ipv4 ? RECORD_IPV4 : RECORD_IPV6);
        writer_put_u32(w, slot);
        if (!id->local_port)
                return;
        writer_put_bytes(w, id->local.s6_addr + 16 - size, size);
        writer_put_u16(w, id->local_port);
        writer_put_bytes(w, id->peer.s6_addr + 16 - size, size);
        writer_put_u16(w, id->peer_port);
}

/* The search continues where it ended, so that busy slots cannot keep others from being sent. */
static void collect_changes(struct stream *s, struct records *ret_records)
{
        const struct table *t = s->setup.table;
        struct writer w;

        writer_init(&w, ret_records->bytes, sizeof(ret_records->bytes));
        while (s->out.changed_count > 0 && w.end - w.at >= RECORD_SIZE_MAX) {
                uint64_t *word = &s->changed[s->out.cursor];
                if (*word) {
                        uint32_t slot = s->out.cursor * 64 + (uint32_t)__builtin_ctzll(*word);
                        put_record(&w, slot, &t->entry[slot].id);
                        *word &= *word - 1;
                        s->out.changed_count--;
                }
                if (!*word && ++s->out.cursor * 64 >= t->used)
                        s->out.cursor = 0;
        }
        ret_records->size = (size_t)(w.at - ret_records->bytes);
}

void stream_mark(struct stream *s, uint32_t slot)
{
        uint64_t bit = UINT64_C(1) << slot % 64;

        s->out.changed_count += !(s->changed[slot / 64] & bit);
        s->changed[slot / 64] |= bit;
}

void stream_ping(struct stream *s)
{
        s->out.must_ping = true;
}

static void restart_timeout(struct stream *s, instant now)
{
        s->out.timeout = TIMEOUT_MIN;
        s->out.retry_at = instant_add(now, TIMEOUT_MIN);
        s->out.waiting_since = now;
}

void stream_resume(struct stream *s, instant now)
{
        restart_timeout(s, now);
        stream_ping(s);
}

instant stream_flush(struct stream *s, instant now)
{
        if (s->in.must_ack)
                send_message(s, &(struct header){MESSAGE_ACK, s->in.session, 0, s->in.next}, nullptr, false);
        s->in.must_ack = false;
        if (s->out.acked == s->out.next) {
                restart_timeout(s, now);
        } else if (instant_reached(now, s->out.retry_at)) {
                for (uint32_t number = s->out.acked; number != s->out.next; number++)
                        send_changes(s, number, number == s->out.acked);
                s->out.timeout = span_min(span_multiply(s->out.timeout, 2), TIMEOUT_MAX);
                s->out.retry_at = instant_add(now, s->out.timeout);
        }
        uint32_t window = s->out.is_accepted ? STREAM_WINDOW : 1;
        while (s->out.next - s->out.acked < window && (s->out.changed_count > 0 || s->out.must_ping)) {
                collect_changes(s, &s->window[s->out.next % STREAM_WINDOW]);
                s->out.must_ping = false;
                send_changes(s, s->out.next++, false);
        }
        return s->out.acked == s->out.next ? INSTANT_NEVER : s->out.retry_at;
}

bool stream_is_silent(const struct stream *s, instant now)
{
        return s->out.acked != s->out.next &&
               instant_reached(now, instant_add(s->out.waiting_since, SILENT_AFTER));
}

/* --- Receiving --- */

/* An acknowledgment with a token says that the receiver does not know the session. If it has known the session,
 * it has lost its list. */
static void handle_ack(struct stream *s, const struct header *h, instant now)
{
        if (h->session != s->out.session)
                return;
        if (!h->token && h->number != s->out.acked &&
            h->number - s->out.acked <= s->out.next - s->out.acked) {
                s->out.acked = h->number;
                s->out.is_accepted = true;
                restart_timeout(s, now);
        }
        if (!h->token || h->token == s->out.token)
                return;
        s->out.session = random_id();
        s->out.token = h->token;
        s->out.next = s->out.acked = 0;
        s->out.is_accepted = false;
        stream_ping(s);
        for (uint32_t slot = 0; slot < s->setup.table->used; slot++)
                if (s->setup.table->entry[slot].state != ENTRY_FREE)
                        stream_mark(s, slot);
}

static uint32_t get_record(struct reader *r, struct connection *ret_id)
{
        uint8_t kind = reader_get_u8(r);
        uint32_t slot = reader_get_u32(r);
        int family = kind == RECORD_IPV4 ? AF_INET : AF_INET6;

        *ret_id = (struct connection){0};
        r->failed |= slot >= TCP_CONNECTIONS_MAX;
        if (kind == RECORD_EMPTY)
                return slot;
        const uint8_t *local = reader_get_bytes(r, family == AF_INET ? 4 : 16);
        ret_id->local_port = reader_get_u16(r);
        const uint8_t *peer = reader_get_bytes(r, family == AF_INET ? 4 : 16);
        ret_id->peer_port = reader_get_u16(r);
        r->failed |= (kind != RECORD_IPV4 && kind != RECORD_IPV6) || !ret_id->local_port;
        if (r->failed)
                return slot;
        ret_id->local = connection_pack_address(family, local);
        ret_id->peer = connection_pack_address(family, peer);
        r->failed = IN6_IS_ADDR_V4MAPPED(&ret_id->local) != IN6_IS_ADDR_V4MAPPED(&ret_id->peer);
        return slot;
}

static bool are_records_valid(struct reader r)
{
        struct connection id;

        while (!r.failed && reader_remaining(&r) > 0)
                get_record(&r, &id);
        return !r.failed;
}

/* The sender may have rebooted, so the connections of its old list can be broken and known nowhere else. */
static void accept_session(struct stream *s, uint64_t session)
{
        for (uint32_t slot = 0; slot < s->in.used; slot++)
                if (s->in.list[slot].local_port)
                        s->setup.offer(s->setup.user, s->setup.node, &s->in.list[slot], true);
        if (s->in.list)
                munmap(s->in.list, LIST_SIZE);
        s->in = (typeof(s->in)){.session = session, .token = random_id()};
        /* A sender that has just started lacks this node's list too. */
        s->out.retry_at = INSTANT_LONG_AGO;
        stream_ping(s);
}

/* Only the used slots may take memory. calloc() would clear the whole of a block that it reuses. */
static struct connection *allocate_list(void)
{
        void *list = mmap(nullptr, LIST_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

        return list == MAP_FAILED ? nullptr : list;
}

static void handle_changes(struct stream *s, const struct header *h, struct reader *r)
{
        struct connection id;

        if (h->session != s->in.session && h->token == s->in.token)
                accept_session(s, h->session);
        if (h->session != s->in.session) {
                send_message(s, &(struct header){MESSAGE_ACK, h->session, s->in.token, 0}, nullptr, false);
                return;
        }
        s->in.must_ack = true;
        if (!s->in.list && reader_remaining(r) > 0)
                s->in.list = allocate_list();
        if (h->number != s->in.next || (!s->in.list && reader_remaining(r) > 0))
                return;
        s->in.next++;
        while (s->in.list && reader_remaining(r) > 0) {
                uint32_t slot = get_record(r, &id);
                if (id.local_port && s->setup.offer(s->setup.user, s->setup.node, &id, false))
                        id.local_port = 0;
                s->in.list[slot] = id;
                if (slot >= s->in.used)
                        s->in.used = slot + 1;
        }
}

bool stream_receive(struct stream *s, const uint8_t *bytes, size_t n, instant now)
{
        struct header h;
        struct reader r;

        reader_init(&r, bytes, n);
        h.type = reader_get_u8(&r);
        if (reader_get_u32(&r) != s->setup.peer_id || reader_get_u32(&r) != s->setup.own_id)
                return false;
        h.session = reader_get_u64(&r);
        h.token = reader_get_u64(&r);
        h.number = reader_get_u32(&r);
        if (r.failed || !h.session)
                return false;
        if (h.type == MESSAGE_ACK)
                handle_ack(s, &h, now);
        else if (h.type == MESSAGE_CHANGES && are_records_valid(r))
                handle_changes(s, &h, &r);
        else
                return false;
        return true;
}

struct connection *stream_get_list(struct stream *s, uint32_t *ret_count)
{
        *ret_count = s->in.used;
        return s->in.list;
}
