/* Announces a large file that is still being written on the primary, so that replicas can prefetch it. */
#include "resource/mirror/primary/upload.h"

#include "base/text.h"
#include "resource/mirror/mirror.h"

#include <string.h>
#include <unistd.h>

/* Only one unfinished file is offered for prefetching. If no scan has reported that file for this many ms,
 * another file may take its place. */
#define TRACK_OTHER_FILE_AFTER_MS 100
/* An unfinished file is no longer offered for prefetching if no scan has reported it for this many ms. The
 * time is long, because the scan that hashes the finished file does not call upload_track_file(). */
#define EXPIRE_AFTER_MS 60000

static struct {
        pthread_mutex_t lock;
        char dir[ITEM_PATH_SIZE], name[ITEM_NAME_SIZE]; /* `name` is "" if no file is tracked */
        int64_t noted_ms;
} upload = {.lock = PTHREAD_MUTEX_INITIALIZER};

void upload_track_file(const char *dir, const char *name, uint64_t size)
{
        int64_t now = mirror_now_ms();

        if (size < UPLOAD_SIZE_MIN)
                return;
        pthread_mutex_lock(&upload.lock);
        if (!upload.name[0] || now - upload.noted_ms > TRACK_OTHER_FILE_AFTER_MS ||
            (strcmp(upload.name, name) == 0 && strcmp(upload.dir, dir) == 0)) {
                text_copy(upload.dir, sizeof(upload.dir), dir);
                text_copy(upload.name, sizeof(upload.name), name);
                upload.noted_ms = now;
        }
        pthread_mutex_unlock(&upload.lock);
}

/* Returns true if the manifest has an older version of the file, which the replicas will have too. A delta
 * transfer then probably costs less than prefetching the whole file. */
static bool has_older_version_in_manifest(struct manifest *m, const struct proto_upload *u)
{
        struct manifest_row r;

        if (!manifest_get(m, u->file.dir, u->file.name, &r))
                return false;
        bool published = r.item.type != ITEM_DELETED;
        manifest_row_destroy(&r);
        return published;
}

void upload_offer_for_prefetch(struct channel *w, const struct mirror_tree *t, struct manifest *m)
{
        struct proto_upload u = {0};
        struct stat st;

        pthread_mutex_lock(&upload.lock);
        if (mirror_now_ms() - upload.noted_ms > EXPIRE_AFTER_MS)
                upload.name[0] = '\0';
        text_copy(u.file.dir, sizeof(u.file.dir), upload.dir);
        text_copy(u.file.name, sizeof(u.file.name), upload.name);
        pthread_mutex_unlock(&upload.lock);
        int dir = !u.file.name[0] || has_older_version_in_manifest(m, &u)
                          ? -1
                          : tree_open_directory(t, u.file.dir);
        if (dir < 0)
                return;
        if (tree_stat(t, dir, u.file.name, &st) == 0 && S_ISREG(st.st_mode) &&
            st.st_size >= UPLOAD_SIZE_MIN) {
                u.file.size = (uint64_t)st.st_size;
                u.inode = st.st_ino;
                proto_send_upload(w, &u);
        }
        close(dir);
}
