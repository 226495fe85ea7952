/* haven-mirror on a receiver, which is a replica outside the cluster. The parent process starts one child
 * haven-mirror for each directory in its configuration file. It sends the commands that haven-core would send
 * on a node, and reports the children's status to systemd. */
#include "mirror/main_internal.h"

#include "base/child/process.h"
#include "base/clock.h"
#include "base/directory.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/config.h"
#include "config/parser/argv.h"
#include "config/parser/parser.h"
#include "config/schema/schema.h"
#include "mirror/fs/private_mount.h"
#include "mirror/ipc.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define RECEIVER_MIRRORS_MAX 16

struct receiver_config {
        char receiver[64];
        char address[IP_TEXT_SIZE]; /* the address on which health checks can query the lag */
        size_t count;
        struct mirror_settings mirrors[RECEIVER_MIRRORS_MAX];
};

/* --- The configuration file ---
 *
 * Parses the configuration file of a receiver (a replica outside the cluster), which `haven files --receiver`
 * generates:
 *
 *     receiver = web3
 *     mirror /srv/www {
 *         name = "shop web /srv/www"
 *         owners = {192.168.0.1, 192.168.0.2}
 *         port = 6694
 *         key = 5b1f...
 *     } */

static const char *get_single_value(struct config_tree *t, const struct config_entry *e)
{
        if (!e->is_section && e->value_count == 1)
                return e->value[0].text;
        config_error(t, e->place, "%s requires exactly one value", e->keyword);
        return "";
}

static void parse_node_addresses(struct config_tree *t, const struct config_entry *e,
                                 struct mirror_settings *to)
{
        size_t n = 0;
        struct ip ip;

        for (size_t i = 0; i < e->value_count && i < MIRROR_NODES_MAX; i++) {
                if (ip_parse(e->value[i].text, &ip) < 0) {
                        config_error(
                                t, e->place,
                                "owners: '%s' is not an IP address; use a numeric address such as 10.0.0.1",
                                e->value[i].text);
                        return;
                }
                char text[IP_TEXT_SIZE];
                ip_format(&ip, text);
                n += text_format(to->owners + n, sizeof(to->owners) - n, "%s ", text);
        }
}

/* Looks up a keyword from the configuration file of a receiver (a replica outside the cluster). Returns the
 * corresponding setting of the `mirror` resource, or NULL if there is none. */
static const struct config_setting *find_option(const char *name)
{
        const struct config_setting *w;

        for (size_t i = 0; (w = schema_next_setting("mirror", nullptr, &i));)
                if (config_receiver_setting_name(w) && strcmp(config_receiver_setting_name(w), name) == 0)
                        return w;
        return nullptr;
}

static void set_option(struct config_tree *t, const struct config_entry *e, const struct config_setting *w,
                       const struct setting_target *to)
{
        char why[256];

        if (e->is_section || (!w->is_list && e->value_count != 1)) {
                (void)get_single_value(t, e);
                return;
        }
        if (!w->is_list && w->type->destroy)
                w->type->destroy(w, to);
        for (size_t i = 0; i < e->value_count; i++)
                if (w->type->parse(w, to, e->value[i].text, why, sizeof(why)) < 0)
                        config_error(t, e->place, "%s: '%.200s' %s", e->keyword, e->value[i].text, why);
}

static void parse_options(struct config_tree *t, const struct config_entry *section,
                          struct mirror_options *ret)
{
        struct config_resource r = {.kind = RESOURCE_MIRROR, .mirror = {.receivers = nullptr}};
        struct setting_target to = {.object = &r};
        const struct config_setting *w;
        char why[256];

        for (size_t i = 0; (w = schema_next_setting("mirror", nullptr, &i));)
                if (config_receiver_setting_name(w) && w->default_value[0])
                        (void)w->type->parse(w, &to, w->default_value, why, sizeof(why));
        for (size_t i = 0; i < section->child_count; i++)
                if ((w = find_option(section->child[i]->keyword)))
                        set_option(t, section->child[i], w, &to);
        mirror_options_from_config(&r.mirror.options, ret);
        argv_free(r.mirror.options.exclude);
        argv_free(r.mirror.options.on_change);
        argv_free(r.mirror.options.check_from);
}

