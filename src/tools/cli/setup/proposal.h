/* The configuration that `haven setup` derives from a running server. haven-setup(8) has the rules. No function here
 * changes the machine, and those that can fail print the reason. */
#pragma once

#include "base/net/ip.h"
#include "config/config.h"
#include "tools/cli/cli.h"

#include <net/if.h>

/* An address is "" if it is unknown, which only --print permits. */
struct proposed_network {
        char device[IF_NAMESIZE];
        int prefix;
        char present[IP_TEXT_SIZE]; /* The address at which clients reach this server now. */
        char virtual[IP_TEXT_SIZE], own[IP_TEXT_SIZE];
        char peer[IP_TEXT_SIZE], witness[IP_TEXT_SIZE], gateway[IP_TEXT_SIZE];
};

struct proposal {
        const struct arguments *args;
        char name[NAME_SIZE]; /* of the cluster and its main group */
        char self[NAME_SIZE];
        const char *peer;
        bool has_witness;
        struct proposed_network network;

        /* {NAME: {PROPERTY: VALUE}} of systemd's loaded units. The member "inventory" of an examined service is its entry
         * in the output of haven-inspect. */
        json_t *units;
        json_t *services;  /* {UNIT: reason} in the order of their start, without the databases */
        json_t *databases; /* {UNIT: {type, data, is_local}} */
        json_t *projects;  /* {NAME: {files, data, listeners}} of Compose */
        json_t *timers;    /* {UNIT: reason} */
        /* {PATH: reason} */
        json_t *state;     /* directories that the application writes */
        json_t *installed; /* its code and documents, as files or directories */
        json_t *files;     /* its configuration */
        json_t *volume, *mirrors, *same;

        json_t *checks; /* {section: reason} */
        char *recipient, *mail_server;
        /* Sets of sentences for the user. */
        json_t *losses, *doubts, *cron_jobs;
        json_t *obstacles; /* why the application cannot be protected */
};

/* proposal.c. Returns the text of the configuration, which ends with the remarks as comments, or NULL. */
char *proposal_make(const struct arguments *a);
/* Adds a formatted sentence to a set. */
void proposal_note(json_t *sentences, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds the key with a formatted reason, unless it already has one. */
void proposal_add(json_t *table, const char *key, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Returns the value of an option, or else the answer to the question. Returns NULL if the answer is empty, or if --yes or
 * --print forbids questions. The result is valid until the next call. */
const char *proposal_ask(const struct proposal *p, enum cli_option option, const char *question);

/* The steps, in their order. */
bool proposal_find_projects(struct proposal *p);         /* projects.c */
bool proposal_find_services(struct proposal *p);         /* services.c */
bool proposal_find_addresses(struct proposal *p);        /* addresses.c */
void proposal_find_data(struct proposal *p);             /* data.c */
void proposal_find_jobs(struct proposal *p);             /* jobs.c */
void proposal_place_data(struct proposal *p);            /* data.c */
bool proposal_find_checks(struct proposal *p);           /* checks.c */
void proposal_write(const struct proposal *p, FILE *to); /* writer.c */

/* services.c */
const json_t *proposal_get_inventory(const struct proposal *p, const char *unit);
/* Returns whether the unit serves the machine itself, as ssh does. */
bool proposal_is_machine_unit(const json_t *unit);
/* Returns the name without ".service". The result is valid until the next call. */
const char *proposal_short_name(const char *unit);

/* start_time.c */
/* Returns the start-timeout for an entry of `units`, or zero if the default is enough. */
span proposal_choose_start_timeout(const json_t *unit);

/* data.c */
/* Adds the configuration and the local software of an examined unit. */
void proposal_add_unit_files(struct proposal *p, const char *unit);
/* Returns the key of `table` that is the path or contains it, or NULL. */
const char *proposal_find_enclosing(const json_t *table, const char *path);
/* Returns the program's own directory in /etc that has the file, or else the file. The result is valid until the next call. */
const char *proposal_get_configuration_root(const char *path);
