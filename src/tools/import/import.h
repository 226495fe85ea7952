/* The common part of `haven import`, which converts the configuration files of other products to a
 * haven.conf. It runs in the command-line tool.
 *
 * An importer such as import_keepalived() parses the original files and builds a draft of the new
 * file as a tree of items. It adds a remark for everything that is translated differently or not at all.
 * import_finish() writes the file, validates it with haven's configuration parser, and prints the remarks
 * with their locations. An import makes no network requests, and runs none of the programs that the files
 * name.
 *
 * All strings and items that these functions return are allocated in `im->arena`, and remain valid until
 * import_free(). */
#pragma once

#include "base/net/ip.h"
#include "tools/import/arena.h"

#include <stdio.h>

/* A location in an imported file. */
struct input_location {
        const char *file;
        int line; /* 0 means the whole file */
};

/* A section or a setting of the generated haven.conf. */
struct import_item {
        const char *keyword;
        const char *title;          /* section title, or NULL */
        const char *comment;        /* comment lines before the item, without '#', or NULL */
        const char *inline_comment; /* comment on the same line as the item, or NULL */
        bool is_section, is_list;
        struct item_value {
                const char *text;
                struct item_value *next;
        } *value, **value_tail;                  /* the values of a setting */
        struct import_item *first, *last, *next; /* a section's children, and the item's next sibling */
        /* the parsed input object from which this section was generated; NULL if not recorded */
        const void *origin;
        int line; /* line number in the generated haven.conf, set when the file is written */
};

enum remark_type {
        REMARK_NEEDS_EDIT, /* the operator must add or correct something in the generated haven.conf */
        /* the generated configuration lacks a protection of the original, such as fencing; the import then
         * counts as incomplete */
        REMARK_UNSAFE,
        REMARK_CHANGED,      /* imported with a different form or behavior */
        REMARK_NOT_IMPORTED, /* the original setting was left out of the generated haven.conf */
};
#define REMARK_TYPE_COUNT (REMARK_NOT_IMPORTED + 1)

/* This machine's network configuration, which fills in what the imported files omit. */
struct local_machine {
        char host[256];
        struct machine_address {
                const char *device;
                struct ip ip;
                uint8_t prefix_length;
                struct machine_address *next;
        } *address;
        struct arena_map hosts; /* maps names in /etc/hosts to struct ip; excludes loopback */
};

struct import {
        struct arena arena;
        struct import_item root;
        struct local_machine machine;
        /* section names already used in the generated file; the key is the section type and the name, as in
         * "node web1" */
        struct arena_map titles;
        /* the messages of the import report, indexed by type and text so that duplicates can be merged */
        struct arena_map remarks_by_text;
        struct remark *remark, **remark_tail;
        bool failed; /* an input was rejected, so no new file is written */
        /* true if the output goes to a file (-o) instead of stdout, so that haven can restrict its
         * permissions */
        bool to_file;
        /* the generated haven.conf contains a password, so it must be readable only by its owner */
        bool has_secret;
};

void import_init(struct import *im);
/* Reads this machine's host name and interfaces, and the file `hosts`, which is normally /etc/hosts. */
void import_read_machine_info(struct import *im, const char *hosts);
void import_free(struct import *im);

/* Appends a section to `in`, or to the top level if `in` is NULL. The caller must ensure that the title is
 * valid and unique, usually with import_unique_name(). */
struct import_item *import_add_section(struct import *im, struct import_item *in, const char *word,
                                       const char *title);
/* Sets the setting named `word` in the output section `in` to a single value, replacing any previous
 * value. */
