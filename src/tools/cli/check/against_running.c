/* `haven check --against-running`: compares the configuration with the addresses and the IPVS table that this
 * machine has now. Operators run it before haven replaces another product. The command does not use the
 * network, and changes nothing. */
#include "tools/cli/offline.h"

#include "config/node_overrides.h"
#include "config/resource/mac.h"
#include "config/resource_type.h"
#include "director/ipvs/ipvs.h"
#include "director/server_farm.h"
#include "tools/import/import.h"

#include <stdarg.h>
#include <string.h>

struct running_state_comparison {
        const struct config *config;
        uint8_t self;
        /* information about this machine, as `haven import` collects it; only the IP addresses are used
         * here */
        struct import machine;
        int differences;
};

__attribute__((format(printf, 3, 4))) static void report_difference(struct running_state_comparison *c,
                                                                    const struct config_group *g,
                                                                    const char *format, ...)
{
        va_list args;

        printf("differs: %s%s%s", g ? "group " : "", g ? g->name : "", g ? ": " : "");
        va_start(args, format);
        vprintf(format, args);
        va_end(args);
        putchar('\n');
        c->differences++;
}

/* Reports a difference if the virtual IP `r` is assigned on this machine (`here`) with another prefix length
 * or interface than the configuration specifies. */
static void compare_vip_prefix_and_device(struct running_state_comparison *c, const struct config_group *g,
                                          const struct config_resource *r, const struct machine_address *here)
{
        char text[IP_TEXT_SIZE];

        ip_format(&r->address.ip, text);
        if (here->prefix_length != r->address.prefix)
                report_difference(
                        c, g, "this machine has %s/%u, but the configuration specifies the prefix length /%u",
                        text, here->prefix_length, r->address.prefix);
        const char *device = config_local_interface(&c->config->node[c->self], r->address.device);
        if (device[0] && !config_has_virtual_mac(r) && strcmp(device, here->device) != 0)
                report_difference(c, g, "%s is on interface %s, but the configuration specifies %s", text,
                                  here->device, device);
}

/* Compares the group's virtual IPs with the addresses of this machine, and stores the number of virtual IPs
 * in *ret_count. Returns true if all of them are configured on this machine. */
static bool compare_vips_with_machine(struct running_state_comparison *c, const struct config_group *g,
                                      size_t *ret_count)
{
        const char *missing = nullptr, *found = nullptr;

        *ret_count = 0;
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind != RESOURCE_ADDRESS)
                        continue;
                const struct machine_address *here = import_find_local_address(&c->machine, &r->address.ip);
                ++*ret_count;
                if (here)
                        compare_vip_prefix_and_device(c, g, r, here);
                missing = here ? missing : r->name;
                found = here ? r->name : found;
        }
        if (missing && found)
                report_difference(
                        c, g,
                        "this machine currently has virtual IP %s but not %s; haven would keep all virtual IPs of the group together on one node, so put addresses that must run on different nodes into separate groups",
                        found, missing);
        return found && !missing;
}

static void compare_ipvs_tables(struct running_state_comparison *c, const struct config_group *g,
                                const struct lb_table *wanted, const struct lb_table *actual)
{
        struct lb_change_list changes = {0};
        char text[CHANGE_TEXT_SIZE];

        if (lb_table_diff(wanted, actual, nullptr, false, &changes) == 0) {
                for (size_t i = 0; i < changes.count; i++)
                        report_difference(c, g, "haven would change the IPVS table: %s",
                                          lb_change_format(&changes.change[i], text));
                if (changes.count == 0)
                        printf("group %s: the IPVS table matches the configuration (%zu virtual services)\n",
                               g->name, wanted->count);
                if (changes.foreign)
                        report_difference(
                                c, g,
                                "%zu IPVS virtual services on this machine are not in the configuration; list them with 'ipvsadm -Sn'",
                                changes.foreign);
        }
        lb_change_list_free(&changes);
}

static void compare_director_with_kernel(struct running_state_comparison *c, const struct config_group *g,
                                         const struct config_director *d)
{
        struct lb_table wanted = {0}, actual = {0};
        char why[PLAN_ERROR_SIZE];
        struct ipvs_client kernel;
        struct director_plan plan;
        int error = ipvs_open(&kernel);

        if (error == 0) {
                error = ipvs_read_table(&kernel, &actual);
                ipvs_close(&kernel);
        }
        if (error)
                report_difference(
                        c, g,
                        "cannot read the kernel's IPVS table (%s), so the table is assumed to differ; run this command as root, with the module ip_vs loaded",
                        strerror(-error));
        if (!error && plan_from_config(d, &plan, why) == 0) {
                struct farm *farm = farm_new(&plan);
                if (farm)
                        /* This command runs no health checks. Infer which real servers are up from the
                         * kernel's IPVS table instead, which the previous load balancer software (such as
                         * ldirectord) still maintains. */
                        farm_adopt_kernel_state(farm, &actual);
                if (farm && farm_build_table(farm, instant_now(), &wanted) == 0)
                        compare_ipvs_tables(c, g, &wanted, &actual);
                farm_free(farm);
                plan_free(&plan);
        }
        lb_table_free(&wanted);
        lb_table_free(&actual);
}

