/* haven-data-copy sends a copy of a running MariaDB server's data to another node, or receives such a copy
 * (clone.c). It runs as a job of haven-data, which shows the last line of its output as the status. The
 * secret is passed in the environment, because all local users can see a command line.
 *
 *   haven-data-copy send ADDRESS PORT DATA MARIABACKUP [ARGUMENT]...
 *   haven-data-copy receive ADDRESS PORT DATA may-remove|keep MBSTREAM MARIABACKUP */
#include "resource/database/mariadb/clone/transfer.h"
#include "resource/database/mariadb/directory.h"
#include "resource/database/mariadb/clone/encrypted_stream.h"

#include "base/file.h"
#include "base/io.h"
#include "base/net/ip.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#define OWN       ".haven"
#define PATH_MOST 4096
#define ALIVE_MS  5000
/* Time for the primary to connect; it checks for requests at least twice per second. */
#define COMES_MS   10000
#define MEGA       1000000
#define LEAVE_FREE (UINT64_C(64) << 20)
/* Maximum number of connections that have not authenticated yet; a further connection replaces the oldest. */
#define CALLERS 64

static _Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
static _Noreturn void fail(const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vprintf(format, args);
        va_end(args);
        putchar('\n');
        fflush(stdout);
        exit(EXIT_FAILURE);
}

