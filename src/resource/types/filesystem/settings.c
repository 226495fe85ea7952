/* The settings and the descriptor of the resource type `filesystem`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"

#include <string.h>

static const char *const schema_disk_guards[] = {"cluster", "reservation", "lease", nullptr};

static const struct config_setting settings_table[] = {
        {"filesystem", "device", &value_type_path, .required = true,
         .offset = RESOURCE_FIELD(filesystem.device), .max = 256,
         .help = "the shared disk, such as /dev/disk/by-id/..."},
        {"filesystem", "type", &value_type_text, .offset = RESOURCE_FIELD(filesystem.fstype), .max = 32,
         .default_value = "", .original_default = "",
         .help = "file system type, such as ext4 or xfs; default: detected"},
        {"filesystem", "options", &value_type_text, .offset = RESOURCE_FIELD(filesystem.mount_options),
         .max = 256, .default_value = "", .original_default = "",
         .help = "mount options, such as noatime,discard"},
        {"filesystem", "guard", &value_type_choice, .choices = schema_disk_guards,
         .offset = RESOURCE_FIELD(filesystem.guard), .default_value = "cluster", .original_default = "",
         .help = "mechanism that keeps a failed node from writing to the disk"},
        {"filesystem", "lease", &value_type_path, .offset = RESOURCE_FIELD(filesystem.lease), .max = 256,
         .default_value = "", .original_default = "",
         .help = "shared partition of at least 1 MiB for guard = lease"},
        {"filesystem", "key", &value_type_path, .offset = RESOURCE_FIELD(filesystem.key), .max = 256,
         .default_value = "", .original_default = "", .help = "key file of an encrypted disk"},
        {"filesystem", "key-command", &value_type_command, .offset = RESOURCE_FIELD(filesystem.key_command),
         .default_value = "", .original_default = "",
         .help = "command that prints the passphrase of an encrypted disk"},
        DURATION_SETTING("filesystem", "monitor-interval", status_interval, DAY, "10s",
                         "interval between health checks"),
        DURATION_SETTING("filesystem", "monitor-timeout", status_timeout, HOUR, "20s",
                         "timeout for one health check"),
        DURATION_SETTING("filesystem", "start-timeout", start_timeout, HOUR, "5m",
                         "timeout for mounting, excluding fsck"),
        DURATION_SETTING("filesystem", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for unmounting"),
};

static void parse_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r)
{
        resource_parse_directory_title(t, e, r, "filesystem /srv/data { device = ... }");
}

static void mount_point(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        text_copy(path, RESOURCE_PATH_SIZE, r->name);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_filesystem_resource *x = &a->filesystem, *y = &b->filesystem;

        /* The LUKS key settings are not compared, because they can change while the disk stays mounted. */
        return strcmp(x->device, y->device) == 0 && strcmp(x->fstype, y->fstype) == 0 &&
               strcmp(x->mount_options, y->mount_options) == 0 && x->guard == y->guard &&
               strcmp(x->lease, y->lease) == 0;
}

const struct resource_type resource_type_filesystem = {
        .name = "filesystem",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {RESOURCE_FIELD(filesystem.key_command)},
        .parse_title = parse_title,
        .mount_point = mount_point,
        .same_instance = same_instance,
        .has_cgroup = true,
        .is_separable = true,
        .probed_on_standby = true,
};
