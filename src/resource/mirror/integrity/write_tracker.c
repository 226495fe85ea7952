/* Records the times of write events in a fixed-size table that is indexed by a hash of the file handle. */
#include "resource/mirror/integrity/write_tracker.h"

#include "resource/mirror/mirror.h"

#include <fcntl.h>
#include <string.h>
#include <sys/fanotify.h>

#define HANDLE_OFFSET (sizeof(struct fanotify_event_info_fid) + sizeof(struct file_handle))

static size_t slot_for_handle(const void *handle, size_t size)
{
        const uint8_t *byte = handle;
        uint32_t hash = 2166136261U;

        for (size_t i = 0; i < size; i++)
                hash = (hash ^ byte[i]) * 16777619U;
        return (hash ^ hash >> 16) % WRITE_TRACKER_SLOTS;
}

void write_tracker_invalidate(struct write_tracker *w)
{
        w->unknown_until_ms = mirror_now_ms();
}

void write_tracker_record_event(struct write_tracker *w, uint64_t mask, const char *records, size_t size)
{
        struct fanotify_event_info_header header;
        uint32_t handle_size;

        if (!(mask & (FAN_MODIFY | FAN_CLOSE_WRITE | FAN_Q_OVERFLOW)) || mask & FAN_ONDIR)
                return;
        for (; size >= HANDLE_OFFSET; records += header.len, size -= header.len) {
                memcpy(&header, records, sizeof(header));
                memcpy(&handle_size, records + sizeof(struct fanotify_event_info_fid), sizeof(handle_size));
                if (header.len < HANDLE_OFFSET + handle_size || header.len > size)
                        break;
                if (header.info_type == FAN_EVENT_INFO_TYPE_FID) {
                        w->last_write_s[slot_for_handle(records + HANDLE_OFFSET, handle_size)] =
                                (uint32_t)(mirror_now_ms() / 1000 + 1);
                        return;
                }
        }
        /* The queue has overflowed, or the kernel is older than 5.17 and does not identify the file. */
        write_tracker_invalidate(w);
}

bool write_tracker_unwritten_since(const struct write_tracker *w, int fd, int64_t since_ms)
{
        _Alignas(struct file_handle) char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
        struct file_handle *handle = (struct file_handle *)space;
        int mount;

        handle->handle_bytes = MAX_HANDLE_SZ;
        if (since_ms <= w->unknown_until_ms || name_to_handle_at(fd, "", handle, &mount, AT_EMPTY_PATH) == -1)
                return false;
        uint32_t second = w->last_write_s[slot_for_handle(handle->f_handle, handle->handle_bytes)];
        return second == 0 || second * 1000LL < since_ms;
}
