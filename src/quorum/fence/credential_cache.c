/* Reads the password files, users and programs of the fence devices in a worker thread, and caches the
 * results. */
#include "quorum/fence/credential_cache.h"

#include "base/secret.h"
#include "base/text.h"
#include "base/child/worker.h"
#include "quorum/fence/stonith.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct list {
        size_t count;
        struct known_one one[];
};

/* One pass over all entries, in its own thread. */
struct reading {
        struct beside *beside;
        struct known *known;
        struct list *list; /* belongs to the worker thread */
};

struct known {
        uv_loop_t *loop;
        void (*on_news)(void *user);
        void *user;
        struct list *now;        /* the cached entries; NULL until the first pass has ended */
        struct reading *reading; /* the running pass, or NULL */
        struct list *wanted;     /* entries for the next pass, or NULL */
};

static void list_free(struct list *l)
{
        if (l)
                explicit_bzero(l, sizeof(*l) + l->count * sizeof(l->one[0]));
        free(l);
}

/* --- In the worker thread --- */

/* Reads the password. The file must belong to root or to the effective user, and must not be accessible to
 * anyone else. */
static int read_password(struct known_one *k)
{
        const char *path = k->of.password_file;
        int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        struct stat st;
        ssize_t n = 0;

        if (fd == -1 || fstat(fd, &st) == -1 ||
            (S_ISREG(st.st_mode) && (n = read(fd, k->password, sizeof(k->password) - 1)) == -1)) {
                int error = errno;
                text_format(k->text, KNOWN_TEXT, "cannot read password file %.90s: %s", path,
                            strerror(error));
                if (fd != -1)
                        close(fd);
                return -error;
        }
        close(fd);
        if (!S_ISREG(st.st_mode) || st.st_mode & 077 || (st.st_uid != 0 && st.st_uid != geteuid())) {
                text_format(
                        k->text, KNOWN_TEXT,
                        "password file %.80s has owner uid %u and mode %03o; run 'chown root' and 'chmod 600' on the file",
                        path, st.st_uid, st.st_mode & 07777);
                return -EPERM;
        }
        const char *wrong = secret_line(k->password, (size_t)n, sizeof(k->password));
        if (!wrong)
                return 0;
        text_format(k->text, KNOWN_TEXT, "password file %.90s %s", path, wrong);
        return -EINVAL;
}

static int read_user(struct known_one *k)
{
        char room[4096];
        struct passwd entry, *user = NULL;
        int error = getpwnam_r(k->of.user, &entry, room, sizeof(room), &user);

        if (user) {
                k->uid = user->pw_uid;
                k->gid = user->pw_gid;
                return 0;
        }
        if (error)
                text_format(k->text, KNOWN_TEXT, "cannot look up user %s: %s", k->of.user, strerror(error));
        else
                text_format(k->text, KNOWN_TEXT, "user %s does not exist", k->of.user);
        return error ? -error : -ENOENT;
}

static int find_program(struct known_one *k)
{
        if (access(k->of.program, X_OK) == 0)
                return 0;
        int error = errno;
        text_format(k->text, KNOWN_TEXT, "cannot run %.80s: %s (Debian: apt install %s)", k->of.program,
                    strerror(error),
                    strcmp(k->of.program, LEGACY_PROGRAM) == 0 ? "cluster-glue" : "fence-agents");
        return -error;
}

static void work(void *user)
{
        struct list *l = ((struct reading *)user)->list;

        for (size_t i = 0; i < l->count; i++) {
                struct known_one *one = &l->one[i];
                if (one->of.password_file[0])
                        one->error = read_password(one);
                if (!one->error && one->of.user[0])
                        one->error = read_user(one);
                if (!one->error)
                        one->error = find_program(one);
        }
}

/* --- In the event loop --- */

/* Returns whether the result of a lookup is definite, such as success or a missing file, so that it must
 * replace the cached value. Any other error is regarded as a temporary fault of a disk or a name server. */
static bool is_meant(int error)
{
        return error == 0 || error == -ENOENT || error == -EPERM || error == -EACCES || error == -EINVAL;
}

static void release(void *user)
{
        struct reading *r = user;

        list_free(r->list);
        free(r);
}

static void on_done(void *user);

static int begin(struct known *k)
{
        struct reading *r = calloc(1, sizeof(*r));
        int error = -ENOMEM;

        if (!r)
                return error;
        r->known = k;
        error = beside_new(
                &(struct beside_setup){
                        .loop = k->loop, .policy = SCHED_OTHER, .work = work, .on_done = on_done, .user = r},
                &r->beside);
        if (error) {
                free(r);
                return error;
        }
        r->list = k->wanted;
        k->wanted = NULL;
        k->reading = r;
        beside_ask(r->beside);
        return 0;
}

/* Replaces the cached entries with `l`, but keeps the previous value of an entry that had a temporary
 * error. */
static void take(struct known *k, struct list *l)
{
        for (size_t i = 0; i < l->count; i++) {
                const struct known_one *before = known_find(k, &l->one[i].of);
                if (before && !before->error && !is_meant(l->one[i].error))
                        l->one[i] = *before;
        }
        list_free(k->now);
        k->now = l;
}

static void on_done(void *user)
{
        struct reading *r = user;
        struct known *k = r->known;

        take(k, r->list);
        r->list = NULL;
        k->reading = NULL;
        beside_leave(r->beside, release);
        if (!k->wanted || begin(k) != 0)
                k->on_news(k->user);
}

int known_new(uv_loop_t *loop, void (*on_news)(void *user), void *user, struct known **ret_known)
{
        struct known *k = calloc(1, sizeof(*k));

        if (!k)
                return -ENOMEM;
        *k = (struct known){.loop = loop, .on_news = on_news, .user = user};
        *ret_known = k;
        return 0;
}

void known_free(struct known *k)
{
        if (!k)
                return;
        if (k->reading)
                beside_leave(k->reading->beside, release);
        list_free(k->now);
        list_free(k->wanted);
        free(k);
}

void known_want(struct known *k, const struct known_needs *needs, size_t count)
{
        struct list *l = calloc(1, sizeof(*l) + count * sizeof(l->one[0]));

        if (!l)
                return;
        l->count = count;
        for (size_t i = 0; i < count; i++)
                l->one[i].of = needs[i];
        list_free(k->wanted);
        k->wanted = l;
        if (!k->reading)
                begin(k);
}

const struct known_one *known_find(const struct known *k, const struct known_needs *needs)
{
        for (size_t i = 0; k->now && i < k->now->count; i++)
                if (memcmp(&k->now->one[i].of, needs, sizeof(*needs)) == 0)
                        return &k->now->one[i];
        return NULL;
}
