/* Builds haven-mirror's status report and sends it to haven-core. Called from the loop in main.c. */
#include "resource/mirror/main_internal.h"

#include "base/text.h"
#include "monitor/check/types/mirror_lag.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/net/channel.h"
#include "resource/mirror/problems.h"
#include "resource/mirror/scan/skip.h"
#include "resource/mirror/trash/trash.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* --- The lag for health checks of the type `check mirror` --- */

_Static_assert(LAG_REQUEST_SIZE == CHANNEL_HELLO_SIZE, "the listener reads the same size for both");

static struct {
        pthread_mutex_t lock;
        struct lag_response lag;
        /* times of the latest and the first call of lag_server_update(); 0 before the first */
        int64_t at_ms, began_ms;
        bool owned;
} lag_state = {.lock = PTHREAD_MUTEX_INITIALIZER, .lag = {.role = LAG_NO_REPLICA}};

static enum lag_role replica_state_from_status(const struct mirror_status *s)
{
        if (s->role == MIRROR_ROLE_PRIMARY)
                return LAG_PRIMARY;
        if (s->mark != MIRROR_TREE_REPLICATED || s->role == MIRROR_ROLE_FAILED)
                return LAG_NO_REPLICA;
        return s->behind_ms < 0 ? LAG_NEW_REPLICA : LAG_REPLICA;
}

/* Updates the replication state that remote lag checks receive. The main loop calls this at least once a
 * second. `heard_ms` is when the last message from the primary arrived (CLOCK_BOOTTIME), or 0. `owned` says
 * whether there is a primary. The reported lag keeps growing between calls, so a replica whose disk hangs
 * appears to fall behind. */
static void lag_server_update(const struct mirror_status *s, int64_t heard_ms, bool owned)
{
        int64_t now = mirror_now_ms();

        LOCK_SCOPE(&lag_state.lock);
        if (!lag_state.began_ms)
                lag_state.began_ms = now;
        lag_state.at_ms = now;
        lag_state.owned = owned;
        lag_state.lag =
                (struct lag_response){.role = replica_state_from_status(s),
                                      .missing_files = s->unfinished,
                                      .behind_ms = s->behind_ms < 0 ? now - lag_state.began_ms : s->behind_ms,
                                      .since_contact_ms = now - (heard_ms ? heard_ms : lag_state.began_ms)};
}

static struct lag_response get_current_lag(void)
{
        LOCK_SCOPE(&lag_state.lock);
        struct lag_response l = lag_state.lag;
        int64_t since = mirror_now_ms() - lag_state.at_ms;
        l.behind_ms += since;
        l.since_contact_ms = lag_state.owned ? l.since_contact_ms + since : 0;
        return l;
}

void lag_server_handle_connection(void *user, int fd)
{
        uint8_t question[LAG_REQUEST_SIZE];
        char line[LAG_RESPONSE_SIZE];

        if (recv(fd, question, sizeof(question), MSG_WAITALL) == sizeof(question) &&
            lag_is_request(question)) {
                struct lag_response l = get_current_lag();
                (void)send(fd, line, lag_format_response(&l, line), MSG_NOSIGNAL);
        }
        close(fd);
}

/* --- The status for haven-core --- */

#define RECEIVER_STALLED_AFTER_MS    30000
#define QUARANTINE_CHECK_INTERVAL_MS 2000
#define QUARANTINE_COUNT_MAX         1000

/* Reports a damaged manifest. The message replaces `text`, because the damage is the cause of any other
 * error. */
static void report_manifest_damage(char *text, size_t size)
{
        if (!manifest_is_damaged()) {
                mirror_problem_clear("mirror-manifest-damaged");
                return;
        }
        if (mirror_main.rebuild_error)
                text_format(text, size, "the manifest %s is damaged and cannot be rebuilt: %s",
                            mirror_main.mirror.manifest_path, strerror(-mirror_main.rebuild_error));
        else
                text_format(text, size, "the manifest %s is damaged and is about to be rebuilt",
                            mirror_main.mirror.manifest_path);
        mirror_problem_set("mirror-manifest-damaged", "%s", text);
}

