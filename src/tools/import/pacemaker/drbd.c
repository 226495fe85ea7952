/* Imports DRBD from a Pacemaker configuration. Pacemaker has a promotable clone of linbit:drbd and separate
 * resources that use the disk, whereas haven has both in one group. The backing disk is read from DRBD's own
 * resource files. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <string.h>
#include <unistd.h>

#define STATEMENT_WORDS_MAX 8
#define COMMON_FILE         "/etc/drbd.d/global_common.conf"
/* Statements whose purpose haven's own resource file fulfills. */
#define REPLACED_STATEMENTS "node-id,hosts,host,fencing,fence-peer,unfence-peer,outdate-peer"

/* The settings from a DRBD resource file. A missing setting is NULL. */
struct drbd_file_settings {
        const char *disk, *device, *port, *meta;
        const char *alias; /* the alternative device path in a line "device ALIAS minor N" */
        /* the number of the DRBD resource's first volume; further volumes are not imported */
        const char *volume;
        /* `disks_differ`: the nodes have different backing disks; `multiple_volumes`: the DRBD resource has
         * more than one volume */
        bool disks_differ, multiple_volumes;
        struct drbd_address {
                const char *ip;
                struct input_location location;
                struct drbd_address *next;
        } *address;
};

struct pcm_disk {
        struct directive *element;
        const char *resource;
        const char *udev_link; /* udev's link to the device */
        struct drbd_file_settings settings;
};

/* Returns the next word or one of "{", "}" and ";", or NULL at the end. */
static const char *next_token(struct import *im, const char **at)
{
        const char *s = *at;

        for (s += strspn(s, " \t\r\n"); *s == '#'; s += strspn(s, " \t\r\n"))
                s += strcspn(s, "\n");
        if (!*s)
                return nullptr;
        bool quoted = *s == '"', sign = strchr("{};", *s) != nullptr;
        s += quoted;
        size_t n = sign ? 1 : strcspn(s, quoted ? "\"" : " \t\r\n{};#");
        *at = s + n + (quoted && s[n]);
        return arena_strndup(&im->arena, s, n);
}

/* Records an endpoint such as 10.0.0.1:7789 or [fd00::1]:7789. */
static void parse_drbd_address(struct import *im, struct drbd_file_settings *f, const char *text,
                               struct input_location at)
{
        const char *colon = strrchr(text, ':');
        struct drbd_address *a = arena_alloc(&im->arena, sizeof(*a)), **end = &f->address;
        size_t bracket = *text == '[';

        a->ip = arena_strndup(&im->arena, text + bracket, strcspn(text + bracket, bracket ? "]" : ":"));
        a->location = at;
        while (*end)
                end = &(*end)->next;
        *end = a;
        if (!colon || strchr(colon, ']'))
                return;
        if (f->port && strcmp(f->port, colon + 1) != 0)
                import_add_remark(
                        im, REMARK_CHANGED, at, nullptr,
                        "DRBD uses several ports, but haven uses port %.10s on both nodes; check the firewall rules",
                        f->port);
        f->port = f->port ? f->port : colon + 1;
}

/* The report names no value, because it might be a secret. */
static void report_drbd_option(struct import *im, const char *name, const char *value,
                               struct input_location at)
{
        if (text_list_contains(REPLACED_STATEMENTS, name) ||
            (strcmp(name, "protocol") == 0 && strcasecmp(value, "C") == 0))
                return;
        if (strcmp(name, "protocol") == 0)
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, at, nullptr,
                        "protocol: haven always uses DRBD's protocol C, so each write waits for the other node's disk; check that the link is fast enough");
        else if (text_list_contains("shared-secret,cram-hmac-alg", name))
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, at, nullptr,
                        "shared-secret and cram-hmac-alg: haven authenticates DRBD with its own secret, so a node that still uses this file cannot connect");
        else
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, at, nullptr,
                        "DRBD option %.40s: the resource file that haven generates does not take this value",
                        name);
}

