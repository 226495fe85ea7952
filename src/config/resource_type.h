/* The descriptor of a resource type: how its section is parsed, validated, printed and compared, and the
 * traits by which the rest of haven treats it.
 *
 * Each type defines its descriptor in src/resource/types/NAME/settings.c. Descriptors are part of the
 * configuration library, so they must not refer to a driver (resource/engine/resource_ops.h). They are
 * constant, and any thread may use them. */
#pragma once

#include "config/config.h"

struct config_entry;
struct config_tree;
struct config_setting;

#define RESOURCE_STRING_LISTS_MAX 3
#define RESOURCE_PATH_SIZE        320

/* The offset of a member of struct config_resource, for a descriptor or a row of its settings table. */
#define RESOURCE_FIELD(member) offsetof(struct config_resource, member)
/* These macros are for a resource type whose settings struct `type` is not a member of the union in struct
 * config_resource. RESOURCE_PRIVATE() returns the settings of resource `r`, and RESOURCE_PRIVATE_FIELD() the
 * offset of one member. The resource type must assert that the struct fits in RESOURCE_PRIVATE_SIZE bytes. */
#define RESOURCE_PRIVATE(type, r)            ((type *)(const void *)(r)->private_settings)
#define RESOURCE_PRIVATE_FIELD(type, member) (RESOURCE_FIELD(private_settings) + offsetof(type, member))

/* What happens to a resource while its group is frozen. */
enum freeze_method {
        FREEZE_IMPOSSIBLE,
        /* The resource is stopped, because it attracts traffic (like a virtual IP) and starts again within
         * milliseconds. */
        FREEZE_BY_STOP,
        FREEZE_BY_CGROUP, /* The resource's processes are paused by freezing their cgroup. */
        /* The resource keeps running, because its replication is safe even if another node becomes the
         * primary. */
        FREEZE_NOT_NEEDED
};

/* Describes one resource type. Only `name`, the settings table and `same_instance` are required. */
struct resource_type {
        const char *name; /* The keyword of the section. */
        /* The settings table (schema/schema.h), which drives parsing, printing, comparison and the digest. */
        const struct config_setting *settings;
        size_t setting_count;

        /* The offsets (RESOURCE_FIELD()) of settings that type-independent code must find. An offset is 0 if
         * the type has no such setting. */
        /* Offsets of the settings that are string lists. Type-independent code copies these lists for the
         * resource's driver, and frees them. */
        size_t list_offsets[RESOURCE_STRING_LISTS_MAX];
        size_t ip_offset;        /* The struct ip that the resource adds or listens on. */
        size_t interface_offset; /* The name of a network interface, which can differ between nodes. */

        /* Callbacks that build the resource from its section of the file. They record errors with
         * config_error(). */

        /* Validates the section's title, and may normalize `r->name`. By default, the title must be a plain
         * name, as for a group. */
        void (*parse_title)(struct config_tree *t, const struct config_entry *e, struct config_resource *r);
        /* Stores the section's contents in `r`. By default, config_build_settings() does so. */
        void (*build)(struct config_tree *t, const struct config_entry *e, struct config_resource *r,
                      const struct config_group *g, struct config *c);
        /* Fills in the values that are computed from the settings. */
        void (*finish)(struct config_resource *r);
        /* Stores a setting that is not in the type's settings table. By default, such a setting is an
         * error. */
        void (*add_parameter)(struct config_tree *t, const struct config_entry *e, struct config_resource *r);
        /* Frees the allocated settings that are not in `list_offsets`. The driver's copy of the resource
         * definition does not own this memory. */
        void (*free_settings)(struct config_resource *r);

        /* Validation callbacks. They also run after an error in a setting, so they must tolerate incomplete
         * values. */

