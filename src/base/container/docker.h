/* A client for the HTTP API of this machine's Docker engine. Every call blocks, for at most its timeout at a time. */
#pragma once

#include "base/instant.h"
#include "base/json.h"

#define DOCKER_TIMEOUT        span_s(10)
#define DOCKER_ERROR_SIZE     256
#define DOCKER_NOT_FOUND      404
#define DOCKER_DEFAULT_DIR    "/var/lib/docker"
#define COMPOSE_LABEL(suffix) "com.docker.compose." suffix

struct docker_reply {
        int status; /* The HTTP status, or 0 if the engine has not answered. */
        json_t *body;
        char error[DOCKER_ERROR_SIZE]; /* "" if the request has succeeded. */
};

#define auto_docker_reply __attribute__((cleanup(docker_reply_free))) struct docker_reply
void docker_reply_free(struct docker_reply *reply);

/* `request` is a method and a path, as in "GET /info". Releases `body`, which may be NULL. */
struct docker_reply docker_call(const char *request, json_t *body, span timeout);
/* Gives the image a name such as "redis" or "localhost:5000/app:2". */
struct docker_reply docker_tag_image(const char *id, const char *name);
/* Encodes text for a path or a query. The result is valid until the end of the enclosing block. */
#define DOCKER_ESCAPE(text) docker_escape((char[1024]){0}, 1024, text)
const char *docker_escape(char *to, size_t size, const char *text);

/* Sends a request without a body. Returns a descriptor that is positioned at the body of the successful response, or -1
 * with the reason in `why`. */
int docker_open_download(const char *request, span timeout, char why[static DOCKER_ERROR_SIZE]);
/* Begins a request with a tar archive as its body. Returns a descriptor or a negative errno. */
[[nodiscard]] int docker_open_upload(const char *request, span timeout);
/* Sends a part of the archive. An empty part ends it, and waits until the engine has processed it. Returns 0 or a
 * negative errno. The engine reports most errors only as text, so the caller must verify the effect. */
[[nodiscard]] int docker_upload(int fd, const void *bytes, size_t n);

/* Returns the descriptions of a compose project's containers, the newest first, or NULL with the reason in `why`. */
json_t *docker_inspect_project(const char *project, char why[static DOCKER_ERROR_SIZE]);

/* Accessors for the engine's description of a container. */
static inline const char *container_label(const json_t *container, const char *label)
{
        return json_get_string(json_object_get(json_object_get(container, "Config"), "Labels"), label);
}

static inline const char *container_service(const json_t *container)
{
        return container_label(container, COMPOSE_LABEL("service"));
}

static inline const json_t *container_state(const json_t *container)
{
        return json_object_get(container, "State");
}

static inline bool container_is_running(const json_t *container)
{
        return json_get_bool(container_state(container), "Running");
}

/* `docker compose run` makes such containers. */
static inline bool container_is_one_off(const json_t *container)
{
        return container_label(container, COMPOSE_LABEL("oneoff"))[0] == 'T';
}
