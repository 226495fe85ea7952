/* Converts one Pacemaker primitive to a resource of a haven group: an address, a file system, an OCF agent, a
 * script or a service. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"
#include "config/resource/ocf.h"
#include "config/output/secret.h"

#include <stdlib.h>
#include <string.h>

/* Reports the parameters that haven's own resource type does not have. `known` ends with NULL. */
static void report_parameters(struct pcm *p, const struct item *r, struct directive *e,
                              const char *const *known)
{
        for (struct directive *set = directive_use(e, "instance_attributes"); set;
             set = directive_next(set, "instance_attributes"))
                for (const struct directive *pair = set->first; pair; pair = pair->next) {
                        const char *name = element_get(pair, "name"), *const *k = known;
                        while (*k && strcmp(*k, name) != 0)
                                k++;
                        if (*name && !*k && !pcm_is_legacy_meta(name))
                                remark(p->im, REMARK_LEFT, pair->at, r,
                                       "parameter %.60s of resource %.100s: haven's '%s' resource has no "
                                       "such setting; if you need the parameter, use ocf { agent = "
                                       "heartbeat:%s } instead",
                                       name, element_get(e, "id"), r->word, element_get(e, "type"));
                }
}

static void draft_address(struct pcm *p, struct item *group, struct directive *e)
{
        struct import *im = p->im;
        const char *address = element_parameter(e, "ip"), *mask = element_parameter(e, "cidr_netmask"),
                   *device = element_parameter(e, "nic"), *label = element_parameter(e, "iflabel");
        const struct machine_address *network = NULL;
        struct ip ip;

        mask = mask ? import_prefix(im, mask) : NULL;
        address = address ? address : element_parameter(e, "ipv6addr");
        address = address ? address : "ADDRESS";
        if (!mask && ip_parse(address, &ip) == 0 && (network = machine_network(im, &ip)))
                mask = arena_format(&im->arena, "%d", network->bits);
        struct item *a = item_section(im, group, "address",
                                      arena_format(&im->arena, "%s/%s", address, mask ? mask : "PREFIX"));
        if (device)
                item_set(im, a, "device", "%s", arena_text(&im->arena, device, strcspn(device, ":")));
        if (device && *import_label(device)) /* A label in `nic` overrides `iflabel`. */
                label = import_label(device);
        if (label && *label && ip_parse(address, &ip) == 0 && ip.family == AF_INET)
                item_set(im, a, "label", "%s", label);
        if (!mask)
                remark(im, REMARK_WRITE, e->at, a,
                       "replace PREFIX with the prefix length of the network of %.60s, such as 24", address);
        static const char *const known[] = {"ip",        "cidr_netmask", "nic",
                                            "ipv6addr",  "broadcast",    "iflabel",
                                            "arp_count", "arp_interval", NULL};
        report_parameters(p, a, e, known);
}

/* Returns whether the agent manages data, according to the configuration module's list of such agents. */
static bool owns_data(struct import *im, const char *agent, const char *fstype)
{
        char *environment[] = {(char *)arena_format(&im->arena, "fstype=%s", fstype ? fstype : "ext4"), NULL};
        struct config_resource r = {.kind = RESOURCE_OCF, .ocf = {.parameters = NULL}};

        r.ocf.parameters = environment;
        text_copy(r.ocf.agent, sizeof(r.ocf.agent), agent);
        return ocf_owns_data(&r);
}

