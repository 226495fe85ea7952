/* The settings and the descriptor of the resource type `service`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"
#include "config/strict.h"

#include <string.h>

static const struct config_setting settings_table[] = {
        {"service", "resumable", &value_type_optional_bool, .offset = RESOURCE_FIELD(service.resumable),
         .default_value = "no", .original_default = "",
         .help = "whether a failback may resume the frozen unit instead of restarting it"},
        {"service", "test", &value_type_command, .offset = RESOURCE_FIELD(service.test), .default_value = "",
         .original_default = "", .help = "command that tests the configuration on a standby node"},
        PROGRAM_SETTINGS("service"),
        INDEPENDENCE_SETTINGS("service"),
};

static void parse_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r)
{
        static const char *const types[] = {".service", ".target", ".socket", ".mount", ".timer", ".path"};
        const char *title = e->title ? e->title : "";

        if (!title[0] || strpbrk(title, "/ \t") || strlen(title) > sizeof(r->service.unit) - 10) {
                config_error(t, e->place,
                             "'%s' is not a valid systemd unit name; write, for example, service nginx",
                             title);
                return;
        }
        if (config_is_strict() && (title[strlen(title) - 1] == '@' || strstr(title, "@.")))
                config_error(t, e->place,
                             "service %s is a systemd template, which cannot be started; specify an "
                             "instance, such as %.*s@main",
                             title, (int)strcspn(title, "@"), title);
        text_copy(r->service.unit, sizeof(r->service.unit), title);
        for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
                size_t n = strlen(title), m = strlen(types[i]);
                if (n > m && strcmp(title + n - m, types[i]) == 0)
                        return;
        }
        snprintf(r->service.unit, sizeof(r->service.unit), "%.118s.service", title);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        return strcmp(a->service.unit, b->service.unit) == 0;
}

static void update(struct config_resource *to, const struct config_resource *from)
{
        to->service.resumable = from->service.resumable;
}

static const char *conflict(const struct config_resource *a, const struct config_resource *b, bool share_node)
{
        if (share_node && same_instance(a, b))
                return "both resources would start and stop the same systemd unit; remove one of the two "
                       "definitions";
        return nullptr;
}

const struct resource_type resource_type_service = {
        .name = "service",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {RESOURCE_FIELD(service.test)},
        .parse_title = parse_title,
        .same_instance = same_instance,
        .update = update,
        .conflict = conflict,
        .freeze = FREEZE_BY_CGROUP,
        .runs_user_program = true,
        .is_separable = true,
        .probed_on_standby = true,
};
