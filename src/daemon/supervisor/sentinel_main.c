/* haven-sentinel silences the groups' programs if both the supervisor and haven-core hang. The lease filter then blocks
 * the virtual IPs, but a DHCP server or a queue worker needs none.
 *
 *     haven-sentinel RUN_DIR SUPERVISOR_PID
 *
 * The program runs in a unit of its own until the supervisor exits. It does what haven-core would have done: it
 * suspends the programs when the lease has expired, and ends them after their `freeze-timeout`. If haven-core wakes
 * before that, the programs continue once their group is valid here again. Otherwise another node may be running them,
 * so haven-core first gets time to freeze or kill them. Signals are used because the freezer belongs to haven-core.
 *
 * Time is counted in ticks of this process, so a pause of the whole machine counts for nothing. systemd's watchdog
 * could not tell such a pause from a hang. */
#include "api/library/status_file.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/cgroup_tree.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "resource/engine/sentinel.h"

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#define TICK_MS          100
#define TICKS_PER_SECOND 10
#define SLEEP_MAX_MS     2000
#define SUSPENSION_TICKS 3
#define RESUMPTION_TICKS 20
#define END_DELAY_MIN_S 5 /* haven-core stops a group in order, and so gets a chance even without freezing. */
#define SYSTEMCTL_TIMEOUT span_s(5)

struct program {
        const char *file;
        int timeout_s;
        char unit[256], cgroup[1024];
};

struct sentinel {
        char prefix[32];
        instant deadline;
        struct status_file status;
        long ticks;           /* For how long havend has been hanging. */
        int resumption_ticks; /* Counts down after a hang with suspended programs. */
};

static void for_each_program(const struct sentinel *s,
                             void visit(const struct sentinel *, const struct program *))
{
        auto_closedir DIR *directory = opendir(".");
        static char text[SENTINEL_FILE_SIZE];

        for (const struct dirent *e; (e = directory_next(directory));) {
                struct program p = {.file = e->d_name};
                if (!text_starts_with(p.file, s->prefix) || file_read_text(p.file, text, sizeof(text)) <= 0)
                        continue;
                for (const char *line = text, *end; (end = strchr(line, '\n')); line = end + 1)
                        if (sscanf(line, "%d %255s %1023[^\n]", &p.timeout_s, p.unit, p.cgroup) == 3)
                                visit(s, &p);
        }
}

/* The name of the program's file continues with ".GROUP.RESOURCE". */
static bool is_group_running(const struct sentinel *s, const struct program *p)
{
        const struct status_file_group_list *list = &s->status.list[s->status.serial % 2];

        for (uint32_t i = 0; i < list->count && i < STATUS_FILE_GROUPS_MAX; i++)
                if (text_starts_with(strchrnul(p->file, '.'),
                                     PATH_FORMAT(".%.*s.", HAVEN_NAME_SIZE, list->group[i].name)))
                        return list->group[i].state == HAVEN_ACTIVE || list->group[i].state == HAVEN_STARTING;
        return false;
}

/* A program that cannot be frozen must run to be stopped. */
static void resume_program(const struct sentinel *s, const struct program *p)
{
        bool has_lease = instant_now().us < s->status.until_us;

        if (s->resumption_ticks == 0 || (has_lease && (p->timeout_s == 0 || is_group_running(s, p))))
                cgroup_tree_signal(p->cgroup, SIGCONT);
}

static void forget_program(const struct sentinel *s, const struct program *p)
{
        unlink(p->file);
}

/* systemd would restart a unit that was merely killed. */
static bool stop_unit(const char *unit)
{
        return systemd_run((struct systemd_options){.limit = SYSTEMCTL_TIMEOUT},
                           SYSTEMD_WORDS("stop", "--no-block", "--", unit), nullptr);
}

static void silence_program(const struct sentinel *s, const struct program *p)
{
        long seconds = s->ticks / TICKS_PER_SECOND;
        bool is_unit = strcmp(p->unit, SENTINEL_NO_UNIT) != 0;

        cgroup_tree_signal(p->cgroup, SIGSTOP);
        if (seconds < END_DELAY_MIN_S || seconds < p->timeout_s || (is_unit && !stop_unit(p->unit)))
                return;
        cgroup_tree_signal(p->cgroup, is_unit ? SIGCONT : SIGKILL);
        log_error("havend has been hanging for %ld s; ending %s", seconds, p->file + strlen(s->prefix));
        forget_program(s, p);
}

