/* Reads the password files, users and programs of the fence devices in a worker thread, and caches the
 * results. */
#include "quorum/fence/credential_cache.h"

#include "base/child/worker.h"
#include "base/cleanup.h"
#include "base/secret.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct entry_list {
        size_t count;
        struct fence_cache_entry entry[] __attribute__((counted_by(count)));
};

/* One refresh of the credential cache, which reads the passwords and users of all fence devices in a thread
 * of its own. */
struct refresh_job {
        struct worker_thread *worker;
        struct fence_cache *cache;
        /* The entries being filled in. Only the worker thread may access them while it runs. */
        struct entry_list *list;
};

struct fence_cache {
        uv_loop_t *loop;
        void (*on_updated)(void *user);
        void *user;
        struct entry_list *current;  /* the cached entries; NULL until the first refresh has ended */
        struct refresh_job *refresh; /* The refresh that is running, or NULL. */
        struct entry_list *pending;  /* The entries to read in the next refresh, or NULL. */
};

static void list_free(struct entry_list *l)
{
        if (l)
                explicit_bzero(l, sizeof(*l) + l->count * sizeof(l->entry[0]));
        free(l);
}

/* --- In the worker thread --- */

/* Reads the password. The file must belong to root or to the effective user, and must not be accessible to
 * anyone else. */
static int read_password(struct fence_cache_entry *entry)
{
        const char *path = entry->key.password_file;
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        struct stat st;
        ssize_t n = 0;

        if (fd == -1 || fstat(fd, &st) == -1 ||
            (S_ISREG(st.st_mode) && (n = read(fd, entry->password, sizeof(entry->password) - 1)) == -1)) {
                int error = errno;
                text_format(entry->text, FENCE_CACHE_TEXT_SIZE, "cannot read password file %.90s: %s", path,
                            strerror(error));
                return -error;
        }
        if (!S_ISREG(st.st_mode) || st.st_mode & 077 || (st.st_uid != 0 && st.st_uid != geteuid())) {
                text_format(
                        entry->text, FENCE_CACHE_TEXT_SIZE,
                        "password file %.80s has owner uid %u and mode %03o; run 'chown root' and 'chmod 600' on the file",
                        path, st.st_uid, st.st_mode & 07777);
                return -EPERM;
        }
        const char *wrong = secret_extract_first_line(entry->password, (size_t)n, sizeof(entry->password));
        if (!wrong)
                return 0;
        text_format(entry->text, FENCE_CACHE_TEXT_SIZE, "password file %.90s %s", path, wrong);
        return -EINVAL;
}

static int look_up_agent_user(struct fence_cache_entry *k)
{
        char buffer[4096];
        struct passwd entry, *user = nullptr;
        int error = getpwnam_r(k->key.user, &entry, buffer, sizeof(buffer), &user);

        if (user) {
                k->uid = user->pw_uid;
                k->gid = user->pw_gid;
                return 0;
        }
        if (error)
                text_format(k->text, FENCE_CACHE_TEXT_SIZE, "cannot look up user %s: %s", k->key.user,
                            strerror(error));
        else
                text_format(k->text, FENCE_CACHE_TEXT_SIZE, "user %s does not exist", k->key.user);
        return error ? -error : -ENOENT;
}

static int check_agent_is_executable(struct fence_cache_entry *entry)
{
        if (access(entry->key.program, X_OK) == 0)
                return 0;
        int error = errno;
        text_format(entry->text, FENCE_CACHE_TEXT_SIZE, "cannot run %.80s: %s (Debian: apt install %s)",
                    entry->key.program, strerror(error),
                    strcmp(entry->key.program, STONITH_PROGRAM) == 0 ? "cluster-glue" : "fence-agents");
        return -error;
}

