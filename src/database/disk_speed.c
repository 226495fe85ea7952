/* Measures the speed of the data's disk (disk_speed.h). */
#include "database/disk_speed.h"

#include "base/child/process.h"
#include "base/path.h"
#include "resource/types/volume/settings.h"

#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static constexpr uint64_t SAMPLE_INTERVAL_MS = 2000;
/* The result is the median of this many samples, so a single stall, however long, has no effect. */
static constexpr unsigned SAMPLE_COUNT = 7;
/* The process then ends, so that its file does not outlive a data directory that is replaced. */
static constexpr int SAMPLES_PER_PROCESS = 60;
static constexpr uint64_t RESTART_DELAY_MS = 5000;
static constexpr int IO_BLOCK_SIZE = 4096;

/* Shared with the child process. */
struct samples {
        _Atomic uint32_t count, ms[SAMPLE_COUNT];
};

static struct {
        struct samples *samples;
        pid_t parent, child;
        uint64_t next_start;
} meter;

static alignas(IO_BLOCK_SIZE) char block[IO_BLOCK_SIZE];

static bool write_block(int fd, off_t size)
{
        return pwrite(fd, block, sizeof(block), size - IO_BLOCK_SIZE) == sizeof(block);
}

/* A disk that the administrator has provided has no unused block. */
static bool read_and_flush(int fd, off_t size)
{
        off_t at = (off_t)(random() % MAX(size / IO_BLOCK_SIZE, 1)) * IO_BLOCK_SIZE;

        return pread(fd, block, sizeof(block), at) == sizeof(block) && fdatasync(fd) == 0;
}

/* The file has no name, so no backup sees it. Its block is allocated first, because that waits for the journal. */
static int open_scratch_file(const struct data_context *d)
{
        const char *log = d->engine->log_directory ? d->engine->log_directory : ".";
        int fd = open(PATH_FORMAT("%s/%s", d->settings.data, log), O_TMPFILE | O_WRONLY | O_DSYNC, 0600);

        return fd != -1 && write_block(fd, IO_BLOCK_SIZE) ? fd : -1;
}

/* DRBD does not use the last megabyte of a volume's metadata device. */
static int open_disk(const struct data_context *d, bool is_volume)
{
        return is_volume ? open(PATH_FORMAT("%s.meta", d->settings.disk), O_WRONLY | O_DIRECT | O_DSYNC)
                         : open(d->settings.disk, O_RDONLY | O_DIRECT);
}

static int take_samples(const void *user)
{
        const struct data_context *d = user;
        bool is_disk = d->settings.disk[0] != '\0';
        bool is_volume = is_disk && path_is_within(d->settings.disk, VOLUME_RUN_DIR);

        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != meter.parent)
                return EXIT_FAILURE;
        prctl(PR_SET_NAME, "haven-probe");
        close_range(3, ~0U, 0);
        srandom((unsigned)data_now_ms());
        int scratch = is_disk ? -1 : open_scratch_file(d);
        for (int i = 0; i < SAMPLES_PER_PROCESS; i++) {
                /* A device is open only briefly, so that an administrator can replace it. */
                int fd = is_disk ? open_disk(d, is_volume) : scratch;
                off_t size = lseek(fd, 0, SEEK_END);
                uint64_t began = data_now_ms();

                if (size < IO_BLOCK_SIZE ||
                    !(is_disk && !is_volume ? read_and_flush : write_block)(fd, size)) {
                        meter.samples->count = 0;
                        return EXIT_FAILURE;
                }
                uint64_t ms = data_now_ms() - began;
                if (is_disk)
                        close(fd);
                meter.samples->ms[meter.samples->count % SAMPLE_COUNT] = (uint32_t)MIN(ms + 1, UINT16_MAX);
                meter.samples->count++;
                usleep((useconds_t)(SAMPLE_INTERVAL_MS - MIN(ms, SAMPLE_INTERVAL_MS)) * 1000);
        }
        return EXIT_SUCCESS;
}

static int compare_samples(const void *a, const void *b)
{
        return (int)*(const uint32_t *)a - (int)*(const uint32_t *)b;
}

static uint32_t find_median(const struct samples *s)
{
        uint32_t ms[SAMPLE_COUNT], count = s->count;

        count = MIN(count, SAMPLE_COUNT);
        if (count <= SAMPLE_COUNT / 2)
                return 0;
        for (uint32_t i = 0; i < count; i++)
                ms[i] = s->ms[i];
        qsort(ms, count, sizeof(ms[0]), compare_samples);
        return ms[(count - 1) / 2];
}

void data_disk_speed_update(struct data_context *d)
{
        bool serves = d->observed.role == DATA_ROLE_PRIMARY || d->observed.role == DATA_ROLE_REPLICA;

        if (meter.samples == nullptr) {
                void *shared = mmap(nullptr, sizeof(struct samples), PROT_READ | PROT_WRITE,
                                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
                if (shared == MAP_FAILED)
                        return;
                meter.samples = shared;
                meter.parent = getpid();
        }
        if (meter.child > 0 && !serves)
                kill(meter.child, SIGKILL);
        if (meter.child > 0 && waitpid(meter.child, nullptr, WNOHANG) != 0)
                meter.child = 0;
        if (meter.child <= 0 && serves && data_now_ms() >= meter.next_start) {
                meter.next_start = data_now_ms() + RESTART_DELAY_MS;
                meter.child = child_fork(take_samples, d);
        }
        d->observed.write_ms = serves ? find_median(meter.samples) : 0;
}
