/* The value types for the settings of a group: lists of nodes and groups, preferences, replication lag,
 * the failback policy and the restart limit. */
#include "config/schema/schema.h"

#include "base/parse.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static int parse_nodes(const struct config_setting *setting, const struct setting_target *to,
                       const char *text, char *why, size_t size)
{
        const char *known[NODES_MAX];
        uint8_t *node = SETTING_FIELD(uint8_t, setting, to);
        size_t *count = SETTING_COUNT(setting, to);
        int i = config_find_node(to->config, text);

        if (strlen(text) >= NAME_SIZE)
                return value_reject(why, size, "is too long; a name can have at most %d characters",
                                    NAME_SIZE - 1);
        if (i < 0) {
                for (size_t n = 0; n < to->config->node_count; n++)
                        known[n] = to->config->node[n].name;
                /* For the "did you mean" hint, first look for a node whose name differs only in its domain or
                 * case. */
                int host = config_find_node_by_hostname(to->config, text);
                const char *suggestion =
                        host >= 0 ? known[host]
                                  : config_suggest_spelling(text, known, to->config->node_count);
                return value_reject(why, size, "is not a node of this cluster%s%s%s",
                                    suggestion ? "; did you mean " : "", suggestion ? suggestion : "",
                                    suggestion ? "?" : "; add a node section for it");
        }
        if (memchr(node, i, *count))
                return value_reject(why, size, "is listed twice");
        node[(*count)++] = (uint8_t)i;
        return 0;
}

static void format_nodes(const struct config_setting *setting, const struct setting_target *from,
                         struct value_strings *to)
{
        const uint8_t *node = SETTING_FIELD(uint8_t, setting, from);

        for (size_t i = 0; i < *SETTING_COUNT(setting, from); i++)
                value_strings_add(to, "%s", from->config->node[node[i]].name);
}

const struct value_type value_type_nodes = {"nodes", parse_nodes, format_nodes};

static int parse_preferences(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        size_t *count = SETTING_COUNT(setting, to);
        uint64_t n;

        if (!number_parse(text, (uint64_t)setting->min, (uint64_t)setting->max, &n)) {
                *count = 0; /* Avoid a second error about too few values. */
                return value_reject(why, size, "is not a whole number from %lld to %lld",
                                    (long long)setting->min, (long long)setting->max);
        }
        if (*count == NODES_MAX)
                return value_reject(
                        why, size,
                        "is one value too many; specify one preference score for each entry in 'nodes'");
        SETTING_FIELD(uint16_t, setting, to)[(*count)++] = (uint16_t)n;
        return 0;
}

static void format_preferences(const struct config_setting *setting, const struct setting_target *from,
                               struct value_strings *to)
{
        for (size_t i = 0; i < *SETTING_COUNT(setting, from); i++)
                value_strings_add(to, "%u", SETTING_FIELD(uint16_t, setting, from)[i]);
}

const struct value_type value_type_preferences = {"numbers", parse_preferences, format_preferences};

/* Stores the name of another group. validate/constraints.c verifies that the group exists, once all groups
 * have been read. */
static int parse_groups(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        const struct config_group *g = to->object;

        if (strcmp(text, g->name) == 0)
                return value_reject(why, size, "is the name of this group itself; specify a different group");
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, SIZE_MAX, why, size);
}

const struct value_type value_type_groups = {"groups", parse_groups, config_list_format};

/* Prints `lag` only if the group has `reads`, because it has no effect otherwise. */
static void format_lag(const struct config_setting *setting, const struct setting_target *from,
                       struct value_strings *to)
{
        const struct config_group *g = from->object;

        if (g->reads[0])
                value_type_span.format(setting, from, to);
}

const struct value_type value_type_lag = {"a duration", value_parse_span, format_lag};

/* Returns `text` without its leading spaces and tabs. */
static const char *skip_blanks(const char *text)
{
        return text + strspn(text, " \t");
}

static int parse_failback(const struct config_setting *setting, const struct setting_target *to,
                          const char *text, char *why, size_t size)
{
        struct config_group *g = to->object;

        g->policy.failback_after = SPAN_ZERO;
        if (strcmp(text, "auto") == 0) {
                g->policy.failback = FAILBACK_AUTO;
                return 0;
        }
        if (strcmp(text, "manual") == 0) {
                g->policy.failback = FAILBACK_MANUAL;
                return 0;
        }
        if (text_starts_with(text, "after") && (text[5] == ' ' || text[5] == '\t') &&
            span_parse(skip_blanks(text + 5), &g->policy.failback_after) == 0 &&
            g->policy.failback_after.us > 0) {
                g->policy.failback = FAILBACK_AFTER;
                return 0;
        }
        return value_reject(why, size, "is not valid; use auto, manual or \"after 60s\"");
}

static void format_failback(const struct config_setting *setting, const struct setting_target *from,
                            struct value_strings *to)
{
        const struct config_group *g = from->object;
        char text[SPAN_TEXT_SIZE];

        switch (g->policy.failback) {
        case FAILBACK_AUTO: value_strings_add(to, "auto"); break;
        case FAILBACK_MANUAL: value_strings_add(to, "manual"); break;
        case FAILBACK_AFTER:
                value_strings_add(to, "after %s", value_span_text(g->policy.failback_after, text));
                break;
        }
}

const struct value_type value_type_failback = {"a failback policy", parse_failback, format_failback};

static int parse_restart_limit(const struct config_setting *setting, const struct setting_target *to,
                               const char *text, char *why, size_t size)
{
        struct config_group *g = to->object;
        char *end;
        long n = strtol(text, &end, 10);
        const char *at = skip_blanks(end);

        if (!isdigit((unsigned char)text[0]) || end == at || !text_starts_with(at, "in") ||
            (at[2] != ' ' && at[2] != '\t') || span_parse(skip_blanks(at + 2), &g->restart_window) < 0 ||
            g->restart_window.us == 0)
                return value_reject(why, size, "is not valid; write NUMBER in TIME, such as \"3 in 5m\"");
        if (n > 100)
                return value_reject(why, size, "allows too many restarts; the valid range is 0 to 100");
        g->restart_max = (int)n;
        return 0;
}

static void format_restart_limit(const struct config_setting *setting, const struct setting_target *from,
                                 struct value_strings *to)
{
        const struct config_group *g = from->object;
        char text[SPAN_TEXT_SIZE];

        value_strings_add(to, "%d in %s", g->restart_max, value_span_text(g->restart_window, text));
}

const struct value_type value_type_restart_limit = {"a rate", parse_restart_limit, format_restart_limit};
