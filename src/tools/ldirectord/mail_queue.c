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

#define QUEUE_LENGTH_MAX 1000 /* queue limit; beyond it, the oldest mail is dropped */
/* Time limit per mail, in milliseconds. haven-alert gives up earlier, but sendmail might not. */
#define DELIVERY_TIMEOUT_MS 70000

struct queued_mail {
        struct queued_mail *next;
        bool use_smtp;
        char text[]; /* standard input of the mail program */
};

static struct {
        uv_loop_t *loop; /* NULL before the first mail and after shutdown */
        uv_timer_t limit;
        struct child *child;              /* the running mail program, or NULL */
        struct queued_mail *first, *last; /* the queued mails */
        size_t count;
        bool ending; /* the daemon is exiting, so one failed delivery discards all remaining mails */
} mail_queue;

static struct queued_mail *dequeue_mail(void)
{
        struct queued_mail *l = mail_queue.first;

        mail_queue.first = l->next;
        mail_queue.count--;
        return l;
}

static void send_next_mail(void);

static void on_delivery_timeout(uv_timer_t *timer)
{
        child_signal(mail_queue.child, SIGKILL);
}

static void on_mailer_exit(void *user, int status)
{
        mail_queue.child = NULL;
        uv_timer_stop(&mail_queue.limit);
        if (child_status_exec_errno(status))
                ldirectord_log("cannot send mail: %s", strerror(child_status_exec_errno(status)));
        else if (status != 0)
                ldirectord_log(
                        "cannot send mail: the mail program failed or timed out; check the log of the mail server");
        if (status != 0 && mail_queue.ending && mail_queue.count > 0) {
                ldirectord_log("discarding %zu queued mails, because the daemon is exiting",
                               mail_queue.count);
                while (mail_queue.first)
                        free(dequeue_mail());
        }
        send_next_mail();
}

/* Starts the mail program. The text is passed in an in-memory file, because a pipe might not hold all of
 * it. */
static int spawn_mailer(const struct queued_mail *l)
{
        static char *environment[] = {CHILD_PATH_VARIABLE, (char *)"LANG=C", NULL};
        char program[PATH_SIZE], *by_server[] = {program, (char *)"mail", NULL},
                                 *by_sendmail[] = {(char *)SENDMAIL_PATH, (char *)"-t", (char *)"-i", NULL};
        int error = l->use_smtp ? path_find_program("haven-alert", program) : 0;
        int fd = error ? -1 : memfd_create("mail", MFD_CLOEXEC);
        const struct child_setup setup = {.loop = mail_queue.loop,
                                          .argv = l->use_smtp ? by_server : by_sendmail,
                                          .environment = environment,
                                          .stdin_fd = fd,
                                          .extra_fd = -1,
                                          .on_exit = on_mailer_exit};

        if (fd == -1)
                return error ? error : -errno;
        bool whole = write(fd, l->text, strlen(l->text)) == (ssize_t)strlen(l->text) &&
                     lseek(fd, 0, SEEK_SET) == 0;
        error = whole ? child_start(&setup, &mail_queue.child) : -EIO;
        close(fd);
        if (!error)
                uv_timer_start(&mail_queue.limit, on_delivery_timeout, DELIVERY_TIMEOUT_MS, 0);
        return error;
}

static void send_next_mail(void)
{
        while (mail_queue.first && !mail_queue.child) {
                struct queued_mail *l = dequeue_mail();
                int error = spawn_mailer(l);
                free(l);
                if (error)
                        ldirectord_log("cannot send mail: %s", strerror(-error));
        }
        if (mail_queue.ending && !mail_queue.child && mail_queue.loop) {
                uv_close((uv_handle_t *)&mail_queue.limit, NULL);
                mail_queue.loop = NULL;
        }
}

void ldirectord_mail_enqueue(uv_loop_t *loop, bool by_server, const char *text)
{
        size_t size = strlen(text) + 1;
        struct queued_mail *l = malloc(sizeof(*l) + size);

        assert(!mail_queue.ending);
        if (!l) {
                ldirectord_log("cannot send mail: %s", strerror(ENOMEM));
                return;
        }
        if (mail_queue.count == QUEUE_LENGTH_MAX) {
                ldirectord_log("the mail queue is full; discarding the oldest mail");
                free(dequeue_mail());
        }
        l->next = NULL;
        l->use_smtp = by_server;
        memcpy(l->text, text, size);
        if (mail_queue.first)
                mail_queue.last->next = l;
        else
                mail_queue.first = l;
        mail_queue.last = l;
        mail_queue.count++;
        if (!mail_queue.loop)
                uv_timer_init(loop, &mail_queue.limit);
        mail_queue.loop = loop;
        send_next_mail();
}

bool ldirectord_mail_is_sending(void)
{
        return mail_queue.child != NULL;
}

void ldirectord_mail_shutdown(void)
{
        mail_queue.ending = true;
        send_next_mail();
}
