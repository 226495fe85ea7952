/* The main thread of haven-mirror, which replicates one directory. It runs the primary role on the node that
 * has the group, and the replica role elsewhere. Commands come from haven-core (ipc.h), or on a receiver
 * from a parent haven-mirror process (receiver/receiver.h). */
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/integrity/damage.h"
#include "resource/mirror/trash/deletions.h"
#include "resource/mirror/net/listener.h"
#include "resource/mirror/primary/primary.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/replica/change_hook.h"
#include "resource/mirror/fs/tree_metadata.h"
#include "resource/mirror/problems.h"
#include "resource/mirror/receiver/receiver.h"
#include "resource/mirror/request/request.h"
#include "resource/mirror/integrity/scrub.h"
#include "resource/mirror/net/keys.h"
#include "resource/mirror/fs/write_protect.h"
#include "resource/mirror/snapshot/snapshot.h"
#include "resource/mirror/fs/stale_mounts.h"
#include "resource/mirror/ipc.h"
#include "resource/mirror/net/lag_server.h"
#include "monitor/check/types/mirror_lag.h"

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

#define SAY_EVERY     1000 /* ms between status messages */
#define TRY_AGAIN     1000
#define REBUILD_AGAIN 30000 /* minimum ms between two rebuilds of the manifest */
#define SHIELD_AGAIN  10000 /* ms between checks that the tree is still read-only */
#define WRITER_AGAIN  2000  /* replaces SHIELD_AGAIN after an error, or while a local program is writing */

static struct {
        struct mirror m;
        struct mirror_settings settings;
        struct mirror_want want;
        enum mirror_goal runs; /* the role whose thread is running */
        enum mirror_goal ran;  /* the role that was started last */
        pthread_t thread;
        atomic_bool ended;      /* the role's thread has finished */
        atomic_bool recovering; /* lead_recover() has not ended */
        enum mirror_mark mark;
        struct own_state own;
        bool found;                  /* the tree was not empty when it was opened */
        int64_t chosen_at;           /* when an operator declared this node's files authoritative, or 0 */
        char why[TREE_WHY];          /* why no role can run, or "" */
        struct mirror_reboot reboot; /* result of account_verify() for the timeline `rebooted` */
        uint64_t rebooted;
        bool shielded;
        int64_t shield_at;
        bool shield_denied, mark_denied; /* the missing privilege has been logged */
        /* describes a process that writes to the replica despite the protection, or "" */
        char writer[SHIELD_TEXT];
        int64_t try_at, said_at;
        int64_t rebuild_at;
        int rebuild_error; /* result of the last rebuild attempt */
} self;

static _Noreturn __attribute__((format(printf, 1, 2))) void give_up(const char *format, ...)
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

static void make_mark(char mark[static TREE_MARK])
{
        text_format(mark, TREE_MARK, "1 %s %s %08x%08x", self.settings.cluster, self.settings.node,
                    randombytes_random(), randombytes_random());
}

/* Checks the tree's mark, because only the marked tree may be published or written to (M1). A tree is marked
 * when it is first seen. If the mark is missing later, the disk has been replaced or is not mounted. */
static bool judge_mark(void)
{
        struct mirror *m = &self.m;
        char mark[TREE_MARK], known[TREE_MARK] = "";
        int error = tree_mark(&m->tree, mark);

        manifest_begin(m->manifest);
        manifest_bytes(m->manifest, "mark", known, sizeof(known) - 1);
        if (!error && !known[0]) {
                make_mark(mark);
                error = tree_set_mark(&m->tree, mark);
                if (!error)
                        manifest_set_bytes(m->manifest, "mark", mark, strlen(mark));
                text_copy(known, sizeof(known), mark);
        }
        int failed = manifest_commit(m->manifest);
        if (error == -EPERM && (!privilege_has(CAP_SYS_ADMIN) || privilege_in_user_namespace())) {
                char cause[PRIVILEGE_TEXT];

                text_format(self.why, sizeof(self.why),
                            "cannot set a trusted extended attribute (trusted.*) on the directory: %s",
                            privilege_explain(CAP_SYS_ADMIN, error, cause));
                if (!self.mark_denied)
                        log_error("%s: %s", m->tree.path, self.why);
                self.mark_denied = true;
                return false;
        }
        if (error || failed) {
                text_format(
                        self.why, sizeof(self.why),
                        "cannot save the ID by which haven recognizes the mirrored directory %s: %s; the file system must be writable and support extended attributes",
                        m->tree.path, strerror(error ? -error : -failed));
                return false;
        }
        if (own_state_recognize(&self.own, &m->tree, m->manifest, mark, known))
                return true;
        self.mark = MIRROR_LOST;
        text_format(
                self.why, sizeof(self.why),
                "%s is not the directory that was mirrored before (its haven ID is missing or different); mount the disk that holds the mirrored files, or run '%s --force %s' if the disk is new",
                m->tree.path, m->node_count > 0 ? "haven-mirror" : "haven files", m->tree.path);
        return false;
}

