/* Parses the XML metadata of an OCF agent with expat. This code runs in haven-agent, without privileges. */
#include "resource/agent/metadata.h"

#include "base/compat/expat_compat.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The maximum length of the text in one XML element. The longest known agent description has a few thousand
 * characters. */
#define TEXT_MAX 65536

struct metadata_parser {
        XML_Parser parser;
        json_t *root;
        json_t *parameter; /* The parameter being parsed, or NULL; a borrowed reference. */
        bool in_action;
        bool is_agent;
        char *text; /* The text of the current description element, or NULL. */
        size_t used;
};

static const char *find_attribute(const XML_Char **list, const char *name)
{
        for (; list[0]; list += 2)
                if (strcmp(list[0], name) == 0)
                        return list[1];
        return NULL;
}

static void set_string_member(json_t *object, const char *name, const char *text)
{
        if (text)
                json_object_set_new(object, name, json_string(text));
}

/* Parses a time in Pacemaker's notation, which agents use: "20s", "20", "2min" or "500ms". Returns
 * milliseconds, or 0 if the time is invalid. */
static long long parse_duration_ms(const char *text)
{
        static const struct {
                const char *unit;
                long long ms;
        } units[] = {{"", 1000},   {"s", 1000},    {"sec", 1000},  {"ms", 1},       {"msec", 1},
                     {"m", 60000}, {"min", 60000}, {"h", 3600000}, {"hr", 3600000}, {"us", 0}};
        char *end;
        long long n = strtoll(text, &end, 10);

        while (isspace((unsigned char)*end))
                end++;
        for (size_t i = 0; n > 0 && n < 1000000 && i < sizeof(units) / sizeof(units[0]); i++)
                if (strcmp(end, units[i].unit) == 0)
                        return n * units[i].ms;
        return 0;
}

static void set_duration_member(json_t *object, const char *name, const char *text)
{
        if (text)
                json_object_set_new(object, name, json_integer(parse_duration_ms(text)));
}

static bool is_true(const char *text)
{
        return text &&
               (strcmp(text, "1") == 0 || strcasecmp(text, "true") == 0 || strcasecmp(text, "yes") == 0);
}

static json_t *append_object(json_t *root, const char *list)
{
        json_t *object = json_object();

        json_array_append_new(json_object_get(root, list), object);
        return object;
}

static void parse_parameter_element(struct metadata_parser *r, const XML_Char **a)
{
        r->parameter = append_object(r->root, "parameters");
        set_string_member(r->parameter, "name", find_attribute(a, "name"));
        json_object_set_new(r->parameter, "required", json_boolean(is_true(find_attribute(a, "required"))));
        if (is_true(find_attribute(a, "unique")))
                json_object_set_new(r->parameter, "unique", json_true());
        if (is_true(find_attribute(a, "reloadable")))
                json_object_set_new(r->parameter, "reloadable", json_true());
}

static void parse_content_element(struct metadata_parser *r, const XML_Char **a)
{
        set_string_member(r->parameter, "type", find_attribute(a, "type"));
        set_string_member(r->parameter, "default", find_attribute(a, "default"));
}

static void parse_option_element(struct metadata_parser *r, const XML_Char **a)
{
        json_t *choices = json_object_get(r->parameter, "choices");

        if (!choices) {
                choices = json_array();
                json_object_set_new(r->parameter, "choices", choices);
        }
        if (find_attribute(a, "value"))
                json_array_append_new(choices, json_string(find_attribute(a, "value")));
}

static void parse_action_element(struct metadata_parser *r, const XML_Char **a)
{
        json_t *action = append_object(r->root, "actions");
        const char *depth = find_attribute(a, "depth");

        r->in_action = true;
        set_string_member(action, "name", find_attribute(a, "name"));
        set_string_member(action, "role", find_attribute(a, "role"));
        set_duration_member(action, "timeout", find_attribute(a, "timeout"));
        set_duration_member(action, "interval", find_attribute(a, "interval"));
        if (depth)
                json_object_set_new(action, "depth", json_integer(strtol(depth, NULL, 10)));
}

static void XMLCALL on_element_start(void *user, const XML_Char *name, const XML_Char **a)
{
        struct metadata_parser *r = user;

        if (strcmp(name, "resource-agent") == 0)
                r->is_agent = true;
        else if (strcmp(name, "parameter") == 0)
                parse_parameter_element(r, a);
        else if (strcmp(name, "content") == 0 && r->parameter)
                parse_content_element(r, a);
        else if (strcmp(name, "option") == 0 && r->parameter)
                parse_option_element(r, a);
        else if (strcmp(name, "action") == 0)
                parse_action_element(r, a);
        else if (!r->text && (strcmp(name, "shortdesc") == 0 || strcmp(name, "longdesc") == 0))
                r->text = calloc(1, TEXT_MAX + 1);
        r->used = 0;
}

static void trim_whitespace(char *text)
{
        size_t begin = strspn(text, " \t\r\n"), n = strlen(text);

        while (n > begin && isspace((unsigned char)text[n - 1]))
                n--;
        memmove(text, text + begin, n - begin);
        text[n - begin] = '\0';
}

static void XMLCALL on_element_end(void *user, const XML_Char *name)
{
        struct metadata_parser *r = user;
        const char *member = strcmp(name, "shortdesc") == 0  ? "title"
                             : strcmp(name, "longdesc") == 0 ? "text"
                                                             : NULL;

        if (strcmp(name, "parameter") == 0)
                r->parameter = NULL;
        if (strcmp(name, "action") == 0)
                r->in_action = false;
        if (!member || !r->text)
                return;
        trim_whitespace(r->text);
        json_t *of = r->parameter ? r->parameter : r->root;
        /* If a description is given in several languages, keep the first, which is English. */
        if (!r->in_action && r->text[0] && !json_object_get(of, member))
                set_string_member(of, member, r->text);
        free(r->text);
        r->text = NULL;
}

static void XMLCALL on_text(void *user, const XML_Char *text, int length)
{
        struct metadata_parser *r = user;

        if (!r->text || r->used + (size_t)length > TEXT_MAX)
                return;
        memcpy(r->text + r->used, text, (size_t)length);
        r->used += (size_t)length;
}

json_t *agent_parse_metadata(const char *xml, size_t size, char *why, size_t why_size)
{
        struct metadata_parser r = {.parser = XML_ParserCreate(NULL)};

        if (!r.parser)
                abort();
        r.root = json_pack("{s:[], s:[]}", "parameters", "actions");
        XML_SetUserData(r.parser, &r);
        XML_SetElementHandler(r.parser, on_element_start, on_element_end);
        XML_SetCharacterDataHandler(r.parser, on_text);
        bool good = XML_Parse(r.parser, xml, (int)size, 1) == XML_STATUS_OK;
        if (!good)
                snprintf(why, why_size, "invalid XML in line %lu of the agent's metadata: %s",
                         (unsigned long)EXPAT_LINE_NUMBER(r.parser),
                         XML_ErrorString(XML_GetErrorCode(r.parser)));
        else if (!r.is_agent)
                snprintf(
                        why, why_size,
                        "the output of the agent's meta-data action is not resource agent metadata; check that the program is an OCF resource agent");
        XML_ParserFree(r.parser);
        free(r.text);
        if (good && r.is_agent)
                return r.root;
        json_decref(r.root);
        return NULL;
}
