/* The main thread of haven-mirror, which replicates one directory. It runs the primary role on the node that
 * has the group, and the replica role elsewhere. Commands come from haven-core (ipc.h), or on a receiver
 * from a parent haven-mirror process (receiver/receiver.h). */
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "monitor/check/types/mirror_lag.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/fs/stale_mounts.h"
#include "resource/mirror/fs/tree_metadata.h"
#include "resource/mirror/fs/write_protect.h"
#include "resource/mirror/integrity/damage.h"
#include "resource/mirror/integrity/scrub.h"
#include "resource/mirror/ipc.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/net/keys.h"
#include "resource/mirror/net/lag_server.h"
#include "resource/mirror/net/listener.h"
#include "resource/mirror/primary/primary.h"
#include "resource/mirror/problems.h"
#include "resource/mirror/receiver/receiver.h"
#include "resource/mirror/replica/change_hook.h"
#include "resource/mirror/request/request.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/snapshot/snapshot.h"
#include "resource/mirror/trash/deletions.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATUS_INTERVAL_MS        1000 /* ms between status messages */
#define RETRY_INTERVAL_MS         1000
#define REBUILD_INTERVAL_MS       30000 /* minimum ms between two rebuilds of the manifest */
#define PROTECT_CHECK_INTERVAL_MS 10000 /* ms between checks that the tree is still read-only */
#define WRITER_CHECK_INTERVAL_MS                                                                             \
        2000 /* replaces PROTECT_CHECK_INTERVAL_MS after an error, or while a local program is writing */

static struct {
        struct mirror mirror;
        struct mirror_settings settings;
        struct mirror_desired_state desired;
        enum mirror_goal running_role; /* the role whose thread is running */
        enum mirror_goal last_role;    /* the role that was started last */
        pthread_t thread;
        atomic_bool ended;      /* the role's thread has finished */
        atomic_bool recovering; /* primary_recover_work_area() has not ended */
        enum mirror_tree_state tree_state;
        struct tree_metadata metadata;
        bool had_files;           /* the tree was not empty when it was opened */
        int64_t authoritative_at; /* when an operator declared this node's files authoritative, or 0 */
        char error_text[TREE_ERROR_SIZE]; /* why no role can run, or "" */
        struct mirror_reboot_check
                reboot; /* result of history_verify_after_reboot() for the timeline `rebooted` */
        uint64_t rebooted;
        bool write_protected;
        int64_t protect_check_at;
        bool protect_denied, mark_denied; /* the missing privilege has been logged */
        /* describes a process that writes to the replica despite the protection, or "" */
        char writer[WRITER_TEXT_SIZE];
        int64_t retry_open_at, status_sent_at;
        int64_t rebuild_at;
        int rebuild_error; /* result of the last rebuild attempt */
} self;

static _Noreturn __attribute__((format(printf, 1, 2))) void fatal_error(const char *format, ...)
{
        char why[1024];
        va_list args;

        va_start(args, format);
        vsnprintf(why, sizeof(why), format, args);
        va_end(args);
        log_error("%s", why);
        exit(EXIT_FAILURE);
}

/* --- The tree --- */

static void generate_tree_marker(char mark[static TREE_MARKER_SIZE])
{
        text_format(mark, TREE_MARKER_SIZE, "1 %s %s %08x%08x", self.settings.cluster, self.settings.node,
                    randombytes_random(), randombytes_random());
}

/* Checks the tree's mark, because only the marked tree may be published or written to (M1). A tree is marked
 * when it is first seen. If the mark is missing later, the disk has been replaced or is not mounted. */
