/* haven-data-copy sends a copy of a running MariaDB server's data to another node, or receives such a copy
 * (clone.c). It runs as a job of haven-data, which shows the last line of its output as the status. The
 * secret is passed in the environment, because all local users can see a command line.
 *
 *   haven-data-copy send ADDRESS PORT DATA MARIABACKUP [ARGUMENT]...
 *   haven-data-copy receive ADDRESS PORT DATA may-remove|keep MBSTREAM MARIABACKUP */
#include "database/mariadb/clone/transfer.h"
#include "database/mariadb/clone/encrypted_stream.h"
#include "database/mysql_family/directory.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/io.h"
#include "base/net/ip.h"
#include "base/net/socket.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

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
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#define PRIVATE_DIR           ".haven"
#define PATH_BUFFER_SIZE      4096
#define KEEPALIVE_INTERVAL_MS 5000
/* Time limit for the primary to connect. The primary checks for copy requests at least twice per second. */
#define ACCEPT_TIMEOUT_MS   10000
#define BYTES_PER_MB        1000000
#define RESERVED_FREE_BYTES (UINT64_C(64) << 20)
/* Maximum number of connections that have not authenticated yet; a further connection replaces the oldest. */
#define PENDING_CONNECTIONS_MAX 64

#define exit_with_error(...) (print_status(__VA_ARGS__), exit(EXIT_FAILURE))

static void __attribute__((format(printf, 1, 2))) print_status(const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vprintf(format, args);
        va_end(args);
        putchar('\n');
        fflush(stdout);
}

/* Returns the secret, and removes it from the environment so that MariaDB's programs do not inherit it. */
static const char *consume_secret_from_env(void)
{
        static char secret[128];
        const char *given = getenv("HAVEN_COPY");

        if (given == nullptr || !text_copy(secret, sizeof(secret), given) || secret[0] == '\0')
                exit_with_error(
                        "haven-data-copy is an internal program of haven-data; do not run it directly");
        unsetenv("HAVEN_COPY");
        return secret;
}

static void prepare_child(const void *user)
{
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        signal(SIGPIPE, SIG_DFL);
}

/* Starts a program with one end of a pipe as its descriptor `fd`, and returns the other end. */
static int spawn_with_pipe(char *const argv[], int fd, pid_t *ret_pid)
{
        int ends[2];
        bool writes = fd == STDOUT_FILENO;

        if (pipe2(ends, O_CLOEXEC) == -1)
                exit_with_error("cannot run %s: %s", argv[0], data_error_text(errno));
        *ret_pid = child_spawn(&(struct child_spawn){.argv = argv,
                                                     .input = writes ? 0 : ends[0],
                                                     .output = writes ? ends[1] : 0,
                                                     .prepare = prepare_child});
        if (*ret_pid < 0)
                exit_with_error("cannot run %s: %s", argv[0], data_error_text(-*ret_pid));
        close(ends[writes ? 1 : 0]);
        return ends[writes ? 0 : 1];
}

static void exit_if_program_failed(const char *program, int status)
{
        if (WIFSIGNALED(status))
                exit_with_error("%s was terminated by signal %d", program, WTERMSIG(status));
        if (status != 0)
                exit_with_error("%s failed with exit status %d", program, WEXITSTATUS(status));
}

static void clear_directory(const char *directory)
{
        int r = maria_dir_clear(directory);

        if (r != 0)
                exit_with_error("cannot empty the directory %s: %s", directory, data_error_text(-r));
}

static uint64_t get_free_space(const char *directory)
{
        struct statvfs fs;

        return statvfs(directory, &fs) == -1 ? 0 : (uint64_t)fs.f_bavail * fs.f_frsize;
}

/* Sending. */

/* Returns the port. */
static uint16_t parse_address(const char *address, const char *port, struct ip *ret_ip)
{
        if (ip_parse(address, ret_ip) != 0)
                exit_with_error("%s is not a valid IP address", address);
        if (atoi(port) <= 0 || atoi(port) > UINT16_MAX)
                exit_with_error("%s is not a valid port", port);
        return (uint16_t)atoi(port);
}