static void parse_drbd_statement(struct import *im, struct drbd_file_settings *f, size_t count,
                                 const char *word[static STATEMENT_WORDS_MAX], struct input_location at)
{
        const char *last = word[count - 1];

        if (count == 1) {
                report_drbd_option(im, word[0], "", at);
        } else if (strcmp(word[0], "disk") == 0) {
                f->disks_differ |= f->disk && strcmp(f->disk, last) != 0;
                f->disk = f->disk ? f->disk : last;
        } else if (strcmp(word[0], "device") == 0) {
                bool minor = strcmp(word[count - 2], "minor") == 0;
                f->device = minor ? arena_format(&im->arena, "/dev/drbd%s", last) : word[1];
                f->alias = minor && count > 3 ? word[1] : nullptr;
        } else if (TEXT_IS_ONE_OF(word[0], "meta-disk", "flexible-meta-disk")) {
                f->meta = word[1];
        } else if (text_list_contains("address,floating", word[0]) ||
                   (count > 3 && strcmp(word[2], "address") == 0)) {
                parse_drbd_address(im, f, last, at);
        } else {
                report_drbd_option(im, word[0], last, at);
        }
}

static void count_lines(const char **counted, const char *end, struct input_location *at)
{
        for (; *counted < end; (*counted)++)
                at->line += **counted == '\n';
}

/* Reads the sections `common` and `resource RESOURCE` of a file. */
static void parse_drbd_file(struct import *im, const char *path, const char *resource,
                            struct drbd_file_settings *f)
{
        const char *word[STATEMENT_WORDS_MAX], *w, *text = import_read_file(im, path), *counted = text;
        struct input_location at = {path, 1};
        size_t count = 0;
        /* Only the first DRBD volume is imported. While the block of another volume is being skipped,
         * `other_volume` is its brace depth; otherwise it is 0. */
        int depth = 0, other_volume = 0;
        bool ours = false;

        while (text && (w = next_token(im, &text))) {
                if (!*w || !strchr("{};", *w) || w[1]) {
                        if (count < STATEMENT_WORDS_MAX)
                                word[count++] = w;
                        continue;
                }
                count_lines(&counted, text, &at);
                if (*w == '{' && depth++ == 0)
                        ours = count == 1 ? strcmp(word[0], "common") == 0
                                          : count > 1 && strcmp(word[0], "resource") == 0 &&
                                                    strcmp(word[1], resource) == 0;
                if (ours && count > 1 && *w == '{' && strcmp(word[0], "volume") == 0) {
                        f->volume = f->volume ? f->volume : word[1];
                        other_volume = strcmp(f->volume, word[1]) != 0 ? depth : 0;
                        f->multiple_volumes |= other_volume != 0;
                } else if (ours && depth && count && !other_volume &&
                           (*w != '{' || strcmp(word[0], "floating") == 0)) {
                        parse_drbd_statement(im, f, count, word, at);
                }
                if (*w == '}' && depth-- == other_volume)
                        other_volume = 0;
                count = 0;
        }
}

/* Reads the resource's settings from the files on the command line, or else from /etc/drbd.d/RESOURCE.res on
 * this machine. */
static void load_drbd_settings(struct pcm_importer *p, const char *resource, struct drbd_file_settings *f)
{
        const char *usual = arena_format(&p->im->arena, "/etc/drbd.d/%s.res", resource);

        for (int i = 0; i < p->drbd_file_count; i++)
                parse_drbd_file(p->im, p->drbd_file[i], resource, f);
        if (f->disk || strchr(resource, '/') || access(usual, R_OK) != 0)
                return;
        parse_drbd_file(p->im, usual, resource, f);
        if (access(COMMON_FILE, R_OK) == 0)
                parse_drbd_file(p->im, COMMON_FILE, resource, f);
}

/* Returns the position of the address in a node's `address` list, beginning with 1, or 0 if no node has it. */
static int find_link(const struct pcm_importer *p, const char *address)
{
        struct ip wanted, ip;

        for (int n = 0; n < p->node_count && ip_parse(address, &wanted) == 0; n++) {
                const struct import_item *list = import_find_item(p->node_item[n], "address");
                int link = 1;
                for (const struct item_value *v = list ? list->value : nullptr; v; v = v->next, link++)
                        if (ip_parse(v->text, &ip) == 0 && ip_equal(&ip, &wanted))
                                return link;
        }
        return 0;
}

