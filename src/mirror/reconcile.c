/* Brings haven-mirror into the state that haven-core requests: opens and validates the tree, and starts
 * and stops the thread of the primary or replica role. Called from the loop in main.c. */
#include "mirror/main_internal.h"

#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "cluster/replication/mirror_timeline.h"
#include "mirror/apply/in_place.h"
#include "mirror/backlog.h"
#include "mirror/fs/scratch.h"
#include "mirror/fs/stale_mounts.h"
#include "mirror/fs/tree_metadata.h"
#include "mirror/fs/write_protect.h"
#include "mirror/integrity/damage.h"
#include "mirror/integrity/emptied.h"
#include "mirror/primary/primary.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#define RETRY_INTERVAL_MS   1000
#define PROBE_INTERVAL_MS   1000  /* ms between two tests of the file system */
#define REBUILD_INTERVAL_MS 30000 /* minimum ms between two rebuilds of the manifest */
/* ms between checks that a replica's mirrored directory is still read-only */
#define PROTECT_CHECK_INTERVAL_MS 10000
/* the shorter interval between checks of the write protection, used after an error or while a local program
 * writes to the replica */
#define WRITER_CHECK_INTERVAL_MS 2000

/* --- The tree --- */

static void generate_tree_marker(char mark[static TREE_MARKER_SIZE])
{
        text_format(mark, TREE_MARKER_SIZE, "1 %s %s %08x%08x", mirror_main.settings.cluster,
                    mirror_main.settings.node, randombytes_random(), randombytes_random());
}

/* Checks the marker, an extended attribute that identifies the mirrored directory. Without the right marker,
 * the directory must be neither replicated nor written to (mirror rule M1). The marker is set when the
 * directory is first mirrored. If it is missing later, the disk has been replaced or is not mounted. */
static bool validate_tree_marker(void)
{
        struct mirror *m = &mirror_main.mirror;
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

                text_format(mirror_main.error_text, sizeof(mirror_main.error_text),
                            "cannot set a trusted extended attribute (trusted.*) on the directory: %s",
                            privilege_explain_error(CAP_SYS_ADMIN, error, cause));
                if (!mirror_main.mark_denied)
                        log_error("%s: %s", m->tree.path, mirror_main.error_text);
                mirror_main.mark_denied = true;
                return false;
        }
        if (error || failed) {
                text_format(
                        mirror_main.error_text, sizeof(mirror_main.error_text),
                        "cannot save the ID by which haven recognizes the mirrored directory %s: %s; the file system must be writable and support extended attributes",
                        m->tree.path, strerror(error ? -error : -failed));
                return false;
        }
        if (tree_metadata_verify_identity(&mirror_main.metadata, &m->tree, m->manifest, mark, known))
                return true;
        mirror_main.tree_state = MIRROR_TREE_DIRECTORY_REPLACED;
        text_format(
                mirror_main.error_text, sizeof(mirror_main.error_text),
                "%s is not the directory that was mirrored before (its haven ID is missing or different); mount the disk that holds the mirrored files, or run '%s --force %s' if the disk is new",
                m->tree.path, m->node_count > 0 ? "haven-mirror" : "haven files", m->tree.path);
        return false;
}

static void close_tree(void)
{
        scratch_remove(mirror_main.settings.path);
        file_events_free(mirror_main.mirror.file_events);
        mirror_main.mirror.file_events = nullptr;
        tree_close(&mirror_main.mirror.tree);
        mirror_main.mirror.fully_scanned = false;
        path_set_clear(&mirror_main.mirror.dirty_paths);
}

