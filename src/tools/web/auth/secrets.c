/* The root helper of haven-web, which polls the certificate, key and users files, and sends their contents
 * over a socket pair. */
#include "tools/web/auth/secrets.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/system/privilege.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* Polling interval. The files are polled rather than watched with inotify, because certificates are often
 * replaced by changing a symbolic link, which a watch on the file would miss. */
#define POLL_INTERVAL_MS 2000

/* The file attributes by which a change is detected. */
struct file_stamp {
        bool known;
        int error;
        ino_t inode;
        off_t size;
        struct timespec changed;
};

static struct file_stamp read_file_stamp(const char *path)
{
        struct stat st;

        if (stat(path, &st) == -1)
                return (struct file_stamp){.known = true, .error = errno};
        return (struct file_stamp){
                .known = true, .inode = st.st_ino, .size = st.st_size, .changed = st.st_ctim};
}

static bool file_stamps_equal(const struct file_stamp *a, const struct file_stamp *b)
{
        return a->known == b->known && a->error == b->error && a->inode == b->inode && a->size == b->size &&
               a->changed.tv_sec == b->changed.tv_sec && a->changed.tv_nsec == b->changed.tv_nsec;
}

static size_t read_file(const char *path, struct secret_update *update)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        ssize_t n = fd == -1 ? -1 : read(fd, update->text, sizeof(update->text));

        update->error = n == -1 ? errno : n > SECRET_SIZE_MAX ? EFBIG : 0;
        return update->error ? 0 : (size_t)n;
}

/* Drops all capabilities except one that allows reading any file. CAP_DAC_READ_SEARCH is preferred, but
 * containers usually grant only CAP_DAC_OVERRIDE. The function must choose a capability that the process
 * really has, because otherwise capset(2) would fail and drop nothing. */
static void drop_all_but_read_capability(void)
{
        unsigned keep = privilege_has_capability(CAP_DAC_READ_SEARCH) ? 1U << CAP_DAC_READ_SEARCH
                        : privilege_has_capability(CAP_DAC_OVERRIDE)  ? 1U << CAP_DAC_OVERRIDE
                                                                      : 0;

        (void)privilege_keep_only(keep);
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
        prctl(PR_SET_NAME, "haven-web-files");
}

static void run_file_poll_loop(int fd, const char *const path[static SECRET_FILE_COUNT])
{
        static struct secret_update update;
        struct file_stamp seen[SECRET_FILE_COUNT] = {{0}};
        struct pollfd end = {.fd = fd, .events = POLLIN};

        do {
                for (int i = 0; i < SECRET_FILE_COUNT; i++) {
                        struct file_stamp now = path[i] ? read_file_stamp(path[i]) : seen[i];
                        if (file_stamps_equal(&now, &seen[i]))
                                continue;
                        seen[i] = now;
                        update.type = i;
                        size_t n = read_file(path[i], &update);
                        if (send(fd, &update, offsetof(struct secret_update, text) + n, MSG_NOSIGNAL) == -1)
                                return;
                        explicit_bzero(update.text, n);
                }
        } while (poll(&end, 1, POLL_INTERVAL_MS) == 0);
}

static int run_helper(int fd, const void *paths)
{
        int buffer_size = 2 * SECRET_SIZE_MAX;

        setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer_size, sizeof(buffer_size));
        dup2(fd, STDIN_FILENO);
        /* The helper must not hold the listening sockets or the connection to haven-core. */
        close_range(STDERR_FILENO + 1, ~0U, 0);
        drop_all_but_read_capability();
        run_file_poll_loop(STDIN_FILENO, paths);
        return 0;
}

int web_secrets_start_helper(const char *const path[static SECRET_FILE_COUNT])
{
        int fd = child_fork_with_socket(run_helper, path, SOCK_SEQPACKET, nullptr);

        if (fd >= 0)
                fcntl(fd, F_SETFL, O_NONBLOCK);
        return fd;
}

int web_secrets_receive(int fd, struct secret_update *ret_news)
{
        const size_t head = offsetof(struct secret_update, text);
        ssize_t n = recv(fd, ret_news, sizeof(*ret_news) - 1, 0);

        if (n == -1)
                return -errno;
        if (n < (ssize_t)head)
                return -EPIPE;
        ret_news->text[(size_t)n - head] = '\0';
        return (int)((size_t)n - head);
}
