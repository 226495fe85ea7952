/* Declarations shared by the files of the mon importer. Private to that importer. */
#pragma once

#include "tools/import/directive.h"

struct mon_importer {
        struct import *im;
        /* global settings, hostgroups, and watches with their services, periods and alerts */
        struct directive *conf;
        struct arena_map hostgroups; /* hostgroup directives, indexed by name */
        struct arena_map alerts;     /* alert items, indexed by all of their settings except `for` */
        struct arena_map watches;    /* maps mon's watch names to haven's */
        int alert_count;
        const struct directive *mondir, *alertdir; /* mondir and alertdir, or NULL */
};

/* Parses the file into a tree in which "watch" contains "service", and "service" contains "period". Returns
 * NULL if the file cannot be read. */
struct directive *mon_parse_config(struct import *im, const char *path);
/* Converts the days and hours of a mon period to haven's syntax. Returns NULL if the period is unrestricted
 * or cannot be imported. */
const char *mon_convert_period(struct import *im, const struct directive *period);
/* Returns the absolute path of a monitor or alert program. `kind` is "mon.d" or "alert.d". */
const char *mon_find_program(struct mon_importer *m, const char *kind, const char *name);
/* Returns whether none of the watch's monitors receives host names, that is, whether all of their lines end
 * in ";;". */
bool mon_is_local_watch(const struct directive *watch);
void mon_convert_monitor(struct mon_importer *m, struct import_item *service, struct directive *d,
                         const struct directive *watch, const char *odd_hosts);
void mon_convert_alerts(struct mon_importer *m, struct directive *service, const char *about);
