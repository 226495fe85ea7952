/* Transfers the newest report with a stop-and-wait protocol, in both directions at once. */
#include "base/problem/transfer.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define FRAGMENT_SIZE_MAX 512
/* An unacknowledged fragment of the report is repeated only in every fourth heartbeat. If the network
 * drops large packets, the smaller heartbeats in between thus still arrive. */
#define RETRANSMIT_EVERY_N_HEARTBEATS 4
#define REPORT_KEEPALIVE_INTERVAL     span_s(5)
/* Interval at which this node sends the header of its report to a peer that has not responded yet. */
#define ANNOUNCE_INTERVAL span_s(1)
/* A new report waits until all peers have received the previous one, but at most this long. */
#define DELIVERY_TIMEOUT span_s(10)

enum { FLAG_ACK_REQUESTED = 1 };

/* A position in an encoded report: which version of the report, and how many bytes from its start.
 * The upper 32 bits of `version` are the sender's random instance number, and the lower 32 bits count its
 * reports. */
struct report_position {
        uint64_t version;
        uint32_t bytes;
};

struct peer {
        bool has_responded, ack_due;
        struct report_position acked; /* how much of this node's report the peer has acknowledged */
        struct report_position sent;  /* start of the report fragment that was last sent to the peer */
        unsigned skipped;             /* heartbeats since the last fragment was sent */
        instant written_at;

        struct report_position received; /* how much of the peer's report has arrived */
        uint8_t *incoming; /* Reassembly buffer for the peer's report; NULL once the report is complete. */
        uint32_t incoming_size;
        bool has_report;
        uint64_t report_version;
        uint8_t *report; /* Followed by a NUL. */
        size_t report_size;
        instant confirmed_at;
};

struct transfer {
        uint64_t version;
        bool published;
        instant published_at;
        uint8_t *bytes;
        size_t size;
        struct peer peer[TRANSFER_PEERS_MAX];
};

struct transfer *transfer_new(uint32_t instance)
{
        struct transfer *transfer = calloc(1, sizeof(*transfer));

        if (transfer)
                transfer->version = (uint64_t)instance << 32;
        return transfer;
}

void transfer_reset_peer(struct transfer *transfer, int peer)
{
        assert(peer >= 0 && peer < TRANSFER_PEERS_MAX);
        struct peer *p = &transfer->peer[peer];

        free(p->incoming);
        free(p->report);
        *p = (struct peer){0};
}

void transfer_free(struct transfer *transfer)
{
        if (!transfer)
                return;
        for (int i = 0; i < TRANSFER_PEERS_MAX; i++)
                transfer_reset_peer(transfer, i);
        free(transfer->bytes);
        free(transfer);
}

static bool has_peer_acked_report(const struct transfer *transfer, const struct peer *p)
{
        return p->acked.version == transfer->version && p->acked.bytes >= transfer->size;
}

bool transfer_is_pending(const struct transfer *transfer, instant now)
{
        for (int i = 0; i < TRANSFER_PEERS_MAX; i++)
                if (transfer->peer[i].has_responded && !has_peer_acked_report(transfer, &transfer->peer[i]))
                        return instant_before(now, instant_add(transfer->published_at, DELIVERY_TIMEOUT));
        return false;
}

void transfer_publish(struct transfer *transfer, uint8_t *bytes, size_t size, instant now)
{
        assert(size <= TRANSFER_BYTES_MAX);
        free(transfer->bytes);
        transfer->bytes = bytes;
        transfer->size = size;
        transfer->version++;
        transfer->published = true;
        transfer->published_at = now;
}

/* Returns whether the next heartbeat to the peer should carry the report fragment that begins at `offset`. If
 * so, records the fragment as sent. */
static bool schedule_fragment(const struct transfer *transfer, struct peer *p, uint32_t offset)
{
        if (!p->has_responded || has_peer_acked_report(transfer, p))
                return false;
        if (p->sent.version == transfer->version && p->sent.bytes == offset &&
            ++p->skipped < RETRANSMIT_EVERY_N_HEARTBEATS)
                return false;
        p->sent = (struct report_position){transfer->version, offset};
        p->skipped = 0;
        return true;
}

