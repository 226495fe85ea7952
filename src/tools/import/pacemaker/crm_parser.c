/* Parses the crm shell syntax (`crm configure show`) for the Pacemaker importer. The result is the same tree
 * of elements as for an XML CIB. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <ctype.h>
#include <string.h>

struct crm_parser {
        struct import *im;
        struct directive *root;
        struct input_location location;
        struct arena_string comment;
        const char **word; /* the words of the current line */
        size_t count;
};

static struct directive *add_element(struct crm_parser *c, struct directive *in, const char *name,
                                     size_t count, const char *const *attribute)
{
        const char **word = arena_alloc(&c->im->arena, (count + 1) * sizeof(*word));

        word[0] = name;
        if (count)
                memcpy(word + 1, attribute, count * sizeof(*word));
        struct directive *e = directive_new(c->im, in, c->location, count + 1, word);
        /* Attach the preceding comment lines to the first element created from this input line. */
        e->comment = directive_take_comments(&c->comment);
        return e;
}

/* Splits "NAME=VALUE" into `pair`. Returns false if the word does not have that form. */
static bool split_name_value(struct crm_parser *c, const char *word, const char *pair[static 2])
{
        const char *equals = strchr(word, '=');

        if (!equals || equals == word)
                return false;
        pair[0] = arena_strndup(&c->im->arena, word, (size_t)(equals - word));
        pair[1] = equals + 1;
        return true;
}

static struct directive *find_or_add_child(struct crm_parser *c, struct directive *in, const char *name)
{
        struct directive *found = directive_lookup(in, name);

        return found ? found : add_element(c, in, name, 0, nullptr);
}

static bool is_section_keyword(const char *word)
{
        return TEXT_IS_ONE_OF(word, "params", "meta", "op", "operations", "utilization", "attributes",
                              "rule");
}

static const char *attribute_set_name(const char *section)
{
        return strcmp(section, "meta") == 0          ? "meta_attributes"
               : strcmp(section, "utilization") == 0 ? "utilization"
                                                     : "instance_attributes";
}

/* Parses the sections "params A=B... meta A=B... op monitor interval=10s...", beginning at word `w`. */
static void parse_sections(struct crm_parser *c, struct directive *in, size_t w)
{
        const char *pair[2], *section = "params";

        for (; w < c->count; w++) {
                if (is_section_keyword(c->word[w])) {
                        /* In crm syntax, "rule" does not start a new section. It makes the current "params"
                         * or "meta" section conditional. */
                        if (strcmp(c->word[w], "rule") == 0) {
                                add_element(c, find_or_add_child(c, in, attribute_set_name(section)), "rule",
                                            0, nullptr);
                                continue;
                        }
                        section = c->word[w];
                        if (strcmp(section, "op") == 0 && w + 1 < c->count) {
                                size_t end = w + 2, n = 2;
                                while (end < c->count && !is_section_keyword(c->word[end]))
                                        end++;
                                const char **attribute =
                                        arena_alloc(&c->im->arena, 2 * (end - w) * sizeof(*attribute));
                                attribute[0] = "name";
                                attribute[1] = c->word[w + 1];
                                for (size_t i = w + 2; i < end; i++)
                                        n += split_name_value(c, c->word[i], attribute + n) ? 2 : 0;
                                add_element(c, find_or_add_child(c, in, "operations"), "op", n, attribute);
                                w = end - 1;
                        }
                        continue;
                }
                if (c->word[w][0] == '@' || text_starts_with(c->word[w], "$id-ref=")) {
                        const char *const reference[] = {"id-ref", c->word[w]};
                        if (strcmp(section, "operations") != 0)
                                add_element(c, find_or_add_child(c, in, attribute_set_name(section)),
                                            "nvpair", 2, reference);
                        continue;
                }
                if (c->word[w][0] == '$' || !split_name_value(c, c->word[w], pair) ||
                    strcmp(section, "operations") == 0)
                        continue;
                const char *const nvpair[] = {"name", pair[0], "value", pair[1]};
                add_element(c, find_or_add_child(c, in, attribute_set_name(section)), "nvpair", 4, nvpair);
        }
}