static void draft_agent(struct pcm *p, struct item *group, struct directive *e, bool *ret_data)
{
        const char *agent =
                arena_format(&p->im->arena, "%s:%s", element_get(e, "provider"), element_get(e, "type"));
        struct item *r =
                item_section(p->im, group, "ocf", import_name(p->im, "script", element_get(e, "id")));

        item_set(p->im, r, "agent", "%s", agent);
        for (struct directive *set = directive_use(e, "instance_attributes"); set;
             set = directive_next(set, "instance_attributes"))
                for (struct directive *pair = set->first; pair; pair = pair->next) {
                        const char *name = element_get(pair, "name");
                        if (!parameter_is_name(name) || pcm_is_legacy_meta(name) ||
                            text_has_word("promotable,warm", name) || item_find(r, name))
                                continue;
                        item_set(p->im, r, arena_text(&p->im->arena, name, strlen(name)), "%s",
                                 element_parameter(e, name));
                        if (secret_is_named(name)) {
                                p->im->secret = true;
                                remark(p->im, REMARK_OTHER, pair->at, r,
                                       "parameter %.60s of resource %.100s is a secret and was copied; keep the "
                                       "new file readable only by root (mode 600)",
                                       name, element_get(e, "id"));
                        }
                }
        pcm_draft_operations(p, r, e);
        *ret_data |= owns_data(p->im, agent, element_parameter(e, "fstype"));
        if (strcmp(element_get(e, "provider"), "pacemaker") == 0)
                remark(p->im, REMARK_OTHER, e->at, r,
                       "agent %s is part of Pacemaker and might not work unless Pacemaker is running; test the "
                       "agent without Pacemaker, or replace it",
                       agent);
}

/* Imports a Filesystem resource on the unit's DRBD disk as a `filesystem`, which haven mounts itself. Returns
 * false for any other resource. */
static bool draft_copied(struct pcm *p, const struct pcm_unit *u, struct directive *e)
{
        static const char *const known[] = {"device", "directory", "fstype", "options", NULL};
        const char *device = pcm_disk_device(u->disk, element_parameter(e, "device")),
                   *directory = element_parameter(e, "directory"), *type = element_parameter(e, "fstype"),
                   *options = element_parameter(e, "options");

        if (strcmp(element_get(e, "type"), "Filesystem") != 0 || !device || !directory)
                return false;
        struct item *f = item_section(p->im, u->item, "filesystem", directory);
        item_set(p->im, f, "device", "%s", device);
        if (type && strcmp(type, "auto") != 0)
                item_set(p->im, f, "type", "%s", type);
        if (options && *options)
                item_set(p->im, f, "options", "%s", options);
        pcm_draft_operations(p, f, e);
        report_parameters(p, f, e, known);
        return true;
}

static void draft_resource(struct pcm *p, const struct pcm_unit *u, struct directive *e, bool *ret_data)
{
        struct item *group = u->item;
        const char *kind = element_get(e, "class"), *type = element_get(e, "type");
        static const char *const addresses[] = {"IPaddr", "IPaddr2", "IPv6addr"};

        if (*element_get(e, "template")) {
                pcm_explain(
                        p, e,
                        "the resource is based on template %.100s, which the configuration does not define",
                        element_get(e, "template"));
                return;
        }
        if (u->everywhere && strcmp(type, "IPaddr2") == 0) {
                pcm_explain(
                        p, e,
                        "a cloned IPaddr2 resource shares its address among the nodes, which haven does not support; use a "
                        "'director' section for load balancing");
                return;
        }
        for (size_t i = 0; i < COUNT(addresses) && !u->everywhere && !u->promoted; i++)
                if (strcmp(kind, "ocf") == 0 && strcmp(type, addresses[i]) == 0) {
                        draft_address(p, group, e);
                        return;
                }
        if (strcmp(kind, "ocf") == 0 && draft_copied(p, u, e))
                return;
        if (strcmp(kind, "ocf") == 0) {
                draft_agent(p, group, e, ret_data);
        } else if (strcmp(kind, "lsb") == 0) {
                struct item *s = item_section(p->im, group, "script",
                                              import_name(p->im, "script", element_get(e, "id")));
                item_set(p->im, s, "command", "/etc/init.d/%s", type);
                pcm_draft_operations(p, s, e);
        } else if (strcmp(kind, "systemd") == 0 || strcmp(kind, "service") == 0 ||
                   strcmp(kind, "upstart") == 0) {
                pcm_draft_operations(p, item_section(p->im, group, "service", type), e);
        } else {
                pcm_explain(p, e, "resource class '%.30s' is not supported", kind);
        }
}

void pcm_resource(struct pcm *p, const struct pcm_unit *u, struct directive *e, bool *ret_data)
{
        struct item *group = u->item;
        const struct item *before = group->last;

        draft_resource(p, u, e, ret_data);
        if (group->last == before)
                return;
        group->last->origin = e;
        /* If the resource forms a group by itself, the group already has its comment. */
        if (e->comment != group->comment)
                group->last->comment = e->comment;
}
