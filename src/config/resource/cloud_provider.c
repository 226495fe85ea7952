/* The names of the providers of a virtual IP, and the value types of their settings. */
#include "config/resource/cloud_provider.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/parser/argv.h"
#include "config/schema/schema.h"

#include <stdlib.h>
#include <string.h>

const char *const provider_kind_names[] = {
        "none",      "hetzner-floating",   "hetzner-alias", "aws-private", "aws-elastic",
        "aws-route", "openstack-floating", "script",        nullptr};
static_assert(ARRAY_SIZE(provider_kind_names) == PROVIDER_TYPE_COUNT + 1, "every provider has a name");

static int parse_region(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        if (text_is_valid_name(text))
                return value_type_string.parse(setting, to, text, why, size);
        return value_reject(why, size,
                            "is not a valid region; write, for example, eu-central-1 or RegionOne");
}

const struct value_type type_provider_region = {"a region", parse_region, value_format_string};

static int parse_route_table(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        if (text_starts_with(text, "rtb-") && text_is_valid_name(text + 4) && strlen(text) < PROVIDER_ID_SIZE)
                return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, PROVIDER_TABLES_MAX,
                                              why, size);
        return value_reject(why, size,
                            "is not the ID of an AWS route table; write, for example, rtb-0123456789abcdef0");
}

const struct value_type type_provider_tables = {"route tables", parse_route_table, config_list_format};

const char *config_provider_type_name(enum provider_type kind)
{
        return provider_kind_names[kind];
}

bool config_provider_can_test_access(enum provider_type kind)
{
        return kind != PROVIDER_AWS_PRIVATE && kind != PROVIDER_OPENSTACK_FLOATING;
}

void config_provider_free(struct config_provider *p)
{
        free(p->credentials);
        free(p->url);
        free(p->metadata_url);
        free(p->region);
        free(p->ca);
        argv_free(p->route_tables);
        argv_free(p->command);
}
