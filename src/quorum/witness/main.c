/* The haven-witness program, which `havend --witness` executes. It is a quorum tiebreaker for one or more
 * clusters. This file parses the options, prepares the directories and sockets, and drops privileges. */
#include "quorum/witness/witness_internal.h"

#include "base/child/sandbox.h"
#include "base/directory.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "state/supervisor_ipc.h"

#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#define DEFAULT_CONFIG_PATH "/etc/haven/witness.conf"
#define DEFAULT_STATE_DIR   "/var/lib/haven-witness"

static const char usage[] =
        "Usage: havend --witness [-c FILE] [-f] [--run-dir DIR] [--state-dir DIR]\n\n"
        "Runs a witness: a quorum tiebreaker for one or more clusters. It runs no resources.\n\n"
        "  -c, --config FILE    configuration file that lists the clusters (default: " DEFAULT_CONFIG_PATH
        ")\n"
        "  -f, --foreground     log to standard error (the witness always stays in the foreground)\n"
        "      --run-dir DIR    directory for the control socket (default: " PATH_RUN_DEFAULT ")\n"
        "      --state-dir DIR  directory for persistent state (default: " DEFAULT_STATE_DIR ")\n"
        "  -h, --help           show this help and exit\n\n"
        "See havend(8), haven(8) and haven.conf(5).\n";

enum { OPTION_RUN_DIR = 256, OPTION_STATE_DIR, OPTION_WITNESS };

static int resolve_path_option(const char *given, char path[static PATH_SIZE])
{
        int error = given[0] ? path_make_absolute(given, path) : -ENOENT;

        if (error)
                fprintf(stderr, "havend --witness: '%s': %s\n", given, strerror(-error));
        return error;
}

static int parse_options(int argc, char **argv, struct witness_process *p)
{
        static const struct option longs[] = {{"config", required_argument, nullptr, 'c'},
                                              {"foreground", no_argument, nullptr, 'f'},
                                              {"run-dir", required_argument, nullptr, OPTION_RUN_DIR},
                                              {"state-dir", required_argument, nullptr, OPTION_STATE_DIR},
                                              {"witness", no_argument, nullptr, OPTION_WITNESS},
                                              {"help", no_argument, nullptr, 'h'},
                                              {0}};
        int option, error = 0;

        snprintf(p->config_path, sizeof(p->config_path), "%s", DEFAULT_CONFIG_PATH);
        snprintf(p->run_dir, sizeof(p->run_dir), "%s", PATH_RUN_DEFAULT);
        snprintf(p->state_dir, sizeof(p->state_dir), "%s", DEFAULT_STATE_DIR);
        while (!error && (option = getopt_long(argc, argv, "c:fh", longs, nullptr)) != -1) {
                switch (option) {
                case 'c': error = resolve_path_option(optarg, p->config_path); break;
                case 'f': p->foreground = true; break;
                case OPTION_RUN_DIR: error = resolve_path_option(optarg, p->run_dir); break;
                case OPTION_STATE_DIR: error = resolve_path_option(optarg, p->state_dir); break;
                case OPTION_WITNESS: break;
                case 'h': fputs(usage, stdout); exit(HAVEND_EXIT_OK);
                default: error = -EINVAL; break;
                }
        }
        if (!error && optind < argc) {
                fprintf(stderr, "havend --witness: unexpected argument '%s'; see --help\n", argv[optind]);
                error = -EINVAL;
        }
        return error;
}

static int add_served_cluster(struct witness_process *p, const struct witness_cluster_config *from)
{
        struct served_cluster *s = &p->served[p->served_count];

        snprintf(s->name, sizeof(s->name), "%s", from->name);
        int error = witness_keys_read_key_file(s, from->key_path);
        if (error)
                return error;
        p->served_count++;
        return 0;
}

static int log_chown_failure(const char *path, int error)
{
        char cause[PRIVILEGE_TEXT_SIZE];

        log_error("cannot change the owner of %s to the unprivileged user: %s", path,
                  error == -EINVAL ? privilege_explain_user_switch(error, cause)
                                   : privilege_explain_error(CAP_CHOWN, error, cause));
        return error;
}

static int drop_privileges(void)
{
        char cause[PRIVILEGE_TEXT_SIZE];
        int error = sandbox_enter_urgent();

        if (error)
                log_error("cannot switch to an unprivileged user: %s",
                          privilege_explain_user_switch(error, cause));
        return error;
}

/* Creates the directories, enters the state directory and gives it to the unprivileged user. Must be called
 * before privileges are dropped. */
static int prepare_directories(struct witness_process *p)
{
        uid_t uid;
        gid_t gid;

        if (directory_create(p->state_dir, 0700) < 0 || directory_create(p->run_dir, 0755) < 0 ||
            chdir(p->state_dir) == -1)
                return -errno;
        if (geteuid() != 0)
                return 0;
        int error = sandbox_find_user(&uid, &gid);
        if (error)
                return error;
        return chown(p->state_dir, uid, gid) == -1 ? log_chown_failure(p->state_dir, -errno) : 0;
}

