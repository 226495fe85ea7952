/* The settings and the descriptor of the resource type `mirror`. See config/resource_type.h. */
#include "base/text.h"
#include "config/parser/argv.h"
#include "config/validate/resource/mirror.h"
#include "config/resource_section.h"

static const char *const mirror_owners[] = {"number", "name", NULL};
static const char *const mirror_security[] = {"report", "replicate", NULL};

static const struct word words[] = {
        {"mirror", "loss", &type_span, .offset = RESOURCE_FIELD(mirror.loss), .most = 30 * DAY,
         .fallback = "5s", .at_first = "", .help = "maximum replication lag of a node that may take over"},
        {"mirror", "port", &type_int, .offset = RESOURCE_FIELD(mirror.port), .least = 1, .most = 65535,
         .fallback = "6694", .at_first = "", .help = "TCP port for replication; mirrors can share it"},
        {"mirror", "rate", &type_bytes, .offset = RESOURCE_FIELD(mirror.rate), .fallback = "0",
         .at_first = "", .help = "limit in bytes per second to each server, such as 2M; 0 is unlimited"},
        {"mirror", "receivers", &type_names, .list = true, .offset = RESOURCE_FIELD(mirror.receivers),
         .most = 16, .fallback = "", .at_first = "",
         .help = "servers outside the cluster that also receive the files"},
        OPTIONAL_WORD("mirror", "exclude", type_excludes, mirror.options.exclude, "", .list = true,
                      .repeatable = true,
                      .help = "patterns of paths that are not replicated, as in a .gitignore file"),
        OPTIONAL_WORD("mirror", "scrub", type_later_interval, mirror.options.scrub, "7d", .least = SECOND,
                      .most = 365 * DAY,
                      .help = "interval between background checksum verifications, or off"),
        OPTIONAL_WORD("mirror", "scrub-rate", type_later_bytes, mirror.options.scrub_rate, "10M",
                      .help = "bytes per second that the background verification reads; 0 is unlimited"),
        OPTIONAL_WORD("mirror", "keep-deleted", type_later_interval, mirror.options.keep_deleted, "1d",
                      .least = SECOND, .most = 365 * DAY,
                      .help = "time for which replicas keep deleted files, or off"),
        OPTIONAL_WORD("mirror", "keep-deleted-size", type_later_bytes, mirror.options.keep_deleted_size, "1G",
                      .help = "space limit for the deleted files on each replica"),
        OPTIONAL_WORD("mirror", "on-change", type_mirror_command, mirror.options.on_change, "",
                      .help = "command that runs on a replica after it has received changes"),
        OPTIONAL_WORD("mirror", "on-change-delay", type_later_span, mirror.options.on_change_delay, "2s",
                      .most = HOUR, .help = "time without further changes before on-change runs"),
        OPTIONAL_WORD("mirror", "owners", type_later_choice, mirror.options.owners, "number",
                      .choices = mirror_owners,
                      .help = "whether the owner and group of a file are replicated by ID or by name"),
        OPTIONAL_WORD("mirror", "security-attributes", type_later_choice, mirror.options.security_attributes,
                      "report", .choices = mirror_security,
                      .help = "whether security.* attributes are only reported or also replicated"),
        DURATION_WORD("mirror", "start-timeout", start_timeout, HOUR, "30s", "timeout for becoming writable"),
        DURATION_WORD("mirror", "stop-timeout", stop_timeout, HOUR, "30s",
                      "timeout for the replicas to catch up"),
};

static void parse_title(struct tree *t, const struct entry *e, struct config_resource *r)
{
        resource_parse_directory_title(t, e, r, "mirror /srv/www { }");
}

static void free_settings(struct config_resource *r)
{
        command_free(r->mirror.options.exclude);
        command_free(r->mirror.options.on_change);
}

static void data_directory(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        text_copy(path, RESOURCE_PATH_SIZE, r->name);
}

const struct resource_type resource_type_mirror = {
        .name = "mirror",
        .words = words,
        .word_count = COUNT(words),
        .list_offsets = {RESOURCE_FIELD(mirror.receivers)},
        .parse_title = parse_title,
        .free_settings = free_settings,
        .validate_all = judge_mirrors,
        .data_directory = data_directory,
        .same_instance = resource_always_same,
        .freeze = FREEZE_NOT_NEEDED,
        .ignores_addresses = true,
        .notes_follow_name = true,
};
