/* Parses and expands the template for the body of a webhook's request. */
#include "config/value/template.h"

#include <ctype.h>
#include <string.h>

#define TEMPLATE_LINES_MAX 64

static const char *const names[TEMPLATE_VALUE_COUNT] = {"summary", "text",     "alert",  "event",
                                                        "subject", "cluster",  "node",   "time",
                                                        "id",      "incident", "action", "severity"};

/* Returns the value whose placeholder begins at `text`, or -1. */
static int find_placeholder(const char *text)
{
        for (int i = 0; i < TEMPLATE_VALUE_COUNT && strncmp(text, "{{", 2) == 0; i++)
                if (strncmp(text + 2, names[i], strlen(names[i])) == 0 &&
                    strncmp(text + 2 + strlen(names[i]), "}}", 2) == 0)
                        return i;
        return -1;
}

static int parse_line(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        if (strlen(text) >= (size_t)setting->max)
                return value_reject(why, size, "is longer than %lld characters", (long long)setting->max - 1);
        for (const char *at = text; (at = strstr(at, "{{")); at++)
                if (at[2] != '{' && find_placeholder(at) < 0)
                        return value_reject(
                                why, size,
                                "has an unknown placeholder at character %d; haven-alerts(7) lists the names, such as {{summary}}",
                                (int)(at - text) + 1);
        return config_list_add(SETTING_FIELD(char **, setting, to), text, TEMPLATE_LINES_MAX, why, size);
}

const struct value_type value_type_template = {"texts", parse_line, config_list_format};

static void write_escaped(const char *type, const char *value, FILE *to)
{
        bool json = strcasestr(type, "json"), form = strcasestr(type, "x-www-form-urlencoded");
        bool markup = strcasestr(type, "xml") || strcasestr(type, "html");

        for (const unsigned char *c = (const unsigned char *)value; *c; c++) {
                if (json && (*c < ' ' || *c == '"' || *c == '\\'))
                        fprintf(to, "\\u%04x", *c);
                else if (form && !isalnum(*c))
                        fprintf(to, "%%%02X", *c);
                else if (markup && !json && strchr("<>&\"'", *c))
                        fprintf(to, "&#%d;", *c);
                else
                        fputc(*c, to);
        }
}

void config_expand_template(const struct config_alert *a,
                            const char *const values[static TEMPLATE_VALUE_COUNT], FILE *to)
{
        const char *type = "json";

        for (char **header = a->header; header && *header; header++)
                if (strncasecmp(*header, "Content-Type:", strlen("Content-Type:")) == 0)
                        type = *header;
        for (char **line = a->body; *line; line++) {
                for (const char *at = *line; *at; at++) {
                        int i = find_placeholder(at);
                        if (i < 0) {
                                fputc(*at, to);
                                continue;
                        }
                        write_escaped(type, values[i], to);
                        at += strlen(names[i]) + 3;
                }
                if (line[1])
                        fputc('\n', to);
        }
}
