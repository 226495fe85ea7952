/* The entry point of haven-ldirectord [-d] [CONFIG] COMMAND. The command line, the search for the
 * configuration file and the exit statuses are those of ldirectord. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/child/process.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/io.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "director/ipvs/ipvs.h"
#include "state/paths.h"
#include "state/supervisor_ipc.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <netdb.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXIT_OK           0
#define EXIT_ERROR        1
#define EXIT_CONFIG_ERROR 2
#define EXIT_STOPPED      3

enum init_script_command {
        INIT_COMMAND_START,
        INIT_COMMAND_STOP,
        INIT_COMMAND_RESTART,
        INIT_COMMAND_TRY_RESTART,
        INIT_COMMAND_RELOAD,
        INIT_COMMAND_FORCE_RELOAD,
        INIT_COMMAND_STATUS
};
static const char *const command_names[] = {"start",  "stop",         "restart", "try-restart",
                                            "reload", "force-reload", "status"};

static int usage(void)
{
        fputs("Usage: haven-ldirectord [-d|--debug] [--] [CONFIG] "
              "start|stop|restart|try-restart|reload|force-reload|status\n"
              "       haven-ldirectord -h|-?|--help|-v|--version\n"
              "\n"
              "Runs a load balancer from an ldirectord.cf, without a cluster. See haven-ldirectord(8).\n",
              stderr);
        return EXIT_ERROR;
}

/* --- the configuration file --- */

static bool is_regular_file(const char *path)
{
        struct stat st;

        return stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

static bool find_config(struct ldirectord_instance *instance, const char *given)
{
        static const char *const places[] = {"/etc/ha.d/", "/etc/ha.d/conf/", ""};
        char path[LDIRECTORD_PATH_SIZE];

        for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
                snprintf(path, sizeof(path), "%s%s", places[i], given);
                if (is_regular_file(path) && path_make_absolute(path, instance->config) == 0)
                        return true;
        }
        fprintf(stderr, "Config file %s not found\n", given);
        return false;
}

/* Resolves a host name with the system's resolver, including DNS. Unlike haven-core, this process can afford
 * to block. */
static int resolve_host(void *user, const char *name, sa_family_t family, struct ip *ret_ip)
{
        const struct addrinfo hints = {.ai_family = family, .ai_socktype = SOCK_STREAM};
        struct addrinfo *found;

        if (getaddrinfo(name, nullptr, &hints, &found) != 0)
                return -ENOENT;
        ip_from_sockaddr(found->ai_addr, ret_ip);
        freeaddrinfo(found);
        return ret_ip->family == family ? 0 : -ENOENT;
}

struct diagnostic_context {
        const struct ldirectord_instance *instance;
        bool to_stderr;
};

static void print_diagnostic(const struct diagnostic_context *context, const char *what, int line,
                             const char *text)
{
        char where[LDIRECTORD_PATH_SIZE + 64] = "";

        if (line > 0)
                snprintf(where, sizeof(where), " reading file %s at line %d", context->instance->config,
                         line);
        if (context->to_stderr)
                fprintf(stderr, "%s [%d]%s: %s\n", what, (int)getpid(), where, text);
        else
                ldirectord_log("%s [%d]%s: %s", what, (int)getpid(), where, text);
}

static void on_warning(void *user, int line, const char *text)
{
        print_diagnostic(user, "Warning", line, text);
}

/* Verifies that a log or monitor file can be opened for appending, and creates it if necessary. */
static int check_appendable(void *user, const char *path)
{
        auto_close int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);

        return fd == -1 ? -errno : 0;
}

uint32_t ldirectord_config_digest(const struct ldirectord_instance *instance)
{
        struct ldirectord_error error;
        uint32_t digest;
        char *text;

        (void)plan_read_file(instance->config, &text, &digest, &error);
        free(text);
        return digest;
}

