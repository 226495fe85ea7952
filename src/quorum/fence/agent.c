/* Builds the input of a fence agent, runs the agent as a child of haven-core, and interprets its exit status
 * and output. */
#include "quorum/fence/agent.h"

#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/cleanup.h"
#include "base/redact.h"
#include "base/text.h"
#include "config/fence_agents.h"
#include "config/unfence.h"
#include "quorum/fence/fencer.h"
#include "quorum/fence/metadata.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define AGENT_DIRECTORY      "/usr/sbin"
#define EXIT_STATUS_NODE_OFF 2
/* The most bytes of an agent's output that are read. The limit is high because the action "list" can name
 * thousands of virtual machines. */
#define OUTPUT_MAX (1 << 20)

struct fence_agent_call {
        const struct fence_agent *agent;
        enum fence_agent_action action;
        struct child *child; /* NULL after the agent has exited */
        uv_timer_t timer;
        int output; /* memfd that receives the agent's output */
        fence_agent_done_fn *on_end;
        void *user;
};

static const char *const action_names[] = {"off", "on", "status", "metadata", "list", "verify reservation"};

const char *fence_agent_action_name(enum fence_agent_action action)
{
        return action_names[action];
}

/* --- The agent's input --- */

static bool append_input(struct fence_agent *a, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

static bool append_input(struct fence_agent *a, const char *format, ...)
{
        size_t n = strlen(a->input);
        va_list args;

        va_start(args, format);
        int more = vsnprintf(a->input + n, sizeof(a->input) - n, format, args);
        va_end(args);
        return more >= 0 && (size_t)more < sizeof(a->input) - n;
}

/* Appends one parameter, and returns whether it fits. The agents' library (_parse_input_stdin() in
 * fencing.py) strips trailing whitespace from a line, and then one pair of quotes around the value. A value
 * that would be altered is therefore enclosed in an additional pair of quotes. */
static bool append_parameter(struct fence_agent *a, const char *name, size_t name_length, const char *value)
{
        size_t n = strlen(value);
        bool bare =
                n == 0 || a->plugin[0] ||
                !(isspace((unsigned char)value[n - 1]) || (n > 1 && value[0] == '"' && value[n - 1] == '"'));

        return append_input(a, bare ? "%.*s=%s\n" : "%.*s=\"%s\"\n", (int)name_length, name, value);
}

/* Adds the parameters of haven-fence-disk, the agent that writes a poison pill to the shared disk. They are
 * the device, the slots of this node and the target node, and the keys that authenticate the pill. Returns
 * false if they do not fit. */
static bool add_poison_pill_parameters(struct fence_agent *a, const struct config *c, int node,
                                       const struct fencer_pill_params *pill)
{
        char hex[2 * DISK_KEY_SIZE + 1];
        bool fits = append_input(a, "device=%s\ncluster=%s\nnodes=%zu\nself=%d\nslot=%d\nlock=%s\n",
                                 config_poison_pill_device(c), c->cluster, c->node_count, pill->self, node,
                                 pill->lock);

        /* Tell the agent a timeout one second shorter than the real one, so that it can withdraw the poison
         * pill and exit before it is killed. */
        fits &= append_input(a, "reset_ms=%lld\ntimeout_ms=%lld\n", (long long)span_to_ms(c->watchdog.reset),
                             (long long)span_to_ms(span_sub(a->timeout, span_s(1))));
        for (size_t i = 0; i < pill->keys.count; i++)
                fits &= append_input(a, "seal=%s\n",
                                     sodium_bin2hex(hex, sizeof(hex), pill->keys.key[i], DISK_KEY_SIZE));
        sodium_memzero(hex, sizeof(hex));
        a->confirm = a->reboot = false;
        a->self_confirming = true;
        return fits;
}

void fence_agent_cache_key(const struct config_fence *f, const struct fencer_pill_params *pill,
                           struct fence_cache_key *ret_key)
{
        struct fence_cache_key *n = ret_key;

        memset(n, 0, sizeof(*n)); /* Clear all bytes, because fence_cache_find() uses memcmp(). */
        if (config_fence_is_poison_pill(f) && pill)
                text_copy(n->program, sizeof(n->program), pill->program);
        else if (fence_agent_plugin(f->agent))
                text_copy(n->program, sizeof(n->program), STONITH_PROGRAM);
        else
                snprintf(n->program, sizeof(n->program), "%s%s%s", f->agent[0] == '/' ? "" : AGENT_DIRECTORY,
                         f->agent[0] == '/' ? "" : "/", f->agent);
        text_copy(n->password_file, sizeof(n->password_file), f->password_file);
        text_copy(n->user, sizeof(n->user), f->user);
}

static void configure_stonith_plugin(struct fence_agent *a, const char *plugin)
{
        text_copy(a->plugin, sizeof(a->plugin), plugin);
        a->resets = a->reboot;
        a->reboot = a->confirm = false;
        a->must_list_node = true;
}

static bool add_node_parameters(struct fence_agent *a, const struct config_fence *f, const char *name)
{
        const char *plug = config_pair_value(f->plug, name), *option = config_pair_value(f->option, "plug");

        option = option ? option : config_pair_value(f->option, "port");
        if (a->plugin[0])
                return text_copy(a->plug, sizeof(a->plug), plug ? plug : name);
        if (!plug && !option && f->list_nodes)
                plug = name;
        bool fits = text_copy(a->plug, sizeof(a->plug),
                              plug     ? plug
                              : option ? option
                                       : name) ||
                    !a->must_list_node;
        return fits && (!plug || append_input(a, "plug=%s\n", plug)) &&
               append_input(a, "nodename=%s\n", name);
}

static bool configure_scsi_reservations(struct fence_agent *a, const struct config *c,
                                        const struct config_fence *f, int node)
{
        bool mpath = strcmp(fence_agent_name(f->agent), "fence_mpath") == 0;
        const char *disks = config_pair_value(f->option, "devices");
        const char *tool = config_pair_value(f->option, mpath ? "mpathpersist_path" : "sg_persist_path");
        char generated[UNFENCE_KEY_SIZE];
        const char *key =
                config_pair_value(f->option, "key") ? nullptr : config_reservation_key(c, f, node, generated);

        if (!tool)
                tool = mpath ? "mpathpersist" : "sg_persist";
        return text_copy(a->disks, sizeof(a->disks), disks ? disks : "") &&
               text_copy(a->reservation_tool, sizeof(a->reservation_tool), tool) &&
               (!key || append_input(a, "key=%s\n", key));
}

int fence_agent_prepare(const struct config *c, const struct config_fence *f, int node,
                        const struct fencer_pill_params *pill, struct fence_agent *ret_agent,
                        char text[static FENCE_AGENT_TEXT_SIZE])
{
        struct fence_agent *a = ret_agent;
        bool fits = true;

        memset(a, 0, sizeof(*a));
        text_copy(a->name, sizeof(a->name), f->name);
        fence_agent_cache_key(f, pill, &a->cache_key);
        a->timeout = f->timeout;
        a->confirm = f->confirm;
        a->reboot = f->action == FENCE_ACTION_REBOOT && !f->unfence;
        a->unfences = f->unfence;
        a->level = f->level;
        a->must_list_node = a->may_omit_node = f->list_nodes;
        if (fence_agent_plugin(f->agent))
                configure_stonith_plugin(a, fence_agent_plugin(f->agent));
        if (config_fence_is_poison_pill(f) && !pill) {
                snprintf(
                        text, FENCE_AGENT_TEXT_SIZE,
                        "cannot send a poison pill through the shared disk from this node, because the program haven-fence-disk or the cluster key is unavailable");
                return -ENOSYS;
        }
        if (config_fence_is_poison_pill(f))
                fits = add_poison_pill_parameters(a, c, node, pill);
        for (char **o = f->option; o && *o; o++)
                fits &= strchr(*o, '=') ? append_parameter(a, *o, strcspn(*o, "="), strchr(*o, '=') + 1)
                                        : append_input(a, "%s\n", *o);
        if (f->unfence && config_fence_uses_reservations(f))
                fits &= configure_scsi_reservations(a, c, f, node);
        fits &= add_node_parameters(a, f, c->node[node].name);
        if (fits)
                return 0;
        snprintf(text, FENCE_AGENT_TEXT_SIZE,
                 "the agent's options exceed the limit of %d bytes; shorten them in the fence section",
                 FENCE_AGENT_INPUT_SIZE);
        return -E2BIG;
}

/* Adds the password. A STONITH plugin gets it under two names, because the plugins differ in which one they
 * use. */
static bool add_password(struct fence_agent *a, const char *password)
{
        redact_add_secret(password, strlen(password));
        return append_parameter(a, "password", strlen("password"), password) &&
               (!a->plugin[0] || append_parameter(a, "passwd", strlen("passwd"), password));
}

int fence_agent_add_credentials(struct fence_agent *a, const struct fence_cache_entry *known,
                                char text[static FENCE_AGENT_TEXT_SIZE])
{
        const struct fence_cache_key *n = &a->cache_key;

        if (!known && !n->password_file[0] && !n->user[0])
                return 0;
        if (!known) {
                snprintf(text, FENCE_AGENT_TEXT_SIZE, "cannot read %s %.90s: timed out",
                         n->password_file[0] ? "password file" : "user",
                         n->password_file[0] ? n->password_file : n->user);
                return -ETIMEDOUT;
        }
        if (known->error) {
                text_copy(text, FENCE_AGENT_TEXT_SIZE, known->text);
                return known->error;
        }
        if (n->password_file[0] && !add_password(a, known->password)) {
                snprintf(
                        text, FENCE_AGENT_TEXT_SIZE,
                        "the agent's options exceed the limit of %d bytes; shorten them in the fence section",
                        FENCE_AGENT_INPUT_SIZE);
                return -E2BIG;
        }
        a->as_user = n->user[0] != '\0';
        a->uid = known->uid;
        a->gid = known->gid;
        return 0;
}

void fence_agent_wipe(struct fence_agent *a)
{
        explicit_bzero(a, sizeof(*a));
}

/* --- Running the agent --- */

/* A STONITH plugin of cluster-glue is called through the program stonith(8).
 *
 * Such a plugin gets its parameters from the environment. It can reset a node, switch it off, list its nodes
 * and test the device. It cannot report the power state of a node. Many plugins ignore the node name that
 * they are given, so the caller must consult the list before it switches anything. */
#define STONITH_ARGUMENTS_MAX 6
#define STONITH_VARIABLES_MAX 128

struct stonith_call {
        /* The arguments of stonith(8), without the program name, ending with NULL. */
        char *argument[STONITH_ARGUMENTS_MAX + 1];
        char *environment[STONITH_VARIABLES_MAX + 1];
        /* The storage for the strings in `environment`. It can contain a password. */
        char text[FENCE_AGENT_INPUT_SIZE];
};

/* Without these variables, stonith and the plugins log only to syslog. */
static char *const log_to_stderr[] = {"HA_LOGD=no", "HA_LOGFACILITY=none", "HA_LOGFILE=/dev/stderr",
                                      "HA_logfile=/dev/stderr", nullptr};

static void make_stonith_arguments(const struct fence_agent *a, enum fence_agent_action action,
                                   char **argument)
{
        *argument++ = "-t";
        *argument++ = (char *)a->plugin;
        *argument++ = "-E";
        if (action == AGENT_OFF) {
                *argument++ = "-T";
                *argument++ = a->resets ? "reset" : "off";
                *argument++ = (char *)a->plug;
        } else {
                *argument++ = action == AGENT_LIST ? "-l" : "-S";
        }
        *argument = nullptr;
}

/* Builds the arguments and the environment for running stonith(8). `base` is the environment that every fence
 * agent gets. `a` must outlive the result. Returns 0 or -E2BIG. */
static int stonith_build_call(const struct fence_agent *a, enum fence_agent_action action, char *const *base,
                              struct stonith_call *ret_call)
{
        char **variable = ret_call->environment, *rest = nullptr;

        make_stonith_arguments(a, action, ret_call->argument);
        while (*base)
                *variable++ = *base++;
        for (char *const *v = log_to_stderr; *v; v++)
                *variable++ = *v;
        text_copy(ret_call->text, sizeof(ret_call->text), a->input);
        for (char *line = strtok_r(ret_call->text, "\n", &rest); line;
             line = strtok_r(nullptr, "\n", &rest)) {
                if (variable == ret_call->environment + STONITH_VARIABLES_MAX)
                        return -E2BIG;
                *variable++ = line;
        }
        *variable = nullptr;
        return 0;
}

/* Returns the first error message in the output, without its prefix, or NULL. Later messages only repeat that
 * the call has failed. */
static const char *stonith_find_error(const char *output)
{
        const char *error = strstr(output, "ERROR: "), *critical = strstr(output, "CRIT: ");
        const char *at = error && (!critical || error < critical) ? error : critical;

        if (!at)
                return nullptr;
        at = strchr(at, ' ') + 1;
        /* Skip the timestamp that external plugins put before the message, as in "+Dec 27 20:58:25 ". */
        if (at[0] == '+' && strcspn(at, "\n") > strlen("+Mmm dd hh:mm:ss "))
                at += strlen("+Mmm dd hh:mm:ss ");
        return at;
}

/* Copies the last nonempty line of the file. */
static void read_last_line(int fd, char *text, size_t size)
{
        char bytes[1024];
        struct stat st;
        off_t from = fstat(fd, &st) == 0 && st.st_size > (off_t)sizeof(bytes) - 1
                             ? st.st_size - (off_t)sizeof(bytes) + 1
                             : 0;
        ssize_t n = pread(fd, bytes, sizeof(bytes) - 1, from);

        while (n > 0 && (bytes[n - 1] == '\n' || bytes[n - 1] == ' '))
                n--;
        bytes[n > 0 ? n : 0] = '\0';
        const char *line = strrchr(bytes, '\n');
        text_copy(text, size, line ? line + 1 : bytes);
}

static void on_closed(uv_handle_t *handle)
{
        struct fence_agent_call *call = handle->data;

        close(call->output);
        free(call);
}

static void finish_call(struct fence_agent_call *call, enum fence_agent_result result, const char *text)
{
        fence_agent_done_fn *on_end = call->on_end;
        void *user = call->user;

        uv_close((uv_handle_t *)&call->timer, on_closed);
        if (on_end)
                on_end(user, result, text);
}

/* Returns the agent's output, which the caller frees, or NULL if out of memory. */
static char *read_output(const struct fence_agent_call *call)
{
        char *output = malloc(OUTPUT_MAX);
        ssize_t n = output ? pread(call->output, output, OUTPUT_MAX - 1, 0) : -1;

        if (output)
                output[n > 0 ? n : 0] = '\0';
        return output;
}

/* Returns whether a line of `list`, the output of the action "list", begins with `name`. Case is ignored. The
 * name must be followed by one of the `delimiters` or by the end of the list. */
static bool list_output_has_name(const char *list, const char *name, size_t length, const char *delimiters)
{
        for (const char *line = list; *line; line += strcspn(line, "\n"), line += *line == '\n')
                if (strncasecmp(line, name, length) == 0 && strchr(delimiters, line[length]))
                        return true;
        return false;
}

static void finish_list_call(struct fence_agent_call *call)
{
        const struct fence_agent *a = call->agent;
        char *list = read_output(call), text[FENCE_AGENT_TEXT_SIZE] = "";

        if (!list) {
                finish_call(call, AGENT_FAILED, strerror(ENOMEM));
                return;
        }
        for (const char *plug = a->plug; *plug && !text[0]; plug += strspn(plug, ",")) {
                size_t n = strcspn(plug, ",");
                if (!list_output_has_name(list, plug, n, a->plugin[0] ? "\n" : ",; \t\r\n"))
                        text_format(text, sizeof(text), "the device does not list %.*s", (int)n, plug);
                plug += n;
        }
        free(list);
        finish_call(call, text[0] ? AGENT_NOT_LISTED : AGENT_DONE, text);
}

static void extract_error_message(const struct fence_agent_call *call,
                                  char cause[static FENCE_AGENT_TEXT_SIZE])
{
        char *output = call->agent->plugin[0] ? read_output(call) : nullptr;
        const char *error = output ? stonith_find_error(output) : nullptr;

        if (error)
                text_format(cause, FENCE_AGENT_TEXT_SIZE, "%.*s", (int)strcspn(error, "\n"), error);
        else
                read_last_line(call->output, cause, FENCE_AGENT_TEXT_SIZE);
        redact_secrets(cause);
        free(output);
}

static void finish_metadata_call(struct fence_agent_call *call)
{
        char *xml = read_output(call);
        enum fence_type type = xml ? fence_type_from_metadata(xml) : FENCE_TYPE_UNKNOWN;

        free(xml);
        if (type == FENCE_TYPE_UNKNOWN)
                finish_call(call, AGENT_FAILED,
                            "the fence agent did not print valid XML for the action 'metadata'");
        else
                finish_call(call, type == FENCE_TYPE_POWER ? AGENT_DONE : AGENT_NOT_POWER_DEVICE, "");
}

static void on_exit_status(void *user, int status)
{
        struct fence_agent_call *call = user;
        char message[FENCE_AGENT_TEXT_SIZE], how[CHILD_STATUS_TEXT_SIZE], text[FENCE_AGENT_TEXT_SIZE];
        enum fence_agent_result result = AGENT_FAILED;

        call->child = nullptr;
        if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
                result = AGENT_DONE;
        else if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_STATUS_NODE_OFF &&
                 call->action == AGENT_STATUS && !call->agent->plugin[0])
                result = AGENT_NODE_IS_OFF;
        if (result == AGENT_DONE && call->action == AGENT_METADATA) {
                finish_metadata_call(call);
                return;
        }
        if (result == AGENT_DONE && call->action == AGENT_LIST) {
                finish_list_call(call);
                return;
        }
        extract_error_message(call, message);
        text_format(text, sizeof(text), "%s%s%s", child_status_format(status, how), message[0] ? ": " : "",
                    message);
        finish_call(call, result, text);
}

