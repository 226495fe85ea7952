/* Finds unknown names, circular dependencies and contradictory settings in watches and alerts. Called by
 * config_validate(). */

#include "base/cleanup.h"
#include "base/parse.h"
#include "config/alert.h"
#include "config/parser/argv.h"
#include "config/strict.h"
#include "config/validate/validate.h"
#include "config/value/template.h"

#include <stdio.h>
#include <string.h>

static void validate_dependency_names(struct config_tree *t, const struct config *c, char *const *depends,
                                      struct config_location place, const char *who)
{
        int watch, service, host;

        for (; depends && *depends; depends++)
                if (config_find_watch_target(c, *depends, &watch, &service, &host) < 0)
                        config_error(t, place,
                                     "%s: 'depends' refers to '%s', which is not a service of any watch "
                                     "section; correct the name",
                                     who, *depends);
}

/* Circular dependencies. */

struct cycle_search {
        const struct config *config;
        uint8_t state[WATCHES_MAX][SERVICES_MAX]; /* 0: not visited, 1: on the current path, 2: done. */
        size_t depth;
        struct {
                int watch, service;
        } path[WATCHES_MAX * SERVICES_MAX];
};

static bool visit_service(struct cycle_search *search, struct config_tree *t, int watch, int service);

static void report_cycle(const struct cycle_search *search, struct config_tree *t, int watch, int service)
{
        const struct config *c = search->config;
        char text[400] = "";
        size_t n = 0, first = 0;

        while (search->path[first].watch != watch || search->path[first].service != service)
                first++;
        for (size_t i = first; i < search->depth && n < sizeof(text) - 80; i++)
                n += (size_t)snprintf(text + n, sizeof(text) - n, "%s:%s -> ",
                                      c->watch[search->path[i].watch].name,
                                      c->watch[search->path[i].watch].service[search->path[i].service].name);
        config_error(
                t, c->watch[watch].service[service].place,
                "circular dependency, which would suppress all alerts for these services: %s%s:%s; remove one of the 'depends' settings",
                text, c->watch[watch].name, c->watch[watch].service[service].name);
}

static bool visit_dependencies(struct cycle_search *search, struct config_tree *t, char *const *depends)
{
        int watch, service, host;

        for (; depends && *depends; depends++)
                if (config_find_watch_target(search->config, *depends, &watch, &service, &host) == 0 &&
                    !visit_service(search, t, watch, service))
                        return false;
        return true;
}

static bool visit_service(struct cycle_search *search, struct config_tree *t, int watch, int service)
{
        const struct config_watch *from = &search->config->watch[watch];

        if (search->state[watch][service] == 2)
                return true;
        if (search->state[watch][service] == 1) {
                report_cycle(search, t, watch, service);
                return false;
        }
        search->state[watch][service] = 1;
        search->path[search->depth].watch = watch;
        search->path[search->depth++].service = service;
        bool good = visit_dependencies(search, t, from->depends) &&
                    visit_dependencies(search, t, from->service[service].depends);
        search->depth--;
        search->state[watch][service] = 2;
        return good;
}

static void reject_dependency_cycles(struct config_tree *t, const struct config *c)
{
        struct cycle_search w = {.config = c};

        for (int i = 0; i < (int)c->watch_count; i++)
                for (int k = 0; k < (int)c->watch[i].service_count; k++)
                        if (!visit_service(&w, t, i, k))
                                /* Stop here, or the cycle would be reported for each of its services. */
                                return;
}

/* Validation of individual watches and alerts, and of the names that they refer to. */

static void validate_watch(struct config_tree *t, const struct config *c, const struct config_watch *w)
{
        char who[3 * NAME_SIZE];

        if (w->group[0] && config_find_group(c, w->group) < 0 && !t->incomplete)
                config_error(t, w->place,
                             "watch %s: the 'on' setting refers to the unknown group '%s'; name a "
                             "group that is defined in this configuration",
                             w->name, w->group);
        else if (w->group[0] && !t->incomplete && c->group[config_find_group(c, w->group)].everywhere)
                config_error(
                        t, w->place,
                        "watch %s must run on a single node, but group %s runs on all of its nodes (everywhere = yes); name another group in the 'on' setting, or set on = leader to run the checks on the cluster leader",
                        w->name, w->group);
        snprintf(who, sizeof(who), "watch %s", w->name);
        validate_dependency_names(t, c, w->depends, w->place, who);
        for (size_t i = 0; i < w->service_count; i++) {
                snprintf(who, sizeof(who), "service %s", w->service[i].name);
                validate_dependency_names(t, c, w->service[i].depends, w->service[i].place, who);
                /* Each host has its own copy of the check. The copies differ only in their target, so
                 * validating the first is enough. */
                for (size_t k = 0; k < w->service[i].check_count; k++)
                        if (w->host_count > 0 && w->service[i].check[k].check[0]) {
                                config_validate_check(t, w->service[i].check[k].check[0]);
                                config_reject_everywhere_check(t, w->service[i].check[k].check[0]);
                        }
        }
}

