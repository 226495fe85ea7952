/* Helpers for the value types that store a list of strings. They are declared in schema/schema.h. */
#include "config/value/list.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/parser/argv.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int value_reject(char *why, size_t size, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(why, size, format, args);
        va_end(args);
        text_trim_partial_utf8(why);
        return -EINVAL;
}

int value_reject_excess(char *why, size_t size, size_t maximum)
{
        return value_reject(why, size, "does not fit in the list; the maximum number of values is %zu",
                            maximum);
}

int config_list_add(char ***list, const char *text, size_t maximum, char *why, size_t size)
{
        size_t n = 0;

        while (*list && (*list)[n])
                n++;
        if (n >= maximum)
                return value_reject_excess(why, size, maximum);
        *list = config_xreallocarray(*list, n + 2, sizeof(char *));
        (*list)[n] = config_xstrdup(text);
        (*list)[n + 1] = NULL;
        return 0;
}

int config_list_add_unique(char ***list, const char *text, size_t maximum, char *why, size_t size)
{
        if (text_is_listed(text, *list))
                return value_reject(why, size, "is listed twice");
        return config_list_add(list, text, maximum, why, size);
}

int config_array_add_unique(const struct config_setting *setting, const struct setting_target *to,
                            const void *item, size_t item_size, list_equal_fn *equal, char *why, size_t size)
{
        size_t *count = SETTING_COUNT(setting, to);
        char *list = SETTING_FIELD(char, setting, to);

        for (size_t i = 0; i < *count; i++)
                if (equal(list + i * item_size, item))
                        return value_reject(why, size, "is listed twice");
        if (*count == (size_t)setting->max)
                return value_reject_excess(why, size, *count);
        memcpy(list + (*count)++ * item_size, item, item_size);
        return 0;
}

void config_list_format(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        for (char **text = *SETTING_FIELD(char **, setting, from); text && *text; text++)
                value_strings_add(to, "%s", *text);
}

void config_list_free(const struct config_setting *setting, const struct setting_target *of)
{
        argv_free(*SETTING_FIELD(char **, setting, of));
        *SETTING_FIELD(char **, setting, of) = NULL;
}