/* Keeps the replication on its network, if that is a heartbeat link. */
static void convert_drbd_link(struct pcm_importer *p, struct import_item *r, const struct pcm_disk *disk)
{
        const struct drbd_address *first = disk->settings.address;
        struct arena_string addresses = {.arena = &p->im->arena};
        int link = first ? find_link(p, first->ip) : 1;

        for (const struct drbd_address *a = first; a; a = a->next) {
                link = find_link(p, a->ip) == link ? link : 0;
                arena_string_append(&addresses, "%s%.50s", a == first ? "" : ", ", a->ip);
        }
        if (link > 1)
                import_set_value(p->im, r, "link", "%d", link);
        if (link == 0)
                import_add_remark(
                        p->im, REMARK_CHANGED, first->location, r,
                        "DRBD resource %.60s replicates over the nodes' first addresses instead of %.200s; to keep its network, "
                        "append each address to its node's 'address' list, and set 'link' in the drbd section",
                        disk->resource, addresses.text);
}

static void add_drbd_remarks(struct pcm_importer *p, const struct import_item *r, struct input_location at,
                             const char *resource, const struct drbd_file_settings *f)
{
        struct import *im = p->im;

        if (!f->disk)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, at, import_find_item(r, "disk"),
                        "replace DISK with the backing disk of DRBD resource %.60s, and set 'device' and "
                        "'port' in the drbd section; alternatively, repeat the import with the resource's "
                        ".res file as an additional argument",
                        resource);
        if (f->disks_differ)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, at, import_find_item(r, "disk"),
                        "DRBD resource %.60s has a different backing disk on each node; enter a path that is "
                        "the same on both nodes, such as a link in /dev/disk/by-partlabel",
                        resource);
        if (f->meta && strcmp(f->meta, "internal") != 0)
                import_add_remark(
                        im, REMARK_UNSAFE, at, r,
                        "meta-disk %.100s of DRBD resource %.60s is not imported: haven supports only internal metadata",
                        f->meta, resource);
        if (f->multiple_volumes)
                import_add_remark(
                        im, REMARK_UNSAFE, at, r,
                        "only the first volume of DRBD resource %.60s is imported; each further volume needs a 'drbd' section in a group of its own",
                        resource);
        import_add_remark(
                im, REMARK_CHANGED, at, r,
                "DRBD resource %.60s: haven generates its own resource file, with handlers that call haven "
                "instead of Pacemaker; move the existing .res file out of /etc/drbd.d on both nodes. The data "
                "on the disk is kept",
                resource);
}

struct directive *pcm_disk_element(const struct pcm_disk *disk)
{
        return disk->element;
}

const char *pcm_canonical_drbd_device(const struct pcm_disk *disk, const char *device)
{
        if (!disk || !device)
                return nullptr;
        const struct drbd_file_settings *f = &disk->settings;
        const char *own = f->device ? f->device : "/dev/drbd0";
        size_t n = strlen(disk->udev_link);
        if (strncmp(device, disk->udev_link, n) == 0 &&
            (!device[n] || (device[n] == '/' && strcmp(device + n + 1, f->volume ? f->volume : "0") == 0)))
                return own;
        return (f->device && strcmp(device, own) == 0) || (f->alias && strcmp(device, f->alias) == 0)
                       ? own
                       : nullptr;
}

void pcm_convert_drbd_disk(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        const struct pcm_disk *disk = top->disk;
        const struct drbd_file_settings *f = &disk->settings;
        struct import_item *r = import_add_section(p->im, top->item, "drbd",
                                                   import_unique_name(p->im, "drbd", disk->resource));

        import_set_value(p->im, r, "disk", "%s", f->disk ? f->disk : "DISK");
        if (f->device && strcmp(f->device, "/dev/drbd0") != 0)
                import_set_value(p->im, r, "device", "%s", f->device);
        if (f->port && strcmp(f->port, "7789") != 0)
                import_set_value(p->im, r, "port", "%s", f->port);
        convert_drbd_link(p, r, disk);
        pcm_convert_operations(p, r, disk->element);
        r->comment = disk->element->comment;
        r->origin = disk->element;
        add_drbd_remarks(p, r, disk->element->location, disk->resource, f);
}

/* Returns true if order constraints make `goal` start after `from`, directly or indirectly. A DRBD clone that
 * has been merged into another resource's haven group counts as that resource. */
