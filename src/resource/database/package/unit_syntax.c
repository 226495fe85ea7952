/* The syntax of `systemctl show` and of environment files (unit_syntax.h). */
#include "resource/database/package/unit_syntax.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLANKS " \t\r"

json_t *unit_parse_properties(char *output)
{
        json_t *properties = json_object();
        char *value, *joined;

        while ((value = strsep(&output, "\n")) != NULL) {
                const char *name = strsep(&value, "=");
                const char *earlier = json_string_value(json_object_get(properties, name));
                if (value == NULL)
                        continue;
                if (asprintf(&joined, "%s%s%s", earlier ? earlier : "", earlier ? "\n" : "", value) < 0)
                        abort();
                json_object_set_new_nocheck(properties, name, json_string_nocheck(joined));
                free(joined);
        }
        return properties;
}

static void set_variable(json_t *environment, const char *name, const char *value)
{
        for (const char *c = name; *c; c++)
                if (!isalnum((unsigned char)*c) && *c != '_')
                        return;
        if (name[0] && !isdigit((unsigned char)name[0]))
                json_object_set_new(environment, name, json_string_nocheck(value));
}

static char *copy_of(const char *text)
{
        char *copy = strdup(text);

        if (copy == NULL)
                abort();
        return copy;
}

/* Decodes the C escape after a backslash, and advances `*at`. */
static char decode_escape(const char **at)
{
        static const char letters[] = "abfnrtv", meanings[] = "\a\b\f\n\r\t\v";
        const char *letter = strchr(letters, **at);
        int octal = 0, digits = 0;

        for (; digits < 3 && **at >= '0' && **at <= '7'; digits++)
                octal = octal * 8 + *(*at)++ - '0';
        if (digits > 0)
                return (char)octal;
        char c = *(*at)++;
        if (letter != NULL)
                c = meanings[letter - letters];
        return c;
}

void unit_parse_assignments(const char *text, json_t *environment)
{
        char *word = copy_of(text);

        for (const char *at = text; *(at += strspn(at, " ")) != '\0';) {
                char *to = word, *value = word;
                for (bool quoted = false; *at && (quoted || *at != ' ');) {
                        char c = *at++;
                        if (c == '"')
                                quoted = !quoted;
                        else if (c == '\\' && *at)
                                *to++ = decode_escape(&at);
                        else
                                *to++ = c;
                }
                *to = '\0';
                const char *name = strsep(&value, "=");
                if (value != NULL)
                        set_variable(environment, name, value);
        }
        free(word);
}

/* Copies a quoted string, at whose opening quote `at` points. Returns the position after it. */
static const char *copy_quoted(const char *at, char **to)
{
        char quote = *at++;

        for (; *at && *at != quote; at++) {
                bool escaped = quote == '"' && at[0] == '\\' && at[1] && strchr("\"\\`$\n", at[1]);
                at += escaped;
                if (!escaped || *at != '\n')
                        *(*to)++ = *at;
        }
        return *at ? at + 1 : at;
}

/* Copies a value. Quotes count only at its beginning and after another quoted string. Returns its end. */
static const char *copy_value(const char *at, char *to)
{
        for (at += strspn(at, BLANKS); *at == '"' || *at == '\''; at += strspn(at, BLANKS))
                at = copy_quoted(at, &to);
        char *end = to;
        for (; *at && *at != '\n'; at++) {
                bool escaped = at[0] == '\\' && at[1];
                at += escaped;
                if (escaped && *at == '\n')
                        continue;
                *to++ = *at;
                end = escaped || !strchr(BLANKS, *at) ? to : end;
        }
        *end = '\0';
        return at;
}

void unit_parse_environment_file(const char *text, json_t *environment)
{
        char *name = copy_of(text), *value = copy_of(text);

        for (const char *at = text; *(at += strspn(at, BLANKS "\n")) != '\0';) {
                size_t length = strcspn(at, "=\n");
                if (*at == '#' || *at == ';' || at[length] != '=') {
                        at += strcspn(at, "\n");
                        continue;
                }
                const char *end = copy_value(at + length + 1, value);
                while (length > 0 && strchr(BLANKS, at[length - 1]))
                        length--;
                memcpy(name, at, length);
                name[length] = '\0';
                set_variable(environment, name, value);
                at = end;
        }
        free(name);
        free(value);
}
