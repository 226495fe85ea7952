/* The sections in the body of a heartbeat packet. */
#pragma once

#include "base/bytes.h"

/* The body is big-endian. A fixed part is followed by sections, which are encoded as fields (base/bytes.h).
 * An absent section means the default value. A known section must have exactly the content that is listed
 * below.
 *
 * To add a section, append it to the enum, call its put_...() function from packet_encode(), and handle it in
 * get_section(). Older releases skip an unknown section, unless its tag has the bit SECTION_REQUIRED, in
 * which case they reject the whole packet. Such a section may be sent only when the cluster's feature level
 * allows it. */
#define SECTION_REQUIRED 0x80

enum packet_section_tag {
        SECTION_ECHO = 1,  /* boot u64, core u32, seq u32 */
        SECTION_COMMITTED, /* version; absent: the same as `newest` */
        SECTION_ACK,       /* term u32, seq u32 */
        SECTION_GRANT,     /* seq u32, length u64, version */
        SECTION_BALLOT,    /* kind u8, flags u8 (1 reply, 2 granted), term u32, age u64 */
        /* kind u8, id u32, group u32, node u8, lasts u64; then resource u32 if
         * command_is_scoped_maintenance() */
        SECTION_COMMAND,
        SECTION_COMMAND_RESULT, /* id u32, error i8 */
        SECTION_GROUP_REPORTS,  /* per group: group u32, state u8 with flags (packet.c), epoch, [sealed] */
        SECTION_DOCUMENT,       /* the replicated state, as document_encode() writes it */
        SECTION_WATCHDOG,       /* watchdog u64; absent: not armed */
        SECTION_NODE_IDS,       /* from_id u32, to_id u32: text_hash() of the node names */
        SECTION_PIGGYBACK, /* piggybacked data (src/daemon/core/status/gather_events.c); not part of the message */
        SECTION_READINESS, /* node_disk_error u8, unable u64 (see struct message); absent: both are 0 */
        /* For each group with replicated data: group u32, state u8 with flags (packet.c), position u64. If
         * the flag REPLICA_FLAG_HAS_REQUEST is set, these follow: asked u64, serial u32, epoch. */
        SECTION_REPLICA_REPORTS,
        SECTION_PENALTY, /* penalty u16; absent: 0 */
        SECTION_LOCK,    /* the name of a requested lock, 2 to 31 bytes */
        /* The delays that the sender has measured, for tuning the heartbeat timing (struct delay_report):
         * flags u8 (1 `too_few_rounds`, 2 `retransmits`), `source` u8, `node` u8; then `stall`,
         * `expected_max`, `without_worst` and `worst_delay`, each u32 in microseconds; then `worst_age`, u32
         * in milliseconds. Absent: no report. */
        SECTION_DELAY_REPORT,
        SECTION_SIZE_TEST, /* size_test.h; not part of the message */
        SECTION_MIGRATIONS, /* after SECTION_GROUP_REPORTS; per group in a live migration: group u32, phase u8, epoch */
        SECTION_FROZEN, /* after SECTION_GROUP_REPORTS; per frozen or yielded group: group u32, phase u8 */
        /* struct restart_report: unfreezable u64, group u32; then `cost` and `gap`, each u32 in
         * milliseconds */
        SECTION_RESTART_REPORT,
        SECTION_TAG_COUNT,
};

/* Finds a section in a body that packet_decode() has accepted. */
bool packet_find_section(const uint8_t *body, size_t n, enum packet_section_tag tag,
                         struct reader *ret_content);
