/* The settings and the descriptor of the resource type `ocf`. See config/resource_type.h. */
#include "base/parse.h"
#include "base/text.h"
#include "config/output/print_internal.h"
#include "config/resource/ocf.h"
#include "config/resource_section.h"

#include <stdlib.h>
#include <string.h>

static const struct config_setting settings_table[] = {
        {"ocf", "agent", &value_type_ocf_agent, .required = true, .offset = RESOURCE_FIELD(ocf.agent),
         .max = 96, .help = "PROVIDER:TYPE, such as heartbeat:Filesystem"},
        {"ocf", "monitor-interval", &value_type_span, .offset = RESOURCE_FIELD(status_interval), .min = 0,
         .max = DAY, .default_value = "0s", .original_default = "",
         .help = "interval between monitor actions; 0s: as the agent recommends"},
        {"ocf", "monitor-timeout", &value_type_span, .offset = RESOURCE_FIELD(status_timeout), .min = 0,
         .max = HOUR, .default_value = "0s", .original_default = "",
         .help = "timeout for one monitor action; 0s: as the agent recommends"},
        {"ocf", "check-level", &value_type_int, .offset = RESOURCE_FIELD(ocf.check_level), .min = 0,
         .max = 100, .default_value = "0", .original_default = "",
         .help = "depth of the monitor action, usually 0, 10 or 20"},
        {"ocf", "runs-in", &value_type_text, .offset = RESOURCE_FIELD(ocf.runs_in), .max = 96,
         .default_value = "", .original_default = "",
         .help = "earlier resource of the group whose stop also ends this resource"},
        {"ocf", "promotable", &value_type_bool, .offset = RESOURCE_FIELD(ocf.promotable),
         .default_value = "no", .original_default = "",
         .help = "whether the resource runs on all nodes and is promoted on the active node"},
        {"ocf", "live-migration", &value_type_bool, .offset = RESOURCE_FIELD(ocf.live_migration),
         .default_value = "no", .original_default = "",
         .help = "whether a switchover migrates the running resource instead of restarting it"},
        {"ocf", "migration-timeout", &value_type_span, .offset = RESOURCE_FIELD(ocf.migration_timeout),
         .min = SECOND, .max = DAY, .default_value = "5m", .original_default = "",
         .help = "timeout for a live migration"},
        {"ocf", "warm", &value_type_bool, .offset = RESOURCE_FIELD(warm), .default_value = "no",
         .original_default = "",
         .help = "whether the resource may start before it has stopped on the old node"},
        {"ocf", "start-timeout", &value_type_span, .offset = RESOURCE_FIELD(start_timeout), .min = 0,
         .max = HOUR, .default_value = "0s", .original_default = "",
         .help = "timeout for starting; 0s: as the agent recommends"},
        {"ocf", "stop-timeout", &value_type_span, .offset = RESOURCE_FIELD(stop_timeout), .min = 0,
         .max = HOUR, .default_value = "0s", .original_default = "",
         .help = "timeout for stopping; 0s: as the agent recommends"},
        INDEPENDENCE_SETTINGS("ocf"),
};

static void free_settings(struct config_resource *r)
{
        free(r->ocf.parameter_place);
}

static const char *conflict(const struct config_resource *a, const struct config_resource *b, bool share_node)
{
        if (share_node && strcmp(a->name, b->name) == 0)
                return "OCF agents store their state under the resource name, so the name must be unique; "
                       "rename one of the two resources";
        return nullptr;
}

static void mount_point(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        static const char prefix[] = "directory=";

        if (strcmp(r->ocf.agent, "heartbeat:Filesystem") != 0)
                return;
        for (char *const *p = r->ocf.parameters; p && *p; p++)
                if (text_starts_with(*p, prefix))
                        text_copy(path, RESOURCE_PATH_SIZE, *p + strlen(prefix));
}

static void print(const struct config *c, const struct config_resource *r, FILE *to)
{
        config_print_settings("ocf", nullptr, r, c, "        ", to);
        config_ocf_print_parameters(r, "        ", to);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_ocf_resource *x = &a->ocf, *y = &b->ocf;

        return strcmp(x->agent, y->agent) == 0 && x->promotable == y->promotable &&
               resource_string_lists_equal(x->parameters, y->parameters);
}

static void update(struct config_resource *to, const struct config_resource *from)
{
        to->ocf.check_level = from->ocf.check_level;
        memcpy(to->ocf.runs_in, from->ocf.runs_in, sizeof(to->ocf.runs_in));
        to->ocf.migration_timeout = from->ocf.migration_timeout;
}

const struct resource_type resource_type_ocf = {
        .name = "ocf",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {RESOURCE_FIELD(ocf.parameters)},
        .add_parameter = config_ocf_add_parameter,
        .free_settings = free_settings,
        .conflict = conflict,
        .mount_point = mount_point,
        .print = print,
        .compare_extra = config_ocf_diff_parameters,
        .same_instance = same_instance,
        .update = update,
        .runs_user_program = true,
        .has_cgroup = true,
        .is_separable = true,
        .probed_on_standby = true,
};