static void say(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void say(const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vprintf(format, args);
        va_end(args);
        putchar('\n');
        fflush(stdout);
}

/* Returns the secret, and removes it from the environment so that MariaDB's programs do not inherit it. */
static const char *take_secret(void)
{
        static char secret[128];
        const char *given = getenv("HAVEN_COPY");

        if (given == NULL || !text_copy(secret, sizeof(secret), given) || secret[0] == '\0')
                fail("haven-data-copy is an internal program of haven-data; do not run it directly");
        unsetenv("HAVEN_COPY");
        return secret;
}

/* Starts a program with one end of a pipe as its descriptor `fd`, and returns the other end. */
static int run(char *const argv[], int fd, pid_t *ret_pid)
{
        int ends[2];
        bool writes = fd == STDOUT_FILENO;

        if (pipe2(ends, O_CLOEXEC) == -1)
                fail("cannot run %s: %s", argv[0], data_error_text(errno));
        *ret_pid = fork();
        if (*ret_pid == -1)
                fail("cannot run %s: %s", argv[0], data_error_text(errno));
        if (*ret_pid == 0) {
                prctl(PR_SET_PDEATHSIG, SIGTERM);
                signal(SIGPIPE, SIG_DFL);
                dup2(ends[writes ? 1 : 0], fd);
                execv(argv[0], argv);
                fprintf(stderr, "cannot run %s: %s\n", argv[0], strerror(errno));
                _exit(127);
        }
        close(ends[writes ? 1 : 0]);
        return ends[writes ? 0 : 1];
}

static int await(pid_t pid)
{
        int status = 0;

        while (waitpid(pid, &status, 0) == -1 && errno == EINTR)
                ;
        return status;
}

static void expect_success(const char *program, int status)
{
        if (WIFSIGNALED(status))
                fail("%s was terminated by signal %d", program, WTERMSIG(status));
        if (status != 0)
                fail("%s failed with exit status %d", program, WEXITSTATUS(status));
}

static void empty(const char *directory)
{
        int r = files_empty(directory);

        if (r != 0)
                fail("cannot empty the directory %s: %s", directory, data_error_text(-r));
}

static uint64_t room_in(const char *directory)
{
        struct statvfs fs;

        return statvfs(directory, &fs) == -1 ? 0 : (uint64_t)fs.f_bavail * fs.f_frsize;
}

/* Sending. */

static struct sockaddr_storage read_address(const char *address, const char *port, socklen_t *ret_size)
{
        struct sockaddr_storage to;
        struct ip ip;

        if (ip_parse(address, &ip) != 0)
                fail("%s is not a valid IP address", address);
        if (atoi(port) <= 0 || atoi(port) > UINT16_MAX)
                fail("%s is not a valid port", port);
        *ret_size = ip_to_sockaddr(&ip, (uint16_t)atoi(port), &to);
        return to;
}

static int call(const char *address, const char *port)
{
        socklen_t size;
        struct sockaddr_storage to = read_address(address, port, &size);
        struct timeval patience = {.tv_sec = 5};
        int fd = socket(to.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd != -1)
                setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
        if (fd == -1 || connect(fd, (struct sockaddr *)&to, size) == -1)
                fail("cannot connect to the replica at %s port %s: %s; check the firewall between the nodes",
                     address, port, strerror(errno));
        return fd;
}

/* Sends the output of mariabackup. While there is no output, sends empty messages as keepalives. */
static void pump_out(struct stream *s, int from)
{
        static uint8_t bytes[STREAM_PIECE];
        struct pollfd fd = {.fd = from, .events = POLLIN};
        uint64_t sent = 0, told = 0;

        for (;;) {
                int ready = poll(&fd, 1, ALIVE_MS);
                ssize_t n = ready > 0 ? read(from, bytes, sizeof(bytes)) : 0;

                if (ready > 0 && n == 0)
                        return;
                if (n == -1 && errno != EINTR)
                        fail("cannot read the output of mariabackup: %s", strerror(errno));
                if (!stream_send(s, bytes, n > 0 ? (size_t)n : 0, false))
                        fail("lost the connection to the replica: %s", strerror(errno));
                sent += n > 0 ? (uint64_t)n : 0;
                if (sent / MEGA >= told + 100) {
                        told = sent / MEGA;
                        say("%llu MB sent", (unsigned long long)told);
                }
        }
}

static void send_copy(char **argument)
{
        const char *secret = take_secret();
        const char *data = argument[2];
        char **program = argument + 3;
        struct stream s;
        uint8_t size[STREAM_FIRST];
        pid_t pid;
        /* Measure the data before connecting. This can be slow, and the replica's read would time out if it
         * were already connected. */
        uint64_t n = files_copy_size(data, OWN);

        for (unsigned i = 0; i < sizeof(size); i++)
                size[i] = (uint8_t)(n >> 8 * i);
        if (!stream_send_begin(&s, call(argument[0], argument[1]), secret, size))
                fail("the program that listens at %s did not identify itself as the replica that requested the copy; check that both nodes have the same cluster key",
                     argument[0]);
        int from = run(program, STDOUT_FILENO, &pid);
        pump_out(&s, from);
        expect_success(program[0], await(pid));
        if (!stream_send(&s, "", 0, true))
                fail("lost the connection to the replica: %s", strerror(errno));
}

/* Receiving. */

static int listen_at(const char *address, const char *port)
{
        socklen_t size;
        struct sockaddr_storage at = read_address(address, port, &size);
        /* The socket is nonblocking, so that accept() does not block if a client has already disconnected. */
        int fd = socket(at.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), yes = 1;

        if (fd != -1)
                setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
        if (fd == -1 || bind(fd, (struct sockaddr *)&at, size) == -1 || listen(fd, 8) == -1)
                fail("cannot listen on %s port %s to receive the data: %s; check that this node has that address and that the port is free",
                     address, port, strerror(errno));
        return fd;
}

struct caller {
        int fd; /* -1 if the slot is unused. */
        uint8_t hello[STREAM_HELLO];
};

static void hang_up(struct caller *c)
{
        if (c->fd != -1)
                close(c->fd);
        c->fd = -1;
}

/* Accepts a connection and sends the hello (encrypted_stream.h). With SO_RCVLOWAT, poll() reports the socket as
 * readable only when the sender's whole greeting has arrived. */
static void greet(int listening, struct caller *c)
{
        int enough = STREAM_GREETING;

        hang_up(c);
        c->fd = accept4(listening, NULL, NULL, SOCK_CLOEXEC);
        if (c->fd == -1)
                return;
        stream_make_hello(c->hello);
        setsockopt(c->fd, SOL_SOCKET, SO_RCVLOWAT, &enough, sizeof(enough));
        if (send(c->fd, c->hello, sizeof(c->hello), MSG_NOSIGNAL | MSG_DONTWAIT) != sizeof(c->hello))
                hang_up(c);
}

/* Waits for the primary to connect and authenticate. Untrusted clients may connect too, because this is the
 * database port. They are disconnected, and a client that sends nothing does not delay the others. */
static void accept_owner(int listening, const char *secret, struct stream *s, uint64_t *ret_size)
{
        static struct caller callers[CALLERS];
        struct pollfd fds[CALLERS + 1] = {{.fd = listening, .events = POLLIN}};
        struct caller *owner = NULL;
        uint8_t size[STREAM_FIRST] = {0};
        size_t calls = 0;

        for (size_t i = 0; i < CALLERS; i++)
                callers[i].fd = -1;
        while (owner == NULL) {
                for (size_t i = 0; i < CALLERS; i++)
                        fds[i + 1] = (struct pollfd){.fd = callers[i].fd, .events = POLLIN};
                if (poll(fds, COUNT(fds), COMES_MS) <= 0)
                        fail("the primary did not connect to this replica to send the data; check the network and the firewall between the nodes");
                for (size_t i = 0; i < CALLERS && owner == NULL; i++) {
                        if (fds[i + 1].revents == 0)
                                continue;
                        if (stream_receive_begin(s, callers[i].fd, secret, callers[i].hello, size))
                                owner = &callers[i];
                        else
                                hang_up(&callers[i]);
                }
                if (owner == NULL && fds[0].revents != 0)
                        greet(listening, &callers[calls++ % CALLERS]);
        }
        for (struct caller *c = callers; c < callers + CALLERS; c++)
                if (c != owner)
                        hang_up(c);
        *ret_size = 0;
        for (unsigned i = 0; i < sizeof(size); i++)
                *ret_size |= (uint64_t)size[i] << 8 * i;
}

struct places {
        const char *data;
        char own[PATH_MOST], before[PATH_MOST], new[PATH_MOST];
};

static void make_directory(const char *path)
{
        if (mkdir(path, 0700) == -1 && errno != EEXIST)
                fail("cannot create the directory %s: %s", path, data_error_text(errno));
}

static void remove_old(const char *data)
{
        char path[PATH_MOST];
        DIR *dir = opendir(data);

        /* Partly deleted data must never be mistaken for a valid copy of the group's data. */
        text_format(path, sizeof(path), "%s/" OWN "/group", data);
        if (unlink(path) == -1 && errno != ENOENT)
                fail("cannot delete %s: %s", path, data_error_text(errno));
        text_format(path, sizeof(path), "%s/" OWN, data);
        (void)files_sync_directory(path);
        for (struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;) {
                if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
                    strcmp(e->d_name, OWN) == 0 || strcmp(e->d_name, "lost+found") == 0)
                        continue;
                text_format(path, sizeof(path), "%s/%s", data, e->d_name);
                if (e->d_type == DT_DIR)
                        empty(path);
                if (remove(path) == -1 && errno != EBUSY)
                        fail("cannot delete %s: %s", path, data_error_text(errno));
        }
        if (dir != NULL)
                closedir(dir);
}