int ldirectord_load_config(struct ldirectord_instance *instance, bool to_stderr)
{
        struct diagnostic_context reader = {.instance = instance, .to_stderr = to_stderr};
        const struct ldirectord_callbacks lookup = {.resolve_host = resolve_host,
                                                    .resolve_port = plan_parser_callbacks("").resolve_port,
                                                    .check_writable = check_appendable,
                                                    .warn = on_warning,
                                                    .user = &reader};
        struct ldirectord_error parse_error;
        struct ldirectord_file file = {0};
        struct director_plan plan = {0};
        uint32_t digest;
        char *text;
        int error = plan_read_file(instance->config, &text, &digest, &parse_error);

        if (!error)
                error = ldirectord_parse(text, &lookup, &file, &parse_error);
        if (!error)
                error = ldirectord_build_plan(&file, &lookup, &plan, &parse_error);
        free(text);
        if (error) {
                print_diagnostic(&reader, "Error", parse_error.line,
                                 parse_error.text[0] ? parse_error.text : strerror(-error));
                ldirectord_free(&file);
                return -EINVAL;
        }
        if (file.maintenancedir && access(file.maintenancedir, X_OK) == -1)
                print_diagnostic(
                        &reader, "Warning", 0,
                        "maintenance directory does not exist (directive 'maintenancedir'); create it to be able to put real servers into maintenance");
        ldirectord_free(&instance->file);
        plan_free(&instance->plan);
        instance->file = file;
        instance->plan = plan;
        instance->digest = digest;
        return 0;
}

/* --- the running daemon --- */

/* Returns the PID in the pid file if that process is haven-ldirectord or the original ldirectord. Returns 0
 * if there is no pid file, and -1 if the file is stale. */
static pid_t find_daemon_pid(const struct ldirectord_instance *instance)
{
        char text[32] = "";
        long pid;

        if (file_read(instance->pid_path, text, sizeof(text) - 1) < 0)
                return 0;
        pid = strtol(text, nullptr, 10);
        if (pid <= 1)
                return -1;
        auto_free char **arguments = proc_read_arguments((pid_t)pid);
        for (char **word = arguments; word && *word; word++)
                if (strstr(*word, "ldirectord"))
                        return (pid_t)pid;
        return -1;
}

void ldirectord_remove_pid_file(const struct ldirectord_instance *instance)
{
        if (find_daemon_pid(instance) == getpid())
                unlink(instance->pid_path);
}

/* Runs a program in the foreground with this process's environment, and waits for it. Returns its exit
 * status, or 1 if it did not exit normally. */
static int run_in_foreground(char *const *argv)
{
        struct child_run run = {.argv = argv, .env = environ, .limit = SPAN_FOREVER, .foreground = true};

        return child_run(&run) != 0 || !WIFEXITED(run.status) ? 1 : WEXITSTATUS(run.status);
}

int ldirectord_run_child_instance(const char *config, const char *command)
{
        char self[PATH_SIZE], *argv[] = {self, (char *)config, (char *)command, nullptr};

        path_own_executable("", self);
        ldirectord_log_flush();
        return run_in_foreground(argv);
}

void ldirectord_run_child_instances(const struct ldirectord_file *f, const char *command)
{
        for (size_t i = 0; i < f->execute_count; i++)
                ldirectord_run_child_instance(f->execute[i], command);
}

static int print_status(const struct ldirectord_instance *instance, pid_t pid)
{
        if (pid > 0) {
                fprintf(stderr, "ldirectord for %s is running with pid: %d\n", instance->config, (int)pid);
                ldirectord_run_child_instances(&instance->file, "status");
                return EXIT_OK;
        }
        if (pid == -1)
                fprintf(stderr, "ldirectord stale pid file %s for %s\n", instance->pid_path,
                        instance->config);
        printf("ldirectord is stopped for %s\n", instance->config);
        return pid == -1 ? EXIT_ERROR : EXIT_STOPPED;
}

