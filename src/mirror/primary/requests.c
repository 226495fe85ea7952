/* Queues the scan and publish requests of other threads, and executes them in the primary's thread (mirror
 * rule M31). */
#include "mirror/primary/requests.h"

#include "base/text.h"

#include <unistd.h>

/* number of scans that it takes until a vanished file is reported to the replicas as deleted (mirror rule
 * M6) */
#define SCANS_TO_CONFIRM_DELETION 3
#define RETRY_MS                  1000 /* minimum pause after a failed full scan */
/* pause after a failed full scan as a multiple of the scan's duration; applies if longer than RETRY_MS */
#define RETRY_PAUSE_FACTOR 10

static struct {
        pthread_mutex_t lock;
        struct path_set marks;
        struct publish_request *first;
        int64_t retry_ms; /* used only by the primary's thread */
} requests = {.lock = PTHREAD_MUTEX_INITIALIZER};

void primary_request_scan(struct mirror *m, const char *dir, const char *name)
{
        char above[ITEM_PATH_SIZE];
        const char *dir_name = item_path_split(dir, above);

        pthread_mutex_lock(&requests.lock);
        path_set_add_name(&requests.marks, dir, name);
        if (dir[0])
                path_set_add_name(&requests.marks, above, dir_name);
        pthread_mutex_unlock(&requests.lock);
        atomic_store(&m->wake, true);
}

void primary_request_publish(struct mirror *m, struct publish_request *r)
{
        pthread_mutex_lock(&requests.lock);
        *r = (struct publish_request){.next = requests.first,
                                      .requested_ms = mirror_now_ms() + 1,
                                      .pending_reason =
                                              "the primary has not finished scanning the directory"};
        requests.first = r;
        pthread_mutex_unlock(&requests.lock);
        atomic_store(&m->wake, true);
}

struct version_stamp primary_request_result(const struct publish_request *r, char why[static TREE_ERROR_SIZE])
{
        pthread_mutex_lock(&requests.lock);
        struct version_stamp result = r->result;
        text_copy(why, TREE_ERROR_SIZE, r->pending_reason);
        pthread_mutex_unlock(&requests.lock);
        return result;
}

void primary_request_end(struct publish_request *r)
{
        pthread_mutex_lock(&requests.lock);
        struct publish_request **at = &requests.first;
        while (*at != r)
                at = &(*at)->next;
        *at = r->next;
        pthread_mutex_unlock(&requests.lock);
}

/* Scans the whole tree, because file events do not report all changes (mirror rule M3). Returns the start
 * time of the scan, or 0 if it failed. */
static int64_t scan_everything(struct mirror_primary *l)
{
        usleep(1000); /* The scan must begin in a later millisecond than the request. */
        int64_t began = mirror_now_ms();

        l->scan.has_waiters = true;
        busy_files_end_cooldowns(l->mirror->busy_files);
        l->next_busy_scan_ms = 0;
        bool complete = primary_scan_full(l) && l->scan.errors == 0;
        for (int i = 0; i < SCANS_TO_CONFIRM_DELETION; i++)
                primary_scan_and_publish(l);
        l->scan.has_waiters = false;
        int64_t now = mirror_now_ms(), pause = RETRY_PAUSE_FACTOR * (now - began);
        requests.retry_ms = complete ? 0 : now + (pause > RETRY_MS ? pause : RETRY_MS);
        return complete ? began : 0;
}

static void update_request_result(const struct mirror_primary *l, struct publish_request *r,
                                  int64_t scanned_ms)
{
        const struct busy_file *oldest = busy_files_oldest_pending(l->scan.busy_files);

        r->scanned |= scanned_ms >= r->requested_ms;
        if (r->scanned && primary_oldest_unpublished_time(l) >= r->requested_ms)
                r->result = (struct version_stamp){.timeline = l->scan.timeline, .version = l->scan.version};
        else if (l->read_error[0])
                text_format(r->pending_reason, sizeof(r->pending_reason), "on the primary: %s",
                            l->read_error);
        else if (r->scanned && oldest)
                text_format(r->pending_reason, sizeof(r->pending_reason),
                            "the primary has not read the latest changes to %s yet", oldest->path);
}

void primary_process_requests(struct mirror_primary *l)
{
        bool needs_scan = false;

        pthread_mutex_lock(&requests.lock);
        path_set_move(&requests.marks, &l->mirror->dirty_paths);
        for (const struct publish_request *r = requests.first; r; r = r->next)
                needs_scan |= !r->scanned;
        pthread_mutex_unlock(&requests.lock);
        needs_scan &= mirror_now_ms() >= requests.retry_ms && tree_is_available(&l->mirror->tree);
        int64_t scanned_ms = needs_scan ? scan_everything(l) : 0;
        pthread_mutex_lock(&requests.lock);
        for (struct publish_request *r = requests.first; r; r = r->next)
                if (!r->result.timeline)
                        update_request_result(l, r, scanned_ms);
        pthread_mutex_unlock(&requests.lock);
}
