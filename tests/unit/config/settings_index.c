/* Generates docs/settings.md from the table of settings. Without --write, fails if the file is out of date. */
#include "config/schema/schema.h"
#include "files.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>

#define INDEX ROOT "/docs/settings.md"

static void print_cell(const char *text, size_t length, FILE *to)
{
        for (size_t i = 0; i < length; i++) {
                if (text[i] == '|' || text[i] == '<' || text[i] == '*')
                        fprintf(to, "&#%d;", text[i]);
                else
                        fputc(text[i], to);
        }
}

/* Prints the manual page that describes the setting under the heading of its section. */
static void print_manual_page(const struct config_setting *setting, FILE *to)
{
        char heading[64], entry[64];
        glob_t pages;

        snprintf(heading, sizeof(heading), "\n## %s\n", setting->section);
        snprintf(entry, sizeof(entry), "\n*%s* = ", setting->name);
        if (glob(ROOT "/man/*.scd", 0, nullptr, &pages) != 0)
                abort();
        for (size_t i = 0; i < pages.gl_pathc; i++) {
                char *page = file_text(pages.gl_pathv[i]);
                const char *section = strstr(page, heading);
                const char *found = section ? strstr(section, entry) : nullptr;
                const char *end = section ? strstr(section + 1, "\n#") : nullptr;

                if (found && (!end || found < end))
                        fprintf(to, "\nSee %.*s.\n", (int)strcspn(page, "\n"), page);
                free(page);
        }
        globfree(&pages);
}

static void print_setting(const struct config_setting *setting, FILE *to)
{
        const char *value = setting->default_value;

        fprintf(to, "| `%s` | ", setting->name);
        print_cell(setting->help, strlen(setting->help), to);
        fputs(" | ", to);
        if (setting->required)
                fputs("required", to);
        else if (value && value[0] == '<')
                print_cell(value + 1, strlen(value) - 2, to);
        else if (value && value[0])
                fprintf(to, "`%s`", value);
        fputs(" |\n", to);
}

static size_t first_of_section(const char *section)
{
        size_t i = 0;

        while (strcmp(schema_setting_at(i)->section, section) != 0)
                i++;
        return i;
}

static bool is_same_entry(const struct config_setting *a, const struct config_setting *b)
{
        return strcmp(a->name, b->name) == 0 && strcmp(a->help, b->help) == 0 && a->required == b->required &&
               strcmp(a->default_value ? a->default_value : "", b->default_value ? b->default_value : "") ==
                       0;
}

/* Returns the first section of the index that has an entry with the same name, purpose and default. */
static const char *find_describing_section(const struct config_setting *setting)
{
        const struct config_setting *other;
        const char *section = setting->section;

        for (size_t i = 0; (other = schema_setting_at(i)); i++)
                if (is_same_entry(other, setting) &&
                    first_of_section(other->section) < first_of_section(section))
                        section = other->section;
        return section;
}

/* Prints the settings of `section` that `describing` describes: as a table if both are the same, or else by name. */
static void print_settings(const char *section, const char *describing, FILE *to)
{
        const struct config_setting *setting;
        bool is_own = strcmp(section, describing) == 0;
        size_t count = 0;

        for (size_t i = 0; (setting = schema_setting_at(i)); i++) {
                if (strcmp(setting->section, section) != 0 ||
                    strcmp(find_describing_section(setting), describing) != 0)
                        continue;
                if (is_own && count == 0)
                        fputs("\n| Setting | Purpose | Default |\n|---|---|---|\n", to);
                if (is_own)
                        print_setting(setting, to);
                else
                        fprintf(to, "%s`%s`", count ? ", " : "\n", setting->name);
                count++;
        }
        if (is_own || count == 0)
                return;
        fprintf(to, ": as in [%s](#", describing);
        for (const char *c = describing; *c; c++)
                fputc(*c == ' ' ? '-' : *c, to);
        fputs(").\n", to);
}

static void print_index(FILE *to)
{
        const struct config_setting *first;

        fputs("# Index of settings\n\n"
              "<!-- Generated from the source by `make settings-index`. Do not edit. -->\n\n"
              "This page lists every setting of `haven.conf`, by section. The manual pages give the rules and ranges.\n",
              to);
        for (size_t i = 0; (first = schema_setting_at(i)); i++) {
                if (first_of_section(first->section) != i)
                        continue;
                fprintf(to, "\n## %s\n", first->section);
                print_manual_page(first, to);
                print_settings(first->section, first->section, to);
                for (size_t k = 0; k < i; k++)
                        if (first_of_section(schema_setting_at(k)->section) == k)
                                print_settings(first->section, schema_setting_at(k)->section, to);
        }
}

int main(int argc, char **argv)
{
        bool update = argc == 2 && strcmp(argv[1], "--write") == 0;
        char *generated = nullptr;
        size_t size;
        FILE *to = update ? fopen(INDEX, "we") : open_memstream(&generated, &size);

        if (to)
                print_index(to);
        if (!to || fclose(to) != 0) {
                perror(INDEX);
                return EXIT_FAILURE;
        }
        if (update)
                return EXIT_SUCCESS;

        char *stored = file_text(INDEX);
        bool current = strcmp(stored, generated) == 0;
        if (!current)
                fputs("docs/settings.md is out of date; run 'make settings-index'\n", stderr);
        free(stored);
        free(generated);
        return current ? EXIT_SUCCESS : EXIT_FAILURE;
}
