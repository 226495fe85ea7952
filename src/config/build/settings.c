/* Stores the settings and the name of one section, and reports unknown keywords. Used by the other build
 * files. */
#include "base/text.h"
#include "config/node_attributes.h"
#include "config/build/build_internal.h"
#include "config/parser/unicode.h"
#include "config/resource/ocf.h"
#include "config/resource_type.h"
#include "config/output/secret.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WHY 256
/* Buffer size for a value that is quoted in an error message. The limit leaves space for the explanation. */
#define SHOWN 200

static void set_value(struct tree *t, const struct word *w, const struct target *to, const struct entry *e,
                      const struct value *v)
{
        char why[WHY], trap[TRAP_TEXT], shown[SHOWN];

        if (w->type->set(w, to, v->text, why, sizeof(why)) == 0)
                return;
        /* If the value contains a look-alike character, such as a typographic quote, say so in the error.
         * Otherwise the rejected value could look identical to the spelling that the error recommends. */
        bool misleads = text_misleads(v->text, trap) && !strstr(why, trap);
        char *open = secret_open(w, v->text); /* Mask secrets, because the message may be logged. */
        bool whole = text_copy(shown, sizeof(shown), open);
        free(open);
        tree_mistake(t, (struct config_place){e->place.file, v->line}, "%s: '%s%s' %s%s%s", w->name, shown,
                     whole ? "" : "...", why, misleads ? "; note that " : "", misleads ? trap : "");
}

static void set_entry(struct tree *t, const struct word *w, const struct target *to, const struct entry *e)
{
        if (!w->list && e->value_count != 1) {
                if (e->value_count == 0)
                        tree_mistake(t, e->place, "%s is empty; this setting requires %s", w->name,
                                     w->type->name);
                else
                        tree_mistake(t, e->place, "%s requires exactly one value, but has %zu values",
                                     w->name, e->value_count);
                return;
        }
        if (w->list && e->value_count == 0)
                tree_mistake(t, e->place, "%s is empty; specify one value or a list such as {a, b}", w->name);
        if (w->type == &type_nodes && t->cut_short)
                /* Some node sections may not have been built, so valid node names could be reported as
                 * unknown. */
                return;
        for (size_t i = 0; i < e->value_count && !tree_is_full(t); i++)
                set_value(t, w, to, e, &e->value[i]);
}

static void set_entries(struct tree *t, const struct word *w, const struct target *to,
                        const struct entry *section)
{
        for (size_t i = 0; i < section->child_count; i++)
                if (!section->child[i]->section && strcmp(section->child[i]->word, w->name) == 0)
                        set_entry(t, w, to, section->child[i]);
}

static void set_default(const struct word *w, const struct target *to)
{
        char why[WHY];

        if (!w->fallback || !w->fallback[0] || w->fallback[0] == '<')
                return;
        int error = w->type->set(w, to, w->fallback, why, sizeof(why));
        assert(!error); /* A failure means that a default in the table is invalid. */
}

static const struct word *find_word(const char *section, const char *kind, const char *name)
{
        const struct word *w;

        for (size_t i = 0; (w = word_next(section, kind, &i));)
                if (strcmp(w->name, name) == 0)
                        return w;
        return NULL;
}

void complain_twice(struct tree *t, const struct entry *e, const char *name, struct config_place first,
                    const char *advice)
{
        char place[PLACE_TEXT];

        tree_mistake(t, e->place, "%s '%s' is already defined on %s; %s", e->word, name,
                     tree_place(t, e->place.file, first, place), advice);
}

/* Formats the keyword and title of a section for messages. */
static const char *called(const struct entry *e, char *text, size_t size)
{
        snprintf(text, size, "%s%s%s", e->word, e->title ? " " : "", e->title ? e->title : "");
        return text;
}

/* Returns the name of a section in which the entry would be valid, or NULL. */
static const char *home_of(const char *section, const struct entry *e)
{
        const char *home = NULL;
        const struct word *w;
        size_t n = strlen(section);

        if (e->section && strcmp(section, "watch") == 0 && strcmp(e->word, "check") == 0)
                return "service";
        if (e->section)
                return resource_kind_of(e->word) != RESOURCE_NONE || strcmp(e->word, "check") == 0 ? "group"
                                                                                                   : NULL;
        for (size_t i = 0; (w = word_at(i)); i++)
                if (strcmp(w->name, e->word) == 0 && (!home || strncmp(w->section, section, n) == 0)) {
                        home = w->section;
                        if (strncmp(home, section, n) == 0)
                                /* Best match: the same keyword with another type, such as "check http" for
                                 * "check tcp". */
                                break;
                }
        return home;
}

