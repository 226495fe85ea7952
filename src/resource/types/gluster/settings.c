/* The settings and the descriptor of the resource type `gluster`. See config/resource_type.h. */
#include "base/text.h"
#include "config/validate/resource/gluster.h"
#include "config/resource_section.h"

#include <string.h>

static const struct word words[] = {
        {"gluster", "mount", &type_path, .offset = RESOURCE_FIELD(gluster.mount_point), .most = 256,
         .fallback = "", .at_first = "", .help = "mount point on each node; default: /srv/NAME"},
        {"gluster", "brick", &type_path, .offset = RESOURCE_FIELD(gluster.brick), .most = 256, .fallback = "",
         .at_first = "", .help = "local directory for each node's replica; default: /var/lib/gluster/NAME"},
        {"gluster", "arbiter", &type_bool, .offset = RESOURCE_FIELD(gluster.names_only), .fallback = "no",
         .at_first = "", .help = "whether the third node stores only metadata"},
        OPTIONAL_WORD("gluster", "options", type_text, gluster.mount_options, "", .most = 256,
                      .help = "additional mount options, such as acl"),
        DURATION_WORD("gluster", "monitor-interval", status_interval, DAY, "30s",
                      "interval between health checks"),
        DURATION_WORD("gluster", "monitor-timeout", status_timeout, HOUR, "2m",
                      "timeout for one health check"),
        DURATION_WORD("gluster", "start-timeout", start_timeout, HOUR, "5m", "timeout for becoming usable"),
        DURATION_WORD("gluster", "stop-timeout", stop_timeout, HOUR, "1m",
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
        .words = words,
        .word_count = COUNT(words),
        .validate_all = judge_gluster,
        .mount_point = mount_point,
        .data_directory = data_directory,
        .same_instance = same_instance,
        .has_cgroup = true,
};
