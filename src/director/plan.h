/* A director's plan: the virtual services, their real servers, and the health checks of these servers. The
 * plan has the same form whether it comes from haven's configuration or from ldirectord files.
 *
 * A plan is plain data that server_farm.c reads. plan_free() frees everything that it contains. */
#pragma once

#include "base/instant.h"
#include "config/config.h"
#include "director/lb_table.h"

#include <errno.h>
#include <sys/stat.h>

/* The condition under which a server receives connections. */
enum plan_use_policy {
        USE_UNLESS_DOWN, /* The server is used unless a check finds it down. */
        /* The server is used only after its checks have succeeded, or always if it has no checks. */
        USE_ONCE_HEALTHY,
        USE_ALWAYS, /* The server is used regardless of its checks. */
        USE_NEVER,
};

/* The `on-up` and `on-down` commands of a real server or a virtual service. */
struct plan_hooks {
        char pool[NAME_SIZE]; /* empty for a virtual service */
        /* Name of the real server, such as "10.0.0.11:80", or of the virtual service, such as "tcp
         * 10.0.0.111:80". */
        char name[SERVICE_KEY_TEXT_SIZE];
        struct config_hooks commands;
};

struct plan_server {
        struct real_server real; /* The table entry, with the configured weight. */
        enum plan_use_policy use;
        bool fails_open; /* If all servers are down, this one is still used while it accepts connections. */
        size_t check_count;
        size_t *check; /* indexes into plan.check; all of these checks must pass */
        /* The port as configured, which can differ from the port in the table; 0 means real.port. */
        uint16_t configured_port;
        /* The server's `on-up` and `on-down` commands, or NULL. If several virtual services share a server
         * pool, only the first service gets the commands, so that they run once per server. */
        struct plan_hooks *hooks;
};

/* What happens to a server that fails. */
enum plan_failure_action {
        /* The server is removed from the load balancing table, which ends its connections. */
        ON_FAILURE_REMOVE,
        ON_FAILURE_QUIESCE, /* weight 0, so it gets no new connections */
};

struct plan_service {
        /* Settings of the virtual service. Its own server list is empty; see `server` below. */
        struct virtual_service service;
        size_t server_count;
        struct plan_server *server;
        bool has_fallback;
        struct real_server fallback; /* used while too few servers are healthy */
        span fallback_drain;         /* how long the fallback server keeps its connections after that */
        enum plan_failure_action on_server_failure;
        span slow_start; /* time for a recovered server to reach its full weight; 0 disables slow start */
        unsigned quorum; /* the service is up with at least this many healthy servers */
        /* The service goes down with fewer than this many healthy servers. At most `quorum`. */
        unsigned quorum_down;
        struct plan_hooks *hooks; /* NULL if none */
        /* The remaining fields support ldirectord files. */
        /* Shell command, or NULL. Its arguments are "start" when the service goes down or "stop" when it
         * comes up, followed by `fallback_args`. */
        char *fallback_command;
        char fallback_args[80]; /* for example "10.0.0.111:80 tcp" */
        /* Maintenance directory, or NULL. A file in it that is named after a server takes that server out of
         * use. */
        char *maintenance_dir;
        bool keep_on_stop;    /* the service stays in the table when haven-ldirectord stops */
        size_t file;          /* index into plan.file; SIZE_MAX for haven's configuration */
        size_t index_in_file; /* position among the services of the ldirectord file `file` */
        int line;             /* line number in the ldirectord file `file`, or in haven's configuration */
};

/* A file's stat() data at the time when its contents were last read. */
struct plan_file_state {
        bool known;
        dev_t device;
        ino_t inode;
        off_t size;
        struct timespec changed;
};

/* An ldirectord.cf file that the plan refers to, whether or not it could be parsed. */
struct plan_file {
        char *path;
        bool parsed;     /* the file was parsed successfully; otherwise `autoreload` is unreliable */
        bool autoreload; /* The file sets `autoreload`, so it is reloaded when it changes. */
        uint32_t digest; /* digest of the contents; 0 if the file was unreadable */
        /* The file's contents, for callers that save a copy. NULL if they exceed PLAN_KEPT_FILE_TEXT_MAX or a
         * caller has taken them. */
        char *text;
        bool changed;              /* last result of plan_file_has_changed() */
        uint32_t last_seen_digest; /* digest at the last call of plan_file_has_changed() */
        struct plan_file_state state;
};

/* Size of a check's name, such as "farm 10.0.0.11:80 http". A check probes one server, and is recognized by
 * its name after a reload. */
#define PLAN_CHECK_NAME_SIZE 128
struct plan_check {
        char name[PLAN_CHECK_NAME_SIZE];
        struct config_check check;
        uint32_t id; /* the ID in haven-checker; set by the director that takes the plan */
};

struct director_plan {
        size_t service_count;
        struct plan_service *service; /* sorted by key */
        size_t check_count;
        struct plan_check *check; /* several servers can refer to the same check */
        size_t file_count;
        struct plan_file *file;
};

