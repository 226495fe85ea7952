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

#define BUCKETS     8192
#define REASON_SIZE 320

struct node {
        struct node *next;
        enum backlog_source source;
        enum backlog_state state;
        uint32_t pass; /* the pass in which the entry was last set */
        int64_t since;
        size_t size; /* size of `text` in bytes */
        char text[]; /* the path and the reason, each null-terminated */
};

static struct {
        pthread_mutex_t lock;
        struct node *bucket[BUCKETS];
        struct {
                _Atomic size_t total;
                size_t count[BACKLOG_STATES];
                uint32_t pass;
                bool incomplete;
                uint32_t incomplete_pass;
        } source[BACKLOG_SOURCES];
} list = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Larger than the manifest's path limit, because paths that exceed the limit are listed too. */
#define PATH_SIZE (ITEM_PATH + ITEM_NAME)

static void join(const char *dir, const char *name, char path[static PATH_SIZE])
{
        text_format(path, PATH_SIZE, "%s%s%s", dir, dir[0] && name[0] ? "/" : "", name);
}

static struct node **find(enum backlog_source source, const char *path)
{
        struct node **at = &list.bucket[text_id(path) % BUCKETS];

        while (*at && ((*at)->source != source || strcmp((*at)->text, path) != 0))
                at = &(*at)->next;
        return at;
}

static void remove_node(struct node **at)
{
        struct node *n = *at;

        *at = n->next;
        list.source[n->source].total--;
        list.source[n->source].count[n->state]--;
        free(n);
}

static void insert(enum backlog_source source, enum backlog_state state, const char *path, const char *reason)
{
        size_t path_size = strlen(path) + 1, size = path_size + strlen(reason) + 1;
        struct node **at = find(source, path);
        int64_t since = *at && (*at)->state == state ? (*at)->since : time(NULL);

        if (*at)
                remove_node(at);
        struct node *n = list.source[source].total < BACKLOG_MAX ? malloc(sizeof(*n) + size) : NULL;
        if (!n) {
                list.source[source].incomplete = true;
                list.source[source].incomplete_pass = list.source[source].pass;
                return;
        }
        *n = (struct node){.next = *at,
                           .source = source,
                           .state = state,
                           .pass = list.source[source].pass,
                           .since = since,
                           .size = size};
        memcpy(n->text, path, path_size);
        memcpy(n->text + path_size, reason, size - path_size);
        *at = n;
        list.source[source].total++;
        list.source[source].count[state]++;
}

void backlog_set(enum backlog_source source, const char *dir, const char *name, enum backlog_state state,
                 const char *format, ...)
{
        char path[PATH_SIZE], reason[REASON_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(reason, sizeof(reason), format, args);
        va_end(args);
        join(dir, name, path);
        pthread_mutex_lock(&list.lock);
        insert(source, state, path, text_clean(reason));
        pthread_mutex_unlock(&list.lock);
}

void backlog_clear(enum backlog_source source, const char *dir, const char *name)
{
        char path[PATH_SIZE];

        if (list.source[source].total == 0)
                return;
        join(dir, name, path);
        pthread_mutex_lock(&list.lock);
        struct node **at = find(source, path);
        if (*at)
                remove_node(at);
        pthread_mutex_unlock(&list.lock);
}

void backlog_pass_begin(enum backlog_source source)
{
        pthread_mutex_lock(&list.lock);
        list.source[source].pass++;
        pthread_mutex_unlock(&list.lock);
}

void backlog_pass_end(enum backlog_source source)
{
        pthread_mutex_lock(&list.lock);
        uint32_t pass = list.source[source].pass;

        for (size_t i = 0; i < BUCKETS && list.source[source].total > 0; i++)
                for (struct node **at = &list.bucket[i]; *at;)
                        if ((*at)->source == source && (*at)->pass != pass)
                                remove_node(at);
                        else
                                at = &(*at)->next;
        list.source[source].incomplete &= list.source[source].incomplete_pass == pass;
        pthread_mutex_unlock(&list.lock);
}

void backlog_reset(void)
{
        for (int source = 0; source < BACKLOG_SOURCES; source++) {
                backlog_pass_begin((enum backlog_source)source);
                backlog_pass_end((enum backlog_source)source);
        }
}

size_t backlog_count(enum backlog_source source, enum backlog_state state)
{
        pthread_mutex_lock(&list.lock);
        size_t count = list.source[source].count[state];
        pthread_mutex_unlock(&list.lock);
        return count;
}

static struct node *copy_all(bool *ret_complete)
{
        struct node *copies = NULL;

        *ret_complete = true;
        pthread_mutex_lock(&list.lock);
        for (int source = 0; source < BACKLOG_SOURCES; source++)
                *ret_complete &= !list.source[source].incomplete;
        for (size_t i = 0; i < BUCKETS; i++)
                for (const struct node *n = list.bucket[i]; n; n = n->next) {
                        struct node *copy = malloc(sizeof(*n) + n->size);

                        *ret_complete &= copy != NULL;
                        if (!copy)
                                continue;
                        memcpy(copy, n, sizeof(*n) + n->size);
                        copy->next = copies;
                        copies = copy;
                }
        pthread_mutex_unlock(&list.lock);
        return copies;
}

bool backlog_each(bool (*fn)(void *user, const struct backlog_entry *e), void *user)
{
        bool complete, more = true;

        for (struct node *n = copy_all(&complete), *next; n; n = next) {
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
        static const char *const names[BACKLOG_STATES] = {"pending", "failed", "skipped"};

        return names[state];
}