static int64_t age_ms(int64_t ms)
{
        return ms ? mirror_now_ms() - ms : -1;
}

/* Reports a connected receiver that has old files. A receiver without an error may lag by the setting `loss`,
 * and may take any time for its first synchronization. */
static void report_stalled_receiver(const struct connected_replica *r, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                int64_t lag = age_ms(r[i].caught_up_ms);
                bool late = lag > RECEIVER_STALLED_AFTER_MS && lag > mirror_main.desired.loss_ms;

                if (!r[i].is_external || (!late && !r[i].error[0]))
                        continue;
                mirror_problem_set("mirror-receiver-stalled", "receiver %s has old files: %s", r[i].node,
                                   r[i].error[0] ? r[i].error
                                                 : "its replication lag exceeds the setting loss");
                return;
        }
        mirror_problem_clear("mirror-receiver-stalled");
}

static void report_replicas(struct mirror_status *s)
{
        struct connected_replica r[SERVER_REPLICAS_MAX];
        size_t n = mirror_main.running_role == MIRROR_GOAL_PRIMARY
                           ? mirror_server_get_replicas(mirror_main.mirror.server, r)
                           : 0;

        for (size_t i = 0; i < n && s->replica_count < ARRAY_SIZE(s->replicas); i++) {
                struct mirror_replica_status *to = &s->replicas[s->replica_count++];
                text_copy(to->node, sizeof(to->node), r[i].node);
                to->unfinished = r[i].unfinished;
                text_copy(to->progress, sizeof(to->progress), text_sanitize(r[i].progress));
                to->behind_ms = age_ms(r[i].caught_up_ms);
        }
        report_stalled_receiver(r, n);
        for (size_t i = 0; i < n; i++)
                if (r[i].is_external && r[i].warning[0]) {
                        mirror_problem_set("mirror-receiver-warning", "receiver %s: %s", r[i].node,
                                           r[i].warning);
                        return;
                }
        mirror_problem_clear("mirror-receiver-warning");
}

static void report_omitted_paths(void)
{
        char text[TREE_ERROR_SIZE];

        if (scan_describe_omissions("", OMISSIONS_ALL, text, sizeof(text)) > 0)
                mirror_problem_set("mirror-path-skipped", "%s", text);
        else
                mirror_problem_clear("mirror-path-skipped");
}

static bool count_quarantined_file(void *user, const struct trash_entry *e)
{
        size_t *count = user;

        *count += !S_ISDIR(e->st.st_mode);
        return *count < QUARANTINE_COUNT_MAX;
}

/* The problem is derived from the disk, so it survives restarts and ends however the files are removed. */
static void report_quarantined_files(void)
{
        static int64_t next_check_ms;
        const struct mirror_tree *tree = &mirror_main.mirror.tree;
        size_t count = 0;

        if (tree->root == -1 || mirror_now_ms() < next_check_ms)
                return;
        next_check_ms = mirror_now_ms() + QUARANTINE_CHECK_INTERVAL_MS;
        int error = trash_walk_quarantine(tree, "", count_quarantined_file, &count);
        if (count > 0)
                mirror_problem_set(
                        MIRROR_PROBLEM_QUARANTINED,
                        "%s%zu quarantined file%s in %s/aside might have data that the primary lacks",
                        count == QUARANTINE_COUNT_MAX ? "at least " : "", count, count > 1 ? "s" : "",
                        tree->work_path);
        else if (!error)
                mirror_problem_clear(MIRROR_PROBLEM_QUARANTINED);
}

/* Appends the total number of paths that are not replicated to `notice`, which itself names only one such
 * path. */
