/* Queues the scan and publish requests of other threads, and executes them in the primary's thread (M31). */
#include "resource/mirror/primary/requests.h"

#include "base/text.h"

#include <unistd.h>

#define DELETION_SCANS 3    /* scans after which a name that has disappeared is published as deleted (M6) */
#define RETRY_MS       1000 /* minimum pause after a failed full scan */
/* pause after a failed full scan as a multiple of the scan's duration; applies if longer than RETRY_MS */
#define RETRY_SHARE 10

static struct {
        pthread_mutex_t lock;
        struct marks marks;
        struct lead_request *first;
        int64_t retry_ms; /* used only by the primary's thread */
} requests = {.lock = PTHREAD_MUTEX_INITIALIZER};

void lead_request_scan(struct mirror *m, const char *dir, const char *name)
{
        char above[ITEM_PATH];
        const char *dir_name = item_split(dir, above);

        pthread_mutex_lock(&requests.lock);
        marks_add_name(&requests.marks, dir, name);
        if (dir[0])
                marks_add_name(&requests.marks, above, dir_name);
        pthread_mutex_unlock(&requests.lock);
        atomic_store(&m->wake, true);
}

void lead_request_publish(struct mirror *m, struct lead_request *r)
{
        pthread_mutex_lock(&requests.lock);
        *r = (struct lead_request){.next = requests.first,
                                   .asked_ms = mirror_now_ms() + 1,
                                   .why = "the primary has not finished scanning the directory"};
        requests.first = r;
        pthread_mutex_unlock(&requests.lock);
        atomic_store(&m->wake, true);
}

struct stamp lead_request_result(const struct lead_request *r, char why[static TREE_WHY])
{
        pthread_mutex_lock(&requests.lock);
        struct stamp result = r->result;
        text_copy(why, TREE_WHY, r->why);
        pthread_mutex_unlock(&requests.lock);
        return result;
}

void lead_request_end(struct lead_request *r)
{
        pthread_mutex_lock(&requests.lock);
        struct lead_request **at = &requests.first;
        while (*at != r)
                at = &(*at)->next;
        *at = r->next;
        pthread_mutex_unlock(&requests.lock);
}

/* Scans the whole tree, because file events do not report all changes (M3). Returns the start time of the
 * scan, or 0 if it failed. */
static int64_t scan_everything(struct lead *l)
{
        usleep(1000); /* The scan must begin in a later millisecond than the request. */
        int64_t began = mirror_now_ms();

        l->look.awaited = true;
        busy_wake(l->m->busy);
        l->rest_at = 0;
        bool complete = lead_look_whole(l) && l->look.errors == 0;
        for (int i = 0; i < DELETION_SCANS; i++)
                lead_look(l);
        l->look.awaited = false;
        int64_t now = mirror_now_ms(), pause = RETRY_SHARE * (now - began);
        requests.retry_ms = complete ? 0 : now + (pause > RETRY_MS ? pause : RETRY_MS);
        return complete ? began : 0;
}

static void answer(const struct lead *l, struct lead_request *r, int64_t scanned_ms)
{
        const struct pending_file *oldest = pending_oldest(&l->look.pending);

        r->scanned |= scanned_ms >= r->asked_ms;
        if (r->scanned && lead_unpublished(l) >= r->asked_ms)
                r->result = (struct stamp){.line = l->look.line, .version = l->look.version};
        else if (l->unread[0])
                text_format(r->why, sizeof(r->why), "on the primary: %s", l->unread);
        else if (r->scanned && oldest)
                text_format(r->why, sizeof(r->why), "the primary has not read the latest changes to %s yet",
                            oldest->path);
}

void lead_serve_requests(struct lead *l)
{
        bool needs_scan = false;

        pthread_mutex_lock(&requests.lock);
        marks_move(&requests.marks, &l->m->marks);
        for (const struct lead_request *r = requests.first; r; r = r->next)
                needs_scan |= !r->scanned;
        pthread_mutex_unlock(&requests.lock);
        needs_scan &= mirror_now_ms() >= requests.retry_ms && tree_is_there(&l->m->tree);
        int64_t scanned_ms = needs_scan ? scan_everything(l) : 0;
        pthread_mutex_lock(&requests.lock);
        for (struct lead_request *r = requests.first; r; r = r->next)
                if (!r->result.line)
                        answer(l, r, scanned_ms);
        pthread_mutex_unlock(&requests.lock);
}
