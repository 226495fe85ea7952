/* Encodes and decodes the join bundle (the cluster key and the configuration files) that `haven invite` sends
 * to `haven join`. */
#include "tools/cli/join/bundle.h"

#include "base/bytes.h"
#include "tools/cli/join/ipc.h"

#include <errno.h>
#include <stdlib.h>

/* Format of a bundle: version u8, flags u8, `cluster`, `inviter` and `node` as strings, the key as a file,
 * the number of files u8, and the files. Trailing bytes are ignored, so that fields can be appended.
 *
 * A bundle for a witness has its own version. It has a voting key and no files, and ends with the witness's port u16.
 *
 * Either bundle can end with the needs: length u32, and the text.
 *
 * Format of a file: path string, mode u16, length u32, and the contents. */
#define BUNDLE_VERSION         3
#define BUNDLE_VERSION_FORMER  1 /* The same format, but the files of the needs are sent in another way. */
#define BUNDLE_VERSION_WITNESS 4
#define BUNDLE_VERSION_FORMER_WITNESS 2 /* The same format, but with the cluster key. */
#define FLAG_CLUSTER_STARTED          1
#define FILE_HEADER_SIZE_MAX          (1 + PATH_SIZE + 2 + 4)
#define BUNDLE_HEADER_SIZE_MAX        (9 + 3 * (1 + NAME_SIZE))

static void encode_file(struct writer *w, const struct join_file *f)
{
        writer_put_text(w, f->path);
        writer_put_u16(w, f->mode);
        writer_put_u32(w, (uint32_t)f->size);
        writer_put_bytes(w, f->bytes, f->size);
}

static void decode_file(struct reader *r, struct join_file *f)
{
        reader_get_text(r, f->path, sizeof(f->path));
        f->mode = reader_get_u16(r);
        f->size = reader_get_u32(r);
        f->bytes = reader_get_bytes(r, f->size);
}

uint8_t *join_bundle_encode(const struct join_bundle *bundle, size_t *ret_n)
{
        size_t capacity =
                BUNDLE_HEADER_SIZE_MAX + FILE_HEADER_SIZE_MAX + bundle->key.size + bundle->needs_size;
        struct writer w;

        for (size_t i = 0; i < bundle->file_count; i++)
                capacity += FILE_HEADER_SIZE_MAX + bundle->file[i].size;
        uint8_t *bytes = capacity <= JOIN_MESSAGE_SIZE_MAX ? malloc(capacity) : nullptr;
        if (!bytes)
                return nullptr;
        writer_init(&w, bytes, capacity);
        writer_put_u8(&w, bundle->witness_port         ? BUNDLE_VERSION_WITNESS
                          : bundle->has_former_version ? BUNDLE_VERSION_FORMER
                                                       : BUNDLE_VERSION);
        writer_put_u8(&w, bundle->cluster_started ? FLAG_CLUSTER_STARTED : 0);
        writer_put_text(&w, bundle->cluster);
        writer_put_text(&w, bundle->inviter);
        writer_put_text(&w, bundle->node);
        encode_file(&w, &bundle->key);
        writer_put_u8(&w, (uint8_t)bundle->file_count);
        for (size_t i = 0; i < bundle->file_count; i++)
                encode_file(&w, &bundle->file[i]);
        if (bundle->witness_port)
                writer_put_u16(&w, bundle->witness_port);
        if (bundle->needs_size > 0) {
                writer_put_u32(&w, (uint32_t)bundle->needs_size);
                writer_put_bytes(&w, bundle->needs, bundle->needs_size);
        }
        *ret_n = (size_t)(w.at - bytes);
        return bytes;
}

int join_bundle_decode(const uint8_t *bytes, size_t n, struct join_bundle *ret_bundle)
{
        struct join_bundle bundle = {0};
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = reader_get_u8(&r);
        bundle.has_former_version = version == BUNDLE_VERSION_FORMER;
        bool is_for_node = version == BUNDLE_VERSION || bundle.has_former_version;
        bundle.cluster_started = reader_get_u8(&r) & FLAG_CLUSTER_STARTED;
        reader_get_text(&r, bundle.cluster, sizeof(bundle.cluster));
        reader_get_text(&r, bundle.inviter, sizeof(bundle.inviter));
        reader_get_text(&r, bundle.node, sizeof(bundle.node));
        decode_file(&r, &bundle.key);
        bundle.file_count = reader_get_u8(&r);
        if ((version == BUNDLE_VERSION_WITNESS || version == BUNDLE_VERSION_FORMER_WITNESS) &&
            bundle.file_count == 0)
                bundle.witness_port = reader_get_u16(&r);
        if (r.failed || (!bundle.witness_port && (!is_for_node || bundle.file_count == 0)) ||
            bundle.file_count > CONFIG_FILES_MAX)
                return -EBADMSG;
        for (size_t i = 0; i < bundle.file_count; i++)
                decode_file(&r, &bundle.file[i]);
        if (r.failed)
                return -EBADMSG;
        bundle.needs_size = reader_get_u32(&r);
        bundle.needs = reader_get_bytes(&r, bundle.needs_size);
        if (r.failed) /* The needs are optional. */
                bundle.needs_size = 0;
        *ret_bundle = bundle;
        return 0;
}