static void append_skipped_count(char *notice, size_t size)
{
        size_t count = backlog_count(BACKLOG_SCAN, BACKLOG_SKIPPED) +
                       backlog_count(BACKLOG_SCAN, BACKLOG_OMITTED),
               n = strlen(notice);

        if (count > (n > 0))
                text_format(notice + n, size - n,
                            "%spaths that are not replicated: %zu (see 'haven mirror list')", n ? "; " : "",
                            count);
}

void mirror_send_status(void)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror_status s = {.order = mirror_main.desired.order, .mark = mirror_main.tree_state};
        struct mirror_role_status is;

        pthread_mutex_lock(&mirror_main.mirror.lock);
        is = mirror_main.mirror.status;
        text_copy(s.progress, sizeof(s.progress), mirror_main.mirror.progress);
        s.fork = mirror_main.mirror.fork;
        pthread_mutex_unlock(&mirror_main.mirror.lock);
        append_skipped_count(is.skipped_text, sizeof(is.skipped_text));
        s.role = mirror_main.running_role == MIRROR_GOAL_PRIMARY   ? MIRROR_ROLE_PRIMARY
                 : mirror_main.running_role == MIRROR_GOAL_REPLICA ? MIRROR_ROLE_REPLICA
                 : mirror_main.error_text[0]                       ? MIRROR_ROLE_FAILED
                                                                   : MIRROR_ROLE_IDLE;
        if ((!mirror_is_in_desired_role() || atomic_load(&mirror_main.recovering)) &&
            mirror_main.running_role != MIRROR_GOAL_IDLE)
                s.order = 0; /* Tell haven-core that its latest desired state is not in effect yet. */
        s.line = is.position.timeline;
        s.version = is.position.version;
        s.opened = s.line ? atomic_load(&mirror_main.mirror.last_primary_timeline) : 0;
        if (s.opened && s.opened == mirror_main.rebooted)
                s.reboot = mirror_main.reboot;
        if (mirror_main.running_role != MIRROR_GOAL_PRIMARY)
                s.handover = mirror_main.mirror.handover;
        s.connected = atomic_load(&mirror_main.mirror.connected);
        s.sent_ms = mirror_now_ms();
        s.idle_ms = age_ms(atomic_load(&mirror_main.mirror.scanned_ms));
        if (s.line && mirror_main.tree_state != MIRROR_TREE_DIRECTORY_REPLACED &&
            mirror_main.tree_state != MIRROR_TREE_UNKNOWN)
                s.mark = MIRROR_TREE_REPLICATED;
        s.chosen = mirror_main.authoritative_at != 0;
        s.unfinished = is.unfinished;
        s.behind_ms = age_ms(is.caught_up_ms);
        s.received_ms = is.received_ms;
        s.quarantined_count = is.quarantined_count;
        text_copy(s.text, sizeof(s.text),
                  mirror_main.error_text[0] ? mirror_main.error_text
                  : is.error_text[0]        ? is.error_text
                  : mirror_main.writer[0]   ? mirror_main.writer
                                            : is.skipped_text);
        report_manifest_damage(s.text, sizeof(s.text));
        text_copy(s.lacks, sizeof(s.lacks), is.missing_text);
        text_sanitize(s.text); /* File names need not be valid text. */
        text_sanitize(s.lacks);
        text_copy(s.large_files, sizeof(s.large_files), text_sanitize(is.large_files));
        attributes_update_problem(mirror_main.running_role == MIRROR_GOAL_PRIMARY);
        report_replicas(&s);
        report_omitted_paths();
        report_quarantined_files();
        mirror_problems_report(&s);
        lag_server_update(&s, is.last_message_ms,
                          mirror_main.desired.owner[0] || mirror_main.mirror.node_count > 0);
        size_t n = mirror_status_encode(&s, text, sizeof(text));
        if (n > 0)
                (void)send(MIRROR_IPC_FD, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
        mirror_main.status_sent_at = mirror_now_ms();
}