static bool is_ordered_before(struct pcm_importer *p, struct pcm_top_resource *from,
                              const struct pcm_top_resource *goal, int depth)
{
        from = pcm_merge_target_or_self(from);
        if (from == goal || depth > GROUPS_MAX)
                return true;
        if (from->visit_id == p->visit_id)
                return false;
        from->visit_id = p->visit_id;
        const struct pcm_top_resource *clone =
                from->disk
                        ? arena_map_get(&p->top_resource_by_id, element_attribute(from->disk->element, "id"))
                        : nullptr;
        for (const struct pcm_constraint_edge *edge = from->successors; edge; edge = edge->next)
                if (is_ordered_before(p, edge->to, goal, depth + 1))
                        return true;
        for (const struct pcm_constraint_edge *edge = clone && clone != from ? clone->successors : nullptr;
             edge; edge = edge->next)
                if (is_ordered_before(p, edge->to, goal, depth + 1))
                        return true;
        return false;
}

/* Returns true if the DRBD disk of `clone` can become the first resource of the group of `top`. That must not
 * change the start order: `top` must not start before the clone, and no other resource may start between the
 * two. The group must also have as many nodes as the clone, and a compatible initial state. */
static bool can_merge_disk_into(struct pcm_importer *p, struct pcm_top_resource *top,
                                struct pcm_top_resource *clone)
{
        if (!pcm_needs_haven_group(top) || !top->node_count || top->node_count != clone->node_count ||
            top->disk || top->everywhere || top->promotable || element_has_name(top->element, "bundle"))
                return false;
        if (top->unmanaged != clone->unmanaged ||
            ((top->stopped || top->blocked) && !clone->stopped && !clone->blocked))
                return false;
        p->visit_id++;
        if (is_ordered_before(p, top, clone, 0))
                return false;
        p->visit_id++;
        for (const struct pcm_constraint_edge *edge = clone->successors; edge; edge = edge->next)
                if (edge->to != top && edge->to != clone && is_ordered_before(p, edge->to, top, 0))
                        return false;
        return true;
}

static bool uses_disk_device(const struct pcm_top_resource *top, const struct pcm_disk *disk)
{
        for (const struct pcm_member *m = top->member; m; m = m->next)
                if (pcm_canonical_drbd_device(disk, element_parameter(m->element, "device")))
                        return true;
        return false;
}

/* Merges the DRBD clone into the haven group of the first suitable Pacemaker resource that is colocated with
 * it. If `mounted` is set, only a resource whose "device" parameter names the DRBD device qualifies. */
static void merge_drbd_into_colocated_group(struct pcm_importer *p, struct pcm_top_resource *clone,
                                            bool mounted)
{
        for (const struct pcm_constraint_edge *edge = clone->colocated_dependents;
             edge && !clone->merged_into; edge = edge->next)
                if ((!mounted || uses_disk_device(edge->to, clone->disk)) &&
                    can_merge_disk_into(p, edge->to, clone)) {
                        clone->merged_into = edge->to;
                        edge->to->disk = clone->disk;
                }
}

static struct pcm_disk *load_drbd_disk(struct pcm_importer *p, struct directive *e)
{
        struct pcm_disk *disk = arena_alloc(&p->im->arena, sizeof(*disk));
        const char *resource = element_parameter(e, "drbd_resource");

        disk->element = e;
        disk->resource = resource ? resource : element_attribute(e, "id");
        disk->udev_link = arena_format(&p->im->arena, "/dev/drbd/by-res/%s", disk->resource);
        load_drbd_settings(p, disk->resource, &disk->settings);
        return disk;
}

/* Merges each DRBD clone into the haven group of a resource that is colocated with it. The first pass
 * considers only resources whose "device" parameter names the DRBD device. A clone that cannot be merged
 * becomes a group of its own. */
void pcm_assign_drbd_disks(struct pcm_importer *p)
{
        for (struct pcm_top_resource *top = p->unit; top; top = top->next)
                if (top->promotable && top->member && !top->member->next &&
                    element_is_drbd(top->member->element))
                        top->disk = load_drbd_disk(p, top->member->element);
        for (int pass = 0; pass < 2; pass++)
                for (struct pcm_top_resource *top = p->unit; top; top = top->next)
                        if (top->promotable && top->disk)
                                merge_drbd_into_colocated_group(p, top, pass == 0);
}
