/* Describes the installed packages. dpkg's database is read directly, once per process, because dpkg-query would take
 * ten times as long. A machine without dpkg asks rpm about single packages, and knows no dependencies. The functions
 * block. Callers must link jansson and child_blocking. */
#pragma once

#include <jansson.h>
#include <stdint.h>

/* Returns {NAME: true} of the packages that contain a key of `files`, and optionally of their dependencies from the same
 * source. The packages of the base system, such as a shell, are omitted. */
json_t *packages_find_own(json_t *files, bool with_dependencies);
/* Removes the keys of `paths` that any package has, including those of the base system. */
void packages_remove_shipped(json_t *paths);
/* Returns the installed packages that a service needs, as the keys of a new object. The value is true for those that
 * contain `unit_file` or a regular file among the keys of `files`. The others are those that these recommend, the
 * plugins (which depend on the unit's package), and all dependencies. */
json_t *packages_find_needed(const char *unit_file, const json_t *files);

/* Returns "" if the package is not installed. */
const char *packages_get_version(const char *name);
/* Returns "installed", the step at which an installation has failed, such as "half-configured", or "". */
const char *packages_get_state(const char *name);
/* Returns when the package was installed, in seconds of UTC, or 0. */
int64_t packages_get_install_time(const char *name);
/* Returns a number that changes when any package does. */
int64_t packages_get_generation(void);

/* Adds {PATH: true} for the files and directories of the package in /etc, /srv and /var. */
void packages_add_paths(const char *name, json_t *paths);
/* Adds {PATH: true} for the package's paths that end with one of these space-separated names, and
 * {PATH: false} for the package's entries in those directories. */
void packages_add_paths_named(const char *name, const char *names, json_t *paths);
/* Returns {PATH: checksum as shipped} of the package's configuration files, including those that ucf manages. */
json_t *packages_list_configuration(const char *name);
/* Returns an array of the configuration files that were changed or removed. */
json_t *packages_list_changed_configuration(const char *name);
/* Returns an array with the package's first files in /usr or /opt that are missing, emptied or overwritten, and its
 * programs that are not executable. The array belongs to this module, and is NULL if the package is not installed.
 * Documentation and the directories in the array `skipped` are not examined. */
json_t *packages_list_damage(const char *name, const json_t *skipped);
#define PACKAGES_DAMAGE_MAX 10