static void close_tree(void)
{
        watch_free(self.m.watch);
        self.m.watch = NULL;
        tree_close(&self.m.tree);
        self.m.looked = false;
        marks_clear(&self.m.marks);
}

static bool open_tree_again(void)
{
        struct mirror *m = &self.m;

        if (mirror_now_ms() < self.try_at)
                return false;
        self.try_at = mirror_now_ms() + TRY_AGAIN;
        self.mark = MIRROR_UNKNOWN;
        if (tree_open(self.settings.path, &m->tree, self.why) < 0)
                return false;
        if (!judge_mark()) {
                close_tree();
                return false;
        }
        m->watch = watch_new(&m->tree);
        if (!m->watch && errno == EPERM) {
                char cause[PRIVILEGE_TEXT];
                int capability = privilege_has(CAP_DAC_READ_SEARCH) ? CAP_SYS_ADMIN : CAP_DAC_READ_SEARCH;

                log_warning(
                        "%s: haven scans the directory for changes periodically, because change notification is unavailable: %s",
                        m->tree.path, privilege_explain(capability, -EPERM, cause));
        } else if (!m->watch)
                log_info(
                        "%s: haven scans the directory for changes periodically, because change notification is unavailable: %s",
                        m->tree.path, strerror(errno));
        (void)content_learn(m->tree.part[TREE_NEW]);
        account_seed(m, NULL);
        self.reboot = account_verify(m);
        self.rebooted = manifest_number(m->manifest, "opened");
        m->is.reach = account_reach(m);
        atomic_store(&m->opened, self.rebooted);
        self.found = !tree_is_empty(&m->tree);
        self.why[0] = '\0';
        return true;
}

/* Cancels the operator's declaration that this node's files are authoritative, once the node has become the
 * primary or has caught up with one. The declaration applied only to the files at that time. */
static void forget_choice(void)
{
        pthread_mutex_lock(&self.m.lock);
        if (self.runs == MIRROR_LEAD || self.m.is.level_ms > self.chosen_at)
                self.chosen_at = 0;
        pthread_mutex_unlock(&self.m.lock);
}

/* Executes a command that an operator has given with `haven files`. */
static void take_order(void)
{
        struct mirror *m = &self.m;

        switch (tree_take_order(self.settings.path)) {
        case TREE_ORDER_NONE: return;
        case TREE_ORDER_TAKE: self.chosen_at = mirror_now_ms(); return;
        case TREE_ORDER_NEW: break;
        }
        if (self.mark != MIRROR_LOST)
                return;
        manifest_begin(m->manifest);
        manifest_reset(m->manifest);
        manifest_set_bytes(m->manifest, "mark", "", 0);
        (void)manifest_commit(m->manifest);
        m->is.reach = (struct stamp){0};
        self.try_at = 0;
}

static bool must_rebuild(void)
{
        return manifest_is_damaged() && mirror_now_ms() >= self.rebuild_at;
}

/* Rebuilds a damaged manifest. No role may be running. */
static void rebuild_manifest(void)
{
        struct mirror *m = &self.m;

        log_warning(
                "%s: the manifest (file index) %s is damaged; rebuilding it from the mirrored files; the files themselves are not changed",
                self.settings.path, m->manifest_path);
        self.rebuild_at = mirror_now_ms() + REBUILD_AGAIN;
        self.rebuild_error = account_rebuild(m);
        if (self.rebuild_error)
                log_error(
                        "%s: cannot rebuild the manifest (file index) %s: %s; check that disk for errors and free space; haven tries again in 30 s",
                        self.settings.path, m->manifest_path, strerror(-self.rebuild_error));
        close_tree();
        self.try_at = 0;
}

/* Reports a damaged manifest. The message replaces `text`, because the damage is the cause of any other
 * error. */