static void load_credentials_in_worker(void *user)
{
        struct entry_list *l = ((struct refresh_job *)user)->list;

        for (size_t i = 0; i < l->count; i++) {
                struct fence_cache_entry *one = &l->entry[i];
                if (one->key.password_file[0])
                        one->error = read_password(one);
                if (!one->error && one->key.user[0])
                        one->error = look_up_agent_user(one);
                if (!one->error)
                        one->error = check_agent_is_executable(one);
        }
}

/* --- In the event loop --- */

/* Returns true if a credential lookup has succeeded or failed permanently, for example because the file is
 * missing. Such a result replaces the cached value. Any other error is regarded as a temporary fault of a
 * disk or a name server. */
static bool is_definitive_result(int error)
{
        return error == 0 || error == -ENOENT || error == -EPERM || error == -EACCES || error == -EINVAL;
}

static void free_refresh_job(void *user)
{
        struct refresh_job *r = user;

        list_free(r->list);
        free(r);
}

static void on_refresh_done(void *user);

static int start_refresh(struct fence_cache *cache)
{
        struct refresh_job *r = calloc(1, sizeof(*r));
        int error = -ENOMEM;

        if (!r)
                return error;
        r->cache = cache;
        error = worker_new(&(struct worker_setup){.loop = cache->loop,
                                                  .policy = SCHED_OTHER,
                                                  .work = load_credentials_in_worker,
                                                  .on_done = on_refresh_done,
                                                  .user = r},
                           &r->worker);
        if (error) {
                free(r);
                return error;
        }
        r->list = cache->pending;
        cache->pending = nullptr;
        cache->refresh = r;
        worker_request_run(r->worker);
        return 0;
}

/* Replaces the cached entries with `l`, but keeps the previous value of an entry that had a temporary
 * error. */
static void replace_entries(struct fence_cache *cache, struct entry_list *l)
{
        for (size_t i = 0; i < l->count; i++) {
                const struct fence_cache_entry *before = fence_cache_find(cache, &l->entry[i].key);
                if (before && !before->error && !is_definitive_result(l->entry[i].error))
                        l->entry[i] = *before;
        }
        list_free(cache->current);
        cache->current = l;
}

static void on_refresh_done(void *user)
{
        struct refresh_job *r = user;
        struct fence_cache *cache = r->cache;

        replace_entries(cache, r->list);
        r->list = nullptr;
        cache->refresh = nullptr;
        worker_abandon(r->worker, free_refresh_job);
        if (!cache->pending || start_refresh(cache) != 0)
                cache->on_updated(cache->user);
}

int fence_cache_new(uv_loop_t *loop, void (*on_news)(void *user), void *user, struct fence_cache **ret_cache)
{
        struct fence_cache *cache = calloc(1, sizeof(*cache));

        if (!cache)
                return -ENOMEM;
        *cache = (struct fence_cache){.loop = loop, .on_updated = on_news, .user = user};
        *ret_cache = cache;
        return 0;
}

void fence_cache_free(struct fence_cache *cache)
{
        if (!cache)
                return;
        if (cache->refresh)
                worker_abandon(cache->refresh->worker, free_refresh_job);
        list_free(cache->current);
        list_free(cache->pending);
        free(cache);
}

void fence_cache_refresh(struct fence_cache *cache, const struct fence_cache_key *needs, size_t count)
{
        struct entry_list *l = calloc(1, sizeof(*l) + count * sizeof(l->entry[0]));

        if (!l)
                return;
        l->count = count;
        for (size_t i = 0; i < count; i++)
                l->entry[i].key = needs[i];
        list_free(cache->pending);
        cache->pending = l;
        if (!cache->refresh)
                start_refresh(cache);
}

const struct fence_cache_entry *fence_cache_find(const struct fence_cache *cache,
                                                 const struct fence_cache_key *needs)
{
        for (size_t i = 0; cache->current && i < cache->current->count; i++)
                if (memcmp(&cache->current->entry[i].key, needs, sizeof(*needs)) == 0)
                        return &cache->current->entry[i];
        return nullptr;
}
