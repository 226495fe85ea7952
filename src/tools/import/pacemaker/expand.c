/* Expands the shorthand notations of a Pacemaker CIB, such as id-ref references and templates, so that the
 * rest of the importer sees each definition in full. Anything that cannot be expanded stays as it is, and
 * pcm_audit_import() reports it. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"

#include <string.h>

/* limit on the CIB elements copied during expansion; nested references could otherwise multiply without
 * bound */
#define COPIED_ELEMENTS_MAX 100000
#define NESTING_MAX         16

struct cib_expansion {
        struct pcm_importer *importer;
        /* all CIB elements that have an ID, keyed by element name and ID, as in "template web" */
        struct arena_map by_id;
        int copies_left;
};

static struct directive *find_element_by_id(const struct cib_expansion *expansion, const char *element,
                                            const char *id)
{
        return *id ? arena_map_get(&expansion->by_id,
                                   arena_format(&expansion->importer->im->arena, "%s %s", element, id))
                   : nullptr;
}

/* Overrides an attribute. element_attribute() returns the first value of a name, so the new value is put at
 * the front. */
static void set_attribute(struct cib_expansion *expansion, struct directive *e, const char *name,
                          const char *value)
{
        const char **word = arena_alloc(&expansion->importer->im->arena, (e->count + 2) * sizeof(*word));

        word[0] = e->word[0];
        word[1] = name;
        word[2] = value;
        memcpy(word + 3, e->word + 1, (e->count - 1) * sizeof(*word));
        e->word = word;
        e->count += 2;
}

/* Appends a deep copy of `from` to `in`, and deducts the copied elements from `expansion->copies_left`. The budget is
 * not enforced here. Callers test it before they start an expansion, so that no copy is left incomplete. */
static struct directive *copy_element(struct cib_expansion *expansion, const struct directive *from,
                                      struct directive *in)
{
        struct directive *e =
                directive_new(expansion->importer->im, in, from->location, from->count, from->word);

        expansion->copies_left--;
        for (const struct directive *c = from->first; c; c = c->next)
                copy_element(expansion, c, e);
        return e;
}

/* Returns whether `source` can be copied into `e` without making the tree infinite or very deep. */
static bool can_copy_element(const struct directive *source, const struct directive *e)
{
        for (int depth = 0; e; e = e->parent)
                if (e == source || ++depth > NESTING_MAX)
                        return false;
        return source != nullptr;
}

static void resolve_reference(struct cib_expansion *expansion, struct directive *e)
{
        const struct directive *target =
                find_element_by_id(expansion, directive_word(e, 0), element_attribute(e, "id-ref"));
        const char *name = element_attribute(e, "name");

        if (!can_copy_element(target, e) || e->first)
                return;
        e->word = target->word;
        e->count = target->count;
        if (*name)
                set_attribute(expansion, e, "name", name);
        for (const struct directive *c = target->first; c; c = c->next)
                copy_element(expansion, c, e);
}

static bool has_operation(const struct directive *operations, const struct directive *op)
{
        for (const struct directive *own = operations->first; own; own = own->next)
                if (strcmp(element_attribute(own, "name"), element_attribute(op, "name")) == 0 &&
                    strcmp(element_attribute(own, "role"), element_attribute(op, "role")) == 0)
                        return true;
        return false;
}

/* Copies the template's definitions into the resource. The resource's own values come first, and therefore
 * take precedence. */
static void apply_template(struct cib_expansion *expansion, struct directive *e)
{
        static const char *const inherited[] = {"class", "provider", "type"};
        const struct directive *template =
                find_element_by_id(expansion, "template", element_attribute(e, "template"));
        struct directive *operations = directive_lookup(e, "operations");

        if (!can_copy_element(template, e))
                return;
        for (size_t i = 0; i < ARRAY_SIZE(inherited); i++)
                set_attribute(expansion, e, inherited[i], element_attribute(template, inherited[i]));
        set_attribute(expansion, e, "template", "");
        for (const struct directive *c = template->first; c; c = c->next) {
                if (!operations || !element_has_name(c, "operations")) {
                        copy_element(expansion, c, e);
                        continue;
                }
                for (const struct directive *op = c->first; op; op = op->next)
                        if (!has_operation(operations, op))
                                copy_element(expansion, op, operations);
        }
}

