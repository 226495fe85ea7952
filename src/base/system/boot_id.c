/* Reads the kernel's boot ID from /proc. libhaven has its own copy, because it does not link this library. */
#include "base/system/boot_id.h"

#include "base/file.h"

ssize_t boot_id_read(char id[static BOOT_ID_SIZE])
{
        ssize_t n = file_read("/proc/sys/kernel/random/boot_id", id, BOOT_ID_SIZE - 1);

        id[n > 0 ? n : 0] = '\0';
        return n;
}
