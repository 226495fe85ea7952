/* Finds out why DRBD has refused a connection. DRBD gives the reason only in the kernel log; the state of the
 * device is the same as after a network failure. */
#include "database/drbd/drbd.h"

#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define LOG_RECORD_SIZE_MAX       8192 /* Maximum size of a kernel log record. */
#define LOG_RECORDS_PER_ITERATION 2000 /* Records read per loop iteration. */
/* haven stops reporting that DRBD refused a connection unless the kernel logs the refusal again within this
 * time. */
#define REFUSAL_EXPIRY_MS 60000

static const struct {
        const char *logged, *cause, *remedy;
} refusal_reasons[] = {
        {"The peer's disk size is too small", "that node's backing disk is too small",
         "enlarge it to the size of the local backing disk, and restart havend on that node"},
        {"Unrelated data, aborting", "that node's disk holds the data of another DRBD device",
         "check the setting 'disk' on both nodes"},
        {"Authentication of peer failed", "the shared secrets differ",
         "check that both nodes have the same cluster key"},
};

void drbd_refusal_open_kernel_log(struct drbd_refusal *r)
{
        *r = (struct drbd_refusal){.kmsg_fd = open("/dev/kmsg", O_RDONLY | O_NONBLOCK | O_CLOEXEC)};
        if (r->kmsg_fd != -1)
                (void)lseek(r->kmsg_fd, 0, SEEK_END);
}

/* Returns true if a kernel message is about this device. DRBD 8.4 begins a message with "block drbd0: " or
 * "drbd files: ", DRBD 9 with "drbd files/0 drbd0 beta: " or "drbd files beta: ". */
static bool is_message_for_device(const char *message, const char *resource, unsigned minor)
{
        char prefix[DATA_NAME_SIZE + 16];
        size_t n = text_format(prefix, sizeof(prefix), "block drbd%u:", minor);

        if (strncmp(message, prefix, n) == 0)
                return true;
        n = text_format(prefix, sizeof(prefix), "drbd %s", resource);
        return strncmp(message, prefix, n) == 0 && message[n] != '\0' && strchr(":/ ", message[n]) != nullptr;
}

static void read_kernel_log(struct drbd_refusal *r, const char *resource, unsigned minor)
{
        char record[LOG_RECORD_SIZE_MAX + 1];

        for (int i = 0; r->kmsg_fd != -1 && i < LOG_RECORDS_PER_ITERATION; i++) {
                ssize_t n = read(r->kmsg_fd, record, LOG_RECORD_SIZE_MAX);

                if (n == -1 && errno == EPIPE) /* Older records were overwritten. */
                        continue;
                if (n <= 0)
                        return;
                record[n] = '\0';
                const char *message = strchr(record, ';');
                if (message == nullptr || !is_message_for_device(message + 1, resource, minor))
                        continue;
                for (size_t k = 0; k < ARRAY_SIZE(refusal_reasons); k++)
                        if (strstr(message, refusal_reasons[k].logged) != nullptr) {
                                r->reason = k;
                                r->expires_at = data_now_ms() + REFUSAL_EXPIRY_MS;
                        }
        }
}

void drbd_refusal_update(struct data_context *d, struct drbd_refusal *r, unsigned minor, const char *peer,
                         bool linked)
{
        bool is_new = r->text[0] == '\0';

        read_kernel_log(r, d->settings.resource, minor);
        if (linked)
                r->expires_at = 0;
        r->text[0] = '\0';
        if (data_now_ms() < r->expires_at)
                text_format(r->text, sizeof(r->text), "DRBD refuses the connection to %s, because %s; %s",
                            peer, refusal_reasons[r->reason].cause, refusal_reasons[r->reason].remedy);
        if (is_new && r->text[0] != '\0')
                data_log_event(d, "%s", r->text);
        data_set_warning(d, DATA_WARN_REPLICATION_REFUSED, r->text);
}
