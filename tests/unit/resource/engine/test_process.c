/* test_process.c - nothing of a process survives its stop, its guard or the supervisor; all of it survives
 * the core. Most of it needs root, for namespaces and cgroups. */
#include "stage.h"

#include "base/file.h"
#include "resource/engine/exec/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct engine_epoch epoch = {3, 7};

/* A main process and a daemon that forked twice into a session of its own, deaf to everything but KILL. The
 * daemon holds a lock on DIRECTORY/alive: whoever can take it knows that it is dead. */
#define WITH_DAEMON                                                                                          \
        "trap '' TERM; (setsid flock alive -c 'touch daemon; trap \"\" TERM HUP INT; while :; do sleep "     \
        "1000; done' &) ; "                                                                                  \
        "while ! [ -e daemon ]; do sleep 0.01; done; touch ready; "

static bool is_root(void)
{
        if (geteuid() == 0)
                return true;
        print_message("skipped: needs root\n");
        return false;
}

static bool is_ready(struct stage *s)
{
        return stage_flagged(s, "ready");
}

/* Nobody holds the lock. */
static bool daemon_is_dead(struct stage *s)
{
        char command[256];

        snprintf(command, sizeof(command), "flock -n %s/alive true", s->directory);
        return system(command) == 0;
}

static pid_t recorded_guard(struct stage *s)
{
        return (pid_t)atoi(stage_read(s, "process.g.p"));
}

