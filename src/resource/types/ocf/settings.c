/* The settings and the descriptor of the resource type `ocf`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource/ocf.h"
#include "config/output/print_internal.h"
#include "config/resource_section.h"

#include <stdlib.h>
#include <string.h>

static const struct word words[] = {
        {"ocf", "agent", &type_ocf_agent, .required = true, .offset = RESOURCE_FIELD(ocf.agent), .most = 96,
         .help = "PROVIDER:TYPE, such as heartbeat:Filesystem"},
        {"ocf", "monitor-interval", &type_span, .offset = RESOURCE_FIELD(status_interval), .least = 0,
         .most = DAY, .fallback = "0s", .at_first = "",
         .help = "interval between monitor actions; 0s: as the agent recommends"},
        {"ocf", "monitor-timeout", &type_span, .offset = RESOURCE_FIELD(status_timeout), .least = 0,
         .most = HOUR, .fallback = "0s", .at_first = "",
         .help = "timeout for one monitor action; 0s: as the agent recommends"},
        {"ocf", "check-level", &type_int, .offset = RESOURCE_FIELD(ocf.check_level), .least = 0, .most = 100,
         .fallback = "0", .at_first = "", .help = "depth of the monitor action, usually 0, 10 or 20"},
        {"ocf", "runs-in", &type_text, .offset = RESOURCE_FIELD(ocf.runs_in), .most = 96, .fallback = "",
         .at_first = "", .help = "earlier resource of the group whose stop also ends this resource"},
        {"ocf", "promotable", &type_bool, .offset = RESOURCE_FIELD(ocf.promotable), .fallback = "no",
         .at_first = "", .help = "whether the resource runs on all nodes and is promoted on the active node"},
        {"ocf", "live-migration", &type_bool, .offset = RESOURCE_FIELD(ocf.live_migration), .fallback = "no",
         .at_first = "",
         .help = "whether a switchover migrates the running resource instead of restarting it"},
        {"ocf", "migration-timeout", &type_span, .offset = RESOURCE_FIELD(ocf.migration_timeout),
         .least = SECOND, .most = DAY, .fallback = "5m", .at_first = "",
         .help = "timeout for a live migration"},
        {"ocf", "warm", &type_bool, .offset = RESOURCE_FIELD(warm), .fallback = "no", .at_first = "",
         .help = "whether the resource may start before it has stopped on the old node"},
        {"ocf", "start-timeout", &type_span, .offset = RESOURCE_FIELD(start_timeout), .least = 0,
         .most = HOUR, .fallback = "0s", .at_first = "",
         .help = "timeout for starting; 0s: as the agent recommends"},
        {"ocf", "stop-timeout", &type_span, .offset = RESOURCE_FIELD(stop_timeout), .least = 0, .most = HOUR,
         .fallback = "0s", .at_first = "", .help = "timeout for stopping; 0s: as the agent recommends"},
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
        return NULL;
}

static void mount_point(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        static const char prefix[] = "directory=";

        if (strcmp(r->ocf.agent, "heartbeat:Filesystem") != 0)
                return;
        for (char *const *p = r->ocf.parameters; p && *p; p++)
                if (strncmp(*p, prefix, strlen(prefix)) == 0)
                        text_copy(path, RESOURCE_PATH_SIZE, *p + strlen(prefix));
}

static void print(const struct config *c, const struct config_resource *r, FILE *to)
{
        struct target from = {.object = (void *)r, .config = c};

        print_words("ocf", NULL, &from, "        ", to);
        parameters_print(r, "        ", to);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_ocf_resource *x = &a->ocf, *y = &b->ocf;

        return strcmp(x->agent, y->agent) == 0 && x->promotable == y->promotable &&
               resource_lists_equal(x->parameters, y->parameters);
}

static void update(struct config_resource *to, const struct config_resource *from)
{
        to->ocf.check_level = from->ocf.check_level;
        memcpy(to->ocf.runs_in, from->ocf.runs_in, sizeof(to->ocf.runs_in));
        to->ocf.migration_timeout = from->ocf.migration_timeout;
}

const struct resource_type resource_type_ocf = {
        .name = "ocf",
        .words = words,
        .word_count = COUNT(words),
        .list_offsets = {RESOURCE_FIELD(ocf.parameters)},
        .add_parameter = parameter_take,
        .free_settings = free_settings,
        .conflict = conflict,
        .mount_point = mount_point,
        .print = print,
        .compare_extra = parameters_compare,
        .same_instance = same_instance,
        .update = update,
        .runs_user_program = true,
        .has_cgroup = true,
        .is_separable = true,
        .probed_on_standby = true,
};
