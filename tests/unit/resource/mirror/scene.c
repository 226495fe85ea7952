#include "scene.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/xattr.h>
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

int scene_end(void **state)
{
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
        return (struct cost){.read = strtoull(strstr(text, "rchar:") + 6, NULL, 10) - before.read,
                             .written = strtoull(strstr(text, "wchar:") + 6, NULL, 10) - before.written};
}
