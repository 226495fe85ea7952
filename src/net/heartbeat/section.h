/* The sections in the body of a heartbeat packet. */
#pragma once

#include "base/bytes.h"

/* The body is big-endian. A fixed part is followed by sections, which are encoded as fields (base/bytes.h).
 * An absent section means the default value. A known section must have exactly the content that is listed
 * below.
 *
 * To add a section, append it to the enum, call its encoding function from packet_encode(), and handle it in
 * decode_section(). Older releases skip an unknown section, unless its tag has the bit SECTION_REQUIRED, in
 * which case they reject the whole packet. Such a section may be sent only when the cluster's feature level
 * allows it. */
#define SECTION_REQUIRED 0x80

enum packet_section_tag {
        SECTION_ECHO = 1, /* The latest message received from the addressee: boot u64, core u32, seq u32. */
        /* The committed version of the replicated state. If absent, it equals message.newest. */
        SECTION_COMMITTED,
        SECTION_ACK, /* Acknowledges a heartbeat of the leader: term u32, seq u32. */
        /* A lease granted by the leader: seq u32, length u64, version of the replicated state. */
        SECTION_GRANT,
        /* A vote request or reply: type u8, flags u8 (1 reply, 2 granted), term u32, age u64 */
        SECTION_BALLOT,
        /* A command for the leader: type u8, id u32, group u32, node u8, duration u64. If
         * command_is_scoped_maintenance() is true for the type, resource u32 follows. */
        SECTION_COMMAND,
        SECTION_COMMAND_RESULT, /* The result of a command: id u32, error i8. */
        /* For each group (struct group_report): group u32, state u8 with flags (packet.c), epoch, and
         * the epoch `sealed` if that differs. */
        SECTION_GROUP_REPORTS,
        SECTION_DOCUMENT, /* the replicated state, as document_encode() writes it */
        /* The time after its lease ends within which the sender's watchdog resets it, in microseconds (u64).
         * Absent if no watchdog is armed. */
        SECTION_WATCHDOG,
        SECTION_NODE_IDS, /* from_id u32, to_id u32: text_hash() of the node names */
        /* piggybacked data (src/daemon/core/status/gather_events.c); not decoded into struct message */
        SECTION_PIGGYBACK,
        /* The fields `disk_error` (u8) and `not_ready` (u64) of struct message. Absent if both are 0. */
        SECTION_READINESS,
        /* For each group with replicated data: group u32, state u8 with flags (packet.c), position u64. If
         * the flag REPLICA_FLAG_HAS_REQUEST is set, these follow: requested u64, serial u32, epoch. */
        SECTION_REPLICA_REPORTS,
        /* How much failing health checks lower the sender's preference score (u16). Absent if 0. */
        SECTION_PENALTY,
        SECTION_LOCK, /* the name of a requested lock, 2 to 31 bytes */
        /* The delays that the sender has measured, for tuning the heartbeat timing (struct delay_report):
         * flags u8 (1 `too_few_rounds`, 2 `retransmits`), `source` u8, `node` u8; then `stall`,
         * `expected_max`, `without_worst` and `worst_delay`, each u32 in microseconds; then `worst_age`, u32
         * in milliseconds. Absent: no report. */
        SECTION_DELAY_REPORT,
        /* Tests whether a link carries large packets (size_test.h). Not decoded into struct message. */
        SECTION_SIZE_TEST,
        /* For each group in a live migration: group u32, phase u8, epoch. Must come after
         * SECTION_GROUP_REPORTS. */
        SECTION_MIGRATIONS,
        /* For each group whose group_report.freeze is not FREEZE_NONE: group u32, freeze phase u8. Must come
         * after SECTION_GROUP_REPORTS. */
        SECTION_FROZEN,
        /* struct restart_report: unfreezable u64, group u32; then `cost` and `gap`, each u32 in
         * milliseconds */
        SECTION_RESTART_REPORT,
        /* For each group with replica_report.candidates: group u32, node set u64. Must come after
         * SECTION_REPLICA_REPORTS. */
        SECTION_SYNC_CANDIDATES,
        /* For each group with group_report.partial: group u32, partial u8. Must come after
         * SECTION_GROUP_REPORTS. */
        SECTION_PARTIAL,
        /* Flags u8 (1 cluster_command.checked); then struct verification_masks (three u64), by the position of each
         * group in SECTION_GROUP_REPORTS. Must come after that section. Absent if all fields are 0. */
        SECTION_PLANNED,
        /* For each group with group_report.kept: group u32, connections u32. Must come after SECTION_GROUP_REPORTS. */
        SECTION_KEPT,
        /* As SECTION_KEPT, for group_report.repair. */
        SECTION_REPAIRS,
        /* For each group with replica_report.last_known: group u32, node u8, version, voters u64, set u64. Must
         * come after SECTION_REPLICA_REPORTS. */
        SECTION_LAST_SYNC_SETS,
        /* The masks of group_report.awaits_programs and still_serves (two u64), by the position of each group in
         * SECTION_GROUP_REPORTS. Must come after that section. Absent if both are 0. */
        SECTION_DELAYED_STOPS,
        /* For each group with replica_report.write_ms: group u32, milliseconds u16. Must come after
         * SECTION_REPLICA_REPORTS. */
        SECTION_WRITE_TIMES,
        /* struct history_report: flags u8 (1 `reverted`); then `own` and `heard`, each lineage u64 and count u64 */
        SECTION_HISTORY,
        SECTION_TAG_COUNT,
};

/* Finds a section in a body that packet_decode() has accepted. */
bool packet_find_section(const uint8_t *body, size_t n, enum packet_section_tag tag,
                         struct reader *ret_content);
