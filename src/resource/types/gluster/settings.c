/* The settings and the descriptor of the resource type `gluster`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"
#include "config/validate/validate.h"

#include <string.h>

static const struct config_setting settings_table[] = {
        {"gluster", "mount", &value_type_path, .offset = RESOURCE_FIELD(gluster.mount_point), .max = 256,
         .default_value = "", .original_default = "", .help = "mount point on each node; default: /srv/NAME"},
        {"gluster", "brick", &value_type_path, .offset = RESOURCE_FIELD(gluster.brick), .max = 256,
         .default_value = "", .original_default = "",
         .help = "local directory for each node's replica; default: /var/lib/gluster/NAME"},
        {"gluster", "arbiter", &value_type_bool, .offset = RESOURCE_FIELD(gluster.names_only),
         .default_value = "no", .original_default = "",
         .help = "whether the third node stores only metadata"},
        OPTIONAL_SETTING("gluster", "options", value_type_text, gluster.mount_options, "", .max = 256,
                         .help = "additional mount options, such as acl"),
        DURATION_SETTING("gluster", "monitor-interval", status_interval, DAY, "30s",
                         "interval between health checks"),
        DURATION_SETTING("gluster", "monitor-timeout", status_timeout, HOUR, "2m",
                         "timeout for one health check"),
        DURATION_SETTING("gluster", "start-timeout", start_timeout, HOUR, "5m",
                         "timeout for becoming usable"),
        DURATION_SETTING("gluster", "stop-timeout", stop_timeout, HOUR, "1m",
                         "timeout for bringing the other replicas up to date and stopping"),
};

static void mount_point(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        if (r->gluster.mount_point[0])
                text_copy(path, RESOURCE_PATH_SIZE, r->gluster.mount_point);
        else
                text_format(path, RESOURCE_PATH_SIZE, "/srv/%s", r->name);
}

static void data_directory(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        if (r->gluster.brick[0])
                text_copy(path, RESOURCE_PATH_SIZE, r->gluster.brick);
        else
                text_format(path, RESOURCE_PATH_SIZE, "/var/lib/gluster/%s", r->name);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_gluster_resource *x = &a->gluster, *y = &b->gluster;

        return strcmp(x->mount_point, y->mount_point) == 0 && strcmp(x->brick, y->brick) == 0 &&
               strcmp(x->mount_options, y->mount_options) == 0;
}

const struct resource_type resource_type_gluster = {
        .name = "gluster",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .validate_all = config_validate_gluster,
        .mount_point = mount_point,
        .data_directory = data_directory,
        .same_instance = same_instance,
        .has_cgroup = true,
};
