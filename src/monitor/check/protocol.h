/* The protocol between haven-core and haven-checker. Each message is one packet on a SOCK_SEQPACKET socket,
 * is big-endian, and begins with its type.
 *
 * haven-core sends START and STOP. haven-checker sends REPORT, UNCHANGED and KEEPALIVE. Each START has
 * a generation number that the reports repeat, so that a late report about an old definition is not applied
 * to the new one. Reports of unchanged results are batched in UNCHANGED packets.
 *
 * The decoder rejects any value that is out of range. haven-checker parses the responses of untrusted
 * servers, so haven-core trusts it with nothing more than the check results. */
#pragma once

#include "config/check.h"
#include "monitor/check/check_health.h"
#include "monitor/check/reason.h"

#include <sys/types.h>

#define CHECKER_PACKET_MAX (CHECK_ENCODED_MAX + PROBE_MESSAGE_SIZE + 96)

/* The argument of a haven-checker that runs the command checks with a `user` setting, and no other checks. */
#define CHECKER_AS_USERS_OPTION "--as-users"

/* Returns true if the check is a command with a `user` setting. Such a check must run in the haven-checker
 * process that is started with CHECKER_AS_USERS_OPTION. */
bool checker_needs_user_switch(const struct config_check *check);

enum checker_packet_type { PACKET_START = 1, PACKET_STOP, PACKET_REPORT, PACKET_KEEPALIVE, PACKET_UNCHANGED };

/* A short report that a check was probed again with the same result as in its last REPORT. Only the duration
 * and the time of the probe are new. */
struct unchanged_report {
        uint32_t id;
        uint32_t generation;
        span duration;
        instant probed_at;
};
#define UNCHANGED_REPORTS_MAX 64 /* Entries per packet, limited to keep haven-core's event loop responsive. */

/* A decoded packet. The comment on each field names the packet types that use the field. */
struct checker_packet {
        enum checker_packet_type type;
        uint32_t id;                /* The check's ID, in START, STOP and REPORT packets. */
        uint32_t generation;        /* Version of the check's definition, in START and REPORT packets. */
        struct check_health health; /* START: the state to resume from. REPORT: the current state. */
        /* In a START packet, the check's definition from config_check_encode(). After decoding, this points
         * into the packet. */
        const uint8_t *check;
        size_t check_size;
        /* In a REPORT packet, the outcome of the latest probe. In a START packet, the outcome to resume from.
         * `outcome.message` is unused; the text is in `message`. */
        struct probe_outcome outcome;
        char message[PROBE_MESSAGE_SIZE]; /* The text of the outcome, or empty. */
        int failures_to_report; /* START: report every failed probe until this many have failed in a row. */
        instant probed_at;      /* REPORT: when the probe ended. */
        size_t unchanged_count; /* Number of entries in an UNCHANGED packet. */
        struct unchanged_report unchanged[UNCHANGED_REPORTS_MAX];
};

/* Encodes a packet and returns its length. Every packet fits into CHECKER_PACKET_MAX bytes. */
size_t checker_packet_encode(const struct checker_packet *p, uint8_t bytes[static CHECKER_PACKET_MAX]);
/* Decodes a packet. Returns 0, or -EBADMSG if the packet is truncated, is too long or has an invalid
 * value. */
int checker_packet_decode(const uint8_t *bytes, size_t size, struct checker_packet *ret_packet);

struct reader;
struct writer;
/* check_health_encode() encodes the state of a check, and check_health_decode() decodes it. The format is
 * used both in packets and in the file of saved states. */
void check_health_encode(struct writer *w, const struct check_health *health);
void check_health_decode(struct reader *r, struct check_health *health);