/* Adds the colocation and the order that the meta attribute 'container' implies. */
static void add_container_constraints(struct cib_expansion *expansion, struct directive *e)
{
        const char *id = element_attribute(e, "id"),
                   *container = element_nvpair_value(e, "meta_attributes", "container");
        const char *const words[][7] = {{"rsc_colocation", "id", id, "rsc", id, "with-rsc", container},
                                        {"rsc_order", "id", id, "first", container, "then", id}};

        for (size_t i = 0; container && i < ARRAY_SIZE(words); i++)
                directive_new(expansion->importer->im, expansion->importer->root, e->location,
                              sizeof(words[i]) / sizeof(words[i][0]),
                              memcpy(arena_alloc(&expansion->importer->im->arena, sizeof(words[i])), words[i],
                                     sizeof(words[i])));
}

void pcm_expand_definitions(struct pcm_importer *p)
{
        struct cib_expansion expansion = {p, {.arena = &p->im->arena}, COPIED_ELEMENTS_MAX};

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (*element_attribute(e, "id"))
                        arena_map_put(
                                &expansion.by_id,
                                arena_format(&p->im->arena, "%s %s", e->word[0], element_attribute(e, "id")),
                                e);
        for (struct directive *e = p->root; e && expansion.copies_left > 0; e = element_next(p->root, e))
                resolve_reference(&expansion, e);
        for (struct directive *e = p->root; e && expansion.copies_left > 0; e = element_next(p->root, e))
                if (element_has_name(e, "primitive")) {
                        apply_template(&expansion, e);
                        add_container_constraints(&expansion, e);
                }
}

/* --- location constraints for several resources --- */

/* Returns 1 if the location constraint's pattern or resource sets select the top-level resource `top`, 0 if
 * not, or -1 if that cannot be determined. A pattern is tested only against the ID of `top`, not against those
 * of its members. */
static int location_selects_resource(const struct pcm_importer *p, const struct directive *e,
                                     const struct pcm_top_resource *top)
{
        const char *pattern = element_attribute(e, "rsc-pattern");
        bool inverted = *pattern == '!';

        if (*pattern) {
                int matches = pcm_pattern_matches(pattern + inverted, top->id);
                return matches < 0 ? -1 : matches != inverted;
        }
        int found = 0;
        for (const struct directive *set = e->first; set; set = set->next)
                for (const struct directive *ref = element_has_name(set, "resource_set") ? set->first
                                                                                         : nullptr;
                     ref; ref = ref->next) {
                        const struct pcm_top_resource *named =
                                arena_map_get(&p->top_resource_by_id, element_attribute(ref, "id"));
                        if (!named || *element_attribute(set, "role"))
                                return -1;
                        found |= named == top;
                }
        return found;
}

/* Replaces a location constraint for several resources with one copy for each top-level resource that it
 * selects. The original is disabled by clearing its name and attributes. If the constraint cannot be
 * expanded, the original stays in place. */
static void expand_location(struct cib_expansion *expansion, struct directive *e)
{
        for (const struct pcm_top_resource *top = expansion->importer->unit; top; top = top->next) {
                int selected = location_selects_resource(expansion->importer, e, top);
                if (selected < 0 || --expansion->copies_left < 0)
                        return;
                if (!selected)
                        continue;
                struct directive *single =
                        directive_new(expansion->importer->im, e->parent, e->location, e->count, e->word);
                set_attribute(expansion, single, "rsc", top->id);
                for (const struct directive *rule = e->first; rule; rule = rule->next)
                        if (element_has_name(rule, "rule"))
                                copy_element(expansion, rule, single);
        }
        e->count = 0;
        directive_mark_all_used(e);
}

void pcm_expand_locations(struct pcm_importer *p)
{
        struct cib_expansion expansion = {.importer = p, .copies_left = COPIED_ELEMENTS_MAX};

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_has_name(e, "rsc_location") && !*element_attribute(e, "rsc") &&
                    (*element_attribute(e, "rsc-pattern") || directive_lookup(e, "resource_set")))
                        expand_location(&expansion, e);
}
