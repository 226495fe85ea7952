/* Parses a Pacemaker CIB in XML into a tree of elements for the Pacemaker importer, using expat. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <string.h>

#ifdef HAVE_EXPAT
#include "base/compat/expat_compat.h"
#include "base/text.h"

#include <dlfcn.h>

#define DEPTH_MAX 64

/* The functions of libexpat. Only an XML import needs the library, so it is loaded on demand. */
struct expat_functions {
        typeof(XML_ParserCreate) *create;
        typeof(XML_ParserFree) *free;
        typeof(XML_SetUserData) *set_user;
        typeof(XML_SetElementHandler) *set_element;
        typeof(XML_SetStartDoctypeDeclHandler) *set_doctype;
        typeof(XML_Parse) *parse;
        typeof(XML_StopParser) *stop;
        typeof(XML_GetErrorCode) *code;
        typeof(XML_ErrorString) *string;
        typeof(EXPAT_LINE_NUMBER) *line;
};

struct xml_parse_state {
        const struct expat_functions *expat;
        XML_Parser parser;
        struct import *im;
        const char *path, *error; /* `error` is set if a handler rejects the file */
        struct directive *current;
        int depth;
};

static bool load_libexpat(struct expat_functions *e)
{
        void *library = dlopen("libexpat.so.1", RTLD_NOW | RTLD_LOCAL);
        const struct {
                const char *name;
                void **to;
        } wanted[] = {
                {"XML_ParserCreate", (void **)&e->create},
                {"XML_ParserFree", (void **)&e->free},
                {"XML_SetUserData", (void **)&e->set_user},
                {"XML_SetElementHandler", (void **)&e->set_element},
                {"XML_SetStartDoctypeDeclHandler", (void **)&e->set_doctype},
                {"XML_Parse", (void **)&e->parse},
                {"XML_StopParser", (void **)&e->stop},
                {"XML_GetErrorCode", (void **)&e->code},
                {"XML_ErrorString", (void **)&e->string},
                {EXPAT_LINE_NUMBER_NAME, (void **)&e->line},
        };

        for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
                if (!library || !(*wanted[i].to = dlsym(library, wanted[i].name)))
                        return false;
        return true;
}

static void on_element_start(void *user, const char *name, const char **attributes)
{
        struct xml_parse_state *x = user;
        struct arena *a = &x->im->arena;
        size_t count = 0;

        if (++x->depth > DEPTH_MAX) {
                x->error = "XML elements are nested too deeply";
                x->expat->stop(x->parser, XML_FALSE);
                return;
        }
        while (attributes[count])
                count++;
        const char **word = arena_alloc(a, (count + 1) * sizeof(*word));
        word[0] = arena_strdup(a, name);
        for (size_t i = 0; i < count; i++)
                word[i + 1] = arena_strdup(a, attributes[i]);
        x->current = directive_new(x->im, x->current,
                                   (struct input_location){x->path, (int)x->expat->line(x->parser)},
                                   count + 1, word);
}

static void on_element_end(void *user, const char *name)
{
        struct xml_parse_state *x = user;

        x->depth--;
        x->current = x->current->parent;
}

/* Rejects a DOCTYPE. It could define entities that expand without limit, and no CIB has one. */
static void on_doctype(void *user, const char *name, const char *system, const char *public, int has_subset)
{
        struct xml_parse_state *x = user;

        x->error = "the file has a DOCTYPE declaration, which is not allowed in a Pacemaker CIB; import the "
                   "output of 'cibadmin -Q' instead";
        x->expat->stop(x->parser, XML_FALSE);
}

void pcm_parse_xml(struct import *im, const char *path, const char *text, struct directive *root)
{
        struct expat_functions expat;
        struct xml_parse_state x = {.expat = &expat, .im = im, .path = path, .current = root};

        if (!load_libexpat(&expat)) {
                import_reject_input(
                        im, (struct input_location){path, 0},
                        "cannot read XML: libexpat.so.1 is not available; install the package libexpat1, or import the output of 'crm configure show'");
                return;
        }
        x.parser = expat.create("UTF-8");
        expat.set_user(x.parser, &x);
        expat.set_element(x.parser, on_element_start, on_element_end);
        expat.set_doctype(x.parser, on_doctype);
        if (expat.parse(x.parser, text, (int)strlen(text), 1) != XML_STATUS_OK)
                import_reject_input(im, (struct input_location){path, (int)expat.line(x.parser)}, "%s",
                                    x.error ? x.error : expat.string(expat.code(x.parser)));
        expat.free(x.parser);
}
#else
void pcm_parse_xml(struct import *im, const char *path, const char *text, struct directive *root)
{
        import_reject_input(
                im, (struct input_location){path, 0},
                "cannot read XML: haven was built without expat; import the output of 'crm configure show' instead");
}
#endif
