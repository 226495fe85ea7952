/* The settings of a virtual IP that a cloud provider's API moves between the nodes. */
#pragma once

#include "base/instant.h"

#define PROVIDER_TEXT_SIZE    256 /* A path or a URL. */
#define PROVIDER_ID_SIZE      64  /* A region, or the ID of one of the provider's objects. */
#define PROVIDER_TABLES_MAX   8
#define PROVIDER_COMMAND_SIZE 1024 /* All words of the command, each with its NUL. */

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

/* A string or list that is not set is NULL. */
struct config_provider {
        enum provider_type type;
        char *credentials; /* The path of a file that only root can read. */
        char *url;
        char *metadata_url;
        char *region;
        char *ca;
        char **route_tables;
        char **command;
        span interval; /* How often the active node reads the provider's view. */
        span timeout;  /* How long a node tries to obtain the address before other nodes are preferred. */
};

struct config;
struct config_tree;
struct value_type;

extern const char *const provider_kind_names[]; /* Indexed by enum provider_type; NULL-terminated. */
extern const struct value_type value_type_provider_file, type_provider_region, type_provider_tables;

/* Returns the value of the setting `provider`, such as "aws-route". */
const char *config_provider_type_name(enum provider_type kind);
/* Returns true if a readiness check can prove that the provider would permit the assignment. */
bool config_provider_can_test_access(enum provider_type kind);
void config_provider_free(struct config_provider *p);
/* Validates the provider settings of all virtual IPs. Called by judge(). */
void config_validate_providers(struct config_tree *t, const struct config *c);
