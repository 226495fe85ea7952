/* Finds the running Compose projects, with their data and their published ports. */
#include "tools/cli/setup/proposal.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "resource/compose/project.h"
#include "state/paths.h"
#include "tools/cli/tools.h"

#include <stdlib.h>

#define FILES_MAX 16

/* Returns the `listeners` of an inventory. Docker lists a published port as in "0.0.0.0:80->8080/tcp". */
static json_t *list_published_ports(const char *name)
{
        auto_free char *text = TOOL_READ("docker", "ps", "--format", "{{.Ports}}", "--filter",
                                         PATH_FORMAT("label=com.docker.compose.project=%s", name));
        json_t *listeners = json_array();
        char address[IP_TEXT_SIZE];
        uint16_t port;
        struct ip ip;

        for (char *rest = text, *word; (word = strsep(&rest, ", \n"));) {
                bool is_tcp = text_ends_with(word, "/tcp");
                if (is_tcp && ip_parse_endpoint(strsep(&word, "-"), &ip, &port) == 0 && port)
                        json_array_append_new(listeners,
                                              json_pack("{s:s, s:s, s:i}", "protocol", "TCP", "address",
                                                        ip_format(&ip, address), "port", port));
        }
        return listeners;
}

static void note_uncovered_data(struct proposal *p, const char *name, const json_t *project,
                                const json_t *paths)
{
        SET_FOREACH (json_object_get(paths, "other"), path)
                proposal_add(p->installed, path, "the project %s mounts it", name);
        SET_FOREACH (json_object_get(project, "anonymous"), volume)
                proposal_note(
                        p->doubts,
                        "Nothing replicates the anonymous volume %s. Give it a name in the compose file.",
                        volume);
}

static bool add_project(struct proposal *p, const json_t *entry)
{
        const char *name = json_get_string(entry, "name");
        json_t *listed = json_object_get(entry, "files");
        char *files[FILES_MAX + 1] = {nullptr}, why[COMPOSE_ERROR_SIZE];

        for (size_t i = 0; i < FILES_MAX; i++)
                files[i] = (char *)json_string_value(json_array_get(listed, i));
        json_auto_t *project = compose_read_project(name, files, why);
        if (!project) {
                cli_fail(
                        "cannot read the compose project %s: %s; correct that, or name the other units and projects",
                        name, why);
                return false;
        }
        json_auto_t *paths = compose_list_paths(project);
        SET_FOREACH (json_object_get(paths, "data"), path)
                proposal_add(p->state, path, "the project %s keeps data there", name);
        note_uncovered_data(p, name, project, paths);
        json_object_set_new(p->projects, name,
                            json_pack("{s:O, s:O, s:o}", "files", listed, "data",
                                      json_object_get(paths, "data"), "listeners",
                                      list_published_ports(name)));
        return true;
}

static bool is_named(const struct arguments *a, const char *name)
{
        return a->count > 1 && text_is_listed(name, a->positional + 1);
}

bool proposal_find_projects(struct proposal *p)
{
        char program[PATH_SIZE];
        auto_free char *text =
                path_find_program("haven-compose", program) == 0 ? TOOL_READ(program, "list") : nullptr;
        json_auto_t *all = text ? json_loads(text, 0, nullptr) : nullptr;
        json_t *entry;
        size_t i;

        if (!all && systemd_read_activity("docker") == SYSTEMD_ACTIVE)
                proposal_note(p->doubts, "Docker did not list its containers, so they were left out.");
        json_array_foreach (all, i, entry) {
                const char *name = json_get_string(entry, "name");
                if (p->args->count > 1 && !is_named(p->args, name))
                        proposal_note(
                                p->doubts,
                                "The compose project %s was left out. If the application needs it, name it too.",
                                name);
                else if (!add_project(p, entry))
                        return false;
        }
        return true;
}
