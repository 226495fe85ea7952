/* The settings and the descriptor of the resource type `mirror`. See config/resource_type.h. */
#include "base/text.h"
#include "config/parser/argv.h"
#include "config/resource_section.h"
#include "config/validate/validate.h"

static const char *const mirror_owner_modes[] = {"number", "name", nullptr};
static const char *const mirror_security_modes[] = {"report", "replicate", nullptr};

static const struct config_setting settings_table[] = {
        {"mirror", "loss", &value_type_span, .offset = RESOURCE_FIELD(mirror.loss), .max = 30 * DAY,
         .default_value = "5s", .original_default = "",
         .help = "maximum replication lag of a node that may take over"},
        {"mirror", "port", &value_type_int, .offset = RESOURCE_FIELD(mirror.port), .min = 1, .max = 65535,
         .default_value = "6694", .original_default = "",
         .help = "TCP port for replication; mirrors can share it"},
        {"mirror", "rate", &value_type_bytes, .offset = RESOURCE_FIELD(mirror.rate), .default_value = "0",
         .original_default = "",
         .help = "limit in bytes per second to each server, such as 2M; 0 is unlimited"},
        {"mirror", "receivers", &value_type_names, .is_list = true,
         .offset = RESOURCE_FIELD(mirror.receivers), .max = 16, .default_value = "", .original_default = "",
         .help = "servers outside the cluster that also receive the files"},
        OPTIONAL_SETTING("mirror", "exclude", value_type_excludes, mirror.options.exclude, "",
                         .is_list = true, .repeatable = true,
                         .help = "patterns of paths that are not replicated, as in a .gitignore file"),
        OPTIONAL_SETTING("mirror", "scrub", value_type_optional_interval, mirror.options.scrub, "7d",
                         .min = SECOND, .max = 365 * DAY,
                         .help = "interval between background checksum verifications, or off"),
        OPTIONAL_SETTING("mirror", "scrub-rate", value_type_optional_bytes, mirror.options.scrub_rate, "10M",
                         .help = "bytes per second that the background verification reads; 0 is unlimited"),
        OPTIONAL_SETTING("mirror", "keep-deleted", value_type_optional_interval, mirror.options.keep_deleted,
                         "1d", .min = SECOND, .max = 365 * DAY,
                         .help = "time for which replicas keep deleted files, or off"),
        OPTIONAL_SETTING("mirror", "keep-deleted-size", value_type_optional_bytes,
                         mirror.options.keep_deleted_size, "1G",
                         .help = "space limit for the deleted files on each replica"),
        OPTIONAL_SETTING("mirror", "on-change", value_type_mirror_command, mirror.options.on_change, "",
                         .help = "command that runs on a replica after it has received changes"),
        OPTIONAL_SETTING("mirror", "on-change-delay", value_type_optional_span,
                         mirror.options.on_change_delay, "2s", .max = HOUR,
                         .help = "time without further changes before on-change runs"),
        OPTIONAL_SETTING("mirror", "owners", value_type_optional_choice, mirror.options.owners, "number",
                         .choices = mirror_owner_modes,
                         .help = "whether the owner and group of a file are replicated by ID or by name"),
        OPTIONAL_SETTING("mirror", "security-attributes", value_type_optional_choice,
                         mirror.options.security_attributes, "report", .choices = mirror_security_modes,
                         .help = "whether security.* attributes are only reported or also replicated"),
        OPTIONAL_SETTING("mirror", "check-from", value_type_check_from, mirror.options.check_from, "",
                         .is_list = true,
                         .help = "addresses and networks besides the nodes that may run 'check mirror'"),
        OPTIONAL_SETTING("mirror", "start-wait", value_type_optional_span, mirror.start_wait, "45s",
                         .max = HOUR,
                         .help = "how long a former primary that boots alone waits for the other nodes"),
        DURATION_SETTING("mirror", "start-timeout", start_timeout, HOUR, "30s",
                         "timeout for becoming writable"),
        DURATION_SETTING("mirror", "stop-timeout", stop_timeout, HOUR, "30s",
                         "timeout for the replicas to catch up"),
};

static void parse_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r)
{
        resource_parse_directory_title(t, e, r, "mirror /srv/www { }");
}

static void free_settings(struct config_resource *r)
{
        argv_free(r->mirror.options.exclude);
        argv_free(r->mirror.options.on_change);
        argv_free(r->mirror.options.check_from);
}

static void data_directory(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        text_copy(path, RESOURCE_PATH_SIZE, r->name);
}

const struct resource_type resource_type_mirror = {
        .name = "mirror",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {RESOURCE_FIELD(mirror.receivers)},
        .parse_title = parse_title,
        .free_settings = free_settings,
        .validate_all = config_validate_mirrors,
        .data_directory = data_directory,
        .same_instance = resource_always_same_instance,
        .freeze = FREEZE_NOT_NEEDED,
        .ignores_addresses = true,
};
