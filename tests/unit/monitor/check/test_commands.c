/* Commands as checks, and haven-look: how each end is judged, and what is left of commands that will not end.
 * Arguments: haven-checker, stubborn. */
#include "stage.h"

#include "base/child/sandbox.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cmocka.h>

static const char *checker_path, *stubborn_path;
static struct stage stage;
static char directory[64];

static int open_stage(void **state)
{
        text_copy(directory, sizeof(directory), "/tmp/haven-commands-XXXXXX");
        assert_non_null(mkdtemp(directory));
        assert_int_equal(chmod(directory, 0777), 0); /* commands run as someone else */
        stage_open(&stage, checker_path);
        return 0;
}

static int close_stage(void **state)
{
        char command[96];

        stage_close(&stage);
        snprintf(command, sizeof(command), "rm -r %s", directory);
        return system(command) == 0 ? 0 : -1;
}

/* The check keeps pointers to `argv`, which outlives it. */
static struct config_check command_check(enum command_style style, char **argv)
{
        struct config_check c = any_check(CHECK_COMMAND);

        c.ip = (struct ip){0};
        c.interval = c.quick = span_ms(100);
        c.timeout = span_s(8);
        c.command.style = style;
        c.command.argv = argv;
        return c;
}

static void touch(const char *name)
{
        char path[96];

        snprintf(path, sizeof(path), "%s/%s", directory, name);
        close(open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644));
}

static void look(uint32_t id, const struct config_check *c, enum probe_reason reason)
{
        assert_int_equal(checker_start_check(stage.checker, id, c), 0);
        stage_until_reason(&stage, id, reason);
}

static void test_exit_status_is_interpreted_by_style(void **state)
{
        static const struct {
                enum command_style style;
                enum command_warning warning;
                char *script;
                enum probe_reason reason;
                int detail;
                const char *text;
        } cases[] = {
                {COMMAND_EXIT, 0, "echo fine; echo more; exit 0", REASON_OK, 0, ": fine"},
                {COMMAND_EXIT, 0, "echo bad >&2; exit 3", REASON_COMMAND_FAILED, 3, "exit status 3, bad"},
                {COMMAND_EXIT, 0, "kill -6 $$", REASON_KILLED, 6, "signal 6"},
                {COMMAND_EXIT, 0, "exec >&- 2>&-; exit 4", REASON_COMMAND_FAILED, 4, "exit status 4"},
                {COMMAND_EXIT, 0, "printf 'a\\033[1mb\\000c  \\r\\nd'", REASON_OK, 0, ": a?[1mb?c"},
                {COMMAND_NAGIOS, 0, "echo 'OK | a=1;2;3'", REASON_OK, 0, ": OK | a=1;2;3"},
                {COMMAND_NAGIOS, WARNING_IS_SUCCESS, "echo WARNING; exit 1", REASON_OK, 0, ": WARNING"},
                {COMMAND_NAGIOS, WARNING_IS_FAILURE, "echo WARNING; exit 1", REASON_THRESHOLD, 0,
                 "threshold violated: WARNING"},
                {COMMAND_NAGIOS, 0, "echo CRITICAL; exit 2", REASON_COMMAND_FAILED, 2, "2, CRITICAL"},
                {COMMAND_NAGIOS, 0, "echo UNKNOWN; exit 3", REASON_LOCAL_ERROR, 0,
                 "could not run the check: UNKNOWN"},
                {COMMAND_NAGIOS, 0, "echo warning >&2; echo CRITICAL; exit 2", REASON_COMMAND_FAILED, 2,
                 "2, CRITICAL"},
                {COMMAND_NAGIOS, 0, "printf '\\nCRITICAL\\n'; exit 2", REASON_COMMAND_FAILED, 2,
                 "2, CRITICAL"},
                {COMMAND_MON, 0, "echo alpha beta; exit 9", REASON_COMMAND_FAILED, 9, "9, alpha beta"},
                {COMMAND_MON, 0, "echo alpha >&2; echo beta; exit 1", REASON_COMMAND_FAILED, 1, "1, alpha"},
                {COMMAND_EXIT, 0,
                 "i=0; while [ $i -lt 4000 ]; do echo $i 123456789012345678901234567890; i=$((i+1)); done",
                 REASON_OK, 0, ": 0 1234567890"},
                {COMMAND_EXIT, 0, "exec yes", REASON_BAD_RESPONSE, 0, "16 MiB"},
        };
        static char *argv[ARRAY_SIZE(cases)][4];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                memcpy(argv[i], (char *[]){"/bin/sh", "-c", cases[i].script, nullptr}, sizeof(argv[i]));
                struct config_check c = command_check(cases[i].style, argv[i]);
                c.command.warning = (int)cases[i].warning;
                look((uint32_t)i, &c, cases[i].reason);
                if (stage.last[i].detail != cases[i].detail || !strstr(stage.text[i], cases[i].text))
                        fail_msg("%s: %d '%s'", cases[i].script, stage.last[i].detail, stage.text[i]);
                checker_stop_check(stage.checker, (uint32_t)i);
        }
}

