/* Records the times of write events in a fixed-size table that is indexed by a hash of the file handle. */
#include "resource/mirror/integrity/write_tracker.h"

#include "resource/mirror/mirror.h"

#include <fcntl.h>
#include <string.h>
#include <sys/fanotify.h>

#define HANDLE_AT (sizeof(struct fanotify_event_info_fid) + sizeof(struct file_handle))

static size_t slot_of(const void *handle, size_t size)
{
        const uint8_t *byte = handle;
        uint32_t hash = 2166136261U;

        for (size_t i = 0; i < size; i++)
                hash = (hash ^ byte[i]) * 16777619U;
        return (hash ^ hash >> 16) % WRITES_SLOTS;
}

void writes_lose(struct writes *w)
{
        w->lost_ms = mirror_now_ms();
}

void writes_note(struct writes *w, uint64_t mask, const char *records, size_t size)
{
        struct fanotify_event_info_header header;
        uint32_t handle_size;

        if (!(mask & (FAN_MODIFY | FAN_CLOSE_WRITE | FAN_Q_OVERFLOW)) || mask & FAN_ONDIR)
                return;
        for (; size >= HANDLE_AT; records += header.len, size -= header.len) {
                memcpy(&header, records, sizeof(header));
                memcpy(&handle_size, records + sizeof(struct fanotify_event_info_fid), sizeof(handle_size));
                if (header.len < HANDLE_AT + handle_size || header.len > size)
                        break;
                if (header.info_type == FAN_EVENT_INFO_TYPE_FID) {
                        w->second[slot_of(records + HANDLE_AT, handle_size)] =
                                (uint32_t)(mirror_now_ms() / 1000 + 1);
                        return;
                }
        }
        /* The queue has overflowed, or the kernel is older than 5.17 and does not identify the file. */
        writes_lose(w);
}

bool writes_none_since(const struct writes *w, int fd, int64_t since_ms)
{
        _Alignas(struct file_handle) char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
        struct file_handle *handle = (struct file_handle *)space;
        int mount;

        handle->handle_bytes = MAX_HANDLE_SZ;
        if (since_ms <= w->lost_ms || name_to_handle_at(fd, "", handle, &mount, AT_EMPTY_PATH) == -1)
                return false;
        uint32_t second = w->second[slot_of(handle->f_handle, handle->handle_bytes)];
        return second == 0 || second * 1000LL < since_ms;
}
