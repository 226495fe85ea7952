/* The part of haven-mount that opens, closes and tests LUKS devices with cryptsetup. */
#include "storage/mount/layers.h"

#include "base/child/environment.h"
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "resource/agent/agent.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CRYPTSETUP_PATH     "/sbin/cryptsetup"
#define EXIT_WRONG_KEY      2  /* The exit status with which cryptsetup reports a wrong key. */
#define ARGUMENTS_MAX       64 /* Maximum number of arguments in `key-command`. */
#define RETEST_DELAY_S      60 /* Delay before an inconclusive key test is repeated. */
#define KEY_TEST_NICE_LEVEL 5

/* The result of the last test of a key file. It is cached in the run directory, because the test is
 * expensive, and is reused while `input` is unchanged. It contains no part of the key. */
struct key_test {
        struct {
                uint64_t device, inode, size, changed_s, changed_ns; /* Identify the key file. */
                /* The start of the device. It changes when keys are added or removed, because it contains the
                 * key slots of LUKS1, or the checksum of the LUKS2 metadata. */
                uint8_t header[LUKS_HEADER_SIZE];
        } input;
        int64_t time_s;
        int64_t status;
        char output[MOUNT_PROGRAM_OUTPUT_SIZE];
};

bool luks_is_configured(const struct mount_params *params)
{
        return params->key[0] || params->key_command[0];
}

/* Starts `key-command` with its output connected to a pipe that only cryptsetup reads. Returns the read end,
 * or 0 if the key is in a file. */
static int start_key_command(const struct mount_params *params, pid_t *ret_pid)
{
        char words[4096], *rest = words, *argv[ARGUMENTS_MAX + 1] = {0};
        int key[2];

        *ret_pid = -1;
        if (!params->key_command[0])
                return 0;
        text_copy(words, sizeof(words), params->key_command);
        for (size_t n = 0; rest && n < ARGUMENTS_MAX; n++)
                argv[n] = strsep(&rest, "\n");
        *ret_pid = pipe2(key, O_CLOEXEC) == -1
                           ? -errno
                           : child_spawn(&(struct child_spawn){.argv = argv,
                                                               .env = CHILD_DEFAULT_ENVIRONMENT,
                                                               .input = CHILD_DEV_NULL,
                                                               .output = key[1]});
        if (*ret_pid < 0)
                agent_fail(AGENT_FAILED, "cannot run the program set in 'key-command': %s",
                           strerror(-*ret_pid));
        close(key[1]);
        return key[0];
}

static void wait_for_key_command(const struct mount_params *params, pid_t pid)
{
        int status = child_wait(pid);

        if (status > 0)
                agent_fail(AGENT_FAILED,
                           "cannot get the key for %s: the program set in 'key-command' ended with %s %d",
                           params->device, WIFEXITED(status) ? "exit status" : "signal",
                           WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
}

void luks_open(const struct mount_params *params, const char *name)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE];
        char *argv[] = {CRYPTSETUP_PATH,
                        "open",
                        "--type",
                        "luks",
                        (char *)params->device,
                        (char *)name,
                        params->key[0] ? "--key-file" : nullptr,
                        (char *)params->key,
                        nullptr};
        pid_t pid;

        if (access(CRYPTSETUP_PATH, X_OK) == -1)
                agent_fail(AGENT_NOT_INSTALLED, "%s is not installed; install the package cryptsetup-bin",
                           CRYPTSETUP_PATH);
        int key = start_key_command(params, &pid);
        int status = mount_run_with_input(argv, key, message);
        if (key)
                close(key);
        if (status == 0)
                return;
        wait_for_key_command(params, pid);
        agent_fail(status == EXIT_WRONG_KEY ? AGENT_INVALID_ARGUMENTS : AGENT_FAILED,
                   "cannot open the encrypted device %s: %s", params->device,
                   message[0] ? message : "cryptsetup printed no error message");
}

