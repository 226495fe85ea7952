/* The names of the providers of a virtual IP, and the value types of their settings. */
#include "config/resource/cloud_provider.h"

#include "base/text.h"
#include "config/parser/argv.h"
#include "config/schema/schema.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

const char *const provider_kind_names[] = {
        "none",      "hetzner-floating",   "hetzner-alias", "aws-private", "aws-elastic",
        "aws-route", "openstack-floating", "script",        NULL};
_Static_assert(COUNT(provider_kind_names) == PROVIDER_KINDS + 1, "every provider has a name");

static int file_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (text[0] == '/')
                return type_string.set(w, to, text, why, size);
        text_copy(why, size, "is not an absolute path; start it with '/'");
        return -EINVAL;
}

static void string_put(const struct word *w, const struct target *from, struct texts *to)
{
        type_string.put(w, from, to);
}

const struct value_type type_provider_file = {"a path", file_set, string_put};

static int region_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (text_is_name(text))
                return type_string.set(w, to, text, why, size);
        text_copy(why, size, "is not a valid region; write, for example, eu-central-1 or RegionOne");
        return -EINVAL;
}

const struct value_type type_provider_region = {"a region", region_set, string_put};

static int tables_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (strncmp(text, "rtb-", 4) == 0 && text_is_name(text + 4) && strlen(text) < PROVIDER_ID_SIZE)
                return list_add_once(FIELD(char **, w, to), text, PROVIDER_TABLES_MAX, why, size);
        text_copy(why, size,
                  "is not the ID of an AWS route table; write, for example, rtb-0123456789abcdef0");
        return -EINVAL;
}

const struct value_type type_provider_tables = {"route tables", tables_set, list_put};

const char *provider_kind_name(enum provider_kind kind)
{
        return provider_kind_names[kind];
}

bool provider_tests_permission(enum provider_kind kind)
{
        return kind != PROVIDER_AWS_PRIVATE && kind != PROVIDER_OPENSTACK_FLOATING;
}

void provider_free(struct config_provider *p)
{
        free(p->credentials);
        free(p->url);
        free(p->metadata_url);
        free(p->region);
        free(p->ca);
        command_free(p->route_tables);
        command_free(p->command);
}