struct import_item *import_set_value(struct import *im, struct import_item *in, const char *word,
                                     const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Appends a value to a list setting, and creates the setting if necessary. */
struct import_item *import_append_value(struct import *im, struct import_item *in, const char *word,
                                        const char *value);
/* Moves all items of `from` to the end of `in`. */
void import_move_items(struct import_item *in, struct import_item *from);
/* Moves all items of `from` into `in`, after the item `after`, or to the beginning if `after` is NULL. */
void import_insert_items(struct import_item *in, struct import_item *after, struct import_item *from);
/* Appends to `to` a string that describes all contents of `in`. Two sections produce the same string
 * (signature) if they have the same settings, so the string can serve as a hash table key. */
void import_item_signature(struct arena_string *to, const struct import_item *in);
/* Adds a setting whose value is an empty list. */
struct import_item *import_add_empty_list(struct import *im, struct import_item *in, const char *word);
struct import_item *import_find_item(const struct import_item *in, const char *word);
/* Returns whether the setting `word` of the section has `value`, alone or in its list. */
bool import_has_value(const struct import_item *in, const char *word, const char *value);
/* Derives a valid, unique node name from `host`. Warns in the import report if that name does not match the
 * host name. */
const char *import_unique_node_name(struct import *im, const char *host, struct input_location at);
/* Derives a valid haven name from `text`. `word` selects a namespace, such as "group". If the name is already
 * taken in that namespace, a number is appended. */
const char *import_unique_name(struct import *im, const char *word, const char *text);

/* Adds a message (remark) to the report that `haven import` prints at the end. Identical messages about
 * several input locations are merged. `about` is the affected item of the generated haven.conf, or NULL. */
void import_add_remark(struct import *im, enum remark_type kind, struct input_location at,
                       const struct import_item *about, const char *format, ...)
        __attribute__((format(printf, 5, 6)));
/* Reports an input that cannot be imported at all, and marks the import as failed. */
void import_reject_input(struct import *im, struct input_location at, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* Reads an input file; "-" means standard input. The text is normalized to UTF-8 (converted from Latin-1 if
 * necessary), with LF line endings and no byte-order mark. Returns NULL if the file was rejected. */
char *import_read_file(struct import *im, const char *path);
/* Like import_read_file(), but reads from a descriptor. `name` is used in messages. */
char *import_read_fd(struct import *im, int fd, const char *name);

/* Returns the address of the host `name` according to /etc/hosts or this machine's interfaces, or NULL if it
 * is unknown. */
const struct ip *import_resolve_host(const struct import *im, const char *name);
const char *import_format_ip(struct import *im, const struct ip *ip);
/* Converts a netmask to a prefix length, such as "24" for 255.255.255.0. Any other text is returned
 * unchanged. */
const char *import_netmask_to_prefix(struct import *im, const char *text);
/* Returns this machine's address whose network contains `ip`, or NULL. */
const struct machine_address *import_find_local_network(const struct import *im, const struct ip *ip);
/* Returns this machine's entry for the address `ip`, or NULL. */
const struct machine_address *import_find_local_address(const struct import *im, const struct ip *ip);

/* Returns the label in an interface alias, such as "web" in "eth0:web", or "" if there is none. */
const char *import_interface_label(const char *text);
/* Replaces a server's address and port in `text` with %h and %p, so that one check can serve all servers of a
 * pool. */
const char *import_templatize_host_and_port(struct import *im, const char *text, const char *address,
                                            const char *port);
/* Quotes `text` as a single shell word. */
const char *import_shell_quote(struct import *im, const char *text);
#define SHELL_SPECIAL_CHARS "|&;<>()$`*?[]{}~#"
/* Appends `word` to a command line, quoted so that both haven and a shell pass it to the program
 * unchanged. */
void import_append_argument(struct import *im, struct arena_string *command, const char *word);
/* Warns in the import report if `text`, part of a health check, contains a literal %h or %p. In the checks of
 * `pool` and `watch` sections, haven always replaces these with the host and port, and they cannot be
 * escaped. */
void import_warn_literal_placeholders(struct import *im, const char *text, struct input_location at);
/* Converts a command line to one that haven can run. The line is wrapped in a shell call if it uses shell
 * syntax or does not begin with an absolute path. */
const char *import_convert_command(struct import *im, const char *text);
/* Adds a node section. Its address is `known` if that is valid, or else comes from import_resolve_host(). If
 * no address is found, writes a placeholder and asks the operator to fill it in. */
struct import_item *import_add_node(struct import *im, const char *name, const char *known,
                                    struct input_location at);

enum import_result {
        IMPORT_OK,
        /* the generated file needs manual editing, or is less safe than the original configuration */
        IMPORT_INCOMPLETE,
        IMPORT_FAILED, /* an input was rejected; nothing is written */
};

/* Writes the generated haven.conf to `to`, and the importer's messages for the operator to `report`. Those
 * messages refer to the generated file as `name`. */
enum import_result import_finish(struct import *im, const char *name, FILE *to, FILE *report);

/* Imports the keepalived.conf files of all nodes. `word` has one argument NAME=FILE for each node, or a
 * single FILE for this machine. */
void import_keepalived(struct import *im, int count, char *const *word);

/* Imports Heartbeat's ha.cf and haresources. The optional argument in `word` is the directory that contains
 * the files; the default is /etc/ha.d. */
void import_heartbeat(struct import *im, int count, char *const *word);

/* Imports mon.cf as watch and alert sections. `word` names the file. A file that ends in .m4 or defines
 * macros is first processed with m4. */
void import_mon(struct import *im, int count, char *const *word);

/* Imports ldirectord.cf files as director sections. `word` lists the files. */
void import_ldirectord(struct import *im, int count, char *const *word);
/* Imports only `emailalert` from a file that a director of the group will read, because havend ignores it. */
void import_ldirectord_alerts(struct import *im, const char *path, const char *group);

/* Imports cib.xml or the output of `crm configure show`. `word` names the file. */
void import_pacemaker(struct import *im, int count, char *const *word);
