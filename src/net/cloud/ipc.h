/* The messages between haven-core and haven-cloud, the helper process that calls a provider's API.
 *
 * haven-core sends one request at a time, and haven-cloud answers with one reply. Immediately before each API
 * call that changes an assignment, haven-cloud sends a reply with the result CLOUD_NEEDS_PERMISSION, and
 * waits for a permission. A node whose lease has expired, or whose haven-core hangs, therefore begins no such
 * call. */
#pragma once

#include "base/net/ip.h"
#include "config/resource/cloud_provider.h"

#define CLOUD_IPC_FD      3
#define CLOUD_IPC_VERSION 1 /* Changes with the layout of the messages. */

#define CLOUD_HOLDER_SIZE 64
#define CLOUD_ERROR_SIZE  200

/* The time limit of a request in haven-cloud. A script's assignment may take `provider-timeout` instead. */
#define CLOUD_REQUEST_TIMEOUT span_s(25)

/* The settings that one haven-cloud process serves. Unused bytes are zero, so memcmp() compares two of
 * them. */
struct cloud_account_settings {
        char credentials[PROVIDER_TEXT_SIZE];
        char url[PROVIDER_TEXT_SIZE]; /* Without a final slash. "" for AWS means the URL of the region. */
        char metadata_url[PROVIDER_TEXT_SIZE];
        char ca[PROVIDER_TEXT_SIZE];
        char region[PROVIDER_ID_SIZE];
        char command[PROVIDER_COMMAND_SIZE]; /* The words of the script's command, each with its NUL. */
        uint32_t command_argc;
        char node[PROVIDER_ID_SIZE]; /* The name of this node. */
        /* A script can run for minutes, so each address has its own process. */
        char script_ip[PROVIDER_ID_SIZE];
};

/* One virtual IP. */
struct cloud_vip {
        enum provider_type type;
        struct ip ip;
        uint8_t prefix;
        char device[16]; /* The address's interface on this node; "" while there is none. */
        char route_table[PROVIDER_TABLES_MAX][PROVIDER_ID_SIZE];
        uint32_t route_table_count;
        span timeout;
};

enum cloud_operation {
        CLOUD_READ,   /* Finds out where the provider sends the traffic. */
        CLOUD_CHECK,  /* Reads, and tests without changing anything whether an assignment would work. */
        CLOUD_ASSIGN, /* Begins to move the address to this node, or takes the next step of that move. */
};

struct cloud_request {
        uint32_t version;
        enum cloud_operation operation;
        struct cloud_account_settings account;
        struct cloud_vip vip;
};

/* The answer to CLOUD_NEEDS_PERMISSION. */
struct cloud_permission {
        instant until; /* The end of the node's lease, or INSTANT_LONG_AGO for a refusal. */
};

enum cloud_result {
        CLOUD_OK,
        CLOUD_FAILED,    /* The same request might succeed later. */
        CLOUD_THROTTLED, /* The provider's rate limit is exceeded. */
        CLOUD_REFUSED,   /* The credentials, the permissions or the settings must be corrected. */
        CLOUD_NEEDS_PERMISSION,
};

enum cloud_location {
        CLOUD_LOCATION_UNKNOWN,
        CLOUD_ASSIGNED_HERE,
        CLOUD_ASSIGNED_ELSEWHERE,
        CLOUD_UNASSIGNED,
        CLOUD_ASSIGNMENT_PENDING, /* The provider is still working on an assignment. */
};

struct cloud_reply {
        enum cloud_result result;
        enum cloud_location location; /* Known if the read succeeded, even if the rest of a check did not. */
        uint32_t calls;               /* The number of API calls that were made. */
        uint32_t retry_after_s;       /* The pause that the provider has asked for, or 0. */
        uint32_t restart;             /* Nonzero if the process must be killed, together with its children. */
        char holder[CLOUD_HOLDER_SIZE]; /* The provider's name for the machine that has the address. */
        char error[CLOUD_ERROR_SIZE];
};