static void parse_setting(struct config_tree *t, const struct config_entry *e, struct mirror_settings *to)
{
        if (strcmp(e->keyword, "owners") == 0) {
                parse_node_addresses(t, e, to);
                return;
        }
        const char *text = get_single_value(t, e);
        if (strcmp(e->keyword, "name") == 0) {
                text_copy(to->name, sizeof(to->name), text);
        } else if (strcmp(e->keyword, "key") == 0) {
                if (strlen(text) != 64 || text[strspn(text, "0123456789abcdef")])
                        config_error(
                                t, e->place,
                                /* The message must not quote the secret key. */
                                "key: expected 64 hexadecimal digits; copy the key from the output of 'haven files --receiver NAME'");
                else
                        text_copy(to->secret, sizeof(to->secret), text);
        } else if (strcmp(e->keyword, "port") == 0) {
                if (!number_parse_u16(text, &to->port) || to->port == 0)
                        config_error(t, e->place, "port: '%s' is not a valid port; use 1 to 65535", text);
        } else {
                config_error(t, e->place,
                             "unknown setting '%s' in a mirror; see haven-mirror(8) for the valid settings",
                             e->keyword);
        }
}

static void parse_mirror_section(struct config_tree *t, const struct config_entry *e,
                                 struct receiver_config *f)
{
        struct mirror_settings *to = &f->mirrors[f->count];
        const char *path = e->title ? e->title : "";

        if (f->count == RECEIVER_MIRRORS_MAX) {
                config_error(t, e->place, "too many mirrors; the maximum is %d", RECEIVER_MIRRORS_MAX);
                return;
        }
        *to = (struct mirror_settings){.port = 6694};
        if (path[0] != '/' || path[1] == '\0' || !text_copy(to->path, sizeof(to->path), path) ||
            path[strlen(path) - 1] == '/')
                config_error(
                        t, e->place,
                        "'%s' is not a valid directory; use an absolute path without a trailing slash, as in: mirror /srv/www { ... }",
                        path);
        for (size_t i = 0; i < f->count; i++)
                if (strcmp(f->mirrors[i].path, to->path) == 0)
                        config_error(t, e->place,
                                     "mirror %s is defined twice; remove one of the two sections", path);
        for (size_t i = 0; i < e->child_count; i++)
                if (!find_option(e->child[i]->keyword))
                        parse_setting(t, e->child[i], to);
        parse_options(t, e, &to->options);
        if (!to->name[0] || !to->owners[0] || !to->secret[0])
                config_error(
                        t, e->place,
                        "mirror %s requires the settings 'name', 'owners' and 'key'; generate them with 'haven files --receiver NAME' on a node",
                        path);
        f->count++;
}

static void parse_receiver_config(struct config_tree *t, struct receiver_config *f)
{
        struct ip ip;

        for (size_t i = 0; i < t->root->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *e = t->root->child[i];
                if (e->is_section && strcmp(e->keyword, "mirror") == 0) {
                        parse_mirror_section(t, e, f);
                } else if (strcmp(e->keyword, "receiver") == 0) {
                        if (!text_copy(f->receiver, sizeof(f->receiver), get_single_value(t, e)))
                                config_error(
                                        t, e->place,
                                        "receiver: the name of this server is too long; use at most 63 characters");
                } else if (strcmp(e->keyword, "address") == 0) {
                        if (ip_parse(get_single_value(t, e), &ip) < 0)
                                config_error(t, e->place,
                                             "address: expected a numeric IP address, such as 10.0.0.3");
                        else
                                ip_format(&ip, f->address);
                } else {
                        config_error(t, e->place,
                                     "unknown keyword '%s'; expected receiver, address or mirror",
                                     e->keyword);
                }
        }
        if (t->error_count == 0 && (f->count == 0 || !f->receiver[0]))
                config_error(
                        t, (struct config_location){0},
                        "the file must contain a 'receiver' setting (the name of this server) and at least one 'mirror' section; generate it with 'haven files --receiver NAME' on a node");
}

