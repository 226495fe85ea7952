/* Describes what the running project uses, and determines whether this node could start the same. */
#include "resource/compose/helper.h"

#include "base/cleanup.h"
#include "base/json_map.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/openat2.h>
#include <signal.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#define OPEN_DIRECTORIES_MAX 32
#define ID_PREFIX            "sha256:"

/* --- Entries of the record --- */

static const char *format_name_hash(const char *service, char text[static ENTRY_NAME_DIGITS + 1])
{
        text_format(text, ENTRY_NAME_DIGITS + 1, "%08x", text_hash(service));
        return text;
}

const char *assess_find_entry(const struct watcher *w, const char *service)
{
        char hash[ENTRY_NAME_DIGITS + 1];

        for (const char *entry = json_get_string(w->command, "services"); strlen(entry) >= ENTRY_LENGTH;
             entry += ENTRY_LENGTH)
                if (text_starts_with(entry, format_name_hash(service, hash)))
                        return entry;
        return nullptr;
}

/* For a missing file, the engine would create a directory. */
static uint32_t hash_mount(const char *source, const char *target)
{
        struct stat st;

        return text_hash(PATH_FORMAT("%s:%s:%d", source, target,
                                     source[0] == '/' && stat(source, &st) == 0 && S_ISREG(st.st_mode)));
}

static uint16_t hash_declared_mounts(const json_t *service)
{
        const json_t *mounts = json_object_get(service, "mounts");
        uint32_t sum = 0;

        for (size_t i = 0; !json_get_bool(service, "shares_mounts") && i < json_array_size(mounts); i++) {
                const json_t *mount = json_array_get(mounts, i);
                if (json_get_bool(mount, "is_writable"))
                        sum += hash_mount(json_get_string(mount, "source"), json_get_string(mount, "target"));
        }
        return (uint16_t)sum;
}

static bool is_anonymous(const json_t *mount)
{
        return strspn(json_get_string(mount, "Name"), "0123456789abcdef") == CONTAINER_ID_LENGTH;
}

static bool is_storage(const json_t *mount)
{
        return json_get_bool(mount, "RW") && TEXT_IS_ONE_OF(json_get_string(mount, "Type"), "bind", "volume");
}

static uint16_t hash_actual_mounts(const json_t *service, const json_t *container)
{
        const json_t *mounts = json_object_get(container, "Mounts");
        uint32_t sum = 0;

        for (size_t i = 0; !json_get_bool(service, "shares_mounts") && i < json_array_size(mounts); i++) {
                const json_t *mount = json_array_get(mounts, i);
                if (is_storage(mount) && !is_anonymous(mount))
                        sum += hash_mount(json_get_string(mount, json_has_string(mount, "Type", "bind")
                                                                         ? "Source"
                                                                         : "Name"),
                                          json_get_string(mount, "Destination"));
        }
        return (uint16_t)sum;
}

static const char *skip_algorithm(const char *id)
{
        return text_starts_with(id, ID_PREFIX) ? id + strlen(ID_PREFIX) : id;
}

/* --- The running project --- */

static int is_content(const char *path, const struct stat *st, int type, struct FTW *where)
{
        return type == FTW_F && S_ISREG(st->st_mode) && st->st_size > 0;
}

static bool has_files(const char *path)
{
        return nftw(path, is_content, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_MOUNT) > 0;
}

/* Most single files that containers mount are configuration. The kernel refuses a read lease for a file that is open for
 * writing. An SQLite database is often open only during a request. */
static bool is_data_file(const char *path)
{
        static const char magic[] = "SQLite format 3";
        auto_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        char head[sizeof(magic)];

        if (fd == -1 || text_ends_with(path, ".log"))
                return false;
        if (read(fd, head, sizeof(head)) == sizeof(head) && memcmp(head, magic, sizeof(magic)) == 0)
                return true;
        /* A writer that arrives during the lease causes this signal, which is ignored by default. */
        return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) == -1 && errno == EAGAIN;
}

