#include "scene.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

struct play p;

void sh(int node, const char *text)
{
        char command[1024];

        text_format(command, sizeof(command), "set -e; cd '%s'; %s", p.node[node].path, text);
        if (system(command) != 0)
                fail_msg("%s", text);
}

void use_file_events(void)
{
        auto_close int fd = fanotify_init(FAN_CLOEXEC, 0);

        if (fd == -1 && errno == ENOSYS)
                skip();
        p.watches = true;
}

void require_trusted_attributes(void)
{
        if (setxattr(p.place, "trusted.haven.test", "", 0, 0) == -1 && (errno == EPERM || errno == ENOTSUP))
                skip();
}

bool has(int node, const char *text, bool in_tree)
{
        char command[1024];

        text_format(command, sizeof(command), "grep -rqs '%s' '%s'", text,
                    in_tree ? p.node[node].path : p.node[node].m.tree.work_path);
        return system(command) == 0;
}

bool is_aside(int node, const char *text)
{
        char command[1024];

        text_format(command, sizeof(command), "grep -rqs '%s' '%s/aside'", text,
                    p.node[node].m.tree.work_path);
        return system(command) == 0;
}

int scene_begin(void **state)
{
        play_begin(&p);
        sh(0, "mkdir a b; echo one >a/x; echo two >b/y");
        play_lead(&p, 0);
        play_level(&p);
        return 0;
}

static thread_local int clock_offset_s, clock_step_s;

int real_clock_gettime(clockid_t clock, struct timespec *ret_time) __asm__("__real_clock_gettime");
int advanced_clock_gettime(clockid_t clock, struct timespec *ret_time) __asm__("__wrap_clock_gettime");

int advanced_clock_gettime(clockid_t clock, struct timespec *ret_time)
{
        int result = real_clock_gettime(clock, ret_time);

        clock_offset_s += clock_step_s;
        ret_time->tv_sec += clock_offset_s;
        return result;
}

void advance_clocks(int seconds)
{
        if (sizeof(long) < 8)
                skip();
        clock_offset_s += seconds;
}

void scan_slowly(void)
{
        advance_clocks(0);
        clock_step_s = 1;
        (void)primary_scan_full(&p.node[0].lead);
        clock_step_s = 0;
}

int scene_end(void **state)
{
        clock_offset_s = 0;
        play_end(&p);
        return 0;
}

void look_into(const char *dir)
{
        usleep(20000);
        path_set_add_dir(&p.node[0].m.dirty_paths, dir);
        primary_scan_and_publish(&p.node[0].lead);
}

bool scene_choose(int argc, char **argv)
{
        if (argc > 1)
                cmocka_set_test_filter(argv[1]);
        return geteuid() == 0;
}

struct cost cost_since(struct cost before)
{
        char text[512] = "";

        assert_true(file_read("/proc/thread-self/io", text, sizeof(text) - 1) > 0);
        return (struct cost){.read = strtoull(strstr(text, "rchar:") + 6, nullptr, 10) - before.read,
                             .written = strtoull(strstr(text, "wchar:") + 6, nullptr, 10) - before.written};
}
