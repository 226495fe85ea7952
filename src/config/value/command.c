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

void value_format_command(const struct config_setting *setting, const struct setting_target *from,
                          struct value_strings *to)
{
        char **argv = *SETTING_FIELD(char **, setting, from);
        char *text = argv ? argv_join(argv) : NULL;

        if (!text)
                return;
        value_strings_add(to, "%s", text);
        free(text);
}

const struct value_type value_type_command = {"a command", parse_command, value_format_command,
                                              config_list_free};

#define ENVIRONMENT_ENTRIES_MAX 1024

static int parse_environment(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        char ***list = SETTING_FIELD(char **, setting, to);
        size_t name = strcspn(text, "=");

        /* The name in a 'plug' entry is that of a node, which may begin with a digit. */
        if (text[name] != '=' || name == 0 ||
            (isdigit((unsigned char)text[0]) && strcmp(setting->name, "plug") != 0))
                return value_reject(why, size, "is not in the form NAME=VALUE");
        for (size_t n = 0; *list && (*list)[n]; n++) {
                if (strncmp((*list)[n], text, name + 1) == 0)
                        return value_reject(why, size,
                                            "sets %.*s a second time; remove one of the two entries",
                                            (int)(name < 64 ? name : 64), text);
        }
        return config_list_add(list, text, ENVIRONMENT_ENTRIES_MAX, why, size);
}

const struct value_type value_type_environment = {"settings", parse_environment, config_list_format,
                                                  config_list_free};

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
        return value_reject(why, size, "is not a valid signal; use a name such as TERM, INT or QUIT");
}

const struct value_type value_type_signal = {"a signal", parse_signal, value_format_text};
