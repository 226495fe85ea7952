/* The table of the sections that a configuration file can have, and of how they nest. The functions are
 * declared in schema.h. */
#include "config/schema/schema.h"

#include "base/text.h"
#include "config/resource_type.h"

#include <string.h>

static const struct {
        const char *section;
        const char *inside;
} sections[] = {
        {"root", "cluster"},  {"root", "node"},        {"root", "arbiter"},
        {"root", "group"},    {"root", "alert"},       {"root", "watchdog"},
        {"root", "watch"},    {"watch", "service"},    {"watch service", "check"},
        {"root", "fence"},    {"group", "check"},      {"node", "check"},
        {"director", "pool"}, {"director", "virtual"}, {"pool", "real"},
        {"pool", "check"},    {"root", "web"},
};

size_t sections_of(const char *section, const char *found[static WORDS_MAX])
{
        size_t count = 0;

        if (strcmp(section, "group") == 0)
                for (size_t k = 0; k < resource_type_count; k++)
                        found[count++] = resource_types[k]->name;
        for (size_t i = 0; i < COUNT(sections); i++)
                if (strcmp(sections[i].section, section) == 0)
                        found[count++] = sections[i].inside;
        return count;
}

const char *section_inside(const char *parent, const char *word)
{
        return strcmp(parent, "watch") == 0 && strcmp(word, "service") == 0 ? "watch service" : word;
}

bool section_has_title(const char *section)
{
        return strcmp(section, "watchdog") != 0 && strcmp(section, "web") != 0;
}