static void compare_group_with_machine(struct running_state_comparison *c, const struct config_group *g)
{
        const char *first = c->config->node[g->node[0]].name, *self = c->config->node[c->self].name;
        bool listed = memchr(g->node, c->self, g->node_count);
        size_t count;
        bool here = compare_vips_with_machine(c, g, &count);

        if (count == 0)
                printf("group %s has no virtual IP, so haven cannot determine which node currently runs the group; check that manually before you start havend\n",
                       g->name);
        else if (here && !listed)
                report_difference(
                        c, g,
                        "the group is active on this machine, but its 'nodes' setting does not include %s; add this node to that setting",
                        self);
        else if (here && g->node[0] != c->self)
                report_difference(
                        c, g, "the group is active on %s, but haven would run it on its preferred node %s",
                        self, first);
        else if (!here && g->node[0] == c->self)
                report_difference(
                        c, g,
                        "the group is currently not active on this machine, but haven would run it here because this machine is its preferred node");
        else
                printf("group %s: %s, which matches the configuration\n", g->name,
                       here ? "active on this machine" : "not active on this machine");
        /* A group without a virtual IP, such as one for a standalone ldirectord, gives no sign of where it is
         * active. Assume that it is active on its preferred node, and compare the IPVS table there. */
        here |= count == 0 && g->node[0] == c->self;
        for (size_t i = 0; here && i < g->resource_count; i++)
                if (config_director_of(&g->resource[i]))
                        compare_director_with_kernel(c, g, config_director_of(&g->resource[i]));
}

static bool is_configured_address(const struct config *c, const struct ip *ip)
{
        for (size_t n = 0; n < c->node_count; n++)
                for (size_t l = 0; l < LINKS_MAX; l++)
                        if (ip_equal(&c->node[n].address[l], ip) || ip_equal(&c->node[n].local[l], ip) ||
                            ip_equal(&c->node[n].multicast[l], ip) || ip_equal(&c->node[n].broadcast[l], ip))
                                return true;
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (config_resource_ip(&c->group[g].resource[i])->family &&
                            ip_equal(config_resource_ip(&c->group[g].resource[i]), ip))
                                return true;
        return false;
}

/* Reports addresses that look like virtual IPs but are not in the configuration. An address is probably a
 * virtual IP if the interface already has another address in the same subnet, or if the address has a host
 * prefix (/32 or /128). */
static void report_unconfigured_vips(struct running_state_comparison *c)
{
        char text[IP_TEXT_SIZE];

        for (const struct machine_address *a = c->machine.machine.address; a; a = a->next) {
                bool more = a->prefix_length == 8 * ip_size(&a->ip);
                for (const struct machine_address *b = c->machine.machine.address; b != a; b = b->next)
                        more |= b->ip.family == a->ip.family && strcmp(a->device, b->device) == 0 &&
                                ip_same_network(&a->ip, &b->ip, b->prefix_length);
                if (more && !is_configured_address(c->config, &a->ip))
                        report_difference(
                                c, nullptr,
                                "this machine has %s/%u on %s, an address that is not in any group of the configuration; if it is a virtual IP, add an address section for it",
                                ip_format(&a->ip, text), a->prefix_length, a->device);
        }
}

bool cli_check_against_running(const struct arguments *a, const struct config *config)
{
        struct running_state_comparison c = {.config = config};
        char self[NAME_SIZE];

        if (!cli_get_local_node_name(a, config, self))
                return false;
        int node = config_find_node(config, self);
        if (node < 0) {
                cli_fail("%s has no node '%s'; specify one of its nodes with -n", config->path, self);
                return false;
        }
        c.self = (uint8_t)node;
        import_init(&c.machine);
        import_read_machine_info(&c.machine, "/dev/null");
        for (size_t g = 0; g < config->group_count; g++)
                if (!config->group[g].everywhere)
                        compare_group_with_machine(&c, &config->group[g]);
        report_unconfigured_vips(&c);
        import_free(&c.machine);
        if (c.differences == 0)
                printf("the current state of %s matches the configuration\n", self);
        return c.differences == 0;
}
