/* Builds watches and alerts from the syntax tree. A watch monitors a list of hosts, but the file defines each
 * of its checks only once. This code copies the check's section for each host, inserts the host's name into
 * the copy, and then builds the copy like any other check. */
#include "config/build/build_internal.h"

#include "base/cleanup.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOST_PLACEHOLDER "%h"
#define PORT_PLACEHOLDER "%p"

static char *expand_port_placeholder(char *text, const char *port)
{
        const char *at = port ? strstr(text, PORT_PLACEHOLDER) : nullptr;

        if (!at)
                return text;
        char *result =
                config_xasprintf("%.*s%s%s", (int)(at - text), text, port, at + strlen(PORT_PLACEHOLDER));
        free(text);
        return expand_port_placeholder(result, port);
}

/* Returns a copy of `text` with %h and %p replaced. In a URL, an IPv6 address is enclosed in brackets. */
static char *expand_placeholders(const char *text, const char *host, const char *port, bool url)
{
        const char *at = strstr(text, HOST_PLACEHOLDER);
        char *result = nullptr;
        size_t size;

        if (!at)
                return expand_port_placeholder(config_xstrdup(text), port);
        FILE *to = memory_stream_open(&result, &size);
        for (; (at = strstr(text, HOST_PLACEHOLDER)); text = at + strlen(HOST_PLACEHOLDER)) {
                bool brackets = url && strchr(host, ':') && (at == text || at[-1] != '[');
                fprintf(to, "%.*s%s%s%s", (int)(at - text), text, brackets ? "[" : "", host,
                        brackets ? "]" : "");
        }
        fputs(text, to);
        fclose(to);
        return expand_port_placeholder(result, port);
}

/* Returns true if the setting `setting` is missing from the section `check` and must be set to the monitored
 * host.
 *
 * In a command check, that setting is the list `hosts`, which is appended to the command's arguments. The
 * list is not filled in if the command already contains %h. A command with `style = mon` gets the host even
 * then, because monitors for the program mon expect hosts as their last arguments. Writing `hosts = {}`
 * always prevents the host from being appended. */
static bool defaults_to_host(const struct config_entry *check, const struct config_setting *setting)
{
        const struct config_entry *command = config_entry_find(check, "command"),
                                  *style = config_entry_find(check, "style");

        if (!setting->defaults_to_host || config_entry_find(check, setting->name) ||
            (setting->replaced_by_socket && config_entry_find(check, "socket")))
                return false;
        if (!setting->is_list ||
            (style && style->value_count == 1 && strcmp(style->value[0].text, "mon") == 0))
                return true;
        for (size_t i = 0; command && i < command->value_count; i++)
                if (strstr(command->value[i].text, HOST_PLACEHOLDER))
                        return false;
        return true;
}

static bool has_placeholder(const struct config_entry *setting)
{
        for (size_t i = 0; setting && i < setting->value_count; i++)
                if (strstr(setting->value[i].text, HOST_PLACEHOLDER) ||
                    strstr(setting->value[i].text, PORT_PLACEHOLDER))
                        return true;
        return false;
}

struct config_entry *config_clone_check_for_host(const struct config_entry *check, const char *host,
                                                 const char *port)
{
        struct config_entry *copy = config_entry_new(check->keyword, check->title, check->place);
        const struct config_setting *setting;

        copy->is_section = true;
        for (size_t i = 0; i < check->child_count; i++) {
                const struct config_entry *from = check->child[i];
                const struct config_setting *known =
                        config_find_setting("check", check->title, from->keyword);
                if (known && known->defaults_to_host && known->is_list && from->value_count == 0)
                        continue;
                struct config_entry *to = config_entry_new(from->keyword, from->title, from->place);
                to->is_section = from->is_section;
                for (size_t v = 0; v < from->value_count; v++) {
                        auto_free char *text =
                                expand_placeholders(from->value[v].text, host, port,
                                                    known && known->type == &value_type_allocated_url);
                        config_entry_add_value(to, text, from->value[v].line);
                }
                config_entry_add_child(copy, to);
        }
        for (size_t i = 0; (setting = schema_next_setting("check", check->title, &i));) {
                if (!defaults_to_host(check, setting))
                        continue;
                struct config_entry *to = config_entry_new(setting->name, nullptr, check->place);
                config_entry_add_value(to, host, check->place.line);
                config_entry_add_child(copy, to);
        }
        return copy;
}

