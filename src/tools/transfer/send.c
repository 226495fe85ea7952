/* Reads the contents that a receiver has asked for (send.h). Small files share a piece, to save round trips. */
#include "tools/transfer/send.h"

#include "base/json.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#define PIECE_SIZE (1 << 20)

struct sender {
        bool (*send)(const void *bytes, size_t n, void *user);
        void *user;
        char *piece;
        size_t used;
};

static int add_bytes(const void *bytes, size_t n, void *user)
{
        struct sender *s = user;

        for (size_t done = 0, part; done < n; done += part) {
                if (s->used == PIECE_SIZE && !s->send(s->piece, s->used, s->user))
                        return -ECANCELED;
                s->used %= PIECE_SIZE;
                part = MIN(n - done, PIECE_SIZE - s->used);
                memcpy(s->piece + s->used, (const char *)bytes + done, part);
                s->used += part;
        }
        return 0;
}

bool file_transfer_send(const json_t *tree, const json_t *wanted,
                        bool (*send)(const void *bytes, size_t n, void *user), void *user,
                        char why[static FILE_TRANSFER_ERROR_SIZE])
{
        static char piece[PIECE_SIZE];
        struct sender s = {.send = send, .user = user, .piece = piece};

        for (size_t i = 0; i < json_array_size(wanted); i++) {
                const char *path = json_string_value(json_array_get(wanted, i));
                const json_t *entry = path ? json_object_get(tree, path) : nullptr;
                if (!json_has_string(entry, "type", "file")) {
                        text_copy(why, FILE_TRANSFER_ERROR_SIZE,
                                  "the receiver has asked for a file that was not offered");
                        return false;
                }
                int error = file_tree_read_content(path, entry, add_bytes, &s);
                if (error && error != -ECANCELED)
                        text_format(why, FILE_TRANSFER_ERROR_SIZE, "cannot send %s: %s", path,
                                    file_tree_error_text(error));
                if (error)
                        return false;
        }
        return s.used == 0 || send(piece, s.used, user);
}
