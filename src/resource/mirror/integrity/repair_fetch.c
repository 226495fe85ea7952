/* Lets the primary fetch the intact content of a damaged file from a replica.
 *
 * The request has the members "checksum" and "size". Each row of the reply has "offset" and "data" (base64),
 * or is an empty keepalive. Zeros are not sent. */
#include "resource/mirror/integrity/repair.h"

#include "base/io.h"
#include "base/text.h"
#include "resource/mirror/fs/sparse.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#define SEND_BLOCK_SIZE 32768
#define BASE64_VARIANT  sodium_base64_VARIANT_ORIGINAL
#define CANDIDATES_MAX  8
/* ms between the empty replies that keep a repair request's connection alive */
#define KEEPALIVE_INTERVAL_MS 2000
#define RECEIVE_TIMEOUT_MS    30000 /* how long to wait for the next part of the replica's reply, in ms */
#define POLL_MS               200

/* --- On the replica --- */

struct sender {
        struct mirror_request *request;
        int64_t sent_ms;
};

static bool send_keepalive(void *user, uint64_t bytes)
{
        struct sender *s = user;

        if (mirror_now_ms() < s->sent_ms + KEEPALIVE_INTERVAL_MS)
                return true;
        s->sent_ms = mirror_now_ms();
        return request_send_reply_row(s->request, json_object());
}

static bool collect_path_with_hash(void *user, const char *dir, const struct manifest_row *r)
{
        struct path_set *candidates = user;

        path_set_add_name(candidates, dir, r->name);
        return candidates->count < CANDIDATES_MAX;
}

static int open_if_intact(struct checker *c, const char *mark, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        struct checker_cursor at;
        char path[ITEM_PATH_SIZE];
        struct damaged_file d;
        struct manifest_row r;

        if (!item_path_join(mark, path_set_entry_name(mark), path) ||
            checker_find_file(c, path, &at, &r) <= 0)
                return -1;
        bool intact = memcmp(r.item.hash, hash, MIRROR_HASH_SIZE) == 0 &&
                      checker_verify_file(c, at.dir, &r, &d) == CHECKER_INTACT;
        int fd = intact ? checker_open_file(&c->tree, at.dir, &r) : -1;
        manifest_row_destroy(&r);
        return fd;
}

static int find_intact_file(struct checker *c, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        struct path_set candidates = {0};
        int fd = -1;

        manifest_begin(c->manifest);
        manifest_find_by_hash(c->manifest, hash, collect_path_with_hash, &candidates);
        (void)manifest_commit(c->manifest);
        for (size_t i = 0; i < candidates.count && fd == -1; i++)
                fd = open_if_intact(c, candidates.dir[i], hash);
        path_set_clear(&candidates);
        return fd;
}

static void send_content(struct checker *c, struct mirror_request *r, int fd, uint64_t size)
{
        static _Atomic uint64_t rate;
        char text[sodium_base64_ENCODED_LEN(SEND_BLOCK_SIZE, BASE64_VARIANT)];

        rate = r->node.desired.rate;
        if (r->channel)
                channel_set_rate_limit(r->channel, &rate);
        for (uint64_t at = 0;
             (at = sparse_hole_end(fd, at, size)) < size && !r->closed && checker_report_progress(c, 0);) {
                ssize_t n = pread(fd, c->buffer, SEND_BLOCK_SIZE, (off_t)at);
                if (n <= 0) {
                        request_fail(r, "cannot read the intact copy of the file");
                        return;
                }
                if (!sparse_is_all_zero(c->buffer, (size_t)n))
                        request_send_reply_row(r, json_pack("{s:I, s:s}", "offset", (json_int_t)at, "data",
                                                            sodium_bin2base64(text, sizeof(text), c->buffer,
                                                                              (size_t)n, BASE64_VARIANT)));
                at += (uint64_t)n;
        }
}

void repair_handle_content_request(struct mirror_request *r)
{
        const char *hex = json_string_value(json_object_get(r->arguments, "checksum"));
        struct sender s = {.request = r, .sent_ms = mirror_now_ms()};
        struct checker c = {.mirror = r->mirror, .progress = send_keepalive, .user = &s};
        uint8_t hash[MIRROR_HASH_SIZE] = {0};
        char why[TREE_ERROR_SIZE] = "the mirrored directory is not available";

        if (!hex || sodium_hex2bin(hash, sizeof(hash), hex, strlen(hex), NULL, NULL, NULL) != 0) {
                request_fail(r, "the repair request contains an invalid checksum");
                return;
        }
        if (!r->node.tree_is_open || !checker_open(&c, r->settings->path, why)) {
                request_fail(r, "%s", why);
                return;
        }
        int fd = find_intact_file(&c, hash);
        if (fd == -1) {
                request_fail(r, "there is no intact copy");
        } else {
                send_content(&c, r, fd, (uint64_t)json_integer_value(json_object_get(r->arguments, "size")));
                close(fd);
        }
        checker_close(&c);
}

