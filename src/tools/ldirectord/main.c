/* The entry point of haven-ldirectord [-d] [CONFIG] COMMAND. The command line, the search for the
 * configuration file and the exit statuses are those of ldirectord. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "base/child/run.h"
#include "resource/director/ipvs/ipvs.h"
#include "state/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <netdb.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXIT_DONE     0
#define EXIT_NOT_DONE 1
#define EXIT_CONFIG   2
#define EXIT_STOPPED  3

enum order { START, STOP, RESTART, TRY_RESTART, RELOAD, FORCE_RELOAD, STATUS };
static const char *const orders[] = {"start",  "stop",         "restart", "try-restart",
                                     "reload", "force-reload", "status"};

static int usage(void)
{
        fputs("Usage: haven-ldirectord [-d|--debug] [--] [CONFIG] "
              "start|stop|restart|try-restart|reload|force-reload|status\n"
              "       haven-ldirectord -h|-?|--help|-v|--version\n"
              "\n"
              "Runs a load balancer from an ldirectord.cf, without a cluster. See haven-ldirectord(8).\n",
              stderr);
        return EXIT_NOT_DONE;
}

static bool parse_order(const char *word, enum order *ret_order)
{
        for (size_t i = 0; i < COUNT(orders); i++)
                if (strcmp(orders[i], word) == 0) {
                        *ret_order = (enum order)i;
                        return true;
                }
        return false;
}

/* --- the configuration file --- */

static bool is_file(const char *path)
{
        struct stat st;

        return stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

static bool find_config(struct standin *s, const char *given)
{
        static const char *const places[] = {"/etc/ha.d/%s", "/etc/ha.d/conf/%s", "%s"};
        char path[STANDIN_PATH];

        for (size_t i = 0; i < COUNT(places); i++) {
                snprintf(path, sizeof(path), i == 2 ? "%s" : i ? "/etc/ha.d/conf/%s" : "/etc/ha.d/%s", given);
                if (is_file(path) && path_absolute(path, s->config) == 0)
                        return true;
        }
        fprintf(stderr, "Config file %s not found\n", given);
        return false;
}

/* Resolves a host name with the system's resolver, including DNS. Unlike haven-core, this process can afford
 * to block. */
static int find_host(void *user, const char *name, sa_family_t family, struct ip *ret_ip)
{
        const struct addrinfo hints = {.ai_family = family, .ai_socktype = SOCK_STREAM};
        struct addrinfo *found;

        if (getaddrinfo(name, NULL, &hints, &found) != 0)
                return -ENOENT;
        *ret_ip = (struct ip){0};
        ip_from_sockaddr(found->ai_addr, ret_ip);
        freeaddrinfo(found);
        return ret_ip->family == family ? 0 : -ENOENT;
}

struct reader {
        const struct standin *s;
        bool loud;
};

static void tell(const struct reader *r, const char *what, int line, const char *text)
{
        char where[STANDIN_PATH + 64] = "";

        if (line > 0)
                snprintf(where, sizeof(where), " reading file %s at line %d", r->s->config, line);
        if (r->loud)
                fprintf(stderr, "%s [%d]%s: %s\n", what, (int)getpid(), where, text);
        else
                say("%s [%d]%s: %s", what, (int)getpid(), where, text);
}

static void on_warning(void *user, int line, const char *text)
{
        tell(user, "Warning", line, text);
}

/* Verifies that a log or monitor file can be opened for appending, and creates it if necessary. */
static int try_append(void *user, const char *path)
{
        int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);

        if (fd == -1)
                return -errno;
        close(fd);
        return 0;
}

uint32_t standin_digest(const struct standin *s)
{
        struct ldirectord_mistake mistake;
        uint32_t digest;
        char *text;

        plan_file_text(s->config, &text, &digest, &mistake);
        free(text);
        return digest;
}

int standin_read(struct standin *s, bool loud)
{
        struct reader reader = {.s = s, .loud = loud};
        const struct ldirectord_lookup lookup = {.host = find_host,
                                                 .port = plan_lookup("").port,
                                                 .append = try_append,
                                                 .warn = on_warning,
                                                 .user = &reader};
        struct ldirectord_mistake mistake;
        struct ldirectord_file file = {0};
        struct plan plan = {0};
        uint32_t digest;
        char *text;
        int error = plan_file_text(s->config, &text, &digest, &mistake);

        if (!error)
                error = ldirectord_read(text, &lookup, &file, &mistake);
        if (!error)
                error = ldirectord_plan(&file, &lookup, &plan, &mistake);
        free(text);
        if (error) {
                tell(&reader, "Error", mistake.line, mistake.text[0] ? mistake.text : strerror(-error));
                ldirectord_free(&file);
                return -EINVAL;
        }
        if (file.maintenancedir && access(file.maintenancedir, X_OK) == -1)
                tell(&reader, "Warning", 0,
                     "maintenance directory does not exist (directive 'maintenancedir'); create it to be able to put real servers into maintenance");
        ldirectord_free(&s->file);
        plan_free(&s->plan);
        s->file = file;
        s->plan = plan;
        s->digest = digest;
        return 0;
}

