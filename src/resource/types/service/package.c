/* Asks dpkg whether the upgrade that has stopped a unit is complete. dpkg can go on with other packages for a long time. */
#include "resource/types/service/service.h"

#include "base/child/environment.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/engine/exec/action.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define QUERY_TIMEOUT span_s(20)
#define STOP_MARGIN_S 2 /* dpkg records whole seconds, and haven sees the stop a little late. */

static void run_query(struct service_resource *s, char *const *argv, action_done_fn *on_done)
{
        const struct action_request request = {.argv = argv,
                                               .env = (char *[]){CHILD_PATH_VARIABLE, "LC_ALL=C", nullptr},
                                               .cgroup = "",
                                               .timeout = QUERY_TIMEOUT};

        s->package.is_unknown =
                action_run(s->r.context->setup.loop, &request, on_done, s, &s->package.query) != 0;
}

static void on_name(void *user, const struct action_result *result)
{
        struct unit_package *p = &((struct service_resource *)user)->package;

        p->query = nullptr;
        p->is_unknown = !action_succeeded(result);
        text_format(p->name, sizeof(p->name), "%.*s", (int)strcspn(result->output, ":, "), result->output);
}

/* If the package has not been unpacked since the stop, then another one has stopped the unit, and might need it stopped. */
static void on_status(void *user, const struct action_result *result)
{
        struct service_resource *s = user;
        time_t stopped_at = time(nullptr) - span_to_ms(span_between(s->unstable_since, instant_now())) / 1000;
        long long unpacked_at;
        char status[32];

        s->package.query = nullptr;
        if (s->r.state == RESOURCE_STARTED && !s->r.maintenance &&
            sscanf(result->output, "%31s %lld", status, &unpacked_at) == 2 &&
            unpacked_at + STOP_MARGIN_S >= stopped_at &&
            TEXT_IS_ONE_OF(status, "installed", "triggers-awaited", "triggers-pending"))
                service_start_after_package(s);
}

void service_query_package(struct service_resource *s)
{
        const char *unit = s->r.config.service.unit, *instance = strchr(unit, '@');
        /* The file of an instance is its template. */
        const char *file = instance ? PATH_FORMAT("*/systemd/system/%.*s@%s", (int)(instance - unit), unit,
                                                  strrchr(unit, '.'))
                                    : PATH_FORMAT("*/systemd/system/%s", unit);

        if (s->package.query || s->package.is_unknown)
                return;
        if (!s->package.name[0])
                run_query(s, (char *[]){"/usr/bin/dpkg-query", "--search", (char *)file, nullptr}, on_name);
        else
                run_query(s,
                          (char *[]){"/usr/bin/dpkg-query", "--show",
                                     "--showformat=${db:Status-Status} ${db-fsys:Last-Modified}\\n",
                                     s->package.name, nullptr},
                          on_status);
}

void service_forget_package(struct service_resource *s)
{
        if (s->package.query)
                action_kill(s->package.query);
        action_free(s->package.query);
        s->package = (struct unit_package){0};
}
