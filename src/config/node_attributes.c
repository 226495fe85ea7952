/* Parses node attributes and the conditions on them, and applies `require` and `prefer` to a group's list of
 * nodes. */
#include "config/node_attributes.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define NAME_CHARACTERS      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define ATTRIBUTES_MAX       32
#define ATTRIBUTE_LENGTH_MAX 128

enum { COMPARE_LESS = 1, COMPARE_EQUAL = 2, COMPARE_GREATER = 4 };

/* A parsed condition: NAME, or NAME OPERATOR VALUE. The pointers point into the original string. */
struct attribute_condition {
        const char *name;
        size_t length;
        /* Comparison results that satisfy the condition: a mask of COMPARE_LESS, COMPARE_EQUAL and
         * COMPARE_GREATER. */
        unsigned accepted_results;
        bool numeric;      /* The operator compares numbers. */
        const char *value; /* NULL if the attribute only has to exist. */
};

static bool parse_number(const char *text, double *ret_number)
{
        char *end;

        *ret_number = strtod(text, &end);
        return text[0] && !text[strspn(text, "+-.0123456789")] && !*end;
}

static bool parse_condition(const char *text, struct attribute_condition *ret)
{
        static const struct {
                const char *text;
                unsigned accepts;
                bool numeric;
        } operators[] = {{"!=", COMPARE_LESS | COMPARE_GREATER, false},
                         {"<=", COMPARE_LESS | COMPARE_EQUAL, true},
                         {">=", COMPARE_GREATER | COMPARE_EQUAL, true},
                         {"=", COMPARE_EQUAL, false},
                         {"<", COMPARE_LESS, true},
                         {">", COMPARE_GREATER, true}};
        const char *rest = text + strspn(text, NAME_CHARACTERS);
        double number;

        *ret = (struct attribute_condition){.name = text, .length = (size_t)(rest - text)};
        for (size_t i = 0; i < ARRAY_SIZE(operators) && !ret->value; i++)
                if (strncmp(rest, operators[i].text, strlen(operators[i].text)) == 0) {
                        ret->accepted_results = operators[i].accepts;
                        ret->numeric = operators[i].numeric;
                        ret->value = rest + strlen(operators[i].text);
                }
        if (ret->length == 0 || strlen(text) >= ATTRIBUTE_LENGTH_MAX)
                return false;
        if (!ret->value)
                return rest[0] == '\0';
        return ret->numeric ? parse_number(ret->value, &number)
                            : ret->value[0] && !strchr("= ", ret->value[0]);
}

/* Returns the value of the attribute that the condition names, or NULL. */
static const char *find_attribute_value(char *const *attributes, const struct attribute_condition *c)
{
        for (; attributes && *attributes; attributes++)
                if (strncmp(*attributes, c->name, c->length) == 0 && (*attributes)[c->length] == '=')
                        return *attributes + c->length + 1;
        return nullptr;
}

static int parse_attributes(const struct config_setting *setting, const struct setting_target *to,
                            const char *text, char *why, size_t size)
{
        char ***list = SETTING_FIELD(char **, setting, to);
        struct attribute_condition c;

        if (!parse_condition(text, &c) || c.accepted_results != COMPARE_EQUAL)
                return value_reject(why, size,
                                    "is not a valid attribute; write NAME=VALUE, for example \"site=east\"");
        if (find_attribute_value(*list, &c))
                return value_reject(why, size,
                                    "sets the attribute %.*s a second time; remove one of the values",
                                    (int)c.length, c.name);
        return config_list_add(list, text, ATTRIBUTES_MAX, why, size);
}

const struct value_type value_type_attributes = {"attributes", parse_attributes, config_list_format};