/* --- starting --- */

static int wait_for_daemon_ready(int from, pid_t child)
{
        char byte;

        if (io_read_up_to(from, &byte, 1) == 1)
                return EXIT_OK;
        int status = child_wait(child);
        return status > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_ERROR;
}

static bool write_pid_file(const struct ldirectord_instance *instance)
{
        FILE *file = fopen(instance->pid_path, "we");
        bool written = file && fprintf(file, "%d\n", (int)getpid()) > 0;

        return (file ? fclose(file) == 0 : false) && written;
}

/* Returns whether IPVS is available, and prints an error if not. Loads the module ip_vs if the kernel has not
 * loaded it. */
static bool has_ipvs(void)
{
        struct ipvs_client kernel = {0};
        int error = ipvs_open(&kernel);

        if (error == -ENOENT) {
                (void)run_in_foreground((char *[]){"/sbin/modprobe", "-q", "ip_vs", nullptr});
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

static int start_daemon(struct ldirectord_instance *instance)
{
        int ready[2];

        if (!has_ipvs())
                return EXIT_ERROR;
        if (instance->debug || instance->file.supervised) {
                log_open("haven-ldirectord", true, instance->debug ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING);
                return ldirectord_run_daemon(instance, -1);
        }
        if (pipe2(ready, O_CLOEXEC) == -1)
                return EXIT_ERROR;
        pid_t child = fork();
        if (child == -1)
                return EXIT_ERROR;
        if (child != 0) {
                close(ready[1]);
                return wait_for_daemon_ready(ready[0], child);
        }
        close(ready[0]);
        setsid();
        if (!write_pid_file(instance)) {
                fprintf(stderr, "Can not open %s: %m\n", instance->pid_path);
                return EXIT_ERROR;
        }
        supervisor_detach_stdio();
        if (chdir("/") == -1)
                log_warning(
                        "haven-ldirectord: cannot change the working directory to /: %m; the daemon continues in the current directory");
        log_open("haven-ldirectord", false, LOG_LEVEL_WARNING);
        int status = ldirectord_run_daemon(instance, ready[1]);
        ldirectord_remove_pid_file(instance);
        return status;
}

static void wait_for_daemon_exit(const struct ldirectord_instance *instance, pid_t pid)
{
        while (access(instance->pid_path, F_OK) == 0 && kill(pid, 0) == 0)
                usleep(50000);
}

static int execute_command(struct ldirectord_instance *instance, enum init_script_command order)
{
        pid_t pid = find_daemon_pid(instance);
        bool runs = pid > 0;

        switch (order) {
        case INIT_COMMAND_START: return runs ? EXIT_OK : start_daemon(instance);
        case INIT_COMMAND_STOP: return !runs || kill(pid, SIGTERM) == 0 ? EXIT_OK : EXIT_ERROR;
        case INIT_COMMAND_RESTART:
        case INIT_COMMAND_TRY_RESTART:
                if (runs && kill(pid, SIGTERM) == 0)
                        wait_for_daemon_exit(instance, pid);
                return runs || order == INIT_COMMAND_RESTART ? start_daemon(instance) : EXIT_OK;
        case INIT_COMMAND_RELOAD:
        case INIT_COMMAND_FORCE_RELOAD: return runs && kill(pid, SIGHUP) == 0 ? EXIT_OK : EXIT_ERROR;
        case INIT_COMMAND_STATUS: return print_status(instance, pid);
        }
        return EXIT_ERROR;
}

/* Handles a command such as "start" for an ldirectord.cf that a load balancer in havend already uses. Never
 * starts, stops or reloads anything. Prints the status, or tells the operator which haven command to use
 * instead. Returns the exit status. */
static int handle_cluster_managed_config(const struct ldirectord_instance *instance,
                                         enum init_script_command order, enum havend_config_usage answer,
                                         const char *who)
{
        bool active = answer == HAVEND_USAGE_ACTIVE;

        if (answer == HAVEND_USAGE_UNKNOWN) {
                fprintf(stderr, "no action taken: cannot determine whether havend uses %s%s%s\n",
                        instance->config, who[0] ? ": " : "", who);
                return EXIT_ERROR;
        }
        switch (order) {
        case INIT_COMMAND_STATUS:
                fprintf(active ? stderr : stdout, "ldirectord %s for %s: haven's %s is %s here\n",
                        active ? "is running" : "is stopped", instance->config, who,
                        active ? "active" : "standby");
                return active ? EXIT_OK : EXIT_STOPPED;
        case INIT_COMMAND_RELOAD:
        case INIT_COMMAND_FORCE_RELOAD:
                fprintf(stderr, "%s is used by haven's %s; run 'haven reload' instead\n", instance->config,
                        who);
                return EXIT_ERROR;
        case INIT_COMMAND_START:
                if (active)
                        return EXIT_OK;
                break;
        case INIT_COMMAND_STOP:
                if (!active)
                        return EXIT_OK;
                break;
        case INIT_COMMAND_RESTART:
        case INIT_COMMAND_TRY_RESTART: break;
        }
        fprintf(stderr,
                "%s is used by haven's %s; run 'haven start', 'haven stop' or 'haven move' for that group instead\n",
                instance->config, who);
        return EXIT_ERROR;
}

int main(int argc, char **argv)
{
        static const struct option longs[] = {{"debug", no_argument, nullptr, 'd'},
                                              {"help", no_argument, nullptr, 'h'},
                                              {"version", no_argument, nullptr, 'v'},
                                              {0}};
        static struct ldirectord_instance instance;
        char who[128] = "";
        int option;

        while ((option = getopt_long(argc, argv, "+dhv", longs, nullptr)) != -1) {
                bool asked = optind > 1 && strcmp(argv[optind - 1], "-?") == 0;
                if (option == 'h' || (option == '?' && asked)) {
                        usage();
                        return EXIT_OK;
                }
                if (option == 'v') {
                        printf("haven-ldirectord %s\n", HAVEN_VERSION);
                        return EXIT_OK;
                }
                if (option != 'd')
                        return usage();
                instance.debug = true;
        }
        if (argc - optind < 1 || argc - optind > 2)
                return usage();
        int index = text_index(argv[argc - 1], command_names, ARRAY_SIZE(command_names));
        if (index < 0)
                return usage();
        enum init_script_command order = (enum init_script_command)index;
        const char *given = argc - optind == 2 ? argv[optind] : "ldirectord.cf";
        const char *slash = strrchr(given, '/');
        text_copy(instance.name, sizeof(instance.name),
                  argc - optind == 2 ? (slash ? slash + 1 : given) : "ldirectord");
        snprintf(instance.pid_path, sizeof(instance.pid_path), "/var/run/ldirectord.%s.pid", instance.name);
        log_open("haven-ldirectord", true, LOG_LEVEL_WARNING);
        if (!find_config(&instance, given))
                return EXIT_ERROR;
        /* The "stop" command works even if the configuration file is invalid. It needs only the pid file,
         * because the running daemon cleans up the IPVS table using the configuration in its memory. */
        if (ldirectord_load_config(&instance, true) == 0)
                ldirectord_log_open(&instance);
        else if (order != INIT_COMMAND_STOP)
                return EXIT_CONFIG_ERROR;
        bool runs = find_daemon_pid(&instance) > 0;
        enum havend_config_usage answer =
                runs ? HAVEND_USAGE_NONE : ldirectord_query_havend_config_use(instance.config, who);
        int status = answer == HAVEND_USAGE_NONE
                             ? execute_command(&instance, order)
                             : handle_cluster_managed_config(&instance, order, answer, who);
        ldirectord_free(&instance.file);
        plan_free(&instance.plan);
        return status;
}