/* Reads the configuration file, and reports each error to `on_error`. Returns 0, or -EINVAL if there was
 * any error. */
static int receiver_config_read(const char *path, struct receiver_config *ret_file, config_error_fn *on_error,
                                void *user)
{
        struct stat st;
        struct config_tree t;

        *ret_file = (struct receiver_config){.address = "0.0.0.0"};
        config_tree_init(&t, nullptr);
        config_tree_parse_file(&t, path);
        if (stat(path, &st) == 0 && st.st_mode & 077)
                config_error(&t, (struct config_location){0},
                             "the file contains keys but is accessible to other users; run 'chmod 600 %s'",
                             path);
        if (!t.incomplete)
                parse_receiver_config(&t, ret_file);
        config_report_errors(&t, on_error, user);
        int error = t.error_count ? -EINVAL : 0;
        config_tree_destroy(&t);
        return error;
}

/* --- The parent process --- */

#define DEFAULT_CONFIG_PATH "/etc/haven/mirror.conf"
#define DEFAULT_STATE_DIR   "/var/lib/haven-mirror"
#define RESTART_DELAY_MS    1000 /* minimum ms between two starts of a child */
#define EXIT_POLLS_MAX      100  /* time to wait for a child to exit, in tenths of a second */

static const char usage[] =
        "Usage: haven-mirror [-c FILE] [--state-dir DIR]\n"
        "       haven-mirror --force DIRECTORY\n"
        "\n"
        "Replicates a cluster's mirrored directories to a server that is not a cluster node.\n"
        "\n"
        "  -c, --config FILE      configuration from 'haven files --receiver' (default: " DEFAULT_CONFIG_PATH
        ")\n"
        "      --state-dir DIR    directory for the replication state (default: " DEFAULT_STATE_DIR
        ")\n      --force DIRECTORY  declare that DIRECTORY is on a new disk and must be copied again from the primary\n  -h, --help             print this help and exit\n\nSee haven-mirror(8).\n";

/* One child process. */
struct mirror_child {
        const struct mirror_settings *config;
        int socket; /* negative if the child is not running */
        pid_t pid;
        int64_t start_at; /* earliest time of the next start, in ms */
        char status_text[MIRROR_IPC_MESSAGE_MAX / 64];
};

static struct {
        struct receiver_config file;
        const char *config, *state_dir;
        struct mirror_child children[RECEIVER_MIRRORS_MAX];
        volatile sig_atomic_t stopping;
} self;

/* Works like sd_notify(3), but avoids loading libsystemd into every haven-mirror process. */
static void notify_systemd(const char *text)
{
        struct sockaddr_un to = {.sun_family = AF_UNIX};
        const char *path = getenv("NOTIFY_SOCKET");
        size_t n = path ? strlen(path) : 0;

        if (n < 2 || n >= sizeof(to.sun_path) || (path[0] != '/' && path[0] != '@'))
                return;
        memcpy(to.sun_path, path, n);
        if (path[0] == '@')
                to.sun_path[0] = '\0';
        int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd == -1)
                return;
        (void)sendto(fd, text, strlen(text), MSG_NOSIGNAL, (struct sockaddr *)&to,
                     (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
        close(fd);
}

/* --- One child process --- */

static void send_initial_commands(struct mirror_child *k)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        const struct mirror_settings *t = k->config;
        struct mirror_settings s = *t;
        struct mirror_desired_state w = {.goal = MIRROR_GOAL_REPLICA, .order = 1};

        /* The cluster name is used only in the extended attribute that identifies the mirrored directory
         * (mirror rule M1), so a placeholder suffices. The real cluster name is part of the mirror's name. */
        text_copy(s.cluster, sizeof(s.cluster), "-");
        text_copy(s.node, sizeof(s.node), self.file.receiver);
        text_format(s.manifest, sizeof(s.manifest), "%s/%08x", self.state_dir, text_hash(t->path));
        text_copy(s.address, sizeof(s.address), self.file.address);
        (void)mirror_next_word(&(const char *){t->owners}, w.owner, sizeof(w.owner));
        size_t n = mirror_settings_encode(&s, text, sizeof(text));
        (void)send(k->socket, text, n, MSG_NOSIGNAL);
        n = mirror_desired_state_encode(&w, text, sizeof(text));
        (void)send(k->socket, text, n, MSG_NOSIGNAL);
        explicit_bzero(text, sizeof(text));
        explicit_bzero(&s, sizeof(s));
}

