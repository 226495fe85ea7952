/* Verifies that each Pacemaker resource appears with its parameters in the generated haven.conf, and reports
 * those that do not. See audit.h. */
#include "tools/import/pacemaker/audit.h"

#include "base/text.h"

#include <string.h>

#define NESTING_MAX 8

static const char *format_pointer_as_key(const struct audit_context *a, const void *element)
{
        return arena_format(&a->im->arena, "%p", element);
}

const struct audit_position *audit_find_primitive(const struct audit_context *a,
                                                  const struct directive *primitive)
{
        return arena_map_get(&a->origins, format_pointer_as_key(a, primitive));
}

void audit_report_omission(const struct audit_context *a, bool unsafe, const char *noun,
                           const struct directive *e, const char *why)
{
        const char *explanation = pcm_get_skip_reason(a->importer, e);

        import_add_remark(a->im, unsafe ? REMARK_UNSAFE : REMARK_NOT_IMPORTED, e->location, NULL,
                          "%s %.200s%s: %s", noun, element_attribute(e, "id"),
                          unsafe ? " is not imported" : "", explanation ? explanation : why);
}

static void record_section_position(struct audit_context *a, const struct import_item *section,
                                    struct audit_group *group, int position)
{
        if (!section->keyword || !section->origin)
                return;
        struct audit_position *place = arena_alloc(&a->im->arena, sizeof(*place));
        *place = (struct audit_position){.section = section,
                                         .group = group,
                                         .first = position,
                                         .last = position,
                                         .promotable = strcmp(section->keyword, "drbd") == 0 ||
                                                       import_has_value(section, "promotable", "yes")};
        arena_map_put(&a->origins, format_pointer_as_key(a, section->origin), place);
}

static void index_output_sections(struct audit_context *a)
{
        for (const struct import_item *top = a->im->root.first; top; top = top->next) {
                struct audit_group *group = NULL;
                int position = 0;
                if (top->keyword && strcmp(top->keyword, "group") == 0) {
                        group = arena_alloc(&a->im->arena, sizeof(*group));
                        group->item = top;
                        arena_map_put(&a->groups, top->title, group);
                }
                record_section_position(a, top, NULL, 0);
                for (const struct import_item *i = top->first; i; i = i->next)
                        record_section_position(a, i, group, position++);
        }
}

