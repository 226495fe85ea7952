/* Imports sbd as haven's watchdog and poison pill and, with an even number of nodes, as a quorum disk. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool element_is_sbd(const struct directive *e)
{
        return element_is_stonith(e) && text_has_word("external/sbd,sbd,fence_sbd", element_get(e, "type"));
}

/* Returns a variable from sbd's configuration file, which is a list of shell assignments, or NULL if it is
 * not set. */
static const char *sbd_setting(struct pcm *p, const char *name)
{
        static const char *const usual[] = {"/etc/sysconfig/sbd", "/etc/default/sbd"};
        const char *found = NULL;

        for (size_t i = 0; i < COUNT(usual) && !p->sbd_file; i++)
                p->sbd_file = access(usual[i], R_OK) == 0 ? usual[i] : NULL;
        char *text = p->sbd_file ? import_read(p->im, p->sbd_file) : NULL;
        for (char *line; text && (line = strsep(&text, "\n"));) {
                line += strspn(line, " \t");
                if (strncmp(line, name, strlen(name)) != 0 || line[strlen(name)] != '=')
                        continue;
                line += strlen(name) + 1;
                bool quoted = *line == '"' || *line == '\'';
                found = arena_text(&p->im->arena, line + quoted,
                                   strcspn(line + quoted, quoted ? "\"'" : " \t"));
        }
        return found && *found ? found : NULL;
}

void pcm_draft_watchdog(struct pcm *p)
{
        if (p->watchdog)
                return;
        const char *device = sbd_setting(p, "SBD_WATCHDOG_DEV");
        struct item *w = item_section(p->im, NULL, "watchdog", NULL);
        if (device && strcmp(device, "/dev/watchdog") != 0)
                item_set(p->im, w, "device", "%s", device);
        p->watchdog = true;
        remark(p->im, REMARK_OTHER, p->at, w,
               "sbd's watchdog became a 'watchdog' section with haven's default timeout of 10s; disable the sbd service before you "
               "start havend, because only one program can open the watchdog device");
}

void pcm_draft_pill(struct pcm *p, struct item *fence, struct directive *e)
{
        struct import *im = p->im;
        const char *id = element_get(e, "id"), *list = element_parameter(e, "sbd_device"),
                   *action = pcm_fencing_property(p, "action");

        list = list ? list : element_parameter(e, "devices");
        list = list ? list : sbd_setting(p, "SBD_DEVICE");
        size_t length = list ? strcspn(list, ";, ") : 0;
        const char *device = length ? arena_text(&im->arena, list, length) : "DEVICE";
        const struct item *option =
                item_add(im, fence, "option", arena_format(&im->arena, "device=%s", device));
        if (!length)
                remark(im, REMARK_WRITE, e->at, option,
                       "replace DEVICE with the shared disk of fence device %s; alternatively, repeat the import with a copy of "
                       "/etc/sysconfig/sbd or /etc/default/sbd as an additional argument",
                       id);
        else if (list[length + strspn(list + length, ";, ")])
                remark(im, REMARK_OTHER, e->at, fence,
                       "fence device %s uses several disks, but haven uses only the first, %.200s; while that disk is unavailable, haven "
                       "cannot send a poison pill. Use a mirrored or multipath disk",
                       id, device);
        if (action && strcmp(action, "reboot") != 0)
                remark(im, REMARK_OTHER, e->at, fence,
                       "fence device %s: the fencing action is '%.30s' in Pacemaker, but haven's poison pill always reboots the node",
                       id, action);
        remark(im, REMARK_OTHER, e->at, fence,
               "fence device %s became haven's poison pill (agent = disk), which has its own disk format. After you have stopped sbd on all "
               "nodes, run 'haven disk init %.200s --force' once; that command erases sbd's data on the disk",
               id, device);
        pcm_draft_watchdog(p);
        if (p->node_count % 2 || p->arbiter)
                return;
        p->arbiter = item_section(im, NULL, "arbiter", "disk");
        item_set(im, p->arbiter, "device", "%s", device);
        remark(im, REMARK_OTHER, e->at, p->arbiter,
               "the disk of fence device %s is also the quorum tiebreaker ('arbiter disk'): after a network partition, only the side "
               "that obtains the disk's vote runs groups",
               id);
}