        /* Validates one resource. */
        void (*validate)(struct config_tree *t, const struct config *c, const struct config_resource *r);
        /* Validates all resources of the type against their groups and each other. */
        void (*validate_all)(struct config_tree *t, const struct config *c);
        /* Returns why two resources of the type cannot both be defined, or NULL. `share_node` is true if
         * their groups have a node in common. */
        const char *(*conflict)(const struct config_resource *a, const struct config_resource *b,
                                bool share_node);
        /* Writes to `path` the directory on which the resource mounts a file system, if there is one. */
        void (*mount_point)(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE]);
        /* Writes to `path` the directory in which the resource keeps data on each node's own disk. */
        void (*data_directory)(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE]);

        /* Printing and comparison. Both resources of a comparison have this type. */

        /* Prints the section's contents. By default, config_print_settings() does so. */
        void (*print)(const struct config *c, const struct config_resource *r, FILE *to);
        /* Returns the number of differences that the settings table does not cover. Prints each one with the
         * prefix `who`, unless `to` is NULL. */
        int (*compare_extra)(const struct config_resource *a, const struct config_resource *b,
                             const char *who, FILE *to);
        /* Returns true if a reload can change a running resource from `a` to `b` without replacing it. A
         * setting that is not compared here must be applied by `update` or by the driver's reconfigure(). */
        bool (*same_instance)(const struct config_resource *a, const struct config_resource *b);
        /* For replicated types: returns false if the change requires restarting the server or device. */
        bool (*same_server)(const struct config_resource *a, const struct config_resource *b);
        /* Copies the settings that a reload changes without any action by the driver. */
        void (*update)(struct config_resource *to, const struct config_resource *from);

        /* Properties that tell the rest of haven how to treat resources of this type. */

        enum freeze_method freeze;
        bool is_replicated;     /* Every node has a copy of the data: one primary and its replicas. */
        bool is_address;        /* Adds an IP address to the node. */
        bool runs_user_program; /* Runs a program that the user has chosen, whose effects are unknown. */
        bool has_cgroup;        /* Runs programs in a cgroup that is named after the resource. */
        bool is_separable;      /* Can be restarted or put into maintenance without its group. */
        /* Standby nodes check whether the resource is running there. Set for types that can be started
         * outside haven, unless they are monitored on all nodes anyway. */
        bool probed_on_standby;
        bool ignores_addresses; /* Never binds to the addresses of its group. */
        bool restarts_alone;    /* If a probe finds it stopped, the resources after it keep running. */
};

/* All descriptors, indexed by enum resource_type_id. */
extern const struct resource_type *const resource_types[];
extern const size_t resource_type_count;

/* Returns the descriptor of a resource, whose kind must not be RESOURCE_NONE. */
static inline const struct resource_type *resource_type_of(const struct config_resource *r)
{
        return resource_types[r->kind];
}

/* Returns the type for a section keyword, or RESOURCE_NONE. */
enum resource_type_id config_parse_resource_type(const char *word);

/* Returns the location of the i-th string list in `list_offsets`, or NULL past the last one. */
char ***config_resource_string_list(struct config_resource *r, size_t i);
/* Frees the settings of a resource that belongs to a struct config. */
void config_resource_free(struct config_resource *r);
/* Returns the address that the resource adds or listens on. Its family is 0 if there is none. */
const struct ip *config_resource_ip(const struct config_resource *r);
/* Returns the network interface that the resource names, or "". */
const char *config_resource_interface(const struct config_resource *r);
/* Returns the BGP settings of an address or anycast resource, and all zeros for other types. */
const struct config_bgp *config_resource_bgp(const struct config_resource *r);
/* Returns the data directory of a database, the device of a DRBD resource, or "" for other types. */
const char *config_replicated_path(const struct config_resource *r);
/* Returns the `port` setting of a database or DRBD resource, or 0. */
int config_replication_port(const struct config_resource *r);
/* Returns the address at which the other nodes reach the node's copy, or NULL if the node has none. */
const struct ip *config_replication_ip(const struct config_resource *r, const struct config_node *n);
/* Stores the resource's mount point in `point`. Returns false if the resource is not known to mount
 * anything. */
bool config_mount_point(const struct config_resource *r, char point[static RESOURCE_PATH_SIZE]);
