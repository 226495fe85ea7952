/* The settings and the descriptor of the resource type `script`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"

static const char *const schema_script_styles[] = {"lsb", "heartbeat", nullptr};

static const struct config_setting settings_table[] = {
        {"script", "command", &value_type_command, .required = true, .offset = RESOURCE_FIELD(script.argv),
         .help = "the script, with its leading arguments if style = heartbeat"},
        {"script", "style", &value_type_choice, .choices = schema_script_styles,
         .offset = RESOURCE_FIELD(script.style), .default_value = "lsb",
         .help = "calling convention of the script"},
        {"script", "status-interval", &value_type_span, .offset = RESOURCE_FIELD(status_interval), .min = 0,
         .max = DAY, .default_value = "10s", .help = "interval between status checks; 0s disables them"},
        {"script", "status-timeout", &value_type_span, .offset = RESOURCE_FIELD(status_timeout),
         .min = 10 * MS, .max = HOUR, .default_value = "20s", .help = "timeout for one status check"},
        PROGRAM_SETTINGS("script"),
        INDEPENDENCE_SETTINGS("script"),
};

static void validate(struct config_tree *t, const struct config *c, const struct config_resource *r)
{
        if (r->script.style == SCRIPT_LSB && r->script.argv && r->script.argv[0] && r->script.argv[1])
                config_error(t, r->place,
                             "script %s: an LSB script is called with the action as its only "
                             "argument; remove the arguments from 'command', or set style = "
                             "heartbeat if the script expects arguments before the action",
                             r->name);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_script_resource *x = &a->script, *y = &b->script;

        return resource_string_lists_equal(x->argv, y->argv) && x->style == y->style;
}

const struct resource_type resource_type_script = {
        .name = "script",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {RESOURCE_FIELD(script.argv)},
        .validate = validate,
        .same_instance = same_instance,
        .runs_user_program = true,
        .has_cgroup = true,
        .is_separable = true,
        .probed_on_standby = true,
};