static void on_hang(struct sentinel *s)
{
        if (++s->ticks % TICKS_PER_SECOND == SUSPENSION_TICKS)
                for_each_program(s, silence_program);
        if (s->ticks == SUSPENSION_TICKS)
                log_error(
                        "havend hangs, and its lease has expired; the groups' programs are suspended. To replace havend, run 'systemctl kill -s KILL havend'");
}

static void on_hang_over(struct sentinel *s)
{
        if (s->ticks >= SUSPENSION_TICKS)
                s->resumption_ticks = RESUMPTION_TICKS;
        s->ticks = 0;
        if (s->resumption_ticks == 0)
                return;
        if (--s->resumption_ticks == 0)
                log_info("the groups' programs are no longer suspended");
        for_each_program(s, resume_program);
}

/* Reads the status file, and returns the time at which the lease has expired and haven-core is overdue. */
static instant read_deadline(struct status_file *file)
{
        if (file_read_at(STATUS_FILE_NAME, file, sizeof(*file), 0) != 0 || file->magic != STATUS_FILE_MAGIC) {
                file->until_us = 0;
                return INSTANT_NEVER;
        }
        instant wakeup = instant_sub((instant){file->awake_until_us}, span_s(STATUS_FILE_KEEPALIVE_MARGIN_S));
        return instant_max(wakeup, (instant){file->until_us});
}

/* The next havend needs a moment to stop the programs. */
static void finish_resumption(struct sentinel *s)
{
        for (on_hang_over(s); s->resumption_ticks > 0; on_hang_over(s)) {
                (void)poll(nullptr, 0, TICK_MS);
                (void)read_deadline(&s->status);
        }
}

/* After an upgrade, continues as the installed program, so that needrestart finds no outdated process. */
static void follow_upgrade(char **argv)
{
        char path[PATH_MAX] = "";

        if (readlink("/proc/self/exe", path, sizeof(path) - 1) > 0 && text_ends_with(path, " (deleted)"))
                execv(argv[0], argv);
}

int main(int argc, char **argv)
{
        struct sentinel s = {0};
        sigset_t signals;
        int sleep_ms = 0;

        if (argc != 3 || chdir(argv[1]) == -1) {
                fputs("usage: haven-sentinel RUN_DIR SUPERVISOR_PID\n", stderr);
                return 2;
        }
        log_open("haven-sentinel", true, LOG_LEVEL_INFO);
        pid_t supervisor = atoi(argv[2]);
        text_format(s.prefix, sizeof(s.prefix), SENTINEL_FILE_PREFIX, supervisor);
        sigemptyset(&signals);
        sigaddset(&signals, SIGTERM);
        sigprocmask(SIG_BLOCK, &signals, nullptr);
        struct pollfd ends[] = {{.fd = signalfd(-1, &signals, SFD_CLOEXEC), .events = POLLIN},
                                {.fd = (int)syscall(SYS_pidfd_open, supervisor, 0), .events = POLLIN}};
        while (poll(ends, ARRAY_SIZE(ends), sleep_ms) <= 0 && kill(supervisor, 0) == 0) {
                instant deadline = read_deadline(&s.status);
                span left = span_between(instant_now(), deadline);
                /* A haven-core that is merely late keeps advancing the deadline. */
                (left.us <= 0 && deadline.us == s.deadline.us ? on_hang : on_hang_over)(&s);
                s.deadline = deadline;
                if (left.us > 0 && s.resumption_ticks == 0)
                        follow_upgrade(argv);
                sleep_ms = s.resumption_ticks > 0 ? TICK_MS
                                                  : (int)span_to_ms(span_min(span_max(left, span_ms(TICK_MS)),
                                                                             span_ms(SLEEP_MAX_MS)));
        }
        finish_resumption(&s);
        if (!ends[0].revents)
                for_each_program(&s, forget_program);
        return 0;
}
