/* Parses /proc/PID/mountinfo into a table, and finds mounts by mount point or device. */
#include "base/system/mount_table.h"

#include "base/file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

char *mount_unescape_path(char *text)
{
        char *to = text;

        for (const char *from = text; *from; to++)
                if (from[0] == '\\' && from[1] >= '0' && from[1] <= '3' && from[2] && from[3]) {
                        *to = (char)((from[1] - '0') * 64 + (from[2] - '0') * 8 + (from[3] - '0'));
                        from += 4;
                } else {
                        *to = *from++;
                }
        *to = '\0';
        return text;
}

/* Parses one line of mountinfo, for example:
 *   36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw,errors=continue */
static bool parse_mountinfo_line(char *line, struct mount_entry *e)
{
        char *word[6], *rest = line, *after;
        unsigned major, minor;

        for (int i = 0; i < 6; i++)
                if (!(word[i] = strsep(&rest, " ")))
                        return false;
        after = rest && rest[0] == '-' && rest[1] == ' ' ? rest : rest ? strstr(rest, " - ") : nullptr;
        if (!after || sscanf(word[2], "%u:%u", &major, &minor) != 2)
                return false;
        after += after == rest ? 2 : 3;
        char *type = strsep(&after, " "), *source = strsep(&after, " "), *super = strsep(&after, " ");
        *e = (struct mount_entry){.id = atoi(word[0]),
                                  .parent = atoi(word[1]),
                                  .device = makedev(major, minor),
                                  .point = mount_unescape_path(word[4]),
                                  .options = word[5],
                                  .type = type,
                                  .source = source ? mount_unescape_path(source) : "",
                                  .super_options = super ? super : ""};
        return true;
}

int mount_table_read(const char *path, struct mount_table *ret_table)
{
        struct mount_table t = {0};
        size_t lines = 1;
        char *rest, *line;

        ssize_t n = file_read_all(path, SSIZE_MAX, &t.text);
        if (n == -ENOMEM)
                abort();
        if (n < 0)
                return (int)n;
        for (const char *c = t.text; *c; c++)
                lines += *c == '\n';
        t.entry = calloc(lines, sizeof(*t.entry));
        if (!t.entry)
                abort();
        rest = t.text;
        while ((line = strsep(&rest, "\n")))
                t.count += line[0] && parse_mountinfo_line(line, &t.entry[t.count]);
        *ret_table = t;
        return 0;
}

void mount_table_free(struct mount_table *t)
{
        free(t->entry);
        free(t->text);
        *t = (struct mount_table){0};
}

bool mount_matches_device(const struct mount_entry *e, dev_t device)
{
        struct stat st;

        if (e->device == device)
                return true;
        return major(e->device) == 0 && strncmp(e->source, "/dev/", 5) == 0 && stat(e->source, &st) == 0 &&
               S_ISBLK(st.st_mode) && st.st_rdev == device;
}

const struct mount_entry *mount_find_by_path(const struct mount_table *t, const char *point)
{
        for (size_t i = t->count; i > 0; i--)
                if (strcmp(t->entry[i - 1].point, point) == 0)
                        return &t->entry[i - 1];
        return nullptr;
}

const struct mount_entry *mount_find_by_device(const struct mount_table *t, dev_t device)
{
        for (size_t i = t->count; i > 0; i--)
                if (mount_matches_device(&t->entry[i - 1], device))
                        return &t->entry[i - 1];
        return nullptr;
}
