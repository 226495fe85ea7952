/* nfs.h - what the parts of haven-nfs share. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

struct server {
        const char
                *name; /* what clients take it for: the same on each node, so that they ask for their locks */
        const char *exports;     /* a line each */
        const char *clients;     /* a line each; "": everybody */
        const char *filesystems; /* the group's mount points, a line each */
        const char *squash;      /* as ganesha calls it */
        const char *address;     /* "": all */
        const char *state;       /* directory that moves with the exports */
        const char *record;      /* a file of this resource's, for this boot: its pid */
        const char *log;         /* what it says */
        int port;
        int lease; /* seconds */
        bool read_only;
};

/* settings.c: ganesha's own file. 0 or a negative errno; -EEXIST: two exports would have one number. */
int settings_write(const struct server *s, FILE *to);

/* ask.c: the source and destination address of health checks. */
const char *probe_address(const struct server *s);
/* Whether an NFS server answers on the server's port within `ms`. */
bool ask_null(const struct server *s, int ms);
/* Looks up a path as a client does when it mounts. Returns the NFS status, or -1 if there is no valid reply. */
int ask_lookup(const struct server *s, const char *path, int ms);

/* exports.c: copies the next line of a list and advances `at`. False at the end of the list. */
bool next_line(const char **at, char line[static PATH_MAX]);
/* The directory to export as `path`. ganesha does not follow symbolic links, so they are resolved here, unless they lead
 * out of the group's file systems. */
const char *export_directory(const struct server *s, const char *path, char real[static PATH_MAX]);
/* False with the reason in `why` if an export is unavailable. Ends the program if all of them are. */
bool exports_check(const struct server *s, char *why, size_t size);
/* False with the reason in `why` if the server cannot store its client records. */
bool state_check(const struct server *s, char *why, size_t size);