/* --- the running daemon --- */

/* Returns the PID in the pid file if that process is haven-ldirectord or the original ldirectord. Returns 0
 * if there is no pid file, and -1 if the file is stale. */
static pid_t find_daemon(const struct standin *s)
{
        char text[32] = "", path[64], command[512];
        long pid;

        if (file_read(s->pid_path, text, sizeof(text) - 1) < 0)
                return 0;
        pid = strtol(text, NULL, 10);
        if (pid <= 1)
                return -1;
        snprintf(path, sizeof(path), "/proc/%ld/cmdline", pid);
        FILE *file = fopen(path, "re");
        size_t n = file ? fread(command, 1, sizeof(command) - 1, file) : 0;
        if (file)
                fclose(file);
        return memmem(command, n, "ldirectord", strlen("ldirectord")) ? (pid_t)pid : -1;
}

void standin_leave(const struct standin *s)
{
        if (find_daemon(s) == getpid())
                unlink(s->pid_path);
}

/* Runs a program as a shell would. Returns its exit status, or 1 if it did not exit normally. */
static int run_in_foreground(char *const *argv)
{
        struct child_run run = {.argv = argv, .env = environ, .limit = SPAN_FOREVER, .foreground = true};

        return child_run(&run) != 0 || !WIFEXITED(run.status) ? 1 : WEXITSTATUS(run.status);
}

int standin_execute(const char *config, const char *command)
{
        char self[PATH_SIZE], *argv[] = {self, (char *)config, (char *)command, NULL};

        path_self("", self);
        say_all();
        return run_in_foreground(argv);
}

void standin_execute_all(const struct ldirectord_file *f, const char *command)
{
        for (size_t i = 0; i < f->execute_count; i++)
                standin_execute(f->execute[i], command);
}

static int status_of(const struct standin *s, pid_t pid)
{
        if (pid > 0) {
                fprintf(stderr, "ldirectord for %s is running with pid: %d\n", s->config, (int)pid);
                standin_execute_all(&s->file, "status");
                return EXIT_DONE;
        }
        if (pid == -1)
                fprintf(stderr, "ldirectord stale pid file %s for %s\n", s->pid_path, s->config);
        printf("ldirectord is stopped for %s\n", s->config);
        return pid == -1 ? EXIT_NOT_DONE : EXIT_STOPPED;
}

/* --- starting --- */

static int wait_for(int from, pid_t child)
{
        char byte;
        ssize_t n;
        int status;

        while ((n = read(from, &byte, 1)) == -1 && errno == EINTR)
                ;
        if (n == 1)
                return EXIT_DONE;
        while (waitpid(child, &status, 0) == -1 && errno == EINTR)
                ;
        return WIFEXITED(status) && WEXITSTATUS(status) ? WEXITSTATUS(status) : EXIT_NOT_DONE;
}

static bool write_pid(const struct standin *s)
{
        FILE *file = fopen(s->pid_path, "we");
        bool written = file && fprintf(file, "%d\n", (int)getpid()) > 0;

        return (file ? fclose(file) == 0 : false) && written;
}

static void leave_terminal(void)
{
        int null = open("/dev/null", O_RDWR | O_CLOEXEC);

        for (int fd = 0; null != -1 && fd < 3; fd++)
                dup2(null, fd);
        if (null > 2)
                close(null);
}

/* Returns whether IPVS is available, and prints an error if not. Loads the module ip_vs if the kernel has not
 * loaded it. */
static bool has_ipvs(void)
{
        struct ipvs kernel = {0};
        int error = ipvs_open(&kernel);

        if (error == -ENOENT) {
                (void)run_in_foreground((char *[]){"/sbin/modprobe", "-q", "ip_vs", NULL});
                error = ipvs_open(&kernel);
        }
        if (!error)
                ipvs_close(&kernel);
        else
                fprintf(stderr, "haven-ldirectord: cannot access IPVS: %s\n",
                        error == -ENOENT
                                ? "the kernel module ip_vs is missing; install it, and load it with 'modprobe ip_vs'"
                                : strerror(-error));
        return !error;
}

static int start(struct standin *s)
{
        int ready[2];

        if (!has_ipvs())
                return EXIT_NOT_DONE;
        if (s->debug || s->file.supervised) {
                log_open("haven-ldirectord", true, s->debug ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING);
                return standin_run(s, -1);
        }
        if (pipe2(ready, O_CLOEXEC) == -1)
                return EXIT_NOT_DONE;
        pid_t child = fork();
        if (child == -1)
                return EXIT_NOT_DONE;
        if (child != 0) {
                close(ready[1]);
                return wait_for(ready[0], child);
        }
        close(ready[0]);
        setsid();
        if (!write_pid(s)) {
                fprintf(stderr, "Can not open %s: %m\n", s->pid_path);
                return EXIT_NOT_DONE;
        }
        leave_terminal();
        if (chdir("/") == -1)
                log_warning(
                        "haven-ldirectord: cannot change the working directory to /: %m; the daemon continues in the current directory");
        log_open("haven-ldirectord", false, LOG_LEVEL_WARNING);
        int status = standin_run(s, ready[1]);
        standin_leave(s);
        return status;
}

