/* Detects database directories by their layout, and disk images by QEMU's locks and by their signatures. */
#include "mirror/scan/detect.h"

#include "base/cleanup.h"
#include "base/path.h"
#include "base/text.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool has_entry(int fd, const char *dir, const char *name, mode_t type)
{
        struct stat st;

        return fstatat(fd, PATH_FORMAT("%s/%s", dir, name), &st, 0) == 0 && (st.st_mode & S_IFMT) == type;
}

/* A file such as PG_VERSION alone proves nothing, because a user might upload a file with that name. The
 * check therefore also requires the subdirectories that each database server creates first. */
bool detect_database_directory(int fd, const char *name)
{
        if (has_entry(fd, name, "PG_VERSION", S_IFREG) && has_entry(fd, name, "global", S_IFDIR) &&
            has_entry(fd, name, "base", S_IFDIR))
                return true;
        return has_entry(fd, name, "ibdata1", S_IFREG) && has_entry(fd, name, "mysql", S_IFDIR);
}

/* QEMU takes a shared lock on one byte for each permission that it holds on an image, starting at byte 100.
 * Byte 101 stands for writing. QEMU does this for all formats, and for as long as the virtual machine may
 * write, even while it is idle. */
#define QEMU_LOCK_FIRST_BYTE 100
#define QEMU_LOCK_WRITE_BYTE 101
/* maximum length of QEMU's lock; the kernel reports adjacent locked bytes as one lock */
#define QEMU_LOCK_LENGTH_MAX 8

bool detect_active_vm_image(int fd)
{
        struct flock l = {
                .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = QEMU_LOCK_WRITE_BYTE, .l_len = 1};

        return fcntl(fd, F_OFD_GETLK, &l) == 0 && l.l_type == F_RDLCK && l.l_start >= QEMU_LOCK_FIRST_BYTE &&
               l.l_len > 0 && l.l_len <= QEMU_LOCK_LENGTH_MAX;
}

/* The signatures are those of qcow2, QED, VMDK (sparse and ESX), VHDX and VirtualBox's VDI. A raw image has
 * no signature. */
bool detect_disk_image(int fd, const char *name)
{
        static const struct {
                size_t at, size;
                const char *sign;
        } known[] = {{0, 4, "QFI\xfb"}, {0, 4, "QED"},      {0, 4, "KDMV"},
                     {0, 4, "COWD"},    {0, 8, "vhdxfile"}, {64, 4, "\x7f\x10\xda\xbe"}};
        auto_close int file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        char head[128] = "";
        bool is = false;

        if (file != -1 && pread(file, head, sizeof(head), 0) == sizeof(head))
                for (size_t i = 0; i < ARRAY_SIZE(known); i++)
                        is |= memcmp(head + known[i].at, known[i].sign, known[i].size) == 0;
        return is;
}
