/* Converts one Pacemaker primitive to a resource of a haven group: an address, a file system, an OCF agent, a
 * script or a service. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "config/resource/ocf.h"

#include <string.h>

/* Reports those parameters of the Pacemaker resource `e` that are lost because a built-in haven resource type
 * replaces its agent. `known` is the NULL-terminated list of parameters that need no report. */
static void report_unsupported_parameters(struct pcm_importer *p, const struct import_item *r,
                                          struct directive *e, const char *const *known)
{
        for (struct directive *set = directive_lookup(e, "instance_attributes"); set;
             set = directive_lookup_next(set))
                for (const struct directive *pair = set->first; pair; pair = pair->next) {
                        const char *name = element_attribute(pair, "name"), *const *k = known;
                        while (*k && strcmp(*k, name) != 0)
                                k++;
                        if (*name && !*k && !pcm_is_legacy_meta_attribute(name))
                                import_add_remark(
                                        p->im, REMARK_NOT_IMPORTED, pair->location, r,
                                        "parameter %.60s of resource %.100s: haven's '%s' resource has no "
                                        "such setting; if you need the parameter, use ocf { agent = "
                                        "heartbeat:%s } instead",
                                        name, element_attribute(e, "id"), r->keyword,
                                        element_attribute(e, "type"));
                }
}

static void convert_address(struct pcm_importer *p, struct import_item *group, struct directive *e)
{
        struct import *im = p->im;
        const char *address = element_parameter(e, "ip"), *mask = element_parameter(e, "cidr_netmask"),
                   *device = element_parameter(e, "nic"), *label = element_parameter(e, "iflabel");
        const struct machine_address *network = nullptr;
        struct ip ip;

        mask = mask ? import_netmask_to_prefix(im, mask) : nullptr;
        address = address ? address : element_parameter(e, "ipv6addr");
        address = address ? address : "ADDRESS";
        if (!mask && ip_parse(address, &ip) == 0 && (network = import_find_local_network(im, &ip)))
                mask = arena_format(&im->arena, "%d", network->prefix_length);
        struct import_item *a = import_add_section(
                im, group, "address", arena_format(&im->arena, "%s/%s", address, mask ? mask : "PREFIX"));
        if (device)
                import_set_value(im, a, "device", "%s",
                                 arena_strndup(&im->arena, device, strcspn(device, ":")));
        if (device && *import_interface_label(device)) /* A label in `nic` overrides `iflabel`. */
                label = import_interface_label(device);
        if (label && *label && ip_parse(address, &ip) == 0 && ip.family == AF_INET)
                import_set_value(im, a, "label", "%s", label);
        if (!mask)
                import_add_remark(im, REMARK_NEEDS_EDIT, e->location, a,
                                  "replace PREFIX with the prefix length of the network of %.60s, such as 24",
                                  address);
        static const char *const known[] = {"ip",        "cidr_netmask", "nic",
                                            "ipv6addr",  "broadcast",    "iflabel",
                                            "arp_count", "arp_interval", nullptr};
        report_unsupported_parameters(p, a, e, known);
}

/* Returns true if the OCF agent is known to manage data that two nodes must never use at once, such as a file
 * system. */
static bool agent_manages_data(struct import *im, const char *agent, const char *fstype)
{
        char *environment[] = {(char *)arena_format(&im->arena, "fstype=%s", fstype ? fstype : "ext4"),
                               nullptr};
        struct config_resource r = {.kind = RESOURCE_OCF, .ocf = {.parameters = nullptr}};

        r.ocf.parameters = environment;
        text_copy(r.ocf.agent, sizeof(r.ocf.agent), agent);
        return config_ocf_has_exclusive_data(&r);
}