/* Frees space for a copy of `size` bytes, or exits if that is impossible. The current data is deleted only if
 * `may_remove` is set and the disk cannot hold both that data and the copy. */
static void make_room(const struct places *p, uint64_t size, bool may_remove)
{
        uint64_t old;

        empty(p->new);
        if (room_in(p->data) >= size + LEAVE_FREE)
                return;
        /* This directory has only data that the primary has too; otherwise haven-data would have renamed it
         * (preserve_data.c). */
        empty(p->before);
        if (room_in(p->data) >= size + LEAVE_FREE)
                return;
        old = files_size(p->data, OWN);
        if (!may_remove || room_in(p->data) + old < size + LEAVE_FREE)
                fail("not enough space in %s: the primary's data needs %llu MB, but only %llu MB "
                     "are free (the old data occupies %llu MB); free some space, for example by "
                     "moving saved data out of the subdirectory .haven",
                     p->data, (unsigned long long)(size + LEAVE_FREE) / MEGA,
                     (unsigned long long)room_in(p->data) / MEGA, (unsigned long long)old / MEGA);
        say("deleting the old data on this replica to make room for a new copy");
        remove_old(p->data);
}

static void pump_in(struct stream *s, int to)
{
        static uint8_t bytes[STREAM_PIECE];
        uint64_t got = 0, told = 0;
        bool last = false;
        size_t n = 0;

        while (!last) {
                if (!stream_receive(s, bytes, &n, &last))
                        fail("the transfer of the data from the primary was interrupted after %llu MB: %s; havend's log on the primary might show why",
                             (unsigned long long)got / MEGA, strerror(errno));
                if (io_write_all(to, bytes, n) < 0)
                        fail("cannot pass the received data to mbstream: %s", strerror(errno));
                got += n;
                if (got / MEGA >= told + 10) {
                        told = got / MEGA;
                        say("%llu MB received", (unsigned long long)told);
                }
        }
}

/* Extracts the version that follows the string `before` in `text`, such as "11.8.9" from "11.8.9-MariaDB".
 * Returns major * 1000 + minor, or 0 if there is no version. */