static void test_a_monitor_is_called_as_mon_does(void **state)
{
        static char *argv[] = {
                "/bin/sh",
                "-c",
                "echo \"$1 $2 $3 $MON_GROUP $MON_SERVICE $MON_STATEDIR [$MON_LAST_SUMMARY] $MINE\"; exit 1",
                "sh",
                "-x",
                nullptr};
        static char *hosts[] = {"alpha", "beta", nullptr};
        static char *environment[] = {"MON_STATEDIR=/elsewhere", "MINE=yes", nullptr};
        struct config_check c = command_check(COMMAND_MON, argv);

        c.command.hosts = hosts;
        c.command.environment = environment;
        c.timeout = span_s(2);
        look(1, &c, REASON_COMMAND_FAILED);
        if (!strstr(stage.text[1], "-x alpha beta alpha sh /elsewhere ["))
                fail_msg("%s", stage.text[1]);
        stage_until_state(&stage, 1, CHECK_STATE_DOWN);
}

static void test_missing_program_is_a_local_error(void **state)
{
        static char *argv[] = {"/nonexistent/program", nullptr};
        struct config_check c = command_check(COMMAND_EXIT, argv);

        look(1, &c, REASON_LOCAL_ERROR);
        assert_int_equal(stage.last[1].detail, ENOENT);
        assert_int_equal(stage.last[1].state, CHECK_STATE_UNKNOWN);
}

static bool is_blind(const struct stage *s, int id)
{
        return s->last[id].cannot_probe;
}

/* "UNKNOWN" is what check_by_ssh says when the machine is dead: people must hear of it. */
static void test_missing_interpreter_is_reported(void **state)
{
        static const char *const cases[][2] = {
                {"echo OK\n", "such as #!/bin/sh"},
                {"#!/nonexistent/sh\necho OK\n", "interpreter in its #! line does not"}};
        char path[200];
        char *argv[] = {path, nullptr};

        for (uint32_t i = 0; i < ARRAY_SIZE(cases); i++) {
                snprintf(path, sizeof(path), "%s/script%u", directory, i);
                int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0755);
                assert_int_equal(write(fd, cases[i][0], strlen(cases[i][0])), strlen(cases[i][0]));
                close(fd);
                struct config_check c = command_check(COMMAND_NAGIOS, argv);
                look(i, &c, REASON_LOCAL_ERROR);
                assert_non_null(strstr(stage.text[i], cases[i][1]));
        }
}

