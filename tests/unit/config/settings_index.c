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
        if (glob(ROOT "/man/*.scd", 0, NULL, &pages) != 0)
                abort();
        for (size_t i = 0; i < pages.gl_pathc; i++) {
                char *page = file_text(pages.gl_pathv[i]);
                const char *section = strstr(page, heading);
                const char *found = section ? strstr(section, entry) : NULL;
                const char *end = section ? strstr(section + 1, "\n#") : NULL;

                if (found && (!end || found < end))
                        fprintf(to, "See %.*s.\n\n", (int)strcspn(page, "\n"), page);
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

static void print_index(FILE *to)
{
        const struct config_setting *first, *setting;

        fputs("# Index of settings\n\n"
              "<!-- Generated from the source by `make settings-index`. Do not edit. -->\n\n"
              "This page lists every setting of `haven.conf`, by section. The manual pages give the rules and ranges.\n",
              to);
        for (size_t i = 0; (first = schema_setting_at(i)); i++) {
                if (first_of_section(first->section) != i)
                        continue;
                fprintf(to, "\n## %s\n\n", first->section);
                print_manual_page(first, to);
                fputs("| Setting | Purpose | Default |\n|---|---|---|\n", to);
                for (size_t k = i; (setting = schema_setting_at(k)); k++)
                        if (strcmp(setting->section, first->section) == 0)
                                print_setting(setting, to);
        }
}

int main(int argc, char **argv)
{
        bool update = argc == 2 && strcmp(argv[1], "--write") == 0;
        char *generated = NULL;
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