static int exec_mirror_child(int socket, const void *user)
{
        sigset_t none;

        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, nullptr);
        setenv("HAVEN_RELEASE", HAVEN_VERSION, 1); /* src/base/child/version_check.c checks this variable. */
        /* A signal from the terminal should reach only the parent. The child cleans up when its socket is
         * closed. */
        setpgid(0, 0);
        if (socket == MIRROR_IPC_FD)
                fcntl(socket, F_SETFD, 0);
        else
                dup2(socket, MIRROR_IPC_FD);
        execl("/proc/self/exe", "haven-mirror", (char *)nullptr);
        return EXIT_FAILURE;
}

static void start_child(struct mirror_child *k)
{
        k->start_at = clock_now_ms(CLOCK_BOOTTIME) + RESTART_DELAY_MS;
        k->socket = child_fork_with_socket(exec_mirror_child, nullptr, SOCK_SEQPACKET, &k->pid);
        if (k->socket >= 0)
                send_initial_commands(k);
}

static void stop_child(struct mirror_child *k)
{
        cleanup_close(&k->socket);
        for (int i = 0; k->pid > 0 && i < EXIT_POLLS_MAX && waitpid(k->pid, nullptr, WNOHANG) == 0; i++)
                usleep(100000);
        k->pid = 0;
}

static void format_status(const struct mirror_status *s, char *text, size_t size)
{
        if (s->text[0])
                text_copy(text, size, s->text);
        else if (s->problem_count > 0)
                text_copy(text, size, s->problem[0].cause);
        else if (s->unfinished > 0)
                text_format(text, size, "%llu file%s pending", (unsigned long long)s->unfinished,
                            s->unfinished > 1 ? "s" : "");
        else
                text_copy(text, size, s->behind_ms < 0 ? "synchronizing" : "up to date");
}

/* The service is ready once every child has reported, and so has undone an interrupted patch (mirror rule M40). */
static void send_systemd_status(void)
{
        char text[4096];
        bool ready = true;

        for (size_t i = 0; i < self.file.count; i++)
                ready &= self.children[i].status_text[0] != '\0';
        size_t n = text_format(text, sizeof(text), "%sSTATUS=", ready ? "READY=1\n" : "");
        for (size_t i = 0; i < self.file.count; i++)
                n += text_format(text + n, sizeof(text) - n, "%s%s: %s", i ? "; " : "",
                                 self.children[i].config->path, self.children[i].status_text);
        notify_systemd(text);
}

/* Processes one status message from the child. Returns false if the child has exited. */
static bool receive_child_status(struct mirror_child *k)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        static struct mirror_status status;
        ssize_t n = recv(k->socket, text, sizeof(text), MSG_DONTWAIT);
        bool exited = n == 0 || (n == -1 && errno != EAGAIN && errno != EINTR);
        char is[sizeof(k->status_text)] = "not replicating";

        if (n > 0 && mirror_status_decode(text, (size_t)n, &status))
                format_status(&status, is, sizeof(is));
        else if (!exited)
                return true;
        if (strcmp(is, k->status_text) != 0) {
                text_copy(k->status_text, sizeof(k->status_text), is);
                log_info("%s: %s", k->config->path, is);
                send_systemd_status();
        }
        return !exited;
}

