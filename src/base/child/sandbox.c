/* Switches a helper process to an unprivileged user and drops its capabilities. */
#include "base/child/sandbox.h"

#include "base/child/pre_exec.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/system/privilege.h"
#include "base/text.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#define URGENT_NICE_LEVEL (-15)
#define NO_CAPABILITY     64 /* Higher than any capability number of the kernel. */
/* The limit on open descriptors. It is high because each concurrent health check needs a socket. */
#define DESCRIPTORS_MAX 65536

/* Looks for the users `haven` and `nobody` in /etc/passwd, and prefers `haven` if both exist. */
int sandbox_find_user(uid_t *ret_uid, gid_t *ret_gid)
{
        auto_fclose FILE *passwd = file_open_stream("/etc/passwd");
        const struct passwd *entry;
        int r = -ENOENT;

        if (passwd == nullptr)
                return -errno;
        while ((entry = fgetpwent(passwd)) != nullptr) {
                bool own = strcmp(entry->pw_name, "haven") == 0;

                if (!own && strcmp(entry->pw_name, "nobody") != 0)
                        continue;
                *ret_uid = entry->pw_uid;
                *ret_gid = entry->pw_gid;
                r = 0;
                if (own)
                        break;
        }
        return r;
}

/* Removes all capabilities except `left` from the bounding set, and switches to the unprivileged user. A
 * program that this process executes later can still gain the capability `left` from its file capabilities.
 * Pass NO_CAPABILITY to remove all capabilities. Returns 0 or a negative errno. */
static int drop_root(unsigned long left)
{
        uid_t uid = 0;
        gid_t gid = 0;
        int r = sandbox_find_user(&uid, &gid);

        if (r != 0)
                return r;
        if (uid == 0)
                return -EPERM;
        /* The loop ends with EINVAL after the last capability that this kernel supports. */
        for (unsigned long cap = 0; cap == left || prctl(PR_CAPBSET_DROP, cap, 0, 0, 0) == 0; cap++)
                ;
        if (setgroups(0, nullptr) == -1 || setresgid(gid, gid, gid) == -1 || setresuid(uid, uid, uid) == -1)
                return -errno;
        return getuid() == 0 || geteuid() == 0 ? -EPERM : 0;
}

void sandbox_set_limits(void)
{
        struct rlimit no_core = {0, 0};
        struct rlimit files;

        setrlimit(RLIMIT_CORE, &no_core);
        if (getrlimit(RLIMIT_NOFILE, &files) == -1)
                return;
        files.rlim_cur = files.rlim_max < DESCRIPTORS_MAX ? files.rlim_max : DESCRIPTORS_MAX;
        setrlimit(RLIMIT_NOFILE, &files);
}

static int drop_privileges(unsigned long left)
{
        pre_exec_reset_scheduling();
        sandbox_set_limits();
        int r = geteuid() == 0 || getuid() == 0 ? drop_root(left) : 0;
        if (r != 0)
                return r;
        (void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
        return privilege_keep_only(0) == -1 ? -errno : 0;
}

int sandbox_enter_for_commands(void)
{
        return drop_privileges(CAP_NET_RAW);
}

int sandbox_enter(void)
{
        int r = drop_privileges(NO_CAPABILITY);

        if (r != 0)
                return r;
        return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == -1 ? -errno : 0;
}

int sandbox_enter_urgent(void)
{
        char level[8];

        (void)setpriority(PRIO_PROCESS, 0, URGENT_NICE_LEVEL);
        /* If the kernel schedules by session (autogroup, see sched(7)), the level above counts only within the
         * session. Raise the session too, unless it belongs to another program. */
        text_format(level, sizeof(level), "%d", URGENT_NICE_LEVEL);
        if (getsid(0) == getpid())
                (void)file_write_value("/proc/self/autogroup", level);
        return sandbox_enter();
}