/* Returns "" for a volume whose data is not on this machine. */
static const char *find_source(const struct watcher *w, const json_t *mount)
{
        const json_t *volume =
                json_object_get(json_object_get(w->project, "volumes"), json_get_string(mount, "Name"));

        return json_get_string(volume ? volume : mount, volume ? "path" : "Source");
}

/* Adds {NAME: true} of the container's mounts that a standby would lack unless something replicates them. An anonymous
 * volume has another path on each node, and is named by its service and target. */
static void add_state(const struct watcher *w, const json_t *container, json_t *state, bool needs_files)
{
        const json_t *mounts = json_object_get(container, "Mounts");
        char path[PATH_MAX];

        for (size_t i = 0; i < json_array_size(mounts); i++) {
                const json_t *mount = json_array_get(mounts, i);
                enum compose_path_kind kind = compose_classify_path(
                        w->project, find_source(w, mount),
                        is_storage(mount) || json_has_string(mount, "Type", "volume"), path);
                if (kind == COMPOSE_PATH_SAME && is_storage(mount) && is_data_file(path))
                        kind = COMPOSE_PATH_OTHER;
                if (kind < COMPOSE_PATH_DATA || (needs_files && !has_files(path)))
                        continue;
                json_object_set_new(state,
                                    is_anonymous(mount) ? PATH_FORMAT("%s:%s", container_service(container),
                                                                      json_get_string(mount, "Destination"))
                                                        : path,
                                    json_true());
        }
}

static size_t count_files(const char *list)
{
        size_t count = 1;

        while ((list = strchr(list, ',')) && *++list)
                count++;
        return count;
}

static json_t *find_unlisted(const struct watcher *w, const json_t *container, const json_t *service)
{
        const char *files = container_label(container, COMPOSE_LABEL("project.config_files"));

        if (!container_is_running(container))
                return nullptr;
        if (!service)
                return json_sprintf("service %s is running, but the compose file does not start it",
                                    container_service(container));
        return count_files(files) > json_array_size(json_object_get(w->project, "files"))
                       ? json_sprintf("service %s was created from other files than haven uses: %s",
                                      container_service(container), files)
                       : nullptr;
}

/* A service keeps its entry while it has no container. */
static void update_entry(struct watcher *w, const json_t *container, const json_t *service)
{
        const char *name = container_service(container);
        char hash[ENTRY_NAME_DIGITS + 1];

        json_object_set_new(w->entries, name,
                            json_sprintf("%s%04x%.*s", format_name_hash(name, hash),
                                         hash_actual_mounts(service, container), ENTRY_IMAGE_DIGITS,
                                         skip_algorithm(json_get_string(container, "Image"))));
}

json_t *assess_containers(struct watcher *w)
{
        json_t *services = json_object_get(w->project, "services"), *result = json_pack("{s:{}}", "state"),
               *unused;
        char record[COMPOSE_SERVICES_MAX * ENTRY_LENGTH + 1] = "", *end = record;
        json_auto_t *updated = json_object();
        const char *name;

        /* The newest container comes first. */
        for (size_t i = 0; i < json_array_size(w->containers); i++) {
                const json_t *container = json_array_get(w->containers, i),
                             *service = json_object_get(services, container_service(container));
                if (container_is_one_off(container))
                        continue;
                if (service || container_is_running(container))
                        add_state(w, container, json_object_get(result, "state"), true);
                json_object_set_new(result, "unlisted", find_unlisted(w, container, service));
                if (service && !w->has_old_containers &&
                    !json_object_get(updated, container_service(container)))
                        update_entry(w, container, service);
                json_object_set_new(updated, container_service(container), json_true());
        }
        json_object_foreach (services, name, unused) {
                const char *entry = json_object_get(w->entries, name) ? json_get_string(w->entries, name)
                                                                      : assess_find_entry(w, name);
                if (entry)
                        end += text_format(end, ENTRY_LENGTH + 1, "%s", entry);
        }
        if (json_object_size(w->entries) > 0)
                json_object_set_new(result, "services", json_string(record));
        return result;
}

/* Moving a directory into a volume restarts the project, so an edit of the file has no effect before `up`. A node without
 * the file has no data. */
