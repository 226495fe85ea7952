/* The table of words: slips are recognised, and haven.conf(5) says of every word what the table says. */
#include "config/schema/schema.h"

#include "base/text.h"
#include "config/output/diff.h"
#include "files.h"

#include "config/parser/syntax_tree.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void only_a_typo_gets_a_suggestion(void **state)
{
        static const char *const known[] = {"heartbeat", "dead", "warn", "start-wait", "port", "key"};
        static const struct {
                const char *text;
                const char *meant;
        } rows[] = {
                {"heartbeat", "heartbeat"},
                {"hearbeat", "heartbeat"},
                {"haertbeat", "heartbeat"},
                {"heartbeats", "heartbeat"},
                {"start_wait", "start-wait"},
                {"startwait", "start-wait"},
                {"prot", "port"},
                {"poort", "port"},
                {"ded", "dead"},
                {"kye", "key"},
                {"deadtime", nullptr},
                {"colour", nullptr},
                {"beat", nullptr},
                {"", nullptr},
                {"k", nullptr},
                {"a-word-that-is-longer-than-any-other-word-is", nullptr},
        };

        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                const char *meant = config_suggest_spelling(rows[i].text, known, ARRAY_SIZE(known));
                if (!rows[i].meant != !meant || (meant && strcmp(meant, rows[i].meant) != 0))
                        fail_msg("%s: %s", rows[i].text, meant ? meant : "nothing");
        }
        assert_null(config_suggest_spelling("heartbeat", known, 0));
}

/* The part of the page about a section: from "## check http" to the next heading. */
static char *chapter(const char *page, const char *section)
{
        char heading[64];

        snprintf(heading, sizeof(heading), "\n## %s\n", section);
        const char *begin = strstr(page, heading);
        if (!begin) {
                fail_msg("no chapter '%s'", section);
                return nullptr;
        }
        const char *end = strstr(begin + 1, "\n#");
        return strndup(begin, end ? (size_t)(end - begin) : strlen(begin));
}

static bool has_chapter(const char *page, const char *section)
{
        char heading[64];

        snprintf(heading, sizeof(heading), "\n## %s\n", section);
        return strstr(page, heading) != nullptr;
}

/* What is said of a word: from "*word* = " at the begin of a line to the next such. */
static char *paragraph(const char *text, const char *section, const char *word)
{
        char begins[64];

        snprintf(begins, sizeof(begins), "\n*%s* = ", word);
        const char *begin = strstr(text, begins);
        if (!begin) {
                fail_msg("%s: no word '%s'", section, word);
                return nullptr;
        }
        const char *end = strstr(begin + 1, "\n*");
        return strndup(begin, end ? (size_t)(end - begin) : strlen(begin));
}

/* Who writes a word that no kind of check knows is told of the nearest of them all. */
static void all_settings_of_a_section_are_listed(void **state)
{
        const char *found[SECTION_SETTINGS_MAX];
        const struct config_setting *w;

        for (size_t i = 0; (w = schema_setting_at(i)); i++) {
                char section[NAME_SIZE];
                snprintf(section, sizeof(section), "%.*s", (int)strcspn(w->section, " "), w->section);
                size_t n = schema_list_settings(section, found), at = 0;
                while (at < n && strcmp(found[at], w->name) != 0)
                        at++;
                assert_true(at < n || strcmp(section, "watch") == 0);
        }
}

