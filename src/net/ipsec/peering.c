/* Implements peering.h with libsodium's key exchange.
 *
 * A post is: obstacle u8, flags u8 (1 receives, 2 sends), public key, accepted u64, used u64, and the source address as a
 * part of 0, 4 or 16 bytes. */
#include "net/ipsec/peering.h"

#include <assert.h>
#include <sodium.h>

static_assert(IPSEC_EXCHANGE_KEY_SIZE == crypto_kx_PUBLICKEYBYTES);
static_assert(IPSEC_EXCHANGE_KEY_SIZE == crypto_kx_SECRETKEYBYTES);
static_assert(IPSEC_EXCHANGE_KEY_SIZE == crypto_kx_SESSIONKEYBYTES);

constexpr uint32_t SPI_UNRESERVED_BIT = 0x100; /* RFC 4303 reserves the values below 256. */

void ipsec_post_write(const struct ipsec_post *post, struct writer *w)
{
        writer_put_u8(w, (uint8_t)post->obstacle);
        writer_put_u8(w, (uint8_t)(post->receives | post->sends << 1));
        writer_put_bytes(w, post->public_key, sizeof(post->public_key));
        writer_put_u64(w, post->accepted);
        writer_put_u64(w, post->used);
        uint8_t *part = writer_begin_part(w);
        writer_put_bytes(w, post->source.bytes, post->source.family ? ip_size(&post->source) : 0);
        writer_end_part(w, part);
}

bool ipsec_post_read(struct reader *r, struct ipsec_post *ret_post)
{
        uint8_t obstacle = reader_get_u8(r), flags = reader_get_u8(r);
        const uint8_t *key = reader_get_bytes(r, IPSEC_EXCHANGE_KEY_SIZE);
        struct ipsec_post post = {.receives = flags & 1, .sends = flags & 2};
        struct reader source;

        post.accepted = reader_get_u64(r);
        post.used = reader_get_u64(r);
        reader_get_part(r, &source);
        size_t size = reader_remaining(&source);
        if (r->failed || obstacle >= IPSEC_OBSTACLE_COUNT || (size != 0 && size != 4 && size != 16))
                return false;
        post.obstacle = obstacle;
        memcpy(post.public_key, key, sizeof(post.public_key));
        if (size != 0) {
                post.source.family = size == 4 ? AF_INET : AF_INET6;
                memcpy(post.source.bytes, reader_get_bytes(&source, size), size);
        }
        *ret_post = post;
        return true;
}

bool ipsec_post_equal(const struct ipsec_post *a, const struct ipsec_post *b)
{
        return a->obstacle == b->obstacle && a->receives == b->receives && a->sends == b->sends &&
               memcmp(a->public_key, b->public_key, sizeof(a->public_key)) == 0 &&
               a->accepted == b->accepted && a->used == b->used && ip_equal(&a->source, &b->source);
}

void ipsec_peering_renew(struct ipsec_peering *p, instant now)
{
        crypto_kx_keypair(p->own.public_key, p->secret_key);
        p->session = 0;
        p->begun_count = 0;
        p->doubted_since = now;
}

static bool has_lower_key(const struct ipsec_peering *p, const struct ipsec_post *peer)
{
        return memcmp(p->own.public_key, peer->public_key, IPSEC_EXCHANGE_KEY_SIZE) < 0;
}

static uint64_t identify_session(const struct ipsec_peering *p, const struct ipsec_post *peer)
{
        const uint8_t *first = has_lower_key(p, peer) ? p->own.public_key : peer->public_key,
                      *second = has_lower_key(p, peer) ? peer->public_key : p->own.public_key;
        uint8_t hash[crypto_generichash_BYTES_MIN];
        struct reader r;

        crypto_generichash(hash, sizeof(hash), first, IPSEC_EXCHANGE_KEY_SIZE, second,
                           IPSEC_EXCHANGE_KEY_SIZE);
        reader_init(&r, hash, sizeof(hash));
        return reader_get_u64(&r) | 1;
}

static bool may_begin(const struct ipsec_peering *p, uint64_t session)
{
        for (size_t i = 0; i < p->begun_count; i++)
                if (p->begun[i] == session)
                        return false;
        return p->begun_count < IPSEC_SESSIONS_PER_KEY_MAX;
}

void ipsec_peering_follow(struct ipsec_peering *p, const struct ipsec_post *peer, instant now)
{
        assert(peer->obstacle == IPSEC_POSSIBLE);
        if (identify_session(p, peer) == p->session)
                return;
        if (!may_begin(p, identify_session(p, peer)))
                ipsec_peering_renew(p, now);
        int error = (has_lower_key(p, peer) ? crypto_kx_client_session_keys : crypto_kx_server_session_keys)(
                p->receive_key, p->send_key, p->own.public_key, p->secret_key, peer->public_key);
        p->session = error ? 0 : identify_session(p, peer);
        if (!error)
                p->begun[p->begun_count++] = p->session;
}

struct ipsec_association ipsec_peering_association(const struct ipsec_peering *p,
                                                   const struct ipsec_path *path, bool is_inbound)
{
        struct ipsec_association a = {.from = is_inbound ? path->remote : path->local,
                                      .to = is_inbound ? path->local : path->remote};
        uint8_t addresses[2 * sizeof(a.from.bytes)], hash[sizeof(a.key) + sizeof(a.spi)];
        size_t size = ip_size(&a.from);
        struct reader r;

        assert(p->session != 0);
        memcpy(addresses, a.from.bytes, size);
        memcpy(addresses + size, a.to.bytes, size);
        crypto_generichash(hash, sizeof(hash), addresses, 2 * size, is_inbound ? p->receive_key : p->send_key,
                           IPSEC_EXCHANGE_KEY_SIZE);
        reader_init(&r, hash, sizeof(hash));
        a.spi = reader_get_u32(&r) | SPI_UNRESERVED_BIT;
        memcpy(a.key, hash + sizeof(a.spi), sizeof(a.key));
        sodium_memzero(hash, sizeof(hash));
        return a;
}

void ipsec_peering_decide(struct ipsec_peering *p, const struct ipsec_post *peer, span patience, instant now)
{
        bool is_impossible = p->own.obstacle != IPSEC_POSSIBLE || (peer && peer->obstacle != IPSEC_POSSIBLE),
             works = peer && peer->receives && p->own.receives;

        /* Only an authenticated post permits clear text again, and never the loss of packets. */
        if (is_impossible)
                p->allows_clear_text = true;
        else if (peer && peer->sends && p->own.sends)
                p->allows_clear_text = false;
        p->own.sends = !is_impossible && (!p->allows_clear_text || works || (peer && peer->sends));
        if (is_impossible || works || !peer)
                p->doubted_since = now;
        else if (instant_reached(now, instant_add(p->doubted_since, patience)))
                ipsec_peering_renew(p, now);
}