static void parse_primitive(struct crm_parser *c, const char *name)
{
        const char *agent = c->count > 2 ? c->word[2] : "", *first = strchr(agent, ':'),
                   *last = strrchr(agent, ':');
        struct arena *a = &c->im->arena;
        const char *const attribute[] = {"id",
                                         c->word[1],
                                         "class",
                                         first ? arena_strndup(a, agent, (size_t)(first - agent)) : "ocf",
                                         "provider",
                                         first && first != last
                                                 ? arena_strndup(a, first + 1, (size_t)(last - first - 1))
                                         : first ? ""
                                                 : "heartbeat",
                                         "type",
                                         last ? last + 1 : agent,
                                         "template",
                                         agent[0] == '@' ? agent + 1 : ""};

        parse_sections(c, add_element(c, c->root, name, 10, attribute), 3);
}

/* Parses "group ID MEMBER... meta ...". clone and ms have the same form with one member. */
static void parse_group_or_clone(struct crm_parser *c, const char *name)
{
        const char *const id[] = {"id", c->word[1]};
        struct directive *e = add_element(c, c->root, name, 2, id);
        size_t w = 2;

        for (; w < c->count && !is_section_keyword(c->word[w]); w++) {
                const char *const member[] = {"id", c->word[w]};
                if (!strchr(c->word[w], '='))
                        add_element(c, e, "resource_ref", 2, member);
        }
        parse_sections(c, e, w);
}

static void parse_bundle(struct crm_parser *c)
{
        struct directive *e = add_element(c, c->root, "bundle", 2, (const char *const[]){"id", c->word[1]});

        for (size_t w = 2; w + 1 < c->count; w++)
                if (strcmp(c->word[w], "primitive") == 0)
                        add_element(c, e, "resource_ref", 2, (const char *const[]){"id", c->word[w + 1]});
}

/* Returns word `w` without its final colon, or NULL if it does not end in one. */
static const char *parse_colon_label(struct crm_parser *c, size_t w)
{
        size_t n = w < c->count ? strlen(c->word[w]) : 0;

        return n && c->word[w][n - 1] == ':' ? arena_strndup(&c->im->arena, c->word[w], n - 1) : nullptr;
}

/* Returns the value of NAME=VALUE or $NAME=VALUE among the words from `w` to `end`, or "". */
static const char *find_option_value(const struct crm_parser *c, size_t w, size_t end, const char *name)
{
        size_t n = strlen(name);

        for (; w < end; w++) {
                const char *word = c->word[w] + (c->word[w][0] == '$');
                if (strncmp(word, name, n) == 0 && word[n] == '=')
                        return word + n + 1;
        }
        return "";
}

/* Returns the index of the first `word` at or after `w`, or the number of words if there is none. */
static size_t find_word(const struct crm_parser *c, size_t w, const char *word)
{
        while (w < c->count && strcmp(c->word[w], word) != 0)
                w++;
        return w;
}

/* Returns the index of the score, which is a word that ends in a colon, or 0 if there is none. */
static size_t find_score(struct crm_parser *c, size_t w, size_t end)
{
        while (w < end && !parse_colon_label(c, w))
                w++;
        return w < end ? w : 0;
}

/* Parses "[$role=ROLE] SCORE: EXPRESSION [and|or EXPRESSION]...". */
static void parse_rule(struct crm_parser *c, struct directive *location, size_t w, size_t end)
{
        size_t s = find_score(c, w, end);
        bool any = find_word(c, w, "or") < end;
        const char *label = s ? parse_colon_label(c, s) : "";
        bool named = isalpha((unsigned char)*label) && pcm_parse_score(label) == 0;
        const char *const attribute[] = {
                named ? "score-attribute" : "score",  label,        "role",
                find_option_value(c, w, end, "role"), "boolean-op", any ? "or" : "and"};
        struct directive *rule = add_element(c, location, "rule", 6, attribute);

        for (w = s ? s + 1 : w; w < end;) {
                size_t next = find_word(c, w, any ? "or" : "and"), n = (next < end ? next : end) - w;
                const char *operation = n == 2 || n == 3 ? c->word[w + (n == 3)] : "",
                           *colon = strchr(operation, ':');
                const char *const expression[] = {
                        "attribute",
                        n == 2 || n == 3 ? c->word[w + (n == 2)] : "",
                        "operation",
                        colon ? colon + 1 : operation,
                        "type",
                        colon ? arena_strndup(&c->im->arena, operation, (size_t)(colon - operation)) : "",
                        "value",
                        n == 3 ? c->word[w + 2] : ""};
                add_element(c, rule, "expression", 8, expression);
                w += n + 1;
        }
}

