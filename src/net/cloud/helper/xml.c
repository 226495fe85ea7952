/* Parses XML with expat. */
#include "net/cloud/helper/xml.h"

#include "base/text.h"

#include <expat.h>
#include <string.h>

#define DEPTH_MOST 16
#define VALUE_SIZE 512 /* Longer strings are truncated. */

struct reader {
        XML_Parser parser;
        int depth;
        json_t *open[DEPTH_MOST + 1]; /* The children of each open element so far; NULL if there are none. */
        json_t *root;
        char text[VALUE_SIZE];
        bool failed;
};

static void fail(struct reader *r)
{
        r->failed = true;
        XML_StopParser(r->parser, XML_FALSE);
}

static void on_start(void *user, const char *name, const char **attributes)
{
        struct reader *r = user;

        r->text[0] = '\0';
        if (r->depth == DEPTH_MOST)
                fail(r);
        else
                r->depth++;
}

static void on_text(void *user, const char *text, int length)
{
        struct reader *r = user;
        size_t used = strlen(r->text);

        text_format(r->text + used, sizeof(r->text) - used, "%.*s", length, text);
}

static void on_end(void *user, const char *name)
{
        struct reader *r = user;
        bool is_item = strcmp(name, "item") == 0;

        if (r->failed)
                return;
        json_t *value = r->open[r->depth] ? r->open[r->depth] : json_string(r->text);
        r->open[r->depth--] = NULL;
        if (r->depth == 0) {
                r->root = value;
                return;
        }
        if (!r->open[r->depth])
                r->open[r->depth] = is_item ? json_array() : json_object();
        if (is_item ? json_array_append_new(r->open[r->depth], value)
                    : json_object_set_new(r->open[r->depth], name, value))
                fail(r);
}

/* A document type could define entities that expand without limit. */
static void on_doctype(void *user, const char *name, const char *system, const char *public, int subset)
{
        fail(user);
}

json_t *xml_parse(const char *text, size_t size)
{
        struct reader r = {.parser = XML_ParserCreate(NULL)};

        if (!r.parser)
                return NULL;
        XML_SetUserData(r.parser, &r);
        XML_SetElementHandler(r.parser, on_start, on_end);
        XML_SetCharacterDataHandler(r.parser, on_text);
        XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
        bool ok = XML_Parse(r.parser, text, (int)size, XML_TRUE) == XML_STATUS_OK;
        XML_ParserFree(r.parser);
        for (int i = 0; i <= DEPTH_MOST; i++)
                json_decref(r.open[i]);
        if (ok)
                return r.root;
        json_decref(r.root);
        return NULL;
}
