/* Converts the list of problems in a status snapshot (struct view) to and from JSON. Called by
 * view_json.c. */
#include "api/view_problems.h"

#include "api/view_json.h"
#include "base/json.h"
#include "base/text.h"

#include <assert.h>
#include <string.h>

static json_t *problem_to_json(const struct view *v, const struct problem *p)
{
        json_t *json = json_pack("{s:o, s:s, s:o, s:o, s:o, s:I, s:o, s:o}", "code",
                                 view_json_string(p->code), "severity", problem_severity_name(p->severity),
                                 "object", view_json_string(p->object), "group", view_json_string(p->group),
                                 "node", view_json_string(p->node), "since_us", (json_int_t)p->since_us,
                                 "cause", view_json_string(p->cause), "remedy", view_json_string(p->remedy));

        assert(json);
        if (p->caused_by) {
                const struct problem *c = &v->problem[p->caused_by - 1];
                json_object_set_new(json, "caused_by",
                                    json_pack("{s:o, s:o, s:o, s:o}", "code", view_json_string(c->code),
                                              "object", view_json_string(c->object), "group",
                                              view_json_string(c->group), "node", view_json_string(c->node)));
        }
        return json;
}

void view_problems_to_json(const struct view *v, json_t *json)
{
        if (!v->health[0])
                return;
        json_t *confirmed = json_array(), *unconfirmed = json_array();
        assert(confirmed && unconfirmed);
        for (int i = 0; i < v->problem_count; i++)
                json_array_append_new(v->problem[i].confirmed ? confirmed : unconfirmed,
                                      problem_to_json(v, &v->problem[i]));
        json_object_set_new(json, "health", json_string(v->health));
        json_object_set_new(json, "problems", confirmed);
        json_object_set_new(json, "unconfirmed", unconfirmed);
        json_object_set_new(json, "problems_omitted", json_integer(v->problems_omitted));
}

static void read_problems(const json_t *array, bool confirmed, struct view *v)
{
        for (size_t i = 0; i < json_array_size(array); i++) {
                const json_t *json = json_array_get(array, i);
                if (v->problem_count == VIEW_PROBLEMS_MAX) {
                        v->problems_omitted++;
                        continue;
                }
                struct problem *p = &v->problem[v->problem_count++];
                *p = (struct problem){.severity = problem_parse_severity(json_get_string(json, "severity")),
                                      .confirmed = confirmed,
                                      .since_us = json_integer_value(json_object_get(json, "since_us"))};
                text_copy(p->code, sizeof(p->code), json_get_string(json, "code"));
                text_copy(p->object, sizeof(p->object), json_get_string(json, "object"));
                text_copy(p->group, sizeof(p->group), json_get_string(json, "group"));
                text_copy(p->node, sizeof(p->node), json_get_string(json, "node"));
                text_copy(p->cause, sizeof(p->cause), json_get_string(json, "cause"));
                text_copy(p->remedy, sizeof(p->remedy), json_get_string(json, "remedy"));
        }
}

/* The confirmed problems have the same indices in `array` and in the view. */
static void read_links(const json_t *array, struct view *v)
{
        for (int i = 0; i < v->problem_count; i++) {
                const json_t *link = json_object_get(json_array_get(array, (size_t)i), "caused_by");
                for (int k = 0; link && k < v->problem_count; k++) {
                        const struct problem *c = &v->problem[k];
                        if (json_has_string(link, "code", c->code) &&
                            json_has_string(link, "object", c->object) &&
                            strcmp(json_get_string(link, "group"), c->group) == 0 &&
                            strcmp(json_get_string(link, "node"), c->node) == 0 &&
                            !json_object_get(json_array_get(array, (size_t)k), "caused_by"))
                                v->problem[i].caused_by = k + 1;
                }
        }
}

void view_problems_from_json(const json_t *json, struct view *v)
{
        text_copy(v->health, sizeof(v->health), json_get_string(json, "health"));
        v->problem_count = 0;
        v->problems_omitted = (int)json_integer_value(json_object_get(json, "problems_omitted"));
        read_problems(json_object_get(json, "problems"), true, v);
        read_links(json_object_get(json, "problems"), v);
        read_problems(json_object_get(json, "unconfirmed"), false, v);
}
