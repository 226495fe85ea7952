/* Audits the resources of a Pacemaker import: each resource must be in the draft with its own parameters, or
 * else is reported. See audit.h. */
#include "tools/import/pacemaker/audit.h"

#include "base/text.h"

#include <string.h>

#define NESTING_MAX 8

static const char *key_of(const struct audit *a, const void *element)
{
        return arena_format(&a->im->arena, "%p", element);
}

const struct audit_place *audit_find(const struct audit *a, const struct directive *primitive)
{
        return names_find(&a->origins, key_of(a, primitive));
}

void audit_report(const struct audit *a, bool unsafe, const char *noun, const struct directive *e,
                  const char *why)
{
        const char *explanation = pcm_explanation(a->p, e);

        remark(a->im, unsafe ? REMARK_UNSAFE : REMARK_LEFT, e->at, NULL, "%s %.200s%s: %s", noun,
               element_get(e, "id"), unsafe ? " is not imported" : "", explanation ? explanation : why);
}

static void index_section(struct audit *a, const struct item *section, struct audit_group *group,
                          int position)
{
        if (!section->word || !section->origin)
                return;
        struct audit_place *place = arena_new(&a->im->arena, sizeof(*place));
        *place = (struct audit_place){.section = section,
                                      .group = group,
                                      .first = position,
                                      .last = position,
                                      .promotable = strcmp(section->word, "drbd") == 0 ||
                                                    item_has(section, "promotable", "yes")};
        names_put(&a->origins, key_of(a, section->origin), place);
}

static void index_draft(struct audit *a)
{
        for (const struct item *top = a->im->root.first; top; top = top->next) {
                struct audit_group *group = NULL;
                int position = 0;
                if (top->word && strcmp(top->word, "group") == 0) {
                        group = arena_new(&a->im->arena, sizeof(*group));
                        group->item = top;
                        names_put(&a->groups, top->title, group);
                }
                index_section(a, top, NULL, 0);
                for (const struct item *i = top->first; i; i = i->next)
                        index_section(a, i, group, position++);
        }
}

static const struct audit_place *locate(struct audit *a, const char *id, int depth)
{
        struct audit_place *place = names_find(&a->places, id);
        const struct directive *e = names_find(&a->p->resources, id);

        if (place)
                return place;
        place = arena_new(&a->im->arena, sizeof(*place));
        names_put(&a->places, id, place);
        place->missing = !e || depth > NESTING_MAX || element_is(e, "bundle");
        if (place->missing)
                return place;
        if (element_is(e, "primitive")) {
                if (audit_find(a, e))
                        *place = *audit_find(a, e);
                else /* Missing fence devices are left to the fencing audit. */
                        place->missing = !element_is_stonith(e);
                return place;
        }
        for (const struct directive *c = e->first; c; c = c->next) {
                if (!element_is(c, "primitive") && !element_is(c, "resource_ref") && !element_is_set(c))
                        continue;
                const struct audit_place *member = locate(a, element_get(c, "id"), depth + 1);
                place->missing |=
                        member->missing || (place->group && member->group && member->group != place->group);
                if (!member->group)
                        continue;
                place->first = place->group ? place->first : member->first;
                place->last = member->last;
                place->group = member->group;
                place->promotable |= member->promotable;
        }
        return place;
}

const struct audit_place *audit_locate(struct audit *a, const char *id)
{
        return locate(a, id, 0);
}

/* Returns whether the draft's file system uses `device`. The importer replaces udev's links and aliases with
 * the device of the DRBD resource. */
static bool is_same_device(const struct audit_place *place, const char *device)
{
        static const char link[] = "/dev/drbd/by-res/";
        const struct item *drbd = item_find(place->group->item, "drbd");
        const char *resource =
                drbd ? element_parameter((struct directive *)drbd->origin, "drbd_resource") : NULL;

        if (!resource || strncmp(device, link, strlen(link)) != 0)
                return item_has(place->section, "device", device) || strncmp(device, "/dev/drbd_", 10) == 0;
        device += strlen(link);
        return strcspn(device, "/") == strlen(resource) && strncmp(device, resource, strlen(resource)) == 0;
}