static bool is_among(const char *word, const char *const *known, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (strcmp(known[i], word) == 0)
                        return true;
        return false;
}

/* Reports an entry whose keyword is unknown in this section, or a setting that is written as a section or
 * vice versa. */
void complain_unknown(struct tree *t, const struct entry *section, const char *name, const char *kind,
                      const struct entry *e)
{
        const char *known[2 * WORDS_MAX];
        size_t settings = 0;
        const struct word *w;
        char what[128], advice[96] = "";

        while (settings < WORDS_MAX && (w = word_next(name, kind, &settings)))
                known[settings - 1] = w->name;
        size_t count = settings + sections_of(name, &known[settings]);
        if (is_among(e->word, known, count)) {
                if (e->section)
                        tree_mistake(t, e->place, "%s is a setting and requires '='; write %s = VALUE",
                                     e->word, e->word);
                else
                        tree_mistake(t, e->place, "%s is a section, not a setting; write %s%s { ... }",
                                     e->word, e->word, section_has_title(e->word) ? " NAME" : "");
                return;
        }
        const char *home = home_of(name, e), *meant = nearest(e->word, known, count);
        if (meant)
                snprintf(advice, sizeof(advice), "; did you mean %s?", meant);
        else if (home && strcmp(home, section->word) != 0)
                snprintf(advice, sizeof(advice), "; this setting belongs in the section %s { }", home);
        if (section->word[0] == '\0')
                tree_mistake(t, e->place, "unknown section '%s'%s", e->word, advice);
        else
                tree_mistake(t, e->place, "%s: unknown setting '%s'%s", called(section, what, sizeof(what)),
                             e->word, advice);
}

/* Returns true if the section accepts settings that are not in the table. */
static bool section_takes_parameters(const char *section)
{
        enum resource_kind kind = resource_kind_of(section);

        return kind != RESOURCE_NONE && resource_types[kind]->add_parameter;
}

void set_words(struct tree *t, const struct entry *section, const char *name, const char *kind,
               const struct target *to)
{
        const char *inside[WORDS_MAX];
        size_t sections = sections_of(name, inside);
        const struct word *w;
        char what[128];

        for (size_t i = 0; (w = word_next(name, kind, &i));) {
                const struct entry *e = entry_find(section, w->name);
                if (e && e->section)
                        e = NULL; /* A setting that is written as a section is reported in the next loop. */
                if (!e || !w->list)
                        set_default(w, to);
                if (e && w->repeatable)
                        set_entries(t, w, to, section);
                else if (e)
                        set_entry(t, w, to, e);
                else if (w->required && !t->cut_short &&
                         !(strcmp(w->name, "nodes") == 0 && attributes_select_nodes(section)))
                        tree_mistake(t, section->place, "%s: the required setting '%s' is missing (%s)",
                                     called(section, what, sizeof(what)), w->name, w->help);
        }
        for (size_t i = 0; i < section->child_count && !tree_is_full(t); i++) {
                const struct entry *e = section->child[i];
                if (e->section && is_among(e->word, inside, sections))
                        continue;
                bool is_parameter =
                        !e->section && section_takes_parameters(name) && parameter_is_name(e->word);
                w = find_word(name, kind, e->word);
                if (!is_parameter && (e->section || !w))
                        complain_unknown(t, section, name, kind, e);
                else if (entry_find(section, e->word) != e && !(w && w->repeatable))
                        tree_mistake(t, e->place,
                                     "%s is already set on line %d; remove one of the two settings", e->word,
                                     entry_find(section, e->word)->place.line);
                else if (is_parameter && !w)
                        resource_type_of(to->object)->add_parameter(t, e, to->object);
        }
}

void take_name(struct tree *t, const struct entry *e, char *name, size_t size)
{
        const char *title = e->title ? e->title : "";
        bool whole = text_copy(name, size, title);

        if (!e->title) {
                tree_mistake(t, e->place, "the %s section requires a name; write %s NAME { ... }", e->word,
                             e->word);
                t->cut_short = true; /* Suppress errors about references to this section. */
        } else if (!text_is_name(title))
                tree_mistake(t, e->place,
                             "'%s' is not a valid %s name; use only letters, digits, '.', '_' and '-', and "
                             "start with a letter or digit",
                             title, e->word);
        else if (!whole)
                tree_mistake(t, e->place, "the name '%s' is too long; the maximum is %zu characters", title,
                             size - 1);
}
