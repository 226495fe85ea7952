/* Imports DRBD from a Pacemaker configuration. Pacemaker has a promotable clone of linbit:drbd and separate
 * resources that use the disk, whereas haven has both in one group. The backing disk is read from DRBD's own
 * resource files. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WORDS 8

/* The settings from a DRBD resource file. A missing setting is NULL. */
struct drbd_words {
        const char *disk, *device, *port, *meta;
        const char *alias;  /* from "device ALIAS minor N" */
        const char *volume; /* the first volume; no other is imported */
        bool differs, more; /* the nodes have different disks; there are several volumes */
};

struct pcm_disk {
        struct directive *e;
        const char *resource;
        const char *by_name; /* udev's link to the device */
        struct drbd_words words;
};

/* Returns the next word or one of "{", "}" and ";", or NULL at the end. */
static const char *next_word(struct import *im, const char **at)
{
        const char *s = *at;

        for (s += strspn(s, " \t\r\n"); *s == '#'; s += strspn(s, " \t\r\n"))
                s += strcspn(s, "\n");
        if (!*s)
                return NULL;
        bool quoted = *s == '"', sign = strchr("{};", *s) != NULL;
        s += quoted;
        size_t n = sign ? 1 : strcspn(s, quoted ? "\"" : " \t\r\n{};#");
        *at = s + n + (quoted && s[n]);
        return arena_text(&im->arena, s, n);
}

static void take_words(struct import *im, struct drbd_words *f, size_t count, const char *word[static WORDS])
{
        const char *last = word[count - 1], *colon = strrchr(last, ':');

        if (strcmp(word[0], "disk") == 0) {
                f->differs |= f->disk && strcmp(f->disk, last) != 0;
                f->disk = f->disk ? f->disk : last;
        } else if (strcmp(word[0], "device") == 0) {
                bool minor = strcmp(word[count - 2], "minor") == 0;
                f->device = minor ? arena_format(&im->arena, "/dev/drbd%s", last) : word[1];
                f->alias = minor && count > 3 ? word[1] : NULL;
        } else if (strcmp(word[0], "meta-disk") == 0 || strcmp(word[0], "flexible-meta-disk") == 0) {
                f->meta = word[1];
        } else if (strcmp(word[0], "address") == 0 && colon) {
                f->port = colon + 1;
        }
}

static void read_words(struct import *im, const char *text, const char *resource, struct drbd_words *f)
{
        const char *word[WORDS], *w;
        size_t count = 0;
        /* `other_volume` is the brace depth of a later volume whose block is being skipped, or 0. */
        int depth = 0, other_volume = 0;
        bool ours = false;

        while ((w = next_word(im, &text))) {
                if (!*w || !strchr("{};", *w) || w[1]) {
                        if (count < WORDS)
                                word[count++] = w;
                        continue;
                }
                if (*w == '{' && depth++ == 0)
                        ours = count > 1 && strcmp(word[0], "resource") == 0 &&
                               strcmp(word[1], resource) == 0;
                if (ours && count > 1 && *w == '{' && strcmp(word[0], "volume") == 0) {
                        f->volume = f->volume ? f->volume : word[1];
                        other_volume = strcmp(f->volume, word[1]) != 0 ? depth : 0;
                        f->more |= other_volume != 0;
                } else if (ours && count > 1 && *w != '{' && !other_volume) {
                        take_words(im, f, count, word);
                }
                if (*w == '}' && depth-- == other_volume)
                        other_volume = 0;
                count = 0;
        }
}

/* Reads the resource's settings from the files on the command line, or else from /etc/drbd.d/RESOURCE.res on
 * this machine. */
static void find_words(struct pcm *p, const char *resource, struct drbd_words *f)
{
        const char *usual = arena_format(&p->im->arena, "/etc/drbd.d/%s.res", resource);

        for (int i = 0; i < p->drbd_files; i++) {
                const char *text = import_read(p->im, p->drbd_file[i]);
                if (text)
                        read_words(p->im, text, resource, f);
        }
        if (!f->disk && strchr(resource, '/') == NULL && access(usual, R_OK) == 0) {
                const char *text = import_read(p->im, usual);
                if (text)
                        read_words(p->im, text, resource, f);
        }
}

static void tell(struct pcm *p, const struct item *r, struct place at, const char *resource,
                 const struct drbd_words *f)
{
        struct import *im = p->im;

        if (!f->disk)
                remark(im, REMARK_WRITE, at, item_find(r, "disk"),
                       "replace DISK with the backing disk of DRBD resource %.60s, and set 'device' and "
                       "'port' in the drbd section; alternatively, repeat the import with the resource's "
                       ".res file as an additional argument",
                       resource);
        if (f->differs)
                remark(im, REMARK_WRITE, at, item_find(r, "disk"),
                       "DRBD resource %.60s has a different backing disk on each node; enter a path that is "
                       "the same on both nodes, such as a link in /dev/disk/by-partlabel",
                       resource);
        if (f->meta && strcmp(f->meta, "internal") != 0)
                remark(im, REMARK_UNSAFE, at, r,
                       "meta-disk %.100s of DRBD resource %.60s is not imported: haven supports only internal metadata",
                       f->meta, resource);
        if (f->more)
                remark(im, REMARK_UNSAFE, at, r,
                       "only the first volume of DRBD resource %.60s is imported; each further volume needs a 'drbd' section in a group of its own",
                       resource);
        remark(im, REMARK_OTHER, at, r,
               "DRBD resource %.60s: haven generates its own resource file, with handlers that call haven "
               "instead of Pacemaker; move the existing .res file out of /etc/drbd.d on both nodes. The data "
               "on the disk is kept",
               resource);
}

