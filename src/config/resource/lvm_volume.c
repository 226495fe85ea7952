/* Recognizes the device names of LVM volumes. This is a separate file so that haven-mount can link it without
 * the rest of src/config. */
#include "config/config.h"

#include <string.h>

size_t config_lvm_prefix_length(const char *device)
{
        static const char *const others[] = {"disk/", "block/", "drbd/", "md/"};
        const char *name = strncmp(device, "/dev/", 5) == 0 ? device + 5 : "";

        for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
                if (strncmp(name, others[i], strlen(others[i])) == 0)
                        return 0;
        if (strncmp(name, "mapper/", 7) != 0) {
                const char *slash = strchr(name, '/');
                return slash && slash[1] && !strchr(slash + 1, '/') ? (size_t)(slash + 1 - device) : 0;
        }
        /* A name in /dev/mapper is GROUP-VOLUME, where each '-' within either part is doubled. Find the
         * single '-'. */
        for (name += 7; *name; name++)
                if (name[0] == '-' && name[1] != '-')
                        return name[1] ? (size_t)(name + 1 - device) : 0;
                else if (name[0] == '-')
                        name++;
        return 0;
}