bool transfer_write(struct transfer *transfer, int peer, instant now, struct writer *w)
{
        struct peer *p = &transfer->peer[peer];
        uint32_t offset =
                p->acked.version == transfer->version && p->acked.bytes < transfer->size ? p->acked.bytes : 0;

        if (!transfer->published)
                return false;
        bool piece = schedule_fragment(transfer, p, offset);
        if (!piece && !p->ack_due &&
            instant_before(now, instant_add(p->written_at, p->has_responded ? REPORT_KEEPALIVE_INTERVAL
                                                                            : ANNOUNCE_INTERVAL)))
                return false;
        writer_put_u8(w, piece || !p->has_responded ? FLAG_ACK_REQUESTED : 0);
        writer_put_u64(w, transfer->version);
        writer_put_u32(w, (uint32_t)transfer->size);
        writer_put_u64(w, p->received.version);
        writer_put_u32(w, p->received.bytes);
        writer_put_u32(w, offset);
        if (piece)
                writer_put_bytes(w, transfer->bytes + offset,
                                 transfer->size - offset < FRAGMENT_SIZE_MAX ? transfer->size - offset
                                                                             : FRAGMENT_SIZE_MAX);
        p->ack_due = false;
        p->written_at = now;
        return true;
}

static bool begin_receiving_report(struct peer *p, uint64_t version, uint32_t size)
{
        uint8_t *incoming = malloc(size + 1);

        if (!incoming)
                return false;
        free(p->incoming);
        p->incoming = incoming;
        p->incoming_size = size;
        p->has_report &= version >> 32 == p->report_version >> 32;
        p->received = (struct report_position){version, 0};
        p->ack_due = true;
        return true;
}

/* Appends a fragment to the peer's incoming report. Returns true if the report is now complete. */
static bool receive_fragment(struct peer *p, uint32_t offset, struct reader *r)
{
        size_t n = reader_remaining(r);

        if (!p->incoming || offset != p->received.bytes || n > p->incoming_size - offset)
                return false;
        if (n > 0)
                memcpy(p->incoming + offset, reader_get_bytes(r, n), n);
        p->received.bytes += (uint32_t)n;
        if (p->received.bytes < p->incoming_size)
                return false;
        free(p->report);
        p->report = p->incoming;
        p->report_size = p->incoming_size;
        p->report[p->report_size] = '\0';
        p->has_report = true;
        p->report_version = p->received.version;
        p->incoming = nullptr;
        return true;
}

bool transfer_read(struct transfer *transfer, int peer, instant now, struct reader *r)
{
        struct peer *p = &transfer->peer[peer];
        uint8_t flags = reader_get_u8(r);
        uint64_t version = reader_get_u64(r);
        uint32_t size = reader_get_u32(r);
        struct report_position acked = {.version = reader_get_u64(r)};

        acked.bytes = reader_get_u32(r);
        uint32_t offset = reader_get_u32(r);
        bool outdated = version >> 32 == p->received.version >> 32 && version < p->received.version;
        if (r->failed || outdated || version == 0 || size > TRANSFER_BYTES_MAX)
                return false;
        if (version != p->received.version && !begin_receiving_report(p, version, size))
                return false;
        p->has_responded = true;
        p->acked = acked;
        p->ack_due |= flags & FLAG_ACK_REQUESTED;
        bool completed = receive_fragment(p, offset, r);
        if (p->has_report && p->report_version == version)
                p->confirmed_at = now;
        return completed;
}

const uint8_t *transfer_peer_report(const struct transfer *transfer, int peer, instant now, span max_age,
                                    size_t *ret_size)
{
        const struct peer *p = &transfer->peer[peer];

        *ret_size = p->report_size;
        return p->has_report && instant_before(now, instant_add(p->confirmed_at, max_age)) ? p->report
                                                                                           : nullptr;
}