struct directive *pcm_disk_element(const struct pcm_disk *disk)
{
        return disk->e;
}

const char *pcm_disk_device(const struct pcm_disk *disk, const char *device)
{
        if (!disk || !device)
                return NULL;
        const struct drbd_words *f = &disk->words;
        const char *own = f->device ? f->device : "/dev/drbd0";
        size_t n = strlen(disk->by_name);
        if (strncmp(device, disk->by_name, n) == 0 &&
            (!device[n] || (device[n] == '/' && strcmp(device + n + 1, f->volume ? f->volume : "0") == 0)))
                return own;
        return (f->device && strcmp(device, own) == 0) || (f->alias && strcmp(device, f->alias) == 0) ? own
                                                                                                      : NULL;
}

void pcm_draft_disk(struct pcm *p, const struct pcm_unit *u)
{
        const struct pcm_disk *disk = u->disk;
        const struct drbd_words *f = &disk->words;
        struct item *r = item_section(p->im, u->item, "drbd", import_name(p->im, "drbd", disk->resource));

        item_set(p->im, r, "disk", "%s", f->disk ? f->disk : "DISK");
        if (f->device && strcmp(f->device, "/dev/drbd0") != 0)
                item_set(p->im, r, "device", "%s", f->device);
        if (f->port && strcmp(f->port, "7789") != 0)
                item_set(p->im, r, "port", "%s", f->port);
        pcm_draft_operations(p, r, disk->e);
        r->comment = disk->e->comment;
        r->origin = disk->e;
        tell(p, r, disk->e->at, disk->resource, f);
}

/* Returns whether `goal` is ordered after `from`, directly or indirectly. A DRBD clone and the unit that has
 * received its disk count as one. */
static bool precedes(struct pcm *p, struct pcm_unit *from, const struct pcm_unit *goal, int depth)
{
        from = from->user ? from->user : from;
        if (from == goal || depth > GROUPS_MAX)
                return true;
        if (from->visit == p->visit)
                return false;
        from->visit = p->visit;
        const struct pcm_unit *clone =
                from->disk ? names_find(&p->units, element_get(from->disk->e, "id")) : NULL;
        for (const struct pcm_link *l = from->later; l; l = l->next)
                if (precedes(p, l->to, goal, depth + 1))
                        return true;
        for (const struct pcm_link *l = clone && clone != from ? clone->later : NULL; l; l = l->next)
                if (precedes(p, l->to, goal, depth + 1))
                        return true;
        return false;
}

/* Returns true if the DRBD disk of `clone` can become the first resource of the group of `u`. That must not
 * change the start order: `u` must not start before the clone, and no other unit may start between the two.
 * The group must also have as many nodes as the clone, and a compatible initial state. */
static bool can_receive(struct pcm *p, struct pcm_unit *u, struct pcm_unit *clone)
{
        if (!pcm_is_group(u) || !u->node_count || u->node_count != clone->node_count || u->disk ||
            u->everywhere || u->promoted || element_is(u->e, "bundle"))
                return false;
        if (u->unmanaged != clone->unmanaged ||
            ((u->stopped || u->blocked) && !clone->stopped && !clone->blocked))
                return false;
        p->visit++;
        if (precedes(p, u, clone, 0))
                return false;
        p->visit++;
        for (const struct pcm_link *l = clone->later; l; l = l->next)
                if (l->to != u && l->to != clone && precedes(p, l->to, u, 0))
                        return false;
        return true;
}

static bool mounts(const struct pcm_unit *u, const struct pcm_disk *disk)
{
        for (const struct pcm_member *m = u->member; m; m = m->next)
                if (pcm_disk_device(disk, element_parameter(m->e, "device")))
                        return true;
        return false;
}

/* Assigns the clone's disk to the first suitable unit that is colocated with the clone. If `mounted` is set,
 * the unit must also name the device. */
static void assign_disk(struct pcm *p, struct pcm_unit *clone, bool mounted)
{
        for (const struct pcm_link *l = clone->followers; l && !clone->user; l = l->next)
                if ((!mounted || mounts(l->to, clone->disk)) && can_receive(p, l->to, clone)) {
                        clone->user = l->to;
                        l->to->disk = clone->disk;
                }
}

static struct pcm_disk *read_disk(struct pcm *p, struct directive *e)
{
        struct pcm_disk *disk = arena_new(&p->im->arena, sizeof(*disk));
        const char *resource = element_parameter(e, "drbd_resource");

        disk->e = e;
        disk->resource = resource ? resource : element_get(e, "id");
        disk->by_name = arena_format(&p->im->arena, "/dev/drbd/by-res/%s", disk->resource);
        find_words(p, disk->resource, &disk->words);
        return disk;
}

/* Merges each DRBD clone into a unit that is colocated with it. The first pass considers only units that name
 * the DRBD device. A clone that fits into no unit becomes a group of its own. */
void pcm_assign_disks(struct pcm *p)
{
        for (struct pcm_unit *u = p->unit; u; u = u->next)
                if (u->promoted && u->member && !u->member->next && element_is_drbd(u->member->e))
                        u->disk = read_disk(p, u->member->e);
        for (int pass = 0; pass < 2; pass++)
                for (struct pcm_unit *u = p->unit; u; u = u->next)
                        if (u->promoted && u->disk)
                                assign_disk(p, u, pass == 0);
}
