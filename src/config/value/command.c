/* The value types for running a program: commands, lists of NAME=VALUE pairs, and signals. */
#include "base/text.h"
#include "config/parser/argv.h"
#include "config/schema/schema.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int parse_command(const struct config_setting *setting, const struct setting_target *to,
                         const char *text, char *why, size_t size)
{
        char **argv = argv_split(text, why, size);

        if (!argv)
                return -EINVAL;
        *SETTING_FIELD(char **, setting, to) = argv;
        return 0;
}

static void format_command(const struct config_setting *setting, const struct setting_target *from,
                           struct value_strings *to)
{
        char **argv = *SETTING_FIELD(char **, setting, from);
        char *text = argv ? argv_join(argv) : NULL;

        if (!text)
                return;
        value_strings_add(to, "%s", text);
        free(text);
}

static void free_command(const struct config_setting *setting, const struct setting_target *of)
{
        char ***argv = SETTING_FIELD(char **, setting, of);

        argv_free(*argv);
        *argv = NULL;
}

const struct value_type value_type_command = {"a command", parse_command, format_command, free_command};

#define ENVIRONMENT_ENTRIES_MAX 1024

static int parse_environment(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        char ***list = SETTING_FIELD(char **, setting, to);
        size_t name = strcspn(text, "=");
        size_t n = 0;

        /* The name in a 'plug' entry is that of a node, which may begin with a digit. */
        if (text[name] != '=' || name == 0 ||
            (isdigit((unsigned char)text[0]) && strcmp(setting->name, "plug") != 0)) {
                snprintf(why, size, "is not in the form NAME=VALUE");
                return -EINVAL;
        }
        for (; *list && (*list)[n]; n++) {
                if (strncmp((*list)[n], text, name + 1) == 0) {
                        snprintf(why, size, "sets %.*s a second time; remove one of the two entries",
                                 (int)(name < 64 ? name : 64), text);
                        return -EINVAL;
                }
        }
        if (n == ENVIRONMENT_ENTRIES_MAX) {
                snprintf(why, size, "does not fit in the list; the maximum number of values is %d",
                         ENVIRONMENT_ENTRIES_MAX);
                return -EINVAL;
        }
        *list = config_xreallocarray(*list, n + 2, sizeof(char *));
        (*list)[n] = config_xstrdup(text);
        (*list)[n + 1] = NULL;
        return 0;
}

static void format_environment(const struct config_setting *setting, const struct setting_target *from,
                               struct value_strings *to)
{
        for (char **e = *SETTING_FIELD(char **, setting, from); e && *e; e++)
                value_strings_add(to, "%s", *e);
}

const struct value_type value_type_environment = {"settings", parse_environment, format_environment,
                                                  free_command};

static int parse_signal(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        const char *name = strncmp(text, "SIG", 3) == 0 ? text + 3 : text;

        for (int i = 1; i < 32; i++) {
                const char *known = sigabbrev_np(i);
                if (known && strcmp(known, name) == 0) {
                        text_copy(SETTING_FIELD(char, setting, to),
                                  sizeof(((struct config_process_resource *)0)->stop_signal), name);
                        return 0;
                }
        }
        snprintf(why, size, "is not a valid signal; use a name such as TERM, INT or QUIT");
        return -EINVAL;
}

static void format_signal(const struct config_setting *setting, const struct setting_target *from,
                          struct value_strings *to)
{
        value_strings_add(to, "%s", SETTING_FIELD(char, setting, from));
}

const struct value_type value_type_signal = {"a signal", parse_signal, format_signal};
