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
