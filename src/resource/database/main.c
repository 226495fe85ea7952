/* Startup and main loop of haven-data. haven-core starts one such process for each replicated database on the
 * node. protocol.h describes the protocol, and engine.h the interface to the database engines. */
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "resource/database/engine.h"
#include "resource/database/error_text.h"
#include "resource/database/operation.h"
#include "resource/database/process.h"
#include "resource/database/iteration.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define TALK 3

static struct data data = {
        .want.owner = DATA_NOBODY, .talk = TALK, .gone = -1, .job.output = -1, .side.output = -1};

static bool checking; /* Running on behalf of `haven check`. */

/* Reports a fatal error to haven-core and to the log, and exits. */
static _Noreturn void fail(const char *why)
{
        char text[DATA_TALK_MAX];

        if (checking) {
                puts(why);
                exit(EXIT_FAILURE);
        }
        log_error("%s", why);
        data.is.role = DATA_ROLE_FAILED;
        if (why != data.is.text)
                data_text(&data, "%s", why);
        size_t n = data_is_write(&data.settings, &data.is, text, sizeof(text));
        if (n > 0)
                send(TALK, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
        exit(EXIT_FAILURE);
}

/* Receives one message from haven-core. Returns false if none is pending. Exits if haven-core has closed the
 * socket. */
static bool hear(struct data_read *read, enum data_message *ret_message, int flags)
{
        static char text[DATA_TALK_MAX + 1];
        struct data_call call;
        ssize_t n;

        do
                n = recv(TALK, text, sizeof(text), flags);
        while (n == -1 && errno == EINTR);
        if (n == -1 && errno == EAGAIN)
                return false;
        if (n <= 0)
                exit(EXIT_SUCCESS);
        if (data_call_read(text, (size_t)n, &call)) {
                data_operation_call(&call);
                *ret_message = DATA_MESSAGE_CALL;
                return true;
        }
        *ret_message =
                data_read(data.settings.cluster[0] == '\0' ? NULL : &data.settings, text, (size_t)n, read);
        return true;
}

/* Looks up a user. /etc/passwd is searched first, because a directory service such as LDAP could block. */
static const struct passwd *find_user(const char *name)
{
        FILE *file = fopen("/etc/passwd", "re");
        const struct passwd *entry = NULL;

        while (file != NULL && (entry = fgetpwent(file)) != NULL && strcmp(entry->pw_name, name) != 0)
                ;
        if (file != NULL)
                fclose(file);
        return entry != NULL ? entry : getpwnam(name);
}

/* Creates the directory of the state file, accessible only to the database user. Its parent must be
 * searchable by other users, which havend's own state directory is not. */
static void make_place(uid_t uid, gid_t gid)
{
        char path[DATA_PATH], above[DATA_PATH], why[DATA_TEXT];

        text_copy(path, sizeof(path), data.settings.memory);
        *strrchr(path, '/') = '\0';
        text_copy(above, sizeof(above), path);
        *strrchr(above, '/') = '\0';
        if (above[0] != '\0')
                (void)mkdir(above, 0711);
        if (mkdir(path, 0700) == 0 && chown(path, uid, gid) == -1) {
                char cause[PRIVILEGE_TEXT];

                text_format(why, sizeof(why), "cannot change the owner of %s to the database user: %s", path,
                            privilege_explain(CAP_CHOWN, -errno, cause));
                /* Remove the directory, because the next attempt would not change the owner of an existing
                 * one. */
                rmdir(path);
                fail(why);
        }
        if (access(path, F_OK) == -1) {
                text_format(why, sizeof(why), "cannot create %s: %s", path, data_error_text(errno));
                fail(why);
        }
}

/* Switches to the user `name`. Only the "drbd" engine may run as root, because it controls a kernel
 * module. */
static void become_user(const char *name, const char *engine)
{
        char why[DATA_TEXT];
        const struct passwd *user = find_user(name);

        if (user == NULL) {
                text_format(
                        why, sizeof(why),
                        "user %s does not exist; install the database server's package, or correct the setting 'user'",
                        name);
                fail(why);
        }
        uid_t uid = user->pw_uid;
        gid_t gid = user->pw_gid;
        if (uid == 0 && strcmp(engine, "drbd") != 0)
                fail("a database server cannot run as root; set 'user' to an unprivileged account");
        setenv("HOME", user->pw_dir, 1);
        setenv("USER", name, 1);
        setenv("LOGNAME", name, 1);
        if (getuid() == uid && uid != 0)
                return;
        if (!checking)
                make_place(uid, gid);
        if (initgroups(name, gid) == -1 || setresgid(gid, gid, gid) == -1 || setresuid(uid, uid, uid) == -1) {
                char cause[PRIVILEGE_TEXT];

                text_format(why, sizeof(why), "cannot switch to user %s to run the database server: %s", name,
                            privilege_explain_user_switch(-errno, cause));
                fail(why);
        }
}

/* Loads the engine's module from the directory of this executable. */
static void load_engine(const char *name)
{
        char path[DATA_PATH + 64], why[DATA_TEXT];
        ssize_t n = readlink("/proc/self/exe", path, DATA_PATH);

        path[n < 0 ? 0 : n] = '\0';
        char *slash = strrchr(path, '/');
        if (slash != NULL)
                snprintf(slash, sizeof(path) - (size_t)(slash - path), "/haven-data-%s.so", name);
        void *object = dlopen(path, RTLD_NOW | RTLD_LOCAL);
        data.engine = object == NULL ? NULL : dlsym(object, "data_engine");
        if (data.engine == NULL) {
                text_format(
                        why, sizeof(why),
                        "cannot load haven's support module for %s: %s; check that the module and the database's client library are installed",
                        name, dlerror());
                fail(why);
        }
}

static void begin(const char *engine)
{
        static struct data_read read;
        enum data_message message = DATA_MESSAGE_BAD;
        char why[DATA_TEXT];

        hear(&read, &message, 0);
        if (message != DATA_MESSAGE_SETTINGS) {
                text_format(
                        why, sizeof(why),
                        "internal error: the replication helper haven-data received invalid settings from havend: %s; if haven was upgraded, restart havend",
                        read.why);
                fail(why);
        }
        data.settings = read.settings;
        data_oom_prepare();
        become_user(data.settings.user, engine);
        data_oom_protect(false);
        umask(077);
        load_engine(engine);
        int r = data_memory_load(&data.settings, &data.memory);
        if (r != 0) {
                text_format(
                        why, sizeof(why), "cannot load the replication state from %s: %s",
                        data.settings.memory,
                        r == -EBADMSG
                                ? "the file is damaged, or belongs to another node or group. If another node is the primary, move the file away so that this node can rejoin as a replica"
                                : data_error_text(-r));
                fail(why);
        }
        /* Rewrite the state file, because files from earlier releases do not record the data directory. */
        if (data_memory_knows(&data.memory))
                (void)data_memory_save(&data.settings, &data.memory);
        if (data.engine->begin(&data) != 0)
                fail(data.is.text);
}

/* Receives all pending messages; only the latest desired state is kept. Returns true if a desired state or a
 * call arrived. */
static bool take_orders(void)
{
        static struct data_read read;
        enum data_message message;
        bool any = false;

        while (hear(&read, &message, MSG_DONTWAIT)) {
                if (message == DATA_MESSAGE_WANT) {
                        data.want = read.want;
                        data.wanted = any = true;
                } else if (message == DATA_MESSAGE_CALL) {
                        any = true;
                } else {
                        log_error(
                                "ignoring an invalid internal message from havend: %s; if haven was upgraded, restart havend",
                                read.why);
                }
        }
        return any;
}

static int watch_signals(void)
{
        sigset_t set;

        sigemptyset(&set);
        sigaddset(&set, SIGCHLD);
        sigprocmask(SIG_BLOCK, &set, NULL);
        return signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

static _Noreturn void run(int signals)
{
        struct signalfd_siginfo info;

        for (uint64_t next = 0;;) {
                uint64_t now = data_now_ms();
                struct pollfd fds[] = {{.fd = TALK, .events = POLLIN},
                                       {.fd = signals, .events = POLLIN},
                                       {.fd = data.job.output, .events = POLLIN},
                                       {.fd = data.gone, .events = POLLIN},
                                       {.fd = data.side.output, .events = POLLIN}};

                poll(fds, COUNT(fds), next > now ? (int)(next - now) : 0);
                bool ended = false;
                while (read(signals, &info, sizeof(info)) > 0)
                        /* A SIGCHLD for a child that the engine has already reaped does not trigger an
                         * iteration. */
                        ended |= data_run_reap(&data);
                data_job_hear(&data);
                ended |= fds[3].revents != 0;
                if (take_orders() || ended || data_now_ms() >= next)
                        next = data_now_ms() + data_turn(&data);
        }
}

/* Implements `haven-data ENGINE check`, which reads the settings from standard input. */
static int check(const char *engine)
{
        static char text[DATA_TALK_MAX];
        static struct data_read given;
        size_t n = fread(text, 1, sizeof(text), stdin);

        checking = true;
        if (data_read(NULL, text, n, &given) != DATA_MESSAGE_SETTINGS)
                fail("haven-data: cannot start, because havend passed no valid settings on standard input");
        data.settings = given.settings;
        data.talk = -1;
        become_user(data.settings.user, engine);
        umask(077);
        load_engine(engine);
        if (data.engine->check != NULL)
                data.engine->check(&data);
        return EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-data", true, LOG_LEVEL_INFO);
        if (argc == 3 && text_is_name(argv[1]) && strcmp(argv[2], "check") == 0)
                return check(argv[1]);
        if (argc != 2 || !text_is_name(argv[1]) ||
            getsockopt(TALK, SOL_SOCKET, SO_TYPE, &type, &size) == -1 || type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-data is started by haven-core and cannot be run manually\n");
                return 2;
        }
        fcntl(TALK, F_SETFD, FD_CLOEXEC);
        signal(SIGPIPE, SIG_IGN);
        begin(argv[1]);
        run(watch_signals());
}