char *config_format_check_template(const struct config_entry *check, const struct config_check *built,
                                   const struct config *c)
{
        struct setting_target from = {.object = (void *)built, .config = c};
        char *result = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&result, &size);
        const struct config_setting *row;

        for (size_t i = 0; (row = schema_next_setting("check", check->title, &i));) {
                const struct config_entry *setting = config_entry_find(check, row->name);
                /* Omit a setting that the user did not write, and that was set to the monitored host's
                 * name. */
                if (!setting && (row->defaults_to_host || row->required))
                        continue;
                if (setting &&
                    (has_placeholder(setting) || (row->defaults_to_host && setting->value_count == 0))) {
                        fprintf(to, "%s = %s", row->name, row->is_list ? "{" : "");
                        for (size_t v = 0; v < setting->value_count; v++) {
                                fputs(v ? ", " : "", to);
                                config_print_quoted(setting->value[v].text, to);
                        }
                        fputs(row->is_list ? "}\n" : "\n", to);
                        continue;
                }
                auto_free char *text = config_format_setting(row, &from);
                if (text && strcmp(text, "{}") != 0 && strcmp(text, "\"\"") != 0 && text[0] != '\0')
                        fprintf(to, "%s = %s\n", row->name, text);
        }
        fclose(to);
        return result;
}

bool config_check_is_per_host(const struct config_entry *check)
{
        const struct config_setting *setting;

        for (size_t i = 0; i < check->child_count; i++)
                if (has_placeholder(check->child[i]))
                        return true;
        for (size_t i = 0; (setting = schema_next_setting("check", check->title, &i));)
                if (defaults_to_host(check, setting))
                        return true;
        return false;
}

static void build_service_check(struct config_tree *t, const struct config_entry *e,
                                const struct config_watch *w, struct config_service *s, struct config *c)
{
        struct config_watch_check *k = &s->check[s->check_count];
        bool good = true;

        /* pointers: NOLINTNEXTLINE(bugprone-sizeof-expression) */
        k->check = config_xcalloc(w->host_count + 1, sizeof(*k->check));
        for (size_t h = 0; h < w->host_count && good; h++) {
                size_t errors_before = t->error_count;
                struct config_entry *mine = config_clone_check_for_host(e, w->host[h], nullptr);
                k->check[h] = config_xcalloc(1, sizeof(**k->check));
                good = config_build_check(t, mine, k->check[h], c) && t->error_count == errors_before &&
                       !config_error_limit_reached(t);
                k->check[h]->patient = false; /* A watch only reports. */
                config_entry_free(mine);
        }
        s->check_count++;
        if (!k->check[0])
                return;
        k->type = k->check[0]->type;
        text_copy(k->name, sizeof(k->name), k->check[0]->name);
        if (!good)
                return;
        k->text = config_format_check_template(e, k->check[0], c);
        if (w->host_count > 1 && !config_check_is_per_host(e))
                config_error(
                        t, e->place,
                        "check %s would test the same target for every host of the watch; in the settings "
                        "of the check, write %s where the host's name or address belongs",
                        k->name, HOST_PLACEHOLDER);
        for (size_t i = 0; i + 1 < s->check_count; i++)
                if (strcmp(s->check[i].name, k->name) == 0)
                        config_error(t, e->place,
                                     "check '%s' is already defined in this service; give one of the two "
                                     "checks a different name, for example name = front",
                                     k->name);
}

static int compare_checks_by_name(const void *a, const void *b)
{
        const struct config_watch_check *x = a, *y = b;

        return strcmp(x->name, y->name);
}

static void build_watch_service(struct config_tree *t, const struct config_entry *e, struct config_watch *w,
                                struct config *c)
{
        struct config_service *s = &w->service[w->service_count];

        for (size_t i = 0; i < w->service_count; i++)
                if (e->title && strcmp(w->service[i].name, e->title) == 0) {
                        config_report_duplicate(t, e, e->title, w->service[i].place,
                                                "merge the two sections or rename one service");
                        return;
                }
        w->service_count++;
        s->place = e->place;
        config_parse_section_name(t, e, s->name, sizeof(s->name));
        config_build_settings(t, e, "watch service", nullptr, s, c);
        s->check = config_xcalloc(e->child_count + 1, sizeof(*s->check));
        for (size_t i = 0; i < e->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *child = e->child[i];
                if (!child->is_section || strcmp(child->keyword, "check") != 0)
                        continue;
                if (s->check_count == CHECKS_MAX) {
                        config_error(t, child->place,
                                     "service %s has too many checks; the maximum is %d per service", s->name,
                                     CHECKS_MAX);
                        break;
                }
                build_service_check(t, child, w, s, c);
        }
        if (s->check_count == 0 && !t->incomplete)
                config_error(
                        t, e->place,
                        "service %s has no check; add one, for example check http { url = \"http://%%h/\" }",
                        s->name);
        qsort(s->check, s->check_count, sizeof(*s->check), compare_checks_by_name);
}