static void report_manifest(char *text, size_t size)
{
        if (!manifest_is_damaged()) {
                mirror_problem_clear("mirror-manifest-damaged");
                return;
        }
        if (self.rebuild_error)
                text_format(text, size, "the manifest (file index) %s is damaged and cannot be rebuilt: %s",
                            self.m.manifest_path, strerror(-self.rebuild_error));
        else
                text_format(text, size, "the manifest (file index) %s is damaged and is about to be rebuilt",
                            self.m.manifest_path);
        mirror_problem_set("mirror-manifest-damaged", "%s", text);
}

/* --- Roles --- */

static void *run(void *user)
{
        if (self.runs == MIRROR_LEAD) {
                lead_recover(&self.m);
                atomic_store(&self.recovering, false);
                mirror_ring(&self.m);
                lead_run(&self.m);
        } else {
                follow_run(&self.m);
        }
        atomic_store(&self.ended, true);
        mirror_ring(&self.m);
        return NULL;
}

static void begin(enum mirror_goal goal)
{
        struct mirror *m = &self.m;
        uint8_t seed[HASH_SEED];

        self.why[0] = '\0';
        if (goal == MIRROR_LEAD && !m->is.reach.line && !self.want.begin) {
                text_copy(
                        self.why, sizeof(self.why),
                        /* Rule M19 requires a valid position. */
                        "this node cannot become the primary, because its initial synchronization is incomplete; start the group on a node that has all files");
                return;
        }
        if (goal == MIRROR_LEAD && !m->hash) {
                randombytes_buf(seed, sizeof(seed));
                damage_abandon(m->tree.path);
                account_seed(m, seed);
        }
        if (goal == MIRROR_LEAD && !m->hash)
                return;
        text_copy(m->epoch, sizeof(m->epoch), self.want.epoch);
        if (ip_parse(self.want.owner, &m->owner) < 0)
                m->owner = (struct ip){0};
        if (goal == MIRROR_LEAD)
                m->handover = (struct mirror_handover){0};
        atomic_store(&m->stop, false);
        atomic_store(&m->finish, false);
        atomic_store(&self.ended, false);
        atomic_store(&self.recovering, goal == MIRROR_LEAD);
        if (goal != self.ran)
                backlog_reset();
        self.runs = self.ran = goal;
        /* Tree walks recurse with up to two path buffers per level, and a path can have ITEM_PATH / 2 levels. */
        pthread_attr_t attributes;
        pthread_attr_init(&attributes);
        pthread_attr_setstacksize(&attributes, (size_t)(ITEM_PATH / 2) * 4 * ITEM_PATH);
        if (pthread_create(&self.thread, &attributes, run, NULL) != 0)
                self.runs = MIRROR_REST;
        pthread_attr_destroy(&attributes);
}

/* Makes the tree read-only while this node replicates from a primary. If no node has the group, the tree
 * stays writable, because an operator may need to change it. */
static void shield(void)
{
        const struct tree *t = &self.m.tree;
        bool on = self.want.goal == MIRROR_FOLLOW && self.want.owner[0];
        int64_t now = mirror_now_ms();

        if (t->root == -1 || self.runs == MIRROR_LEAD || (on == self.shielded && now < self.shield_at))
                return;
        bool looks = on && (!self.shielded || self.writer[0]);
        int error = shield_set(t, on);
        if (on && (error == -EPERM || error == -EACCES) && !self.shield_denied) {
                char cause[PRIVILEGE_TEXT];

                log_warning(
                        "%s: local programs can modify this replica, because write protection is unavailable: %s",
                        t->path, privilege_explain(CAP_SYS_ADMIN, error, cause));
                self.shield_denied = true;
        }
        if (!looks || !shield_find_writer(t, self.writer))
                self.writer[0] = '\0';
        self.shielded = on && !error;
        self.shield_at = now + (error || self.writer[0] ? WRITER_AGAIN : SHIELD_AGAIN);
}

static bool is_as_wanted(void)
{
        struct ip owner = {0};

        if (self.runs != self.want.goal)
                return false;
        (void)ip_parse(self.want.owner, &owner);
        return self.runs == MIRROR_REST || (strcmp(self.m.epoch, self.want.epoch) == 0 &&
                                            (self.runs == MIRROR_LEAD || ip_equal(&owner, &self.m.owner)));
}

/* Restores the tree's mark and, on the primary, its work area. Returns false if the tree must be reopened. A
 * replica that has lost its work area does so, because the resulting scan finds the changes that it failed to
 * apply in the meantime. */
