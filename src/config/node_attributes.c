/* Parses node attributes and the conditions on them, and applies `require` and `prefer` to a group's list of
 * nodes. */
#include "config/node_attributes.h"

#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define ATTRIBUTES_MAX  32
#define LENGTH_MAX      128

enum { LESS = 1, EQUAL = 2, GREATER = 4 };

/* A parsed condition: NAME, or NAME OPERATOR VALUE. The pointers point into the original string. */
struct condition {
        const char *name;
        size_t length;
        /* Comparison results that satisfy the condition: a mask of LESS, EQUAL and GREATER. */
        unsigned accepts;
        bool numeric;      /* The operator compares numbers. */
        const char *value; /* NULL if the attribute only has to exist. */
};

static bool read_number(const char *text, double *ret_number)
{
        char *end;

        *ret_number = strtod(text, &end);
        return text[0] && !text[strspn(text, "+-.0123456789")] && !*end;
}

static bool read_condition(const char *text, struct condition *ret)
{
        static const struct {
                const char *text;
                unsigned accepts;
                bool numeric;
        } operators[] = {
                {"!=", LESS | GREATER, false}, {"<=", LESS | EQUAL, true}, {">=", GREATER | EQUAL, true},
                {"=", EQUAL, false},           {"<", LESS, true},          {">", GREATER, true}};
        const char *rest = text + strspn(text, NAME_CHARACTERS);
        double number;

        *ret = (struct condition){.name = text, .length = (size_t)(rest - text)};
        for (size_t i = 0; i < COUNT(operators) && !ret->value; i++)
                if (strncmp(rest, operators[i].text, strlen(operators[i].text)) == 0) {
                        ret->accepts = operators[i].accepts;
                        ret->numeric = operators[i].numeric;
                        ret->value = rest + strlen(operators[i].text);
                }
        if (ret->length == 0 || strlen(text) >= LENGTH_MAX)
                return false;
        if (!ret->value)
                return rest[0] == '\0';
        return ret->numeric ? read_number(ret->value, &number)
                            : ret->value[0] && !strchr("= ", ret->value[0]);
}

/* Returns the value of the attribute that the condition names, or NULL. */
static const char *value_of(char *const *attributes, const struct condition *c)
{
        for (; attributes && *attributes; attributes++)
                if (strncmp(*attributes, c->name, c->length) == 0 && (*attributes)[c->length] == '=')
                        return *attributes + c->length + 1;
        return NULL;
}

static int attributes_set(const struct word *w, const struct target *to, const char *text, char *why,
                          size_t size)
{
        char ***list = FIELD(char **, w, to);
        struct condition c;

        if (!read_condition(text, &c) || c.accepts != EQUAL) {
                text_format(why, size,
                            "is not a valid attribute; write NAME=VALUE, for example \"site=east\"");
                return -EINVAL;
        }
        if (value_of(*list, &c)) {
                text_format(why, size, "sets the attribute %.*s a second time; remove one of the values",
                            (int)c.length, c.name);
                return -EINVAL;
        }
        return list_add(list, text, ATTRIBUTES_MAX, why, size);
}

const struct value_type type_attributes = {"attributes", attributes_set, list_put};

static int conditions_set(const struct word *w, const struct target *to, const char *text, char *why,
                          size_t size)
{
        struct condition c;
        bool known = false;

        if (!read_condition(text, &c)) {
                text_format(
                        why, size,
                        "is not a valid condition; write it without spaces, for example \"site=east\", \"site!=east\" or \"memory>=16\"");
                return -EINVAL;
        }
        for (size_t i = 0; i < to->config->node_count; i++) {
                const char *value = value_of(to->config->node[i].attributes, &c);
                double number;
                if (value && c.numeric && !read_number(value, &number)) {
                        text_format(
                                why, size,
                                "compares numbers, but the attribute %.*s of node %s is not a number; give the attribute a numeric value, or compare with = or !=",
                                (int)c.length, c.name, to->config->node[i].name);
                        return -EINVAL;
                }
                known |= value != NULL;
        }
        if (!known) {
                text_format(
                        why, size,
                        "refers to the attribute %.*s, which no node has; add it to the nodes' 'attributes' setting",
                        (int)c.length, c.name);
                return -EINVAL;
        }
        return list_add_once(FIELD(char **, w, to), text, ATTRIBUTES_MAX, why, size);
}

