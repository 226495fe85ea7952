/* Declarations that are private to the files in config/build. */
#pragma once

#include "config/schema/schema.h"

/* Defined in settings.c. */
/* Stores the settings of one section in `object`, a struct within `c`, and applies the defaults. The caller
 * handles nested sections. `name` and `kind` select the rows of the settings table, for example "check" and
 * "tcp"; `kind` may be NULL. */
void config_build_settings(struct config_tree *t, const struct config_entry *section, const char *name,
                           const char *kind, void *object, const struct config *c);
/* Returns the row of the settings table, or NULL. */
const struct config_setting *config_find_setting(const char *section, const char *kind, const char *name);
/* Copies the section's title to `name` and validates it. An invalid name is stored too, so that references to
 * it cause no further errors. */
void config_parse_section_name(struct config_tree *t, const struct config_entry *e, char *name, size_t size);
/* Reports that `e` duplicates the definition of `name` at `first`. */
void config_report_duplicate(struct config_tree *t, const struct config_entry *e, const char *name,
                             struct config_location first, const char *advice);
/* Reports an entry that `section` does not accept. */
void config_report_unknown_entry(struct config_tree *t, const struct config_entry *section, const char *name,
                                 const char *kind, const struct config_entry *e);

/* Defined in build.c. */
/* Builds one check. Returns false if its type is unknown. */
bool config_build_check(struct config_tree *t, const struct config_entry *e, struct config_check *check,
                        struct config *c);

/* Defined in watch.c. */
/* Returns a copy of the check's section that is adapted to one host. In all values, %h is replaced by `host`,
 * and %p by `port` unless `port` is NULL. If the section omits the setting that names the check's target, the
 * copy sets it to `host`. The caller frees the copy with config_entry_free(). */
struct config_entry *config_clone_check_for_host(const struct config_entry *check, const char *host,
                                                 const char *port);
/* Returns the check's settings as configuration text that is valid for every host. `check` is the section as
 * written, and `built` is the check that was built from it for one host. Values keep their %h and %p, and
 * settings that default to the host are omitted. The caller frees the string. */
char *config_format_check_template(const struct config_entry *check, const struct config_check *built,
                                   const struct config *c);
/* Returns true if the check's target depends on the host, so that it differs for each host of a watch or each
 * server of a pool. */
bool config_check_is_per_host(const struct config_entry *check);
void config_build_watch(struct config_tree *t, const struct config_entry *e, struct config *c);
void config_build_alert(struct config_tree *t, const struct config_entry *e, struct config *c);
/* Sorts the alerts into an order that is independent of the file, and names those that have no name. Call it
 * after all alerts have been built. */
void config_sort_and_name_alerts(struct config_tree *t, struct config *c);

/* Defined in director.c. */
void config_build_director(struct config_tree *t, const struct config_entry *e, struct config_resource *r,
                           const struct config_group *g, struct config *c);