static bool keep_tree(void)
{
        const struct tree *t = &self.m.tree;

        if (t->root == -1 || !tree_is_there(t))
                return false;
        own_state_keep_mark(&self.own, t);
        if (self.runs != MIRROR_LEAD)
                return tree_has_work(t);
        own_state_keep_work(&self.own, t);
        return true;
}

/* Stops and starts the role's thread to match the desired state. */
static void step(void)
{
        struct mirror *m = &self.m;
        bool there = keep_tree();

        if (self.runs != MIRROR_REST && (!there || !is_as_wanted())) {
                /* A primary that gives up its group in an orderly way first lets the replicas catch up. */
                if (self.runs == MIRROR_LEAD && there && self.want.goal != MIRROR_LEAD)
                        atomic_store(&m->finish, true);
                else
                        mirror_stop(m);
        }
        if (self.runs != MIRROR_REST && must_rebuild())
                mirror_stop(m);
        if (self.runs != MIRROR_REST && atomic_load(&self.ended)) {
                pthread_join(self.thread, NULL);
                self.runs = MIRROR_REST;
        }
        take_order();
        forget_choice();
        shield();
        stranded_watch(self.settings.path, self.runs == MIRROR_LEAD);
        if (self.runs != MIRROR_REST)
                return;
        if (m->tree.root != -1 && !there) {
                bool replaced = tree_is_replaced(&m->tree);
                close_tree();
                /* A disk that went away may return with files lost. A directory that was replaced lacks files
                 * on purpose. */
                if (!replaced)
                        account_away(m);
                self.try_at = 0;
        }
        if (must_rebuild())
                rebuild_manifest();
        if (m->tree.root == -1 && !open_tree_again()) {
                account_away(m);
                return;
        }
        self.mark = m->is.reach.line ? MIRROR_COPY : self.found ? MIRROR_FOUND : MIRROR_EMPTY;
        shield(); /* An earlier haven-mirror may have left the tree read-only. */
        if (self.want.goal != MIRROR_REST)
                begin(self.want.goal);
}

/* --- Status reports --- */

static int64_t age(int64_t ms)
{
        return ms ? mirror_now_ms() - ms : -1;
}

static void count_receivers(struct mirror_said *s)
{
        struct receiver r[RECEIVERS_MAX];
        size_t n = serve_receivers(self.m.serve, r);

        for (size_t i = 0; i < n && s->count < MIRROR_NODES; i++) {
                struct mirror_receiver *to = &s->receiver[s->count++];
                text_copy(to->node, sizeof(to->node), r[i].node);
                to->unfinished = r[i].unfinished;
                to->behind_ms = age(r[i].level_ms);
        }
}

/* Appends the number of skipped paths, because the notice names only one. */
static void count_skipped(char *notice, size_t size)
{
        size_t count = backlog_count(BACKLOG_SCAN, BACKLOG_SKIPPED), n = strlen(notice);

        if (count > (n > 0))
                text_format(notice + n, size - n,
                            "%spaths that are not replicated: %zu (see 'haven mirror list')", n ? "; " : "",
                            count);
}

