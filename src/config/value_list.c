#include "config/words.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int list_add(char ***list, const char *text, size_t most, char *why, size_t size)
{
        size_t n = 0;

        while (*list && (*list)[n])
                n++;
        if (n >= most) {
                snprintf(why, size, "does not fit in the list; the maximum number of values is %zu", most);
                return -EINVAL;
        }
        *list = memory_grow(*list, n + 2, sizeof(char *));
        (*list)[n] = memory_text(text);
        (*list)[n + 1] = NULL;
        return 0;
}

int list_add_once(char ***list, const char *text, size_t most, char *why, size_t size)
{
        for (char **other = *list; other && *other; other++)
                if (strcmp(*other, text) == 0) {
                        snprintf(why, size, "is listed twice");
                        return -EINVAL;
                }
        return list_add(list, text, most, why, size);
}

void list_put(const struct word *w, const struct target *from, struct texts *to)
{
        for (char **text = *FIELD(char **, w, from); text && *text; text++)
                texts_add(to, "%s", *text);
}
