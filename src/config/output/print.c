/* Prints a configuration in its canonical form, from which the digest is computed. */
#include "config/config.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/output/print_internal.h"
#include "config/parser/scanner.h"
#include "config/parser/syntax_tree.h"
#include "config/resource_type.h"

#include <assert.h>
#include <string.h>

/* Returns whether the setting that `line` begins with must be left out of the check. */
static bool is_omitted(const struct config *c, const struct config_check *check, const char *line)
{
        return c->omits_default_timeouts && check->patient && text_starts_with(line, "timeout");
}

void config_print_settings(const char *section, const char *kind, const void *object, const struct config *c,
                           const char *indent, FILE *to)
{
        const struct setting_target from = {.object = (void *)object, .config = c};
        const struct config_setting *setting;

        for (size_t i = 0; (setting = schema_next_setting(section, kind, &i));) {
                if (strcmp(section, "check") == 0 && is_omitted(c, object, setting->name))
                        continue;
                auto_free char *text = config_format_setting(setting, &from);
                if (text && strcmp(text, "{}") != 0 && strcmp(text, "\"\"") != 0 && text[0] != '\0')
                        fprintf(to, "%s%s = %s\n", indent, setting->name, text);
        }
}

static void print_checks(const struct config *c, const struct config_check *check, size_t count, FILE *to)
{
        for (size_t i = 0; i < count; i++) {
                const char *kind = config_check_type_name(check[i].type);

                fprintf(to, "    check %s {\n", kind);
                config_print_settings("check", kind, &check[i], c, "        ", to);
                fputs("    }\n", to);
        }
}

static void print_node(const struct config *c, const struct config_node *n, FILE *to)
{
        fprintf(to, "node %s {\n", n->name);
        config_print_settings("node", nullptr, n, c, "    ", to);
        print_checks(c, n->check, n->check_count, to);
        fputs("}\n", to);
}

static void print_group(const struct config *c, const struct config_group *g, FILE *to)
{
        fprintf(to, "\ngroup %s {\n", g->name);
        config_print_settings("group", nullptr, g, c, "    ", to);
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                const char *kind = config_resource_type_name(r->kind);
                fprintf(to, "    %s ", kind);
                config_print_quoted(r->name, to);
                fputs(" {\n", to);
                if (resource_type_of(r)->print)
                        resource_type_of(r)->print(c, r, to);
                else
                        config_print_settings(kind, nullptr, r, c, "        ", to);
                fputs("    }\n", to);
        }
        print_checks(c, g->check, g->check_count, to);
        fputs("}\n", to);
}

static void print_service(const struct config *c, const struct config_service *s, FILE *to)
{
        fprintf(to, "    service %s {\n", s->name);
        config_print_settings("watch service", nullptr, s, c, "        ", to);
        for (size_t i = 0; i < s->check_count; i++) {
                fprintf(to, "        check %s {\n", config_check_type_name(s->check[i].type));
                for (const char *line = s->check[i].text; line && *line; line += strcspn(line, "\n") + 1)
                        fprintf(to, "            %.*s\n", (int)strcspn(line, "\n"), line);
                fputs("        }\n", to);
        }
        fputs("    }\n", to);
}

static void print_watch(const struct config *c, const struct config_watch *w, FILE *to)
{
        fprintf(to, "\nwatch %s {\n", w->name);
        config_print_settings("watch", nullptr, w, c, "    ", to);
        for (size_t i = 0; i < w->service_count; i++)
                print_service(c, &w->service[i], to);
        fputs("}\n", to);
}

/* Prints a section without subsections: its heading, such as "node alpha {", its settings and the closing
 * brace. */
static void print_section(const struct config *c, const char *section, const char *kind, const char *title,
                          const void *object, FILE *to)
{
        fprintf(to, "%s%s%s {\n", section, title ? " " : "", title ? title : "");
        config_print_settings(section, kind, object, c, "    ", to);
        fputs("}\n", to);
}

void config_print(const struct config *c, FILE *to)
{
        const char *arbiter = config_arbiter_type_name(c->arbiter.type);

        print_section(c, "cluster", nullptr, c->cluster, c, to);
        /* config_renumber_nodes() leaves a nameless entry in place of a node that has been removed. */
        for (size_t i = 0; i < c->node_count; i++)
                if (c->node[i].name[0])
                        print_node(c, &c->node[i], to);
        print_section(c, "arbiter", arbiter, arbiter, &c->arbiter, to);
        if (c->watchdog.present)
                print_section(c, "watchdog", nullptr, nullptr, &c->watchdog, to);
        if (c->web.present)
                print_section(c, "web", nullptr, nullptr, &c->web, to);
        for (size_t i = 0; i < c->fence_count; i++)
                print_section(c, "fence", nullptr, c->fence[i].name, &c->fence[i], to);
        for (size_t i = 0; i < c->group_count; i++)
                print_group(c, &c->group[i], to);
        for (size_t i = 0; i < c->watch_count; i++)
                print_watch(c, &c->watch[i], to);
        for (size_t i = 0; i < c->alert_count; i++) {
                const char *kind = config_alert_type_name(c->alert[i].type);
                fputs("\n", to);
                print_section(c, "alert", kind, kind, &c->alert[i], to);
        }
}

