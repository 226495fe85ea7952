/* Parses XML with expat. */
#include "net/cloud/helper/xml.h"

#include "base/text.h"

#include <expat.h>
#include <string.h>

#define DEPTH_MAX  16
#define VALUE_SIZE 512 /* Longer strings are truncated. */

struct xml_reader {
        XML_Parser parser;
        int depth;
        json_t *open[DEPTH_MAX + 1]; /* The children of each open element so far; NULL if there are none. */
        json_t *root;
        char text[VALUE_SIZE];
        bool failed;
};

static void abort_parsing(struct xml_reader *r)
{
        r->failed = true;
        XML_StopParser(r->parser, XML_FALSE);
}

static void on_element_start(void *user, const char *name, const char **attributes)
{
        struct xml_reader *r = user;

        r->text[0] = '\0';
        if (r->depth == DEPTH_MAX)
                abort_parsing(r);
        else
                r->depth++;
}

static void on_text(void *user, const char *text, int length)
{
        struct xml_reader *r = user;
        size_t used = strlen(r->text);

        text_format(r->text + used, sizeof(r->text) - used, "%.*s", length, text);
}

static void on_element_end(void *user, const char *name)
{
        struct xml_reader *r = user;
        bool is_item = strcmp(name, "item") == 0;

        if (r->failed)
                return;
        json_t *value = r->open[r->depth] ? r->open[r->depth] : json_string(r->text);
        r->open[r->depth--] = nullptr;
        if (r->depth == 0) {
                r->root = value;
                return;
        }
        if (!r->open[r->depth])
                r->open[r->depth] = is_item ? json_array() : json_object();
        if (is_item ? json_array_append_new(r->open[r->depth], value)
                    : json_object_set_new(r->open[r->depth], name, value))
                abort_parsing(r);
}

/* Rejects any XML with a DOCTYPE, because it could define entities that expand without limit. */
static void on_doctype(void *user, const char *name, const char *system, const char *public, int subset)
{
        abort_parsing(user);
}

json_t *cloud_xml_to_json(const char *text, size_t size)
{
        struct xml_reader r = {.parser = XML_ParserCreate(nullptr)};

        if (!r.parser)
                return nullptr;
        XML_SetUserData(r.parser, &r);
        XML_SetElementHandler(r.parser, on_element_start, on_element_end);
        XML_SetCharacterDataHandler(r.parser, on_text);
        XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
        bool ok = XML_Parse(r.parser, text, (int)size, XML_TRUE) == XML_STATUS_OK;
        XML_ParserFree(r.parser);
        for (int i = 0; i <= DEPTH_MAX; i++)
                json_decref(r.open[i]);
        if (ok)
                return r.root;
        json_decref(r.root);
        return nullptr;
}
