/* Converts a mirror's options from the configuration, and to and from the JSON that haven-mirror receives. */
#include "resource/mirror/options.h"

#include "base/json.h"
#include "base/text.h"

#include <jansson.h>

static void join_lines(char *const *list, char *to, size_t size)
{
        for (size_t n = 0; list && *list; list++)
                n += text_format(to + n, size - n, "%s\n", *list);
}

void mirror_options_from_config(const struct config_mirror *config, struct mirror_options *ret)
{
        *ret = (struct mirror_options){.scrub_ms = config->scrub.us / 1000,
                                       .scrub_rate = config->scrub_rate,
                                       .keep_deleted_ms = config->keep_deleted.us / 1000,
                                       .keep_deleted_size = config->keep_deleted_size,
                                       .on_change_delay_ms = config->on_change_delay.us / 1000,
                                       .owners = config->owners,
                                       .security_attributes = config->security_attributes};
        join_lines(config->exclude, ret->exclude, sizeof(ret->exclude));
        join_lines(config->on_change, ret->on_change, sizeof(ret->on_change));
}

json_t *mirror_options_to_json(const struct mirror_options *o)
{
        return json_pack("{s:s, s:I, s:I, s:I, s:I, s:s, s:I, s:b, s:b}", "exclude", o->exclude, "scrub_ms",
                         (json_int_t)o->scrub_ms, "scrub_rate", (json_int_t)o->scrub_rate, "keep_deleted_ms",
                         (json_int_t)o->keep_deleted_ms, "keep_deleted_size",
                         (json_int_t)o->keep_deleted_size, "on_change", o->on_change, "on_change_delay_ms",
                         (json_int_t)o->on_change_delay_ms, "owners_by_name", o->owners == MIRROR_OWNERS_NAME,
                         "replicate_security", o->security_attributes == MIRROR_SECURITY_REPLICATE);
}

bool mirror_options_from_json(const json_t *json, struct mirror_options *ret)
{
        ret->scrub_ms = json_get_integer(json, "scrub_ms");
        ret->scrub_rate = json_get_integer(json, "scrub_rate");
        ret->keep_deleted_ms = json_get_integer(json, "keep_deleted_ms");
        ret->keep_deleted_size = json_get_integer(json, "keep_deleted_size");
        ret->on_change_delay_ms = json_get_integer(json, "on_change_delay_ms");
        ret->owners = json_get_bool(json, "owners_by_name") ? MIRROR_OWNERS_NAME : MIRROR_OWNERS_NUMBER;
        ret->security_attributes = json_get_bool(json, "replicate_security") ? MIRROR_SECURITY_REPLICATE
                                                                             : MIRROR_SECURITY_REPORT;
        return json_copy_string(json, "exclude", ret->exclude, sizeof(ret->exclude)) &&
               json_copy_string(json, "on_change", ret->on_change, sizeof(ret->on_change));
}
