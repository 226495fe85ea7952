/* The part of `haven check` that inspects the databases on this machine. It warns about missing
 * prerequisites, and about systemd units that would start the database server independently of haven. */
#include "tools/cli/offline.h"

#include "base/text.h"
#include "resource/database/mariadb/table_scan.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ENABLED_UNITS_GLOB "/etc/systemd/system/*.wants/"

/* Warns if a systemd unit of the database server is enabled, because only haven may start the server.
 * Distribution packages enable these units on installation. */
static void warn_about_enabled_units(const struct config_resource *r)
{
        bool postgresql = r->kind == RESOURCE_POSTGRESQL;
        glob_t found;

        if (glob(postgresql ? ENABLED_UNITS_GLOB "postgresql*.service"
                            : ENABLED_UNITS_GLOB "{mariadb,mysql}*.service",
                 GLOB_BRACE, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *unit = strrchr(found.gl_pathv[i], '/') + 1;
                fprintf(stderr,
                        "on this machine: %s %s: %s is enabled in systemd, but it must be started only by "
                        "haven; run: systemctl disable --now %.*s\n",
                        config_resource_type_name(r->kind), r->name, unit, (int)(strrchr(unit, '.') - unit),
                        unit);
        }
        globfree(&found);
}

/* Warns if DRBD's tools or the backing device are missing. */
static void check_drbd_prerequisites(const struct config_resource *r)
{
        if (access("/usr/sbin/drbdadm", X_OK) == -1 && access("/sbin/drbdadm", X_OK) == -1)
                fprintf(stderr, "on this machine: drbd %s: drbdadm is not installed; install drbd-utils\n",
                        r->name);
        if (access(r->drbd.disk, F_OK) == -1)
                fprintf(stderr,
                        "on this machine: drbd %s: the backing device %s is missing; create or attach the device, or correct the 'disk' setting\n",
                        r->name, r->drbd.disk);
}

static void warn_nontransactional_tables(const struct config_resource *r)
{
        struct maria_table_counts tables;
        char names[8192];
        int error = maria_find_nontransactional_tables(config_as_database(r)->data, &tables, names,
                                                       sizeof(names));

        if (names[0] != '\0')
                fprintf(stderr,
                        "on this machine: mariadb %s: non-transactional tables can lose rows in a crash or failover: %s; "
                        "convert them with ALTER TABLE ... ENGINE=InnoDB\n",
                        r->name, names);
        if (error != 0 && error != -ENOENT)
                fprintf(stderr,
                        "on this machine: mariadb %s: cannot search %s for non-transactional tables: %s; such tables (MyISAM, Aria) can lose rows in a failover, so repeat 'haven check' as root or look for them manually\n",
                        r->name, config_as_database(r)->data, strerror(-error));
}

static void check_database_prerequisites(const struct config_resource *r)
{
        const char *kind = config_resource_type_name(r->kind);

        if (!getpwnam(config_as_database(r)->user))
                fprintf(stderr,
                        "on this machine: %s %s: user %s does not exist; install the database "
                        "server package\n",
                        kind, r->name, config_as_database(r)->user);
        if (config_as_database(r)->config_file[0] && access(config_as_database(r)->config_file, F_OK) == -1)
                fprintf(stderr,
                        "on this machine: %s %s: the configuration file %s is missing; create the file, or correct the 'config' setting\n",
                        kind, r->name, config_as_database(r)->config_file);
        warn_about_enabled_units(r);
        if (r->kind == RESOURCE_MARIADB)
                warn_nontransactional_tables(r);
        if (r->kind == RESOURCE_POSTGRESQL)
                cli_check_unlogged_tables(r);
}

void cli_check_databases(const struct config *c)
{
        char host[HOST_NAME_MAX + 1] = "";
        int self = gethostname(host, sizeof(host) - 1) == 0 ? config_find_node_by_hostname(c, host) : -1;

        for (size_t i = 0; self >= 0 && i < c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                const struct config_resource *r = config_replicated_resource(g);

                if (!r || !memchr(g->node, self, g->node_count))
                        continue;
                if (r->kind == RESOURCE_DRBD) {
                        check_drbd_prerequisites(r);
                        continue;
                }
                check_database_prerequisites(r);
                if (getpwnam(config_as_database(r)->user))
                        cli_check_database_settings(c, g, self);
        }
}