static bool validate_tree_marker(void)
{
        struct mirror *m = &self.mirror;
        char mark[TREE_MARKER_SIZE], known[TREE_MARKER_SIZE] = "";
        int error = tree_get_marker(&m->tree, mark);

        manifest_begin(m->manifest);
        manifest_get_bytes(m->manifest, "mark", known, sizeof(known) - 1);
        if (!error && !known[0]) {
                generate_tree_marker(mark);
                error = tree_set_marker(&m->tree, mark);
                if (!error)
                        manifest_set_bytes(m->manifest, "mark", mark, strlen(mark));
                text_copy(known, sizeof(known), mark);
        }
        int failed = manifest_commit(m->manifest);
        if (error == -EPERM && (!privilege_has_capability(CAP_SYS_ADMIN) || privilege_in_user_namespace())) {
                char cause[PRIVILEGE_TEXT_SIZE];

                text_format(self.error_text, sizeof(self.error_text),
                            "cannot set a trusted extended attribute (trusted.*) on the directory: %s",
                            privilege_explain_error(CAP_SYS_ADMIN, error, cause));
                if (!self.mark_denied)
                        log_error("%s: %s", m->tree.path, self.error_text);
                self.mark_denied = true;
                return false;
        }
        if (error || failed) {
                text_format(
                        self.error_text, sizeof(self.error_text),
                        "cannot save the ID by which haven recognizes the mirrored directory %s: %s; the file system must be writable and support extended attributes",
                        m->tree.path, strerror(error ? -error : -failed));
                return false;
        }
        if (tree_metadata_verify_identity(&self.metadata, &m->tree, m->manifest, mark, known))
                return true;
        self.tree_state = MIRROR_TREE_LOST;
        text_format(
                self.error_text, sizeof(self.error_text),
                "%s is not the directory that was mirrored before (its haven ID is missing or different); mount the disk that holds the mirrored files, or run '%s --force %s' if the disk is new",
                m->tree.path, m->node_count > 0 ? "haven-mirror" : "haven files", m->tree.path);
        return false;
}

static void close_tree(void)
{
        file_events_free(self.mirror.file_events);
        self.mirror.file_events = NULL;
        tree_close(&self.mirror.tree);
        self.mirror.fully_scanned = false;
        path_set_clear(&self.mirror.dirty_paths);
}

static bool try_open_tree(void)
{
        struct mirror *m = &self.mirror;

        if (mirror_now_ms() < self.retry_open_at)
                return false;
        self.retry_open_at = mirror_now_ms() + RETRY_INTERVAL_MS;
        self.tree_state = MIRROR_TREE_UNKNOWN;
        if (tree_open(self.settings.path, &m->tree, self.error_text) < 0)
                return false;
        if (!validate_tree_marker()) {
                close_tree();
                return false;
        }
        m->file_events = file_events_new(&m->tree);
        if (!m->file_events && errno == EPERM) {
                char cause[PRIVILEGE_TEXT_SIZE];
                int capability =
                        privilege_has_capability(CAP_DAC_READ_SEARCH) ? CAP_SYS_ADMIN : CAP_DAC_READ_SEARCH;

                log_warning(
                        "%s: haven scans the directory for changes periodically, because change notification is unavailable: %s",
                        m->tree.path, privilege_explain_error(capability, -EPERM, cause));
        } else if (!m->file_events)
                log_info(
                        "%s: haven scans the directory for changes periodically, because change notification is unavailable: %s",
                        m->tree.path, strerror(errno));
        (void)content_detect_fine_timestamps(m->tree.work_fd[WORK_DIR_STAGING]);
        mirror_init_hash_seed(m, NULL);
        self.reboot = history_verify_after_reboot(m);
        self.rebooted = manifest_get_number(m->manifest, "opened");
        m->status.position = history_get_position(m);
        atomic_store(&m->last_primary_timeline, self.rebooted);
        self.had_files = !tree_is_empty(&m->tree);
        self.error_text[0] = '\0';
        return true;
}

/* Cancels the operator's declaration that this node's files are authoritative, once the node has become the
 * primary or has caught up with one. The declaration applied only to the files at that time. */
static void expire_authoritative_flag(void)
{
        pthread_mutex_lock(&self.mirror.lock);
        if (self.running_role == MIRROR_GOAL_PRIMARY ||
            self.mirror.status.caught_up_ms > self.authoritative_at)
                self.authoritative_at = 0;
        pthread_mutex_unlock(&self.mirror.lock);
}

/* Executes a command that an operator has given with `haven files`. */
static void execute_operator_command(void)
{
        struct mirror *m = &self.mirror;

        switch (tree_consume_command(self.settings.path)) {
        case TREE_COMMAND_NONE: return;
        case TREE_COMMAND_AUTHORITATIVE: self.authoritative_at = mirror_now_ms(); return;
        case TREE_COMMAND_NEW_DISK: break;
        }
        if (self.tree_state != MIRROR_TREE_LOST)
                return;
        manifest_begin(m->manifest);
        manifest_reset(m->manifest);
        manifest_set_bytes(m->manifest, "mark", "", 0);
        (void)manifest_commit(m->manifest);
        m->status.position = (struct version_stamp){0};
        self.retry_open_at = 0;
}

