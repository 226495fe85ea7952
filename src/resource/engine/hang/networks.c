/* Finds and enters the network namespaces of containers (survey.h). A namespace is never kept open, because that would
 * keep its interfaces after the container has exited. */
#include "resource/engine/hang/survey.h"

#include "base/cleanup.h"
#include "base/path.h"
#include "resource/engine/hang/diagnosis.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>

#define NETWORK_PATH(pid) PATH_FORMAT("/proc/%d/ns/net", pid)

static ino_t identify_network(pid_t pid)
{
        struct stat st;

        return stat(NETWORK_PATH(pid), &st) == 0 ? st.st_ino : 0;
}

bool survey_identify_networks(struct survey *s)
{
        bool is_complete = true;

        for (int i = 0; i < s->program_count; i++) {
                if (!s->program[i].container[0])
                        continue;
                s->activity[i].network = identify_network(s->activity[i].member);
                is_complete &= s->activity[i].network != 0;
        }
        return is_complete;
}

bool survey_has_own_network(const struct survey *s, int program)
{
        ino_t network = s->activity[program].network;

        for (int i = 0; network && i < program; i++)
                if (s->activity[i].network == network)
                        return false;
        return network && network != identify_network(getpid());
}

/* The main thread, which has the process's ID, always stays in the node's namespace. */
bool survey_enter_network(const struct survey *s, int program)
{
        auto_close int fd =
                open(NETWORK_PATH(program == HANG_NOBODY ? getpid() : s->activity[program].member),
                     O_RDONLY | O_CLOEXEC);

        return fd != -1 && setns(fd, CLONE_NEWNET) == 0;
}