static int connect_to_receiver(const char *address, const char *port)
{
        struct ip to;
        uint16_t number = parse_address(address, port, &to);
        int fd = socket_connect_tcp(nullptr, &to, number, span_s(5));

        if (fd < 0)
                exit_with_error(
                        "cannot connect to the replica at %s port %s: %s; check the firewall between the nodes",
                        address, port, strerror(-fd));
        return fd;
}

/* Ends mariabackup first. Otherwise its complaint about the closed pipe could become the last line. */
static void abandon_backup(pid_t pid, const char *what, int error)
{
        kill(pid, SIGKILL);
        child_wait(pid);
        exit_with_error("\n%s: %s", what, strerror(error));
}

/* Sends the output of mariabackup. While there is no output, sends empty messages as keepalives. */
static void send_backup_stream(struct maria_stream *s, int from, pid_t pid)
{
        static uint8_t bytes[STREAM_CHUNK_SIZE];
        struct pollfd fd = {.fd = from, .events = POLLIN};
        uint64_t sent = 0, reported_mb = 0;

        for (;;) {
                int ready = poll(&fd, 1, KEEPALIVE_INTERVAL_MS);
                ssize_t n = ready > 0 ? read(from, bytes, sizeof(bytes)) : 0;

                if (ready > 0 && n == 0)
                        return;
                if (n == -1 && errno != EINTR)
                        abandon_backup(pid, "cannot read the output of mariabackup", errno);
                if (!maria_stream_send(s, bytes, n > 0 ? (size_t)n : 0, false))
                        abandon_backup(pid, "lost the connection to the replica", errno);
                sent += n > 0 ? (uint64_t)n : 0;
                if (sent / BYTES_PER_MB >= reported_mb + 100) {
                        reported_mb = sent / BYTES_PER_MB;
                        print_status("%llu MB sent", (unsigned long long)reported_mb);
                }
        }
}

static void send_copy(char **argument)
{
        const char *secret = consume_secret_from_env();
        const char *data = argument[2];
        char **program = argument + 3;
        struct maria_stream s;
        uint8_t size[STREAM_FIRST_MESSAGE_SIZE];
        pid_t pid;
        /* Measure the data before connecting. This can be slow, and the replica's read would time out if it
         * were already connected. */
        uint64_t n = maria_dir_size_without_logs(data, PRIVATE_DIR);

        for (unsigned i = 0; i < sizeof(size); i++)
                size[i] = (uint8_t)(n >> 8 * i);
        if (!maria_stream_init_sender(&s, connect_to_receiver(argument[0], argument[1]), secret, size))
                exit_with_error(
                        "the program that listens at %s did not identify itself as the replica that requested the copy; check that both nodes have the same cluster key",
                        argument[0]);
        int from = spawn_with_pipe(program, STDOUT_FILENO, &pid);
        send_backup_stream(&s, from, pid);
        exit_if_program_failed(program[0], child_wait(pid));
        if (!maria_stream_send(&s, "", 0, true))
                exit_with_error("lost the connection to the replica: %s", strerror(errno));
}

/* Receiving. */

static int open_listener(const char *address, const char *port)
{
        struct ip at;
        uint16_t number = parse_address(address, port, &at);
        /* The socket is nonblocking, so that accept() does not block if a client has already disconnected. */
        int fd = socket_listen_tcp(&at, number, 8);

        if (fd < 0)
                exit_with_error(
                        "cannot listen on %s port %s to receive the data: %s; check that this node has that address and that the port is free",
                        address, port, strerror(-fd));
        return fd;
}

struct pending_connection {
        int fd; /* -1 if the slot is unused. */
        uint8_t hello[STREAM_HELLO_SIZE];
};

/* Accepts a connection and sends the hello (encrypted_stream.h). With SO_RCVLOWAT, poll() reports the socket
 * as readable only when the sender's whole reply (STREAM_GREETING_SIZE bytes) has arrived. */