/* --- The main loop --- */

static void on_signal(int number)
{
        self.stopping = 1;
}

static void supervise_children(const sigset_t *waiting)
{
        struct pollfd p[RECEIVER_MIRRORS_MAX];
        struct timespec each = {.tv_nsec = 200000000};

        while (!self.stopping) {
                for (size_t i = 0; i < self.file.count; i++) {
                        struct mirror_child *k = &self.children[i];
                        if (k->socket < 0 && clock_now_ms(CLOCK_BOOTTIME) >= k->start_at)
                                start_child(k);
                        p[i] = (struct pollfd){.fd = k->socket, .events = POLLIN};
                }
                if (ppoll(p, self.file.count, &each, waiting) <= 0)
                        continue;
                for (size_t i = 0; i < self.file.count; i++)
                        if (p[i].revents && !receive_child_status(&self.children[i])) {
                                log_warning("%s: the replication process has exited; restarting it",
                                            self.children[i].config->path);
                                stop_child(&self.children[i]);
                        }
        }
        for (size_t i = 0; i < self.file.count; i++)
                stop_child(&self.children[i]);
}

static int mark_as_new_disk(const char *path)
{
        int error = mirror_set_command_xattr(path, "new");

        if (error)
                fprintf(stderr,
                        "haven-mirror: cannot mark %s as a new disk: %s; run the command as root on an existing, writable directory\n",
                        path, strerror(-error));
        return error ? EXIT_FAILURE : EXIT_SUCCESS;
}

int receiver_main(int argc, char **argv)
{
        enum { OPTION_FORCE = 256, OPTION_STATE_DIR };
        static const struct option longs[] = {{"config", required_argument, nullptr, 'c'},
                                              {"force", required_argument, nullptr, OPTION_FORCE},
                                              {"state-dir", required_argument, nullptr, OPTION_STATE_DIR},
                                              {"help", no_argument, nullptr, 'h'},
                                              {0}};
        struct sigaction action = {.sa_handler = on_signal};
        sigset_t ending, before;

        self.config = DEFAULT_CONFIG_PATH;
        self.state_dir = DEFAULT_STATE_DIR;
        for (int option; (option = getopt_long(argc, argv, "c:h", longs, nullptr)) != -1;)
                switch (option) {
                case 'c': self.config = optarg; break;
                case OPTION_STATE_DIR: self.state_dir = optarg; break;
                case OPTION_FORCE: return mark_as_new_disk(optarg);
                case 'h': fputs(usage, stdout); return EXIT_SUCCESS;
                default: return 2;
                }
        if (optind < argc) {
                fprintf(stderr, "haven-mirror: unexpected argument '%s'; see 'haven-mirror --help'\n",
                        argv[optind]);
                return 2;
        }
        if (receiver_config_read(self.config, &self.file, config_error_to_stderr, nullptr) < 0)
                return 2;
        if (directory_create(self.state_dir, 0700) < 0) {
                log_error(
                        "cannot create the state directory %s: %s; run haven-mirror as root, or choose another directory with --state-dir",
                        self.state_dir, strerror(errno));
                return EXIT_FAILURE;
        }
        for (size_t i = 0; i < self.file.count; i++)
                self.children[i] = (struct mirror_child){.config = &self.file.mirrors[i], .socket = -1};
        sigemptyset(&ending);
        sigaddset(&ending, SIGTERM);
        sigaddset(&ending, SIGINT);
        sigprocmask(SIG_BLOCK, &ending, &before);
        sigaction(SIGTERM, &action, nullptr);
        sigaction(SIGINT, &action, nullptr);
        supervise_children(&before);
        return EXIT_SUCCESS;
}