static void on_timeout(uv_timer_t *timer)
{
        struct fence_agent_call *call = timer->data;
        char text[FENCE_AGENT_TEXT_SIZE], time[SPAN_TEXT_SIZE];

        child_abandon_and_kill(call->child, 0);
        call->child = nullptr;
        snprintf(text, sizeof(text), "the agent timed out after %s", span_format(call->agent->timeout, time));
        finish_call(call, AGENT_FAILED, text);
}

/* Returns a memfd with the agent's input, or a negative errno. A pipe would have to be serviced while the
 * agent reads, and a regular file would depend on a disk. */
static int create_input_memfd(const struct fence_agent *a, enum fence_agent_action action)
{
        auto_close int fd = memfd_create("fence-input", MFD_CLOEXEC);

        if (fd == -1)
                return -errno;
        if (dprintf(fd, "action=%s\n%s", fence_agent_action_name(action),
                    action == AGENT_METADATA || a->plugin[0] ? "" : a->input) < 0 ||
            lseek(fd, 0, SEEK_SET) == -1)
                return -errno;
        return take_fd(&fd);
}

/* A shell script that verifies that each disk has a SCSI reservation. $0 is the query tool, and $1 is the
 * list of disks.
 *
 * This is needed because fence_scsi and fence_mpath report a node as "off" whenever its key is not
 * registered. A missing key blocks the node's writes only if the disk is also reserved. Each query is tried
 * twice, because the first command after a change can fail with a SCSI unit attention. */
