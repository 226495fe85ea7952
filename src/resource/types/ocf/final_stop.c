/* Keeps the list of final stop actions (world->stopping), and reports when the last one has finished. */
#include "resource/types/ocf/final_stop.h"

#include "base/log.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct last_stop {
        struct resource_world *world;
        struct action *action;
        struct last_stop *other;
        char name[NAME_SIZE];
};

static void unlist(struct last_stop *s)
{
        struct last_stop **at = &s->world->stopping;

        while (*at != s)
                at = &(*at)->other;
        *at = s->other;
}

static void on_done(void *user, const struct action_result *result)
{
        struct last_stop *s = user;
        struct resource_world *w = s->world;

        if (result->status != 0)
                log_warning("ocf %s: stop action %s", s->name, result->text);
        unlist(s);
        free(s);
        if (!w->ending && !w->stopping && w->on_ended)
                w->on_ended(w->ended_user);
}

void last_stop_begin(struct resource_world *w, const struct action_want *want, const char *name)
{
        struct last_stop *s = calloc(1, sizeof(*s));
        int error = s ? action_run(w->setup.loop, want, on_done, s, &s->action) : -ENOMEM;

        if (error) {
                log_warning("ocf %s: cannot be stopped: %s; stop the resource manually", name,
                            strerror(-error));
                free(s);
                return;
        }
        s->world = w;
        s->other = w->stopping;
        w->stopping = s;
        text_copy(s->name, sizeof(s->name), name);
}

bool last_stop_runs(const struct resource_world *w, const char *name)
{
        for (const struct last_stop *s = w->stopping; s; s = s->other)
                if (strcmp(s->name, name) == 0)
                        return true;
        return false;
}

void last_stops_free(struct resource_world *w)
{
        while (w->stopping) {
                struct last_stop *s = w->stopping;
                w->stopping = s->other;
                action_free(s->action);
                free(s);
        }
}
