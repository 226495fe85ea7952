/* Functions that the descriptors of several resource types share. See resource_section.h. */
#include "config/resource_section.h"

#include "base/text.h"

#include <string.h>

bool resource_parse_ip_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r,
                             struct ip *ret_ip)
{
        char text[IP_TEXT_SIZE];

        if (!e->title || ip_parse(e->title, ret_ip) < 0) {
                config_error(t, e->place,
                             "%s '%s' is not a valid IP address; write it without a prefix length, "
                             "for example 10.0.0.111 or 2001:db8::111",
                             e->keyword, e->title ? e->title : "");
                return false;
        }
        text_copy(r->name, sizeof(r->name), ip_format(ret_ip, text));
        return true;
}

void resource_parse_directory_title(struct config_tree *t, const struct config_entry *e,
                                    struct config_resource *r, const char *example)
{
        const char *title = e->title ? e->title : "";
        size_t n = 0;

        if (title[0] != '/' || strstr(title, "/../") || strstr(title, "/./") ||
            strlen(title) >= sizeof(r->name)) {
                config_error(t, e->place,
                             "%s '%s' is not a valid directory; use an absolute path of at most %zu "
                             "characters, without '.' or '..', as in %s",
                             e->keyword, title, sizeof(r->name) - 1, example);
                return;
        }
        for (const char *c = title; *c; c++)
                if (c[0] != '/' || (c[1] != '/' && c[1] != '\0'))
                        r->name[n++] = *c;
        r->name[n] = '\0';
        if (n == 0)
                text_copy(r->name, sizeof(r->name), "/");
}

bool resource_string_lists_equal(char *const *a, char *const *b)
{
        size_t i = 0;

        for (; a && b && a[i] && b[i]; i++)
                if (strcmp(a[i], b[i]) != 0)
                        return false;
        return !(a && a[i]) && !(b && b[i]);
}

bool resource_always_same_instance(const struct config_resource *a, const struct config_resource *b)
{
        return true;
}