/* Parses "location ID RESOURCE [role=ROLE] SCORE: NODE", or the form with rules in place of the score. */
static void parse_location(struct crm_parser *c)
{
        size_t rule = find_word(c, 3, "rule"), end = rule < c->count ? rule : c->count,
               s = find_score(c, 3, end);
        const char *resource = c->count > 2 ? c->word[2] : "";
        size_t n = strlen(resource);
        bool pattern = n > 2 && resource[0] == '/' && resource[n - 1] == '/';
        const char *const attribute[] = {"id",
                                         c->word[1],
                                         pattern ? "rsc-pattern" : "rsc",
                                         pattern ? arena_strndup(&c->im->arena, resource + 1, n - 2)
                                                 : resource,
                                         "score",
                                         s ? parse_colon_label(c, s) : "",
                                         "node",
                                         s && s + 1 < end ? c->word[s + 1] : "",
                                         "role",
                                         find_option_value(c, 3, end, "role")};
        struct directive *e = add_element(c, c->root, "rsc_location", 10, attribute);

        for (; rule < c->count; rule = end) {
                end = find_word(c, rule + 1, "rule");
                parse_rule(c, e, rule + 1, end);
        }
}

/* Returns whether the members of the set that begins with the bracket in word `w` depend on each other. */
static bool is_sequential_set(const struct crm_parser *c, size_t w)
{
        size_t end = w;

        while (end < c->count && !strpbrk(c->word[end], ")]"))
                end++;
        return text_starts_with(find_option_value(c, w, end < c->count ? end + 1 : end, "sequential"),
                                "true");
}

/* Parses "order ID SCORE: A[:ACTION] B..." or "colocation ID SCORE: A[:ROLE] B...". `qualifier` is "action"
 * or "role". The resources are stored in resource sets, as in XML. A new set begins at each bracket, and
 * wherever the action or role changes. If there are only two resources, each gets its own set, so that the
 * first is placed relative to the second; within one set, the direction would be reversed. */
static void parse_order_or_colocation(struct crm_parser *c, const char *name, const char *qualifier)
{
        struct arena *a = &c->im->arena;
        size_t s = find_score(c, 2, c->count < 3 ? c->count : 3), first = s ? s + 1 : 2, resources = 0;
        const char *const attribute[] = {"id",
                                         c->word[1],
                                         "score",
                                         s ? parse_colon_label(c, s) : "INFINITY",
                                         "symmetrical",
                                         find_option_value(c, first, c->count, "symmetrical"),
                                         "node-attribute",
                                         find_option_value(c, first, c->count, "node-attribute")};
        struct directive *e = add_element(c, c->root, name, 8, attribute), *set = nullptr;
        bool bracket = false, sequential = true, any = false;
        const char *action = "";

        for (size_t w = first; w < c->count; w++)
                resources += !strchr(c->word[w], '=');
        for (size_t w = first; w < c->count; w++) {
                const char *word = c->word[w] + strspn(c->word[w], "([");
                if (word != c->word[w]) {
                        bracket = true;
                        sequential = is_sequential_set(c, w);
                        any = c->word[w][0] == '[';
                        set = nullptr;
                }
                size_t n = strcspn(word, ":)]");
                const char *value =
                        word[n] == ':' ? arena_strndup(a, word + n + 1, strcspn(word + n + 1, ")]")) : "";
                if (n && !strchr(word, '=')) {
                        if (resources == 2 && !*value && strcmp(qualifier, "action") == 0)
                                /* As in Pacemaker, the second resource's action defaults to that of the
                                 * first. */
                                value = action;
                        if (!set || (resources == 2 && !bracket) || strcmp(value, action) != 0)
                                set = add_element(c, e, "resource_set", 6,
                                                  (const char *const[]){qualifier, value, "sequential",
                                                                        sequential ? "true" : "false",
                                                                        "require-all",
                                                                        any ? "false" : "true"});
                        action = value;
                        add_element(c, set, "resource_ref", 2,
                                    (const char *const[]){"id", arena_strndup(a, word, n)});
                }
                if (strpbrk(word, ")]")) {
                        bracket = any = false;
                        sequential = true;
                        set = nullptr;
                }
        }
}

