/* Reads dpkg's database, once per process; dpkg-query would take ten times as long. A machine without dpkg has no
 * packages. Callers must link jansson. */
#pragma once

#include <jansson.h>

/* Returns the installed packages that a service needs, as the keys of a new object. They are the packages that
 * contain `unit_file` or a regular file among the keys of `files`, those that these recommend, the plugins (which
 * depend on the unit's package), and all their dependencies. */
json_t *packages_find_needed(const char *unit_file, const json_t *files);
/* Returns a file of the package in /usr or /opt that is missing, or a program that is not executable. Returns "" if
 * there is none, and NULL if the package is not installed. Documentation and the directories in the array `skipped`
 * are not examined. */
const char *packages_find_damage(const char *name, const json_t *skipped);