/* Limits the impact of the key test that follows, because deriving a key can take seconds and a gigabyte of
 * memory. Lowers this process's priority, makes it the first to be killed if memory runs out, and takes a
 * lock so that the node runs only one test at a time. Returns the descriptor of the lock, or -1. */
static int begin_key_test(const struct mount_params *params)
{
        char path[PATH_MAX];
        const char *slash = strrchr(params->state_path, '/');

        (void)file_write_value("/proc/self/oom_score_adj", "1000");
        setpriority(PRIO_PROCESS, 0, KEY_TEST_NICE_LEVEL);
        text_format(path, sizeof(path), "%.*skey-test.lock",
                    slash ? (int)(slash + 1 - params->state_path) : 0, params->state_path);
        int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        while (fd != -1 && flock(fd, LOCK_EX) == -1 && errno == EINTR)
                ;
        return fd;
}

/* Tests whether the key file unlocks the device, without creating a decrypted mapping. --disable-locks keeps
 * cryptsetup from repairing a damaged header, so the test never writes to a device that another node may be
 * using. */
static void run_key_test(const struct mount_params *params, struct key_test *test)
{
        char *argv[] = {CRYPTSETUP_PATH,
                        "open",
                        "--type",
                        "luks",
                        "--test-passphrase",
                        "--disable-locks",
                        "--key-file",
                        (char *)params->key,
                        (char *)params->device,
                        nullptr};
        int lock = begin_key_test(params);

        test->status = mount_run_program(argv, test->output);
        test->time_s = time(nullptr);
        if (!test->output[0])
                text_format(test->output, MOUNT_PROGRAM_OUTPUT_SIZE, "cryptsetup ended with status %d",
                            (int)test->status);
        cleanup_close(&lock);
}

static bool is_cached_test_valid(const struct key_test *last, const struct key_test *test)
{
        int64_t age_s = time(nullptr) - last->time_s;

        return memcmp(&last->input, &test->input, sizeof(test->input)) == 0 &&
               (last->status == 0 || last->status == EXIT_WRONG_KEY ||
                (age_s >= 0 && age_s < RETEST_DELAY_S));
}

bool luks_test_key(const struct mount_params *params, const uint8_t header[static LUKS_HEADER_SIZE],
                   char message[static MOUNT_PROGRAM_OUTPUT_SIZE])
{
        char path[PATH_MAX];
        struct stat st;
        struct key_test last;

        /* Skip the test if the key file or cryptsetup is missing, because haven-core reports that itself.
         * Also skip it if the key comes from a pipe or a socket, because reading could consume the key. */
        if (stat(params->key, &st) == -1 || !S_ISREG(st.st_mode) || access(CRYPTSETUP_PATH, X_OK) == -1)
                return true;
        struct key_test test = {.input = {.device = st.st_dev,
                                          .inode = st.st_ino,
                                          .size = (uint64_t)st.st_size,
                                          .changed_s = (uint64_t)st.st_ctim.tv_sec,
                                          .changed_ns = (uint64_t)st.st_ctim.tv_nsec}};
        memcpy(test.input.header, header, LUKS_HEADER_SIZE);
        text_format(path, sizeof(path), "%s.key-test", params->state_path);
        if (file_read(path, &last, sizeof(last)) == (ssize_t)sizeof(last) &&
            is_cached_test_valid(&last, &test)) {
                test = last;
        } else {
                run_key_test(params, &test);
                /* If the result cannot be cached, the test is simply repeated next time. */
                (void)file_replace(path, &test, sizeof(test), 0600);
        }
        text_format(message, MOUNT_PROGRAM_OUTPUT_SIZE, "%.*s", MOUNT_PROGRAM_OUTPUT_SIZE - 1, test.output);
        return test.status == 0;
}

bool luks_close(const char *name, char message[static MOUNT_PROGRAM_OUTPUT_SIZE])
{
        char *argv[] = {CRYPTSETUP_PATH, "close", (char *)name, nullptr};

        return mount_run_program(argv, message) == 0;
}