static const char verify_reservation_script[] =
        "set -f; IFS=', '; for disk in $1; do"
        " answer=$(\"$0\" -i -r -d \"$disk\" 2>/dev/null) || answer=$(\"$0\" -i -r -d \"$disk\") || exit 1;"
        " case $answer in *[Rr]egistrants*) ;;"
        " *) echo \"$disk has no SCSI reservation, so a fenced node can still write to it\"; exit 1;; esac; done";

/* Starts the program, through setpriv(1) if it must run as another user. `arguments` has at most
 * STONITH_ARGUMENTS_MAX entries. */
static int spawn_as_agent_user(struct fence_agent_call *call, uv_loop_t *loop, int input, const char *program,
                               char *const *arguments, char *const *environment)
{
        enum { SETPRIV_WORDS = 6 };
        const struct fence_agent *a = call->agent;
        char uid[32], gid[32];
        char *argv[SETPRIV_WORDS + 1 + STONITH_ARGUMENTS_MAX + 1] = {
                "/usr/bin/setpriv", uid, gid, "--clear-groups", "--no-new-privs", "--inh-caps=-all",
                (char *)program};
        const struct child_setup setup = {.loop = loop,
                                          .argv = a->as_user ? argv : argv + SETPRIV_WORDS,
                                          .environment = environment,
                                          .stdin_fd = input,
                                          .output_fd = call->output,
                                          .extra_fd = -1,
                                          .on_exit = on_exit_status,
                                          .user = call};

        for (size_t i = 0; arguments[i]; i++)
                argv[SETPRIV_WORDS + 1 + i] = arguments[i];
        snprintf(uid, sizeof(uid), "--reuid=%u", a->uid);
        snprintf(gid, sizeof(gid), "--regid=%u", a->gid);
        return child_start(&setup, &call->child);
}