static int parse_condition_setting(const struct config_setting *setting, const struct setting_target *to,
                                   const char *text, char *why, size_t size)
{
        struct attribute_condition c;
        bool known = false;

        if (!parse_condition(text, &c))
                return value_reject(
                        why, size,
                        "is not a valid condition; write it without spaces, for example \"site=east\", \"site!=east\" or \"memory>=16\"");
        for (size_t i = 0; i < to->config->node_count; i++) {
                const char *value = find_attribute_value(to->config->node[i].attributes, &c);
                double number;
                if (value && c.numeric && !parse_number(value, &number))
                        return value_reject(
                                why, size,
                                "compares numbers, but the attribute %.*s of node %s is not a number; give the attribute a numeric value, or compare with = or !=",
                                (int)c.length, c.name, to->config->node[i].name);
                known |= value != nullptr;
        }
        if (!known)
                return value_reject(
                        why, size,
                        "refers to the attribute %.*s, which no node has; add it to the nodes' 'attributes' setting",
                        (int)c.length, c.name);
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, ATTRIBUTES_MAX, why, size);
}

const struct value_type value_type_conditions = {"conditions", parse_condition_setting, config_list_format};

/* Returns true if the node meets the condition. A node that lacks the attribute meets only conditions with
 * "!=". */
static bool node_meets_condition(const struct config_node *node, const char *text)
{
        struct attribute_condition c;
        double have = 0, want = 0;

        (void)parse_condition(text, &c);
        const char *value = find_attribute_value(node->attributes, &c);
        if (!c.value || !value)
                return c.value ? c.accepted_results == (COMPARE_LESS | COMPARE_GREATER) : value != nullptr;
        if (!c.numeric)
                return c.accepted_results & (strcmp(value, c.value) == 0 ? COMPARE_EQUAL : COMPARE_LESS);
        return parse_number(value, &have) && parse_number(c.value, &want) &&
               c.accepted_results & (have < want   ? COMPARE_LESS
                                     : have > want ? COMPARE_GREATER
                                                   : COMPARE_EQUAL);
}

/* Returns a score with one bit set for each condition that the node meets. The first condition has the
 * highest bit, so it outweighs all later conditions together. */
static uint64_t preference_score(const struct config_node *node, char *const *conditions)
{
        uint64_t bits = 0;

        for (; conditions && *conditions; conditions++)
                bits = bits << 1 | node_meets_condition(node, *conditions);
        return bits;
}

static void filter_nodes_by_require(const struct config *c, struct config_group *g)
{
        bool scored = g->preference_count == g->node_count;
        size_t kept = 0;

        for (size_t i = 0; i < g->node_count; i++) {
                bool all = true;
                for (char *const *condition = g->require; condition && *condition; condition++)
                        all = all && node_meets_condition(&c->node[g->node[i]], *condition);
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
static void sort_nodes_by_preference(const struct config *c, struct config_group *g)
{
        for (size_t i = 1; i < g->node_count; i++) {
                uint8_t node = g->node[i];
                uint64_t own = preference_score(&c->node[node], g->prefer);
                size_t at = i;
                for (; at > 0 && preference_score(&c->node[g->node[at - 1]], g->prefer) < own; at--)
                        g->node[at] = g->node[at - 1];
                g->node[at] = node;
        }
}

bool config_selects_by_attributes(const struct config_entry *section)
{
        return config_entry_find(section, "require") || config_entry_find(section, "prefer");
}

void config_apply_node_conditions(struct config_tree *t, const struct config_entry *section,
                                  const struct config *c, struct config_group *g)
{
        if (!config_selects_by_attributes(section))
                return;
        bool listed = config_entry_find(section, "nodes") != nullptr;
        for (size_t i = 0; !listed && i < c->node_count; i++)
                g->node[g->node_count++] = (uint8_t)i;
        if (g->preference_count && (g->prefer || !listed))
                config_error(t, config_entry_find(section, "preference")->place,
                             "group %s: 'preference' requires a 'nodes' list (one score per node) and cannot "
                             "be combined with 'prefer'; either remove 'preference', or make sure that the "
                             "group has 'nodes' and no 'prefer'",
                             g->name);
        size_t before = g->node_count;
        filter_nodes_by_require(c, g);
        sort_nodes_by_preference(c, g);
        if (before > 0 && g->node_count == 0)
                config_error(
                        t, config_entry_find(section, "require")->place,
                        "group %s: none of its nodes meets all conditions of the 'require' setting; correct the conditions or the nodes' attributes",
                        g->name);
}
