/* Declarations that are private to build.c and the other build_*.c files. */
#pragma once

#include "config/schema/schema.h"

/* Defined in settings.c. */
/* Stores the settings of one section in `to`, and applies the defaults. The caller handles nested sections.
 * `name` and `kind` select the rows of the settings table, for example "check" and "tcp"; `kind` may be
 * NULL. */
void set_words(struct tree *t, const struct entry *section, const char *name, const char *kind,
               const struct target *to);
/* Copies the section's title to `name` and validates it. An invalid name is stored too, so that references to
 * it cause no further errors. */
void take_name(struct tree *t, const struct entry *e, char *name, size_t size);
/* Reports that `e` duplicates the definition of `name` at `first`. */
void complain_twice(struct tree *t, const struct entry *e, const char *name, struct config_place first,
                    const char *advice);
/* Reports an entry that `section` does not accept. */
void complain_unknown(struct tree *t, const struct entry *section, const char *name, const char *kind,
                      const struct entry *e);

/* Defined in build.c. */
/* Builds one check. Returns false if its type is unknown. */
bool build_check(struct tree *t, const struct entry *e, struct config_check *k, struct config *c);

/* Defined in watch.c. */
/* Returns a copy of the check's section that is adapted to one host. In all values, %h is replaced by `host`,
 * and %p by `port` unless `port` is NULL. If the section omits the setting that names the check's target, the
 * copy sets it to `host`. The caller frees the copy with entry_free(). */
struct entry *check_for_host(const struct entry *check, const char *host, const char *port);
/* Returns the check's settings as configuration text that is valid for every host. `check` is the section as
 * written, and `built` is the check that was built from it for one host. Values keep their %h and %p, and
 * settings that default to the host are omitted. The caller frees the string. */
char *check_text(const struct entry *check, const struct config_check *built, const struct config *c);
/* Returns true if the check's target depends on the host, so that each host is checked separately. */
bool check_names_host(const struct entry *check);
void build_watch(struct tree *t, const struct entry *e, struct config *c);
void build_alert(struct tree *t, const struct entry *e, struct config *c);
/* Sorts the alerts into an order that is independent of the file, and names those that have no name. Call it
 * after all alerts have been built. */
void build_alerts_name(struct tree *t, struct config *c);

/* Defined in director.c. */
void build_director(struct tree *t, const struct entry *e, struct config_resource *r,
                    const struct config_group *g, struct config *c);
