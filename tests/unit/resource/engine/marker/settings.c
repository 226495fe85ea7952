/* The settings table and the descriptor of the test-only resource type `marker`. */
#include "settings.h"

#include "base/text.h"
#include "config/resource_section.h"

#include <string.h>

#define MARKER(member) RESOURCE_PRIVATE_FIELD(struct marker_settings, member)

static const struct config_setting settings_table[] = {
        {"marker", "path", &value_type_path, .required = true, .offset = MARKER(path), .max = 256,
         .help = "the file to create"},
        {"marker", "lines", &value_type_string_list, .is_list = true, .offset = MARKER(lines), .max = 64,
         .help = "contents of the file"},
        DURATION_SETTING("marker", "start-timeout", start_timeout, HOUR, "1m", "timeout for starting"),
        DURATION_SETTING("marker", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping"),
};

static void validate(struct config_tree *t, const struct config *c, const struct config_resource *r)
{
        if (strncmp(marker_settings(r)->path, "/proc/", strlen("/proc/")) == 0)
                config_error(t, r->place, "marker %s: cannot create a file in /proc", r->name);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct marker_settings *x = marker_settings(a), *y = marker_settings(b);

        return strcmp(x->path, y->path) == 0 && resource_string_lists_equal(x->lines, y->lines);
}

const struct resource_type resource_type_marker = {
        .name = "marker",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {MARKER(lines)},
        .validate = validate,
        .same_instance = same_instance,
        .is_separable = true,
};
