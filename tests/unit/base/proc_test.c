/* Tests the facts of processes, and the search for the users of a directory, with real child processes. */
#include "base/cleanup.h"
#include "base/path.h"
#include "base/system/directory_users.h"
#include "base/system/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

/* Enough for a list of several pages. */
constexpr int MANY_CHILDREN = 1500;

static void wait_for_state(pid_t pid, int state)
{
        assert_int_equal(waitid(P_PID, (id_t)pid, &(siginfo_t){0}, state | WNOWAIT), 0);
}

/* The child stops itself once it has its name. */
static pid_t start_child(const char *name)
{
        pid_t child = fork();

        if (child == 0) {
                prctl(PR_SET_PDEATHSIG, SIGKILL);
                prctl(PR_SET_NAME, name);
                setsid();
                _exit(raise(SIGSTOP));
        }
        wait_for_state(child, WSTOPPED);
        return child;
}

static void end_child(pid_t child)
{
        assert_int_equal(kill(child, SIGKILL), 0);
        assert_int_equal(waitpid(child, nullptr, 0), child);
}

static void list_includes_this_process(void **state)
{
        auto_closedir DIR *all = proc_open_all();
        char name[10];
        int found = 0;

        for (pid_t pid; (pid = proc_next_pid(all));)
                found += pid == getpid();
        assert_int_equal(found, 1);
        assert_int_equal(prctl(PR_SET_NAME, "test-base-long"), 0); /* An emulator would show its own name. */
        assert_true(proc_read_name(PROC_SELF, name, sizeof(name)));
        assert_string_equal(name, "test-base");
}

static void name_cannot_forge_other_facts(void **state)
{
        static const char *const names[] = {"plain", "a b", "a) R 1 1 1 1 (", "\nUid: 7 7\n)"};

        for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
                pid_t child = start_child(names[i]), parent;
                uid_t user;
                assert_int_equal(proc_read_state(child, &parent), 'T');
                assert_int_equal(parent, getpid());
                assert_false(proc_has_terminal(child));
                assert_true(proc_read_user(child, &user));
                assert_int_equal(user, geteuid());
                assert_true(proc_read_start_time(getpid()) > 0);
                assert_true(proc_read_start_time(child) >= proc_read_start_time(getpid()));
                end_child(child);
        }
}

static void vanished_process_has_no_facts(void **state)
{
        pid_t child = start_child("child");
        struct proc_cgroups cgroups;
        char path[PATH_MAX] = "x";

        kill(child, SIGKILL);
        wait_for_state(child, WEXITED);
        assert_int_equal(proc_read_state(child, nullptr), 'Z');
        auto_free char **arguments = proc_read_arguments(child);
        assert_null(arguments[0]);
        end_child(child);
        assert_int_equal(proc_read_state(child, nullptr), 0);
        assert_int_equal(proc_read_start_time(child), 0);
        assert_false(proc_read_user(child, &(uid_t){0}));
        assert_false(proc_read_program(child, path));
        assert_string_equal(path, "");
        assert_null(proc_read_children(child));
        assert_null(proc_read_arguments(child));
        assert_int_equal(errno, ENOENT);
        assert_int_equal(proc_read_cgroups(child, &cgroups), -ENOENT);
        assert_string_equal(cgroups.unified, "");
        assert_false(proc_next_file(proc_open_files(child), &(struct proc_file){0}));
        assert_false(proc_next_descriptor(proc_open_descriptors(child), &(struct proc_descriptor){0}));
        assert_false(proc_next_mapping(proc_open_mappings(child), &(struct proc_mapping){0}));
}

static void long_list_of_children_is_complete(void **state)
{
        int count = 0;

        for (int i = 0; i < MANY_CHILDREN; i++) {
                pid_t child = fork();
                if (child == 0)
                        _exit(0);
                count += child > 0; /* A user can have a lower limit. */
        }
        auto_free pid_t *children = proc_read_children(getpid());
        for (const pid_t *child = children; *child; child++, count--)
                end_child(*child);
        assert_int_equal(count, 0);
}

