/* The protocol between haven-core and haven-checker. Each message is one packet on a SOCK_SEQPACKET socket,
 * is big-endian, and begins with its type.
 *
 * haven-core sends START and STOP. haven-checker sends REPORT, STEADY and BEAT (a keepalive). Each START has
 * a generation number that the reports repeat, so that a late report about an old definition is not applied
 * to the new one. Reports of unchanged results are batched in STEADY packets.
 *
 * The decoder rejects any value that is out of range. haven-checker parses the responses of untrusted
 * servers, so haven-core trusts it with nothing more than the check results. */
#pragma once

#include "config/check.h"
#include "monitor/check/reason.h"
#include "monitor/check/check_health.h"

#include <sys/types.h>

#define PACKET_MAX (CHECK_BYTES_MAX + SAID_TEXT + 96)

/* The argument of a haven-checker that runs the command checks with a `user` setting, and no other checks. */
#define CHECKER_AS_USERS "--as-users"

/* Returns true if the check is a command with a `user` setting. Such a check must run in the haven-checker
 * process that is started with CHECKER_AS_USERS. */
bool check_names_user(const struct config_check *check);

enum packet_type { PACKET_START = 1, PACKET_STOP, PACKET_REPORT, PACKET_BEAT, PACKET_STEADY };

/* A short report that a check was probed again with the same result as in its last REPORT. Only the duration
 * and the time of the probe are new. */
struct steady {
        uint32_t id;
        uint32_t generation;
        span took;
        instant at;
};
#define STEADY_MAX 64 /* Entries per packet, limited to keep haven-core's event loop responsive. */

/* A decoded packet. The comment on each field names the packet types that use the field. */
struct packet {
        enum packet_type type;
        uint32_t id;            /* START, STOP, REPORT */
        uint32_t generation;    /* START, REPORT */
        struct verdict verdict; /* START: the state to resume from. REPORT: the current state. */
        const uint8_t *check;   /* START: from check_encode(). After decoding, this points into the packet. */
        size_t check_size;
        /* REPORT: the latest probe. START: the outcome to resume from. `outcome.said` is unused. */
        struct outcome outcome;
        char said[SAID_TEXT]; /* The text of the outcome, or empty. */
        int count;            /* START: report every failed probe until this many have failed in a row. */
        instant at;           /* REPORT: when the probe ended. */
        size_t steady_count;  /* STEADY */
        struct steady steady[STEADY_MAX];
};

/* Encodes a packet and returns its length. Every packet fits into PACKET_MAX bytes. */
size_t checker_packet_encode(const struct packet *p, uint8_t bytes[static PACKET_MAX]);
/* Returns 0, or -EBADMSG if the packet is truncated, is too long or has an invalid value. */
int checker_packet_decode(const uint8_t *bytes, size_t size, struct packet *ret_packet);

struct reader;
struct writer;
/* put_verdict() encodes the state of a check, and get_verdict() decodes it. The format is used both in
 * packets and in the file of saved states. */
void put_verdict(struct writer *w, const struct verdict *v);
void get_verdict(struct reader *r, struct verdict *v);