static void accept_and_send_hello(int listening, struct pending_connection *c)
{
        int enough = STREAM_GREETING_SIZE;

        cleanup_close(&c->fd);
        c->fd = accept4(listening, nullptr, nullptr, SOCK_CLOEXEC);
        if (c->fd == -1)
                return;
        maria_stream_make_hello(c->hello);
        setsockopt(c->fd, SOL_SOCKET, SO_RCVLOWAT, &enough, sizeof(enough));
        if (send(c->fd, c->hello, sizeof(c->hello), MSG_NOSIGNAL | MSG_DONTWAIT) != sizeof(c->hello))
                cleanup_close(&c->fd);
}

/* Waits for the primary to connect and authenticate. Untrusted clients may connect too, because this is the
 * database port. They are disconnected, and a client that sends nothing does not delay the others. */
static void accept_primary_connection(int listening, const char *secret, struct maria_stream *s,
                                      uint64_t *ret_size)
{
        static struct pending_connection callers[PENDING_CONNECTIONS_MAX];
        struct pollfd fds[PENDING_CONNECTIONS_MAX + 1] = {{.fd = listening, .events = POLLIN}};
        struct pending_connection *owner = nullptr;
        uint8_t size[STREAM_FIRST_MESSAGE_SIZE] = {0};
        size_t calls = 0;

        for (size_t i = 0; i < PENDING_CONNECTIONS_MAX; i++)
                callers[i].fd = -1;
        while (owner == nullptr) {
                for (size_t i = 0; i < PENDING_CONNECTIONS_MAX; i++)
                        fds[i + 1] = (struct pollfd){.fd = callers[i].fd, .events = POLLIN};
                if (poll(fds, ARRAY_SIZE(fds), ACCEPT_TIMEOUT_MS) <= 0)
                        exit_with_error(
                                "the primary did not connect to this replica to send the data; check the network and the firewall between the nodes");
                for (size_t i = 0; i < PENDING_CONNECTIONS_MAX && owner == nullptr; i++) {
                        if (fds[i + 1].revents == 0)
                                continue;
                        if (maria_stream_init_receiver(s, callers[i].fd, secret, callers[i].hello, size))
                                owner = &callers[i];
                        else
                                cleanup_close(&callers[i].fd);
                }
                if (owner == nullptr && fds[0].revents != 0)
                        accept_and_send_hello(listening, &callers[calls++ % PENDING_CONNECTIONS_MAX]);
        }
        for (struct pending_connection *c = callers; c < callers + PENDING_CONNECTIONS_MAX; c++)
                if (c != owner)
                        cleanup_close(&c->fd);
        *ret_size = 0;
        for (unsigned i = 0; i < sizeof(size); i++)
                *ret_size |= (uint64_t)size[i] << 8 * i;
}

struct clone_paths {
        const char *data;
        char private_dir[PATH_BUFFER_SIZE], previous_dir[PATH_BUFFER_SIZE], new_dir[PATH_BUFFER_SIZE];
};

static void make_directory(const char *path)
{
        if (directory_create(path, 0700) < 0)
                exit_with_error("cannot create the directory %s: %s", path, data_error_text(errno));
}

static void remove_old_data(const char *data)
{
        char path[PATH_BUFFER_SIZE];
        auto_closedir DIR *dir = opendir(data);

        /* First delete the file that marks the data as belonging to the group, so that partly deleted data is
         * never mistaken for a valid copy. */
        text_format(path, sizeof(path), "%s/" PRIVATE_DIR "/group", data);
        if (unlink(path) == -1 && errno != ENOENT)
                exit_with_error("cannot delete %s: %s", path, data_error_text(errno));
        text_format(path, sizeof(path), "%s/" PRIVATE_DIR, data);
        int error = file_sync(path);
        if (error != 0)
                exit_with_error("cannot sync %s: %s", path, data_error_text(-error));
        for (const struct dirent *e; (e = directory_next(dir));) {
                if (strcmp(e->d_name, PRIVATE_DIR) == 0 || strcmp(e->d_name, "lost+found") == 0)
                        continue;
                text_format(path, sizeof(path), "%s/%s", data, e->d_name);
                if (e->d_type == DT_DIR)
                        clear_directory(path);
                if (remove(path) == -1 && errno != EBUSY)
                        exit_with_error("cannot delete %s: %s", path, data_error_text(errno));
        }
}