json_t *assess_paths(const struct watcher *w)
{
        json_auto_t *used = json_object();
        const char *path;
        json_t *unused;
        void *next;

        if (!w->project)
                return access(w->files[0], F_OK) == 0
                               ? nullptr
                               : json_pack("{s:{}, s:{s:b}}", "data", "same", w->files[0], true);
        json_t *paths = compose_list_paths(w->project), *data = json_object_get(paths, "data");
        for (size_t i = 0; i < json_array_size(w->containers); i++)
                add_state(w, json_array_get(w->containers, i), used, false);
        json_object_foreach_safe (data, next, path, unused) {
                if (w->has_begun && !json_object_get(used, path) && !json_object_get(w->taken_paths, path))
                        json_object_del(data, path);
        }
        json_object_update(w->taken_paths, data);
        return paths;
}

bool assess_has_stale_mount(const json_t *container)
{
        const json_t *mounts = json_object_get(container, "Mounts");
        const struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
        auto_close int root =
                open(PATH_FORMAT("/proc/%d/root", (int)json_get_integer(container_state(container), "Pid")),
                     O_PATH | O_CLOEXEC);
        struct stat inside, outside;
        struct statvfs flags_inside, flags_outside;

        for (size_t i = 0; root != -1 && i < json_array_size(mounts); i++) {
                const json_t *mount = json_array_get(mounts, i);
                const char *source = json_get_string(mount, "Source");
                if (!is_storage(mount) || !compose_is_replicable(source))
                        continue;
                auto_close int fd = (int)syscall(SYS_openat2, root, json_get_string(mount, "Destination"),
                                                 &how, sizeof(how));
                if (fd != -1 && fstat(fd, &inside) == 0 && stat(source, &outside) == 0 &&
                    fstatvfs(fd, &flags_inside) == 0 && statvfs(source, &flags_outside) == 0 &&
                    (inside.st_dev != outside.st_dev || inside.st_ino != outside.st_ino ||
                     flags_inside.f_flag & ~flags_outside.f_flag & ST_RDONLY))
                        return true;
        }
        return false;
}

/* --- This node --- */

struct verdict {
        char unusable[COMPOSE_ERROR_SIZE], differs[COMPOSE_ERROR_SIZE];
        bool lacks;
};

/* Keeps the first reason that prevents a start. */
#define SET_LACKING(verdict, member, ...)                                                                    \
        ((verdict)->lacks ? (void)0                                                                          \
                          : (void)((verdict)->lacks =                                                        \
                                           text_format((verdict)->member, COMPOSE_ERROR_SIZE, __VA_ARGS__)))

static struct docker_reply inspect(const char *kind, const char *name, const char *suffix)
{
        return docker_call(PATH_FORMAT("GET /%s/%s%s", kind, DOCKER_ESCAPE(name), suffix), nullptr,
                           DOCKER_TIMEOUT);
}

bool assess_has_image(const char *name)
{
        auto_docker_reply reply = inspect("images", name, "/json");

        return reply.status != DOCKER_NOT_FOUND;
}

static void compare_image(struct watcher *w, const char *name, const char *entry, bool prepares,
                          struct verdict *v)
{
        const char *id =
                PATH_FORMAT("%.*s", ENTRY_IMAGE_DIGITS, entry + ENTRY_NAME_DIGITS + ENTRY_MOUNTS_DIGITS);
        auto_docker_reply named = inspect("images", name, "/json");

        if (text_starts_with(skip_algorithm(json_get_string(named.body, "Id")), id))
                return;
        auto_docker_reply recorded = inspect("images", id, "/json");
        if (named.status == 0 || recorded.status == 0) {
                text_copy(v->unusable, sizeof(v->unusable), named.status == 0 ? named.error : recorded.error);
                v->lacks |= prepares;
        } else if (!recorded.body || strchr(name, '@')) {
                SET_LACKING(v, differs, "lacks the image %s (%s) with which the project last ran", name, id);
        } else if (!prepares) {
                if (!v->lacks)
                        text_format(v->differs, sizeof(v->differs),
                                    "%s is not the image with which the project last ran (%s)", name, id);
        } else {
                auto_docker_reply tagged = docker_tag_image(id, name);
                if (tagged.error[0])
                        SET_LACKING(v, unusable, "cannot name the image %s: %s", name, tagged.error);
                text_format(w->event, sizeof(w->event),
                            "%s now names the image with which the project last ran (%s)", name, id);
        }
}

