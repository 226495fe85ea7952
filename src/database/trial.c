/* Runs haven-data's own loop on a temporary server (trial.h). */
#include "database/trial.h"

#include "base/directory.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"
#include "database/iteration.h"

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define TIME_LIMIT_MS 150000 /* Less than `haven check` waits for haven-data. */
#define REFUSAL_MS    4000   /* The status text quotes the error by then. */
#define POLL_US       20000
#define LOOPBACK      "127.0.0.1"

/* Returns a socket that is bound to a free port of the loopback address, and refuses connections. */
static int reserve_port(uint16_t *ret_port)
{
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof(at);
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd != -1 && (bind(fd, (struct sockaddr *)&at, size) == -1 ||
                         getsockname(fd, (struct sockaddr *)&at, &size) == -1)) {
                close(fd);
                return -1;
        }
        *ret_port = ntohs(at.sin_port);
        return fd;
}

/* The other node of the trial is never reached. Its socket stays open until the process exits. */
static bool move_settings(struct data_settings *s, const char *directory)
{
        text_format(s->data, sizeof(s->data), "%s/data", directory);
        text_format(s->config, sizeof(s->config), "%s/config", directory);
        text_format(s->memory, sizeof(s->memory), "%s/memory", directory);
        s->virtual_ips.count = s->sources.count = 0;
        s->tls = DATA_TLS_PREFER;
        s->self = 0;
        memset(s->node, 0, sizeof(s->node));
        s->node[0] = (struct data_node){.name = "trial1", .address = LOOPBACK};
        s->node[1] = (struct data_node){.name = "trial2", .address = LOOPBACK};
        int own = reserve_port(&s->node[1].port) == -1 ? -1 : reserve_port(&s->port);
        return own != -1 && close(own) == 0;
}

/* Returns false if the role is not reached. *ret_refused tells whether a running server has caused that. */
static bool reach_role(struct data_context *d, enum data_role role, uint64_t deadline, bool *ret_refused)
{
        for (unsigned settled = 0; data_now_ms() < deadline; usleep(POLL_US)) {
                (void)data_run_iteration(d);
                *ret_refused = d->inspection.pid != 0 &&
                               (d->observed.role == DATA_ROLE_FAILED || d->observed.probe_error[0] ||
                                (d->inspection.refuses && d->unresponsive_ms > REFUSAL_MS));
                if (*ret_refused || d->observed.role == DATA_ROLE_FAILED)
                        return false;
                /* The iterations after a change of the role run that role's statements. */
                settled = d->observed.role == role && !d->inspection.unresponsive ? settled + 1 : 0;
                if (settled == 5)
                        return true;
        }
        return false;
}

static bool try_both_roles(struct data_context *d, bool *ret_refused)
{
        uint64_t deadline = data_now_ms() + TIME_LIMIT_MS;

        d->has_desired = true;
        d->desired = (struct data_desired_state){.goal = DATA_GOAL_PRIMARY,
                                                 .epoch = {.term = 1, .n = 1},
                                                 .set = 3,
                                                 .wait = 2,
                                                 .begin = DATA_START_EMPTY};
        if (!reach_role(d, DATA_ROLE_PRIMARY, deadline, ret_refused))
                return false;
        d->desired = (struct data_desired_state){
                .goal = DATA_GOAL_REPLICA, .epoch = {.term = 1, .n = 2}, .owner = 1};
        return reach_role(d, DATA_ROLE_REPLICA, deadline, ret_refused);
}

static void kill_and_wait(pid_t pid)
{
        if (pid > 0 && kill(-pid, SIGKILL) == 0)
                waitpid(pid, nullptr, 0);
}

/* Writes the configuration of the temporary server to `directory`, and returns false if no trial is needed. */
static bool write_config(struct data_context *d, const char *directory)
{
        FILE *file = fopen(PATH_FORMAT("%s/config", directory), "we");
        if (file == nullptr)
                return false;
        bool needed = d->engine->write_trial_config(d, file, directory);
        return fclose(file) == 0 && needed;
}

void data_trial_run(struct data_context *d)
{
        char directory[] = "/var/tmp/haven-trial-XXXXXX";
        bool refused = false;

        if (d->engine->write_trial_config == nullptr)
                return;
        fflush(stdout);
        if (mkdtemp(directory) == nullptr) {
                printf("cannot try haven's statements, because %s cannot be created: %s\n", directory,
                       strerror(errno));
                return;
        }
        log_open("haven-data", true, LOG_LEVEL_ERROR);
        d->is_trial = true;
        if (write_config(d, directory)) {
                if (!move_settings(&d->settings, directory) || d->engine->init(d) != 0 ||
                    !try_both_roles(d, &refused))
                        printf(refused ? "incompatible: with these options, haven fails on a temporary server: %s\n"
                                       : "cannot try haven's statements on a temporary server: %s\n",
                               d->observed.text);
        }
        kill_and_wait(d->server.pid);
        kill_and_wait(d->job.pid);
        kill_and_wait(d->side_job.pid);
        directory_remove_tree(directory);
}