static int compare_services_by_name(const void *a, const void *b)
{
        return strcmp(a, b); /* The name is the first member of the struct. */
}

void config_build_watch(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        struct config_watch *w = &c->watch[c->watch_count];

        if (e->title && config_find_watch(c, e->title) >= 0) {
                config_report_duplicate(t, e, e->title, c->watch[config_find_watch(c, e->title)].place,
                                        "merge the two sections or rename one watch");
                return;
        }
        c->watch_count++;
        w->place = e->place;
        config_parse_section_name(t, e, w->name, sizeof(w->name));
        config_build_settings(t, e, "watch", nullptr, w, c);
        while (w->host && w->host[w->host_count])
                w->host_count++;
        w->service = config_xcalloc(e->child_count + 1, sizeof(*w->service));
        for (size_t i = 0; i < e->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *child = e->child[i];
                if (!child->is_section || strcmp(child->keyword, "service") != 0)
                        continue;
                if (w->service_count == SERVICES_MAX) {
                        config_error(t, child->place,
                                     "watch %s has too many services; the maximum is %d per watch", w->name,
                                     SERVICES_MAX);
                        break;
                }
                build_watch_service(t, child, w, c);
        }
        if (w->service_count == 0 && !t->incomplete)
                config_error(t, e->place,
                             "watch %s: the section has no service; add service NAME { check ... { } }",
                             w->name);
        qsort(w->service, w->service_count, sizeof(*w->service), compare_services_by_name);
}

/* Alerts. */

static int parse_alert_type(const char *word)
{
        for (int k = 0; k < ALERT_TYPE_COUNT; k++)
                if (strcmp(config_alert_type_name((enum alert_type)k), word) == 0)
                        return k;
        return -1;
}

void config_build_alert(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        struct config_alert *a = &c->alert[c->alert_count];
        int kind = parse_alert_type(e->title ? e->title : "");

        if (kind < 0) {
                config_error(t, e->place, "unknown alert type '%s'; use exec, mail, webhook, mon or journal",
                             e->title ? e->title : "");
                return;
        }
        a->type = (enum alert_type)kind;
        a->place = e->place;
        config_build_settings(t, e, "alert", e->title, a, c);
        if (!config_entry_find(e, "on"))
                a->on = ALERT_DEFAULT_EVENTS;
        for (size_t i = 0; a->name[0] && i < c->alert_count; i++)
                if (strcmp(c->alert[i].name, a->name) == 0)
                        config_error(t, e->place,
                                     "the alert name '%s' is already in use; choose a different name",
                                     a->name);
        c->alert_count++;
}

static int compare_string_lists(char *const *a, char *const *b)
{
        for (; a && b && *a && *b; a++, b++)
                if (strcmp(*a, *b) != 0)
                        return strcmp(*a, *b);
        return (a && *a) - (b && *b);
}

static int compare_alerts(const void *a, const void *b)
{
        const struct config_alert *x = a, *y = b;
        int order = x->type != y->type ? (int)x->type - (int)y->type : strcmp(x->name, y->name);

        if (order == 0)
                order = compare_string_lists(x->argv, y->argv);
        if (order == 0)
                order = compare_string_lists(x->to, y->to);
        if (order == 0)
                order = strcmp(x->url, y->url);
        if (order == 0)
                order = compare_string_lists(x->subjects, y->subjects);
        return order != 0 ? order : x->place.line - y->place.line;
}

static bool is_alert_name_taken(const struct config *c, const char *name)
{
        for (size_t i = 0; i < c->alert_count; i++)
                if (strcmp(c->alert[i].name, name) == 0)
                        return true;
        return false;
}

void config_sort_and_name_alerts(struct config_tree *t, struct config *c)
{
        qsort(c->alert, c->alert_count, sizeof(*c->alert), compare_alerts);
        for (size_t i = 0; i < c->alert_count; i++) {
                const char *kind = config_alert_type_name(c->alert[i].type);
                char name[NAME_SIZE];
                if (c->alert[i].name[0])
                        continue;
                snprintf(name, sizeof(name), "%s", kind);
                for (int n = 2; is_alert_name_taken(c, name); n++)
                        snprintf(name, sizeof(name), "%s-%d", kind, n);
                text_copy(c->alert[i].name, sizeof(c->alert[i].name), name);
        }
        qsort(c->alert, c->alert_count, sizeof(*c->alert), compare_alerts);
}
