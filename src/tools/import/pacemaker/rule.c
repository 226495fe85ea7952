/* Evaluates Pacemaker's node attributes and the rules that test them, and converts simple rules to haven's
 * 'require' and 'prefer' settings. A rule is evaluated for a healthy cluster, in which no monitoring resource
 * such as ping reports a fault. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"
#include "config/output/secret.h"

#include <regex.h>
#include <stdlib.h>
#include <string.h>

#define PATTERN_MAX      200
#define CONDITION_MAX    100
#define NESTING_MAX      8
#define PLAIN_NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const char *configured_node_attribute(const struct pcm_importer *p, int node, const char *name)
{
        return element_parameter(p->node_element[node], name);
}

static bool is_conditional_attribute(const struct directive *node, const char *name)
{
        for (const struct directive *set = node ? node->first : nullptr; set; set = set->next)
                for (const struct directive *pair = element_has_rule(set) ? set->first : nullptr; pair;
                     pair = pair->next)
                        if (element_has_value(pair, "name", name))
                                return true;
        return false;
}

/* Gets the value of a node attribute. Returns false if the value is unknown, either because it depends on a
 * rule, or because no node has the attribute and a program might set it at run time. */
static bool find_node_attribute(const struct pcm_importer *p, int node, const char *name,
                                const char **ret_value)
{
        *ret_value = strcmp(name, "#uname") == 0  ? p->uname[node]
                     : strcmp(name, "#id") == 0   ? element_attribute(p->node_element[node], "id")
                     : strcmp(name, "#kind") == 0 ? "cluster"
                                                  : arena_map_get(&p->sensors, name);
        if (*ret_value)
                return true;
        for (int n = 0; n < p->node_count; n++)
                if (is_conditional_attribute(p->node_element[n], name))
                        return false;
        *ret_value = configured_node_attribute(p, node, name);
        for (int n = 0; n < p->node_count; n++)
                if (configured_node_attribute(p, n, name))
                        return true;
        return false;
}

/* Returns a number with the sign of a - b. As in Pacemaker, the type integer truncates, and values that are
 * not numbers are compared as strings. */
static double compare_numbers(const struct directive *x, const char *a, const char *b)
{
        bool integer = element_has_value(x, "type", "integer");
        char *end_a, *end_b;
        double first = integer ? (double)strtoll(a, &end_a, 10) : strtod(a, &end_a),
               second = integer ? (double)strtoll(b, &end_b, 10) : strtod(b, &end_b);

        return end_a == a || end_b == b ? (double)strcasecmp(a, b) : first - second;
}

static int expression_matches(const struct pcm_importer *p, const struct directive *x, int node)
{
        /* Each operator's index in this array is a bit mask of the comparison results that satisfy it: 1 for
         * less, 2 for equal, and 4 for greater. */
        static const char *const operations[] = {"", "lt", "eq", "lte", "gt", "ne", "gte"};
        const char *value, *wanted = element_attribute(x, "value");
        size_t accepts = 1;

        if (!(element_has_value(x, "value-source", "") || element_has_value(x, "value-source", "literal")) ||
            !find_node_attribute(p, node, element_attribute(x, "attribute"), &value))
                return -1;
        if (element_has_value(x, "operation", "defined") || element_has_value(x, "operation", "not_defined"))
                return (value != nullptr) == element_has_value(x, "operation", "defined");
        while (accepts < ARRAY_SIZE(operations) && !element_has_value(x, "operation", operations[accepts]))
                accepts++;
        if (accepts == ARRAY_SIZE(operations) || element_has_value(x, "type", "version"))
                return -1;
        if (!value)
                return element_has_value(x, "operation", "ne");
        bool text = element_has_value(x, "type", "") ? element_has_value(x, "operation", "eq") ||
                                                               element_has_value(x, "operation", "ne")
                                                     : element_has_value(x, "type", "string");
        double difference = text ? (double)strcasecmp(value, wanted) : compare_numbers(x, value, wanted);
        return (accepts & (difference < 0 ? 1 : difference > 0 ? 4 : 2)) != 0;
}

static int rule_matches(const struct pcm_importer *p, const struct directive *rule, int node, int depth)
{
        int decisive = element_has_value(rule, "boolean-op", "or"), result = !decisive;

        if (!element_has_name(rule, "rule") || !rule->first || depth > NESTING_MAX)
                return -1;
        for (const struct directive *x = rule->first; x; x = x->next) {
                int matches = element_has_name(x, "expression") ? expression_matches(p, x, node)
                                                                : rule_matches(p, x, node, depth + 1);
                if (matches == decisive)
                        return decisive;
                result = matches < 0 ? -1 : result;
        }
        return result;
}

