/* The part of `haven check` that inspects the systemd units of services on this machine. It warns about units
 * that are missing or masked. It also warns about wrapper units that only start other units, because such a
 * unit still appears healthy after the actual server has failed. */
#include "tools/cli/offline.h"

#include "base/text.h"
#include "tools/cli/check/obstacles.h"

#include <string.h>

/* Returns the first template instance of `unit` (NAME@...) in the space-separated list `wants`, or NULL.
 * Modifies `wants`. For example, Debian's postgresql.service is a wrapper whose Wants= property lists the
 * instance postgresql@15-main.service. */
static const char *find_template_instance(const char *unit, char *wants)
{
        size_t n = strcspn(unit, ".");
        char *rest = wants;

        for (char *one; (one = strsep(&rest, " "));)
                if (strncmp(one, unit, n) == 0 && one[n] == '@')
                        return one;
        return NULL;
}

static void check_systemd_unit(const struct config_group *g, const struct config_resource *r)
{
        char output[UNIT_PROPERTIES_SIZE], wants[2048], obstacle[OBSTACLE_TEXT_SIZE];

        if (cli_find_missing_unit(r, output, obstacle))
                fprintf(stderr, "on this machine: group %s: service %s: %s\n", g->name, r->name, obstacle);
        text_copy(wants, sizeof(wants), cli_get_unit_property(output, "Wants"));
        const char *instance = strcmp(cli_get_unit_property(output, "Type"), "oneshot") == 0
                                       ? find_template_instance(r->service.unit, wants)
                                       : NULL;
        if (instance)
                fprintf(stderr,
                        "on this machine: group %s: service %s: %s only starts other units, so a failure of "
                        "the server would go unnoticed; name the server's own unit (%s) instead\n",
                        g->name, r->name, r->service.unit, instance);
}

void cli_check_services(const struct config *c, int self)
{
        for (size_t g = 0; self >= 0 && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_SERVICE &&
                            memchr(c->group[g].node, self, c->group[g].node_count))
                                check_systemd_unit(&c->group[g], &c->group[g].resource[i]);
}
