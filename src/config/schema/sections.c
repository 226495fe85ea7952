/* The table of the sections that a configuration file can have, and of how they nest. The functions are
 * declared in schema.h. */
#include "config/schema/schema.h"

#include "base/text.h"
#include "config/resource_type.h"

#include <string.h>

static const struct {
        const char *section;
        const char *inside;
} section_nesting[] = {
        {"root", "cluster"},  {"root", "node"},        {"root", "arbiter"},
        {"root", "group"},    {"root", "alert"},       {"root", "watchdog"},
        {"root", "watch"},    {"watch", "service"},    {"watch service", "check"},
        {"root", "fence"},    {"group", "check"},      {"node", "check"},
        {"director", "pool"}, {"director", "virtual"}, {"pool", "real"},
        {"pool", "check"},    {"root", "web"},
};

size_t schema_list_subsections(const char *section, const char *found[static SECTION_SETTINGS_MAX])
{
        size_t count = 0;

        if (strcmp(section, "group") == 0)
                for (size_t k = 0; k < resource_type_count; k++)
                        found[count++] = resource_types[k]->name;
        for (size_t i = 0; i < ARRAY_SIZE(section_nesting); i++)
                if (strcmp(section_nesting[i].section, section) == 0)
                        found[count++] = section_nesting[i].inside;
        return count;
}

const char *schema_subsection_name(const char *parent, const char *word)
{
        return strcmp(parent, "watch") == 0 && strcmp(word, "service") == 0 ? "watch service" : word;
}

bool schema_section_has_title(const char *section)
{
        return strcmp(section, "watchdog") != 0 && strcmp(section, "web") != 0;
}