static bool is_kept(const struct audit_place *place, const char *name, const char *value)
{
        const struct item *section = place->section;

        if (strcmp(section->word, "ocf") == 0)
                return item_has(section, name, value) || pcm_is_legacy_meta(name);
        if (strcmp(section->word, "filesystem") == 0 && strcmp(name, "device") == 0)
                return is_same_device(place, value);
        if (strcmp(section->word, "filesystem") == 0 && strcmp(name, "directory") == 0)
                return strcmp(section->title, value) == 0;
        if (strcmp(section->word, "address") == 0 && strcmp(name, "ip") == 0)
                return strncmp(section->title, value, strlen(value)) == 0;
        return true;
}

static void audit_parameters(const struct audit *a, struct directive *e, const struct audit_place *place)
{
        const char *id = element_get(e, "id");

        for (const struct directive *set = e->first; set; set = set->next) {
                bool conditional = *element_get(set, "id-ref"),
                     parameters = element_is(set, "instance_attributes");
                if (!parameters && !element_is(set, "meta_attributes"))
                        continue;
                for (const struct directive *pair = set->first; pair; pair = pair->next) {
                        const char *name = element_get(pair, "name");
                        conditional |= element_is(pair, "rule") || *element_get(pair, "id-ref");
                        if (parameters && *name && !is_kept(place, name, element_parameter(e, name)))
                                remark(a->im, REMARK_UNSAFE, pair->at, NULL,
                                       "parameter %.60s of resource %.200s is not imported: the name or the "
                                       "value of the parameter is not valid in haven.conf",
                                       name, id);
                }
                if (conditional)
                        remark(a->im, parameters ? REMARK_UNSAFE : REMARK_LEFT, set->at, NULL,
                               "rules and id-ref references in the %s of resource %.200s are not evaluated by "
                               "the importer; check that the imported values are the ones that you need",
                               parameters ? "parameters" : "meta attributes", id);
        }
}

/* Reports a resource that depends on a part of Pacemaker that haven does not replace, even if the resource
 * itself was imported. */
static void audit_scope(const struct audit *a, struct directive *e)
{
        const char *type = element_get(e, "type"), *fstype = element_parameter(e, "fstype");

        if (text_has_word("controld,dlm,o2cb,clvm,clvmd,cmirrord,lvmlockd,cman", type) ||
            (fstype && text_has_word("gfs,gfs2,ocfs2", fstype)))
                remark(a->im, REMARK_UNSAFE, e->at, NULL,
                       "resource %.200s needs the distributed lock manager (DLM), which haven does not support; keep Pacemaker for "
                       "cluster file systems and clustered LVM, or use a file system that one node mounts at a time",
                       element_get(e, "id"));
        if (element_value(e, "meta_attributes", "remote-node"))
                remark(a->im, REMARK_UNSAFE, e->at, NULL,
                       "node %.60s is not imported: haven runs resource %.200s, but does not support Pacemaker's guest nodes and "
                       "manages nothing inside the guest",
                       element_value(e, "meta_attributes", "remote-node"), element_get(e, "id"));
        if (element_is_remote(e))
                remark(a->im, REMARK_UNSAFE, e->at, NULL,
                       "node %.60s is not imported: haven does not support Pacemaker Remote; install haven on that machine, "
                       "and add a 'node' section for it",
                       element_get(e, "id"));
}

static void audit_resource(const struct audit *a, struct directive *e)
{
        const struct audit_place *place = audit_find(a, e);

        audit_scope(a, e);
        if (place)
                audit_parameters(a, e, place);
        else if (!element_is_stonith(e) && !element_is_remote(e))
                audit_report(
                        a, true, element_is(e, "bundle") ? "bundle" : "resource", e,
                        names_find(&a->p->resources, element_get(e, "id")) != e || !*element_get(e, "id")
                                ? "its name is missing or is not unique; give it a unique id and repeat the import"
                                : "the importer could not convert it; add it to the new configuration by hand");
}

void pcm_audit(const struct pcm *p)
{
        struct names empty = {.arena = &p->im->arena};
        struct audit a = {.p = p, .im = p->im, .groups = empty, .origins = empty, .places = empty};

        index_draft(&a);
        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_is(e, "primitive") || element_is(e, "bundle"))
                        audit_resource(&a, e);
                else if (element_is(e, "unreadable"))
                        remark(a.im, REMARK_UNSAFE, e->at, NULL,
                               "lines that begin with '%s' are not read, so any resources or constraints "
                               "that they define are missing; import the output of 'cibadmin -Q' or 'pcs "
                               "cluster cib' instead",
                               element_get(e, "keyword"));
        audit_constraints(&a);
        audit_fencing(&a);
}
