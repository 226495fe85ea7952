/* The settings of a virtual IP that a cloud provider's API moves between the nodes. */
#pragma once

#include "base/instant.h"

#define PROVIDER_TEXT_SIZE 256 /* Buffer size for a path or a URL in the provider settings. */
/* Buffer size for a region name, or for the ID of a cloud object such as a route table. */
#define PROVIDER_ID_SIZE    64
#define PROVIDER_TABLES_MAX 8
/* Maximum total size of the words of `provider-command`, each with its NUL. */
#define PROVIDER_COMMAND_SIZE 1024

enum provider_type {
        PROVIDER_NONE,
        PROVIDER_HETZNER_FLOATING,
        PROVIDER_HETZNER_ALIAS,
        PROVIDER_AWS_PRIVATE,
        PROVIDER_AWS_ELASTIC,
        PROVIDER_AWS_ROUTE,
        PROVIDER_OPENSTACK_FLOATING,
        PROVIDER_SCRIPT,
        PROVIDER_TYPE_COUNT
};

/* The cloud provider settings of a virtual IP. A string or list that is not set is NULL. */
struct config_provider {
        enum provider_type type;
        char *credentials; /* The path of the file with the API credentials, which only root can read. */
        char *url;
        char *metadata_url;
        char *region;
        char *ca;
        char **route_tables;
        char **command;
        span interval; /* How often the active node asks the provider where the address is assigned. */
        span timeout;  /* How long a node tries to obtain the address before other nodes are preferred. */
};

struct config;
struct config_tree;
struct value_type;

extern const char *const provider_kind_names[]; /* Indexed by enum provider_type; NULL-terminated. */
extern const struct value_type type_provider_region, type_provider_tables;

/* Returns the value of the setting `provider`, such as "aws-route". */
const char *config_provider_type_name(enum provider_type kind);
/* Returns true if haven can test in advance, without moving the address, that the cloud provider would permit
 * this node to take it. */
bool config_provider_can_test_access(enum provider_type kind);
void config_provider_free(struct config_provider *p);
/* Validates the provider settings of all virtual IPs. Called by config_validate(). */
void config_validate_providers(struct config_tree *t, const struct config *c);