static bool alert_subject_exists(const struct config *c, const char *name)
{
        int watch, service, host;

        return config_find_watch(c, name) >= 0 || config_find_group(c, name) >= 0 ||
               config_find_node(c, name) >= 0 ||
               config_find_watch_target(c, name, &watch, &service, &host) == 0;
}

/* Rejects two alerts with the same command, which each event would run twice. */
static void reject_duplicate_command(struct config_tree *t, const struct config *c, size_t i)
{
        const struct config_alert *a = &c->alert[i];
        char place[LOCATION_TEXT_SIZE];

        for (size_t k = 0; k < c->alert_count; k++) {
                const struct config_alert *other = &c->alert[k];
                if (k == i || a->type != other->type || !a->argv || !other->argv || a->subjects ||
                    other->subjects || a->unacknowledged.us != other->unacknowledged.us ||
                    a->place.line < other->place.line || (a->place.line == other->place.line && k > i))
                        continue;
                auto_free char *command = argv_join(a->argv), *same = argv_join(other->argv);
                if (strcmp(command, same) == 0)
                        config_error(
                                t, a->place,
                                "alert %s: the alert defined on %s runs the same command; merge the two alerts and list all events in one section",
                                config_alert_type_name(a->type),
                                config_format_location(t, a->place.file, other->place, place));
        }
}

static void validate_template(struct config_tree *t, const struct config_alert *a)
{
        int line = config_find_template_error(a);
        bool is_misplaced = config_has_placeholder(a->url);

        if (line > 0)
                config_error(
                        t, a->place,
                        "alert %s: line %d of 'body' is not valid JSON; check the commas and brackets, and quote each placeholder, or set another Content-Type in 'header'",
                        a->name, line);
        for (char **header = a->header; header && *header; header++)
                is_misplaced |= config_has_placeholder(*header);
        if (is_misplaced)
                config_error(
                        t, a->place,
                        "alert %s: a placeholder in 'url' or 'header' would be sent literally; move it to 'body'",
                        a->name);
}

static void validate_alert(struct config_tree *t, const struct config *c, size_t i)
{
        const struct config_alert *a = &c->alert[i];

        for (char **name = a->subjects; name && *name && !t->incomplete; name++)
                if (!alert_subject_exists(c, *name))
                        config_error(t, a->place,
                                     "alert %s: the 'for' setting refers to '%s', which is not a watch, "
                                     "watched service, group or node; correct or remove the name",
                                     a->name, *name);
        if (a->type == ALERT_MAIL && (a->user[0] != '\0') != (a->secret_file[0] != '\0'))
                config_error(
                        t, a->place,
                        "alert %s: the settings 'user' and 'password-file' must be used together; set both or neither",
                        a->name);
        if (a->type == ALERT_MAIL && a->secret_file[0] && a->tls != MAIL_TLS_REQUIRE &&
            text_starts_with(a->server, "smtp://"))
                config_error(t, a->place,
                             "alert %s: the SMTP password could be sent unencrypted; set tls = require",
                             a->name);
        if (a->type == ALERT_WEBHOOK && a->secret_file[0] && text_starts_with(a->url, "http://"))
                config_error(t, a->place,
                             "alert %s: the bearer token would be sent unencrypted; use an https:// URL",
                             a->name);
        if (a->on & ALERT_ON_INCIDENTS && a->on != ALERT_ON_INCIDENTS)
                config_error(
                        t, a->place,
                        "alert %s: 'incidents' cannot be combined with other values of 'on'; use two alerts",
                        a->name);
        if (a->body && a->style != WEBHOOK_HAVEN)
                config_error(t, a->place,
                             "alert %s: both 'body' and 'style' define the request; remove one of them",
                             a->name);
        if (config_is_strict())
                validate_template(t, a);
        reject_duplicate_command(t, c, i);
}

void config_validate_watches(struct config_tree *t, const struct config *c)
{
        size_t watched = 0;

        for (size_t i = 0; i < c->watch_count; i++) {
                validate_watch(t, c, &c->watch[i]);
                watched += c->watch[i].host_count * c->watch[i].service_count;
        }
        if (watched > WATCH_SERVICE_HOST_PAIRS_MAX)
                config_error(
                        t, c->watch[c->watch_count - 1].place,
                        "the watch sections monitor %zu combinations of host and service, but the maximum is "
                        "%d; remove some hosts or services",
                        watched, WATCH_SERVICE_HOST_PAIRS_MAX);
        reject_dependency_cycles(t, c);
        for (size_t i = 0; i < c->alert_count; i++)
                validate_alert(t, c, i);
}
