/* The rows of the settings table for a virtual IP's provider, and their value types. */
#include "config/provider.h"

#include "base/text.h"
#include "config/command.h"
#include "config/words.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SECOND 1000000LL
#define HOUR   (3600 * SECOND)

#define PROVIDER(field) offsetof(struct config_resource, provider.field)

static const char *const kinds[] = {"none",        "hetzner-floating", "hetzner-alias",      "aws-private",
                                    "aws-elastic", "aws-route",        "openstack-floating", "script",
                                    NULL};
_Static_assert(COUNT(kinds) == PROVIDER_KINDS + 1, "every provider has a name");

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

static const struct value_type type_provider_file = {"a path", file_set, string_put};

static int region_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (text_is_name(text))
                return type_string.set(w, to, text, why, size);
        text_copy(why, size, "is not a valid region; write, for example, eu-central-1 or RegionOne");
        return -EINVAL;
}

static const struct value_type type_region = {"a region", region_set, string_put};

static int tables_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (strncmp(text, "rtb-", 4) == 0 && text_is_name(text + 4) && strlen(text) < PROVIDER_ID_SIZE)
                return list_add_once(FIELD(char **, w, to), text, PROVIDER_TABLES_MAX, why, size);
        text_copy(why, size,
                  "is not the ID of an AWS route table; write, for example, rtb-0123456789abcdef0");
        return -EINVAL;
}

static const struct value_type type_route_tables = {"route tables", tables_set, list_put};

const struct word provider_words[] = {
        {"address", "provider", &type_later_choice, .choices = kinds, .offset = PROVIDER(kind),
         .fallback = "", .at_first = "", .help = "cloud API that moves the address; default: none"},
        {"address", "provider-credentials", &type_provider_file, .offset = PROVIDER(credentials),
         .most = PROVIDER_TEXT_SIZE, .fallback = "", .at_first = "",
         .help = "file with the credentials for the provider's API"},
        {"address", "provider-url", &type_own_url, .offset = PROVIDER(url), .most = PROVIDER_TEXT_SIZE,
         .fallback = "", .at_first = "", .help = "URL of the provider's API"},
        {"address", "provider-metadata-url", &type_own_url, .offset = PROVIDER(metadata_url),
         .most = PROVIDER_TEXT_SIZE, .fallback = "", .at_first = "",
         .help = "URL of the provider's metadata service"},
        {"address", "provider-region", &type_region, .offset = PROVIDER(region), .most = PROVIDER_ID_SIZE,
         .fallback = "", .at_first = "", .help = "region of the nodes"},
        {"address", "provider-ca", &type_provider_file, .offset = PROVIDER(ca), .most = PROVIDER_TEXT_SIZE,
         .fallback = "", .at_first = "", .help = "CA file for verifying the provider's API"},
        {"address", "provider-route-tables", &type_route_tables, .list = true,
         .offset = PROVIDER(route_tables), .fallback = "", .at_first = "",
         .help = "AWS route tables that have a route for the address"},
        {"address", "provider-command", &type_command, .offset = PROVIDER(command), .fallback = "",
         .at_first = "", .help = "program that moves the address if provider = script"},
        {"address", "provider-interval", &type_later_span, .offset = PROVIDER(interval), .least = SECOND,
         .most = HOUR, .fallback = "15s", .at_first = "",
         .help = "interval at which the active node verifies the assignment"},
        {"address", "provider-timeout", &type_later_span, .offset = PROVIDER(timeout), .least = 5 * SECOND,
         .most = HOUR, .fallback = "2m", .at_first = "",
         .help = "time that an assignment may take before other nodes are preferred"},
};

const size_t provider_words_count = COUNT(provider_words);

const char *provider_kind_name(enum provider_kind kind)
{
        return kinds[kind];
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
