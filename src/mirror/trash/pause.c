/* Asks haven-core for a pause in the status, and reads the answer from the desired state (pause.h). */
#include "mirror/trash/pause.h"

#include <unistd.h>

#define POLL_US 20000
/* A client that is suspended, or a node that has stopped sending, must not keep the services stopped. */
#define STALL_TIMEOUT_MS  60000
#define ANSWER_TIMEOUT_MS 15000

static atomic_bool taken;
static _Atomic uint64_t request;
static _Atomic int64_t progress_ms;

void pause_record_progress(void)
{
        progress_ms = mirror_now_ms();
}

static void withdraw_request(void)
{
        uint64_t now = request;

        if (now % 2)
                atomic_compare_exchange_strong(&request, &now, now + 1);
}

uint64_t pause_get_request(void)
{
        if (mirror_now_ms() - progress_ms > STALL_TIMEOUT_MS)
                withdraw_request();
        return request;
}

/* Returns MIRROR_SERVICES_CHANGING if the client has disconnected. */
static struct mirror_pause_reply await_reply(struct mirror_request *r)
{
        for (int64_t until = mirror_now_ms() + ANSWER_TIMEOUT_MS; !request_is_cancelled(r); usleep(POLL_US)) {
                struct mirror_pause_reply reply = request_get_node_state().desired.pause;

                pause_record_progress();
                if (reply.request == request && reply.services != MIRROR_SERVICES_CHANGING)
                        return reply;
                if (reply.request != request && mirror_now_ms() >= until)
                        return (struct mirror_pause_reply){
                                .services = MIRROR_SERVICES_FAILED,
                                .why = "havend does not answer; see 'journalctl -u havend'"};
                mirror_wake_main_thread(r->mirror); /* haven-core answers each status. */
        }
        return (struct mirror_pause_reply){.services = MIRROR_SERVICES_CHANGING};
}

bool pause_begin(struct mirror_request *r)
{
        if (atomic_exchange(&taken, true))
                return request_fail(
                        r, "another restore is in progress; run the command again when it has ended");
        pause_record_progress();
        request++;
        struct mirror_pause_reply reply = await_reply(r);
        if (reply.services == MIRROR_SERVICES_STOPPED)
                return true;
        pause_end(r);
        taken = false;
        return request_fail(
                r, "nothing was restored, because haven cannot stop the services that use the files: %s",
                reply.why);
}

bool pause_is_in_effect(struct mirror_request *r)
{
        struct mirror_pause_reply reply = request_get_node_state().desired.pause;

        pause_record_progress();
        return (reply.request == request && reply.services == MIRROR_SERVICES_STOPPED) ||
               request_fail(
                       r,
                       "the restore has stalled, so haven has started the services; run the command again");
}

void pause_end(const struct mirror_request *r)
{
        withdraw_request();
        mirror_wake_main_thread(r->mirror);
}

bool pause_await_services(struct mirror_request *r)
{
        struct mirror_pause_reply reply = await_reply(r);

        taken = false;
        return reply.services == MIRROR_SERVICES_RUNNING ||
               request_fail(r, "the services have not started again after the restore; %s", reply.why);
}