/* Frees space for a copy of `size` bytes, or exits if that is impossible. The current data is deleted only if
 * `may_remove` is set and the disk cannot hold both that data and the copy. */
static void ensure_free_space(const struct clone_paths *p, uint64_t size, bool may_remove)
{
        uint64_t old;

        clear_directory(p->new_dir);
        if (get_free_space(p->data) >= size + RESERVED_FREE_BYTES)
                return;
        /* Delete the data that the previous full copy replaced. This is safe: if the directory held anything
         * that the primary lacks, haven-data would have renamed it (preserve_data.c). */
        clear_directory(p->previous_dir);
        if (get_free_space(p->data) >= size + RESERVED_FREE_BYTES)
                return;
        old = maria_dir_size(p->data, PRIVATE_DIR);
        bool would_fit = get_free_space(p->data) + old >= size + RESERVED_FREE_BYTES;
        if (!may_remove || !would_fit) {
                print_status("not enough space in %s: the primary's data needs %llu MB, but only %llu MB "
                             "are free (the old data occupies %llu MB); free some space, for example by "
                             "moving saved data out of the subdirectory .haven",
                             p->data, (unsigned long long)(size + RESERVED_FREE_BYTES) / BYTES_PER_MB,
                             (unsigned long long)get_free_space(p->data) / BYTES_PER_MB,
                             (unsigned long long)old / BYTES_PER_MB);
                exit(would_fit ? TRANSFER_EXIT_OLD_DATA_IN_THE_WAY : EXIT_FAILURE);
        }
        print_status("deleting the old data on this replica to make room for a new copy");
        remove_old_data(p->data);
}

/* Returns false if the reader of `to` has exited. */
static bool receive_backup_stream(struct maria_stream *s, int to)
{
        static uint8_t bytes[STREAM_CHUNK_SIZE];
        uint64_t got = 0, reported_mb = 0;
        bool last = false;
        size_t n = 0;

        while (!last) {
                if (!maria_stream_receive(s, bytes, &n, &last))
                        exit_with_error(
                                "the transfer of the data from the primary was interrupted after %llu MB: %s; havend's log on the primary might show why",
                                (unsigned long long)got / BYTES_PER_MB, strerror(errno));
                if (io_write_all(to, bytes, n) < 0)
                        return false;
                got += n;
                if (got / BYTES_PER_MB >= reported_mb + 10) {
                        reported_mb = got / BYTES_PER_MB;
                        print_status("%llu MB received", (unsigned long long)reported_mb);
                }
        }
        return true;
}

/* Extracts the version that follows the string `before` in `text`, such as "11.8.9" from "11.8.9-MariaDB".
 * Returns major * 1000 + minor, or 0 if there is no version. */
static unsigned parse_version(const char *text, const char *before, char release[static 32])
{
        const char *at = strstr(text, before);
        unsigned major = 0, minor = 0;

        if (at == nullptr || sscanf(at + strlen(before), "%u.%u", &major, &minor) != 2)
                return 0;
        at += strlen(before);
        text_format(release, 32, "%.*s", (int)strspn(at, "0123456789."), at);
        return major * 1000 + minor;
}

static unsigned read_backup_version(const char *directory, char release[static 32])
{
        static const char *const names[] = {"mariadb_backup_info", "xtrabackup_info"};
        char text[4096];

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                if (file_read_text(PATH_FORMAT("%s/%s", directory, names[i]), text, sizeof(text)) > 0)
                        return parse_version(text, "server_version = ", release);
        return 0;
}

