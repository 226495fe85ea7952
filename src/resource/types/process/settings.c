/* The settings and the descriptor of the resource type `process`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource/replicas.h"
#include "config/resource_section.h"

#include <string.h>

static const struct word words[] = {
        {"process", "command", &type_command, .required = true, .offset = RESOURCE_FIELD(process.argv),
         .help = "the program and its arguments"},
        {"process", "user", &type_user, .offset = RESOURCE_FIELD(process.user), .most = 32, .fallback = "",
         .help = "user that runs the process; default: root"},
        {"process", "directory", &type_path, .offset = RESOURCE_FIELD(process.directory), .most = 256,
         .fallback = "/", .help = "working directory"},
        {"process", "environment", &type_environment, .list = true,
         .offset = RESOURCE_FIELD(process.environment), .help = "NAME=VALUE environment variables"},
        {"process", "stop-signal", &type_signal, .offset = RESOURCE_FIELD(process.stop_signal),
         .fallback = "TERM", .help = "signal that stops the process"},
        {"process", "ready-after", &type_span, .offset = RESOURCE_FIELD(process.ready_after), .least = 0,
         .most = HOUR, .fallback = "100ms", .help = "time the process must run before it counts as started"},
        {"process", "resumable", &type_later_bool, .offset = RESOURCE_FIELD(process.resumable),
         .fallback = "no", .at_first = "",
         .help = "whether a failback may resume the frozen process instead of restarting it"},
        PROGRAM_WORDS("process"),
};

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_process_resource *x = &a->process, *y = &b->process;

        return resource_lists_equal(x->argv, y->argv) && strcmp(x->user, y->user) == 0 &&
               strcmp(x->directory, y->directory) == 0 &&
               resource_lists_equal(x->environment, y->environment) &&
               strcmp(x->stop_signal, y->stop_signal) == 0 && x->resumable == y->resumable;
}

static void update(struct config_resource *to, const struct config_resource *from)
{
        to->process.ready_after = from->process.ready_after;
}

const struct resource_type resource_type_process = {
        .name = "process",
        .words = words,
        .word_count = COUNT(words),
        .list_offsets = {RESOURCE_FIELD(process.argv), RESOURCE_FIELD(process.environment)},
        .same_instance = same_instance,
        .update = update,
        .freeze = FREEZE_BY_CGROUP,
        .runs_user_program = true,
        .has_cgroup = true,
        .is_separable = true,
};