static void test_local_errors_are_counted_like_failures(void **state)
{
        static char *argv[] = {"/bin/sh", "-c", nullptr, nullptr};
        char script[160];
        struct config_check c;

        snprintf(script, sizeof(script), "test -e %s/dead || exit 0; echo refused; exit 3", directory);
        argv[2] = script;
        c = command_check(COMMAND_NAGIOS, argv);
        c.fall = 3;
        look(1, &c, REASON_OK);
        stage_until_state(&stage, 1, CHECK_STATE_UP);
        assert_false(stage.last[1].cannot_probe);
        touch("dead");
        stage_until_reason(&stage, 1, REASON_LOCAL_ERROR);
        assert_int_equal(stage.last[1].state, CHECK_STATE_UP);
        assert_false(stage.last[1].cannot_probe);
        stage_until(&stage, is_blind, 1, "it to be told");
        assert_int_equal(stage.last[1].state, CHECK_STATE_UNKNOWN);
        assert_non_null(strstr(stage.text[1], "refused"));

        look(2, &c, REASON_LOCAL_ERROR); /* it was never up */
        stage_until(&stage, is_blind, 2, "it to be told, too");
}

static bool process_is_there(const struct stage *s, int pid)
{
        return kill(pid, 0) == 0 || errno != ESRCH;
}

static bool process_is_gone(const struct stage *s, int pid)
{
        return !process_is_there(s, pid);
}

static const char *pid_path(const char *name)
{
        static char path[96];

        snprintf(path, sizeof(path), "%s/%s", directory, name);
        return path;
}

static bool file_has_pid(const struct stage *s, int which)
{
        struct stat st;

        return stat(pid_path(which == 0 ? "main" : "left"), &st) == 0 && st.st_size > 1;
}

static int pid_in(const char *name)
{
        FILE *f = fopen(pid_path(name), "r");
        int pid = 0;

        assert_non_null(f);
        assert_int_equal(fscanf(f, "%d", &pid), 1);
        fclose(f);
        return pid;
}

static bool is_said_to_stay(const struct stage *s, int id)
{
        return strstr(s->text[id], "the check command is still running and cannot be killed") != nullptr;
}

static bool is_another(const struct stage *s, int pid)
{
        return file_has_pid(s, 0) && pid_in("main") != pid;
}

/* One that ignores SIGTERM, closes its output, and has a child in its session and one that left it. */
static void test_hung_command_is_killed_with_its_children(void **state)
{
        static char *argv[] = {"/bin/sh", "-c", nullptr, nullptr};
        struct config_check c;
        int first, left;

        argv[2] = stage_text("trap '' TERM HUP; echo started; exec >&- 2>&-; cd %s; "
                             "[ -e main ] && sleep 1000; "
                             "setsid sleep 1000 & echo $! > left; echo $$ > main; while :; do sleep 1; done",
                             directory);
        c = command_check(COMMAND_EXIT, argv);
        c.timeout = span_ms(1500);
        look(1, &c, REASON_COMMAND_TIMEOUT);
        stage_until(&stage, file_has_pid, 0, "main pid");
        stage_until(&stage, file_has_pid, 1, "left pid");
        first = pid_in("main");
        left = pid_in("left");
        assert_true(first > 1 && left > 1);
        stage_until(&stage, process_is_gone, first, "the command ends");
        stage_until(&stage, process_is_gone, left, "what left its session ends");
        checker_stop_check(stage.checker, 1);
}

/* The program of somebody whom the commands' user is not, ready to be run. */
static void make_stubborn(const char *path)
{
        char command[512];
        uid_t uid = 0;
        gid_t gid = 0;

        assert_int_equal(sandbox_find_user(&uid, &gid), 0);
        snprintf(command, sizeof(command), "cp %s %s && chown %u:%u %s && chmod 4755 %s", stubborn_path, path,
                 (unsigned)uid + 1, (unsigned)gid, path, path);
        assert_int_equal(system(command), 0);
}