/* --- On the primary --- */

static bool wait_for_reply_data(struct checker *c, struct channel *call)
{
        for (int waited = 0; waited < RECEIVE_TIMEOUT_MS && checker_report_progress(c, 0); waited += POLL_MS)
                if (channel_wait_readable(call, POLL_MS))
                        return true;
        return false;
}

static int write_received_block(struct checker *c, const json_t *row, int fd, uint64_t size)
{
        const char *data = json_string_value(json_object_get(row, "data"));
        uint64_t offset = (uint64_t)json_integer_value(json_object_get(row, "offset"));
        size_t n = 0;

        if (!data)
                return 0;
        if (sodium_base642bin(c->buffer, SEND_BLOCK_SIZE, data, strlen(data), NULL, &n, NULL,
                              BASE64_VARIANT) != 0 ||
            offset > size || n > size - offset)
                return -EBADMSG;
        return io_pwrite_all(fd, c->buffer, n, offset);
}

/* Receives the content into `fd` and verifies it. Returns 0, -ESTALE if the node has not sent the right
 * content, or another negative errno. */
static int receive_content(struct checker *c, struct channel *call, const struct damaged_file *d, int fd)
{
        int error = ftruncate(fd, 0) == -1 || ftruncate(fd, (off_t)d->size) == -1 ? -errno : 0;
        char why[MIRROR_REQUEST_ERROR_SIZE] = "";
        uint8_t hash[MIRROR_HASH_SIZE];

        for (bool more = true; more && !error;) {
                if (!wait_for_reply_data(c, call))
                        return -ESTALE;
                json_t *row = request_next_remote_row(call, NULL, why);
                more = row != NULL;
                error = write_received_block(c, row, fd, d->size);
                json_decref(row);
        }
        if (error || why[0])
                return error ? error : -ESTALE;
        error = checker_hash_file(c, fd, d->size, hash);
        return error ? error : memcmp(hash, d->recorded, MIRROR_HASH_SIZE) == 0 ? 0 : -ESTALE;
}

/* Requests the content from one node. Returns -EHOSTUNREACH if the node has not accepted the request. */
static int fetch_from_node(struct checker *c, const char *address, const struct damaged_file *d, int fd)
{
        char hex[2 * MIRROR_HASH_SIZE + 1], why[MIRROR_REQUEST_ERROR_SIZE];
        json_t *request = json_pack("{s:s, s:s, s:I}", "operation", "content", "checksum",
                                    sodium_bin2hex(hex, sizeof(hex), d->recorded, MIRROR_HASH_SIZE), "size",
                                    (json_int_t)d->size);
        struct channel *call = request_send_to_node(c->mirror, address, request, why);
        int error = call ? receive_content(c, call, d, fd) : -EHOSTUNREACH;

        channel_close(call);
        json_decref(request);
        return error;
}

bool repair_fetch_replacement(struct checker *c, const char *addresses, const struct damaged_file *d,
                              char why[static DAMAGE_REASON_SIZE])
{
        int fd = repair_create_replacement(&c->tree, d), error = fd < 0 ? fd : -ESTALE;
        char address[IP_TEXT_SIZE], unreachable[IP_TEXT_SIZE] = "";

        for (const char *at = addresses; *at && error == -ESTALE; at += strcspn(at, " "), at += *at == ' ') {
                text_format(address, sizeof(address), "%.*s", (int)strcspn(at, " "), at);
                error = fetch_from_node(c, address, d, fd);
                if (error == -EHOSTUNREACH) {
                        text_copy(unreachable, sizeof(unreachable), address);
                        error = -ESTALE;
                }
        }
        if (!error && fsync(fd) == -1)
                error = -errno;
        if (fd >= 0)
                close(fd);
        if (!error)
                return true;
        if (error != -ESTALE)
                text_copy(why, DAMAGE_REASON_SIZE, strerror(-error));
        else if (unreachable[0])
                text_format(why, DAMAGE_REASON_SIZE,
                            "the replica at %s is offline or runs an earlier release of haven", unreachable);
        else
                text_copy(why, DAMAGE_REASON_SIZE, "no replica has an intact copy");
        repair_remove_replacement_file(&c->tree, d->inode);
        return false;
}
