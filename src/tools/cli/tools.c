/* Runs system tools (tools.h). */
#include "tools/cli/tools.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/system/memory_file.h"
#include "base/system/systemd_units.h"
#include "config/parser/syntax_tree.h"
#include "tools/cli/json_result.h"

#include <stdlib.h>
#include <unistd.h>

/* Stores the output unless `ret_output` is NULL. env(1) searches the path of the default environment. */
static bool execute(const char *const *argv, const json_t *more, struct child_run run, char **ret_output)
{
        size_t count = 0;

        while (argv[count])
                count++;
        auto_free const char **all = config_xcalloc(count + json_object_size(more) + 2, sizeof(*all));
        all[0] = "/usr/bin/env";
        memcpy(all + 1, argv, count * sizeof(*all));
        SET_FOREACH (more, word)
                all[++count] = word;
        run.argv = (char *const *)all;
        run.limit = SPAN_FOREVER;
        fflush(stdout);
        if (more && json_object_size(more) == 0) {
                if (ret_output)
                        *ret_output = config_xstrdup("");
                return true;
        }
        return child_run_and_read(&run, ret_output);
}

static bool execute_and_report(const char *const *argv, const json_t *more, int input)
{
        auto_free char *output = nullptr;

        if (execute(argv, more, (struct child_run){.errors = true, .input = input}, &output))
                return true;
        fputs(output, stderr);
        cli_fail("'%s %s' has failed", argv[0], argv[1] ? argv[1] : "");
        return false;
}

bool tool_run(const char *const *argv, const json_t *more)
{
        return execute_and_report(argv, more, 0);
}

bool tool_run_with_input(const char *const *argv, const char *input)
{
        auto_close int fd = memory_file_create("input", input, strlen(input));

        if (fd < 0)
                cli_fail("cannot run %s: %s", argv[0], strerror(-fd));
        return fd >= 0 && execute_and_report(argv, nullptr, fd);
}

/* The caller's environment can name a proxy. */
static char **copy_environment_with_standard_path(void)
{
        size_t count = 0, used = 1;

        while (environ[count])
                count++;
        char **copy = config_xcalloc(count + 2, sizeof(*copy));
        copy[0] = CHILD_PATH_VARIABLE;
        for (size_t i = 0; i < count; i++)
                if (!text_starts_with(environ[i], "PATH="))
                        copy[used++] = environ[i];
        return copy;
}

bool tool_run_visibly(const char *const *argv, const json_t *more)
{
        auto_free char **environment = copy_environment_with_standard_path();

        return execute(argv, more, (struct child_run){.foreground = true, .env = environment}, nullptr);
}

bool tool_test(const char *const *argv)
{
        return execute(argv, nullptr, (struct child_run){0}, nullptr);
}

char *tool_read(const char *const *argv, const json_t *more)
{
        char *output = nullptr;

        (void)execute(argv, more, (struct child_run){0}, &output);
        return output;
}

char *tool_read_with_input(const char *const *argv, const char *input)
{
        auto_close int fd = memory_file_create("input", input, strlen(input));
        char *output = nullptr;

        (void)execute(argv, nullptr, (struct child_run){.input = fd < 0 ? 0 : fd}, &output);
        return output;
}

void set_add(json_t *set, const char *member)
{
        if (!json_object_get(set, member))
                json_object_set_new(set, member, json_true());
}

void set_add_words(json_t *set, const char *text)
{
        auto_free char *copy = config_xstrdup(text);
        char *rest;

        for (const char *word = strtok_r(copy, " \n", &rest); word; word = strtok_r(nullptr, " \n", &rest))
                set_add(set, word);
}

void set_print(const char *prefix, const json_t *set)
{
        const char *separator = " ";

        if (json_object_size(set) == 0)
                return;
        fputs(prefix, stdout);
        SET_FOREACH (set, member) {
                printf("%s%s", separator, member);
                separator = ", ";
        }
        putchar('\n');
}

json_t *tool_show_unit(const char *unit, const char *properties)
{
        return systemd_read_unit((struct systemd_options){.limit = SPAN_FOREVER}, unit, properties);
}

bool tool_confirm(const char *question)
{
        char answer[64];

        if (!isatty(STDIN_FILENO))
                return false;
        cli_print_prompt(stdout, "%s [y/N] ", question);
        if (!fgets(answer, sizeof(answer), stdin))
                return false;
        answer[strcspn(answer, " \r\n")] = '\0';
        return TEXT_IS_ONE_OF_NOCASE(answer, "y", "yes");
}
