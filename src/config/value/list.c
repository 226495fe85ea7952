/* Helpers for the value types that store a list of strings. They are declared in schema/schema.h. */
#include "config/value/list.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int reject_duplicate(char *why, size_t size)
{
        snprintf(why, size, "is listed twice");
        return -EINVAL;
}

static int reject_too_many_values(size_t maximum, char *why, size_t size)
{
        snprintf(why, size, "does not fit in the list; the maximum number of values is %zu", maximum);
        return -EINVAL;
}

int config_list_add(char ***list, const char *text, size_t maximum, char *why, size_t size)
{
        size_t n = 0;

        while (*list && (*list)[n])
                n++;
        if (n >= maximum)
                return reject_too_many_values(maximum, why, size);
        *list = config_xreallocarray(*list, n + 2, sizeof(char *));
        (*list)[n] = config_xstrdup(text);
        (*list)[n + 1] = NULL;
        return 0;
}

int config_list_add_unique(char ***list, const char *text, size_t maximum, char *why, size_t size)
{
        for (char **other = *list; other && *other; other++)
                if (strcmp(*other, text) == 0)
                        return reject_duplicate(why, size);
        return config_list_add(list, text, maximum, why, size);
}

int config_array_add_unique(const struct config_setting *setting, const struct setting_target *to,
                            const void *item, size_t item_size, list_equal_fn *equal, char *why, size_t size)
{
        size_t *count = (size_t *)((char *)to->object + setting->count_offset);
        char *list = SETTING_FIELD(char, setting, to);

        for (size_t i = 0; i < *count; i++)
                if (equal(list + i * item_size, item))
                        return reject_duplicate(why, size);
        if (*count == (size_t)setting->max)
                return reject_too_many_values(*count, why, size);
        memcpy(list + (*count)++ * item_size, item, item_size);
        return 0;
}

void config_list_format(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        for (char **text = *SETTING_FIELD(char **, setting, from); text && *text; text++)
                value_strings_add(to, "%s", *text);
}
