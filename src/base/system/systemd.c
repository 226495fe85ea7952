/* Runs systemctl (systemd.h). */
#include "base/system/systemd.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/path.h"

#include <alloca.h>
#include <stdlib.h>
#include <string.h>

/* env(1) searches the PATH that it receives. */
bool systemd_run(struct systemd_options options, const char *const *words, char **ret_output)
{
        const char *own_path = options.uses_own_path ? getenv("PATH") : nullptr;
        char *path = (char *)PATH_FORMAT("PATH=%s", own_path ? own_path : CHILD_SEARCH_PATH);
        size_t count = 0;

        while (words[count])
                count++;
        /* The stack is used so that haven-sentinel can stop a unit while memory is short. */
        /* cppcheck-suppress allocaCalled */
        const char **argv = alloca((count + 3) * sizeof(*argv));
        argv[0] = "/usr/bin/env";
        argv[1] = "systemctl";
        memcpy(argv + 2, words, (count + 1) * sizeof(*argv));
        struct child_run run = {.argv = (char *const *)argv,
                                .env = (char *[]){path, "LC_ALL=C", nullptr},
                                .limit = options.limit,
                                .errors = options.errors};
        return child_run_and_read(&run, ret_output);
}

char *systemd_read_property(const char *unit, const char *property, span limit)
{
        char *value = nullptr;

        if (!systemd_run((struct systemd_options){.limit = limit},
                         SYSTEMD_WORDS("show", "--value", "--property", property, "--", unit), &value)) {
                free(value);
                return nullptr;
        }
        size_t n = strlen(value);
        if (n > 0 && value[n - 1] == '\n')
                value[n - 1] = '\0';
        return value;
}

enum systemd_activity systemd_read_activity(const char *unit)
{
        auto_free char *state = nullptr;

        if (systemd_run((struct systemd_options){.limit = SPAN_FOREVER},
                        SYSTEMD_WORDS("is-active", "--", unit), &state))
                return SYSTEMD_ACTIVE;
        return strcmp(state, "activating\n") == 0 ? SYSTEMD_ACTIVATING : SYSTEMD_INACTIVE;
}

/* Unlike the property UnitFileState, `is-enabled` knows the run levels of an init script. */
bool systemd_is_enabled(const char *unit)
{
        auto_free char *state = nullptr;

        (void)systemd_run((struct systemd_options){.limit = SPAN_FOREVER},
                          SYSTEMD_WORDS("is-enabled", "--", unit), &state);
        return strcmp(state, "enabled\n") == 0;
}