static int chown_state_file(const char *path, uid_t uid, gid_t gid)
{
        return lchown(path, uid, gid) == -1 && errno != ENOENT ? log_chown_failure(path, -errno) : 0;
}

static int chown_state_files(struct witness_process *p)
{
        char path[NAME_SIZE + 16];
        uid_t uid;
        gid_t gid;

        if (geteuid() != 0)
                return 0;
        int error = sandbox_find_user(&uid, &gid);
        for (size_t i = 0; !error && i < p->served_count; i++) {
                snprintf(path, sizeof(path), "%s.witness", p->served[i].name);
                error = chown_state_file(path, uid, gid);
                if (!error)
                        error = chown_state_file(p->served[i].keys.file_name, uid, gid);
        }
        return error;
}

static void load_cluster_states(struct witness_process *p)
{
        static struct witness_state stored; /* Static because it is large; only one thread runs this. */
        uint64_t incarnation;

        for (size_t i = 0; i < p->served_count; i++) {
                struct served_cluster *s = &p->served[i];
                witness_keys_load(s);
                witness_file_load(p, s);
                stored = s->witness.state;
                do
                        randombytes_buf(&incarnation, sizeof(incarnation));
                while (incarnation == 0);
                witness_init(&s->witness, &stored, incarnation, instant_now());
                witness_marks_load(s);
                s->refilled = instant_now();
                log_info(
                        "%s: %s, election term %u", s->name,
                        stored.voter
                                ? "serving"
                                : "not voting until the cluster's nodes have initialized this witness, which happens automatically",
                        stored.term);
        }
}

static void on_shutdown_signal(uv_signal_t *signal, int number)
{
        uv_stop(signal->loop);
}

static int open_control_socket(struct witness_process *p)
{
        const struct api_hooks hooks = {.report = witness_status_json, .report_name = "witness"};
        char path[PATH_SIZE];
        int error = path_join(p->run_dir, PATH_WITNESS_SOCKET, path);

        if (!error)
                error = api_new(p->loop, path, &hooks, p, nullptr, &p->api);
        if (error)
                log_error("control socket %s: %s", path, strerror(-error));
        return error;
}

static int start_witness(struct witness_process *p)
{
        if (sodium_init() == -1 ||
            witness_config_load(p->config_path, &p->config, config_error_to_stderr, nullptr) < 0)
                return HAVEND_EXIT_CONFIG;
        p->served = calloc(p->config.cluster_count, sizeof(*p->served));
        if (!p->served)
                return HAVEND_EXIT_FAILURE;
        for (size_t i = 0; i < p->config.cluster_count; i++)
                if (add_served_cluster(p, &p->config.cluster[i]) < 0)
                        return HAVEND_EXIT_CONFIG;
        int error = prepare_directories(p);
        if (!error)
                error = chown_state_files(p);
        if (error)
                log_error("%s: %s", p->state_dir, strerror(-error));
        if (!error)
                /* Open the control socket before dropping privileges, because only root can create the socket
                 * in the run directory. */
                error = open_control_socket(p);
        if (!error)
                error = witness_listen(p);
        if (!error)
                error = drop_privileges();
        if (error)
                log_error("cannot start: %s", strerror(-error));
        return error ? HAVEND_EXIT_FAILURE : HAVEND_EXIT_OK;
}

int main(int argc, char **argv)
{
        struct witness_process *p = calloc(1, sizeof(*p));

        if (!p || parse_options(argc, argv, p) < 0)
                return HAVEND_EXIT_CONFIG;
        log_open("haven-witness", p->foreground, LOG_LEVEL_INFO);
        p->loop = uv_default_loop();
        int status = start_witness(p);
        if (status)
                return status;
        load_cluster_states(p);
        witness_storage_check_start(p);
        uv_signal_init(p->loop, &p->term);
        uv_signal_init(p->loop, &p->interrupt);
        uv_signal_start(&p->term, on_shutdown_signal, SIGTERM);
        uv_signal_start(&p->interrupt, on_shutdown_signal, SIGINT);
        sd_notify(0, "READY=1");
        uv_run(p->loop, UV_RUN_DEFAULT);
        witness_storage_check_stop(p);
        for (size_t i = 0; i < p->served_count; i++)
                while (p->served[i].write_job.busy || p->served[i].keys.is_saving)
                        uv_run(p->loop, UV_RUN_ONCE);
        api_free(p->api); /* The socket file remains, because only root can remove it. */
        uv_run(p->loop, UV_RUN_NOWAIT);
        for (size_t i = 0; i < p->served_count; i++) {
                witness_free_queued_requests(&p->served[i]);
                cipher_wipe(&p->served[i].cipher);
        }
        free(p->served);
        free(p);
        return HAVEND_EXIT_OK;
}