/* Sends the status to haven-core. */
static void say(void)
{
        static char text[MIRROR_TALK_MAX];
        struct mirror_said s = {.order = self.want.order, .mark = self.mark};
        struct mirror_is is;

        pthread_mutex_lock(&self.m.lock);
        is = self.m.is;
        pthread_mutex_unlock(&self.m.lock);
        count_skipped(is.left, sizeof(is.left));
        s.role = self.runs == MIRROR_LEAD     ? MIRROR_LEADS
                 : self.runs == MIRROR_FOLLOW ? MIRROR_FOLLOWS
                 : self.why[0]                ? MIRROR_FAILED
                                              : MIRROR_IDLE;
        if ((!is_as_wanted() || atomic_load(&self.recovering)) && self.runs != MIRROR_REST)
                s.order = 0; /* The last command has not been carried out yet. */
        s.line = is.reach.line;
        s.version = is.reach.version;
        s.opened = s.line ? atomic_load(&self.m.opened) : 0;
        if (s.opened && s.opened == self.rebooted)
                s.reboot = self.reboot;
        if (self.runs != MIRROR_LEAD)
                s.handover = self.m.handover;
        s.connected = atomic_load(&self.m.connected);
        s.sent_ms = mirror_now_ms();
        s.idle_ms = age(atomic_load(&self.m.scanned_ms));
        if (s.line && self.mark != MIRROR_LOST && self.mark != MIRROR_UNKNOWN)
                s.mark = MIRROR_COPY;
        s.chosen = self.chosen_at != 0;
        s.unfinished = is.unfinished;
        s.behind_ms = age(is.level_ms);
        s.received_ms = is.received_ms;
        s.aside = is.kept_aside;
        text_copy(s.text, sizeof(s.text),
                  self.why[0]      ? self.why
                  : is.text[0]     ? is.text
                  : self.writer[0] ? self.writer
                                   : is.left);
        report_manifest(s.text, sizeof(s.text));
        text_copy(s.lacks, sizeof(s.lacks), is.lacks);
        text_clean(s.text); /* File names need not be valid text. */
        text_clean(s.lacks);
        if (self.runs == MIRROR_LEAD)
                count_receivers(&s);
        attributes_update_problem(self.runs == MIRROR_LEAD);
        mirror_problems_report(&s);
        tell(&s, is.heard_ms, self.want.owner[0] || self.m.node_count > 0);
        size_t n = mirror_said_write(&s, text, sizeof(text));
        if (n > 0)
                (void)send(MIRROR_FD, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
        self.said_at = mirror_now_ms();
}

/* --- Messages from haven-core, and startup --- */

/* Receives one message from haven-core. Exits if haven-core has closed the socket. */
static size_t hear(char *text, size_t size, int flags)
{
        ssize_t n;

        do
                n = recv(MIRROR_FD, text, size, flags);
        while (n == -1 && errno == EINTR);
        if (n == 0 || (n == -1 && errno != EAGAIN)) {
                if (self.m.tree.root != -1)
                        (void)shield_set(&self.m.tree, false);
                /* Exit without waiting for the other threads; their unfinished work is abandoned. */
                _exit(EXIT_SUCCESS);
        }
        return n > 0 ? (size_t)n : 0;
}

static bool take_orders(void)
{
        static char text[MIRROR_TALK_MAX];
        struct mirror_want want;
        bool any = false;

        for (size_t n; (n = hear(text, sizeof(text), MSG_DONTWAIT)) > 0;) {
                if (!mirror_want_read(text, n, &want)) {
                        log_error(
                                "%s: ignoring an invalid message from haven-core; this is a bug, or the two programs are of different releases",
                                self.settings.path);
                        continue;
                }
                self.want = want;
                atomic_store(&self.m.settle_ms, want.settle_ms);
                atomic_store(&self.m.loss_ms, want.loss_ms);
                serve_pace(self.m.serve, want.rate);
                serve_name_nodes(self.m.serve, want.others);
                serve_name_heir(self.m.serve, want.heir);
                any = true;
        }
        return any;
}

static void on_connection(void *user, int fd)
{
        serve_connection(user, fd);
}

/* Copies the next word of a space-separated list of names or addresses, and returns its length. */
static size_t next_word(const char **at, char *word, size_t size)
{
        size_t n = strcspn(*at, " ");

        text_format(word, size, "%.*s", (int)n, *at);
        *at += n + ((*at)[n] != '\0');
        return n;
}

static void take_receivers(struct serve_setup *serve)
{
        const char *at = self.settings.receivers;

        for (struct serve_guest *g = serve->guest;
             serve->guest_count < SERVE_GUESTS && next_word(&at, g->name, sizeof(g->name)); g++)
                secret_of_receiver(self.m.secret, self.settings.name, g->name,
                                   serve->secret[++serve->guest_count].bytes);
}

static void take_owners(void)
{
        struct mirror *m = &self.m;
        const char *at = self.settings.owners;
        char address[IP_TEXT];

        while (m->node_count < MIRROR_ASKED && next_word(&at, address, sizeof(address)))
                if (ip_parse(address, &m->nodes[m->node_count]) == 0)
                        m->node_count++;
}

/* Starts listening, with retries because the previous haven-mirror may still be exiting. */
static void open_door(const struct ip *ip, uint32_t id, door_fn *fn, void *user)
{
        int error = -EADDRINUSE;

        for (int i = 0; i < 100 && error == -EADDRINUSE; i++) {
                error = door_open(ip, self.settings.port, id, fn, user);
                if (error == -EADDRINUSE)
                        usleep(50000);
        }
        if (error)
                give_up("%s: cannot accept connections: %s%s", self.settings.path, strerror(-error),
                        error == -EADDRINUSE
                                ? "; another haven-mirror is running for this directory; stop that process"
                                : "");
}

static void open_doors(void)
{
        struct ip ip;

        if (ip_parse(self.settings.address, &ip) < 0)
                return;
        open_door(&ip, self.m.id, on_connection, self.m.serve);
        open_door(NULL, lag_id(self.settings.path), tell_connection, NULL);
}

/* Creates the manifest's directory, which havend's other helpers also use. */
static void make_place(void)
{
        char place[sizeof(self.settings.manifest)];

        text_copy(place, sizeof(place), self.settings.manifest);
        char *slash = strrchr(place, '/');
        if (!slash)
                return;
        *slash = '\0';
        (void)mkdir(place, 0711);
}

static void set_up(void)
{
        static char text[MIRROR_TALK_MAX];
        struct mirror *m = &self.m;
        struct serve_setup serve = {.manifest = self.settings.manifest};

        if (!mirror_settings_read(text, hear(text, sizeof(text), 0), &self.settings))
                give_up("internal error: haven-mirror received invalid settings from the haven process that started it");
        explicit_bzero(text, sizeof(text));
        text_copy(m->node, sizeof(m->node), self.settings.node);
        m->id = text_id(self.settings.name);
        m->port = self.settings.port;
        if (ip_parse(self.settings.address, &m->own) < 0)
                m->own.family = 0;
        m->options = self.settings.options;
        attributes_set_mode(m->options.security_attributes);
        m->tree = TREE_NONE;
        m->line = -1;
        m->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        m->busy = busy_new();
        pthread_mutex_init(&m->lock, NULL);
        if (sodium_hex2bin(m->secret, sizeof(m->secret), self.settings.secret, strlen(self.settings.secret),
                           NULL, NULL, NULL) != 0)
                give_up("internal error: haven-mirror received an invalid replication key from the haven process that started it");
        memcpy(serve.secret[0].bytes, m->secret, sizeof(m->secret));
        take_receivers(&serve);
        take_owners();
        make_place();
        m->serve = serve_new(&serve);
        m->trash = trash_new(m->options.keep_deleted_ms, m->options.keep_deleted_size);
        m->deletions = deletions_new(m->trash, m->options.keep_deleted_ms);
        m->on_change = on_change_new(&self.settings);
        if (!m->serve || !m->busy || m->bell == -1 || !m->trash || !m->deletions ||
            (m->options.on_change[0] && !m->on_change))
                give_up("%s: cannot start: out of memory or file descriptors", self.settings.path);
        open_doors();
        m->manifest_path = self.settings.manifest;
        int error = manifest_open(m->manifest_path, true, &m->manifest);
        if (error)
                give_up("%s: cannot open the manifest (file index) %s: %s; make sure that its directory is writable and has free space",
                        self.settings.path, m->manifest_path, strerror(-error));
}

int main(int argc, char **argv)
{
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-mirror", true, LOG_LEVEL_INFO);
        if (argc != 1 || getsockopt(MIRROR_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET)
                return receive_main(argc, argv);
        fcntl(MIRROR_FD, F_SETFD, FD_CLOEXEC);
        signal(SIGPIPE, SIG_IGN);
        /* The kernel sends SIGIO when another process breaks a file lease (scan/content.c). */
        signal(SIGIO, SIG_IGN);
        umask(077);
        snapshots_raise_limit();
        manifest_configure();
        if (sodium_init() < 0)
                give_up("cannot start: the cryptography library libsodium failed to initialize; check its installation");
        set_up();
        scrub_start(&self.m, self.settings.path);
        request_listen(&self.m, &self.settings);
        for (;;) {
                struct pollfd fds[] = {{.fd = MIRROR_FD, .events = POLLIN},
                                       {.fd = self.m.bell, .events = POLLIN}};
                uint64_t rings;

                poll(fds, COUNT(fds), 200);
                bool news = read(self.m.bell, &rings, sizeof(rings)) > 0;
                news |= take_orders();
                step();
                trash_attach(self.m.trash, &self.m.tree);
                deletions_expire(self.m.deletions);
                request_set_node(&(struct request_node){
                        .role = self.runs, .tree_is_open = self.m.tree.root != -1, .want = self.want});
                if (news || mirror_now_ms() - self.said_at >= SAY_EVERY)
                        say();
        }
}
