/* mount.h - what the parts of haven-mount share. It does one thing and ends, so a failure ends it: with an
 * exit status of the OCF convention (agent/agent.h), and the reason as agents give it. */
#pragma once

#include "agent/called.h"
#include "base/mounts.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct work {
        const char *device;    /* as the user writes it: a disk, or a volume of LVM */
        const char *source;    /* what is mounted: that, or what is decrypted of it (layers.h) */
        const char *directory; /* without a slash at its end */
        const char *type;      /* "": the file system says what it is */
        const char *options;
        const char *record; /* a file of this resource's, for this boot: locked by whoever is at work, and
                               says which device is mounted */
        const char *gone;   /* nodes that hold nothing for certain and are not heard, between blanks */
        const char *nodes;  /* all, in the order of their numbers, between blanks */
        const char *owing;  /* a node that may have it mounted by an earlier right; "": none */
        const char *lease;  /* a partition for the sign of life (lease.h); "": none */
        uint64_t claim;  /* what this node reserves the disk or signs there with (claim.h); 0: it does not */
        const char *key; /* of LUKS: a file; "": none */
        const char *key_command; /* or what prints it, a word a line; "": none */
        const char *managed;     /* the mount points of other groups, one per line */
        dev_t number;            /* of `source`; while that is not open, of what lies below; 0: not known */
};

/* Runs a program to its end: its exit status, 128 and more: it was killed. The end of what it prints
 * is in `said`, one line: the reason stands behind all warnings. */
#define SAID 512
int run(char *const *argv, char said[static SAID]);
/* The same with an input; 0: nothing. */
int run_with(char *const *argv, int input, char said[static SAID]);
/* For an answer that is read: without what it prints on its standard error. */
int run_report(char *const *argv, char said[static SAID]);

/* start.c, stop.c: each ends with what it wants done, or with fail(). */
void start(struct work *w);
void stop(struct work *w);
/* Whether nothing on this machine has the disk, also where that cannot be seen: containers, volumes, swap. One that is gone
 * cannot be written either. */
bool disk_is_free(const struct work *w);

/* ready.c: checks without side effects whether a start would work, and ends the program if not. A device or mount point that
 * comes later is provided by a resource that starts earlier, and is not examined. `test_key`: the LUKS key file is tested too. */
void ready_check(const struct work *w, bool device_comes_later, bool mount_point_comes_later, bool test_key);

/* guard.c: whether a list of names between blanks has the host, with or without its domain. */
bool names_host(const char *list, const char *host);
/* Nobody else has the file system mounted; fails where that cannot be told. What it has for a guard
 * goes to `text`. */
#define GUARD_TEXT 160
void guard_pass(const struct work *w, int device, char text[static GUARD_TEXT]);
/* Prints what the disk could be guarded by. */
void guard_describe(const struct work *w);

/* main.c: writes what the record says, beside its lock. */
void record_write(const char *text);
/* That it is, or may be, mounted. */
void record_mounted(const struct work *w);
/* The device that the record names, and the claim; 0: none. */
dev_t record_device(uint64_t *ret_claim);
/* Several logical volumes of one disk share its reservation. Returns the key under which another file system of the group
 * is mounted from the same disk, or 0. */
uint64_t record_claim_of_neighbor(const struct work *w);
