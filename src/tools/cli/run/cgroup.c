/* Keeps track of all processes of a command that `haven run` or `haven lock` starts.
 *
 * The command runs in a cgroup below havend's, so that havend can kill it even if the supervising `haven`
 * process (the client) is killed or suspended. If the client has permission, it creates that cgroup itself.
 * Otherwise it asks havend to move the command into a cgroup. In the second case the client cannot write to
 * cgroup.kill, so it kills the command's remaining processes one by one. */
#include "tools/cli/run/run.h"

#include "api/library/run_commands.h"
#include "api/library/status_file.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "state/paths.h"
#include "tools/cli/connection.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* timeout for havend to move the command into a cgroup; long enough to outlast a restart of haven-core */
#define CGROUP_REQUEST_TIMEOUT_S 10
#define RETRY_US                 50000

/* Reads a member of the status file (`struct status_file`) that libhaven does not expose. */
static bool read_status_file_member(const char *directory, void *member, size_t size, off_t offset)
{
        return file_read_at(PATH_FORMAT("%s/" STATUS_FILE_NAME, directory), member, size, offset) == 0;
}

bool run_node_has_lease(const char *directory)
{
        instant until = {0};

        return read_status_file_member(directory, &until.us, sizeof(until.us),
                                       offsetof(struct status_file, until_us)) &&
               instant_before(instant_now(), until);
}

/* Creates a cgroup for the command below havend's, and stores its path in c->cgroup. Leaves c->cgroup empty
 * if havend has no cgroup, or if this user may not create one there. */
void run_cgroup_create(struct run_child *c, const char *directory, const char *name)
{
        char root[STATUS_FILE_PATH_SIZE];

        c->cgroup[0] = '\0';
        if (!read_status_file_member(directory, root, sizeof(root),
                                     offsetof(struct status_file, cgroup_root)) ||
            root[0] == '\0')
                return;
        root[sizeof(root) - 1] = '\0';
        run_commands_cgroup_path(root, name, c->cgroup);
        if (mkdir(c->cgroup, 0755) == -1 && errno != EEXIST) {
                c->cgroup[0] = '\0';
                return;
        }
        size_t used = strlen(c->cgroup);
        snprintf(c->cgroup + used, sizeof(c->cgroup) - used, "/%d", (int)getpid());
        rmdir(c->cgroup); /* An earlier process with this PID may have left the cgroup behind. */
        if (mkdir(c->cgroup, 0755) == -1)
                c->cgroup[0] = '\0';
}

/* Asks havend to move this process into a cgroup; havend identifies the process by its connection. Returns
 * the response, or NULL if there is none or havend has too many clients. */
static json_t *request_cgroup(const char *socket, const char *name)
{
        struct control_connection c;

        if (cli_connection_open(&c, socket, true) != CLI_OK)
                return NULL;
        json_t *answer =
                connection_request(&c, json_pack("{s:s}", "confine", name), CGROUP_REQUEST_TIMEOUT_S);
        connection_close(&c);
        const char *code = json_string_value(json_object_get(answer, "code"));
        if (code && strcmp(code, "busy") == 0) {
                json_decref(answer);
                return NULL;
        }
        return answer;
}

enum run_cgroup_result run_cgroup_enter(const struct run_child *c, const char *directory, const char *name,
                                        char *why, size_t size)
{
        instant deadline = instant_add(instant_now(), span_s(CGROUP_REQUEST_TIMEOUT_S));
        char socket[600];
        json_t *answer;

        if (c->cgroup[0] && file_write_value(PATH_FORMAT("%s/cgroup.procs", c->cgroup), "0") == 0)
                return RUN_CGROUP_ENTERED;
        snprintf(socket, sizeof(socket), "%s/" PATH_LOCKS_SOCKET, directory);
        while (!(answer = request_cgroup(socket, name))) {
                if (instant_reached(instant_now(), deadline))
                        return RUN_CGROUP_NO_RESPONSE;
                usleep(RETRY_US);
        }
        bool confined = json_is_true(json_object_get(answer, "ok"));
        const char *error = json_string_value(json_object_get(answer, "error"));
        /* A havend that supports this request includes the member "confine" in its response. Without that
         * member, the error only means that havend is too old. */
        text_copy(
                why, size,
                error && json_object_get(answer, "confine")
                        ? error
                        : "the running havend is too old to track the command in a cgroup; run 'haven restart' to switch to "
                          "the installed version");
        json_decref(answer);
        return confined ? RUN_CGROUP_ENTERED : RUN_CGROUP_FAILED;
}

void run_cgroup_kill(const struct run_child *c)
{
        if (c->cgroup[0])
                (void)file_write_value(PATH_FORMAT("%s/cgroup.kill", c->cgroup), "1");
}

void run_cgroup_cleanup(struct run_child *c)
{
        struct timespec moment = {.tv_nsec = 1000000};

        if (!c->cgroup[0])
                run_kill_orphans(c);
        /* Killed processes take a moment to leave the cgroup. */
        for (int i = 0; c->cgroup[0] && rmdir(c->cgroup) == -1 && errno == EBUSY && i < 1000; i++)
                nanosleep(&moment, NULL);
        if (c->cgroup[0]) {
                *strrchr(c->cgroup, '/') = '\0';
                rmdir(c->cgroup); /* This fails, harmlessly, while other commands use the parent cgroup. */
                c->cgroup[0] = '\0';
        }
}
