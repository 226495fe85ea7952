/* `haven apply --list`: lists the versions that can be restored, and the version that each node has. Runs in
 * haven-admin. */
#include "base/json.h"
#include "tools/admin/session.h"
#include "tools/admin/version_store.h"

#include <time.h>

/* Inserts the summary of a configuration version into the sorted array `all`. If the version is already
 * listed, the entry whose state is further advanced (for example confirmed instead of unconfirmed) is
 * kept. */
static void merge_version_summary(json_t *all, json_t *summary)
{
        size_t at = 0;

        for (size_t i = 0; i < json_array_size(all); i++) {
                const json_t *other = json_array_get(all, i);
                bool later = admin_compare_versions(summary, other) > 0;
                if (strcmp(json_get_string(summary, "id"), json_get_string(other, "id")) == 0) {
                        if (later)
                                json_array_set(all, i, summary);
                        return;
                }
                at += later;
        }
        json_array_insert(all, at, summary);
}

static json_t *list_versions(const struct admin_session *s)
{
        json_t *all = json_array(), *versions = json_array();

        for (int i = 0; i < s->count; i++) {
                const json_t *history = json_object_get(s->node[i].response, "history");
                for (size_t k = 0; k < json_array_size(history); k++)
                        merge_version_summary(all, json_array_get(history, k));
        }
        for (size_t i = 0; i < json_array_size(all); i++) {
                const json_t *v = json_array_get(all, i);
                for (int back = json_get_bool(v, "found"); back >= 0; back--)
                        json_array_append_new(versions,
                                              json_pack("{s:I, s:I, s:s, s:s, s:s}", "version",
                                                        json_get_integer(v, "number") - back, "time",
                                                        json_get_integer(v, "time"), "state",
                                                        back ? "found" : json_get_string(v, "state"), "user",
                                                        back ? "" : json_get_string(v, "user"), "node",
                                                        back ? "" : json_get_string(v, "node")));
        }
        json_decref(all);
        return versions;
}

static json_t *list_node_versions(const struct admin_session *s)
{
        json_t *nodes = json_array();

        for (int i = 0; i < s->count; i++) {
                const struct session_node *n = &s->node[i];
                const json_t *version = json_object_get(n->response, "version");
                json_array_append_new(
                        nodes,
                        json_pack("{s:s, s:O?, s:s, s:b, s:o}", "name", n->name, "version",
                                  json_object_get(version, "number"), "state",
                                  json_get_string(version, "state"), "installed",
                                  json_get_bool(n->response, "installed"), "error",
                                  admin_sanitize_text(n->response ? json_get_string(n->response, "failure")
                                                                  : n->error)));
        }
        return nodes;
}

static void print_versions(const json_t *versions)
{
        if (json_array_size(versions) == 0)
                puts("'haven apply' has not recorded any version");
        for (size_t i = 0; i < json_array_size(versions); i++) {
                const json_t *v = json_array_get(versions, i);
                time_t seconds = (time_t)json_get_integer(v, "time");
                char when[32] = "";
                struct tm tm;

                if (localtime_r(&seconds, &tm))
                        strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S", &tm);
                printf("%4lld  %s  %-11s  ", (long long)json_get_integer(v, "version"), when,
                       json_get_string(v, "state"));
                if (json_get_string(v, "node")[0])
                        printf("%s on %s\n", json_get_string(v, "user"), json_get_string(v, "node"));
                else
                        puts("installed without 'haven apply'");
        }
}

static void print_nodes(const json_t *nodes)
{
        for (size_t i = 0; i < json_array_size(nodes); i++) {
                const json_t *n = json_array_get(nodes, i);
                if (json_get_string(n, "error")[0])
                        printf("node %s: %s\n", json_get_string(n, "name"), json_get_string(n, "error"));
                else if (json_get_integer(n, "version"))
                        printf("node %s: version %lld, %s%s\n", json_get_string(n, "name"),
                               (long long)json_get_integer(n, "version"), json_get_string(n, "state"),
                               json_get_bool(n, "installed") ? "" : ", not yet in effect");
                else
                        printf("node %s: no version\n", json_get_string(n, "name"));
        }
}

bool admin_history_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = admin_session_new(run_dir, why);

        if (!s || (!admin_session_connect(s, true, why) && !s->node[s->self].connection)) {
                admin_session_free(s);
                return false;
        }
        (void)admin_session_request_all(s, json_pack("{s:s}", "op", "history"), why);
        json_auto_t *result = json_pack("{s:o}", "versions", list_versions(s));
        (void)admin_session_request_all(s, json_pack("{s:s}", "op", "status"), why);
        json_object_set_new(result, "nodes", list_node_versions(s));
        if (json_get_bool(a, "json")) {
                admin_print_json(result);
        } else {
                print_versions(json_object_get(result, "versions"));
                print_nodes(json_object_get(result, "nodes"));
        }
        admin_session_free(s);
        return true;
}
