/* Reads the cgroups and the files of containers (running.h). */
#include "base/container/running.h"

#include "base/cleanup.h"
#include "base/container/docker.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/cgroup_tree.h"
#include "base/system/liveness.h"
#include "base/text.h"

#include <fts.h>

#define DEFAULT_STOP_TIMEOUT_S 10
#define CGROUP_DEPTH_MAX       4 /* A service's `cgroup_parent` can be a nested slice. */

const char *const container_parent_cgroups[] = {"/system.slice", "/docker", nullptr};

/* A port is usually listed twice, for IPv4 and for IPv6. */
static json_t *list_udp_ports(const json_t *file)
{
        json_t *list = json_array(), *bindings;
        const char *name;
        uint64_t port;

        json_object_foreach (json_object_get(json_object_get(file, "NetworkSettings"), "Ports"), name,
                             bindings) {
                for (size_t i = 0; text_ends_with(name, "/udp") && i < json_array_size(bindings); i++)
                        if (json_array_size(list) < CONTAINER_UDP_PORTS_MAX &&
                            number_parse(json_get_string(json_array_get(bindings, i), "HostPort"), 1,
                                         UINT16_MAX, &port) &&
                            json_integer_value(json_array_get(list, json_array_size(list) - 1)) !=
                                    (json_int_t)port)
                                json_array_append_new(list, json_integer((json_int_t)port));
        }
        return list;
}

json_t *container_identify(const char *docker_dir, const char *parent, const char *name)
{
        const char *id = text_starts_with(name, "docker-") ? name + strlen("docker-") : name;

        if (strspn(id, "0123456789abcdef") != CONTAINER_ID_LENGTH ||
            strcmp(id + CONTAINER_ID_LENGTH, id == name ? "" : ".scope") != 0)
                return nullptr;
        json_auto_t *file = json_load_file(
                PATH_FORMAT("%s/containers/%.*s/config.v2.json", docker_dir, CONTAINER_ID_LENGTH, id),
                JSON_ALLOW_NUL, nullptr);
        const json_t *config = json_object_get(file, "Config"), *labels = json_object_get(config, "Labels");
        json_t *found =
                json_pack("{s:s#, s:s++}", "id", id, CONTAINER_ID_LENGTH, "cgroup", parent, "/", name);
        const char *title = json_get_string(file, "Name");

        if (config)
                json_object_update_new(
                        found,
                        json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:s, s:I, s:o}", "name",
                                  title + (title[0] == '/'), "project",
                                  json_get_string(labels, COMPOSE_LABEL("project")), "service",
                                  json_get_string(labels, COMPOSE_LABEL("service")), "directory",
                                  json_get_string(labels, COMPOSE_LABEL("project.working_dir")), "files",
                                  json_get_string(labels, COMPOSE_LABEL("project.config_files")), "pid",
                                  json_get_integer(json_object_get(file, "State"), "Pid"), "stop_signal",
                                  json_get_string(config, "StopSignal"), "stop_timeout",
                                  json_get_integer_or(config, "StopTimeout", DEFAULT_STOP_TIMEOUT_S),
                                  "udp_ports", list_udp_ports(file)));
        return found;
}

/* The cgroups of services, sessions and containers can have another engine's containers, and are not entered. */
json_t *container_list_running(const char *docker_dir)
{
        char root[PATH_MAX];
        json_t *list = json_array();

        cgroup_tree_directory("", root, sizeof(root));
        FTS *tree = fts_open((char *[]){root, nullptr}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_NOSTAT, nullptr);
        for (FTSENT *e; tree && (e = fts_read(tree));) {
                if (e->fts_info != FTS_D || e->fts_level == 0)
                        continue;
                json_auto_t *found = container_identify(
                        docker_dir, PATH_FORMAT("%.*s", e->fts_pathlen - e->fts_namelen - 1, e->fts_path),
                        e->fts_name);
                if (found && liveness_cgroup_is_populated(e->fts_path))
                        json_array_append(list, found);
                if (found || e->fts_level == CGROUP_DEPTH_MAX ||
                    (strchr(e->fts_name, '.') && !text_ends_with(e->fts_name, ".slice")))
                        fts_set(tree, e, FTS_SKIP);
        }
        if (tree)
                fts_close(tree);
        return list;
}

const char *container_find_docker_directory(void)
{
        static char path[PATH_MAX];
        json_auto_t *settings = json_load_file("/etc/docker/daemon.json", 0, nullptr);

        return json_copy_string(settings, "data-root", path, sizeof(path)) ? path : DOCKER_DEFAULT_DIR;
}
