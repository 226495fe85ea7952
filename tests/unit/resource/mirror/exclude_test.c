/* Excluded paths are neither sent nor deleted, and the patterns mean what they mean to git. */
#include "scene.h"

#include "base/text.h"
#include "mirror/scan/pattern.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LISTS 150

/* A trailing slash marks a directory. */
static const char *const paths[] = {"a/",     "a/a/",   "a/a/b/",  "a/a/b/c.log", "a/a/b/a", "a/b/",
                                    "a/b/ab", "a/b/c/", "a/b/c/b", "a/c",         "a/.c",    "a/c.log",
                                    "b/",     "b/a",    "b/b/",    "b/b/c",       "b/B1",    "c",
                                    "ab/",    "ab/c",   "c.log",   "*",           "!a",      "#a",
                                    "a ",     "a b",    "]",       "-",           "\303\251"};

static const char *const parts[] = {
        "a",   "a",     "b",  "b",    "c",     "*",     "*",    "**",    "**",   "?",
        "??",  "*.log", "a*", "*b",   "*a*b*", "[a-b]", "[!a]", "[^b]*", "[]-]", "[[:upper:]][[:digit:]]",
        "\\*", "\\!a",  "#a", "\\#a", "a\\ ",  "a ",    "a b",  "[a",    ".*"};

static unsigned pick(size_t count)
{
        static unsigned state = 33;

        state = state * 1103515245 + 12345;
        return (state >> 16) % (unsigned)count;
}

static void make_list(char *list, size_t size)
{
        size_t n = 0;

        for (unsigned lines = 1 + pick(4), i = 0; i < lines; i++) {
                n += text_format(list + n, size - n, "%s", i > 0 && pick(2) ? "!" : "");
                n += text_format(list + n, size - n, "%s", pick(4) ? "" : "/");
                for (unsigned k = pick(2) ? 0 : 1 + pick(2); k > 0; k--)
                        n += text_format(list + n, size - n, "%s/", parts[pick(ARRAY_SIZE(parts))]);
                n += text_format(list + n, size - n, "%s", parts[pick(ARRAY_SIZE(parts))]);
                n += text_format(list + n, size - n, "%s\n", pick(4) ? "" : "/");
        }
}

static FILE *create(const char *name)
{
        char path[512];

        text_format(path, sizeof(path), "%s/%s", p.node[2].path, name);
        FILE *f = fopen(path, "we");
        assert_non_null(f);
        return f;
}

/* Returns the number of excluded paths. */
static size_t compare_with_git(const char *list)
{
        char command[512], ignored[4096] = "\n", path[64], line[68];
        FILE *f = create("repository/.git/info/exclude");
        size_t count = 0;

        fputs(list, f);
        fclose(f);
        text_format(
                command, sizeof(command),
                "cd '%s/repository' && git -c core.quotepath=off -c core.excludesfile=/dev/null check-ignore --stdin <../paths",
                p.node[2].path);
        f = popen(command, "re");
        assert_non_null(f);
        ignored[1 + fread(ignored + 1, 1, sizeof(ignored) - 2, f)] = '\0';
        assert_in_range(pclose(f) >> 8, 0, 1);
        for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
                size_t n = strlen(paths[i]);
                bool is_directory = paths[i][n - 1] == '/';
                text_format(path, sizeof(path), "%.*s", (int)(n - is_directory), paths[i]);
                text_format(line, sizeof(line), "\n%s\n", path);
                bool excluded = pattern_excludes(list, path, is_directory);
                if (excluded != (strstr(ignored, line) != nullptr))
                        fail_msg("'%s' is %s by:\n%s", paths[i], excluded ? "excluded" : "not excluded",
                                 list);
                count += excluded;
        }
        return count;
}

static void patterns_match_as_in_git(void **state)
{
        char text[512];
        size_t excluded = 0;

        if (system("command -v git >/dev/null") != 0)
                skip();
        sh(2, "git init -q repository; mkdir -p repository/.git/info");
        FILE *f = create("paths");
        for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
                size_t n = strlen(paths[i]);
                bool is_directory = paths[i][n - 1] == '/';
                text_format(text, sizeof(text), "%s 'repository/%s'", is_directory ? "mkdir" : "touch",
                            paths[i]);
                sh(2, text);
                fprintf(f, "%.*s\n", (int)(n - is_directory), paths[i]);
        }
        fclose(f);
        for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
                text_format(text, sizeof(text), "%s\n", parts[i]);
                excluded += compare_with_git(text);
        }
        for (int i = 0; i < LISTS; i++) {
                make_list(text, sizeof(text));
                excluded += compare_with_git(text);
        }
        assert_true(excluded > LISTS);
}

static void only_added_exclusions_cover_the_former_list(void **state)
{
        assert_true(pattern_excludes_superset("x\na\n!b\ny\n", "a\n!b\n"));
        assert_false(pattern_excludes_superset("a\n", "a\nb\n"));
        assert_false(pattern_excludes_superset("a\n!b\n", "a\n"));
        assert_false(pattern_excludes_superset("a\n!b\nc\n", "a\nc\n"));
        assert_false(pattern_excludes_superset("!b\na\n", "a\n!b\n"));
}

/* As a reload does it: the process starts again with the new patterns. */
static void reload(int node, const char *patterns)
{
        bool primary = p.owner == node;

        text_copy(p.node[node].options.exclude, sizeof(p.node[node].options.exclude), patterns);
        play_crash(&p, node);
        p.same = primary;
        if (primary)
                play_lead(&p, node);
}

static void reload_all(const char *patterns)
{
        for (int i = 0; i < NODES; i++)
                reload(i, patterns);
        play_level(&p);
}

