/* The binary format of the replicated state, shared by document.c, document_encode.c and
 * document_decode.c. */
#pragma once

#include "base/bytes.h"
#include "cluster/document.h"

/* The encoding is big-endian. A fixed header is followed by fields (base/bytes.h), each with a tag and a
 * length. The encoding is canonical, so equal documents have equal bytes: tags are in ascending order, and
 * fields that have their default value are omitted.
 *
 *   document  format u8 (1), feature_level u8, members u32, version, fields of enum document_field
 *   node      a length-prefixed part: boot u64, fields of enum node_field
 *   group     a part: group u32, owner u8, owner_boot u64, epoch, fields of enum group_field
 *   version   term u32, author u8, n u32
 *   epoch     term u32, n u32
 *   left      u64, remaining microseconds; 0: until an operator ends it
 *
 * To add a field, append it to its enum, and handle it in put_..._fields() and decode_..._field(). Older
 * releases keep an unknown field in place and pass it on (docs/internals/rules.md, rule 27). A known field
 * must have exactly the content that is listed below. If ignoring a field would be unsafe, it is written only
 * after the document's feature level has reached that of the release that introduced it. */
#define FORMAT_VERSION 1

enum document_field {
        DOCUMENT_FIELD_MAINTENANCE = 1, /* remaining time u64, in microseconds */
        DOCUMENT_FIELD_NODES,           /* a length-prefixed entry for each node */
        DOCUMENT_FIELD_GROUPS,          /* a length-prefixed entry for each group or lock */
        DOCUMENT_FIELD_TIMING,          /* heartbeat u64, dead u64, lease_dead u64, microseconds */
        DOCUMENT_FIELD_VOTERS,          /* voters u64, old_voters u64 */
        /* Has the layout of DOCUMENT_FIELD_TIMING, and is only read; see decode_retransmit_timing(). */
        DOCUMENT_FIELD_RETRANSMIT_TIMING,
        DOCUMENT_FIELD_AUTO_TUNING, /* a flag without content */
        DOCUMENT_FIELD_ARBITER,     /* state u8, id u32, first_id u32 */
        DOCUMENT_FIELD_COUNT
};

enum node_field {
        NODE_FIELD_STANDBY = 1, /* remaining time u64, in microseconds */
        NODE_FIELD_WATCHDOG,    /* watchdog u64, microseconds */
        NODE_FIELD_FENCING,     /* a flag without content */
        NODE_FIELD_FENCED,      /* boot counter u64 at which the node was confirmed off */
        NODE_FIELD_NAME,        /* hash u32 of the node's name */
        NODE_FIELD_MAINTENANCE, /* remaining time u64 */
        NODE_FIELD_DETACHED,    /* a flag without content */
        NODE_FIELD_COUNT
};

enum group_field {
        GROUP_FIELD_DISABLED = 1,      /* a flag without content */
        GROUP_FIELD_FROM,              /* previous owner u8, followed by its epoch */
        GROUP_FIELD_MOVE_TARGET,       /* node index u8 */
        GROUP_FIELD_FAILED,            /* mask u64 of the nodes on which the group has failed */
        GROUP_FIELD_UNCONFIRMED_STOPS, /* node u8, boot u64, epoch; repeated for each former owner */
        GROUP_FIELD_RUN_MODE,          /* run_mode u8; omitted for GROUP_SINGLE_OWNER */
        /* sync_set u64, serial u32, initial_data u8. Omitted if the first two are 0. */
        GROUP_FIELD_SYNC_SET,
        GROUP_FIELD_LOCK,           /* the lock's name, 2 to 31 bytes */
        GROUP_FIELD_MAINTENANCE,    /* remaining time u64, resource u32 */
        GROUP_FIELD_MIGRATION,      /* source u8, target u8, source_epoch, epoch */
        GROUP_FIELD_DATA_CHOICE,    /* epoch; omitted if there is none */
        GROUP_FIELD_FILES_IN_DOUBT, /* a flag without content */
        GROUP_FIELD_LAST_SYNC_SET,  /* node u8, version, voters u64, set u64 */
        GROUP_FIELD_REPAIR,         /* node u8, resource u32 */
        GROUP_FIELD_OWNER_HISTORY,  /* epoch, epoch of the last run, mask u64 of the owners */
        GROUP_FIELD_COUNT
};

/* The object to which an entry of document.unknown_fields belongs. That buffer holds the fields that only a
 * later release understands. Each entry consists of the scope (u8), the group's ID or the node's index (u32),
 * and the length-prefixed fields as they were received. */
enum field_scope { FIELD_SCOPE_DOCUMENT, FIELD_SCOPE_NODE, FIELD_SCOPE_GROUP };

/* Finds an entry of `unknown_fields`, and returns its content, its start and its end. If there is no such
 * entry, the content is empty and both pointers are the end of `unknown_fields`. */
void document_find_unknown_fields(const struct document *d, enum field_scope place, uint32_t id,
                                  struct reader *ret_content, const uint8_t **ret_at,
                                  const uint8_t **ret_next);
