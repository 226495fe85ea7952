/* Startup and main loop of haven-data. haven-core starts one such process for each replicated database on the
 * node. protocol.h describes the protocol, and engine.h the interface to the database engines. */
#include "base/cleanup.h"
#include "base/file.h"
#include "base/log.h"
#include "base/path.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "database/engine.h"
#include "database/error_text.h"
#include "database/iteration.h"
#include "database/operation.h"
#include "database/package/suspension.h"
#include "database/package/unit.h"
#include "database/process.h"
#include "database/replay_target.h"
#include "database/trial.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define IPC_FD 3

static struct data_context context = {.desired.owner = DATA_NO_NODE,
                                      .ipc_fd = IPC_FD,
                                      .wakeup_fd = -1,
                                      .job.output_fd = -1,
                                      .side_job.output_fd = -1};

static bool check_mode; /* Running on behalf of `haven check`. */
static int unit_fd = -1;

/* Reports a fatal error to haven-core and to the log, and exits. */
[[noreturn]] static void __attribute__((format(printf, 1, 2))) exit_with_error(const char *format, ...)
{
        char why[DATA_TEXT_SIZE], text[DATA_MESSAGE_SIZE_MAX];
        va_list args;

        va_start(args, format);
        vsnprintf(why, sizeof(why), format, args);
        va_end(args);
        text_trim_partial_utf8(why);
        if (check_mode) {
                puts(why);
                exit(EXIT_FAILURE);
        }
        log_error("%s", why);
        context.observed.role = DATA_ROLE_FAILED;
        data_set_status(&context, "%s", why);
        size_t n = data_observed_state_encode(&context.settings, &context.observed, text, sizeof(text));
        if (n > 0)
                send(IPC_FD, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
        exit(EXIT_FAILURE);
}

/* Receives one message from haven-core. Returns false if none is pending. Exits if haven-core has closed the
 * socket. */
static bool receive_message(struct data_decoded_message *read, enum data_message_type *ret_message, int flags)
{
        static char text[DATA_MESSAGE_SIZE_MAX + 1];
        struct data_operation_request call;
        ssize_t n;

        do
                n = recv(IPC_FD, text, sizeof(text), flags);
        while (n == -1 && errno == EINTR);
        if (n == -1 && errno == EAGAIN)
                return false;
        if (n <= 0)
                exit(EXIT_SUCCESS);
        if (data_request_decode(text, (size_t)n, &call)) {
                data_operation_enqueue(&call);
                *ret_message = DATA_MESSAGE_REQUEST;
                return true;
        }
        *ret_message = data_message_decode(context.settings.cluster[0] == '\0' ? nullptr : &context.settings,
                                           text, (size_t)n, read);
        return true;
}

/* Looks up a user. /etc/passwd is searched first, because a directory service such as LDAP could block. */
static const struct passwd *find_user(const char *name)
{
        auto_fclose FILE *file = file_open_stream("/etc/passwd");
        const struct passwd *entry = nullptr;

        while (file != nullptr && (entry = fgetpwent(file)) != nullptr && strcmp(entry->pw_name, name) != 0)
                ;
        return entry != nullptr ? entry : getpwnam(name);
}

/* Creates the directory of the state file, accessible only to the database user. The parent directory gets
 * mode 0711, because that user must be able to traverse it. havend's own state directory does not allow
 * that. */
static void create_state_directory(uid_t uid, gid_t gid)
{
        char path[DATA_PATH_SIZE], above[DATA_PATH_SIZE], why[DATA_TEXT_SIZE];

        text_copy(path, sizeof(path), context.settings.memory);
        *strrchr(path, '/') = '\0';
        text_copy(above, sizeof(above), path);
        *strrchr(above, '/') = '\0';
        /* haven-mirror also creates that directory, but with a umask that closes it. */
        struct stat st;
        if (above[0] != '\0' && (mkdir(above, 0711) == 0 || errno == EEXIST) && stat(above, &st) == 0 &&
            (st.st_mode & 0011) != 0011)
                (void)chmod(above, (st.st_mode & 07777) | 0011);
        if (mkdir(path, 0700) == 0 && chown(path, uid, gid) == -1) {
                char cause[PRIVILEGE_TEXT_SIZE];

                text_format(why, sizeof(why), "cannot change the owner of %s to the database user: %s", path,
                            privilege_explain_error(CAP_CHOWN, -errno, cause));
                /* Remove the directory, because the next attempt would not change the owner of an existing
                 * one. */
                rmdir(path);
                exit_with_error("%s", why);
        }
        if (access(path, F_OK) == -1)
                exit_with_error("cannot create %s: %s", path, data_error_text(errno));
}

/* Switches to the user `name`. Only the "drbd" engine may run as root, because it controls a kernel
 * module. */
static void switch_to_user(const char *name, const char *engine)
{
        const struct passwd *user = find_user(name);

        if (user == nullptr)
                exit_with_error(
                        "user %s does not exist; install the database server's package, or correct the setting 'user'",
                        name);
        uid_t uid = user->pw_uid;
        gid_t gid = user->pw_gid;
        if (uid == 0 && strcmp(engine, "drbd") != 0)
                exit_with_error(
                        "a database server cannot run as root; set 'user' to an unprivileged account");
        setenv("HOME", user->pw_dir, 1);
        setenv("USER", name, 1);
        setenv("LOGNAME", name, 1);
        if (getuid() == uid && uid != 0)
                return;
        if (!check_mode) {
                create_state_directory(uid, gid);
                unit_fd = data_unit_open(engine, &context.settings, uid);
        }
        /* MariaDB's unit grants CAP_IPC_LOCK, and only a process that has it too may examine that server in /proc. */
        bool keeps_capability =
                unit_fd >= 0 && privilege_has_capability(CAP_IPC_LOCK) && prctl(PR_SET_KEEPCAPS, 1) == 0;
        if (initgroups(name, gid) == -1 || setresgid(gid, gid, gid) == -1 || setresuid(uid, uid, uid) == -1) {
                char cause[PRIVILEGE_TEXT_SIZE];

                exit_with_error("cannot switch to user %s to run the database server: %s", name,
                                privilege_explain_user_switch(-errno, cause));
        }
        if (keeps_capability && privilege_keep_only(1U << CAP_IPC_LOCK) != 0)
                exit_with_error("cannot drop capabilities: %s", strerror(errno));
}

/* Loads the engine's module from the directory of this executable. */
static void load_engine(const char *name)
{
        void *object = dlopen(PATH_FORMAT("%s/haven-data-%s.so", data_program_directory(), name),
                              RTLD_NOW | RTLD_LOCAL);

        context.engine = object == nullptr ? nullptr : dlsym(object, "data_engine");
        if (context.engine == nullptr)
                exit_with_error(
                        "cannot load haven's support module for %s: %s; check that the module and the database's client library are installed",
                        name, dlerror());
}

static void initialize_process(const char *engine)
{
        static struct data_decoded_message read;
        enum data_message_type message = DATA_MESSAGE_INVALID;

        receive_message(&read, &message, 0);
        if (message != DATA_MESSAGE_SETTINGS)
                exit_with_error(
                        "internal error: the replication helper haven-data received invalid settings from havend: %s; if haven was upgraded, restart havend",
                        read.error);
        context.settings = read.settings;
        switch_to_user(context.settings.user, engine);
        data_unit_load_environment();
        umask(077);
        int r = data_target_load(&context);
        if (r != 0)
                exit_with_error("cannot read the file replay-target beside %s: %s", context.settings.memory,
                                data_error_text(-r));
        load_engine(engine);
        r = data_state_load(&context.settings, &context.persistent);
        if (r != 0)
                exit_with_error(
                        "cannot load the replication state from %s: %s", context.settings.memory,
                        r == -EBADMSG
                                ? "the file is damaged, or belongs to another node or group. If another node is the primary, move the file away so that this node can rejoin as a replica"
                                : data_error_text(-r));
        /* Rewrite the state file, because files from earlier releases do not record the data directory. */
        if (data_state_node_ever_had_data(&context.persistent))
                (void)data_state_save(&context.settings, &context.persistent);
        if (context.engine->init(&context) != 0)
                exit_with_error("%s", context.observed.text);
        data_unit_adopt(&context);
        data_suspension_load(&context);
}

/* Receives all pending messages; only the latest desired state is kept. Returns true if a desired state or a
 * request of `haven database` arrived. */
static bool receive_commands(void)
{
        static struct data_decoded_message read;
        enum data_message_type message;
        bool any = false;

        while (receive_message(&read, &message, MSG_DONTWAIT)) {
                if (message == DATA_MESSAGE_DESIRED_STATE) {
                        context.desired = read.desired;
                        context.has_desired = any = true;
                } else if (message == DATA_MESSAGE_REQUEST) {
                        any = true;
                } else {
                        log_error(
                                "ignoring an invalid internal message from havend: %s; if haven was upgraded, restart havend",
                                read.error);
                }
        }
        return any;
}

static int open_signalfd(void)
{
        sigset_t set;

        sigemptyset(&set);
        sigaddset(&set, SIGCHLD);
        sigprocmask(SIG_BLOCK, &set, nullptr);
        return signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

static uint32_t run_iteration(void)
{
        uint32_t pause = data_run_iteration(&context);

        data_unit_respond(&context);
        if (context.observed.role == DATA_ROLE_PRIMARY || context.observed.role == DATA_ROLE_REPLICA)
                (void)data_server_limit_log(&context);
        return pause;
}

[[noreturn]] static void run_main_loop(int signals)
{
        struct signalfd_siginfo info;

        for (uint64_t next = 0;;) {
                uint64_t now = data_now_ms();
                struct pollfd fds[] = {{.fd = IPC_FD, .events = POLLIN},
                                       {.fd = signals, .events = POLLIN},
                                       {.fd = context.job.output_fd, .events = POLLIN},
                                       {.fd = context.wakeup_fd, .events = POLLIN},
                                       {.fd = context.side_job.output_fd, .events = POLLIN},
                                       {.fd = unit_fd, .events = POLLIN}};

                poll(fds, ARRAY_SIZE(fds), next > now ? (int)(next - now) : 0);
                bool ended = false;
                while (read(signals, &info, sizeof(info)) > 0)
                        /* A SIGCHLD for a child that the engine has already reaped does not trigger an
                         * iteration. */
                        ended |= data_reap_children(&context);
                data_job_read_output(&context);
                ended |= fds[3].revents != 0;
                ended |= fds[5].revents != 0 && data_unit_accept(&context);
                if (receive_commands() || ended || data_now_ms() >= next)
                        next = data_now_ms() + run_iteration();
        }
}

/* Implements `haven-data ENGINE check`, which reads the settings from standard input. */
static int run_config_check(const char *engine)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        static struct data_decoded_message given;
        size_t n = fread(text, 1, sizeof(text), stdin);

        check_mode = true;
        if (data_message_decode(nullptr, text, n, &given) != DATA_MESSAGE_SETTINGS)
                exit_with_error(
                        "haven-data: cannot start, because havend passed no valid settings on standard input");
        context.settings = given.settings;
        context.ipc_fd = -1;
        switch_to_user(context.settings.user, engine);
        umask(077);
        load_engine(engine);
        if (context.engine->check_config != nullptr)
                context.engine->check_config(&context);
        data_trial_run(&context);
        return EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-data", true, LOG_LEVEL_INFO);
        if (argc == 3 && text_is_valid_name(argv[1]) && strcmp(argv[2], "check") == 0)
                return run_config_check(argv[1]);
        if (argc != 2 || !text_is_valid_name(argv[1]) ||
            getsockopt(IPC_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 || type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-data is started by haven-core and cannot be run manually\n");
                return 2;
        }
        fcntl(IPC_FD, F_SETFD, FD_CLOEXEC);
        signal(SIGPIPE, SIG_IGN);
        initialize_process(argv[1]);
        run_main_loop(open_signalfd());
}
