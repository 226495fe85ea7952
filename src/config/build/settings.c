/* Stores the settings and the name of one section, and reports unknown keywords. Used by the other build
 * files. */
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/build/build_internal.h"
#include "config/node_attributes.h"
#include "config/output/secret.h"
#include "config/parser/unicode.h"
#include "config/resource/ocf.h"
#include "config/resource_type.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define REASON_SIZE 256
/* Buffer size for a value that is quoted in an error message. The limit leaves space for the explanation. */
#define QUOTED_VALUE_SIZE 200

static void store_value(struct config_tree *t, const struct config_setting *setting,
                        const struct setting_target *to, const struct config_entry *e,
                        const struct config_value *v)
{
        char why[REASON_SIZE], trap[CONFUSABLE_TEXT_SIZE], shown[QUOTED_VALUE_SIZE];

        if (setting->type->parse(setting, to, v->text, why, sizeof(why)) == 0)
                return;
        /* If the value contains a look-alike character, such as a typographic quote, say so in the error.
         * Otherwise the rejected value could look identical to the spelling that the error recommends. */
        bool misleads = unicode_has_confusable(v->text, trap) && !strstr(why, trap);
        /* Mask secrets, because the message may be logged. */
        auto_free char *masked = secret_mask_raw_value(setting, v->text);
        bool whole = text_copy(shown, sizeof(shown), masked);
        config_error(t, (struct config_location){e->place.file, v->line}, "%s: '%s%s' %s%s%s", setting->name,
                     shown, whole ? "" : "...", why, misleads ? "; note that " : "", misleads ? trap : "");
}

static void store_setting_values(struct config_tree *t, const struct config_setting *setting,
                                 const struct setting_target *to, const struct config_entry *e)
{
        if (!setting->is_list && e->value_count != 1) {
                if (e->value_count == 0)
                        config_error(t, e->place, "%s is empty; this setting requires %s", setting->name,
                                     setting->type->name);
                else
                        config_error(t, e->place, "%s requires exactly one value, but has %zu values",
                                     setting->name, e->value_count);
                return;
        }
        if (setting->is_list && e->value_count == 0)
                config_error(t, e->place, "%s is empty; specify one value or a list such as {a, b}",
                             setting->name);
        if (setting->type == &value_type_nodes && t->incomplete)
                /* Some node sections may not have been built, so valid node names could be reported as
                 * unknown. */
                return;
        for (size_t i = 0; i < e->value_count && !config_error_limit_reached(t); i++)
                store_value(t, setting, to, e, &e->value[i]);
}

static void store_repeated_setting(struct config_tree *t, const struct config_setting *setting,
                                   const struct setting_target *to, const struct config_entry *section)
{
        for (size_t i = 0; i < section->child_count; i++)
                if (!section->child[i]->is_section && strcmp(section->child[i]->keyword, setting->name) == 0)
                        store_setting_values(t, setting, to, section->child[i]);
}

static void store_default(const struct config_setting *setting, const struct setting_target *to)
{
        char why[REASON_SIZE];

        if (!setting->default_value || !setting->default_value[0] || setting->default_value[0] == '<')
                return;
        int error = setting->type->parse(setting, to, setting->default_value, why, sizeof(why));
        assert(!error); /* A failure means that a default in the schema is invalid. */
}

const struct config_setting *config_find_setting(const char *section, const char *kind, const char *name)
{
        const struct config_setting *setting;

        for (size_t i = 0; (setting = schema_next_setting(section, kind, &i));)
                if (strcmp(setting->name, name) == 0)
                        return setting;
        return nullptr;
}

void config_report_duplicate(struct config_tree *t, const struct config_entry *e, const char *name,
                             struct config_location first, const char *advice)
{
        char place[LOCATION_TEXT_SIZE];

        config_error(t, e->place, "%s '%s' is already defined on %s; %s", e->keyword, name,
                     config_format_location(t, e->place.file, first, place), advice);
}

/* Formats the keyword and title of a section for messages. */
static const char *format_section_label(const struct config_entry *e, char *text, size_t size)
{
        snprintf(text, size, "%s%s%s", e->keyword, e->title ? " " : "", e->title ? e->title : "");
        return text;
}

/* Returns the name of a section in which the entry would be valid, or NULL. */
static const char *find_section_accepting_entry(const char *section, const struct config_entry *e)
{
        const char *home = nullptr;
        const struct config_setting *setting;
        size_t n = strlen(section);

        if (e->is_section && strcmp(section, "watch") == 0 && strcmp(e->keyword, "check") == 0)
                return "service";
        if (e->is_section)
                return config_parse_resource_type(e->keyword) != RESOURCE_NONE ||
                                       strcmp(e->keyword, "check") == 0
                               ? "group"
                               : nullptr;
        for (size_t i = 0; (setting = schema_setting_at(i)); i++)
                if (strcmp(setting->name, e->keyword) == 0 &&
                    (!home || strncmp(setting->section, section, n) == 0)) {
                        home = setting->section;
                        if (strncmp(home, section, n) == 0)
                                /* Best match: the same keyword with another type, such as "check http" for
                                 * "check tcp". */
                                break;
                }
        return home;
}

/* Reports an entry whose keyword is unknown in this section, or a setting that is written as a section or
 * vice versa. */
