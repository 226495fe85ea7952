#include "mirror/foreign.h"

#include "base/text.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool has_entry(int fd, const char *dir, const char *name, mode_t type)
{
        char path[PATH_MAX];
        struct stat st;

        text_format(path, sizeof(path), "%s/%s", dir, name);
        return fstatat(fd, path, &st, 0) == 0 && (st.st_mode & S_IFMT) == type;
}

/* A file name alone proves nothing, because anybody might upload such a file. Both servers create these directories first. */
bool foreign_is_database(int fd, const char *name)
{
        if (has_entry(fd, name, "PG_VERSION", S_IFREG) && has_entry(fd, name, "global", S_IFDIR) &&
            has_entry(fd, name, "base", S_IFDIR))
                return true;
        return has_entry(fd, name, "ibdata1", S_IFREG) && has_entry(fd, name, "mysql", S_IFDIR);
}

/* QEMU shares a lock on one byte for each thing that it may do to an image, 100 and those after it; this one is for writing. It
 * does so for all formats, and for as long as a machine may write, also while that rests. */
#define QEMU_FIRST  100
#define QEMU_WRITES 101
#define QEMU_MOST   8 /* bytes side by side that are shown as one lock */

bool foreign_is_run(int fd)
{
        struct flock l = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = QEMU_WRITES, .l_len = 1};

        return fcntl(fd, F_OFD_GETLK, &l) == 0 && l.l_type == F_RDLCK && l.l_start >= QEMU_FIRST &&
               l.l_len > 0 && l.l_len <= QEMU_MOST;
}

/* qcow2 and qed, VMDK (sparse, and ESX's), VHDX, VirtualBox's. A raw one looks like nothing. */
bool foreign_is_image(int fd, const char *name)
{
        static const struct {
                size_t at, size;
                const char *sign;
        } known[] = {{0, 4, "QFI\xfb"}, {0, 4, "QED"},      {0, 4, "KDMV"},
                     {0, 4, "COWD"},    {0, 8, "vhdxfile"}, {64, 4, "\x7f\x10\xda\xbe"}};
        int file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        char head[128] = "";
        bool is = false;

        if (file != -1 && pread(file, head, sizeof(head), 0) == sizeof(head))
                for (size_t i = 0; i < COUNT(known); i++)
                        is |= memcmp(head + known[i].at, known[i].sign, known[i].size) == 0;
        if (file != -1)
                close(file);
        return is;
}
