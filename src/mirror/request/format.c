/* Implements the request socket and the encoding of file names, for both `haven mirror` and haven-mirror. */
#include "mirror/request/format.h"

#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define KEY_SIZE       64
#define SOCKET_NAME    "mirror.%08x.sock"
#define LISTEN_BACKLOG 64

void request_socket_path(const char *run_dir, const char *directory, char path[static PATH_MAX])
{
        text_format(path, PATH_MAX, "%s/" SOCKET_NAME, run_dir, text_hash(directory));
}

/* The path of the run directory might be too long for a socket address, so the address refers to the
 * directory through /proc/self/fd. */
static int open_socket(const char *run_dir, const char *directory, bool listens)
{
        auto_close int dir = open(run_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);

        if (dir == -1)
                return -errno;
        const char *path = PATH_FORMAT("/proc/self/fd/%d/" SOCKET_NAME, dir, text_hash(directory));
        return listens ? socket_listen_unix(path, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, LISTEN_BACKLOG)
                       : socket_connect_unix(path, SOCK_SEQPACKET | SOCK_NONBLOCK, SPAN_ZERO);
}

int request_socket_listen(const char *run_dir, const char *directory)
{
        return open_socket(run_dir, directory, true);
}

int request_socket_connect(const char *run_dir, const char *directory)
{
        return open_socket(run_dir, directory, false);
}

bool request_peer_is_trusted(int fd)
{
        struct ucred peer;
        socklen_t size = sizeof(peer);

        return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
               (peer.uid == 0 || peer.uid == geteuid());
}

json_t *request_set_file_name(json_t *object, const char *key, const char *value)
{
        if (text_is_sanitized(value)) {
                json_object_set_new(object, key, json_string(value));
                return object;
        }
        size_t n = strlen(value);
        char hex_key[KEY_SIZE], *text = malloc(2 * n + 1);

        if (!text)
                return object;
        memcpy(text, value, n + 1);
        json_object_set_new(object, key, json_string(text_sanitize(text)));
        text_format(hex_key, sizeof(hex_key), "%s_hex", key);
        json_object_set_new(object, hex_key,
                            json_string(sodium_bin2hex(text, 2 * n + 1, (const uint8_t *)value, n)));
        free(text);
        return object;
}

bool request_get_file_name(const json_t *object, const char *key, char *ret_value, size_t size)
{
        char hex_key[KEY_SIZE];
        size_t n = 0;

        text_format(hex_key, sizeof(hex_key), "%s_hex", key);
        const char *text = json_string_value(json_object_get(object, key)),
                   *hex = json_string_value(json_object_get(object, hex_key));
        ret_value[0] = '\0';
        if (!hex)
                return text && text_copy(ret_value, size, text);
        bool valid =
                sodium_hex2bin((uint8_t *)ret_value, size - 1, hex, strlen(hex), nullptr, &n, nullptr) == 0;
        ret_value[valid ? n : 0] = '\0';
        return valid && strlen(ret_value) == n;
}

bool request_path_is_below(const char *path, const char *top)
{
        return !top[0] || path_is_within(path, top);
}
