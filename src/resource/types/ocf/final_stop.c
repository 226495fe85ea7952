/* Tracks the stop actions that still run for promotable resources that have been freed
 * (context->final_stops). Lets a shutdown complete when the last one has finished. */
#include "resource/types/ocf/final_stop.h"

#include "base/log.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

struct final_stop {
        struct resource_context *context;
        struct action *action;
        struct final_stop *next;
        char name[NAME_SIZE];
};

static void on_stop_done(void *user, const struct action_result *result)
{
        struct final_stop *s = user;
        struct resource_context *context = s->context;

        if (result->status != 0)
                log_warning("ocf %s: stop action %s", s->name, result->text);
        LL_DELETE(s->context->final_stops, s);
        free(s);
        if (!context->stopping_databases && !context->final_stops && context->on_shutdown_done)
                context->on_shutdown_done(context->shutdown_user);
}

void final_stop_begin(struct resource_context *context, const struct action_request *want, const char *name)
{
        struct final_stop *s = calloc(1, sizeof(*s));
        int error = s ? action_run(context->setup.loop, want, on_stop_done, s, &s->action) : -ENOMEM;

        if (error) {
                log_warning("ocf %s: cannot be stopped: %s; stop the resource manually", name,
                            strerror(-error));
                free(s);
                return;
        }
        s->context = context;
        s->next = context->final_stops;
        context->final_stops = s;
        text_copy(s->name, sizeof(s->name), name);
}

bool final_stop_is_running(const struct resource_context *context, const char *name)
{
        for (const struct final_stop *s = context->final_stops; s; s = s->next)
                if (strcmp(s->name, name) == 0)
                        return true;
        return false;
}

void final_stop_free_all(struct resource_context *context)
{
        while (context->final_stops) {
                struct final_stop *s = context->final_stops;
                context->final_stops = s->next;
                action_free(s->action);
                free(s);
        }
}
