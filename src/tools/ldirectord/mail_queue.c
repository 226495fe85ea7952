/* The mail queue of haven-ldirectord. Mails are delivered one at a time and in order, so the last mail about
 * a server always describes its current state. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/child/child.h"
#include "base/child/environment.h"
#include "state/paths.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define WAITING_MOST 1000 /* queue limit; beyond it, the oldest mail is dropped */
/* Time limit per mail, in milliseconds. haven-alert gives up earlier, but sendmail might not. */
#define LIMIT 70000

struct letter {
        struct letter *next;
        bool by_server;
        char text[]; /* standard input of the mail program */
};

static struct {
        uv_loop_t *loop; /* NULL before the first mail and after shutdown */
        uv_timer_t limit;
        struct child *child;         /* the running mail program, or NULL */
        struct letter *first, *last; /* the queued mails */
        size_t count;
        bool ending; /* the daemon is exiting; a failure discards the queue */
} post;

static struct letter *take_first(void)
{
        struct letter *l = post.first;

        post.first = l->next;
        post.count--;
        return l;
}

static void send_next(void);

static void on_limit(uv_timer_t *timer)
{
        child_signal(post.child, SIGKILL);
}

static void on_told(void *user, int status)
{
        post.child = NULL;
        uv_timer_stop(&post.limit);
        if (child_status_error(status))
                say("cannot send mail: %s", strerror(child_status_error(status)));
        else if (status != 0)
                say("cannot send mail: the mail program failed or timed out; check the log of the mail server");
        if (status != 0 && post.ending && post.count > 0) {
                say("discarding %zu queued mails, because the daemon is exiting", post.count);
                while (post.first)
                        free(take_first());
        }
        send_next();
}

/* Starts the mail program. The text is passed in an in-memory file, because a pipe might not hold all of
 * it. */
static int start(const struct letter *l)
{
        static char *environment[] = {CHILD_PATH_VARIABLE, (char *)"LANG=C", NULL};
        char program[PATH_SIZE], *by_server[] = {program, (char *)"mail", NULL},
                                 *by_sendmail[] = {(char *)SENDMAIL, (char *)"-t", (char *)"-i", NULL};
        int error = l->by_server ? path_program("haven-alert", program) : 0;
        int fd = error ? -1 : memfd_create("mail", MFD_CLOEXEC);
        const struct child_setup setup = {.loop = post.loop,
                                          .argv = l->by_server ? by_server : by_sendmail,
                                          .environment = environment,
                                          .stdin_fd = fd,
                                          .extra_fd = -1,
                                          .on_exit = on_told};

        if (fd == -1)
                return error ? error : -errno;
        bool whole = write(fd, l->text, strlen(l->text)) == (ssize_t)strlen(l->text) &&
                     lseek(fd, 0, SEEK_SET) == 0;
        error = whole ? child_start(&setup, &post.child) : -EIO;
        close(fd);
        if (!error)
                uv_timer_start(&post.limit, on_limit, LIMIT, 0);
        return error;
}

static void send_next(void)
{
        while (post.first && !post.child) {
                struct letter *l = take_first();
                int error = start(l);
                free(l);
                if (error)
                        say("cannot send mail: %s", strerror(-error));
        }
        if (post.ending && !post.child && post.loop) {
                uv_close((uv_handle_t *)&post.limit, NULL);
                post.loop = NULL;
        }
}

void post_send(uv_loop_t *loop, bool by_server, const char *text)
{
        size_t size = strlen(text) + 1;
        struct letter *l = malloc(sizeof(*l) + size);

        assert(!post.ending);
        if (!l) {
                say("cannot send mail: %s", strerror(ENOMEM));
                return;
        }
        if (post.count == WAITING_MOST) {
                say("the mail queue is full; discarding the oldest mail");
                free(take_first());
        }
        l->next = NULL;
        l->by_server = by_server;
        memcpy(l->text, text, size);
        if (post.first)
                post.last->next = l;
        else
                post.first = l;
        post.last = l;
        post.count++;
        if (!post.loop)
                uv_timer_init(loop, &post.limit);
        post.loop = loop;
        send_next();
}

bool post_waits(void)
{
        return post.child != NULL;
}

void post_end(void)
{
        post.ending = true;
        send_next();
}