static void expect(const char *said, const struct config_setting *w, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

static void expect(const char *said, const struct config_setting *w, const char *format, ...)
{
        char text[128];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        if (!strstr(said, text))
                fail_msg("%s, %s: \"%s\" is not said", w->section, w->name, text);
}

/* "10ms to 1h", as the program itself says it when a value is beyond. */
static void range_text(const struct config_setting *w, char *text, size_t size)
{
        char buffer[1024] = {0}, why[256];
        struct setting_target to = {.object = buffer};
        struct config_setting outside = *w;

        outside.offset = 0;
        assert_int_not_equal(w->type->parse(&outside, &to, "9000d", why, sizeof(why)), 0);
        const char *range = strstr(why, "the valid range is ");
        assert_non_null(range);
        text_copy(text, size, range + strlen("the valid range is "));
}

static void manual_matches_the_settings_table(void **state)
{
        char *pages[] = {file_text(MANUAL),
                         file_text(MANUAL_CHECKS),
                         file_text(MANUAL_ALERTS),
                         file_text(MANUAL_DATABASES),
                         file_text(MANUAL_AGENTS),
                         file_text(MANUAL_FILESYSTEM),
                         file_text(MANUAL_DIRECTOR),
                         file_text(MANUAL_WEB),
                         file_text(MANUAL_MIRROR),
                         file_text(MANUAL_FENCING),
                         file_text(MANUAL_PROTOCOL_CHECKS),
                         file_text(MANUAL_GROUPS),
                         file_text(MANUAL_ARBITERS),
                         file_text(MANUAL_VOLUME),
                         file_text(MANUAL_COMPOSE)};
        const struct config_setting *w;

        for (size_t i = 0; (w = schema_setting_at(i)); i++) {
                bool alerts = schema_setting_applies_to(w, "alert", nullptr) ||
                              strncmp(w->section, "alert ", 6) == 0 || strncmp(w->section, "watch", 5) == 0;
                bool dog = strcmp(w->section, "watchdog") == 0;
                bool copy = strcmp(w->section, "postgresql") == 0 || strcmp(w->section, "mariadb") == 0 ||
                            strcmp(w->section, "mysql") == 0 || strcmp(w->section, "drbd") == 0;
                bool director = strcmp(w->section, "director") == 0 || strcmp(w->section, "pool") == 0 ||
                                strcmp(w->section, "real") == 0 || strcmp(w->section, "virtual") == 0 ||
                                strcmp(w->section, "realserver") == 0;
                const char *page =
                        pages[dog || strcmp(w->section, "fence") == 0   ? 9
                              : has_chapter(pages[10], w->section)      ? 10
                              : strcmp(w->section, "group") == 0        ? 11
                              : strncmp(w->section, "arbiter ", 8) == 0 ? 12
                              : strcmp(w->section, "volume") == 0       ? 13
                              : strcmp(w->section, "compose") == 0      ? 14
                              : alerts                                  ? 2
                              : director                                ? 6
                              : copy                                    ? 3
                              : strcmp(w->section, "ocf") == 0          ? 4
                              : strcmp(w->section, "web") == 0          ? 7
                              : strcmp(w->section, "check mirror") == 0 ||
                                              strcmp(w->section, "mirror") == 0 ||
                                              strcmp(w->section, "gluster") == 0
                                      ? 8
                              : strcmp(w->section, "filesystem") == 0 || strcmp(w->section, "nfs") == 0
                                      ? 5
                                      : strncmp(w->section, "check", 5) == 0];
                char *text = chapter(page, w->section), range[64];
                char *said = paragraph(text, w->section, w->name);
                if (w->required)
                        expect(said, w, "Required.");
                else if (w->default_value && w->default_value[0] && w->default_value[0] != '<')
                        expect(said, w, "Default: %s.", w->default_value);
                else
                        expect(said, w, "Default: ");
                if (w->type == &value_type_span) {
                        range_text(w, range, sizeof(range));
                        expect(said, w, "%s.", range);
                }
                if (w->type == &value_type_int)
                        expect(said, w, "%d to %d.", (int)w->min, (int)w->max);
                if (w->type == &value_type_port)
                        expect(said, w, "1 to 65535.");
                for (const char *const *c = w->choices; c && *c; c++)
                        expect(said, w, "*%s*", *c);
                free(said);
                free(text);
        }
        for (size_t i = 0; i < ARRAY_SIZE(pages); i++)
                free(pages[i]);
}

/* Omitting a setting must mean the same as writing the default that the table states. */
static void stated_cluster_defaults_change_nothing(void **state)
{
        struct config *omitted = parsed("cluster c { }\nnode a { address = 10.0.0.1 }\n");
        const struct config_setting *w;
        char text[256];

        for (size_t i = 0; (w = schema_next_setting("cluster", nullptr, &i));) {
                /* The table has their initial values, and setting them disables automatic tuning. */
                bool tuned = strcmp(w->name, "heartbeat") == 0 || strcmp(w->name, "dead") == 0;
                if (tuned || !w->default_value || !w->default_value[0] || w->default_value[0] == '<')
                        continue;
                snprintf(text, sizeof(text), "cluster c { %s = %s }\nnode a { address = 10.0.0.1 }\n",
                         w->name, w->default_value);
                struct config *stated = parsed(text);
                if (config_diff(omitted, stated, stderr) != 0)
                        fail_msg("%s = %s is not the default", w->name, w->default_value);
                config_free(stated);
        }
        config_free(omitted);
}

/* And no word that does not exist. */
static void knows_no_other_words(const char *manual)
{
        char *page = file_text(manual);
        const struct config_setting *w;

        for (const char *at = page; (at = strstr(at, "\n*")); at++) {
                size_t n = strcspn(at + 2, "*\n");
                char name[64];
                if (strncmp(at + 2 + n, "* = ", 4) != 0 || n >= sizeof(name))
                        continue;
                memcpy(name, at + 2, n);
                name[n] = '\0';
                bool known = false;
                for (size_t i = 0; (w = schema_setting_at(i)); i++)
                        known |= strcmp(w->name, name) == 0;
                if (!known)
                        fail_msg("the manual explains '%s', which is no word", name);
        }
        free(page);
}

static void manual_has_no_unknown_settings(void **state)
{
        knows_no_other_words(MANUAL);
        knows_no_other_words(MANUAL_CHECKS);
        knows_no_other_words(MANUAL_ALERTS);
        knows_no_other_words(MANUAL_DATABASES);
        knows_no_other_words(MANUAL_AGENTS);
        knows_no_other_words(MANUAL_FILESYSTEM);
        knows_no_other_words(MANUAL_DIRECTOR);
        knows_no_other_words(MANUAL_WEB);
        knows_no_other_words(MANUAL_MIRROR);
        knows_no_other_words(MANUAL_FENCING);
        knows_no_other_words(MANUAL_GROUPS);
        knows_no_other_words(MANUAL_ARBITERS);
        knows_no_other_words(MANUAL_PROTOCOL_CHECKS);
}

static void truncation_never_lengthens_an_error(void **state)
{
        for (int length = 590; length < 610; length++) {
                struct config_tree tree = {0};

                config_error(&tree, (struct config_location){0}, "%*s", length, "");
                assert_in_range(strlen(tree.errors[0].text), 590, length);
                config_tree_destroy(&tree);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(truncation_never_lengthens_an_error),
                cmocka_unit_test(only_a_typo_gets_a_suggestion),
                cmocka_unit_test(all_settings_of_a_section_are_listed),
                cmocka_unit_test(manual_matches_the_settings_table),
                cmocka_unit_test(stated_cluster_defaults_change_nothing),
                cmocka_unit_test(manual_has_no_unknown_settings),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
