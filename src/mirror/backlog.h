/* Lists the paths that this node has not replicated, each with a reason, for `haven mirror list`.
 *
 * The list says what the other nodes lack, but no decision about a file may depend on it. There is one list per process, and any thread may use it. The list is emptied when the node changes its role. Paths are relative to the
 * mirrored directory; `name` may also be a whole path if `dir` is "". */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* maximum number of unreplicated paths listed per enum backlog_source; beyond it, the list is marked as
 * incomplete */
#define BACKLOG_MAX 100000

enum backlog_state {
        BACKLOG_PENDING, /* will be replicated without intervention */
        BACKLOG_FAILED,  /* an attempt has failed */
        BACKLOG_SKIPPED, /* deliberately not replicated */
        BACKLOG_OMITTED, /* skipped although the path holds data, which the other nodes therefore lack */
        BACKLOG_STATE_COUNT
};

/* The part of haven-mirror that has added a path to the list of unreplicated paths. A path has at most one
 * entry per source, and a source changes only its own entries. */
enum backlog_source {
        /* listed by a scan; the entry is removed when a later scan reads the path or finds it deleted */
        BACKLOG_SCAN,
        /* a change that the replica has not applied; the entry is removed once the change is applied or
         * obsolete */
        BACKLOG_APPLY,
        BACKLOG_ATTRIBUTES, /* the file's content is replicated, but its ownership or an attribute is not */
        BACKLOG_VERIFY,
        BACKLOG_SQLITE_SIDECARS, /* SQLite's -wal, -shm and -journal files; not mentioned in the status */
        BACKLOG_SOURCE_COUNT
};

struct backlog_entry {
        enum backlog_source source;
        enum backlog_state state;
        int64_t since; /* when the path entered this state, in seconds since 1970 */
        const char *path, *reason;
};

/* Adds a path to the list of unreplicated paths, or replaces its entry. `format` gives the reason, which
 * should not repeat the path. */
void backlog_set(enum backlog_source source, const char *dir, const char *name, enum backlog_state state,
                 const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Removes a path from the list of unreplicated paths, if `source` has listed it. Cheap enough to be called
 * for every file. */
void backlog_clear(enum backlog_source source, const char *dir, const char *name);
/* Call these two functions before and after a pass over the whole mirrored directory. backlog_pass_end()
 * removes the source's entries that were not set during the pass. */
void backlog_pass_begin(enum backlog_source source);
void backlog_pass_end(enum backlog_source source);
void backlog_reset(void);

size_t backlog_count(enum backlog_source source, enum backlog_state state);
/* Calls `fn` with a copy of each entry until `fn` returns false. The order is unspecified, and no lock is
 * held during the calls. Returns false if the list is incomplete. */
bool backlog_for_each(bool (*fn)(void *user, const struct backlog_entry *e), void *user);
extern const char *const backlog_state_names[BACKLOG_STATE_COUNT];
