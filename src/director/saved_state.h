/* Saves the director state that must survive a restart of the daemon: which virtual services the director
 * owns, and which servers are drained. The files have one entry per line. They are in the run directory, so
 * they do not survive a reboot. */
#pragma once

#include "director/lb_table.h"

#include <stdio.h>

#define DRAINS_MAX 65536

struct drain_entry {
        struct ip ip;
        uint16_t port; /* 0 matches every port */

        /* True if this entry exempts one port from a drain of the whole address. Such an entry comes after
         * the entry for the address in the list. */
        bool exception;
};

struct drain_list {
        size_t count, capacity;
        struct drain_entry *server;
        /* Number of lines in the drain file. Changes are appended to that file, and the last line for a
         * server applies. */
        size_t lines;
        FILE *file; /* the file opened for appending, or NULL */
};

/* Frees the list and resets it to {0}, the empty list. */
void director_drains_free(struct drain_list *d);
/* Adds a server to the list of drained servers or removes it. Undraining with port 0 removes all entries for
 * the address. Returns 0, -ENOMEM, or -ENOSPC if the list already has DRAINS_MAX entries. */
int director_drains_set(struct drain_list *d, const struct ip *ip, uint16_t port, bool drain);

/* Saves a change that director_drains_set() has just made, by appending a line or by rewriting the file.
 * Returns 0 or a negative errno. */
[[nodiscard]] int director_save_drain(const char *path, struct drain_list *d,
                                      const struct drain_entry *server, bool drain);
/* Saves the keys (protocol, address and port, or firewall mark) of the virtual services in `t`. */
int director_save_services(const char *path, const struct lb_table *t);
/* These two functions load the saved state. An unreadable file yields an empty result, and invalid lines are
 * skipped. */
void director_load_drains(const char *path, struct drain_list *ret_drains);
void director_load_services(const char *path, struct lb_table *ret_table);

/* Parses the output of lb_service_key_format(). Returns 0 or -EINVAL. */
int lb_service_key_parse(const char *text, struct lb_service_key *ret_key);
