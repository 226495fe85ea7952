/* Implements waiting, stopping and status updates for both roles of haven-mirror. */
#include "resource/mirror/mirror.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/scan/content.h"

#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define GATHERS 20000 /* maximum microseconds to wait for a burst of file events to end */

int64_t mirror_now_ms(void)
{
        return clock_now_ms(CLOCK_BOOTTIME);
}

void mirror_stop(struct mirror *m)
{
        atomic_store(&m->stop, true);
        pthread_mutex_lock(&m->lock);
        if (m->line != -1)
                shutdown(m->line, SHUT_RDWR);
        pthread_mutex_unlock(&m->lock);
}

void mirror_hang_on(struct mirror *m, int fd)
{
        pthread_mutex_lock(&m->lock);
        if (m->line != -1)
                close(m->line);
        m->line = fd == -1 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
        if (m->line != -1 && atomic_load(&m->stop))
                shutdown(m->line, SHUT_RDWR);
        pthread_mutex_unlock(&m->lock);
}

/* Waits briefly for a burst of file events to end. With coarse timestamps, a file cannot be read right after
 * a change (M4), so an immediate scan would be useless. */
static void gather(const struct mirror *m)
{
        useconds_t each = (useconds_t)(content_rest() / 1000);
        int before = -1, now = watch_pending(m->watch);

        for (useconds_t waited = 0; each > 0 && waited < GATHERS && now != before; waited += each) {
                before = now;
                usleep(each);
                now = watch_pending(m->watch);
        }
}

/* Polls in short slices, because setting `stop`, `finish` or `wake` does not interrupt poll(). */
void mirror_wait(struct mirror *m, int ms)
{
        struct pollfd p = {.fd = m->watch ? watch_fd(m->watch) : -1, .events = POLLIN};

        for (int64_t until = mirror_now_ms() + ms, left = ms; left > 0 && !atomic_load(&m->stop);
             left = until - mirror_now_ms())
                if (poll(&p, 1, left < 50 ? (int)left : 50) > 0) {
                        gather(m);
                        return;
                } else if (atomic_load(&m->finish) || atomic_exchange(&m->wake, false)) {
                        return;
                }
}

void mirror_ring(struct mirror *m)
{
        uint64_t one = 1;

        if (write(m->bell, &one, sizeof(one)) == -1)
                return; /* The eventfd is signaled already. */
}

void mirror_say(struct mirror *m, const char *format, ...)
{
        char text[MIRROR_TEXT];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text_cut(text);
        pthread_mutex_lock(&m->lock);
        bool news = strcmp(m->is.text, text) != 0;
        text_copy(m->is.text, sizeof(m->is.text), text);
        pthread_mutex_unlock(&m->lock);
        if (news)
                mirror_ring(m);
}

void mirror_set(struct mirror *m, const struct mirror_is *is)
{
        pthread_mutex_lock(&m->lock);
        bool news = strcmp(m->is.text, is->text) != 0 || m->is.reach.line != is->reach.line;
        m->is = *is;
        m->is.heard_ms = mirror_now_ms();
        pthread_mutex_unlock(&m->lock);
        if (news)
                mirror_ring(m);
}