void plan_free(struct director_plan *p);
/* Sorts the services by key. Returns NULL if all keys are unique, or else the first of two adjacent services
 * with the same key. */
const struct plan_service *plan_sort_services(struct director_plan *p);
/* Returns the service with this key, or NULL. The plan must be sorted. */
const struct plan_service *plan_find_service(const struct director_plan *p, const struct lb_service_key *key);
/* Size of the error message of the functions that build a plan. */
#define PLAN_ERROR_SIZE 2048
/* Builds a plan from the configuration and the ldirectord files that it names. Reads the files, and so can
 * block. Returns 0, or a negative errno with a message in `why`, one line per faulty file. The plan then
 * lacks the services of those files, or all services if one is defined twice. It must be freed in any case. */
[[nodiscard]] int plan_from_config(const struct config_director *d, struct director_plan *ret_plan,
                                   char why[static PLAN_ERROR_SIZE]);
/* Completes a plan whose ldirectord files have already been read, by adding the services from haven's
 * configuration. Reads no files itself. `plan`, `error` and `why` must be the results of an earlier
 * plan_load_ldirectord_files(). Returns the same results as plan_from_config(). */
int plan_merge_config(const struct config_director *d, struct director_plan *plan, int error,
                      char why[static PLAN_ERROR_SIZE]);
/* Returns whether the nftables backend supports every service with all of its servers. If not, `why`
 * describes the first unsupported service. */
bool plan_is_supported_by_nft(const struct director_plan *p, char why[static PLAN_ERROR_SIZE]);
/* Returns whether a NAT server on another machine is unreachable because IP forwarding is off here, which the kernel
 * does not report. `text` then names the sysctl and the server. */
#define FORWARDING_ERROR_SIZE (96 + IP_TEXT_SIZE)
bool plan_lacks_ip_forwarding(const struct director_plan *p, char text[static FORWARDING_ERROR_SIZE]);
/* The error for a plan whose ldirectord files have not been read yet. */
#define PLAN_ERROR_FILES_PENDING (-EAGAIN)
/* Builds a plan that contains only the names of the files, which are to be read later. Returns
 * PLAN_ERROR_FILES_PENDING, or -ENOMEM. */
int plan_init_with_pending_files(const struct config_director *d, struct director_plan *ret_plan,
                                 char why[static PLAN_ERROR_SIZE]);
/* Moves the services and checks of `from`, which must have no files, to `to`. Returns 0, or -ENOMEM with
 * `from` unchanged. */
int plan_append(struct director_plan *to, struct director_plan *from);

/* A director plan that a worker thread has built in advance, because reading ldirectord files can block.
 * config_director.prepared_plan points to it. */
struct prebuilt_plan {
        bool taken;
        int error;
        char error_text[PLAN_ERROR_SIZE];
        struct director_plan plan;
};
/* Moves the prebuilt plan `d->prepared_plan` to `ret_plan`, and returns the result of building it. If there
 * is no prebuilt plan, or it has already been taken, builds a new one with plan_from_config(). */
int plan_use_prebuilt_or_build(const struct config_director *d, struct director_plan *ret_plan,
                               char why[static PLAN_ERROR_SIZE]);

/* --- ldirectord files --- */

#define PLAN_FILE_SIZE_MAX      (8 << 20) /* maximum file size in bytes */
#define PLAN_KEPT_FILE_TEXT_MAX (1 << 20) /* maximum size of plan_file.text */

struct ldirectord_error;
/* Reads a file, and returns its contents, which the caller frees, and their digest. Returns 0, or a negative
 * errno with `ret_error` set. The digest is set even if the contents are invalid, and is 0 if the file is
 * unreadable. Never blocks on a pipe or a device. */
[[nodiscard]] int plan_read_file(const char *path, char **ret_text, uint32_t *ret_digest,
                                 struct ldirectord_error *ret_error);
/* Adds the services of the files in `paths`, a NULL-terminated array that can itself be NULL. Every file gets
 * an entry in plan.file, even if it is faulty. Returns 0, or a negative errno with one line per faulty file
 * in `why`. -ENOENT means that the only errors are missing files. */
[[nodiscard]] int plan_load_ldirectord_files(struct director_plan *to, char *const *paths,
                                             char why[static PLAN_ERROR_SIZE]);
/* Returns parser callbacks that resolve names locally, without DNS, and log warnings with the prefix `path`.
 * `path` must outlive the result. */
struct ldirectord_callbacks plan_parser_callbacks(const char *path);
/* Returns true if the file should be reloaded. That requires that its contents differ from those that the
 * plan was built from, and that they have not changed since the previous call. The second condition avoids
 * reloading a file that is still being written. */
bool plan_file_has_changed(struct plan_file *f);
/* Builds a plan that contains only copies of these file entries, without their text. Returns 0 or -ENOMEM.
 * The plan must be freed even on failure. */
int plan_copy_files(struct director_plan *ret_plan, const struct plan_file *file, size_t count);
