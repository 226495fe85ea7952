/* Imports sbd as haven's watchdog and poison pill and, with an even number of nodes, as a quorum disk. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool element_is_sbd(const struct directive *e)
{
        return element_is_stonith(e) &&
               text_list_contains("external/sbd,sbd,fence_sbd", element_attribute(e, "type"));
}

/* Returns a variable from sbd's configuration file, which is a list of shell assignments, or NULL if it is
 * not set. */
static const char *read_sbd_setting(struct pcm_importer *p, const char *name)
{
        static const char *const usual[] = {"/etc/sysconfig/sbd", "/etc/default/sbd"};
        const char *found = NULL;

        for (size_t i = 0; i < ARRAY_SIZE(usual) && !p->sbd_file; i++)
                p->sbd_file = access(usual[i], R_OK) == 0 ? usual[i] : NULL;
        char *text = p->sbd_file ? import_read_file(p->im, p->sbd_file) : NULL;
        for (char *line; text && (line = strsep(&text, "\n"));) {
                line += strspn(line, " \t");
                if (strncmp(line, name, strlen(name)) != 0 || line[strlen(name)] != '=')
                        continue;
                line += strlen(name) + 1;
                bool quoted = *line == '"' || *line == '\'';
                found = arena_strndup(&p->im->arena, line + quoted,
                                      strcspn(line + quoted, quoted ? "\"'" : " \t"));
        }
        return found && *found ? found : NULL;
}

void pcm_convert_watchdog(struct pcm_importer *p)
{
        if (p->has_watchdog)
                return;
        const char *device = read_sbd_setting(p, "SBD_WATCHDOG_DEV");
        struct import_item *w = import_add_section(p->im, NULL, "watchdog", NULL);
        if (device && strcmp(device, "/dev/watchdog") != 0)
                import_set_value(p->im, w, "device", "%s", device);
        p->has_watchdog = true;
        import_add_remark(
                p->im, REMARK_CHANGED, p->location, w,
                "sbd's watchdog became a 'watchdog' section with haven's default timeout of 10s; disable the sbd service before you "
                "start havend, because only one program can open the watchdog device");
}

void pcm_convert_sbd_device(struct pcm_importer *p, struct import_item *fence, struct directive *e)
{
        struct import *im = p->im;
        const char *id = element_attribute(e, "id"), *list = element_parameter(e, "sbd_device"),
                   *action = pcm_fencing_property(p, "action");

        list = list ? list : element_parameter(e, "devices");
        list = list ? list : read_sbd_setting(p, "SBD_DEVICE");
        size_t length = list ? strcspn(list, ";, ") : 0;
        const char *device = length ? arena_strndup(&im->arena, list, length) : "DEVICE";
        const struct import_item *option =
                import_append_value(im, fence, "option", arena_format(&im->arena, "device=%s", device));
        if (!length)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, e->location, option,
                        "replace DEVICE with the shared disk of fence device %s; alternatively, repeat the import with a copy of "
                        "/etc/sysconfig/sbd or /etc/default/sbd as an additional argument",
                        id);
        else if (list[length + strspn(list + length, ";, ")])
                import_add_remark(
                        im, REMARK_CHANGED, e->location, fence,
                        "fence device %s uses several disks, but haven uses only the first, %.200s; while that disk is unavailable, haven "
                        "cannot send a poison pill. Use a mirrored or multipath disk",
                        id, device);
        if (action && strcmp(action, "reboot") != 0)
                import_add_remark(
                        im, REMARK_CHANGED, e->location, fence,
                        "fence device %s: the fencing action is '%.30s' in Pacemaker, but haven's poison pill always reboots the node",
                        id, action);
        import_add_remark(
                im, REMARK_CHANGED, e->location, fence,
                "fence device %s became haven's poison pill (agent = disk), which has its own disk format. After you have stopped sbd on all "
                "nodes, run 'haven disk init %.200s --force' once; that command erases sbd's data on the disk",
                id, device);
        pcm_convert_watchdog(p);
        if (p->node_count % 2 || p->arbiter)
                return;
        p->arbiter = import_add_section(im, NULL, "arbiter", "disk");
        import_set_value(im, p->arbiter, "device", "%s", device);
        import_add_remark(
                im, REMARK_CHANGED, e->location, p->arbiter,
                "the disk of fence device %s is also the quorum tiebreaker ('arbiter disk'): after a network partition, only the side "
                "that obtains the disk's vote runs groups",
                id);
}
