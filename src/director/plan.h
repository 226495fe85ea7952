/* plan.h - what a director is asked to do, however that was written: virtual services with their real
 * servers, and the checks that say which of these work.
 *
 * Plain data, built from the configuration, read by farm.c. Freed whole. */
#pragma once

#include "base/instant.h"
#include "config/config.h"
#include "director/table.h"

#include <errno.h>
#include <sys/stat.h>

/* How a server takes part. */
enum plan_use {
        USE_CHECKED, /* until its checks find it down; without checks, always */
        USE_PROVEN,  /* once its checks have found it up; without checks, always */
        USE_ALWAYS,  /* whatever its checks say */
        USE_NEVER,
};

/* The `on-up` and `on-down` commands of a real server or a virtual service. */
struct plan_hooks {
        char pool[NAME_SIZE];    /* empty for a virtual service */
        char name[VIRTUAL_TEXT]; /* "10.0.0.11:80", or the virtual service as in "tcp 10.0.0.111:80" */
        struct config_hooks commands;
};

struct plan_server {
        struct real_server real; /* with its full weight */
        enum plan_use use;
        size_t check_count;
        size_t *check;            /* indices into plan.check: all have to be content */
        uint16_t own_port;        /* as it was written, where the table has another; 0: real.port is it */
        struct plan_hooks *hooks; /* NULL: none. Only the first service that uses the pool has them */
};

/* What becomes of a server that does not work. */
enum plan_failed {
        FAILED_REMOVE,  /* out of the table: its connections end */
        FAILED_QUIESCE, /* weight 0: no new connections */
};

struct plan_service {
        struct virtual_service service; /* without its servers */
        size_t server_count;
        struct plan_server *server;
        bool has_fallback;
        struct real_server fallback; /* who serves while too few servers work */
        enum plan_failed failed;
        span slow_start;      /* a server that works again gets its full weight after so long; 0: at once */
        unsigned quorum;      /* so many working servers make the service up, */
        unsigned quorum_down; /* and fewer than so many, at most quorum, make it down */
        struct plan_hooks *hooks; /* NULL: none */
        /* The rest is what ldirectord's files may ask for. */
        char *fallback_command; /* NULL, or what a shell runs with `fallback_words` behind it, and before them
                                   "start" when the service goes down, "stop" when it comes up */
        char fallback_words[80]; /* "10.0.0.111:80 tcp" */
        char *maintenance;       /* NULL, or a directory: the servers whose names files there have are down */
        bool stays;              /* in the table when a director ends that is nobody's resource */
        size_t file;             /* index into plan.file; SIZE_MAX: none */
        size_t place;            /* which of that file's services it is */
        int line;                /* of that file, or of the configuration */
};

/* As it was when its text was read. */
struct plan_file_state {
        bool known;
        dev_t device;
        ino_t inode;
        off_t size;
        struct timespec changed;
};

/* An ldirectord.cf that the plan was made from, or could not be. */
struct plan_file {
        char *path;
        bool read;       /* it is right: only then is known whether it asks for */
        bool autoreload; /* being reread when it has changed */
        uint32_t digest; /* of its text; 0: it could not be read */
        char *text;      /* what was read, for who keeps it; NULL: longer than PLAN_TEXT_MAX, or taken */
        bool changed;    /* when it was last looked at by plan_file_changed(), with */
        uint32_t seen;   /* this digest, */
        struct plan_file_state state;
};

/* A check of one server. It is known by its name, which stays when the plan changes: "farm 10.0.0.11:80
 * http". */
#define PLAN_NAME 128
struct plan_check {
        char name[PLAN_NAME];
        struct config_check check;
};

struct plan {
        size_t service_count;
        struct plan_service *service; /* by key */
        size_t check_count;
        struct plan_check *check; /* shared by all servers that name it */
        size_t file_count;
        struct plan_file *file;
};

void plan_free(struct plan *p);
/* Puts the services into their order. NULL, or the first of two that are for the same; the other one follows
 * it. */
const struct plan_service *plan_sort(struct plan *p);
/* NULL: it is none of the plan's. */
const struct plan_service *plan_find(const struct plan *p, const struct virtual_key *key);
/* With the services of ldirectord's files, which are read. 0, or a negative errno with `why`: -ENOMEM, or
 * what is wrong with such files, a line each; then the plan has its files and nothing else, and is to be
 * freed too. */
#define PLAN_WHY 2048
int plan_from_config(const struct config_director *d, struct plan *ret_plan, char why[static PLAN_WHY]);
/* The same where plan_put_files() has read the files before, with this `error` and `why`: reads nothing. `plan` is what
 * it has made of them, and becomes the whole. */
int plan_join(const struct config_director *d, struct plan *plan, int error, char why[static PLAN_WHY]);
/* Whether the nftables backend supports every service with all of its servers; if not, `why` names the first. */
bool plan_fits_nft(const struct plan *p, char why[static PLAN_WHY]);
/* A plan that has nothing but the names of the files: they are to be read later. The answer is always this one. */
#define PLAN_UNREAD (-EAGAIN)
int plan_unread(const struct config_director *d, struct plan *ret_plan, char why[static PLAN_WHY]);
/* Takes the services and checks of `from`, which has no files. 0, or -ENOMEM: it still has them. */
int plan_append(struct plan *to, struct plan *from);

/* A plan that was made beside the loop, from the same configuration; config_director.made points to it. */
struct plan_made {
        bool taken;
        int error;
        char why[PLAN_WHY];
        struct plan plan;
};
/* That one if it is there, else as plan_from_config(). */
int plan_take(const struct config_director *d, struct plan *ret_plan, char why[static PLAN_WHY]);

/* --- ldirectord's files --- */

#define PLAN_FILE_MAX (8 << 20) /* bytes */
#define PLAN_TEXT_MAX (1 << 20) /* of what a plan has along as text */

struct ldirectord_mistake;
/* The text, which is the caller's to free, and its digest; or a negative errno with the mistake, and a digest
 * all the same, unless it is 0. Never waits for a pipe or a device. */
int plan_file_text(const char *path, char **ret_text, uint32_t *ret_digest,
                   struct ldirectord_mistake *ret_mistake);
/* The services of these files as well; NULL ends them, and may stand for none. Also of one that cannot be
 * taken a plan_file is there. 0, or a negative errno with `why` as above; -ENOENT: nothing else is wrong but
 * that some are missing. */
int plan_put_files(struct plan *to, char *const *paths, char why[static PLAN_WHY]);
/* Names by this machine's own files; warnings go to the log, and name `path`. */
struct ldirectord_lookup plan_lookup(const char *path);
/* Its text is another than the one that was read, and was so already when this was last asked: it is not half
 * written. */
bool plan_file_changed(struct plan_file *f);
/* A plan of these files alone, without their text. 0 or -ENOMEM; free it in any case. */
int plan_copy_files(struct plan *ret_plan, const struct plan_file *file, size_t count);
