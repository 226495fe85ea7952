/* The part of `haven check` that inspects the systemd units of services on this machine. It warns about units
 * that are missing or masked. It also warns about wrapper units that only start other units, because such a
 * unit still appears healthy after the actual server has failed. */
#include "tools/cli/offline.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SYSTEMCTL_TIMEOUT span_s(5)

/* Returns the value from the line "NAME=VALUE" in `properties`, or "" if there is no such line. The result is
 * valid until the next call. */
static const char *get_unit_property(const char *properties, const char *name)
{
        static char value[2048];
        size_t n = strlen(name);

        value[0] = '\0';
        for (const char *line = properties; line[0]; line += strcspn(line, "\n"), line += line[0] == '\n')
                if (strncmp(line, name, n) == 0 && line[n] == '=')
                        text_format(value, sizeof(value), "%.*s", (int)strcspn(line + n + 1, "\n"),
                                    line + n + 1);
        return value;
}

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
        char output[4096], path[512], wants[2048];
        const char *own_path = getenv("PATH");
        char *argv[] = {"/usr/bin/env",          "systemctl", "show", "--property=LoadState,Type,Wants", "--",
                        (char *)r->service.unit, NULL};
        struct child_run run = {.argv = argv,
                                .env = (char *[]){path, "LC_ALL=C", NULL},
                                .limit = SYSTEMCTL_TIMEOUT,
                                .output = output,
                                .size = sizeof(output)};

        text_format(path, sizeof(path), "PATH=%s", own_path ? own_path : CHILD_SEARCH_PATH);
        if (child_run(&run) != 0 || run.status != 0)
                return; /* systemd is not running on this machine. */
        if (strcmp(get_unit_property(output, "LoadState"), "not-found") == 0)
                fprintf(stderr,
                        "on this machine: group %s: service %s: systemd unit %s does not exist; install "
                        "its package\n",
                        g->name, r->name, r->service.unit);
        if (strcmp(get_unit_property(output, "LoadState"), "masked") == 0)
                fprintf(stderr,
                        "on this machine: group %s: service %s: %s is masked; run: systemctl "
                        "unmask %s\n",
                        g->name, r->name, r->service.unit, r->service.unit);
        text_copy(wants, sizeof(wants), get_unit_property(output, "Wants"));
        const char *instance = strcmp(get_unit_property(output, "Type"), "oneshot") == 0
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
