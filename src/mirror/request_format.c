#include "mirror/request_format.h"

#include "base/text.h"

#include <sodium.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define KEY_SIZE 64

socklen_t request_socket_address(const char *directory, struct sockaddr_un *ret_address)
{
        *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
        size_t n = text_format(ret_address->sun_path + 1, sizeof(ret_address->sun_path) - 1,
                               "haven-mirror/requests/%08x", text_id(directory));

        return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + n);
}

bool request_peer_is_trusted(int fd)
{
        struct ucred peer;
        socklen_t size = sizeof(peer);

        return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
               (peer.uid == 0 || peer.uid == geteuid());
}

json_t *request_set_name(json_t *object, const char *key, const char *value)
{
        if (text_is_clean(value)) {
                json_object_set_new(object, key, json_string(value));
                return object;
        }
        size_t n = strlen(value);
        char hex_key[KEY_SIZE], *text = malloc(2 * n + 1);

        if (!text)
                return object;
        memcpy(text, value, n + 1);
        json_object_set_new(object, key, json_string(text_clean(text)));
        text_format(hex_key, sizeof(hex_key), "%s_hex", key);
        json_object_set_new(object, hex_key,
                            json_string(sodium_bin2hex(text, 2 * n + 1, (const uint8_t *)value, n)));
        free(text);
        return object;
}

bool request_get_name(const json_t *object, const char *key, char *ret_value, size_t size)
{
        char hex_key[KEY_SIZE];
        size_t n = 0;

        text_format(hex_key, sizeof(hex_key), "%s_hex", key);
        const char *text = json_string_value(json_object_get(object, key)),
                   *hex = json_string_value(json_object_get(object, hex_key));
        ret_value[0] = '\0';
        if (!hex)
                return text && text_copy(ret_value, size, text);
        bool valid = sodium_hex2bin((uint8_t *)ret_value, size - 1, hex, strlen(hex), NULL, &n, NULL) == 0;
        ret_value[valid ? n : 0] = '\0';
        return valid && strlen(ret_value) == n;
}

bool request_path_is_below(const char *path, const char *top)
{
        size_t n = strlen(top);

        return n == 0 || (strncmp(path, top, n) == 0 && (path[n] == '\0' || path[n] == '/'));
}