static void test_unkillable_command_blocks_nothing(void **state)
{
        static char *stubborn[] = {nullptr, nullptr, nullptr}, *other[] = {"/bin/true", nullptr};
        struct config_check c;
        struct statvfs fs;
        int pid;

        if (geteuid() != 0 || statvfs(directory, &fs) == -1 || (fs.f_flag & ST_NOSUID) != 0) {
                print_message(
                        "only root can make a program that its user cannot kill, where set-user-ID counts\n");
                skip();
        }
        stubborn[0] = stage_text("%s/stubborn", directory);
        stubborn[1] = stage_text("%s/main", directory);
        make_stubborn(stubborn[0]);
        c = command_check(COMMAND_EXIT, stubborn);
        c.timeout = c.interval = c.quick = span_ms(1500);
        look(1, &c, REASON_COMMAND_TIMEOUT);
        stage_until(&stage, file_has_pid, 0, "main pid");
        pid = pid_in("main");
        stage_until(&stage, is_said_to_stay, 1, "it is known that it stays");
        c = command_check(COMMAND_EXIT, other);
        look(2, &c, REASON_OK);
        assert_true(process_is_there(&stage, pid));
        assert_int_equal(pid_in("main"), pid); /* no second one was begun beside it */

        assert_int_equal(kill(pid, SIGKILL), 0);
        stage_until(&stage, is_another, pid, "the next look begins another");
        checker_stop_check(stage.checker, 1);
        assert_int_equal(kill(pid_in("main"), SIGKILL), 0);
}

static void test_commands_end_with_the_checker(void **state)
{
        static char *argv[] = {"/bin/sh", "-c", nullptr, nullptr};
        struct config_check c;
        int pid, checker;

        argv[2] = stage_text("cd %s; [ -e main ] || echo $$ > main; exec sleep 1000", directory);
        c = command_check(COMMAND_EXIT, argv);
        assert_int_equal(checker_start_check(stage.checker, 1, &c), 0);
        stage_until(&stage, file_has_pid, 0, "main pid");
        pid = pid_in("main");
        checker = checker_pid(stage.checker);
        assert_true(process_is_there(&stage, pid));
        kill(checker, SIGKILL);
        stage_until(&stage, process_is_gone, pid, "the command ends");
}

static void test_local_checks_detect_their_targets(void **state)
{
        struct config_check c = any_check(CHECK_FILE);

        c.timeout = span_s(8);
        c.file.path = "/nonexistent/file";
        look(1, &c, REASON_MISSING);
        c.file.path = "/etc/passwd";
        look(2, &c, REASON_OK);
        c.file.size_min = 1 << 30;
        look(3, &c, REASON_THRESHOLD);

        c = any_check(CHECK_HEARTBEAT);
        c.timeout = span_s(8);
        c.heartbeat.path = "/nonexistent/alive";
        c.heartbeat.age_max = span_s(3600);
        look(11, &c, REASON_MISSING);
        c.heartbeat.path = directory; /* files were made in it just now */
        look(12, &c, REASON_OK);
        c.heartbeat.path = "/proc/self/exe"; /* the time of a program that was built, not of a beat */
        c.heartbeat.age_max = span_ms(100);
        look(13, &c, REASON_THRESHOLD);

        c = any_check(CHECK_DISK);
        c.timeout = span_s(8);
        free(c.disk.path); /* the default, which is the same */
        c.disk.path = "/";
        c.disk.free_min = 0;
        look(4, &c, REASON_OK);
        c.disk.space_min = 1LL << 50;
        look(10, &c, REASON_THRESHOLD);
        c.disk.space_min = 0;
        c.disk.path = "/proc"; /* has no space at all, so there is nothing to run out of */
        c.disk.free_min = 100;
        look(5, &c, REASON_OK);

        c = any_check(CHECK_INTERFACE);
        c.timeout = span_s(8);
        c.interface.device = "lo";
        look(8, &c, REASON_OK);
        c.interface.speed_min = 10; /* it knows none */
        look(9, &c, REASON_THRESHOLD);
        c.interface.device = "nonexistent0";
        look(10, &c, REASON_MISSING);

        c = any_check(CHECK_LOAD);
        c.timeout = span_s(8);
        c.load.percent_max = 100000;
        look(6, &c, REASON_OK);

        c = any_check(CHECK_PROCESS);
        c.timeout = span_s(8);
        c.process.program = "haven-commands";
        look(7, &c, REASON_OK);
        c.process.least = 100000;
        look(8, &c, REASON_THRESHOLD);
        c.process.program = "no-such-program";
        look(9, &c, REASON_MISSING);
}

