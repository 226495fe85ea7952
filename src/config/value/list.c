/* Helpers for the value types that store a list of strings. They are declared in schema/schema.h. */
#include "config/value/list.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int refuse_duplicate(char *why, size_t size)
{
        snprintf(why, size, "is listed twice");
        return -EINVAL;
}

static int refuse_excess(size_t most, char *why, size_t size)
{
        snprintf(why, size, "does not fit in the list; the maximum number of values is %zu", most);
        return -EINVAL;
}

int list_add(char ***list, const char *text, size_t most, char *why, size_t size)
{
        size_t n = 0;

        while (*list && (*list)[n])
                n++;
        if (n >= most)
                return refuse_excess(most, why, size);
        *list = memory_grow(*list, n + 2, sizeof(char *));
        (*list)[n] = memory_text(text);
        (*list)[n + 1] = NULL;
        return 0;
}

int list_add_once(char ***list, const char *text, size_t most, char *why, size_t size)
{
        for (char **other = *list; other && *other; other++)
                if (strcmp(*other, text) == 0)
                        return refuse_duplicate(why, size);
        return list_add(list, text, most, why, size);
}

int list_append_unique(const struct word *w, const struct target *to, const void *item, size_t item_size,
                       list_equal_fn *equal, char *why, size_t size)
{
        size_t *count = (size_t *)((char *)to->object + w->count_offset);
        char *list = FIELD(char, w, to);

        for (size_t i = 0; i < *count; i++)
                if (equal(list + i * item_size, item))
                        return refuse_duplicate(why, size);
        if (*count == (size_t)w->most)
                return refuse_excess(*count, why, size);
        memcpy(list + (*count)++ * item_size, item, item_size);
        return 0;
}

void list_put(const struct word *w, const struct target *from, struct texts *to)
{
        for (char **text = *FIELD(char **, w, from); text && *text; text++)
                texts_add(to, "%s", *text);
}
