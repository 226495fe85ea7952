/* Keeps the process-wide list of unreplicated paths in a hash table that a mutex protects. */
#include "mirror/backlog.h"

#include "base/text.h"
#include "mirror/lock.h"
#include "mirror/manifest/item.h"

#include <assert.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#define REASON_SIZE 320

struct backlog_node {
        UT_hash_handle hh;
        struct backlog_entry entry;
        /* number of the pass over the directory (backlog_pass_begin()) in which the entry was last set */
        uint32_t pass;
        char text[]; /* the path and the reason, each null-terminated */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct backlog_table {
        struct backlog_node *nodes;
        _Atomic size_t total;
        size_t count[BACKLOG_STATE_COUNT];
        uint32_t pass, incomplete_pass;
        bool incomplete;
} tables[BACKLOG_SOURCE_COUNT];

/* Buffer size for an unreplicated path. It exceeds ITEM_PATH_SIZE, because paths that are too long to be
 * replicated must be listed too. */
#define PATH_SIZE (ITEM_PATH_SIZE + ITEM_NAME_SIZE)

static struct backlog_node *find_node(const struct backlog_table *t, const char *dir, const char *name,
                                      char ret_path[static PATH_SIZE])
{
        struct backlog_node *n;

        text_format(ret_path, PATH_SIZE, "%s%s%s", dir, dir[0] && name[0] ? "/" : "", name);
        HASH_FIND_STR(t->nodes, ret_path, n);
        return n;
}

static void remove_node(struct backlog_table *t, struct backlog_node *n)
{
        if (!n)
                return;
        assert(n != t->nodes || n->hh.prev == nullptr);
        HASH_DEL(t->nodes, n);
        t->total--;
        t->count[n->entry.state]--;
        free(n);
}

static struct backlog_node *new_node(struct backlog_entry e, uint32_t pass)
{
        size_t path_size = strlen(e.path) + 1;
        struct backlog_node *n = malloc(sizeof(*n) + path_size + strlen(e.reason) + 1);

        if (!n)
                return nullptr;
        *n = (struct backlog_node){.entry = e, .pass = pass};
        n->entry.path = strcpy(n->text, e.path);
        n->entry.reason = strcpy(n->text + path_size, e.reason);
        return n;
}

void backlog_set(enum backlog_source source, const char *dir, const char *name, enum backlog_state state,
                 const char *format, ...)
{
        struct backlog_table *t = &tables[source];
        char path[PATH_SIZE], reason[REASON_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(reason, sizeof(reason), format, args);
        va_end(args);
        LOCK_SCOPE(&lock);
        struct backlog_node *n = find_node(t, dir, name, path);
        int64_t since = n && n->entry.state == state ? n->entry.since : time(nullptr);
        remove_node(t, n);
        n = new_node((struct backlog_entry){source, state, since, path, text_sanitize(reason)}, t->pass);
        if (n && t->total < BACKLOG_MAX)
                HASH_ADD_KEYPTR(hh, t->nodes, n->text, strlen(n->text), n);
        if (n && n->hh.tbl) {
                t->total++;
                t->count[state]++;
        } else {
                free(n);
                t->incomplete = true;
                t->incomplete_pass = t->pass;
        }
}

void backlog_clear(enum backlog_source source, const char *dir, const char *name)
{
        char path[PATH_SIZE];

        if (tables[source].total == 0)
                return;
        LOCK_SCOPE(&lock);
        remove_node(&tables[source], find_node(&tables[source], dir, name, path));
}

void backlog_pass_begin(enum backlog_source source)
{
        LOCK_SCOPE(&lock);
        tables[source].pass++;
}

void backlog_pass_end(enum backlog_source source)
{
        struct backlog_table *t = &tables[source];

        LOCK_SCOPE(&lock);
        /* The entries are in the order in which they were last set. */
        while (t->nodes && t->nodes->pass != t->pass)
                remove_node(t, t->nodes);
        t->incomplete &= t->incomplete_pass == t->pass;
}

void backlog_reset(void)
{
        for (int source = 0; source < BACKLOG_SOURCE_COUNT; source++) {
                backlog_pass_begin((enum backlog_source)source);
                backlog_pass_end((enum backlog_source)source);
        }
}

size_t backlog_count(enum backlog_source source, enum backlog_state state)
{
        LOCK_SCOPE(&lock);
        return tables[source].count[state];
}

bool backlog_for_each(bool (*fn)(void *user, const struct backlog_entry *e), void *user)
{
        struct backlog_node *copies = nullptr;
        bool complete = true, more = true;

        pthread_mutex_lock(&lock);
        for (const struct backlog_table *t = tables; t < tables + BACKLOG_SOURCE_COUNT; t++) {
                complete &= !t->incomplete;
                for (const struct backlog_node *n = t->nodes; n; n = n->hh.next) {
                        struct backlog_node *copy = new_node(n->entry, 0);

                        complete &= copy != nullptr;
                        if (copy) {
                                copy->hh.next = copies;
                                copies = copy;
                        }
                }
        }
        pthread_mutex_unlock(&lock);
        for (struct backlog_node *n; (n = copies); free(n)) {
                more = more && fn(user, &n->entry);
                copies = n->hh.next;
        }
        return complete;
}

const char *const backlog_state_names[BACKLOG_STATE_COUNT] = {"pending", "failed", "skipped", "skipped"};
