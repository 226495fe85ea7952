/* The messages between haven-core and haven-cloud, the helper process that calls a provider's API.
 *
 * haven-core sends one request at a time, and haven-cloud answers with one reply. Immediately before each API
 * call that changes an assignment, haven-cloud sends a reply with the result CLOUD_NEEDS_PERMISSION, and
 * waits for a permission. A node whose lease has expired, or whose haven-core hangs, therefore begins no such
 * call.
 *
 * haven-cloud is restarted from time to time. haven-core keeps the IDs and the credentials from each reply, and
 * passes them on with the next request. It does not interpret them. */
#pragma once

#include "base/net/ip.h"
#include "config/resource/cloud_provider.h"

#define CLOUD_IPC_FD      3
#define CLOUD_IPC_VERSION 2 /* Changes with the layout of the messages. */

#define CLOUD_MACHINE_NAME_SIZE 64
#define CLOUD_ERROR_SIZE        200
#define CLOUD_COMPANIONS_MAX    15
#define CREDENTIALS_SIZE        8192
#define CREDENTIAL_VALUE_SIZE   4096

/* The time limit of a request in haven-cloud. When a user's script assigns the address, the setting
 * `provider-timeout` applies instead. */
#define CLOUD_REQUEST_TIMEOUT span_s(25)

/* The provider account that one haven-cloud process works with. Unused bytes are zero, so that two of these
 * structs can be compared with memcmp(). */
struct cloud_account_settings {
        char credentials[PROVIDER_TEXT_SIZE];
        /* The API's base URL, without a final slash. For AWS, "" selects the endpoint of the region. */
        char url[PROVIDER_TEXT_SIZE];
        char metadata_url[PROVIDER_TEXT_SIZE];
        char ca[PROVIDER_TEXT_SIZE];
        char region[PROVIDER_ID_SIZE];
        char command[PROVIDER_COMMAND_SIZE]; /* The words of the script's command, each with its NUL. */
        uint32_t command_argc;
        char node[PROVIDER_ID_SIZE]; /* The name of this node. */
        /* The virtual IP, if the provider is a script. It makes the settings unique, so that each address
         * gets its own haven-cloud process, because a script can run for minutes. */
        char script_ip[PROVIDER_ID_SIZE];
};

/* The virtual IP that a request to haven-cloud concerns. */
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
        CLOUD_READ_ASSIGNMENT, /* Finds out where the provider sends the traffic. */
        /* Like CLOUD_READ_ASSIGNMENT, but also tests, without changing anything, whether the address could be
         * assigned to this node. */
        CLOUD_CHECK_ASSIGNABLE,
        CLOUD_ASSIGN, /* Begins to move the address to this node, or takes the next step of that move. */
};

struct cloud_request {
        uint32_t version;
        enum cloud_operation operation;
        struct cloud_account_settings account;
        struct cloud_vip vip;
};

/* haven-core's answer when haven-cloud asks whether it may change an assignment (CLOUD_NEEDS_PERMISSION). */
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
        /* Where the address is assigned. Set whenever that could be read, even if a later step of
         * CLOUD_CHECK_ASSIGNABLE failed. */
        enum cloud_location location;
        uint32_t calls;         /* The number of API calls that were made. */
        uint32_t retry_after_s; /* The pause that the provider has asked for, or 0. */
        uint32_t restart;       /* Nonzero if haven-cloud must be killed, together with its children. */
        /* For CLOUD_ASSIGN: nonzero if the provider has agreed to send traffic to this node. That can be so
         * after a partial failure, and is not so after a step that only frees the address. */
        uint32_t accepted;
        uint32_t aborted;    /* For a read: nonzero if an accepted assignment has failed at the provider. */
        uint32_t companions; /* For CLOUD_ASSIGN: bit i is set if the reply also applies to companion i. */
        char holder[CLOUD_MACHINE_NAME_SIZE]; /* The provider's name for the machine that has the address. */
        char error[CLOUD_ERROR_SIZE];
};

/* The provider's IDs for one virtual IP. */
struct cloud_id_cache {
        char device[16];               /* The interface to which the IDs belong. */
        char own_id[PROVIDER_ID_SIZE]; /* The provider's ID of this machine or of its interface. */
        /* The ID of the interface's network. For OpenStack, the port's fixed IP address instead. */
        char network[PROVIDER_ID_SIZE];
        char address_id[PROVIDER_ID_SIZE]; /* The provider's ID of the floating or Elastic IP. */
        char subnet[PROVIDER_ID_SIZE];     /* The prefix of the interface's subnet. */
        char action[PROVIDER_ID_SIZE];     /* The ID of an assignment that has not finished. */
        instant action_began;
        uint32_t is_vacant; /* Nonzero if the interface had no other Elastic IP when that was last read. */
        uint64_t has_primary_ip; /* Nonzero once the server was seen to have the primary IP that it needs. */
        uint32_t stale;          /* Set by haven-core: the next read is to look the IDs up again. */
};

/* The last credentials that haven-cloud has obtained for an account. */
struct cloud_session {
        char file[CREDENTIALS_SIZE]; /* The contents of the credentials file. */
        char key_id[CREDENTIAL_VALUE_SIZE], key[CREDENTIAL_VALUE_SIZE], token[CREDENTIAL_VALUE_SIZE];
        char region[PROVIDER_ID_SIZE];
        char network_url[512]; /* The network service of OpenStack. */
        uint32_t is_read_only;
};

struct cloud_request_message {
        struct cloud_request request;
        /* For CLOUD_ASSIGN: other addresses of the same type and interface that are to be assigned too. For
         * CLOUD_CHECK_ASSIGNABLE of an alias IP: those of its group, which need room too. */
        struct ip companion[CLOUD_COMPANIONS_MAX];
        uint32_t companion_count;
        struct cloud_id_cache ids;
        struct cloud_session session;
};

/* A reply with the result CLOUD_NEEDS_PERMISSION consists of the first member only. */
struct cloud_reply_message {
        struct cloud_reply reply;
        struct cloud_id_cache ids;
        struct cloud_session session;
};