static bool is_rebuild_due(void)
{
        return manifest_is_damaged() && mirror_now_ms() >= self.rebuild_at;
}

/* Rebuilds a damaged manifest. No role may be running. */
static void rebuild_manifest(void)
{
        struct mirror *m = &self.mirror;

        log_warning(
                "%s: the manifest (file index) %s is damaged; rebuilding it from the mirrored files; the files themselves are not changed",
                self.settings.path, m->manifest_path);
        self.rebuild_at = mirror_now_ms() + REBUILD_INTERVAL_MS;
        self.rebuild_error = history_rebuild_manifest(m);
        if (self.rebuild_error)
                log_error(
                        "%s: cannot rebuild the manifest (file index) %s: %s; check that disk for errors and free space; haven tries again in 30 s",
                        self.settings.path, m->manifest_path, strerror(-self.rebuild_error));
        close_tree();
        self.retry_open_at = 0;
}

/* Reports a damaged manifest. The message replaces `text`, because the damage is the cause of any other
 * error. */
static void report_manifest_damage(char *text, size_t size)
{
        if (!manifest_is_damaged()) {
                mirror_problem_clear("mirror-manifest-damaged");
                return;
        }
        if (self.rebuild_error)
                text_format(text, size, "the manifest (file index) %s is damaged and cannot be rebuilt: %s",
                            self.mirror.manifest_path, strerror(-self.rebuild_error));
        else
                text_format(text, size, "the manifest (file index) %s is damaged and is about to be rebuilt",
                            self.mirror.manifest_path);
        mirror_problem_set("mirror-manifest-damaged", "%s", text);
}

/* --- Roles --- */

static void *run_role_thread(void *user)
{
        if (self.running_role == MIRROR_GOAL_PRIMARY) {
                primary_recover_work_area(&self.mirror);
                atomic_store(&self.recovering, false);
                mirror_wake_main_thread(&self.mirror);
                primary_role_run(&self.mirror);
        } else {
                replica_role_run(&self.mirror);
        }
        atomic_store(&self.ended, true);
        mirror_wake_main_thread(&self.mirror);
        return NULL;
}

static void start_role(enum mirror_goal goal)
{
        struct mirror *m = &self.mirror;
        uint8_t seed[HASH_SEED_SIZE];

        self.error_text[0] = '\0';
        if (goal == MIRROR_GOAL_PRIMARY && !m->status.position.timeline && !self.desired.begin) {
                text_copy(
                        self.error_text, sizeof(self.error_text),
                        /* Rule M19 requires a valid position. */
                        "this node cannot become the primary, because its initial synchronization is incomplete; start the group on a node that has all files");
                return;
        }
        if (goal == MIRROR_GOAL_PRIMARY && !m->hash) {
                randombytes_buf(seed, sizeof(seed));
                damage_discard_all(m->tree.path);
                mirror_init_hash_seed(m, seed);
        }
        if (goal == MIRROR_GOAL_PRIMARY && !m->hash)
                return;
        text_copy(m->epoch, sizeof(m->epoch), self.desired.epoch);
        if (ip_parse(self.desired.owner, &m->primary_ip) < 0)
                m->primary_ip = (struct ip){0};
        if (goal == MIRROR_GOAL_PRIMARY)
                m->handover = (struct mirror_handover){0};
        atomic_store(&m->stop, false);
        atomic_store(&m->shutdown_requested, false);
        atomic_store(&self.ended, false);
        atomic_store(&self.recovering, goal == MIRROR_GOAL_PRIMARY);
        if (goal != self.last_role)
                backlog_reset();
        self.running_role = self.last_role = goal;
        /* Tree walks recurse with up to two path buffers per level, and a path can have ITEM_PATH_SIZE / 2 levels. */
        pthread_attr_t attributes;
        pthread_attr_init(&attributes);
        pthread_attr_setstacksize(&attributes, (size_t)(ITEM_PATH_SIZE / 2) * 4 * ITEM_PATH_SIZE);
        if (pthread_create(&self.thread, &attributes, run_role_thread, NULL) != 0)
                self.running_role = MIRROR_GOAL_IDLE;
        pthread_attr_destroy(&attributes);
}

