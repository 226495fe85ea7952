/* The definition of one resource: the settings that all types have, and those of its own type. */
#pragma once

#include "config/resource_settings.h"

/* The file that lists all resource types. A unit test overrides this macro to add types. */
#ifndef RESOURCE_LIST
#define RESOURCE_LIST "config/resource_list.def"
#endif

/* Identifies a resource type. The numeric values are never stored or sent, so they may change between
 * releases. */
enum resource_type_id {
        RESOURCE_NONE = -1,
#define RESOURCE_TYPE(constant, descriptor, driver) constant,
#include RESOURCE_LIST
#undef RESOURCE_TYPE
        RESOURCE_TYPE_COUNT
};

#define RESOURCE_PRIVATE_SIZE 1536

struct config_resource {
        enum resource_type_id kind;
        char name[96]; /* The section's title: "10.0.0.111/24", "nginx" or "web". */
        struct config_location place;
        span start_timeout;
        span stop_timeout;
        span status_timeout;  /* Timeout of one status check. */
        span status_interval; /* For script, 0 disables status checks. */
        /* In a switchover, the new node may start the resource before the old node has stopped it. */
        bool warm;
        bool optional; /* A failure is retried, and affects nothing else. */
        bool stopped;  /* The group runs without starting the resource. */

        /* Only the member for `kind` is valid. Code that is not certain of the type must use the
         * config_as_*() functions. */
        union {
                struct config_address_resource address;
                struct config_anycast_resource anycast;
                struct config_realserver_resource realserver;
                struct config_service_resource service;
                struct config_process_resource process;
                struct config_script_resource script;
                struct config_database_resource database;
                struct config_drbd_resource drbd;
                struct config_ocf_resource ocf;
                struct config_filesystem_resource filesystem;
                struct config_mirror_resource mirror;
                struct config_gluster_resource gluster;
                struct config_nfs_resource nfs;
                struct config_director *director;
                unsigned char private_settings[RESOURCE_PRIVATE_SIZE];
        };
};

const char *config_resource_type_name(enum resource_type_id kind);
/* Returns true if the resource has a copy of its data on every node: one primary and its replicas. */
bool config_type_is_replicated(enum resource_type_id kind);

/* Returns true if the group counts as running without the resource, and no other resource depends on it. */
static inline bool config_resource_is_independent(const struct config_resource *r)
{
        return r->optional || r->stopped;
}

/* Returns true for MariaDB and MySQL, whose semi-synchronous replication waits for only one replica. */
static inline bool resource_kind_is_semisync(enum resource_type_id kind)
{
        return kind == RESOURCE_MARIADB || kind == RESOURCE_MYSQL;
}

/* Returns true if the type's settings are a struct config_database_resource. */
static inline bool resource_kind_is_database(enum resource_type_id kind)
{
        return kind == RESOURCE_POSTGRESQL || resource_kind_is_semisync(kind);
}

static inline bool resource_kind_uses_drbd(enum resource_type_id kind)
{
        return kind == RESOURCE_DRBD || kind == RESOURCE_VOLUME;
}

/* Returns the settings of a director, or NULL for a resource of another type. */
static inline struct config_director *config_director_of(const struct config_resource *r)
{
        return r->kind == RESOURCE_DIRECTOR ? r->director : nullptr;
}

/* The following functions return the settings of one type, and never NULL. For a resource of another type,
 * all members are zero. For example, config_as_ocf(r)->promotable is valid for every resource. */

static inline const struct config_address_resource *config_as_address(const struct config_resource *r)
{
        static const struct config_address_resource none;

        return r->kind == RESOURCE_ADDRESS ? &r->address : &none;
}

static inline const struct config_process_resource *config_as_process(const struct config_resource *r)
{
        static const struct config_process_resource none;

        return r->kind == RESOURCE_PROCESS ? &r->process : &none;
}

static inline const struct config_database_resource *config_as_database(const struct config_resource *r)
{
        static const struct config_database_resource none;

        return resource_kind_is_database(r->kind) ? &r->database : &none;
}

static inline const struct config_drbd_resource *config_as_drbd(const struct config_resource *r)
{
        static const struct config_drbd_resource none;

        return r->kind == RESOURCE_DRBD ? &r->drbd : &none;
}

static inline const struct config_ocf_resource *config_as_ocf(const struct config_resource *r)
{
        static const struct config_ocf_resource none;

        return r->kind == RESOURCE_OCF ? &r->ocf : &none;
}

static inline const struct config_filesystem_resource *config_as_filesystem(const struct config_resource *r)
{
        static const struct config_filesystem_resource none;

        return r->kind == RESOURCE_FILESYSTEM ? &r->filesystem : &none;
}

static inline const struct config_mirror_resource *config_as_mirror(const struct config_resource *r)
{
        static const struct config_mirror_resource none;

        return r->kind == RESOURCE_MIRROR ? &r->mirror : &none;
}