/* Parses "fencing_topology [NODE:|pattern:REGEX|attr:NAME=VALUE] DEVICE[,DEVICE]... ...". Each list of
 * devices is one level. */
static void parse_fencing_topology(struct crm_parser *c)
{
        struct directive *e = add_element(c, c->root, "fencing-topology", 0, nullptr);
        const char *kind = "target-pattern", *target = ".", *pair[2] = {"", ""};
        int index = 0;

        for (size_t w = 1; w < c->count; w++) {
                const char *word = c->word[w], *label = parse_colon_label(c, w);
                if (label || strchr(word, ':')) {
                        word = label ? label : word;
                        kind = !strchr(word, ':')                   ? "target"
                               : text_starts_with(word, "pattern:") ? "target-pattern"
                                                                    : "target-attribute";
                        target = strchr(word, ':') ? strchr(word, ':') + 1 : word;
                        if (strcmp(kind, "target-attribute") == 0 && split_name_value(c, target, pair))
                                target = pair[0];
                        index = 0;
                        continue;
                }
                const char *const level[] = {
                        kind,      target, "index",        arena_format(&c->im->arena, "%d", ++index),
                        "devices", word,   "target-value", pair[1]};
                add_element(c, e, "fencing-level", 8, level);
        }
}

static void parse_node(struct crm_parser *c)
{
        const char *id = "";
        size_t w = 1;

        /* Read the optional node ID before the name. A node can be written as "1: alpha", "$id=1 alpha" or
         * "alpha:normal". */
        for (; w < c->count &&
               (c->word[w][0] == '$' || c->word[w][strlen(c->word[w]) - (*c->word[w] != '\0')] == ':');
             w++) {
                const char *text = c->word[w] + (text_starts_with(c->word[w], "$id=") ? 4 : 0);
                id = arena_strndup(&c->im->arena, text, strcspn(text, ":"));
        }
        const char *name =
                w < c->count ? arena_strndup(&c->im->arena, c->word[w], strcspn(c->word[w], ":")) : "";
        const char *const attribute[] = {
                "uname", name,   "id",
                id,      "type", w < c->count && strstr(c->word[w], ":remote") ? "remote" : ""};
        struct directive *e = add_element(c, c->root, "node", 6, attribute);
        if (w + 1 < c->count)
                parse_sections(c, e, w + 1);
}

/* Skips the prefix "sudo crm configure", which each line has if the input is a setup script. */
static void skip_crm_command_prefix(struct crm_parser *c)
{
        static const char *const words[] = {"sudo", "crm", "configure"};

        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                if (c->count && strcmp(c->word[0], words[i]) == 0) {
                        c->word++;
                        c->count--;
                }
}