int pcm_rule_matches(const struct pcm_importer *p, const struct directive *rule, int node, double *ret_score)
{
        const char *name = element_attribute(rule, "score-attribute"),
                   *score = element_attribute(rule, "score");

        *ret_score = pcm_parse_score(score);
        if (*name && !find_node_attribute(p, node, name, &score))
                return -1;
        *ret_score = pcm_parse_score(score ? score : "-INFINITY");
        return rule_matches(p, rule, node, 0);
}

bool pcm_rule_tests_sensor(const struct pcm_importer *p, struct directive *rule)
{
        for (struct directive *x = rule; x; x = element_next(rule, x))
                if (arena_map_get(&p->sensors,
                                  element_attribute(x, x == rule ? "score-attribute" : "attribute")))
                        return true;
        return false;
}

static bool has_back_reference(const char *pattern)
{
        for (const char *at = pattern; *at; at++)
                if (at[0] == '\\' && at[1] >= '1' && at[1] <= '9')
                        return true;
        return false;
}

int pcm_pattern_matches(const char *pattern, const char *text)
{
        regex_t regex;

        /* Reject repetition counts and back-references, with which regcomp() and regexec() can run
         * arbitrarily long. */
        if (!*pattern || strlen(pattern) > PATTERN_MAX || strchr(pattern, '{') ||
            has_back_reference(pattern) || regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB) != 0)
                return -1;
        bool matches = regexec(&regex, text, 0, nullptr, 0) == 0;
        regfree(&regex);
        return matches;
}

int pcm_fencing_level_matches(const struct pcm_importer *p, const struct directive *level, int node)
{
        const char *target = element_attribute(level, "target"),
                   *name = element_attribute(level, "target-attribute"), *value;

        if (*target)
                return strcasecmp(target, p->uname[node]) == 0;
        if (!*name)
                return pcm_pattern_matches(element_attribute(level, "target-pattern"), p->uname[node]);
        if (!find_node_attribute(p, node, name, &value))
                return -1;
        return value && element_has_value(level, "target-value", value);
}

int pcm_fencing_level_specificity(const struct directive *level)
{
        return *element_attribute(level, "target")             ? 3
               : *element_attribute(level, "target-attribute") ? 1
                                                               : 2;
}

/* --- 'attributes', 'require' and 'prefer' --- */

static bool is_plain_name(const char *text)
{
        return *text && !text[strspn(text, PLAIN_NAME_CHARS)] && strlen(text) < CONDITION_MAX / 2;
}

const char *pcm_rule_to_condition(const struct pcm_importer *p, const struct directive *rule, bool negated)
{
        const struct directive *x = rule->first;
        const char *name = element_attribute(x, "attribute"), *wanted = element_attribute(x, "value");
        bool stored = false;

        if (!x || x->next || !is_plain_name(name) || secret_is_sensitive_name(name) ||
            arena_map_get(&p->sensors, name) || *element_attribute(rule, "score-attribute") ||
            !(element_has_value(x, "type", "") || element_has_value(x, "type", "string")))
                return nullptr;
        for (int n = 0; n < p->node_count; n++) {
                const char *value = configured_node_attribute(p, n, name);
                /* Pacemaker compares attribute values without regard to case, but haven compares them
                 * exactly. Do not convert the rule if that would change its result. */
                if (value &&
                    (!is_plain_name(value) || (strcasecmp(value, wanted) == 0 && strcmp(value, wanted) != 0)))
                        return nullptr;
                stored |= value != nullptr;
        }
        if (!stored || expression_matches(p, x, 0) < 0)
                return nullptr;
        if (element_has_value(x, "operation", negated ? "not_defined" : "defined"))
                return name;
        if (!is_plain_name(wanted) ||
            !(element_has_value(x, "operation", "eq") || element_has_value(x, "operation", "ne")))
                return nullptr;
        return arena_format(&p->im->arena, "%s%s%s", name,
                            element_has_value(x, "operation", "eq") != negated ? "=" : "!=", wanted);
}

void pcm_add_condition(struct pcm_importer *p, struct import_item *group, const char *word,
                       const char *condition)
{
        const char *name = arena_strndup(&p->im->arena, condition, strspn(condition, PLAIN_NAME_CHARS));

        if (!import_has_value(group, word, condition))
                pcm_add_group_setting(p, group, word, condition, true);
        if (arena_map_get(&p->attributes, name))
                return;
        arena_map_put(&p->attributes, name, group);
        for (int n = 0; n < p->node_count; n++)
                if (configured_node_attribute(p, n, name))
                        pcm_add_group_setting(p, p->node_item[n], "attributes",
                                              arena_format(&p->im->arena, "%s=%s", name,
                                                           configured_node_attribute(p, n, name)),
                                              true);
}