/* Makes the tree read-only while this node replicates from a primary. If no node has the group, the tree
 * stays writable, because an operator may need to change it. */
static void update_write_protection(void)
{
        const struct mirror_tree *t = &self.mirror.tree;
        bool on = self.desired.goal == MIRROR_GOAL_REPLICA && self.desired.owner[0];
        int64_t now = mirror_now_ms();

        if (t->root == -1 || self.running_role == MIRROR_GOAL_PRIMARY ||
            (on == self.write_protected && now < self.protect_check_at))
                return;
        bool looks = on && (!self.write_protected || self.writer[0]);
        int error = write_protect_set(t, on);
        if (on && (error == -EPERM || error == -EACCES) && !self.protect_denied) {
                char cause[PRIVILEGE_TEXT_SIZE];

                log_warning(
                        "%s: local programs can modify this replica, because write protection is unavailable: %s",
                        t->path, privilege_explain_error(CAP_SYS_ADMIN, error, cause));
                self.protect_denied = true;
        }
        if (!looks || !write_protect_find_writer(t, self.writer))
                self.writer[0] = '\0';
        self.write_protected = on && !error;
        self.protect_check_at =
                now + (error || self.writer[0] ? WRITER_CHECK_INTERVAL_MS : PROTECT_CHECK_INTERVAL_MS);
}

static bool is_in_desired_role(void)
{
        struct ip owner = {0};

        if (self.running_role != self.desired.goal)
                return false;
        (void)ip_parse(self.desired.owner, &owner);
        return self.running_role == MIRROR_GOAL_IDLE ||
               (strcmp(self.mirror.epoch, self.desired.epoch) == 0 &&
                (self.running_role == MIRROR_GOAL_PRIMARY || ip_equal(&owner, &self.mirror.primary_ip)));
}

/* Restores the tree's mark and, on the primary, its work area. Returns false if the tree must be reopened. A
 * replica that has lost its work area does so, because the resulting scan finds the changes that it failed to
 * apply in the meantime. */
static bool maintain_tree(void)
{
        const struct mirror_tree *t = &self.mirror.tree;

        if (t->root == -1 || !tree_is_available(t))
                return false;
        tree_metadata_repair_marker(&self.metadata, t);
        if (self.running_role != MIRROR_GOAL_PRIMARY)
                return tree_has_work_area(t);
        tree_metadata_repair_work_area(&self.metadata, t);
        return true;
}

/* Stops and starts the role's thread to match the desired state. */
static void reconcile_role(void)
{
        struct mirror *m = &self.mirror;
        bool there = maintain_tree();

        if (self.running_role != MIRROR_GOAL_IDLE && (!there || !is_in_desired_role())) {
                /* A primary that gives up its group in an orderly way first lets the replicas catch up. */
                if (self.running_role == MIRROR_GOAL_PRIMARY && there &&
                    self.desired.goal != MIRROR_GOAL_PRIMARY)
                        atomic_store(&m->shutdown_requested, true);
                else
                        mirror_stop_role(m);
        }
        if (self.running_role != MIRROR_GOAL_IDLE && is_rebuild_due())
                mirror_stop_role(m);
        if (self.running_role != MIRROR_GOAL_IDLE && atomic_load(&self.ended)) {
                pthread_join(self.thread, NULL);
                self.running_role = MIRROR_GOAL_IDLE;
        }
        execute_operator_command();
        expire_authoritative_flag();
        update_write_protection();
        stale_mounts_check(self.settings.path, self.running_role == MIRROR_GOAL_PRIMARY);
        if (self.running_role != MIRROR_GOAL_IDLE)
                return;
        if (m->tree.root != -1 && !there) {
                bool replaced = tree_is_replaced(&m->tree);
                close_tree();
                /* A disk that went away may return with files lost. A directory that was replaced lacks files
                 * on purpose. */
                if (!replaced)
                        history_mark_tree_unavailable(m);
                self.retry_open_at = 0;
        }
        if (is_rebuild_due())
                rebuild_manifest();
        if (m->tree.root == -1 && !try_open_tree()) {
                history_mark_tree_unavailable(m);
                return;
        }
        self.tree_state = m->status.position.timeline ? MIRROR_TREE_REPLICATED
                          : self.had_files            ? MIRROR_TREE_PREEXISTING_FILES
                                                      : MIRROR_TREE_EMPTY;
        update_write_protection(); /* An earlier haven-mirror may have left the tree read-only. */
        if (self.desired.goal != MIRROR_GOAL_IDLE)
                start_role(self.desired.goal);
}