static unsigned read_release(const char *text, const char *before, char release[static 32])
{
        const char *at = strstr(text, before);
        unsigned major = 0, minor = 0;

        if (at == NULL || sscanf(at + strlen(before), "%u.%u", &major, &minor) != 2)
                return 0;
        at += strlen(before);
        text_format(release, 32, "%.*s", (int)strspn(at, "0123456789."), at);
        return major * 1000 + minor;
}

static unsigned release_of_copy(const char *directory, char release[static 32])
{
        static const char *const names[] = {"mariadb_backup_info", "xtrabackup_info"};
        char path[PATH_MOST + 32], text[4096];

        for (size_t i = 0; i < COUNT(names); i++) {
                text_format(path, sizeof(path), "%s/%s", directory, names[i]);
                ssize_t n = file_read(path, text, sizeof(text) - 1);
                text[n < 0 ? 0 : n] = '\0';
                if (n > 0)
                        return read_release(text, "server_version = ", release);
        }
        return 0;
}

static unsigned release_of_program(char *program, char release[static 32])
{
        /* Some releases print the version to stderr. */
        char *ask[] = {(char *)"/bin/sh", (char *)"-c", (char *)"exec \"$0\" --version 2>&1", program, NULL};
        char text[512];
        pid_t pid;
        int from = run(ask, STDOUT_FILENO, &pid);
        ssize_t n = io_read_up_to(from, text, sizeof(text) - 1);

        text[n > 0 ? n : 0] = '\0';
        close(from);
        await(pid);
        return read_release(text, "MariaDB server ", release);
}

/* Runs `mariabackup --prepare`, which makes the copied files consistent so that a server can start from
 * them. */
static void prepare(const char *directory, char *program)
{
        char target[PATH_MOST + 32], theirs[32], ours[32];
        char *argv[] = {program, (char *)"--prepare", target, NULL};
        pid_t pid;

        text_format(target, sizeof(target), "--target-dir=%s", directory);
        close(run(argv, STDIN_FILENO, &pid));
        int status = await(pid);
        if (WIFEXITED(status) && WEXITSTATUS(status) != 0) {
                unsigned here = release_of_program(program, ours);
                if (here != 0 && release_of_copy(directory, theirs) > here) {
                        empty(directory);
                        say("MariaDB %s cannot read data of MariaDB %s; upgrade MariaDB on this node to the primary's version",
                            ours, theirs);
                        exit(COPY_TOO_NEW);
                }
        }
        expect_success(program, status);
}

static void receive_copy(char **argument)
{
        const char *secret = take_secret();
        struct places p = {.data = argument[2]};
        char *unpack[] = {argument[4], (char *)"-x", (char *)"-C", p.new, NULL};
        struct stream s;
        uint64_t size;
        pid_t pid;

        text_format(p.own, sizeof(p.own), "%s/" OWN, p.data);
        text_format(p.before, sizeof(p.before), "%s/" OWN "/before", p.data);
        text_format(p.new, sizeof(p.new), "%s/" OWN "/new", p.data);
        make_directory(p.own);
        make_directory(p.before);
        make_directory(p.new);
        int listening = listen_at(argument[0], argument[1]);
        say("the transfer begins as soon as the primary connects to this replica");
        accept_owner(listening, secret, &s, &size);
        close(listening);
        make_room(&p, size, strcmp(argument[3], "may-remove") == 0);
        int to = run(unpack, STDIN_FILENO, &pid);
        pump_in(&s, to);
        close(to);
        expect_success(unpack[0], await(pid));
        say("running mariabackup --prepare");
        prepare(p.new, argument[5]);
        int fd = open(p.new, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd == -1 || syncfs(fd) == -1)
                fail("cannot sync %s: %s", p.new, data_error_text(errno));
        /* haven-data moves the current data into this directory next, so remove the older data that is still
         * there. */
        empty(p.before);
}

int main(int argc, char **argv)
{
        signal(SIGPIPE, SIG_IGN);
        if (sodium_init() < 0)
                fail("cannot initialize libsodium, the library that encrypts the transfer; check its installation");
        if (argc > 6 && strcmp(argv[1], "send") == 0)
                send_copy(argv + 2);
        else if (argc == 8 && strcmp(argv[1], "receive") == 0)
                receive_copy(argv + 2);
        else
                fail("haven-data-copy is an internal program of haven-data; do not run it directly");
        return EXIT_SUCCESS;
}
