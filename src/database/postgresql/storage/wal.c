/* Reads PostgreSQL's WAL segment files and timeline history files. */
#include "database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEGMENT_NAME_LENGTH 24 /* 8 hexadecimal digits for the timeline and 16 for the segment number. */
#define PAGE_ADDRESS_OFFSET 8  /* Offset of a page's own WAL position in its header. */
#define PAGE_SIZE_OFFSET    36 /* Offset of the page size in the header of a segment's first page. */
#define PAGE_SIZE_MAX       65536

struct timeline_end {
        uint32_t timeline;
        uint64_t position;
};

/* Returns true if the page at `offset` holds WAL for `position`. An unused page of a recycled segment still
 * has an earlier position. */
static bool page_has_lsn(int fd, uint64_t offset, uint64_t position)
{
        uint64_t address;

        return pread(fd, &address, sizeof(address), (off_t)(offset + PAGE_ADDRESS_OFFSET)) ==
                       sizeof(address) &&
               address == position;
}

bool pg_wal_read_segment_info(const char *directory, const char *name, struct pg_wal_segment *ret_segment)
{
        unsigned int timeline, high, low;
        struct stat st;

        if (strlen(name) != SEGMENT_NAME_LENGTH || strspn(name, "0123456789ABCDEF") != SEGMENT_NAME_LENGTH ||
            sscanf(name, "%8X%8X%8X", &timeline, &high, &low) != 3)
                return false;
        auto_close int fd = open(PATH_FORMAT("%s/%s", directory, name), O_RDONLY | O_CLOEXEC);
        if (fd == -1)
                return false;
        uint64_t size = fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
        *ret_segment = (struct pg_wal_segment){
                .timeline = timeline, .start = ((uint64_t)high << 32) + low * size, .size = size};
        return size != 0 && page_has_lsn(fd, 0, ret_segment->start);
}

bool pg_wal_segment_is_complete(const char *directory, const char *name)
{
        struct pg_wal_segment segment;
        char next[SEGMENT_NAME_LENGTH + 1];

        if (!pg_wal_read_segment_info(directory, name, &segment))
                return false;
        uint64_t end = segment.start + segment.size;
        text_format(next, sizeof(next), "%08X%08X%08X", segment.timeline, (unsigned int)(end >> 32),
                    (unsigned int)((end & UINT32_MAX) / segment.size));
        return pg_wal_read_segment_info(directory, next, &segment);
}

static int copy_pages(int in, int out, const struct pg_wal_segment *segment, uint64_t from)
{
        static char page[PAGE_SIZE_MAX];
        uint32_t size = 0;

        if (pread(in, &size, sizeof(size), PAGE_SIZE_OFFSET) != sizeof(size) || size == 0 ||
            size > PAGE_SIZE_MAX)
                return -EBADMSG;
        for (uint64_t at = 0; at < segment->size; at += size) {
                /* Always copy the first page, because tools read the segment size from it. */
                if (at != 0 &&
                    (segment->start + at + size <= from || !page_has_lsn(in, at, segment->start + at)))
                        continue;
                errno = ENOSPC; /* The error to report for a short write. */
                if (pread(in, page, size, (off_t)at) != (ssize_t)size ||
                    pwrite(out, page, size, (off_t)at) != (ssize_t)size)
                        return -errno;
        }
        return ftruncate(out, (off_t)segment->size) == -1 || fsync(out) == -1 ? -errno : 0;
}

int pg_wal_copy_segment_tail(const char *source, const struct pg_wal_segment *segment, uint64_t from,
                             const char *target)
{
        auto_close int in = open(source, O_RDONLY | O_CLOEXEC);

        if (in == -1)
                return -errno;
        auto_close int out = open(target, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        return out == -1 ? -errno : copy_pages(in, out, segment, from);
}

/* Reads the next line of a history file: a timeline, the position at which it ended, and a reason. After the
 * last line, it returns the history's own timeline, which has not ended. */
static struct timeline_end parse_next_timeline_switch(const char **history, uint32_t own)
{
        unsigned int number, high, low;

        while (**history != '\0') {
                const char *line = *history + strspn(*history, " \t\n");

                *history = line + strcspn(line, "\n");
                if (sscanf(line, "%u %X/%X", &number, &high, &low) == 3)
                        return (struct timeline_end){number, (uint64_t)high << 32 | low};
        }
        return (struct timeline_end){own, UINT64_MAX};
}

uint64_t pg_history_find_divergence(const char *ours, uint32_t our_timeline, const char *theirs,
                                    uint32_t their_timeline)
{
        for (uint64_t common = 0;;) {
                struct timeline_end a = parse_next_timeline_switch(&ours, our_timeline),
                                    b = parse_next_timeline_switch(&theirs, their_timeline);

                if (a.timeline != b.timeline)
                        return common;
                common = a.position < b.position ? a.position : b.position;
                if (a.position != b.position || common == UINT64_MAX)
                        return common;
        }
}
