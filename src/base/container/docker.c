/* Requests use HTTP/1.0, so that a response has no chunks and ends with the connection (docker.h). */
#include "base/container/docker.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/libsystemd.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define SOCKET_PATH     "/run/docker.sock"
#define UNIT_PATH(name) "/org/freedesktop/systemd1/unit/" name

void docker_reply_free(struct docker_reply *reply)
{
        json_decref(reply->body);
        reply->body = nullptr;
}

const char *docker_escape(char *to, size_t size, const char *text)
{
        size_t n = 0;

        for (const unsigned char *c = (const unsigned char *)text; *c; c++)
                n += isalnum(*c) || strchr("-._/:@", *c) ? text_format(to + n, size - n, "%c", *c)
                                                         : text_format(to + n, size - n, "%%%02X", *c);
        return to;
}

/* Returns the reply, which is positioned at the property's variant, or NULL. */
static sd_bus_message *query_unit(const struct libsystemd *lib, sd_bus *bus, const char *unit,
                                  const char *property)
{
        sd_bus_message *reply = nullptr;

        (void)lib->sd_bus_call_method(bus, "org.freedesktop.systemd1", unit,
                                      "org.freedesktop.DBus.Properties", "Get", nullptr, &reply, "ss",
                                      "org.freedesktop.systemd1.Unit", property);
        return reply;
}

static bool has_state(const struct libsystemd *lib, sd_bus *bus, const char *unit, const char *states)
{
        sd_bus_message *reply = query_unit(lib, bus, unit, "ActiveState");
        const char *state;
        bool found = reply && lib->sd_bus_message_read(reply, "v", "s", &state) > 0 &&
                     text_has_word(states, state);

        lib->sd_bus_message_unref(reply);
        return found;
}

static bool has_run(const struct libsystemd *lib, sd_bus *bus, const char *unit)
{
        sd_bus_message *reply = query_unit(lib, bus, unit, "ActiveExitTimestampMonotonic");
        uint64_t when = 0;

        if (reply)
                (void)lib->sd_bus_message_read(reply, "v", "t", &when);
        lib->sd_bus_message_unref(reply);
        return when != 0;
}

/* After `systemctl stop docker`, any connection would start the engine again through docker.socket. That includes a
 * connection during the stop. The first start after a boot may depend on that socket. */
static bool is_engine_stopped(void)
{
        static struct libsystemd lib;
        sd_bus *bus = nullptr;

        if (!libsystemd_has_manager() || libsystemd_load(&lib) != 0 ||
            libsystemd_open_private_socket(&lib, &bus) != 0)
                return false;
        bool is_stopped = has_state(&lib, bus, UNIT_PATH("docker_2eservice"), "deactivating inactive") &&
                          has_state(&lib, bus, UNIT_PATH("docker_2esocket"), "active") &&
                          has_run(&lib, bus, UNIT_PATH("docker_2eservice"));
        lib.sd_bus_close_unref(bus);
        return is_stopped;
}

/* Connects and sends the head of a request. Returns a descriptor or a negative errno. */
static int send_head(const char *head, span timeout)
{
        const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = SOCKET_PATH};
        const struct timeval limit = {.tv_sec = timeout.us / 1000000, .tv_usec = timeout.us % 1000000};

        if (is_engine_stopped())
                return -ECONNREFUSED;
        auto_close int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd == -1 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) != 0 ||
            setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) != 0 ||
            connect(fd, (const struct sockaddr *)&address, sizeof(address)) != 0 ||
            io_send_all(fd, head, strlen(head)) != 0)
                return -errno;
        return take_fd(&fd);
}

/* Reads nothing beyond the head. Returns the status or a negative errno. */
static int read_head(int fd)
{
        char head[4096];
        ssize_t n = recv(fd, head, sizeof(head) - 1, MSG_PEEK);
        int status;

        if (n <= 0)
                return n == 0 ? -ECONNRESET : -errno;
        head[n] = '\0';
        const char *end = strstr(head, "\r\n\r\n");
        if (!end || sscanf(head, "HTTP/1.%*d %d", &status) != 1)
                return -EPROTO;
        int error = io_recv_all(fd, head, (size_t)(end + 4 - head));
        return error ? error : status;
}

static size_t read_body(void *buffer, size_t size, void *fd)
{
        return (size_t)recv(*(int *)fd, buffer, size, 0);
}

