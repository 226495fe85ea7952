/* Copies the images of compose projects from engine to engine, without a temporary file (projects.h). */
#include "tools/admin/copy/projects.h"

#include "base/cleanup.h"
#include "base/container/docker.h"
#include "base/container/running.h"
#include "base/io.h"
#include "base/path.h"
#include "monitor/inspect/file_tree.h"
#include "resource/compose/project.h"
#include "resource/types/compose/settings.h"
#include "tools/admin/file_access.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#define PART_SIZE        (1 << 20)
#define TRANSFER_TIMEOUT span_s(280) /* The session ends after five minutes without a message. */

static struct docker_reply inspect_image(const char *name)
{
        return docker_call(PATH_FORMAT("GET /images/%s/json", DOCKER_ESCAPE(name)), nullptr, DOCKER_TIMEOUT);
}

/* --- The sending node --- */

/* After a pull, the name belongs to an image that the project does not use yet. */
static json_t *find_image_id(const json_t *containers, const char *service, const char *name)
{
        for (size_t i = 0; i < json_array_size(containers); i++) {
                const json_t *container = json_array_get(containers, i);
                if (!container_is_one_off(container) && strcmp(container_service(container), service) == 0)
                        return json_incref(json_object_get(container, "Image"));
        }
        auto_docker_reply image = inspect_image(name);
        return json_incref(json_object_get(image.body, "Id"));
}

static void add_images(const json_t *project, const json_t *containers, const char *group, json_t *images)
{
        const char *name;
        json_t *service;

        json_object_foreach (json_object_get(project, "services"), name, service) {
                const char *image = json_get_string(service, "image");
                json_auto_t *entry = json_pack("{s:s, s:s, s:o}", "group", group, "name", image, "id",
                                               find_image_id(containers, name, image));
                bool is_listed = false;
                for (size_t i = 0; i < json_array_size(images); i++)
                        is_listed |= json_equal(json_array_get(images, i), entry);
                if (entry && !is_listed)
                        json_array_append(images, entry);
        }
}

static bool read_project(const struct config *c, const struct config_group *g,
                         const struct config_resource *r, json_t *paths, json_t *images,
                         char why[static ADMIN_ERROR_SIZE])
{
        char error[COMPOSE_ERROR_SIZE];
        json_auto_t *project = compose_read_project(r->name, config_compose_files(r), error);
        json_auto_t *containers = project ? docker_inspect_project(r->name, error) : nullptr;
        const char *path;
        json_t *unused;

        if (!containers)
                return admin_fail(why, "compose %s: %s", r->name, error);
        json_auto_t *lists = compose_list_paths(project);
        json_object_foreach (json_object_get(lists, "same"), path, unused) {
                if (config_implies_same_path(c, g, path))
                        json_object_set_new(paths, path, json_string(g->name));
        }
        add_images(project, containers, g->name, images);
        return true;
}

bool copy_read_projects(const struct admin_session *s, json_t *paths, json_t *images,
                        char why[static ADMIN_ERROR_SIZE])
{
        const struct config *c = s->config;

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_COMPOSE && memchr(g->node, s->self, g->node_count) &&
                            !read_project(c, g, r, paths, images, why))
                                return false;
        return true;
}

static json_t *send_image_request(struct admin_session *s, int node, const json_t *image, const char *step,
                                  json_t *data, char why[static ADMIN_ERROR_SIZE])
{
        return admin_session_request(s, node,
                                     json_pack("{s:s, s:s, s:s, s:s, s:o*}", "op", "image", "step", step,
                                               "name", json_get_string(image, "name"), "id",
                                               json_get_string(image, "id"), "data", data),
                                     why);
}

const json_t *copy_compare_image(struct admin_session *s, int node, const json_t *image,
                                 char why[static ADMIN_ERROR_SIZE])
{
        return send_image_request(s, node, image, "compare", nullptr, why);
}