static int spawn_agent(struct fence_agent_call *call, uv_loop_t *loop, int input)
{
        const struct fence_agent *a = call->agent;
        char *const environment[] = {CHILD_PATH_VARIABLE, "LC_ALL=C",
                                     a->readiness_check ? "HAVEN_READINESS_CHECK=1" : nullptr, nullptr};
        struct stonith_call legacy;

        if (call->action == AGENT_VERIFY_RESERVATION)
                return spawn_as_agent_user(call, loop, input, "/bin/sh",
                                           (char *[]){"-c", (char *)verify_reservation_script,
                                                      (char *)a->reservation_tool, (char *)a->disks, nullptr},
                                           environment);
        if (!a->plugin[0])
                return spawn_as_agent_user(call, loop, input, a->cache_key.program, (char *[]){nullptr},
                                           environment);
        /* A plugin reopens /dev/stderr for its log, so O_APPEND is needed to keep the writers from
         * overwriting each other. */
        if (fcntl(call->output, F_SETFL, O_APPEND) == -1)
                return -errno;
        int error = stonith_build_call(a, call->action, environment, &legacy);
        if (!error)
                error = spawn_as_agent_user(call, loop, input, a->cache_key.program, legacy.argument,
                                            legacy.environment);
        explicit_bzero(&legacy, sizeof(legacy));
        return error;
}

int fence_agent_start(uv_loop_t *loop, const struct fence_agent *a, enum fence_agent_action action,
                      fence_agent_done_fn *on_end, void *user, struct fence_agent_call **ret_call)
{
        struct fence_agent_call *call = calloc(1, sizeof(*call));
        auto_close int input = create_input_memfd(a, action);

        if (!call || input < 0) {
                free(call);
                return input < 0 ? input : -ENOMEM;
        }
        *call = (struct fence_agent_call){.agent = a, .action = action, .on_end = on_end, .user = user};
        call->output = memfd_create("fence-output", MFD_CLOEXEC);
        int error = call->output == -1 ? -errno : spawn_agent(call, loop, input);
        if (error) {
                cleanup_close(&call->output);
                free(call);
                return error;
        }
        uv_timer_init(loop, &call->timer);
        call->timer.data = call;
        uv_timer_start(&call->timer, on_timeout, (uint64_t)span_to_ms(a->timeout), 0);
        *ret_call = call;
        return 0;
}

void fence_agent_cancel(struct fence_agent_call *call)
{
        call->on_end = nullptr;
        if (call->child)
                child_abandon_and_kill(call->child, 0);
        call->child = nullptr;
        uv_close((uv_handle_t *)&call->timer, on_closed);
}