/* Returns the descriptor if the request has succeeded, and otherwise -1. */
static int begin_request(const char *request, const char *body, span timeout, struct docker_reply *reply)
{
        auto_close int fd = send_head(
                PATH_FORMAT("%s HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
                            request, strlen(body), body),
                timeout);
        int status = fd < 0 ? fd : read_head(fd);

        if (status < 0) {
                text_format(reply->error, sizeof(reply->error),
                            "Docker does not answer on " SOCKET_PATH ": %s",
                            strerror(status == -EAGAIN ? ETIMEDOUT : -status));
                return -1;
        }
        reply->status = status;
        if (status < 400)
                return take_fd(&fd);
        json_auto_t *error = json_load_callback(read_body, &fd, 0, nullptr);
        text_format(reply->error, sizeof(reply->error), "Docker reports error %d: %s", status,
                    json_get_string(error, "message"));
        text_sanitize(reply->error);
        return -1;
}

struct docker_reply docker_call(const char *request, json_t *body, span timeout)
{
        auto_free char *text = body ? json_dumps(body, JSON_COMPACT) : nullptr;
        struct docker_reply reply = {0};
        auto_close int fd = begin_request(request, text ? text : "", timeout, &reply);

        json_decref(body);
        if (fd != -1)
                reply.body = json_load_callback(read_body, &fd, JSON_ALLOW_NUL, nullptr);
        if (fd != -1 && !reply.body && text_starts_with(request, "GET "))
                reply = (struct docker_reply){.error = "Docker has sent an incomplete answer"};
        return reply;
}

struct docker_reply docker_tag_image(const char *id, const char *name)
{
        const char *colon = strrchr(name, ':');
        bool has_tag = colon && !strchr(colon, '/');
        const char *repository = has_tag ? PATH_FORMAT("%.*s", (int)(colon - name), name) : name;

        return docker_call(PATH_FORMAT("POST /images/%s/tag?repo=%s&tag=%s", DOCKER_ESCAPE(id),
                                       DOCKER_ESCAPE(repository),
                                       DOCKER_ESCAPE(has_tag ? colon + 1 : "latest")),
                           nullptr, DOCKER_TIMEOUT);
}

int docker_open_download(const char *request, span timeout, char why[static DOCKER_ERROR_SIZE])
{
        struct docker_reply reply = {0};
        int fd = begin_request(request, "", timeout, &reply);

        text_copy(why, DOCKER_ERROR_SIZE, reply.error);
        return fd;
}

int docker_open_upload(const char *request, span timeout)
{
        return send_head(PATH_FORMAT("%s HTTP/1.1\r\nHost: docker\r\nConnection: close\r\n"
                                     "Content-Type: application/x-tar\r\nTransfer-Encoding: chunked\r\n\r\n",
                                     request),
                         timeout);
}

int docker_upload(int fd, const void *bytes, size_t n)
{
        char text[4096];
        ssize_t got = 0;

        if (io_send_all(fd, text, text_format(text, sizeof(text), "%zx\r\n", n)) != 0 ||
            io_send_all(fd, bytes, n) != 0 || io_send_all(fd, "\r\n", 2) != 0)
                return -errno;
        while (n == 0 && (got = recv(fd, text, sizeof(text), 0)) > 0)
                continue;
        return got < 0 ? -errno : 0;
}

json_t *docker_inspect_project(const char *project, char why[static DOCKER_ERROR_SIZE])
{
        const char *filter = PATH_FORMAT("{\"label\":[\"" COMPOSE_LABEL("project") "=%s\"]}", project);
        auto_docker_reply list =
                docker_call(PATH_FORMAT("GET /containers/json?all=1&filters=%s", DOCKER_ESCAPE(filter)),
                            nullptr, DOCKER_TIMEOUT);
        json_auto_t *containers = json_array();

        text_copy(why, DOCKER_ERROR_SIZE, list.error);
        for (size_t i = 0; !why[0] && i < json_array_size(list.body); i++) {
                auto_docker_reply one =
                        docker_call(PATH_FORMAT("GET /containers/%s/json",
                                                json_get_string(json_array_get(list.body, i), "Id")),
                                    nullptr, DOCKER_TIMEOUT);
                if (one.status == 0)
                        text_copy(why, DOCKER_ERROR_SIZE, one.error);
                else if (one.body) /* The engine refuses to describe a container that it is removing. */
                        json_array_append(containers, one.body);
        }
        return why[0] ? nullptr : json_incref(containers);
}