static void test_a_command_runs_as_its_user(void **state)
{
        char *argv[] = {"/bin/sh", "-c", "echo $(id -un):$(id -gn) $USER $HOME; false", nullptr};
        struct config_check c = command_check(COMMAND_EXIT, argv);

        if (geteuid() != 0)
                skip();
        c.command.user = "root";
        look(1, &c, REASON_COMMAND_FAILED);
        assert_non_null(strstr(stage.text[1], "root:root root /root"));
        c.command.user = "nobody:daemon";
        c.command.environment = (char *[]){"HOME=/srv", nullptr};
        look(2, &c, REASON_COMMAND_FAILED);
        assert_non_null(strstr(stage.text[2], "nobody:daemon nobody /srv"));
        c.command.user = "haven-absent";
        look(3, &c, REASON_LOCAL_ERROR);
        assert_non_null(strstr(stage.text[3], "user haven-absent does not exist"));
        c.command.user = "root:haven-absent";
        look(4, &c, REASON_LOCAL_ERROR);
        assert_non_null(strstr(stage.text[4], "user group haven-absent does not exist"));

        c.command.argv = (char *[]){"/bin/sleep", "600", nullptr};
        c.command.user = "daemon";
        c.timeout = span_ms(500);
        look(5, &c, REASON_COMMAND_TIMEOUT);
}

static void test_the_user_of_a_check_can_change_and_its_state_is_saved(void **state)
{
        struct config_check c =
                command_check(COMMAND_EXIT, (char *[]){"/bin/sh", "-c", "test $(id -u) = 0", nullptr});
        char *path = stage_text("%s/saved", directory), text[REASON_TEXT_SIZE];
        struct check_result result;
        struct checker *next;

        if (geteuid() != 0)
                skip();
        for (int i = 0; i < 4; i++) {
                c.command.user = i % 2 ? "root" : nullptr;
                look(1, &c, i % 2 ? REASON_OK : REASON_COMMAND_FAILED);
        }
        stage_until_state(&stage, 1, CHECK_STATE_UP);
        assert_int_equal(checker_pid(stage.checker), 0);
        assert_int_equal(checker_save_states(stage.checker, path), 0);
        assert_int_equal(checker_new(&stage.loop, checker_path, nullptr, nullptr, &next), 0);
        assert_int_equal(checker_load_states(next, path), 0);
        assert_int_equal(checker_start_check(next, 1, &c), 0);
        assert_true(checker_get_result(next, 1, &result, text));
        assert_int_equal(result.state, CHECK_STATE_UP);
        checker_free(next);
}

#define STAGED(f) cmocka_unit_test_setup_teardown(f, open_stage, close_stage)

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                STAGED(test_exit_status_is_interpreted_by_style),
                STAGED(test_a_monitor_is_called_as_mon_does),
                STAGED(test_missing_program_is_a_local_error),
                STAGED(test_missing_interpreter_is_reported),
                STAGED(test_local_errors_are_counted_like_failures),
                STAGED(test_hung_command_is_killed_with_its_children),
                STAGED(test_unkillable_command_blocks_nothing),
                STAGED(test_commands_end_with_the_checker),
                STAGED(test_local_checks_detect_their_targets),
                STAGED(test_a_command_runs_as_its_user),
                STAGED(test_the_user_of_a_check_can_change_and_its_state_is_saved),
        };

        if (argc != 3)
                return 2;
        checker_path = argv[1];
        stubborn_path = argv[2];
        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