static void arguments_keep_their_boundaries(void **state)
{
        static char large[100000];
        pid_t child = fork();

        if (child == 0) {
                memset(large, 'x', sizeof(large) - 1);
                _exit(execl("/bin/sh", "sh", "-c", "kill -STOP $$; :", "", "a b", large, nullptr));
        }
        wait_for_state(child, WSTOPPED);
        auto_free char **arguments = proc_read_arguments(child);
        end_child(child);
        assert_string_equal(arguments[3], "");
        assert_string_equal(arguments[4], "a b");
        assert_in_range(strlen(arguments[5]), 60000, 65535);
        assert_null(arguments[6]);
}

static void cgroup_path_cannot_forge_a_hierarchy(void **state)
{
        struct proc_cgroups cgroups;

        proc_parse_cgroups("10:cpu:/a0::/b\n1:name=systemd:/x.service\n0::/c d:e\n", &cgroups);
        assert_string_equal(cgroups.unified, "/c d:e");
        assert_string_equal(cgroups.legacy, "/x.service");
        proc_parse_cgroups("0::/a:name=systemd:/b", &cgroups);
        assert_string_equal(cgroups.legacy, "");
}

static void open_and_mapped_files_are_listed(void **state)
{
        char path[] = "/tmp/haven proc-XXXXXX";
        auto_close int fd = mkostemp(path, O_APPEND), reader = open(path, O_RDONLY);
        auto_close int endpoint = socket(AF_UNIX, SOCK_STREAM, 0);
        void *mapped = mmap(nullptr, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        auto_closedir DIR *files = proc_open_files(PROC_SELF),
                          *descriptors = proc_open_descriptors(PROC_SELF);
        auto_fclose FILE *mappings = proc_open_mappings(PROC_SELF);
        int named = 0, appending = 0, shared = 0, sockets = 0;
        unsigned inode;

        for (struct proc_file f; proc_next_file(files, &f);)
                named += strcmp(f.target, path) == 0 && (f.fd == fd || f.fd == reader);
        rewinddir(files);
        for (int found; (found = proc_next_socket(files, &inode)) >= 0;)
                sockets += found == endpoint;
        for (struct proc_descriptor d; proc_next_descriptor(descriptors, &d);)
                appending += (d.flags & (O_ACCMODE | O_APPEND)) == (O_RDWR | O_APPEND) && d.mount_id > 0;
        for (struct proc_mapping m; proc_next_mapping(mappings, &m);)
                shared += strcmp(m.path, path) == 0 && strcmp(m.permissions, "rw-s") == 0;
        munmap(mapped, 1);
        unlink(path);
        assert_int_equal(named, 2);
        assert_int_equal(sockets, 1);
        assert_true(appending >= 1);
        assert_int_equal(shared, 1);
        assert_true(proc_file_is_writable(files, fd));
        assert_false(proc_file_is_writable(files, reader));
}

static void reader_uses_a_directory_without_writing(void **state)
{
        char directory[] = "/tmp/haven-proc-XXXXXX";
        static pid_t users[DIRECTORY_USERS_MAX];

        assert_non_null(mkdtemp(directory));
        const char *path = PATH_FORMAT("%s/file", directory);
        auto_close int fd = open(path, O_WRONLY | O_CREAT, 0600);
        pid_t writer = start_child("writer");
        close(fd);
        fd = open(path, O_RDONLY);
        pid_t reader = start_child("reader");
        assert_int_equal(directory_users_find(directory, USE_ANY, users), 2);
        assert_int_equal(directory_users_find(directory, USE_WRITING, users), 1);
        assert_int_equal(users[0], writer);
        end_child(writer);
        end_child(reader);
        unlink(path);
        rmdir(directory);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(list_includes_this_process),
                cmocka_unit_test(name_cannot_forge_other_facts),
                cmocka_unit_test(vanished_process_has_no_facts),
                cmocka_unit_test(long_list_of_children_is_complete),
                cmocka_unit_test(arguments_keep_their_boundaries),
                cmocka_unit_test(cgroup_path_cannot_forge_a_hierarchy),
                cmocka_unit_test(open_and_mapped_files_are_listed),
                cmocka_unit_test(reader_uses_a_directory_without_writing),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