static bool try_open_tree(void)
{
        struct mirror *m = &mirror_main.mirror;

        if (mirror_now_ms() < mirror_main.retry_open_at)
                return false;
        mirror_main.retry_open_at = mirror_now_ms() + RETRY_INTERVAL_MS;
        mirror_main.tree_state = MIRROR_TREE_UNKNOWN;
        scratch_remove(mirror_main.settings.path);
        if (tree_open(mirror_main.settings.path, &m->tree, mirror_main.error_text) < 0)
                return false;
        int error = tree_probe(m->tree.work_fd[WORK_DIR_STAGING]);
        if (error)
                text_format(mirror_main.error_text, sizeof(mirror_main.error_text),
                            "the file system of %s has failed: %s; repair it and mount it again",
                            m->tree.path, strerror(-error));
        if (error || !validate_tree_marker()) {
                close_tree();
                return false;
        }
        patch_register_tree(&m->tree, m->manifest_path);
        /* Services start as soon as the first status is sent (mirror rule M40). */
        error = patch_recover(&m->tree);
        if (error) {
                text_format(mirror_main.error_text, sizeof(mirror_main.error_text),
                            "cannot undo an interrupted update in %s: %s; check the disk", m->tree.path,
                            strerror(-error));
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
        mirror_init_hash_seed(m, nullptr);
        mirror_main.reboot = history_verify_after_reboot(m);
        mirror_main.rebooted = manifest_get_number(m->manifest, "opened");
        m->status.position = history_get_position(m);
        atomic_store(&m->last_primary_timeline, mirror_main.rebooted);
        atomic_store(&mirror_main.probe_error, 0);
        mirror_main.had_files = !tree_is_empty(&m->tree);
        mirror_main.error_text[0] = '\0';
        return true;
}

/* Cancels the operator's declaration that this node's files are authoritative, once the node has caught up with
 * a primary. The declaration applied only to the files at that time. */
static void expire_authoritative_flag(void)
{
        pthread_mutex_lock(&mirror_main.mirror.lock);
        if (mirror_main.running_role != MIRROR_GOAL_PRIMARY &&
            mirror_main.mirror.status.caught_up_ms > mirror_main.authoritative_at)
                mirror_main.authoritative_at = 0;
        pthread_mutex_unlock(&mirror_main.mirror.lock);
}

/* Executes a command that an operator has given with `haven files`. */
static void execute_operator_command(void)
{
        struct mirror *m = &mirror_main.mirror;

        pthread_mutex_lock(&m->lock);
        bool forked = m->fork.timeline != 0;
        pthread_mutex_unlock(&m->lock);
        mirror_main.abandons_fork &= forked;
        switch (tree_consume_operator_command(mirror_main.settings.path)) {
        case TREE_COMMAND_NONE: return;
        case TREE_COMMAND_AUTHORITATIVE:
                mirror_main.authoritative_at = mirror_now_ms();
                mirror_main.abandons_fork = false;
                if (mirror_main.running_role == MIRROR_GOAL_PRIMARY && mirror_is_in_desired_role())
                        mirror_stop_role(m); /* The choice takes effect with a new timeline. */
                return;
        case TREE_COMMAND_NEW_DISK: break;
        }
        mirror_main.abandons_fork = forked;
        mirror_main.authoritative_at = forked ? 0 : mirror_main.authoritative_at;
        if (mirror_main.tree_state != MIRROR_TREE_DIRECTORY_REPLACED)
                return;
        manifest_begin(m->manifest);
        manifest_reset(m->manifest);
        manifest_set_bytes(m->manifest, "mark", "", 0);
        (void)manifest_commit(m->manifest);
        m->status.position = (struct version_stamp){0};
        mirror_main.retry_open_at = 0;
}

static bool is_manifest_rebuild_due(void)
{
        return manifest_is_damaged() && mirror_now_ms() >= mirror_main.rebuild_at;
}

/* Rebuilds a damaged manifest (the index of the mirrored files). Neither the primary nor the replica thread
 * may be running. */
static void rebuild_manifest(void)
{
        struct mirror *m = &mirror_main.mirror;

        log_warning(
                "%s: the manifest %s is damaged; rebuilding it from the mirrored files; the files themselves are not changed",
                mirror_main.settings.path, m->manifest_path);
        mirror_main.rebuild_at = mirror_now_ms() + REBUILD_INTERVAL_MS;
        mirror_main.rebuild_error = history_rebuild_manifest(m);
        if (mirror_main.rebuild_error)
                log_error(
                        "%s: cannot rebuild the manifest %s: %s; check that disk for errors and free space; haven tries again in 30 s",
                        mirror_main.settings.path, m->manifest_path, strerror(-mirror_main.rebuild_error));
        close_tree();
        mirror_main.retry_open_at = 0;
}

/* --- Roles --- */

static void *run_role_thread(void *user)
{
        if (mirror_main.running_role == MIRROR_GOAL_PRIMARY) {
                primary_recover_work_area(&mirror_main.mirror);
                emptied_refill_all(&mirror_main.mirror, mirror_main.peers);
                atomic_store(&mirror_main.recovering, false);
                mirror_wake_main_thread(&mirror_main.mirror);
                primary_role_run(&mirror_main.mirror);
        } else {
                replica_role_run(&mirror_main.mirror);
        }
        atomic_store(&mirror_main.ended, true);
        mirror_wake_main_thread(&mirror_main.mirror);
        return nullptr;
}

/* Sets the rank of the timeline that this node is about to begin (mirror rule M32). */
static void prepare_timeline(struct mirror *m)
{
        uint64_t known[] = {mirror_main.desired.timeline_floor, m->fork.timeline,
                            manifest_get_number(m->manifest, "seen"),
                            mirror_server_newest_timeline(m->server)},
                 newest = 0;

        for (size_t i = 0; i < ARRAY_SIZE(known); i++)
                newest = known[i] > newest ? known[i] : newest;
        m->timeline_floor = mirror_main.authoritative_at
                                    ? timeline_advance(newest, TIMELINE_DECISION_SHIFT, 1)
                                    : mirror_main.desired.timeline_floor;
        m->alone = mirror_main.desired.alone;
        text_copy(mirror_main.peers, sizeof(mirror_main.peers), mirror_main.desired.peers);
        m->handover = (struct mirror_handover_result){0};
        mirror_main.authoritative_at = 0;
}

static void start_role_thread(enum mirror_goal goal)
{
        struct mirror *m = &mirror_main.mirror;
        uint8_t seed[HASH_SEED_SIZE];

        mirror_main.error_text[0] = '\0';
        if (goal == MIRROR_GOAL_PRIMARY && !m->status.position.timeline && !mirror_main.desired.begin) {
                text_copy(
                        mirror_main.error_text, sizeof(mirror_main.error_text),
                        /* Mirror rule M19: only a node with a valid replication position may become the
                         * primary. */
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
        text_copy(m->epoch, sizeof(m->epoch), mirror_main.desired.epoch);
        if (ip_parse(mirror_main.desired.owner, &m->primary_ip) < 0)
                m->primary_ip = (struct ip){0};
        if (goal == MIRROR_GOAL_PRIMARY)
                prepare_timeline(m);
        atomic_store(&m->stop, false);
        atomic_store(&m->shutdown_requested, false);
        atomic_store(&mirror_main.ended, false);
        atomic_store(&mirror_main.recovering, goal == MIRROR_GOAL_PRIMARY);
        if (goal != mirror_main.last_role)
                backlog_reset();
        m->status.has_scanned = false;
        mirror_main.running_role = mirror_main.last_role = goal;
        /* The thread needs a large stack. Directory walks are recursive and use up to two path buffers per
         * level, and a path can have ITEM_PATH_SIZE / 2 levels. */
        pthread_attr_t attributes;
        pthread_attr_init(&attributes);
        pthread_attr_setstacksize(&attributes, (size_t)(ITEM_PATH_SIZE / 2) * 4 * ITEM_PATH_SIZE);
        if (pthread_create(&mirror_main.thread, &attributes, run_role_thread, nullptr) != 0)
                mirror_main.running_role = MIRROR_GOAL_IDLE;
        pthread_attr_destroy(&attributes);
}

/* Makes the tree read-only while this node replicates from a primary. If no node has the group, the tree
 * stays writable, because an operator may need to change it. */
static void update_write_protection(void)
{
        const struct mirror_tree *t = &mirror_main.mirror.tree;
        const char *exclude = mirror_main.mirror.options.exclude;
        bool wanted = mirror_main.desired.goal == MIRROR_GOAL_REPLICA && mirror_main.desired.owner[0];
        bool on = wanted && write_protect_is_possible(t, exclude);
        int64_t now = mirror_now_ms();

        scratch_update(t, exclude, mirror_main.settings.run_dir,
                       on && mirror_main.write_protected && t->root != -1);
        if (t->root == -1 || mirror_main.running_role == MIRROR_GOAL_PRIMARY || scratch_is_active(t->path))
                return;
        bool due = on != mirror_main.write_protected || now >= mirror_main.protect_check_at;
        bool search = on && (!mirror_main.write_protected || mirror_main.writer[0]);
        int error = due ? write_protect_set(t, on) : 0;
        if (on && !error)
                write_protect_exempt_excluded(t, exclude);
        if (!due)
                return;
        if (wanted && (!on || error == -EPERM || error == -EACCES) && !mirror_main.protect_denied) {
                char cause[PRIVILEGE_TEXT_SIZE];

                log_warning(
                        "%s: local programs can modify this replica, because write protection is unavailable: %s",
                        t->path,
                        on ? privilege_explain_error(CAP_SYS_ADMIN, error, cause)
                           : "an exclude pattern does not name an existing directory");
                mirror_main.protect_denied = true;
        }
        if (!search || !write_protect_find_writer(t, exclude, mirror_main.writer))
                mirror_main.writer[0] = '\0';
        mirror_main.write_protected = on && !error;
        mirror_main.protect_check_at =
                now + (error || mirror_main.writer[0] ? WRITER_CHECK_INTERVAL_MS : PROTECT_CHECK_INTERVAL_MS);
}

bool mirror_is_in_desired_role(void)
{
        if (mirror_main.running_role != mirror_main.desired.goal)
                return false;
        return mirror_main.running_role == MIRROR_GOAL_IDLE ||
               (strcmp(mirror_main.mirror.epoch, mirror_main.desired.epoch) == 0 &&
                (mirror_main.running_role == MIRROR_GOAL_PRIMARY ||
                 !mirror_main.desired.owner[0] == !mirror_main.mirror.primary_ip.family));
}

static void *run_probe_thread(void *user)
{
        int fd = (int)(intptr_t)user, error = tree_probe(fd);

        close(fd);
        atomic_store(&mirror_main.probe_error, error);
        atomic_store(&mirror_main.probing, false);
        if (error)
                mirror_wake_main_thread(&mirror_main.mirror);
        return nullptr;
}

/* Returns false if the file system has failed or has become read-only (mirror rule M35). The test runs in its
 * own thread, because it blocks while the file system is frozen for a snapshot. */
static bool is_file_system_working(const struct mirror_tree *t)
{
        if (atomic_load(&mirror_main.probe_error))
                return false;
        if (mirror_now_ms() < mirror_main.probe_at || atomic_exchange(&mirror_main.probing, true))
                return true;
        mirror_main.probe_at = mirror_now_ms() + PROBE_INTERVAL_MS;
        int fd = fcntl(t->work_fd[WORK_DIR_STAGING], F_DUPFD_CLOEXEC, 0);
        if (fd == -1 || mirror_start_thread(run_probe_thread, (void *)(intptr_t)fd) < 0) {
                cleanup_close(&fd);
                atomic_store(&mirror_main.probing, false);
        }
        return true;
}

/* Repairs the extended attribute that identifies the mirrored directory. On the primary, also repairs the
 * work area (haven's directory for temporary files). Returns false if the mirrored directory must be
 * reopened. A replica that has lost its work area must reopen the directory, because the resulting scan finds
 * the changes that could not be applied in the meantime. */
static bool repair_tree_marker_and_work_area(void)
{
        const struct mirror_tree *t = &mirror_main.mirror.tree;

        if (t->root == -1 || !tree_is_available(t) || !is_file_system_working(t))
                return false;
        tree_metadata_repair_marker(&mirror_main.metadata, t);
        tree_protect_work_area(t);
        if (mirror_main.running_role != MIRROR_GOAL_PRIMARY)
                return tree_has_work_area(t);
        tree_metadata_repair_work_area(&mirror_main.metadata, t);
        return true;
}

void mirror_reconcile_role(void)
{
        struct mirror *m = &mirror_main.mirror;
        bool there = repair_tree_marker_and_work_area();

        if (mirror_main.running_role != MIRROR_GOAL_IDLE && (!there || !mirror_is_in_desired_role())) {
                /* A primary that gives up its group in an orderly way first lets the replicas catch up. */
                if (mirror_main.running_role == MIRROR_GOAL_PRIMARY && there &&
                    mirror_main.desired.goal != MIRROR_GOAL_PRIMARY)
                        atomic_store(&m->shutdown_requested, true);
                else
                        mirror_stop_role(m);
        }
        if (mirror_main.running_role != MIRROR_GOAL_IDLE && is_manifest_rebuild_due())
                mirror_stop_role(m);
        if (mirror_main.running_role != MIRROR_GOAL_IDLE && atomic_load(&mirror_main.ended)) {
                pthread_join(mirror_main.thread, nullptr);
                mirror_main.running_role = MIRROR_GOAL_IDLE;
        }
        execute_operator_command();
        atomic_store(&m->keep_fork, mirror_main.desired.keep_fork && !mirror_main.abandons_fork);
        expire_authoritative_flag();
        update_write_protection();
        stale_mounts_check(mirror_main.settings.path, mirror_main.running_role == MIRROR_GOAL_PRIMARY);
        if (mirror_main.running_role != MIRROR_GOAL_IDLE)
                return;
        if (m->tree.root != -1 && !there) {
                m->tree_replaced = tree_is_replaced(&m->tree);
                close_tree();
                /* If the disk went away, files that are absent when it returns must count as lost. If an
                 * operator has replaced the directory instead, absent files count as deliberately deleted. */
                if (!m->tree_replaced)
                        history_mark_tree_unavailable(m);
                mirror_main.retry_open_at = 0;
        }
        if (is_manifest_rebuild_due())
                rebuild_manifest();
        if (m->tree.root == -1 && !try_open_tree()) {
                history_mark_tree_unavailable(m);
                return;
        }
        mirror_main.tree_state = m->status.position.timeline ? MIRROR_TREE_REPLICATED
                                 : mirror_main.had_files     ? MIRROR_TREE_PREEXISTING_FILES
                                                             : MIRROR_TREE_EMPTY;
        update_write_protection(); /* An earlier haven-mirror may have left the tree read-only. */
        if (mirror_main.desired.goal != MIRROR_GOAL_IDLE)
                start_role_thread(mirror_main.desired.goal);
}
