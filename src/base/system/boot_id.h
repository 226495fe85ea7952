/* Reads the kernel's boot ID, a UUID that changes at every boot. Stored with other state, the ID shows
 * whether the machine has rebooted since the state was written. */
#pragma once

#include <sys/types.h>

#define BOOT_ID_LENGTH 36 /* Characters in the UUID, without the newline. */
#define BOOT_ID_SIZE   40

/* Stores the boot ID in `id` as a string, including the kernel's trailing newline. The newline must stay,
 * because the ID is stored in that form in haven-mirror's manifest and in haven-web's session file. Returns
 * the length of the string, or a negative errno, in which case `id` is empty. Does not wait for a disk. */
[[nodiscard]] ssize_t boot_id_read(char id[static BOOT_ID_SIZE]);
