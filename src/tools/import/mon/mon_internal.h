/* Declarations shared by the files of the mon importer. Private to that importer. */
#pragma once

#include "tools/import/directive.h"

struct mon_importer {
        struct import *im;
        /* the parsed mon.cf: global settings, hostgroups, and watches with their services, periods and
         * alerts */
        struct directive *conf;
        struct arena_map hostgroups; /* hostgroup directives, indexed by name */
        /* the generated `alert` sections, keyed by all settings except the list of services (`for`), so that
         * identical alerts share a section */
        struct arena_map alerts;
        struct arena_map watches; /* maps mon's watch names to haven's */
        int alert_count;
        /* the mon.cf lines that set the search paths for monitor and alert programs; NULL if absent */
        const struct directive *mondir, *alertdir;
};

/* Parses the file into a tree in which "watch" contains "service", and "service" contains "period". Returns
 * NULL if the file cannot be read. */
struct directive *mon_parse_config(struct import *im, const char *path);
/* Returns the absolute path of a monitor or alert program. `kind` is "mon.d" or "alert.d". */
const char *mon_find_program(struct mon_importer *m, const char *kind, const char *name);
/* Returns true if mon passes no host names to any monitor program of this `watch` block. In mon.cf, a monitor
 * line suppresses the host names by ending in ";;". */
bool mon_watch_passes_no_hosts(const struct directive *watch);
void mon_convert_monitor(struct mon_importer *m, struct import_item *service, struct directive *d,
                         const struct directive *watch, const char *odd_hosts);
void mon_convert_alerts(struct mon_importer *m, struct directive *service, const char *about);