/* --- Status reports --- */

static int64_t age_ms(int64_t ms)
{
        return ms ? mirror_now_ms() - ms : -1;
}

static void add_replica_status(struct mirror_status *s)
{
        struct connected_replica r[SERVER_REPLICAS_MAX];
        size_t n = mirror_server_get_replicas(self.mirror.server, r);

        for (size_t i = 0; i < n && s->replica_count < MIRROR_NODES_MAX; i++) {
                struct mirror_replica_status *to = &s->replicas[s->replica_count++];
                text_copy(to->node, sizeof(to->node), r[i].node);
                to->unfinished = r[i].unfinished;
                to->behind_ms = age_ms(r[i].caught_up_ms);
        }
}

/* Appends the number of skipped paths, because the notice names only one. */
static void append_skipped_count(char *notice, size_t size)
{
        size_t count = backlog_count(BACKLOG_SCAN, BACKLOG_SKIPPED), n = strlen(notice);

        if (count > (n > 0))
                text_format(notice + n, size - n,
                            "%spaths that are not replicated: %zu (see 'haven mirror list')", n ? "; " : "",
                            count);
}

/* Sends the status to haven-core. */
static void send_status(void)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror_status s = {.order = self.desired.order, .mark = self.tree_state};
        struct mirror_role_status is;

        pthread_mutex_lock(&self.mirror.lock);
        is = self.mirror.status;
        pthread_mutex_unlock(&self.mirror.lock);
        append_skipped_count(is.skipped_text, sizeof(is.skipped_text));
        s.role = self.running_role == MIRROR_GOAL_PRIMARY   ? MIRROR_ROLE_PRIMARY
                 : self.running_role == MIRROR_GOAL_REPLICA ? MIRROR_ROLE_REPLICA
                 : self.error_text[0]                       ? MIRROR_ROLE_FAILED
                                                            : MIRROR_ROLE_IDLE;
        if ((!is_in_desired_role() || atomic_load(&self.recovering)) && self.running_role != MIRROR_GOAL_IDLE)
                s.order = 0; /* The last command has not been carried out yet. */
        s.line = is.position.timeline;
        s.version = is.position.version;
        s.opened = s.line ? atomic_load(&self.mirror.last_primary_timeline) : 0;
        if (s.opened && s.opened == self.rebooted)
                s.reboot = self.reboot;
        if (self.running_role != MIRROR_GOAL_PRIMARY)
                s.handover = self.mirror.handover;
        s.connected = atomic_load(&self.mirror.connected);
        s.sent_ms = mirror_now_ms();
        s.idle_ms = age_ms(atomic_load(&self.mirror.scanned_ms));
        if (s.line && self.tree_state != MIRROR_TREE_LOST && self.tree_state != MIRROR_TREE_UNKNOWN)
                s.mark = MIRROR_TREE_REPLICATED;
        s.chosen = self.authoritative_at != 0;
        s.unfinished = is.unfinished;
        s.behind_ms = age_ms(is.caught_up_ms);
        s.received_ms = is.received_ms;
        s.aside = is.quarantined_count;
        text_copy(s.text, sizeof(s.text),
                  self.error_text[0] ? self.error_text
                  : is.error_text[0] ? is.error_text
                  : self.writer[0]   ? self.writer
                                     : is.skipped_text);
        report_manifest_damage(s.text, sizeof(s.text));
        text_copy(s.lacks, sizeof(s.lacks), is.missing_text);
        text_sanitize(s.text); /* File names need not be valid text. */
        text_sanitize(s.lacks);
        if (self.running_role == MIRROR_GOAL_PRIMARY)
                add_replica_status(&s);
        attributes_update_problem(self.running_role == MIRROR_GOAL_PRIMARY);
        mirror_problems_report(&s);
        lag_server_update(&s, is.last_message_ms, self.desired.owner[0] || self.mirror.node_count > 0);
        size_t n = mirror_status_encode(&s, text, sizeof(text));
        if (n > 0)
                (void)send(MIRROR_IPC_FD, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
        self.status_sent_at = mirror_now_ms();
}

