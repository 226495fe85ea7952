/* Determines which program has written a file, after the file has been closed.
 *
 * A file of root does not show its writer. However, the kernel charges each cached page to the cgroup that has first
 * used it, and a file stays in the cache after it was written. That needs no watch, and costs the writers nothing. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/instant.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <sys/mman.h>
#include <unistd.h>

/* An older file might have left the cache, and have been read again by a program that has not written it. */
#define RECENT_TIME span_s(7200)
#define CLOCK_TICK  span_ms(10)        /* by which the time of a file can be early */
#define FRAME_MASK  ((1ULL << 55) - 1) /* See proc_pid_pagemap(5). */

/* A service can run the tools that write here, but the files belong to the machine. */
#define MACHINE_PATHS                                                                                        \
        "/@(boot|etc|var/mail|var/spool/@(anacron|exim*|mqueue*|postfix)|"                                   \
        "var/lib/@(apt|container[ds]|dnf|docker|dpkg|logrotate|rpm|sudo|systemd|ucf))?(/*)"

bool inventory_is_recent(int64_t time_us)
{
        return instant_wall_clock_us() - time_us < RECENT_TIME.us;
}

bool inventory_belongs_to_machine(const char *path)
{
        return fnmatch(MACHINE_PATHS, path, FNM_EXTMATCH) == 0;
}

static json_int_t get_inode(const char *path)
{
        struct stat st;

        return stat(path, &st) == 0 ? (json_int_t)st.st_ino : 0;
}

/* The cgroup is remembered, because a file that the program saves at its stop is found only afterward. */
static void remember_cgroup(const struct program *p)
{
        char path[sizeof(p->cgroup)];

        text_copy(path, sizeof(path), p->cgroup);
        while (strchr(path, '/') && access(PATH_FORMAT("%s/memory.current", path), F_OK) == -1)
                *strrchr(path, '/') = '\0';
        /* The programs that havend starts itself are charged to havend's unit. */
        bool is_shared = strcmp(path, p->cgroup) != 0;
        if (text_ends_with(path, ".service"))
                json_object_set_new(p->memory, "cgroup",
                                    json_pack("{s:I, s:I, s:b}", "own", get_inode(path), "parent",
                                              get_inode(PATH_FORMAT("%s/..", path)), "is_shared", is_shared));
}

bool inventory_can_find_writes(const struct program *p)
{
        if (!json_object_get(p->accounts, "root"))
                return false;
        if (p->started_us)
                remember_cgroup(p);
        return json_object_get(p->memory, "cgroup") &&
               (p->started_us ||
                inventory_is_recent(json_get_integer(json_object_get(p->settings, "stop"), "ended_us")));
}

static uint64_t read_table(const char *path, uint64_t index)
{
        uint64_t value;

        return file_read_at(path, &value, sizeof(value), (off_t)(index * sizeof(value))) == 0 ? value : 0;
}

/* Returns the inode number of the cgroup that is charged for a page of this process, or 0. */
static json_int_t find_cgroup_of_page(const void *address)
{
        uint64_t frame =
                read_table("/proc/self/pagemap", (uintptr_t)address / (size_t)getpagesize()) & FRAME_MASK;

        return frame ? (json_int_t)read_table("/proc/kpagecgroup", frame) : 0;
}

/* Does the same for the end of a file. Unlike an access, mlock() maps the page without the risk of SIGBUS. */
static json_int_t find_cgroup_of_file(const char *path, uint64_t size)
{
        auto_close int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
        off_t offset = (off_t)(size - 1) / getpagesize() * getpagesize();
        void *page = mmap(nullptr, 1, PROT_READ, MAP_SHARED, fd, offset);
        unsigned char is_cached = 0;
        json_int_t cgroup = 0;

        if (page == MAP_FAILED)
                return 0;
        if (madvise(page, 1, MADV_RANDOM) == 0 && mincore(page, 1, &is_cached) == 0 && mlock(page, 1) == 0)
                cgroup = find_cgroup_of_page(page);
        munmap(page, 1);
        /* mincore() also denies a page that was written in part. One that this process has read must not stay. */
        if (is_cached & 1 || cgroup != find_cgroup_of_page(&is_cached))
                return cgroup;
        (void)posix_fadvise(fd, offset, 0, POSIX_FADV_DONTNEED);
        return 0;
}

static int64_t to_us(struct statx_timestamp time)
{
        return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

/* The program might only have read a file that is older than itself, and that a deployment has then touched. */
static bool may_be_deployed(const struct program *p, const char *path, const struct statx *st)
{
        return (!(st->stx_mask & STATX_BTIME) || to_us(st->stx_btime) < p->started_us) &&
               (inventory_is_script_name(path) ||
                (inspect_is_installed(path) && json_object_size(p->accounts) > 1));
}

static bool is_writer(const struct program *p, const char *path, const struct statx *st, json_int_t charged)
{
        const json_t *cgroup = json_object_get(p->memory, "cgroup"),
                     *stop = json_object_get(p->settings, "stop");
        bool is_own = charged == json_get_integer(cgroup, "own");
        int64_t at = to_us(st->stx_mtime);

        /* The pages of a removed cgroup pass to its parent. */
        if (at >= json_get_integer(stop, "began_us") - CLOCK_TICK.us &&
            at <= json_get_integer(stop, "ended_us"))
                return is_own || charged == json_get_integer(cgroup, "parent");
        return is_own && p->started_us && at > p->started_us - CLOCK_TICK.us &&
               (p->has_written || !json_get_bool(cgroup, "is_shared")) && !may_be_deployed(p, path, st);
}

bool inventory_attribute_file(const struct program *programs, size_t count, int at, const char *path)
{
        struct statx st;

        if (statx(at, basename(path), AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME, &st) == -1 ||
            !S_ISREG(st.stx_mode) || st.stx_size == 0 || !inventory_is_recent(to_us(st.stx_mtime)) ||
            !text_is_sanitized(path) || inventory_is_transient(path))
                return false;
        json_int_t charged = find_cgroup_of_file(path, st.stx_size);
        for (const struct program *p = programs; charged && p < programs + count; p++)
                if (is_writer(p, path, &st, charged))
                        inventory_remember_write(p, path);
        return true;
}