/* The last part is empty. */
static bool send_archive(struct admin_session *s, int node, const json_t *image,
                         char why[static ADMIN_ERROR_SIZE])
{
        static uint8_t part[PART_SIZE];
        static char text[sodium_base64_ENCODED_LEN(PART_SIZE, sodium_base64_VARIANT_ORIGINAL)];
        const char *name = json_get_string(image, "name");
        char error[DOCKER_ERROR_SIZE];
        auto_close int fd = docker_open_download(
                PATH_FORMAT("GET /images/%s/get", json_get_string(image, "id")), TRANSFER_TIMEOUT, error);

        if (fd == -1)
                return admin_fail(why, "cannot read the image %s: %s", name, error);
        for (ssize_t n = 1; n > 0;) {
                n = io_read_up_to(fd, part, sizeof(part));
                if (n < 0)
                        return admin_fail(why, "cannot read the image %s: %s", name, strerror((int)-n));
                sodium_bin2base64(text, sizeof(text), part, (size_t)n, sodium_base64_VARIANT_ORIGINAL);
                if (!send_image_request(s, node, image, "load", json_string_nocheck(text), why))
                        return false;
        }
        return true;
}

bool copy_send_image(struct admin_session *s, int node, const json_t *image,
                     char why[static ADMIN_ERROR_SIZE])
{
        const char *name = json_get_string(image, "name");

        /* Only a registry can give an image a name with a digest. */
        if (strchr(name, '@'))
                return admin_fail(why, "an image with a digest cannot be copied; run 'docker pull %s' on %s",
                                  name, s->node[node].name);
        const json_t *there = copy_compare_image(s, node, image, why);
        return there && (json_get_bool(there, "has_id") || send_archive(s, node, image, why)) &&
               send_image_request(s, node, image, "name", nullptr, why);
}

/* --- The receiving node --- */

static json_t *compare_image(const char *name, const char *id, char why[static ADMIN_ERROR_SIZE])
{
        auto_docker_reply by_name = inspect_image(name), by_id = inspect_image(id);

        if (by_name.status == 0 || by_id.status == 0) {
                admin_fail(why, "%s; install and start Docker",
                           by_name.status == 0 ? by_name.error : by_id.error);
                return nullptr;
        }
        return json_pack("{s:b, s:b, s:b}", "has_id", by_id.body != nullptr, "has_name",
                         by_name.body != nullptr, "is_equal", json_has_string(by_name.body, "Id", id));
}

static bool load_part(int *upload, const char *name, const json_t *data, char why[static ADMIN_ERROR_SIZE])
{
        size_t size = 0;
        auto_free char *part = file_tree_decode(data, &size);

        if (*upload < 0)
                *upload = docker_open_upload("POST /images/load?quiet=1", TRANSFER_TIMEOUT);
        int error = *upload < 0 ? *upload : !part ? -EINVAL : docker_upload(*upload, part, size);
        if (error || size == 0)
                cleanup_close(upload);
        return !error || admin_fail(why, "cannot load the image %s: %s; see 'journalctl -u docker'", name,
                                    strerror(-error));
}

static bool name_image(const char *name, const char *id, char why[static ADMIN_ERROR_SIZE])
{
        auto_docker_reply reply = docker_tag_image(id, name);

        if (reply.status == DOCKER_NOT_FOUND)
                return admin_fail(
                        why,
                        "Docker has not loaded the image %s with its ID; check the free space, and that both engines use the same image store",
                        name);
        return !reply.error[0] || admin_fail(why, "cannot name the image %s: %s", name, reply.error);
}

json_t *copy_handle_image_request(int *upload, const json_t *request, char why[static ADMIN_ERROR_SIZE])
{
        const char *name = json_get_string(request, "name"), *id = json_get_string(request, "id");

        if (json_has_string(request, "step", "load"))
                return load_part(upload, name, json_object_get(request, "data"), why) ? json_object()
                                                                                      : nullptr;
        if (json_has_string(request, "step", "name"))
                return name_image(name, id, why) ? json_object() : nullptr;
        return compare_image(name, id, why);
}

bool copy_create_parents(const char *path, json_t *parents, char why[static ADMIN_ERROR_SIZE])
{
        const char *directory;
        json_t *access;

        json_object_foreach (parents, directory, access) {
                auto_close int above = directory[0] == '/' && path_is_within(path, directory)
                                               ? file_tree_open_parent(directory)
                                               : -1;
                if (above < 0 || mkdirat(above, strrchr(directory, '/') + 1, 0700) != 0)
                        continue; /* Staging reports a parent that is still missing. */
                auto_close int fd = openat(above, strrchr(directory, '/') + 1,
                                           O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
                if (fd == -1 || file_access_apply(PATH_FORMAT("/proc/self/fd/%d", fd), access, 07777) != 0 ||
                    fsync(above) != 0)
                        return admin_fail(why, "cannot create %s: %s", directory, strerror(errno));
        }
        return true;
}
