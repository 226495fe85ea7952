/* Reads the kernel's boot ID from /proc. libhaven has its own copy, because it does not link this library. */
#include "base/system/boot_id.h"

#include "base/file.h"

ssize_t boot_id_read(char id[static BOOT_ID_SIZE])
{
        return file_read_text("/proc/sys/kernel/random/boot_id", id, BOOT_ID_SIZE);
}