static const struct audit_position *locate_resource(struct audit_context *a, const char *id, int depth)
{
        struct audit_position *place = arena_map_get(&a->positions, id);
        const struct directive *e = arena_map_get(&a->importer->resources, id);

        if (place)
                return place;
        place = arena_alloc(&a->im->arena, sizeof(*place));
        arena_map_put(&a->positions, id, place);
        place->missing = !e || depth > NESTING_MAX || element_has_name(e, "bundle");
        if (place->missing)
                return place;
        if (element_has_name(e, "primitive")) {
                if (audit_find_primitive(a, e))
                        *place = *audit_find_primitive(a, e);
                else /* A fence device does not count as missing here, because audit_fencing() reports it. */
                        place->missing = !element_is_stonith(e);
                return place;
        }
        for (const struct directive *c = e->first; c; c = c->next) {
                if (!element_has_name(c, "primitive") && !element_has_name(c, "resource_ref") &&
                    !element_is_container(c))
                        continue;
                const struct audit_position *member =
                        locate_resource(a, element_attribute(c, "id"), depth + 1);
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

const struct audit_position *audit_locate_resource(struct audit_context *a, const char *id)
{
        return locate_resource(a, id, 0);
}

/* Returns true if the generated `filesystem` section uses the same device as Pacemaker's parameter `device`.
 * The names can differ, because the importer replaces udev links and aliases of a DRBD device with
 * /dev/drbdN. */
static bool is_same_device(const struct audit_position *place, const char *device)
{
        static const char link[] = "/dev/drbd/by-res/";
        const struct import_item *drbd = import_find_item(place->group->item, "drbd");
        const char *resource =
                drbd ? element_parameter((struct directive *)drbd->origin, "drbd_resource") : NULL;

        if (!resource || strncmp(device, link, strlen(link)) != 0)
                return import_has_value(place->section, "device", device) ||
                       strncmp(device, "/dev/drbd_", 10) == 0;
        device += strlen(link);
        return strcspn(device, "/") == strlen(resource) && strncmp(device, resource, strlen(resource)) == 0;
}

static bool is_parameter_preserved(const struct audit_position *place, const char *name, const char *value)
{
        const struct import_item *section = place->section;

        if (strcmp(section->keyword, "ocf") == 0)
                return import_has_value(section, name, value) || pcm_is_legacy_meta_attribute(name);
        if (strcmp(section->keyword, "filesystem") == 0 && strcmp(name, "device") == 0)
                return is_same_device(place, value);
        if (strcmp(section->keyword, "filesystem") == 0 && strcmp(name, "directory") == 0)
                return strcmp(section->title, value) == 0;
        if (strcmp(section->keyword, "address") == 0 && strcmp(name, "ip") == 0)
                return strncmp(section->title, value, strlen(value)) == 0;
        return true;
}

static void audit_parameters(const struct audit_context *a, struct directive *e,
                             const struct audit_position *place)
{
        const char *id = element_attribute(e, "id");

        for (const struct directive *set = e->first; set; set = set->next) {
                bool conditional = *element_attribute(set, "id-ref"),
                     parameters = element_has_name(set, "instance_attributes");
                if (!parameters && !element_has_name(set, "meta_attributes"))
                        continue;
                for (const struct directive *pair = set->first; pair; pair = pair->next) {
                        const char *name = element_attribute(pair, "name");
                        conditional |= element_has_name(pair, "rule") || *element_attribute(pair, "id-ref");
                        if (parameters && *name &&
                            !is_parameter_preserved(place, name, element_parameter(e, name)))
                                import_add_remark(
                                        a->im, REMARK_UNSAFE, pair->location, NULL,
                                        "parameter %.60s of resource %.200s is not imported: the name or the "
                                        "value of the parameter is not valid in haven.conf",
                                        name, id);
                }
                if (conditional)
                        import_add_remark(
                                a->im, parameters ? REMARK_UNSAFE : REMARK_NOT_IMPORTED, set->location, NULL,
                                "rules and id-ref references in the %s of resource %.200s are not evaluated by "
                                "the importer; check that the imported values are the ones that you need",
                                parameters ? "parameters" : "meta attributes", id);
        }
}

/* Reports a resource that depends on a feature that haven lacks (the distributed lock manager, guest nodes or
 * Pacemaker Remote), even if the resource itself was imported. */
static void audit_unsupported_features(const struct audit_context *a, struct directive *e)
{
        const char *type = element_attribute(e, "type"), *fstype = element_parameter(e, "fstype");

        if (text_list_contains("controld,dlm,o2cb,clvm,clvmd,cmirrord,lvmlockd,cman", type) ||
            (fstype && text_list_contains("gfs,gfs2,ocfs2", fstype)))
                import_add_remark(
                        a->im, REMARK_UNSAFE, e->location, NULL,
                        "resource %.200s needs the distributed lock manager (DLM), which haven does not support; keep Pacemaker for "
                        "cluster file systems and clustered LVM, or use a file system that one node mounts at a time",
                        element_attribute(e, "id"));
        if (element_nvpair_value(e, "meta_attributes", "remote-node"))
                import_add_remark(
                        a->im, REMARK_UNSAFE, e->location, NULL,
                        "node %.60s is not imported: haven runs resource %.200s, but does not support Pacemaker's guest nodes and "
                        "manages nothing inside the guest",
                        element_nvpair_value(e, "meta_attributes", "remote-node"),
                        element_attribute(e, "id"));
        if (element_is_remote(e))
                import_add_remark(
                        a->im, REMARK_UNSAFE, e->location, NULL,
                        "node %.60s is not imported: haven does not support Pacemaker Remote; install haven on that machine, "
                        "and add a 'node' section for it",
                        element_attribute(e, "id"));
}

static void audit_resource(const struct audit_context *a, struct directive *e)
{
        const struct audit_position *place = audit_find_primitive(a, e);

        audit_unsupported_features(a, e);
        if (place)
                audit_parameters(a, e, place);
        else if (!element_is_stonith(e) && !element_is_remote(e))
                audit_report_omission(
                        a, true, element_has_name(e, "bundle") ? "bundle" : "resource", e,
                        arena_map_get(&a->importer->resources, element_attribute(e, "id")) != e ||
                                        !*element_attribute(e, "id")
                                ? "its name is missing or is not unique; give it a unique id and repeat the import"
                                : "the importer could not convert it; add it to the new configuration by hand");
}

void pcm_audit_import(const struct pcm_importer *p)
{
        struct arena_map empty = {.arena = &p->im->arena};
        struct audit_context a = {
                .importer = p, .im = p->im, .groups = empty, .origins = empty, .positions = empty};

        index_output_sections(&a);
        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_has_name(e, "primitive") || element_has_name(e, "bundle"))
                        audit_resource(&a, e);
                else if (element_has_name(e, "unreadable"))
                        import_add_remark(
                                a.im, REMARK_UNSAFE, e->location, NULL,
                                "lines that begin with '%s' are not read, so any resources or constraints "
                                "that they define are missing; import the output of 'cibadmin -Q' or 'pcs "
                                "cluster cib' instead",
                                element_attribute(e, "keyword"));
        audit_constraints(&a);
        audit_fencing(&a);
}
