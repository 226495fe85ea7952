/* Finds and signals cgroups (cgroup_tree.h). */
#include "base/system/cgroup_tree.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"

#include <fts.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define UNIFIED_ROOT "/sys/fs/cgroup"
#define HYBRID_ROOT  "/sys/fs/cgroup/unified"

void cgroup_tree_directory(const char *control_group, char *directory, size_t size)
{
        bool is_unified = access(UNIFIED_ROOT "/cgroup.procs", F_OK) == 0;

        text_format(directory, size, "%s%s", is_unified ? UNIFIED_ROOT : HYBRID_ROOT, control_group);
}

const char *cgroup_tree_control_group(const char *directory)
{
        if (path_is_within(directory, HYBRID_ROOT))
                return directory + strlen(HYBRID_ROOT);
        return path_is_within(directory, UNIFIED_ROOT) ? directory + strlen(UNIFIED_ROOT) : "";
}

static void signal_members(const char *directory, int signal_number)
{
        auto_fclose FILE *members = file_open_stream(PATH_FORMAT("%s/cgroup.procs", directory));
        int pid;

        while (members && fscanf(members, "%d", &pid) == 1)
                if (pid > 1) /* A process outside this PID namespace is listed as 0. */
                        kill(pid, signal_number);
}

void cgroup_tree_signal(const char *directory, int signal_number)
{
        FTS *tree = fts_open((char *[]){(char *)directory, nullptr}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_NOSTAT,
                             nullptr);

        if (!tree)
                return;
        for (const FTSENT *entry; (entry = fts_read(tree));)
                if (entry->fts_info == FTS_D)
                        signal_members(entry->fts_path, signal_number);
        fts_close(tree);
}
