/* A minimal XML scanner that finds the actions in a fence agent's metadata. */
#include "quorum/fence/metadata.h"

#include "base/parse.h"
#include "base/text.h"

#include <ctype.h>
#include <string.h>

#define WHITESPACE " \t\r\n"

/* Copies the value of an attribute, or "" if there is none, and returns `value`. `at` points just past the
 * name of the element. */
static const char *get_attribute(const char *at, const char *name, char value[static 32])
{
        value[0] = '\0';
        for (;;) {
                at += strspn(at, WHITESPACE);
                size_t n = strcspn(at, "=>" WHITESPACE);
                const char *quote = at + n + strspn(at + n, "=" WHITESPACE);
                const char *end =
                        n > 0 && (*quote == '"' || *quote == '\'') ? strchr(quote + 1, *quote) : nullptr;
                if (!end)
                        return value;
                if (n == strlen(name) && strncmp(at, name, n) == 0) {
                        text_format(value, 32, "%.*s", (int)(end - quote - 1), quote + 1);
                        return value;
                }
                at = end + 1;
        }
}

static bool is_attribute_true(const char *at, const char *name)
{
        char value[32];

        get_attribute(at, name, value);
        return value[0] && strcmp(value, "0") != 0 && strcasecmp(value, "false") != 0;
}

/* Returns the next tag outside of comments and CDATA sections, or NULL. */
static const char *next_tag(const char *at)
{
        while (at && (at = strchr(at, '<'))) {
                if (text_starts_with(at, "<!--"))
                        at = strstr(at, "-->");
                else if (text_starts_with(at, "<![CDATA["))
                        at = strstr(at, "]]>");
                else
                        return at;
        }
        return nullptr;
}

enum fence_type fence_type_from_metadata(const char *xml)
{
        bool reboot = false, on = false, unfences = false;
        char name[32];

        for (const char *at = next_tag(xml); at; at = next_tag(at + 1)) {
                if (text_starts_with(at, "</resource-agent"))
                        return reboot && on && !unfences ? FENCE_TYPE_POWER : FENCE_TYPE_OTHER;
                if (!text_starts_with(at, "<action") || !isspace((unsigned char)at[7]))
                        continue;
                get_attribute(at + 7, "name", name);
                reboot = reboot || strcmp(name, "reboot") == 0;
                if (strcmp(name, "on") != 0)
                        continue;
                on = true;
                unfences = unfences || is_attribute_true(at + 7, "automatic") ||
                           is_attribute_true(at + 7, "on_target");
        }
        /* The closing tag is missing, so the output was truncated or is not metadata. */
        return FENCE_TYPE_UNKNOWN;
}