static unsigned query_program_version(char *program, char release[static 32])
{
        /* Some releases print the version to stderr. */
        char *ask[] = {"/bin/sh", "-c", "exec \"$0\" --version 2>&1", program, nullptr};
        char text[512];
        pid_t pid;
        int from = spawn_with_pipe(ask, STDOUT_FILENO, &pid);
        ssize_t n = io_read_up_to(from, text, sizeof(text) - 1);

        text[n > 0 ? n : 0] = '\0';
        close(from);
        child_wait(pid);
        return parse_version(text, "MariaDB server ", release);
}

/* Runs `mariabackup --prepare`, which makes the copied files consistent so that a server can start from
 * them. */
static void prepare_backup(const char *directory, char *program)
{
        char target[PATH_BUFFER_SIZE + 32], theirs[32], ours[32];
        char *argv[] = {program, "--prepare", target, nullptr};
        pid_t pid;

        text_format(target, sizeof(target), "--target-dir=%s", directory);
        close(spawn_with_pipe(argv, STDIN_FILENO, &pid));
        int status = child_wait(pid);
        if (WIFEXITED(status) && WEXITSTATUS(status) != 0) {
                unsigned here = query_program_version(program, ours);
                if (here != 0 && read_backup_version(directory, theirs) > here) {
                        clear_directory(directory);
                        print_status(
                                "MariaDB %s cannot read data of MariaDB %s; upgrade MariaDB on this node to the primary's version",
                                ours, theirs);
                        exit(TRANSFER_EXIT_VERSION_TOO_NEW);
                }
        }
        exit_if_program_failed(program, status);
}

static void receive_copy(char **argument)
{
        const char *secret = consume_secret_from_env();
        struct clone_paths p = {.data = argument[2]};
        char *unpack[] = {argument[4], "-x", "-C", p.new_dir, nullptr};
        struct maria_stream s;
        uint64_t size;
        pid_t pid;

        text_format(p.private_dir, sizeof(p.private_dir), "%s/" PRIVATE_DIR, p.data);
        text_format(p.previous_dir, sizeof(p.previous_dir), "%s/" PRIVATE_DIR "/before", p.data);
        text_format(p.new_dir, sizeof(p.new_dir), "%s/" PRIVATE_DIR "/new", p.data);
        make_directory(p.private_dir);
        make_directory(p.previous_dir);
        make_directory(p.new_dir);
        int listening = open_listener(argument[0], argument[1]);
        print_status("the transfer begins as soon as the primary connects to this replica");
        accept_primary_connection(listening, secret, &s, &size);
        close(listening);
        ensure_free_space(&p, size, strcmp(argument[3], "may-remove") == 0);
        int to = spawn_with_pipe(unpack, STDIN_FILENO, &pid);
        bool is_passed_on = receive_backup_stream(&s, to);
        close(to);
        exit_if_program_failed(unpack[0], child_wait(pid));
        /* mbstream exits with status 0 if it cannot create a file. */
        if (!is_passed_on)
                exit_with_error("%s failed before the end of the data", unpack[0]);
        print_status("running mariabackup --prepare");
        prepare_backup(p.new_dir, argument[5]);
        int fd = open(p.new_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd == -1 || syncfs(fd) == -1)
                exit_with_error("cannot sync %s: %s", p.new_dir, data_error_text(errno));
        /* haven-data moves the current data into this directory next, so remove the older data that is still
         * there. */
        clear_directory(p.previous_dir);
}

int main(int argc, char **argv)
{
        signal(SIGPIPE, SIG_IGN);
        if (sodium_init() < 0)
                exit_with_error(
                        "cannot initialize libsodium, the library that encrypts the transfer; check its installation");
        if (argc > 6 && strcmp(argv[1], "send") == 0)
                send_copy(argv + 2);
        else if (argc == 8 && strcmp(argv[1], "receive") == 0)
                receive_copy(argv + 2);
        else
                exit_with_error(
                        "haven-data-copy is an internal program of haven-data; do not run it directly");
        return EXIT_SUCCESS;
}