const struct value_type type_conditions = {"conditions", conditions_set, list_put};

/* Returns true if the node meets the condition. A node that lacks the attribute meets only conditions with
 * "!=". */
static bool meets(const struct config_node *node, const char *text)
{
        struct condition c;
        double have = 0, want = 0;

        (void)read_condition(text, &c);
        const char *value = value_of(node->attributes, &c);
        if (!c.value || !value)
                return c.value ? c.accepts == (LESS | GREATER) : value != NULL;
        if (!c.numeric)
                return c.accepts & (strcmp(value, c.value) == 0 ? EQUAL : LESS);
        return read_number(value, &have) && read_number(c.value, &want) &&
               c.accepts & (have < want   ? LESS
                            : have > want ? GREATER
                                          : EQUAL);
}

/* Returns a score with one bit set for each condition that the node meets. The first condition has the
 * highest bit, so it outweighs all later conditions together. */
static uint64_t score(const struct config_node *node, char *const *conditions)
{
        uint64_t bits = 0;

        for (; conditions && *conditions; conditions++)
                bits = bits << 1 | meets(node, *conditions);
        return bits;
}

static void keep_required(const struct config *c, struct config_group *g)
{
        bool scored = g->preference_count == g->node_count;
        size_t kept = 0;

        for (size_t i = 0; i < g->node_count; i++) {
                bool all = true;
                for (char *const *condition = g->require; condition && *condition; condition++)
                        all = all && meets(&c->node[g->node[i]], *condition);
                if (!all)
                        continue;
                g->preference[kept] = g->preference[i];
                g->node[kept++] = g->node[i];
        }
        g->node_count = kept;
        if (scored)
                g->preference_count = kept;
}

/* Sorts the nodes by score. The sort is stable, so the order of the `nodes` list breaks ties. */
static void sort_preferred(const struct config *c, struct config_group *g)
{
        for (size_t i = 1; i < g->node_count; i++) {
                uint8_t node = g->node[i];
                uint64_t own = score(&c->node[node], g->prefer);
                size_t at = i;
                for (; at > 0 && score(&c->node[g->node[at - 1]], g->prefer) < own; at--)
                        g->node[at] = g->node[at - 1];
                g->node[at] = node;
        }
}

bool attributes_select_nodes(const struct entry *section)
{
        return entry_find(section, "require") || entry_find(section, "prefer");
}

void attributes_apply(struct tree *t, const struct entry *section, const struct config *c,
                      struct config_group *g)
{
        if (!attributes_select_nodes(section))
                return;
        bool listed = entry_find(section, "nodes") != NULL;
        for (size_t i = 0; !listed && i < c->node_count; i++)
                g->node[g->node_count++] = (uint8_t)i;
        if (g->preference_count && (g->prefer || !listed))
                tree_mistake(t, entry_find(section, "preference")->place,
                             "group %s: 'preference' requires a 'nodes' list (one score per node) and cannot "
                             "be combined with 'prefer'; either remove 'preference', or make sure that the "
                             "group has 'nodes' and no 'prefer'",
                             g->name);
        size_t before = g->node_count;
        keep_required(c, g);
        sort_preferred(c, g);
        if (before > 0 && g->node_count == 0)
                tree_mistake(
                        t, entry_find(section, "require")->place,
                        "group %s: none of its nodes meets all conditions of the 'require' setting; correct the conditions or the nodes' attributes",
                        g->name);
}
