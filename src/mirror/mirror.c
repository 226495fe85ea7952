/* Implements waiting, stopping and status updates for both roles of haven-mirror. */
#include "mirror/mirror.h"

#include "base/clock.h"
#include "base/text.h"
#include "mirror/scan/content.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define EVENT_BURST_MAX_US      20000 /* maximum microseconds to wait for a burst of file events to end */
#define FOREIGN_EVENTS_PAUSE_US 8000  /* microseconds between two reads of events for other directories */

int64_t mirror_now_ms(void)
{
        return clock_now_ms(CLOCK_BOOTTIME);
}

int mirror_start_thread(void *(*run)(void *user), void *user)
{
        pthread_t thread;
        int error = pthread_create(&thread, nullptr, run, user);

        return error ? -error : -pthread_detach(thread);
}

size_t mirror_next_word(const char **at, char *word, size_t size)
{
        size_t n = strcspn(*at, " ");

        text_format(word, size, "%.*s", (int)n, *at);
        *at += n + ((*at)[n] != '\0');
        return n;
}

void mirror_stop_role(struct mirror *m)
{
        atomic_store(&m->stop, true);
        LOCK_SCOPE(&m->lock);
        if (m->replica_socket != -1)
                shutdown(m->replica_socket, SHUT_RDWR);
}

void mirror_register_replica_socket(struct mirror *m, int fd)
{
        LOCK_SCOPE(&m->lock);
        cleanup_close(&m->replica_socket);
        m->replica_socket = fd == -1 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
        if (m->replica_socket != -1 && atomic_load(&m->stop))
                shutdown(m->replica_socket, SHUT_RDWR);
}

void mirror_set_primary_links(struct mirror *m, const struct ip *links, size_t count)
{
        LOCK_SCOPE(&m->lock);
        bool same_first = count > 0 && m->link_count > 0 && ip_equal(&links[0], &m->links[0]), keep = false;
        for (size_t i = 0; i < count; i++) {
                keep |= (i == 0 || same_first) && ip_equal(&links[i], &m->link_in_use);
                m->links[i] = links[i];
        }
        m->link_count = count;
        if (!keep && count > 0 && m->replica_socket != -1)
                shutdown(m->replica_socket, SHUT_RDWR);
}

void mirror_set_fork(struct mirror *m, struct mirror_fork_status fork)
{
        pthread_mutex_lock(&m->lock);
        bool changed = memcmp(&m->fork, &fork, sizeof(fork)) != 0;
        m->fork = fork;
        pthread_mutex_unlock(&m->lock);
        if (changed)
                mirror_wake_main_thread(m);
}

/* Waits briefly for a burst of file events to end. An immediate scan would be useless: with coarse
 * timestamps, it skips a file that has just changed, because a second change in the same clock tick could go
 * unnoticed (mirror rule M4). */
static void wait_for_file_events_to_settle(const struct mirror *m)
{
        useconds_t each = (useconds_t)(content_settle_time_ns() / 1000);
        int before = -1, now = file_events_pending(m->file_events);

        for (useconds_t waited = 0; each > 0 && waited < EVENT_BURST_MAX_US && now != before;
             waited += each) {
                before = now;
                usleep(each);
                now = file_events_pending(m->file_events);
        }
}

/* Reads the file events, and returns true if a path needs a scan. The events come from the whole file system.
 * After a batch for other directories, a pause lets further events collect, so that their writer does not wake
 * this thread with each system call. */
static bool collect_changed_paths(struct mirror *m)
{
        wait_for_file_events_to_settle(m);
        file_events_read(m->file_events, &m->dirty_paths);
        if (path_set_has_entries(&m->dirty_paths))
                return true;
        usleep(FOREIGN_EVENTS_PAUSE_US);
        return false;
}

/* Polls in short slices, because setting `stop`, `shutdown_requested` or `wake` does not interrupt poll(). */
void mirror_wait_for_event(struct mirror *m, int ms)
{
        for (int64_t until = mirror_now_ms() + ms, left = ms; left > 0 && !atomic_load(&m->stop);
             left = until - mirror_now_ms())
                if ((file_events_wait(m->file_events, span_ms(left < 50 ? left : 50)) &&
                     collect_changed_paths(m)) ||
                    atomic_load(&m->shutdown_requested) || atomic_exchange(&m->wake, false))
                        return;
}

void mirror_wake_main_thread(struct mirror *m)
{
        (void)eventfd_write(m->wakeup_fd, 1);
}

void mirror_set_status_text(struct mirror *m, const char *format, ...)
{
        char text[MIRROR_TEXT_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text_trim_partial_utf8(text);
        pthread_mutex_lock(&m->lock);
        bool changed = strcmp(m->status.error_text, text) != 0;
        text_copy(m->status.error_text, sizeof(m->status.error_text), text);
        pthread_mutex_unlock(&m->lock);
        if (changed)
                mirror_wake_main_thread(m);
}

void mirror_set_role_status(struct mirror *m, const struct mirror_role_status *is)
{
        pthread_mutex_lock(&m->lock);
        bool changed = strcmp(m->status.error_text, is->error_text) != 0 ||
                       strcmp(m->status.skipped_text, is->skipped_text) != 0 ||
                       m->status.primary_skips_database != is->primary_skips_database ||
                       m->status.position.timeline != is->position.timeline;
        m->status = *is;
        m->status.last_message_ms = mirror_now_ms();
        pthread_mutex_unlock(&m->lock);
        if (changed)
                mirror_wake_main_thread(m);
}

/* --- The problems, which the main thread includes in each status message --- */

static pthread_mutex_t problem_lock = PTHREAD_MUTEX_INITIALIZER;
static struct mirror_problem problems[MIRROR_PROBLEMS_MAX];
static size_t problem_count;

static size_t find_problem(const char *code)
{
        size_t i = 0;

        while (i < problem_count && strcmp(problems[i].code, code) != 0)
                i++;
        return i;
}

void mirror_problem_set(const char *code, const char *format, ...)
{
        struct mirror_problem p = {0};
        va_list args;

        va_start(args, format);
        text_sanitize(text_abridge_vformat(p.cause, sizeof(p.cause), format, args));
        va_end(args);
        text_copy(p.code, sizeof(p.code), code);
        LOCK_SCOPE(&problem_lock);
        size_t i = find_problem(code);
        if (i < MIRROR_PROBLEMS_MAX) {
                problems[i] = p;
                problem_count += i == problem_count;
        }
}

void mirror_problem_clear(const char *code)
{
        LOCK_SCOPE(&problem_lock);
        size_t i = find_problem(code);
        if (i < problem_count)
                problems[i] = problems[--problem_count];
}

bool mirror_problem_get(const char *code, char *cause, size_t size)
{
        LOCK_SCOPE(&problem_lock);
        size_t i = find_problem(code);
        bool found = i < problem_count;
        if (found)
                text_copy(cause, size, problems[i].cause);
        return found;
}

void mirror_problems_report(struct mirror_status *s)
{
        LOCK_SCOPE(&problem_lock);
        s->problem_count = problem_count;
        memcpy(s->problem, problems, problem_count * sizeof(problems[0]));
}
