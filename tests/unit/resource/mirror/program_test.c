/* The program itself, as the core runs it: test-mirror-program HAVEN-MIRROR. */
#include "mirror/ipc.h"
#include "mirror/manifest/manifest.h"

#include "base/text.h"

#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE 60000 /* ms, of a busy machine */

static const char *program;

static struct {
        char place[128], tree[200];
        int socket;
        pid_t pid;
        uint64_t order;
        struct mirror_status said;
} self;

static void become_it(int socket)
{
        if (socket != MIRROR_IPC_FD)
                dup2(socket, MIRROR_IPC_FD);
        else
                fcntl(socket, F_SETFD, 0);
        setenv("HAVEN_RELEASE", HAVEN_VERSION, 1);
        execl(program, "haven-mirror", (char *)nullptr);
        _exit(127);
}

static int begin(void **state)
{
        struct mirror_settings s = {.cluster = "shop", .node = "alpha", .name = "shop web /srv/www"};
        const char *tmp = getenv("TMPDIR");
        char text[MIRROR_IPC_MESSAGE_MAX];
        int ends[2];

        text_format(self.place, sizeof(self.place), "%s/haven-mirror-XXXXXX", tmp ? tmp : "/tmp");
        assert_non_null(mkdtemp(self.place));
        text_format(self.tree, sizeof(self.tree), "%s/www", self.place);
        assert_int_equal(mkdir(self.tree, 0755), 0);
        assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
        self.pid = fork();
        if (self.pid == 0)
                become_it(ends[1]);
        close(ends[1]);
        self.socket = ends[0];
        text_copy(s.path, sizeof(s.path), self.tree);
        text_format(s.manifest, sizeof(s.manifest), "%s/manifest", self.place);
        memset(s.secret, '7', sizeof(s.secret) - 1);
        size_t n = mirror_settings_encode(&s, text, sizeof(text));
        assert_int_equal(send(self.socket, text, n, MSG_NOSIGNAL), n);
        return 0;
}

static int end(void **state)
{
        char command[200];
        int status;

        close(self.socket);
        assert_int_equal(waitpid(self.pid, &status, 0), self.pid);
        text_format(command, sizeof(command), "rm -rf '%s'", self.place);
        return system(command) || status;
}

static void want(enum mirror_goal goal, bool begins)
{
        struct mirror_desired_state w = {
                .goal = goal, .epoch = "1.1", .begin = begins, .order = ++self.order};
        char text[MIRROR_IPC_MESSAGE_MAX];
        size_t n = mirror_desired_state_encode(&w, text, sizeof(text));

        assert_int_equal(send(self.socket, text, n, MSG_NOSIGNAL), n);
}

static void wait_for(enum mirror_role role, enum mirror_tree_state mark)
{
        struct pollfd p = {.fd = self.socket, .events = POLLIN};
        char text[MIRROR_IPC_MESSAGE_MAX];

        for (int waited = 0; waited < PATIENCE; waited += 100) {
                ssize_t n = poll(&p, 1, 100) == 1 ? recv(self.socket, text, sizeof(text), 0) : -1;
                if (n == 0)
                        fail_msg("it has ended");
                if (n > 0 && mirror_status_decode(text, (size_t)n, &self.said) && self.said.role == role &&
                    self.said.mark == mark)
                        return;
        }
        fail_msg("role %d, mark %d: %s", self.said.role, self.said.mark, self.said.text);
}

/* Whatever the core believes: half a copy would be the truth everywhere (M19). */
static void nobody_leads_without_a_whole_copy(void **state)
{
        want(MIRROR_GOAL_PRIMARY, false);
        wait_for(MIRROR_ROLE_FAILED, MIRROR_TREE_EMPTY);
        assert_non_null(strstr(self.said.text, "initial synchronization is incomplete"));
        want(MIRROR_GOAL_PRIMARY, true);
        wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
}

/* An empty mount point must not empty the others (M1). */
static void another_directory_is_not_told(void **state)
{
        char away[300];

        want(MIRROR_GOAL_PRIMARY, true);
        wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
        text_format(away, sizeof(away), "%s.away", self.tree);
        assert_int_equal(rename(self.tree, away), 0);
        assert_int_equal(mkdir(self.tree, 0755), 0);
        wait_for(MIRROR_ROLE_FAILED, MIRROR_TREE_DIRECTORY_REPLACED);
        assert_int_equal(rmdir(self.tree), 0);
        assert_int_equal(rename(away, self.tree), 0);
        wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
}

/* Whoever removes what was kept aside, removes all of it: without a place for new files nothing would come any more. */
static void a_work_area_that_was_removed_is_made_anew(void **state)
{
        char command[300], aside[300];
        int waited = 0;

        want(MIRROR_GOAL_PRIMARY, true);
        wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
        text_format(command, sizeof(command), "rm -r '%s/.haven'", self.place);
        text_format(aside, sizeof(aside), "%s/.haven/www/aside", self.place);
        assert_int_equal(system(command), 0);
        for (; access(aside, F_OK) == -1 && waited < PATIENCE; waited += 100)
                usleep(100000);
        assert_true(waited < PATIENCE);
        wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
}

static void wait_until_told(void)
{
        do
                wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
        while (!self.said.version || !strcmp(self.said.text, "scanning all files before replication starts"));
}

static bool is_that(void *user, const struct content_record *c)
{
        *(bool *)user |= c->version > 0;
        return true;
}