/* --- Messages from haven-core, and startup --- */

/* Receives one message from haven-core. Exits if haven-core has closed the socket. */
static size_t receive_from_core(char *text, size_t size, int flags)
{
        ssize_t n;

        do
                n = recv(MIRROR_IPC_FD, text, size, flags);
        while (n == -1 && errno == EINTR);
        if (n == 0 || (n == -1 && errno != EAGAIN)) {
                if (self.mirror.tree.root != -1)
                        (void)write_protect_set(&self.mirror.tree, false);
                /* Exit without waiting for the other threads; their unfinished work is abandoned. */
                _exit(EXIT_SUCCESS);
        }
        return n > 0 ? (size_t)n : 0;
}

static bool receive_commands(void)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror_desired_state want;
        bool any = false;

        for (size_t n; (n = receive_from_core(text, sizeof(text), MSG_DONTWAIT)) > 0;) {
                if (!mirror_desired_state_decode(text, n, &want)) {
                        log_error(
                                "%s: ignoring an invalid message from haven-core; this is a bug, or the two programs are of different releases",
                                self.settings.path);
                        continue;
                }
                self.desired = want;
                atomic_store(&self.mirror.settle_ms, want.settle_ms);
                atomic_store(&self.mirror.loss_ms, want.loss_ms);
                mirror_server_set_rate_limit(self.mirror.server, want.rate);
                mirror_server_set_nodes(self.mirror.server, want.others);
                mirror_server_set_successor(self.mirror.server, want.heir);
                any = true;
        }
        return any;
}

static void on_connection(void *user, int fd)
{
        mirror_server_handle_connection(user, fd);
}

/* Copies the next word of a space-separated list of names or addresses, and returns its length. */
static size_t next_word(const char **at, char *word, size_t size)
{
        size_t n = strcspn(*at, " ");

        text_format(word, size, "%.*s", (int)n, *at);
        *at += n + ((*at)[n] != '\0');
        return n;
}

static void load_receiver_keys(struct mirror_server_config *serve)
{
        const char *at = self.settings.receivers;

        for (struct external_receiver *g = serve->receivers;
             serve->receiver_count < SERVER_RECEIVERS_MAX && next_word(&at, g->name, sizeof(g->name)); g++)
                mirror_derive_receiver_key(self.mirror.secret, self.settings.name, g->name,
                                           serve->secret[++serve->receiver_count].bytes);
}

static void parse_node_addresses(void)
{
        struct mirror *m = &self.mirror;
        const char *at = self.settings.owners;
        char address[IP_TEXT_SIZE];

        while (m->node_count < MIRROR_SOURCE_NODES_MAX && next_word(&at, address, sizeof(address)))
                if (ip_parse(address, &m->nodes[m->node_count]) == 0)
                        m->node_count++;
}

/* Starts listening, with retries because the previous haven-mirror may still be exiting. */
static void open_listener(const struct ip *ip, uint32_t id, mirror_connection_fn *fn, void *user)
{
        int error = -EADDRINUSE;

        for (int i = 0; i < 100 && error == -EADDRINUSE; i++) {
                error = mirror_listener_open(ip, self.settings.port, id, fn, user);
                if (error == -EADDRINUSE)
                        usleep(50000);
        }
        if (error)
                fatal_error(
                        "%s: cannot accept connections: %s%s", self.settings.path, strerror(-error),
                        error == -EADDRINUSE
                                ? "; another haven-mirror is running for this directory; stop that process"
                                : "");
}

static void open_listeners(void)
{
        struct ip ip;

        if (ip_parse(self.settings.address, &ip) < 0)
                return;
        open_listener(&ip, self.mirror.id, on_connection, self.mirror.server);
        open_listener(NULL, lag_directory_id(self.settings.path), lag_server_handle_connection, NULL);
}

