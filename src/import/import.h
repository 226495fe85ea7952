/* import.h - from the files of other programs to a haven.conf.
 *
 * A reader (keepalived.h and so on) takes a foreign file apart, drafts the new file as items, and remarks on
 * all that becomes something else, or nothing. import_finish() writes the file, has the configuration's own
 * reader judge it, and prints the remarks, each with its place. Nothing is run and nobody is asked over the
 * network. */
#pragma once

#include "base/ip.h"
#include "import/arena.h"

#include <stdbool.h>
#include <stdio.h>

/* Where something stands in a foreign file. */
struct place {
        const char *file;
        int line; /* 0: the file as a whole */
};

/* A section, a setting or a comment of the new file. */
struct item {
        const char *word;    /* NULL: a comment by itself */
        const char *title;   /* of a section; NULL: it has none */
        const char *comment; /* lines before it, without their signs; NULL: none */
        const char *beside;  /* a comment on its own line; NULL: none */
        bool section, list;
        struct item_value {
                const char *text;
                struct item_value *next;
        } * value, **value_end;           /* of a setting */
        struct item *first, *last, *next; /* of a section */
        const void *origin;               /* the input that a section was made from; NULL: not recorded */
        int line;                         /* in the new file, once that is written */
};

enum remark_kind {
        REMARK_WRITE,  /* the new file lacks it: somebody has to write it there */
        REMARK_UNSAFE, /* the new file is less safe than the original: the import fails */
        REMARK_OTHER,  /* carried over as something else */
        REMARK_LEFT,   /* not carried over */
};
#define REMARK_KINDS (REMARK_LEFT + 1)

/* What this machine knows of the network, for what the files leave out. */
struct machine {
        char host[256];
        struct machine_address {
                const char *device;
                struct ip ip;
                uint8_t bits;
                struct machine_address *next;
        } * address;
        struct names hosts; /* name to struct ip, of /etc/hosts, loopback left out */
};

struct import {
        struct arena arena;
        struct item root;
        struct machine machine;
        struct names titles; /* "WORD TITLE": the sections that are there */
        struct names said;   /* remarks by their text */
        struct remark *remark, **remark_end;
        bool failed;  /* a file could not be read: there is no new one */
        bool to_file; /* the import creates the new file itself, and can therefore restrict its mode */
        bool secret;  /* the new file holds a password, for which haven has no file */
};

void import_init(struct import *im);
/* Reads this machine's interfaces and `hosts`, /etc/hosts. */
void import_ask_machine(struct import *im, const char *hosts);
void import_free(struct import *im);

/* A section at the end of `in` (NULL: of the file). A title that is there already, or is no name where one is
 * wanted, is the caller's matter: import_name(). */
struct item *item_section(struct import *im, struct item *in, const char *word, const char *title);
/* A setting of one value; it takes the place of one of that word. */
struct item *item_set(struct import *im, struct item *in, const char *word, const char *format, ...)
        __attribute__((format(printf, 4, 5)));
/* One value more for a list. */
struct item *item_add(struct import *im, struct item *in, const char *word, const char *value);
/* Moves all that is in `from` to the end of `in`. */
void item_adopt(struct item *in, struct item *from);
/* The same, behind `after`, which is in `in`; NULL: before all. */
void item_insert(struct item *in, struct item *after, struct item *from);
/* All that is said in `in`, as text: sections that say the same have the same. */
void item_sign(struct growing *to, const struct item *in);
/* A list without a value. */
struct item *item_empty(struct import *im, struct item *in, const char *word);
struct item *item_find(const struct item *in, const char *word);
/* Whether the setting `word` of the section has `value`, alone or in its list. */
bool item_has(const struct item *in, const char *word, const char *value);
/* A node name that matches the host of that name; reports it if there is none. */
const char *import_node_name(struct import *im, const char *host, struct place at);
/* A name as haven takes it, made of `text`, that no other section of that word has. */
const char *import_name(struct import *im, const char *word, const char *text);

/* The same remark on several places is made once. `about`: what it is about in the new file, or NULL. */
void remark(struct import *im, enum remark_kind kind, struct place at, const struct item *about,
            const char *format, ...) __attribute__((format(printf, 5, 6)));
/* The file cannot be taken at all. */
void refuse(struct import *im, struct place at, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* A foreign file as text: UTF-8 (what is Latin-1 is made so), lines that end in LF alone, no byte-order mark.
 * NULL: it was refused. "-" is standard input. */
char *import_read(struct import *im, const char *path);
/* The same of what comes out of a descriptor. */
char *import_take(struct import *im, int fd, const char *name);

/* machine.c: NULL where nothing is known. */
const struct ip *machine_find(const struct import *im, const char *name);
/* The length of a prefix, where a mask stands in its place: "24" for 255.255.255.0. */
const char *import_prefix(struct import *im, const char *text);
const struct machine_address *machine_network(const struct import *im, const struct ip *ip);

/* Of "eth0:web" what stands behind the interface's name; "" where nothing does. */
const char *import_label(const char *text);
/* `text` with a server's address and port as a pool's checks have them, %h and %p, so that one is for all. */
const char *import_for_any_server(struct import *im, const char *text, const char *address, const char *port);
/* A shell's word for `text`. */
const char *shell_quote(struct import *im, const char *text);
#define SHELL_SPECIAL "|&;<>()$`*?[]{}~#"
/* Appends `word` to a command line, quoted so that both haven and a shell pass it to the program unchanged. */
void import_argument(struct import *im, struct growing *command, const char *word);
/* Reports %h and %p in the text of a check of a pool or watch, where haven replaces them and cannot be kept from it. */
void import_report_placeholders(struct import *im, const char *text, struct place at);
/* A command line of a program that has a shell run it, or splits it by itself, as haven takes it. */
const char *import_command(struct import *im, const char *text);
/* A node section with its address: `known`, or what this machine knows; else there is a place to write it. */
struct item *import_node(struct import *im, const char *name, const char *known, struct place at);

enum import_result {
        IMPORT_GOOD,
        IMPORT_INCOMPLETE, /* something must be added, or the result is less safe than the original */
        IMPORT_FAILED,     /* a file could not be read: nothing is written */
};

/* Writes the new file, called `name` in what is said, to `to`, and the remarks to `report`. */
enum import_result import_finish(struct import *im, const char *name, FILE *to, FILE *report);