static void each_node_keeps_its_own_files_across_failovers(void **state)
{
        reload_all("*.log\n!keep.log\ncache/\n");
        sh(0,
           "mkdir cache; echo zero >cache/page; echo zero >a/error.log; echo kept >a/keep.log; echo file >b/cache");
        sh(1, "mkdir cache; echo first >cache/own; echo first >a/error.log");
        for (int i = 0; i < NODES; i++) {
                play_lead(&p, i);
                play_level(&p);
                sh(0, "grep -q zero cache/page; grep -q zero a/error.log; test ! -e cache/own");
                sh(1, "grep -q first cache/own; grep -q first a/error.log; test ! -e cache/page");
                sh(2,
                   "test ! -e cache; test ! -e a/error.log; grep -q kept a/keep.log; grep -q file b/cache");
        }
}

static void events_for_excluded_paths_publish_nothing(void **state)
{
        reload_all("/cache/\n");
        sh(0, "mkdir -p cache/deep; echo page >cache/deep/page");
        uint64_t version = p.node[0].lead.scan.version;
        look_into("cache/deep");
        look_into("cache");
        look_into("");
        assert_int_equal(p.node[0].lead.scan.version, version);
}

static void a_pattern_on_either_node_protects_replicated_files(void **state)
{
        reload(0, "/a/\n");
        reload(1, "/b/\n");
        sh(0, "rm -r a; echo changed >b/y; echo new >b/z");
        play_level(&p);
        play_crash(&p, 2);
        play_level(&p);
        sh(1, "grep -q one a/x; grep -q two b/y; test ! -e b/z");
        sh(2, "grep -q one a/x; grep -q changed b/y");
        reload(1, "");
        play_level(&p);
        sh(1, "grep -q one a/x; grep -q changed b/y; grep -q new b/z");
}

static void removing_a_pattern_replicates_and_quarantines(void **state)
{
        reload_all("*.log\n");
        sh(0, "echo zero >a/both.log; echo only >b/primary.log");
        sh(1, "echo first >a/both.log; echo mine >a/replica.log");
        play_level(&p);
        reload_all("");
        sh(1, "grep -q zero a/both.log; grep -q only b/primary.log; test ! -e a/replica.log");
        assert_true(is_aside(1, "first") && is_aside(1, "mine"));
        assert_false(is_aside(2, "one"));
}

/* The new primary's position covers a file that it has never fetched. */
static void a_file_that_the_next_primary_had_excluded_is_not_lost(void **state)
{
        reload(1, "*.log\n");
        sh(0, "echo precious >a/order.log");
        play_level(&p);
        reload(1, "");
        play_lead(&p, 1);
        play_level(&p);
        assert_true(is_aside(0, "precious"));
}

static void excluded_files_of_a_deleted_directory_are_quarantined(void **state)
{
        reload_all("*.log\n");
        sh(0, "mkdir -p a/deep c; echo three >c/z");
        play_level(&p);
        sh(1, "echo first >a/deep/own.log; echo second >b/own.log; echo third >c/own.log");
        sh(0, "rm -r a; mv b moved; rm -r c; ln -s moved c");
        play_level(&p);
        play_level(&p);
        sh(1, "test ! -e a; test ! -e b; grep -q two moved/y; test -L c");
        assert_true(is_aside(1, "first") && is_aside(1, "second") && is_aside(1, "third"));
        assert_false(is_aside(1, "one"));
        play_lead(&p, 1);
        play_level(&p);
        for (int i = 0; i < NODES; i++)
                sh(i, "test ! -e a; test ! -e b");
}

static void a_local_directory_of_excluded_files_stays(void **state)
{
        reload_all("*.log\n");
        sh(1, "mkdir -p logs/deep; echo first >logs/deep/own.log");
        play_crash(&p, 1);
        play_level(&p);
        sh(1, "grep -q first logs/deep/own.log");
}

static void an_excluded_database_is_not_moved(void **state)
{
        reload_all("db/\n");
        sh(1, "mkdir -p a/db/base a/db/global; echo 15 >a/db/PG_VERSION");
        sh(0, "rm -r a");
        play_level(&p);
        sh(1, "test -e a/db/PG_VERSION; test ! -e a/x");
}

static void patterns_name_their_excluded_directory(void **state)
{
        static const char list[] = "/a/*\n!keep\n/a/b/*.c\nb/c/\n/d\n/e/**\nf/\n*.log\n/g/*.log\n/h/*/i/\n";
        char dir[64], found[256] = "";
        size_t n = 0;

        for (const char *at = list; pattern_next_directory(list, &at, dir, sizeof(dir));)
                n += text_format(found + n, sizeof(found) - n, "%s,", dir);
        assert_string_equal(found, "a,a,b/c,d,e,,,,,");
}

static void a_file_that_becomes_an_excluded_directory_is_deleted(void **state)
{
        reload_all("x/\n");
        sh(0, "rm a/x; mkdir a/x; echo page >a/x/page");
        play_level(&p);
        sh(1, "test ! -e a/x");
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(patterns_match_as_in_git),
                cmocka_unit_test(only_added_exclusions_cover_the_former_list),
                TEST(each_node_keeps_its_own_files_across_failovers),
                TEST(events_for_excluded_paths_publish_nothing),
                TEST(a_pattern_on_either_node_protects_replicated_files),
                TEST(removing_a_pattern_replicates_and_quarantines),
                TEST(a_file_that_the_next_primary_had_excluded_is_not_lost),
                TEST(excluded_files_of_a_deleted_directory_are_quarantined),
                TEST(a_local_directory_of_excluded_files_stays),
                TEST(an_excluded_database_is_not_moved),
                cmocka_unit_test(patterns_name_their_excluded_directory),
                TEST(a_file_that_becomes_an_excluded_directory_is_deleted),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