static void parse_statement(struct crm_parser *c)
{
        const char *word = c->count < 2 ? "" : c->word[0]; /* A keyword without arguments defines nothing. */

        if (TEXT_IS_ONE_OF(word, "property", "rsc_defaults", "op_defaults"))
                parse_sections(
                        c,
                        add_element(c, c->root, word[0] == 'p' ? "cluster_property_set" : word, 0, nullptr),
                        1);
        else if (strcmp(word, "node") == 0)
                parse_node(c);
        else if (strcmp(word, "primitive") == 0)
                parse_primitive(c, word);
        else if (strcmp(word, "rsc_template") == 0)
                parse_primitive(c, "template");
        else if (TEXT_IS_ONE_OF(word, "group", "clone"))
                parse_group_or_clone(c, word);
        else if (TEXT_IS_ONE_OF(word, "ms", "master"))
                parse_group_or_clone(c, "master");
        else if (strcmp(word, "location") == 0)
                parse_location(c);
        else if (strcmp(word, "order") == 0)
                parse_order_or_colocation(c, "rsc_order", "action");
        else if (TEXT_IS_ONE_OF(word, "colocation", "collocation"))
                parse_order_or_colocation(c, "rsc_colocation", "role");
        else if (strcmp(word, "bundle") == 0)
                parse_bundle(c);
        else if (TEXT_IS_ONE_OF(word, "fencing_topology", "fencing-topology"))
                parse_fencing_topology(c);
        else if (strcmp(word, "rsc_ticket") == 0)
                add_element(c, c->root, word, 2, (const char *const[]){"id", c->word[1]});
        else if (TEXT_IS_ONE_OF(word, "xml", "pcs"))
                add_element(c, c->root, "unreadable", 2, (const char *const[]){"keyword", word});
        else
                add_element(c, c->root, c->word[0], 0, nullptr);
}

/* Splits the line into space-separated words. A quote can begin inside a word. */
static void split_line_into_words(struct crm_parser *c, char *line)
{
        c->word = arena_alloc(&c->im->arena, (strlen(line) / 2 + 2) * sizeof(*c->word));
        c->count = 0;
        while (*(line += strspn(line, " \t"))) {
                char *to = line, quote = 0;
                c->word[c->count++] = line;
                for (; *line && (quote || !isspace((unsigned char)*line)); line++) {
                        if (*line == '\\' && line[1] && (!quote || line[1] == quote))
                                *to++ = *++line;
                        else if (quote ? *line == quote : *line == '"' || *line == '\'')
                                quote = quote ? 0 : *line;
                        else
                                *to++ = *line;
                }
                bool ends = !*line;
                *to = '\0';
                if (ends)
                        break;
                line++;
        }
}

static bool is_pcs_heading(const char *line)
{
        static const char *const headings[] = {
                "Cluster Name:", "Corosync Nodes:", "Pacemaker Nodes:", "Resources:",           "Resource: ",
                "Group: ",       "Clone: ",         "Stonith Devices:", "Location Constraints:"};

        for (size_t i = 0; i < ARRAY_SIZE(headings); i++)
                if (text_starts_with(line + strspn(line, " \t"), headings[i]))
                        return true;
        return false;
}

void pcm_parse_crm(struct import *im, const char *path, char *text, struct directive *root)
{
        struct crm_parser c = {.im = im, .root = root, .location = {path, 0}, .comment.arena = &im->arena};
        struct arena_string joined = {.arena = &im->arena};
        int number = 0;

        for (char *line; (line = strsep(&text, "\n"));) {
                size_t n = strlen(line);
                number++;
                while (n && isspace((unsigned char)line[n - 1]))
                        n--;
                bool goes_on = n && line[n - 1] == '\\';
                if (!joined.length && is_pcs_heading(line)) {
                        import_reject_input(
                                im, (struct input_location){path, number},
                                "this is the output of 'pcs config', which haven cannot read; run 'pcs cluster cib cib.xml' on a cluster "
                                "node, and import that file");
                        return;
                }
                if (!joined.length)
                        c.location.line = number;
                const char *sign = line + strspn(line, " \t");
                if (*sign == '#')
                        directive_collect_comment(&c.comment, sign + strspn(sign, "#"));
                else
                        arena_string_append(&joined, "%.*s ", (int)(n - goes_on), line);
                if ((goes_on || (*sign == '#' && joined.length)) && text)
                        continue;
                split_line_into_words(
                        &c, arena_strndup(&im->arena, joined.length ? joined.text : "", joined.length));
                joined.length = 0;
                skip_crm_command_prefix(&c);
                if (c.count)
                        parse_statement(&c);
                else if (!*sign)
                        /* Discard comments that a blank line follows, because they do not describe the next
                         * statement. */
                        directive_take_comments(&c.comment);
        }
}
