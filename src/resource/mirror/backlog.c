/* Keeps the process-wide list of unreplicated paths in a hash table that a mutex protects. */
#include "resource/mirror/backlog.h"

#include "base/text.h"
#include "resource/mirror/manifest/item.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define BUCKET_COUNT 8192
#define REASON_SIZE  320

struct backlog_node {
        struct backlog_node *next;
        enum backlog_source source;
        enum backlog_state state;
        /* number of the pass over the directory (backlog_pass_begin()) in which the entry was last set */
        uint32_t pass;
        int64_t since;
        size_t size; /* size of `text` in bytes */
        char text[]; /* the path and the reason, each null-terminated */
};

static struct {
        pthread_mutex_t lock;
        struct backlog_node *bucket[BUCKET_COUNT];
        struct {
                _Atomic size_t total;
                size_t count[BACKLOG_STATE_COUNT];
                uint32_t pass;
                bool incomplete;
                uint32_t incomplete_pass;
        } source[BACKLOG_SOURCE_COUNT];
} backlog = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Buffer size for an unreplicated path. It exceeds ITEM_PATH_SIZE, because paths that are too long to be
 * replicated must be listed too. */
#define PATH_SIZE (ITEM_PATH_SIZE + ITEM_NAME_SIZE)

static void join_path(const char *dir, const char *name, char path[static PATH_SIZE])
{
        text_format(path, PATH_SIZE, "%s%s%s", dir, dir[0] && name[0] ? "/" : "", name);
}

static struct backlog_node **find_node(enum backlog_source source, const char *path)
{
        struct backlog_node **at = &backlog.bucket[text_hash(path) % BUCKET_COUNT];

        while (*at && ((*at)->source != source || strcmp((*at)->text, path) != 0))
                at = &(*at)->next;
        return at;
}

static void remove_node(struct backlog_node **at)
{
        struct backlog_node *n = *at;

        *at = n->next;
        backlog.source[n->source].total--;
        backlog.source[n->source].count[n->state]--;
        free(n);
}

static void insert_node(enum backlog_source source, enum backlog_state state, const char *path,
                        const char *reason)
{
        size_t path_size = strlen(path) + 1, size = path_size + strlen(reason) + 1;
        struct backlog_node **at = find_node(source, path);
        int64_t since = *at && (*at)->state == state ? (*at)->since : time(NULL);

        if (*at)
                remove_node(at);
        struct backlog_node *n =
                backlog.source[source].total < BACKLOG_MAX ? malloc(sizeof(*n) + size) : NULL;
        if (!n) {
                backlog.source[source].incomplete = true;
                backlog.source[source].incomplete_pass = backlog.source[source].pass;
                return;
        }
        *n = (struct backlog_node){.next = *at,
                                   .source = source,
                                   .state = state,
                                   .pass = backlog.source[source].pass,
                                   .since = since,
                                   .size = size};
        memcpy(n->text, path, path_size);
        memcpy(n->text + path_size, reason, size - path_size);
        *at = n;
        backlog.source[source].total++;
        backlog.source[source].count[state]++;
}

void backlog_set(enum backlog_source source, const char *dir, const char *name, enum backlog_state state,
                 const char *format, ...)
{
        char path[PATH_SIZE], reason[REASON_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(reason, sizeof(reason), format, args);
        va_end(args);
        join_path(dir, name, path);
        pthread_mutex_lock(&backlog.lock);
        insert_node(source, state, path, text_sanitize(reason));
        pthread_mutex_unlock(&backlog.lock);
}

void backlog_clear(enum backlog_source source, const char *dir, const char *name)
{
        char path[PATH_SIZE];

        if (backlog.source[source].total == 0)
                return;
        join_path(dir, name, path);
        pthread_mutex_lock(&backlog.lock);
        struct backlog_node **at = find_node(source, path);
        if (*at)
                remove_node(at);
        pthread_mutex_unlock(&backlog.lock);
}

void backlog_pass_begin(enum backlog_source source)
{
        pthread_mutex_lock(&backlog.lock);
        backlog.source[source].pass++;
        pthread_mutex_unlock(&backlog.lock);
}

void backlog_pass_end(enum backlog_source source)
{
        pthread_mutex_lock(&backlog.lock);
        uint32_t pass = backlog.source[source].pass;

        for (size_t i = 0; i < BUCKET_COUNT && backlog.source[source].total > 0; i++)
                for (struct backlog_node **at = &backlog.bucket[i]; *at;)
                        if ((*at)->source == source && (*at)->pass != pass)
                                remove_node(at);
                        else
                                at = &(*at)->next;
        backlog.source[source].incomplete &= backlog.source[source].incomplete_pass == pass;
        pthread_mutex_unlock(&backlog.lock);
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
        pthread_mutex_lock(&backlog.lock);
        size_t count = backlog.source[source].count[state];
        pthread_mutex_unlock(&backlog.lock);
        return count;
}

static struct backlog_node *copy_all_nodes(bool *ret_complete)
{
        struct backlog_node *copies = NULL;

        *ret_complete = true;
        pthread_mutex_lock(&backlog.lock);
        for (int source = 0; source < BACKLOG_SOURCE_COUNT; source++)
                *ret_complete &= !backlog.source[source].incomplete;
        for (size_t i = 0; i < BUCKET_COUNT; i++)
                for (const struct backlog_node *n = backlog.bucket[i]; n; n = n->next) {
                        struct backlog_node *copy = malloc(sizeof(*n) + n->size);

                        *ret_complete &= copy != NULL;
                        if (!copy)
                                continue;
                        memcpy(copy, n, sizeof(*n) + n->size);
                        copy->next = copies;
                        copies = copy;
                }
        pthread_mutex_unlock(&backlog.lock);
        return copies;
}

bool backlog_for_each(bool (*fn)(void *user, const struct backlog_entry *e), void *user)
{
        bool complete, more = true;

        for (struct backlog_node *n = copy_all_nodes(&complete), *next; n; n = next) {
                struct backlog_entry e = {.source = n->source,
                                          .state = n->state,
                                          .since = n->since,
                                          .path = n->text,
                                          .reason = n->text + strlen(n->text) + 1};

                more = more && fn(user, &e);
                next = n->next;
                free(n);
        }
        return complete;
}

const char *backlog_state_name(enum backlog_state state)
{
        static const char *const names[BACKLOG_STATE_COUNT] = {"pending", "failed", "skipped", "skipped"};

        return names[state];
}
