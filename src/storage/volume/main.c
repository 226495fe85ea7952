/* The entry point of haven-volume. haven-core runs `haven-volume ACTION [PATH...]`, with the other parameters in
 * the environment. */
#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "storage/volume/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

void volume_require(bool succeeded, const char *format, ...)
{
        int error = errno;
        char text[768];
        va_list args;

        if (succeeded)
                return;
        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        agent_fail(AGENT_FAILED, "cannot %s: %s", text, strerror(error));
}

static void die_with_parent(void)
{
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
}

static char output[65536];

bool volume_try(const char *const *argv)
{
        struct child_run run = {
                .argv = (char *const *)argv,
                .search_path = true,
                .env = (char *[]){CHILD_PATH_VARIABLE, "LC_ALL=C", "LVM_SUPPRESS_FD_WARNINGS=1", nullptr},
                .limit = SPAN_FOREVER,
                .prepare = die_with_parent,
                .errors = true,
                .output = output,
                .size = sizeof(output)};
        int error = child_run(&run);

        errno = error ? -error : run.exec_error;
        volume_require(errno == 0, "run %s", argv[0]);
        return run.status == 0;
}

const char *volume_run(const char *const *argv)
{
        if (!volume_try(argv))
                agent_fail(AGENT_FAILED, "%s failed: %s", argv[0], output);
        return output;
}

void volume_print_fact(const char *key, const char *format, ...)
{
        va_list args;

        printf("haven-%s:", key);
        va_start(args, format);
        vprintf(format, args);
        va_end(args);
        putchar('\n');
        fflush(stdout);
}

bool volume_has_entry(int directory, const char *name)
{
        struct stat st;
        bool exists = fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) == 0;

        volume_require(exists || errno == ENOENT, "examine %s", name);
        return exists;
}

static uint64_t read_size_parameter(const char *name)
{
        return strtoull(agent_get_parameter(name), nullptr, 10);
}

/* Returns false if the store is lost. */
static bool check_store(const struct volume *v)
{
        if (store_is_lost(v))
                return false;
        if (store_is_file(v))
                damage_check_files(v);
        return true;
}

/* The driver repeats the check as soon as the store has grown. */
static void check_as_primary(const struct volume *v)
{
        bool has_store = check_store(v);

        store_print_use(v);
        catalog_verify_mounts(v);
        health_check_host(v);
        health_check_filesystem(v);
        owners_print(v);
        catalog_empty_trash(v);
        uint64_t size = store_extend_filesystem(v, read_size_parameter("VOLUME_PEER_SIZE"));
        if (!has_store)
                return;
        growth_print_wanted_size(v, size);
        store_grow(v);
}

static void check_as_standby(const struct volume *v)
{
        bool has_store = check_store(v);

        if (getenv("VOLUME_IS_SYNCHRONOUS"))
                damage_check_superblock(v);
        owners_compare(agent_get_parameter("VOLUME_PEER_OWNERS"));
        if (getenv("VOLUME_PEER_PATHS"))
                catalog_follow(v, agent_get_parameter("VOLUME_PEER_PATHS"));
        store_print_use(v);
        volume_print_fact("mountable", "1");
        health_check_host(v);
        if (has_store)
                store_grow(v);
}

/* haven-core runs one such action at a time, so a process that has the lock was abandoned. It might have hours of
 * work left, and is therefore killed. The lock lasts until this process exits. */
static void take_lock(const struct volume *v, const char *name)
{
        const struct flock lock = {.l_type = F_WRLCK};
        struct flock holder = lock;
        int fd = open(PATH_FORMAT("%s/%s.lock", v->run_dir, name), O_RDWR | O_CREAT | O_CLOEXEC, 0600);

        volume_require(fd != -1 && fcntl(fd, F_GETLK, &holder) == 0, "lock %s", v->run_dir);
        if (holder.l_type != F_UNLCK && holder.l_pid > 0)
                (void)kill(holder.l_pid, SIGKILL);
        volume_require(fcntl(fd, F_SETLKW, &lock) == 0, "lock %s", v->run_dir);
}

/* Waits until no action uses the file system. A killed one does so until its writes are complete. */
static void quiesce(const struct volume *v)
{
        take_lock(v, "check");
        take_lock(v, "flush");
}

/* A copy keeps descriptors open for each level of a directory tree. */
static void raise_descriptor_limit(void)
{
        struct rlimit files;

        if (getrlimit(RLIMIT_NOFILE, &files) != 0)
                return;
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
}

static const struct {
        const char *name, *lock;
        void (*run)(const struct volume *v);
} actions[] = {
        {"attach", "store", store_attach},
        {"detach", "store", store_detach},
        {"discard", "store", store_discard},
        {"create", "store", store_create},
        {"measure", "store", health_measure_paths},
        {"format", "paths", store_format},
        {"mount", "paths", catalog_mount},
        {"copy", "paths", catalog_copy},
        {"switch", "paths", catalog_switch},
        {"check-primary", "check", check_as_primary},
        {"check-standby", "paths", check_as_standby},
        {"flush", "flush", health_flush_continuously},
        {"quiesce", "paths", quiesce},
};

int main(int argc, char **argv)
{
        struct volume v = {.name = agent_get_parameter("VOLUME_NAME"),
                           .node = agent_get_parameter("VOLUME_NODE"),
                           .state_dir = agent_get_parameter("VOLUME_STATE_DIR"),
                           .run_dir = agent_get_parameter("VOLUME_RUN_DIR"),
                           .device = agent_get_parameter("VOLUME_DEVICE"),
                           .volume_group = agent_get_parameter("VOLUME_GROUP"),
                           .size = read_size_parameter("VOLUME_SIZE") / MIB * MIB,
                           .wanted_size = read_size_parameter("VOLUME_WANTED_SIZE"),
                           .needed_size = read_size_parameter("VOLUME_NEEDED_SIZE"),
                           .size_is_automatic = getenv("VOLUME_SIZE_IS_AUTOMATIC") != nullptr};
        bool is_complete = argc >= 2 && v.name[0] && v.node[0] && v.state_dir[0] && v.run_dir[0];

        v.root = PATH_FORMAT("%s/root", v.run_dir);
        for (size_t i = 0; is_complete && i < ARRAY_SIZE(actions); i++) {
                if (strcmp(argv[1], actions[i].name) != 0)
                        continue;
                v.paths = argv + 2;
                umask(022);
                raise_descriptor_limit();
                (void)agent_make_directories(v.run_dir);
                /* The paths must be reachable only through their own parent directories. */
                volume_require(chmod(v.run_dir, 0700) == 0, "protect %s", v.run_dir);
                take_lock(&v, actions[i].lock);
                if (getenv("VOLUME_KEEPS_PATHS") && TEXT_IS_ONE_OF(argv[1], "mount", "copy", "switch"))
                        v.paths = catalog_complete_paths(&v);
                actions[i].run(&v);
                return 0;
        }
        fprintf(stderr, "haven-volume is run by havend and cannot be used directly; see haven-volume(5)\n");
        return 2;
}