/* Whether the owner says that it should have something, and has not. */
static bool lacks(void)
{
        struct manifest *m;
        char path[200];
        bool any = false;

        text_format(path, sizeof(path), "%s/manifest", self.place);
        assert_int_equal(manifest_open(path, false, &m), 0);
        manifest_begin(m);
        manifest_content_for_each(m, CONTENT_MISSING, is_that, &any);
        assert_int_equal(manifest_commit(m), 0);
        manifest_close(m);
        return any;
}

/* Under the same epoch, and without a boot: what it has lost meanwhile is not deleted everywhere (M9). */
static void a_disk_comes_back_without_a_file(void **state)
{
        char away[300], file[300];

        text_format(away, sizeof(away), "%s.away", self.tree);
        text_format(file, sizeof(file), "%s/file", self.tree);
        int fd = open(file, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        assert_int_equal(write(fd, "text", 4), 4);
        close(fd);
        want(MIRROR_GOAL_PRIMARY, true);
        wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
        wait_until_told();
        assert_false(lacks());
        assert_int_equal(rename(self.tree, away), 0);
        wait_for(MIRROR_ROLE_FAILED, MIRROR_TREE_UNKNOWN);
        text_format(file, sizeof(file), "%s/file", away);
        assert_int_equal(unlink(file), 0);
        assert_int_equal(rename(away, self.tree), 0);
        wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
        for (int waited = 0; !lacks(); waited += 100) {
                assert_true(waited < PATIENCE);
                usleep(100000);
        }
}

/* The timeline of what the owner has at that name. */
static uint64_t line_of(const char *name)
{
        struct manifest *m;
        char path[200];
        struct manifest_row r;

        text_format(path, sizeof(path), "%s/manifest", self.place);
        assert_int_equal(manifest_open(path, false, &m), 0);
        manifest_begin(m);
        assert_true(manifest_get(m, "", name, &r));
        assert_int_equal(manifest_commit(m), 0);
        manifest_close(m);
        manifest_row_destroy(&r);
        return r.stamp.timeline;
}

/* A copy of it, changed, and renamed into its place: what is not in that is deleted everywhere, and kept nowhere; and whoever
 * removes the old one deletes nothing. */
static void a_deploy_replaces_the_directory(void **state)
{
        uint64_t line;
        char text[1500];

        text_format(text, sizeof(text), "cd '%s'; touch stays; echo text >goes", self.tree);
        assert_int_equal(system(text), 0);
        want(MIRROR_GOAL_PRIMARY, true);
        wait_until_told();
        line = self.said.line;
        text_format(text, sizeof(text), "cp -a '%s' '%s.new'; rm '%s.new/goes'", self.tree, self.tree,
                    self.tree);
        assert_int_equal(system(text), 0);
        text_format(text, sizeof(text), "%s.new", self.tree);
        assert_int_equal(renameat2(AT_FDCWD, text, AT_FDCWD, self.tree, RENAME_EXCHANGE), 0);
        text_format(text, sizeof(text), "rm -r '%s.new'; chmod 644 '%s/stays'", self.tree, self.tree);
        assert_int_equal(system(text), 0);
        while (self.said.line == line)
                wait_until_told();
        assert_false(lacks());
        assert_int_equal(line_of("stays"), line);
}

/* Names from before UTF-8, such as a backup brings back: the core hears of them all the same. */
static void names_that_are_no_text(void **state)
{
        char path[300];

        text_format(path, sizeof(path), "%s/caf\xe9", self.tree);
        assert_int_equal(mkfifo(path, 0600), 0);
        want(MIRROR_GOAL_PRIMARY, true);
        do
                wait_for(MIRROR_ROLE_PRIMARY, MIRROR_TREE_REPLICATED);
        while (!strstr(self.said.text, "caf? is a socket, FIFO or device"));
}

/* The core starts the services as soon as its command is confirmed (M26). */
static void an_interrupted_rename_is_settled_before_the_services_start(void **state)
{
        char text[600];
        struct stat st;

        want(MIRROR_GOAL_IDLE, false);
        wait_for(MIRROR_ROLE_IDLE, MIRROR_TREE_EMPTY);
        text_format(
                text, sizeof(text),
                "cd '%s' && head -c 20M /dev/zero >log && ln log log.1 && printf 'Rlog.1\\0log\\0' >../.haven/www/new/.moves",
                self.tree);
        assert_int_equal(system(text), 0);
        want(MIRROR_GOAL_PRIMARY, true);
        do {
                char said[MIRROR_IPC_MESSAGE_MAX];
                ssize_t n = recv(self.socket, said, sizeof(said), 0);
                assert_true(n > 0 && mirror_status_decode(said, (size_t)n, &self.said));
        } while (self.said.order < self.order);
        assert_int_equal(self.said.role, MIRROR_ROLE_PRIMARY);
        text_format(text, sizeof(text), "%s/log", self.tree);
        assert_int_equal(stat(text, &st), 0);
        assert_int_equal(st.st_nlink, 1);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(nobody_leads_without_a_whole_copy, begin, end),
                cmocka_unit_test_setup_teardown(another_directory_is_not_told, begin, end),
                cmocka_unit_test_setup_teardown(a_work_area_that_was_removed_is_made_anew, begin, end),
                cmocka_unit_test_setup_teardown(a_disk_comes_back_without_a_file, begin, end),
                cmocka_unit_test_setup_teardown(a_deploy_replaces_the_directory, begin, end),
                cmocka_unit_test_setup_teardown(names_that_are_no_text, begin, end),
                cmocka_unit_test_setup_teardown(an_interrupted_rename_is_settled_before_the_services_start,
                                                begin, end),
        };

        if (argc < 2)
                return 2;
        program = argv[1];
        if (argc > 2)
                cmocka_set_test_filter(argv[2]);
        return geteuid() == 0 ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
