/* Parses and expands the template for the body of a webhook's request. */
#include "config/value/template.h"

#include "base/cleanup.h"
#include "base/system/memory_file.h"
#include "config/value/json_syntax.h"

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

static const char *get_content_type(const struct config_alert *a)
{
        const char *type = "application/json";

        for (char **header = a->header; header && *header; header++)
                if (strncasecmp(*header, "Content-Type:", strlen("Content-Type:")) == 0)
                        type = *header;
        return type;
}

void config_expand_template(const struct config_alert *a,
                            const char *const values[static TEMPLATE_VALUE_COUNT], FILE *to)
{
        const char *type = get_content_type(a);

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

bool config_template_uses(const struct config_alert *a, enum template_value value)
{
        for (char **line = a->body; line && *line; line++)
                for (const char *at = *line; (at = strstr(at, "{{")); at++)
                        if (find_placeholder(at) == (int)value)
                                return true;
        return false;
}

bool config_has_placeholder(const char *text)
{
        for (const char *at = text; (at = strstr(at, "{{")); at++)
                if (find_placeholder(at) >= 0)
                        return true;
        return false;
}

/* Types such as application/x-ndjson and application/jsonl have several values. */
static bool is_single_json_value(const char *type)
{
        const char *json = strcasestr(type, "json");

        return json && strchr("/+", json[-1]) && strchr("; ", json[strlen("json")]);
}

int config_find_template_error(const struct config_alert *a)
{
        const char *values[TEMPLATE_VALUE_COUNT];
        auto_free char *text = nullptr;
        size_t size;
        int line = 1;

        if (!a->body || !is_single_json_value(get_content_type(a)))
                return 0;
        /* This value is valid only in a string, and not after a backslash. */
        for (int i = 0; i < TEMPLATE_VALUE_COUNT; i++)
                values[i] = "x";
        FILE *to = memory_stream_open(&text, &size);
        config_expand_template(a, values, to);
        fclose(to);
        const char *error = json_syntax_find_error(text);
        for (const char *at = text; error && at < error; at++)
                line += *at == '\n';
        return error ? line : 0;
}