static void convert_ocf_resource(struct pcm_importer *p, struct import_item *group, struct directive *e,
                                 bool *ret_data)
{
        const char *agent = element_ocf_agent(p->im, e);
        struct import_item *r = import_add_section(
                p->im, group, "ocf", import_unique_name(p->im, "script", element_attribute(e, "id")));

        import_set_value(p->im, r, "agent", "%s", agent);
        for (struct directive *set = directive_lookup(e, "instance_attributes"); set;
             set = directive_lookup_next(set))
                for (struct directive *pair = set->first; pair; pair = pair->next) {
                        const char *name = element_attribute(pair, "name");
                        if (!config_ocf_is_parameter_name(name) || pcm_is_legacy_meta_attribute(name) ||
                            text_list_contains("promotable,warm,optional,stopped", name) ||
                            import_find_item(r, name))
                                continue;
                        import_set_value(p->im, r, arena_strdup(&p->im->arena, name), "%s",
                                         element_parameter(e, name));
                        if (secret_is_sensitive_name(name)) {
                                p->im->has_secret = true;
                                import_add_remark(
                                        p->im, REMARK_CHANGED, pair->location, r,
                                        "parameter %.60s of resource %.100s is a secret and was copied; keep the "
                                        "new file readable only by root (mode 600)",
                                        name, element_attribute(e, "id"));
                        }
                }
        pcm_convert_operations(p, r, e);
        *ret_data |= agent_manages_data(p->im, agent, element_parameter(e, "fstype"));
        if (element_has_value(e, "provider", "pacemaker"))
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, r,
                        "agent %s is part of Pacemaker and might not work unless Pacemaker is running; test the "
                        "agent without Pacemaker, or replace it",
                        agent);
}

/* Imports a Filesystem resource on the group's DRBD device as a `filesystem`, which haven mounts itself.
 * Returns false for any other resource. */
static bool convert_drbd_filesystem(struct pcm_importer *p, const struct pcm_top_resource *top,
                                    struct directive *e)
{
        static const char *const known[] = {"device", "directory", "fstype", "options", nullptr};
        const char *device = pcm_canonical_drbd_device(top->disk, element_parameter(e, "device")),
                   *directory = element_parameter(e, "directory"), *type = element_parameter(e, "fstype"),
                   *options = element_parameter(e, "options");

        if (!element_has_value(e, "type", "Filesystem") || !device || !directory)
                return false;
        struct import_item *f = import_add_section(p->im, top->item, "filesystem", directory);
        import_set_value(p->im, f, "device", "%s", device);
        if (type && strcmp(type, "auto") != 0)
                import_set_value(p->im, f, "type", "%s", type);
        if (options && *options)
                import_set_value(p->im, f, "options", "%s", options);
        pcm_convert_operations(p, f, e);
        report_unsupported_parameters(p, f, e, known);
        return true;
}

static void convert_primitive(struct pcm_importer *p, const struct pcm_top_resource *top, struct directive *e,
                              bool *ret_data)
{
        struct import_item *group = top->item;
        const char *kind = element_attribute(e, "class"), *type = element_attribute(e, "type");

        if (*element_attribute(e, "template")) {
                pcm_set_skip_reason(
                        p, e,
                        "the resource is based on template %.100s, which the configuration does not define",
                        element_attribute(e, "template"));
                return;
        }
        if (top->everywhere && strcmp(type, "IPaddr2") == 0) {
                pcm_set_skip_reason(
                        p, e,
                        "a cloned IPaddr2 resource shares its address among the nodes, which haven does not support; use a "
                        "'director' section for load balancing");
                return;
        }
        if (element_is_address(e) && !top->everywhere && !top->promotable) {
                convert_address(p, group, e);
                return;
        }
        if (strcmp(kind, "ocf") == 0 && convert_drbd_filesystem(p, top, e))
                return;
        if (strcmp(kind, "ocf") == 0) {
                convert_ocf_resource(p, group, e, ret_data);
        } else if (strcmp(kind, "lsb") == 0) {
                struct import_item *s =
                        import_add_section(p->im, group, "script",
                                           import_unique_name(p->im, "script", element_attribute(e, "id")));
                import_set_value(p->im, s, "command", "/etc/init.d/%s", type);
                pcm_convert_operations(p, s, e);
        } else if (TEXT_IS_ONE_OF(kind, "systemd", "service", "upstart")) {
                pcm_convert_operations(p, import_add_section(p->im, group, "service", type), e);
        } else {
                pcm_set_skip_reason(p, e, "resource class '%.30s' is not supported", kind);
        }
}

void pcm_convert_resource(struct pcm_importer *p, const struct pcm_top_resource *top, struct directive *e,
                          bool *ret_data)
{
        struct import_item *group = top->item;
        const struct import_item *before = group->last;

        convert_primitive(p, top, e, ret_data);
        if (group->last == before)
                return;
        group->last->origin = e;
        /* Copy the primitive's comment from the input file, unless it is already on the group, as for a
         * primitive that forms a group by itself. */
        if (e->comment != group->comment)
                group->last->comment = e->comment;
}
