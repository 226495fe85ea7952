/* Parses the XML metadata of an OCF agent with expat. This code runs in haven-agent, without privileges. */
#include "resource/agent/metadata.h"

#include "base/compat/expat_compat.h"

#include <ctype.h>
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
        return nullptr;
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

static void parse_parameter_element(struct metadata_parser *parser, const XML_Char **a)
{
        parser->parameter = append_object(parser->root, "parameters");
        set_string_member(parser->parameter, "name", find_attribute(a, "name"));
        json_object_set_new(parser->parameter, "required",
                            json_boolean(is_true(find_attribute(a, "required"))));
        if (is_true(find_attribute(a, "unique")))
                json_object_set_new(parser->parameter, "unique", json_true());
        if (is_true(find_attribute(a, "reloadable")))
                json_object_set_new(parser->parameter, "reloadable", json_true());
}

static void parse_content_element(struct metadata_parser *parser, const XML_Char **a)
{
        set_string_member(parser->parameter, "type", find_attribute(a, "type"));
        set_string_member(parser->parameter, "default", find_attribute(a, "default"));
}

static void parse_option_element(struct metadata_parser *parser, const XML_Char **a)
{
        json_t *choices = json_object_get(parser->parameter, "choices");

        if (!choices) {
                choices = json_array();
                json_object_set_new(parser->parameter, "choices", choices);
        }
        if (find_attribute(a, "value"))
                json_array_append_new(choices, json_string(find_attribute(a, "value")));
}

static void parse_action_element(struct metadata_parser *parser, const XML_Char **a)
{
        json_t *action = append_object(parser->root, "actions");
        const char *depth = find_attribute(a, "depth");

        parser->in_action = true;
        set_string_member(action, "name", find_attribute(a, "name"));
        set_string_member(action, "role", find_attribute(a, "role"));
        set_duration_member(action, "timeout", find_attribute(a, "timeout"));
        set_duration_member(action, "interval", find_attribute(a, "interval"));
        if (depth)
                json_object_set_new(action, "depth", json_integer(strtol(depth, nullptr, 10)));
}

static void XMLCALL on_element_start(void *user, const XML_Char *name, const XML_Char **a)
{
        struct metadata_parser *parser = user;

        if (strcmp(name, "resource-agent") == 0)
                parser->is_agent = true;
        else if (strcmp(name, "parameter") == 0)
                parse_parameter_element(parser, a);
        else if (strcmp(name, "content") == 0 && parser->parameter)
                parse_content_element(parser, a);
        else if (strcmp(name, "option") == 0 && parser->parameter)
                parse_option_element(parser, a);
        else if (strcmp(name, "action") == 0)
                parse_action_element(parser, a);
        else if (!parser->text && (strcmp(name, "shortdesc") == 0 || strcmp(name, "longdesc") == 0))
                parser->text = calloc(1, TEXT_MAX + 1);
        parser->used = 0;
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
        struct metadata_parser *parser = user;
        const char *member = strcmp(name, "shortdesc") == 0  ? "title"
                             : strcmp(name, "longdesc") == 0 ? "text"
                                                             : nullptr;

        if (strcmp(name, "parameter") == 0)
                parser->parameter = nullptr;
        if (strcmp(name, "action") == 0)
                parser->in_action = false;
        if (!member || !parser->text)
                return;
        trim_whitespace(parser->text);
        json_t *of = parser->parameter ? parser->parameter : parser->root;
        /* If a description is given in several languages, keep the first, which is English. */
        if (!parser->in_action && parser->text[0] && !json_object_get(of, member))
                set_string_member(of, member, parser->text);
        free(parser->text);
        parser->text = nullptr;
}

static void XMLCALL on_text(void *user, const XML_Char *text, int length)
{
        struct metadata_parser *parser = user;

        if (!parser->text || parser->used + (size_t)length > TEXT_MAX)
                return;
        memcpy(parser->text + parser->used, text, (size_t)length);
        parser->used += (size_t)length;
}

json_t *agent_parse_metadata(const char *xml, size_t size, char *why, size_t why_size)
{
        struct metadata_parser parser = {.parser = XML_ParserCreate(nullptr)};

        if (!parser.parser)
                abort();
        parser.root = json_pack("{s:[], s:[]}", "parameters", "actions");
        XML_SetUserData(parser.parser, &parser);
        XML_SetElementHandler(parser.parser, on_element_start, on_element_end);
        XML_SetCharacterDataHandler(parser.parser, on_text);
        bool good = XML_Parse(parser.parser, xml, (int)size, 1) == XML_STATUS_OK;
        if (!good)
                snprintf(why, why_size, "invalid XML in line %lu of the agent's metadata: %s",
                         (unsigned long)EXPAT_LINE_NUMBER(parser.parser),
                         XML_ErrorString(XML_GetErrorCode(parser.parser)));
        else if (!parser.is_agent)
                snprintf(
                        why, why_size,
                        "the output of the agent's meta-data action is not resource agent metadata; check that the program is an OCF resource agent");
        XML_ParserFree(parser.parser);
        free(parser.text);
        if (good && parser.is_agent)
                return parser.root;
        json_decref(parser.root);
        return nullptr;
}
