/* Recognizes the device names of LVM volumes. This is a separate file so that haven-mount can link it without
 * the rest of src/config. */
#include "config/config.h"

#include "base/parse.h"
#include "base/text.h"

#include <string.h>

size_t config_lvm_prefix_length(const char *device)
{
        static const char *const others[] = {"disk/", "block/", "drbd/", "md/"};
        const char *name = text_starts_with(device, "/dev/") ? device + 5 : "";

        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
                if (text_starts_with(name, others[i]))
                        return 0;
        if (!text_starts_with(name, "mapper/")) {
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