char *config_reparsable_text(const struct config *c)
{
        static const char *const times[] = {"\n    heartbeat = ", "\n    dead = ", "\n    warn = "};
        auto_free struct config *copy = config_xcalloc(1, sizeof(*copy));
        char *text = nullptr;
        size_t size = 0;
        FILE *to = memory_stream_open(&text, &size);

        *copy = *c;
        copy->omits_default_timeouts = true;
        config_print(copy, to);
        fclose(to);
        for (size_t i = 0; c->timing_unset && i < ARRAY_SIZE(times); i++) {
                /* The cluster section is printed first, so the first match is its setting and not one of
                 * another section. */
                char *line = strstr(text, times[i]);
                assert(line);
                const char *next = strchr(line + 1, '\n');
                memmove(line, next, strlen(next) + 1);
        }
        return text;
}

/* Prints a director, with its pools and virtual services, in canonical form. */

void config_print_pool(const struct config *c, const struct config_pool *p, FILE *to)
{
        fprintf(to, "        pool %s {\n", p->name);
        config_print_settings("pool", nullptr, &p->server_defaults, c, "            ", to);
        for (size_t i = 0; i < p->server_count; i++) {
                fputs("            real ", to);
                config_print_quoted(p->server[i].name, to);
                fputs(" {\n", to);
                config_print_settings("real", nullptr, &p->server[i], c, "                ", to);
                fputs("            }\n", to);
        }
        for (size_t i = 0; i < p->check_count; i++) {
                fprintf(to, "            check %s {\n", config_check_type_name(p->check[i].check[0]->type));
                for (const char *line = p->check[i].text; line && *line; line += strcspn(line, "\n") + 1)
                        if (!is_omitted(c, p->check[i].check[0], line))
                                fprintf(to, "                %.*s\n", (int)strcspn(line, "\n"), line);
                fputs("            }\n", to);
        }
        fputs("        }\n", to);
}

void config_print_virtual_service(const struct config *c, const struct config_virtual_service *v, FILE *to)
{
        fputs("        virtual ", to);
        config_print_quoted(v->name, to);
        fputs(" {\n", to);
        config_print_settings("virtual", nullptr, v, c, "            ", to);
        fputs("        }\n", to);
}

void config_print_director(const struct config *c, const struct config_director *d, FILE *to)
{
        config_print_settings("director", nullptr, d, c, "        ", to);
        for (size_t i = 0; i < d->pool_count; i++)
                config_print_pool(c, &d->pool[i], to);
        for (size_t i = 0; i < d->virtual_count; i++)
                config_print_virtual_service(c, &d->virtual[i], to);
}

/* --- Reading the canonical text --- */

/* Splits canonical configuration text into lines, and tracks the enclosing sections. */

/* The stack of enclosing sections. For "check http", the name is "check" and the type is "http". */
struct section_stack {
        int depth;
        char name[SCAN_DEPTH_MAX + 1][NAME_SIZE], type[SCAN_DEPTH_MAX + 1][NAME_SIZE];
};

static void push_section(struct section_stack *s, const char *line)
{
        char word[NAME_SIZE] = "", head[2 * NAME_SIZE + 1];

        s->depth++;
        assert(s->depth <= SCAN_DEPTH_MAX);
        s->type[s->depth][0] = '\0';
        /* Copy the line first. sscanf() calls strlen() on its input, which here would be all the remaining
         * text. */
        snprintf(head, sizeof(head), "%.*s", (int)strcspn(line, "{\n"), line);
        sscanf(head, "%31s %31[^ ]", word, s->type[s->depth]);
        strcpy(s->name[s->depth], schema_subsection_name(s->name[s->depth - 1], word));
}

static const struct config_setting *find_setting(const struct section_stack *s, const char *name, size_t n)
{
        const struct config_setting *setting;

        for (size_t i = 0; (setting = schema_next_setting(s->name[s->depth], s->type[s->depth], &i));)
                if (strncmp(setting->name, name, n) == 0 && setting->name[n] == '\0')
                        return setting;
        return nullptr;
}

void config_for_each_line(const char *text, config_line_fn *on_line, void *user)
{
        struct section_stack s = {.depth = 0};

        while (*text) {
                struct config_line line = {.text = text, .length = strcspn(text, "\n")};
                const char *end = text + line.length, *word = text + strspn(text, " ");
                size_t n = strcspn(word, " \n");
                if (word < end && *word == '}') {
                        s.depth--;
                } else if (text_starts_with(word + n, " = ")) {
                        line.setting = find_setting(&s, word, n);
                        line.value = word + n + 3;
                } else if (word < end && end[-1] == '{') {
                        push_section(&s, word);
                }
                on_line(user, &line);
                text = end + (*end == '\n');
        }
}
