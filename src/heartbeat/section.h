/* section.h - the sections of a heartbeat packet's body. */
#pragma once

#include "base/bytes.h"

/* The body, big-endian: a fixed part that every message has, then sections, which are fields (bytes.h). What
 * is absent stands at its default. Known sections have exactly the content written here. To say more, a
 * release adds a section at the end of the enum: its put_...() in packet_encode(), its case in get_section().
 * Releases that do not know it skip it, unless its tag has the bit SECTION_REQUIRED: then they refuse the
 * whole packet, so that is for what is sent only once the document's feature level allows it. */
#define SECTION_REQUIRED 0x80

enum section {
        SECTION_ECHO = 1,  /* boot u64, core u32, seq u32 */
        SECTION_COMMITTED, /* version; absent: the same as `newest` */
        SECTION_ANSWER,    /* term u32, seq u32 */
        SECTION_GRANT,     /* seq u32, length u64, version */
        SECTION_BALLOT,    /* kind u8, flags u8 (1 reply, 2 granted), term u32, age u64 */
        SECTION_ORDER,     /* kind u8, id u32, group u32, node u8, lasts u64 */
        SECTION_RESULT,    /* id u32, error i8 */
        SECTION_HOLDS,     /* per group: group u32, state u8 with flags below, epoch, [sealed] */
        SECTION_DOCUMENT,  /* document.c's encoding */
        SECTION_WATCHDOG,  /* watchdog u64; absent: not armed */
        SECTION_NAMES,     /* from_id u32, to_id u32: text_id of their names */
        SECTION_POST,      /* what rides along (src/watch/board.h); not part of the message */
        SECTION_WANTS,     /* what the sender lacks: disk_error u8, unable u64; absent: nothing */
        SECTION_COPIES, /* per group with copies: group u32, state u8 with flags below, position u64, [what it
                           asks for: asked u64, serial u32, epoch] */
        SECTION_PENALTY, /* penalty u16; absent: 0 */
        SECTION_LOCK,    /* the name of a lock that is asked for, of 2 to 31 bytes */
        SECTION_PACE, /* flags u8 (1 young, 2 repeats), source u8, node u8, then u32 each: stood, needs, without and late in
                            microseconds, ago in milliseconds; absent: nothing is said of it */
        SECTION_SIZE_TEST, /* size_test.h; not part of the message */
        SECTION_MIGRATIONS, /* after SECTION_HOLDS; per group in a live migration: group u32, phase u8, epoch */
        SECTIONS,
};

/* Finds a section in a body that packet_decode() has accepted. */
bool packet_section(const uint8_t *body, size_t n, enum section tag, struct reader *ret_content);