/* Creates the manifest's directory, which havend's other helpers also use. */
static void make_manifest_directory(void)
{
        char place[sizeof(self.settings.manifest)];

        text_copy(place, sizeof(place), self.settings.manifest);
        char *slash = strrchr(place, '/');
        if (!slash)
                return;
        *slash = '\0';
        (void)mkdir(place, 0711);
}

static void init_mirror(void)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror *m = &self.mirror;
        struct mirror_server_config serve = {.manifest_path = self.settings.manifest};

        if (!mirror_settings_decode(text, receive_from_core(text, sizeof(text), 0), &self.settings))
                fatal_error(
                        "internal error: haven-mirror received invalid settings from the haven process that started it");
        explicit_bzero(text, sizeof(text));
        text_copy(m->node, sizeof(m->node), self.settings.node);
        m->id = text_hash(self.settings.name);
        m->port = self.settings.port;
        if (ip_parse(self.settings.address, &m->local_ip) < 0)
                m->local_ip.family = 0;
        m->options = self.settings.options;
        attributes_set_mode(m->options.security_attributes);
        m->tree = TREE_CLOSED;
        m->replica_socket = -1;
        m->wakeup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        m->busy_files = busy_files_new();
        pthread_mutex_init(&m->lock, NULL);
        if (sodium_hex2bin(m->secret, sizeof(m->secret), self.settings.secret, strlen(self.settings.secret),
                           NULL, NULL, NULL) != 0)
                fatal_error(
                        "internal error: haven-mirror received an invalid replication key from the haven process that started it");
        memcpy(serve.secret[0].bytes, m->secret, sizeof(m->secret));
        load_receiver_keys(&serve);
        parse_node_addresses();
        make_manifest_directory();
        m->server = mirror_server_new(&serve);
        m->trash = trash_new(m->options.keep_deleted_ms, m->options.keep_deleted_size);
        m->deletions = deletions_new(m->trash, m->options.keep_deleted_ms);
        m->on_change = change_hook_new(&self.settings);
        if (!m->server || !m->busy_files || m->wakeup_fd == -1 || !m->trash || !m->deletions ||
            (m->options.on_change[0] && !m->on_change))
                fatal_error("%s: cannot start: out of memory or file descriptors", self.settings.path);
        open_listeners();
        m->manifest_path = self.settings.manifest;
        int error = manifest_open(m->manifest_path, true, &m->manifest);
        if (error)
                fatal_error(
                        "%s: cannot open the manifest (file index) %s: %s; make sure that its directory is writable and has free space",
                        self.settings.path, m->manifest_path, strerror(-error));
}

int main(int argc, char **argv)
{
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-mirror", true, LOG_LEVEL_INFO);
        if (argc != 1 || getsockopt(MIRROR_IPC_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET)
                return receiver_main(argc, argv);
        fcntl(MIRROR_IPC_FD, F_SETFD, FD_CLOEXEC);
        signal(SIGPIPE, SIG_IGN);
        /* The kernel sends SIGIO when another process breaks a file lease (scan/content.c). */
        signal(SIGIO, SIG_IGN);
        umask(077);
        snapshots_raise_fd_limit();
        manifest_configure_sqlite();
        if (sodium_init() < 0)
                fatal_error(
                        "cannot start: the cryptography library libsodium failed to initialize; check its installation");
        init_mirror();
        scrub_start(&self.mirror, self.settings.path);
        request_listen(&self.mirror, &self.settings);
        for (;;) {
                struct pollfd fds[] = {{.fd = MIRROR_IPC_FD, .events = POLLIN},
                                       {.fd = self.mirror.wakeup_fd, .events = POLLIN}};
                uint64_t rings;

                poll(fds, ARRAY_SIZE(fds), 200);
                bool news = read(self.mirror.wakeup_fd, &rings, sizeof(rings)) > 0;
                news |= receive_commands();
                reconcile_role();
                trash_attach(self.mirror.trash, &self.mirror.tree);
                deletions_expire_problem(self.mirror.deletions);
                request_set_node_state(
                        &(struct request_node_state){.role = self.running_role,
                                                     .tree_is_open = self.mirror.tree.root != -1,
                                                     .desired = self.desired});
                if (news || mirror_now_ms() - self.status_sent_at >= STATUS_INTERVAL_MS)
                        send_status();
        }
}