static void wait_gone(const struct standin *s, pid_t pid)
{
        while (access(s->pid_path, F_OK) == 0 && kill(pid, 0) == 0)
                usleep(50000);
}

static int obey(struct standin *s, enum order order)
{
        pid_t pid = find_daemon(s);
        bool runs = pid > 0;

        switch (order) {
        case START: return runs ? EXIT_DONE : start(s);
        case STOP: return !runs || kill(pid, SIGTERM) == 0 ? EXIT_DONE : EXIT_NOT_DONE;
        case RESTART:
        case TRY_RESTART:
                if (runs && kill(pid, SIGTERM) == 0)
                        wait_gone(s, pid);
                return runs || order == RESTART ? start(s) : EXIT_DONE;
        case RELOAD:
        case FORCE_RELOAD: return runs && kill(pid, SIGHUP) == 0 ? EXIT_DONE : EXIT_NOT_DONE;
        case STATUS: return status_of(s, pid);
        }
        return EXIT_NOT_DONE;
}

/* Handles a command for a file that one of havend's directors uses. Never starts, stops or reloads anything.
 * Prints the status, or tells the operator which haven command to use instead. Returns the exit status. */
static int obey_cluster(const struct standin *s, enum order order, enum cluster_answer answer,
                        const char *who)
{
        bool active = answer == CLUSTER_ACTIVE;

        if (answer == CLUSTER_SILENT) {
                fprintf(stderr, "no action taken: cannot determine whether havend uses %s%s%s\n", s->config,
                        who[0] ? ": " : "", who);
                return EXIT_NOT_DONE;
        }
        switch (order) {
        case STATUS:
                fprintf(active ? stderr : stdout, "ldirectord %s for %s: haven's %s is %s here\n",
                        active ? "is running" : "is stopped", s->config, who, active ? "active" : "standby");
                return active ? EXIT_DONE : EXIT_STOPPED;
        case RELOAD:
        case FORCE_RELOAD:
                fprintf(stderr, "%s is used by haven's %s; run 'haven reload' instead\n", s->config, who);
                return EXIT_NOT_DONE;
        case START:
                if (active)
                        return EXIT_DONE;
                break;
        case STOP:
                if (!active)
                        return EXIT_DONE;
                break;
        case RESTART:
        case TRY_RESTART: break;
        }
        fprintf(stderr,
                "%s is used by haven's %s; run 'haven start', 'haven stop' or 'haven move' for that group instead\n",
                s->config, who);
        return EXIT_NOT_DONE;
}

int main(int argc, char **argv)
{
        static const struct option longs[] = {{"debug", no_argument, NULL, 'd'},
                                              {"help", no_argument, NULL, 'h'},
                                              {"version", no_argument, NULL, 'v'},
                                              {0}};
        static struct standin s;
        char who[128] = "";
        enum order order;
        int option;

        while ((option = getopt_long(argc, argv, "+dhv", longs, NULL)) != -1) {
                bool asked = optind > 1 && strcmp(argv[optind - 1], "-?") == 0;
                if (option == 'h' || (option == '?' && asked)) {
                        usage();
                        return EXIT_DONE;
                }
                if (option == 'v') {
                        printf("haven-ldirectord %s\n", HAVEN_VERSION);
                        return EXIT_DONE;
                }
                if (option != 'd')
                        return usage();
                s.debug = true;
        }
        if (argc - optind < 1 || argc - optind > 2 || !parse_order(argv[argc - 1], &order))
                return usage();
        const char *given = argc - optind == 2 ? argv[optind] : "ldirectord.cf";
        const char *slash = strrchr(given, '/');
        text_copy(s.name, sizeof(s.name), argc - optind == 2 ? (slash ? slash + 1 : given) : "ldirectord");
        snprintf(s.pid_path, sizeof(s.pid_path), "/var/run/ldirectord.%s.pid", s.name);
        log_open("haven-ldirectord", true, LOG_LEVEL_WARNING);
        if (!find_config(&s, given))
                return EXIT_NOT_DONE;
        /* A stop works even if the file is invalid. It needs only the pid file, because the daemon removes
         * the table according to the configuration that it has in memory. */
        if (standin_read(&s, true) == 0)
                say_open(&s);
        else if (order != STOP)
                return EXIT_CONFIG;
        bool runs = find_daemon(&s) > 0;
        enum cluster_answer answer = runs ? CLUSTER_NONE : cluster_ask(s.config, who);
        int status = answer == CLUSTER_NONE ? obey(&s, order) : obey_cluster(&s, order, answer, who);
        ldirectord_free(&s.file);
        plan_free(&s.plan);
        return status;
}