/* The engine would replace a missing source with an empty directory. */
static void find_missing_source(const struct watcher *w, const json_t *service, struct verdict *v)
{
        const json_t *mounts = json_object_get(service, "mounts");

        for (size_t i = 0; i < json_array_size(mounts); i++) {
                const json_t *mount = json_array_get(mounts, i);
                const char *source = json_get_string(mount, "source");
                if (!json_get_bool(mount, "is_volume") && !json_get_bool(mount, "is_writable") &&
                    compose_is_replicable(source) && access(source, F_OK) != 0)
                        SET_LACKING(v, differs, "lacks %s", source);
        }
}

static void compare_with_record(struct watcher *w, bool prepares, struct verdict *v)
{
        size_t matched = 0;
        const char *name;
        json_t *service;

        json_object_foreach (json_object_get(w->project, "services"), name, service) {
                const char *entry = assess_find_entry(w, name);
                find_missing_source(w, service, v);
                if (!entry)
                        continue;
                matched++;
                if (!text_starts_with(entry + ENTRY_NAME_DIGITS,
                                      PATH_FORMAT("%04x", hash_declared_mounts(service))))
                        SET_LACKING(v, differs, "service %s would have other mounts than when it last ran",
                                    name);
                compare_image(w, json_get_string(service, "image"), entry, prepares && !v->lacks, v);
        }
        if (matched * ENTRY_LENGTH < strlen(json_get_string(w->command, "services")))
                SET_LACKING(v, differs, "the compose file lacks a service with which the project last ran");
}

/* A mirror or a volume can create the directory before the engine knows the volume, which then lacks its labels. */
static void provide_volumes(const struct watcher *w)
{
        const char *name;
        json_t *volume;

        json_object_foreach (json_object_get(w->project, "volumes"), name, volume) {
                auto_docker_reply known = inspect("volumes", name, "");
                if (known.status != DOCKER_NOT_FOUND || !json_get_bool(volume, "is_plain"))
                        continue;
                json_t *labels = json_get_bool(volume, "is_external")
                                         ? nullptr
                                         : json_pack("{s:s, s:O}", COMPOSE_LABEL("project"), w->name,
                                                     COMPOSE_LABEL("volume"), json_object_get(volume, "key"));
                auto_docker_reply created =
                        docker_call("POST /volumes/create",
                                    json_pack("{s:s, s:o*}", "Name", name, "Labels", labels), DOCKER_TIMEOUT);
                (void)created; /* The next assessment repeats a failed request. */
        }
}

static void find_missing_network(const struct watcher *w, struct verdict *v)
{
        const char *name;
        json_t *unused;

        json_object_foreach (json_object_get(w->project, "networks"), name, unused) {
                auto_docker_reply reply = inspect("networks", name, "");
                if (reply.status == DOCKER_NOT_FOUND)
                        text_format(v->unusable, sizeof(v->unusable),
                                    "the external network %s does not exist; run 'docker network create %s'",
                                    name, name);
        }
}

json_t *assess_node(struct watcher *w, bool prepares)
{
        bool must_match = !json_get_bool(w->command, "is_current") && !w->has_begun;
        struct verdict v = {0};

        if (w->file_error[0] && access(w->files[0], F_OK) != 0) {
                SET_LACKING(&v, differs, "lacks %s", w->files[0]);
        } else if (w->file_error[0]) {
                SET_LACKING(&v, unusable, "%s", w->file_error);
        } else if (w->engine_error[0]) {
                text_copy(v.unusable, sizeof(v.unusable), w->engine_error);
        } else {
                find_missing_network(w, &v);
                if (must_match) {
                        provide_volumes(w);
                        compare_with_record(w, prepares, &v);
                }
        }
        return json_pack("{s:o, s:o, s:b}", "unusable", json_string_sanitized(v.unusable), "differs",
                         json_string_sanitized(v.differs), "lacks", v.lacks);
}