void config_report_unknown_entry(struct config_tree *t, const struct config_entry *section, const char *name,
                                 const char *kind, const struct config_entry *e)
{
        const char *known[2 * SECTION_SETTINGS_MAX];
        size_t settings = 0;
        const struct config_setting *setting;
        char what[128], advice[96] = "";

        while (settings < SECTION_SETTINGS_MAX && (setting = schema_next_setting(name, kind, &settings)))
                known[settings - 1] = setting->name;
        size_t count = settings + schema_list_subsections(name, &known[settings]);
        if (text_index(e->keyword, known, count) >= 0) {
                if (e->is_section)
                        config_error(t, e->place, "%s is a setting and requires '='; write %s = VALUE",
                                     e->keyword, e->keyword);
                else
                        config_error(t, e->place, "%s is a section, not a setting; write %s%s { ... }",
                                     e->keyword, e->keyword,
                                     schema_section_has_title(e->keyword) ? " NAME" : "");
                return;
        }
        if (config_parse_resource_type(name) != RESOURCE_NONE &&
            text_list_contains("optional,stopped", e->keyword)) {
                config_error(t, e->place,
                             "%s: '%s' is not allowed, because a group must not run without a resource of "
                             "this type; only address, service, process, script and ocf accept the setting",
                             format_section_label(section, what, sizeof(what)), e->keyword);
                return;
        }
        const char *home = find_section_accepting_entry(name, e),
                   *suggestion = config_suggest_spelling(e->keyword, known, count);
        if (suggestion)
                snprintf(advice, sizeof(advice), "; did you mean %s?", suggestion);
        else if (home && strcmp(home, section->keyword) != 0)
                snprintf(advice, sizeof(advice), "; this setting belongs in the section %s { }", home);
        if (section->keyword[0] == '\0')
                config_error(t, e->place, "unknown section '%s'%s", e->keyword, advice);
        else
                config_error(t, e->place, "%s: unknown setting '%s'%s",
                             format_section_label(section, what, sizeof(what)), e->keyword, advice);
}

/* Returns true if the section accepts settings that the schema does not list, such as the parameters of an
 * OCF agent. */
static bool section_takes_parameters(const char *section)
{
        enum resource_type_id kind = config_parse_resource_type(section);

        return kind != RESOURCE_NONE && resource_types[kind]->add_parameter;
}

void config_build_settings(struct config_tree *t, const struct config_entry *section, const char *name,
                           const char *kind, void *object, const struct config *c)
{
        const struct setting_target *to = &(struct setting_target){.object = object, .config = c};
        const char *inside[SECTION_SETTINGS_MAX];
        size_t sections = schema_list_subsections(name, inside);
        const struct config_setting *setting;
        char what[128];

        for (size_t i = 0; (setting = schema_next_setting(name, kind, &i));) {
                const struct config_entry *e = config_entry_find(section, setting->name);
                if (e && e->is_section)
                        e = nullptr; /* A setting that is written as a section is reported in the next loop. */
                if (!e || !setting->is_list)
                        store_default(setting, to);
                if (e && setting->repeatable)
                        store_repeated_setting(t, setting, to, section);
                else if (e)
                        store_setting_values(t, setting, to, e);
                else if (setting->required && !t->incomplete &&
                         !(setting->replaced_by_socket && config_entry_find(section, "socket")) &&
                         !(strcmp(setting->name, "nodes") == 0 && config_selects_by_attributes(section)))
                        config_error(t, section->place, "%s: the required setting '%s' is missing (%s)",
                                     format_section_label(section, what, sizeof(what)), setting->name,
                                     setting->help);
        }
        for (size_t i = 0; i < section->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *e = section->child[i];
                if (e->is_section && text_index(e->keyword, inside, sections) >= 0)
                        continue;
                bool is_parameter = !e->is_section && section_takes_parameters(name) &&
                                    config_ocf_is_parameter_name(e->keyword);
                setting = config_find_setting(name, kind, e->keyword);
                if (!is_parameter && (e->is_section || !setting))
                        config_report_unknown_entry(t, section, name, kind, e);
                else if (config_entry_find(section, e->keyword) != e && !(setting && setting->repeatable))
                        config_error(t, e->place,
                                     "%s is already set on line %d; remove one of the two settings",
                                     e->keyword, config_entry_find(section, e->keyword)->place.line);
                else if (is_parameter && !setting)
                        resource_type_of(object)->add_parameter(t, e, object);
        }
}

void config_parse_section_name(struct config_tree *t, const struct config_entry *e, char *name, size_t size)
{
        const char *title = e->title ? e->title : "";
        bool whole = text_copy(name, size, title);

        if (!e->title) {
                config_error(t, e->place, "the %s section requires a name; write %s NAME { ... }", e->keyword,
                             e->keyword);
                t->incomplete = true; /* Suppress errors about references to this section. */
        } else if (!text_is_valid_name(title))
                config_error(t, e->place,
                             "'%s' is not a valid %s name; use only letters, digits, '.', '_' and '-', and "
                             "start with a letter or digit",
                             title, e->keyword);
        else if (!whole)
                config_error(t, e->place, "the name '%s' is too long; the maximum is %zu characters", title,
                             size - 1);
}