static void start_with_daemon(struct stage *s, const char *first, const char *then)
{
        char text[1024];

        stage_init(s, true);
        snprintf(text, sizeof(text), "%s" WITH_DAEMON "%s", first, then);
        stage_process(s, "p", text);
        stage_open(s);
        engine_start_group(s->engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(s, ENGINE_STARTED);
        stage_until(s, is_ready);
        assert_false(daemon_is_dead(s));
}

/* It is asked again until it ends: no program that the trap starts would live through that. */
static void stop_terminates_daemons(void **state)
{
        static struct stage s;

        if (!is_root())
                skip();
        start_with_daemon(&s, "trap ': >asked; exit 0' USR2; ", "while :; do sleep 0.01; done");
        strcpy(s.resource[0].process.stop_signal, "USR2");
        stage_close(&s);
        stage_open(&s); /* the signal is another now; the process is adopted */
        engine_adopt_group(s.engine, 0, epoch);
        stage_await(&s, ENGINE_STARTED);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_true(stage_flagged(&s, "asked"));
        assert_true(daemon_is_dead(&s));
        assert_false(stage_flagged(&s, "process.g.p"));
        stage_done(&s);
}

/* As a program that is told to end just while it begins. */
static void missed_stop_signal_is_repeated(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        stage_process(&s, "p", "trap 'trap \"exit 0\" TERM' TERM; touch ready; while :; do sleep 0.01; done");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_until(&s, is_ready);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(engine_get_resource_view(s.engine, 0, 0).text, "");
        stage_done(&s);
}

/* A shell begins its trap anew at each signal that comes meanwhile. */
static void stop_allows_time_for_cleanup(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        stage_process(
                &s, "p",
                "trap 'echo >>asked; sleep 1.1; [ $(wc -l <asked) -lt 7 ] && touch tidy; exit 0' TERM; touch ready; "
                "while :; do sleep 0.01; done");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_until(&s, is_ready);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_true(stage_flagged(&s, "tidy"));
        stage_done(&s);
}

static void unresponsive_process_is_killed_with_its_children(void **state)
{
        static struct stage s;

        if (!is_root())
                skip();
        stage_init(&s, true);
        stage_process(&s, "p", WITH_DAEMON "while :; do sleep 1000; done")->stop_timeout = span_ms(100);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_until(&s, is_ready);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_true(daemon_is_dead(&s));
        assert_string_equal(engine_get_resource_view(s.engine, 0, 0).text,
                            "had to be killed, because it did not stop normally");
        stage_done(&s);
}

static void the_supervisors_death_ends_everything(void **state)
{
        static struct stage s;

        if (!is_root())
                skip();
        start_with_daemon(&s, "", "sleep 1000");
        stage_close(&s); /* the core is gone too: the kernel and the guard are alone with it */
        close(s.life[1]);
        s.life[1] = -1;
        stage_until(&s, daemon_is_dead);
        stage_done(&s);
}

static void killed_guard_terminates_all_processes(void **state)
{
        static struct stage s;

        if (!is_root())
                skip();
        start_with_daemon(&s, "", "sleep 1000");
        stage_close(&s);
        s.group.restart_max = 0; /* another one would hold the lock */
        stage_open(&s);
        engine_adopt_group(s.engine, 0, epoch);
        stage_await(&s, ENGINE_STARTED);
        kill(recorded_guard(&s), SIGKILL);
        stage_until(&s, daemon_is_dead);
        stage_await(&s, ENGINE_FAILED);
        stage_done(&s);
}

static void the_end_of_the_command_ends_its_daemons(void **state)
{
        static struct stage s;

        if (!is_root())
                skip();
        stage_init(&s, true);
        stage_process(&s, "p", WITH_DAEMON "sleep 0.1; exit 4");
        s.group.restart_max = 0;
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        assert_non_null(strstr(stage_await(&s, ENGINE_FAILED), "process p exited with status 4"));
        assert_true(daemon_is_dead(&s));
        stage_done(&s);
}

/* Runs a core in a process of its own until it has started the group, and lets it die without a word. */
static void a_core_starts_it_and_dies(struct stage *s)
{
        pid_t core = fork();
        int status;

        if (core == 0) {
                close(s->life[1]); /* only the supervisor has that end */
                stage_open(s);
                engine_start_group(s->engine, 0, epoch, ENGINE_START_ALL, false);
                stage_await(s, ENGINE_STARTED);
                _exit(0);
        }
        assert_int_equal(waitpid(core, &status, 0), core);
        assert_int_equal(status, 0);
        uv_loop_fork(&s->loop);
}

static void the_next_core_adopts_what_the_last_one_started(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        stage_process(&s, "p", "echo $$ >> pids; exec sleep 1000");
        s.group.restart_max = 1;
        a_core_starts_it_and_dies(&s);
        stage_open(&s);
        engine_adopt_group(s.engine, 0, epoch);
        stage_await(&s, ENGINE_STARTED);
        assert_int_equal(s.count, 1);
        pid_t guard = recorded_guard(&s);
        assert_int_equal(kill(guard, 0), 0);

        /* and sees its death, though it is no child of the core */
        kill(guard, SIGKILL);
        stage_await(&s, ENGINE_RESTARTED);
        assert_int_not_equal(recorded_guard(&s), guard);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void stale_pid_file_is_not_adopted(void **state)
{
        static struct stage s;
        char record[64], path[128];
        int n = snprintf(record, sizeof(record), "%d 1\n", getpid());

        stage_init(&s, true);
        stage_process(&s, "p", "exec sleep 1000");
        snprintf(path, sizeof(path), "%s/process.g.p", s.directory);
        assert_int_equal(file_replace(path, record, (size_t)n, 0600), 0);
        stage_open(&s);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED); /* and we are still here */
        assert_int_equal(file_replace(path, record, (size_t)n, 0600), 0);
        engine_adopt_group(s.engine, 0, epoch);
        stage_await(&s, ENGINE_STARTED);
        assert_int_not_equal(recorded_guard(&s), getpid());
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void leftover_cgroup_processes_are_killed_before_start(void **state)
{
        static struct stage s;
        char path[256], pid[16];

        if (!is_root())
                skip();
        stage_init(&s, true);
        if (!s.cgroup[0])
                skip();
        stage_process(&s, "p", "sleep 0.1; touch ready; exec sleep 1000");
        pid_t stray = fork();
        if (stray == 0) {
                pause();
                _exit(0);
        }
        char cgroup[CGROUP_PATH_SIZE];
        resource_cgroup_path(s.cgroup, "g", "p", cgroup);
        assert_int_equal(resource_cgroup_create(cgroup), 0);
        snprintf(path, sizeof(path), "%.200s/cgroup.procs", cgroup);
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        int n = snprintf(pid, sizeof(pid), "%d", stray);
        assert_int_equal(write(fd, pid, (size_t)n), n);
        close(fd);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        int status;
        assert_int_equal(waitpid(stray, &status, 0), stray);
        assert_true(WIFSIGNALED(status));
        stage_until(&s, is_ready); /* it is not only started, it lives */
        assert_int_equal(stage_reported(&s, ENGINE_RESTARTED), 0);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static bool is_reporting(struct stage *s)
{
        return stage_flagged(s, "report");
}

static unsigned long long ignored_signals(void)
{
        FILE *f = fopen("/proc/self/status", "re");
        unsigned long long ignored = 0;
        char line[256];

        assert_non_null(f);
        while (fgets(line, sizeof(line), f))
                sscanf(line, "SigIgn: %llx", &ignored);
        fclose(f);
        return ignored;
}

static void process_inherits_no_settings_of_the_core(void **state)
{
        static struct stage s;

        if (!is_root())
                skip();
        stage_init(&s, true);
        struct config_resource *r = stage_process(
                &s, "p",
                "cd " /* the directory is checked by pwd */ ". && { pwd; id -un; id -gn; echo $HAVEN_GROUP "
                "$HAVEN_RESOURCE "
                "$HAVEN_NODE $HAVEN_CLUSTER $HAVEN_EPOCH $WORD; ls /proc/self/fd | wc -l; nice; "
                "grep SigIgn /proc/self/status; cat /proc/self/oom_score_adj /proc/self/timerslack_ns; } > report.new 2>&1; "
                "mv report.new report; exec sleep 1000");
        strcpy(r->process.user, "nobody");
        r->process.environment = (char *[]){"WORD=own", nullptr};
        assert_int_equal(system("true"), 0);
        char command[128];
        snprintf(command, sizeof(command), "chmod 777 %s", s.directory);
        assert_int_equal(system(command), 0);
        signal(SIGUSR1, SIG_IGN);
        assert_int_not_equal(nice(-3), -1);
        assert_int_equal(prctl(PR_SET_TIMERSLACK, 1UL), 0);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_until(&s, is_reporting);
        /* glibc keeps signals 32 and 33 to itself: nobody can undo that a parent (make does) ignored them */
        unsigned long long kept = ignored_signals() & (3ULL << 31);
        char expected[512];
        /* 0, 1, 2, and the one with which ls reads the directory */
        snprintf(expected, sizeof(expected),
                 "%s, nobody, nogroup, g p alpha test 3.7 own, 4, 0, SigIgn:\t%016llx, 0, 50000", s.directory,
                 kept);
        assert_string_equal(stage_read(&s, "report"), expected);
        assert_int_not_equal(nice(3), -1);
        signal(SIGUSR1, SIG_DFL);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void prepared_process_starts_once(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        stage_process(&s, "p", "echo x >> starts; touch ready; exec sleep 1000");
        stage_open(&s);
        engine_start_address_probes(s.engine, 0);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, true);
        engine_start_address_probes(s.engine, 0);
        stage_await(&s, ENGINE_STARTED);
        engine_start_address_probes(s.engine, 0);
        stage_until(&s, is_ready);
        engine_stop_group(s.engine, 0);
        engine_start_address_probes(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        engine_start_address_probes(s.engine, 0);
        assert_string_equal(stage_read(&s, "starts"), "x");
        stage_done(&s);
}

static unsigned handles_at_rest;

static bool has_looked(struct stage *s)
{
        return s->loop.active_handles <= handles_at_rest + 1; /* stage_until() has a timer */
}

static bool has_guard(struct stage *s)
{
        return stage_flagged(s, "process.g.p");
}

/* As before a takeover: the owner is silent, and not yet dead. */
static void look_before(struct stage *s)
{
        handles_at_rest = s->loop.active_handles;
        engine_start_address_probes(s->engine, 0);
        assert_int_equal(s->loop.active_handles, handles_at_rest + 1);
        stage_until(s, has_looked);
}

static void prepared_process_is_not_killed_during_start(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        stage_process(&s, "p", "exec sleep 1000")->process.ready_after = span_ms(100);
        stage_open(&s);
        look_before(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, true);
        if (!has_guard(&s))
                stage_until(&s, has_guard);
        pid_t first = recorded_guard(&s);
        stage_await(&s, ENGINE_STARTED);
        assert_int_equal(recorded_guard(&s), first);
        stage_done(&s);
}

/* A process whose program is DIRECTORY/sh, which is not there yet. */
static const char *own_program(struct stage *s)
{
        struct config_resource *r = stage_process(s, "p", "exec sleep 1000");

        free(r->process.argv[0]);
        assert_true(asprintf(&r->process.argv[0], "%s/sh", s->directory) > 0);
        return r->process.argv[0];
}

static void each_start_checks_the_executable(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        assert_int_equal(symlink("/bin/sh", own_program(&s)), 0);
        stage_open(&s);
        look_before(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_unflag(&s, "sh");
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        assert_false(has_guard(&s));
        assert_non_null(strstr(stage_await(&s, ENGINE_START_FAILED), "/sh: No such file"));
        stage_done(&s);
}

static bool has_reported(struct stage *s)
{
        return stage_reported(s, ENGINE_STARTED) + stage_reported(s, ENGINE_START_FAILED) > 0;
}

static const char *comes_late;

/* In the place of the C library's: `comes_late` is there just after somebody has missed it. */
int access(const char *name, int type)
{
        int result = faccessat(AT_FDCWD, name, type, 0), error = errno;

        if (result == -1 && comes_late && strcmp(name, comes_late) == 0 && symlink("/bin/sh", name) == -1)
                abort();
        errno = error;
        return result;
}

/* It lies on the group's own disk, which is mounted between an early look and the answer to that. */
static void missing_executable_is_checked_again_at_start(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        comes_late = own_program(&s);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, true);
        stage_until(&s, has_reported);
        comes_late = nullptr;
        assert_int_equal(stage_reported(&s, ENGINE_START_FAILED), 0);
        stage_done(&s);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_teardown(prepared_process_starts_once, stage_clear),
                cmocka_unit_test_teardown(prepared_process_is_not_killed_during_start, stage_clear),
                cmocka_unit_test_teardown(each_start_checks_the_executable, stage_clear),
                cmocka_unit_test_teardown(missing_executable_is_checked_again_at_start, stage_clear),
                cmocka_unit_test_teardown(stop_terminates_daemons, stage_clear),
                cmocka_unit_test_teardown(missed_stop_signal_is_repeated, stage_clear),
                cmocka_unit_test_teardown(stop_allows_time_for_cleanup, stage_clear),
                cmocka_unit_test_teardown(unresponsive_process_is_killed_with_its_children, stage_clear),
                cmocka_unit_test_teardown(the_supervisors_death_ends_everything, stage_clear),
                cmocka_unit_test_teardown(killed_guard_terminates_all_processes, stage_clear),
                cmocka_unit_test_teardown(the_end_of_the_command_ends_its_daemons, stage_clear),
                cmocka_unit_test_teardown(the_next_core_adopts_what_the_last_one_started, stage_clear),
                cmocka_unit_test_teardown(stale_pid_file_is_not_adopted, stage_clear),
                cmocka_unit_test_teardown(leftover_cgroup_processes_are_killed_before_start, stage_clear),
                cmocka_unit_test_teardown(process_inherits_no_settings_of_the_core, stage_clear),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
