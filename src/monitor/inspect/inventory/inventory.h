/* The inventory lists what a service keeps and needs. It needs no cluster, and knows no application.
 * docs/inventory.md has the rules and the format of the result.
 *
 * A run sees only one moment, and may do only a little work. It therefore leaves notes in `memory`, which haven-core
 * passes to the next run. */
#pragma once

#include "monitor/inspect/inspect.h"

/* programs.c. Returns the programs of all groups, or NULL if there is none. Reports their unreplicated state. */
struct program *inventory_take(struct inspection *in, size_t *ret_count);
void inventory_free(struct inspection *in, struct program *programs, size_t count);

/* processes.c. Fills in `accounts`, `open_files`, `sockets`, `started_us` and `has_written`. */
void inventory_read_processes(struct program *p);
/* Returns whether the owner or the group of the file lets one of these accounts write it. */
bool inventory_is_writable_by(const json_t *accounts, const struct stat *st);
bool inventory_has_user(const json_t *accounts, uid_t uid);
bool inventory_has_group(const json_t *accounts, gid_t gid);
/* Returns {uid, gid, groups} of the account as the program would get it on this node, or NULL. */
json_t *inventory_describe_account(const struct program *p, const char *name);

/* software.c. Fills in `packages` and `package_paths`. */
void inventory_find_packages(const struct inspection *in, struct program *p);
/* Returns {NAME: true} of the packages that have the path. The result belongs to the program. */
json_t *inventory_find_owners(const struct program *p, const char *path);
/* Returns whether any package has shipped this file in /etc, /srv or /var. */
bool inventory_is_packaged(const struct program *p, const char *path, const struct stat *st);
/* Returns whether the path is in /etc, and can belong to one program. */
bool inventory_is_own_configuration(const char *path);
/* Returns {PATH: true} of the configuration files and directories of the program's packages. */
json_t *inventory_list_configuration(const struct program *p);
/* Does the same for the packages whose code the program runs, as a web server runs PHP and a wiki. Requires `paths`. */
json_t *inventory_list_hosted_configuration(const struct inspection *in, const struct program *p);
/* Returns {NAME: true} of those packages, which belongs to the program. */
json_t *inventory_find_hosted_packages(const struct inspection *in, const struct program *p);
/* `text` can contain NULs, and is followed by one. */
void inventory_add_embedded_paths(json_t *found, const char *text, size_t size);
/* Returns {PATH: true} of the absolute paths in the command, the environment, and the scripts and small executables. */
json_t *inventory_list_embedded_paths(const struct inspection *in, const struct program *p);
/* Returns the result of packages_find_needed() with the program's own packages. */
json_t *inventory_list_needed_packages(const struct program *p, const json_t *files);
/* Returns the member `packages` of the result. */
json_t *inventory_describe_packages(const struct inspection *in, const struct program *p);

/* scripts.c. Returns {PATH: true} of the program's scripts that no package has, and adds the programs that they call to `paths`. */
json_t *inventory_list_scripts(const struct inspection *in, struct program *p);
bool inventory_is_script_name(const char *path);

/* installed.c. Returns the member `installed` of the result. Requires inspect_files(). */
json_t *inventory_list_installed(const struct inspection *in, const struct program *p);
/* Returns whether the directory is in a place for software that an administrator unpacks, and belongs to one application. */
bool inventory_is_local_software(const char *path);

/* places.c. Fills in `replicated` and `foreign` of the inspection. */
void inventory_read_places(struct inspection *in);
/* Returns the key of `directories` that is the path or contains it, or NULL. */
const char *inventory_find_enclosing(const json_t *directories, const char *path);
/* Returns whether the path is on this node's own disks, and no resource replicates it. Accesses no file. */
bool inventory_is_local(const struct inspection *in, const char *path);
/* Returns whether a file or directory of this name is a cache, a log, a backup or temporary. */
bool inventory_is_transient_name(const char *name);
/* Does the same for all components of a path. */
bool inventory_is_transient(const char *path);
bool inventory_is_journal_name(const char *name);
/* Returns whether the directory belongs to the machine, like /var/lib, so that it cannot be a service's state. */
bool inventory_is_system_directory(const char *path);

/* search.c. Continues the search for the directories that the programs' accounts can write. Returns {PATH: true} of
 * those found so far, which belongs to the inspection. Also looks for the files that root has written. Requires
 * inspect_files(). */
json_t *inventory_search(struct inspection *in, const struct program *programs, size_t count);

/* writers.c. Returns whether the program runs as root, and the kernel can show which files it has written. */
bool inventory_can_find_writes(const struct program *p);
/* Passes a file to inventory_remember_write() for the program that has written it. `at` is the file's directory. Returns
 * false if the file is old or cannot be state, which is quick. Requires inventory_can_find_writes(). */
bool inventory_attribute_file(const struct program *programs, size_t count, int at, const char *path);
/* Returns whether the writer of a file that has changed at this time can be determined. */
bool inventory_is_recent(int64_t time_us);
/* Returns whether the directory holds the machine's own files, which never count as a program's state. */
bool inventory_belongs_to_machine(const char *path);

/* directories.c. Fills in `directories`. `writable` is the result of inventory_search(). */
void inventory_find_directories(const struct inspection *in, struct program *p, json_t *writable);
/* Makes the file's directory one of the program's, in this run and the later ones. */
void inventory_remember_write(const struct program *p, const char *file);

/* connections.c. Fills in `units`. Requires inspect_files(). */
void inventory_find_units(const struct inspection *in, struct program *programs, size_t count);

/* state.c. Reports the directories of the programs that a failover would leave behind. */
void inventory_report_state(struct inspection *in, const struct program *programs, size_t count);
/* stops.c. Reports a program that writes its replicated files only when it stops. */
void inventory_report_late_writes(struct inspection *in, const struct program *p);
