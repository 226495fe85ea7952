/* One request that haven-cloud is serving, and the interface that each provider implements.
 *
 * A function that returns bool returns false after it has recorded the cause with job_fail(). */
#pragma once

#include "net/cloud/ipc.h"
#include "net/cloud/helper/credentials.h"

#define JOB_MAC_SIZE 18

/* What the process remembers about one address between requests. */
struct job_memory {
        char self[PROVIDER_ID_SIZE];    /* The provider's ID of this machine or of its interface. */
        char network[PROVIDER_ID_SIZE]; /* The ID of the interface's network, or its own address there. */
        char object[PROVIDER_ID_SIZE];  /* The ID of the address. */
        char action[PROVIDER_ID_SIZE];  /* The ID of an assignment that has not finished. */
        instant action_began;
};

struct job {
        const struct cloud_account_settings *account;
        const struct credentials *credentials;
        const struct cloud_subject *subject;
        char ip[IP_TEXT];
        struct job_memory *memory;
        instant deadline;
        struct cloud_reply reply;
};

/* A provider. None of the operations waits for an assignment to take effect, and none retries: haven-core
 * does both (reconcile.h). */
struct job_provider {
        /* Finds out where the address is, and records that with job_found(). */
        bool (*read)(struct job *j);
        /* Called after read(). Tests as far as possible that assign() would work, without changing anything. */
        bool (*check)(struct job *j);
        /* Asks the provider to move the address to this node, from any state. */
        bool (*assign)(struct job *j);
};

extern const struct job_provider hetzner_floating, hetzner_alias, aws_private, aws_elastic, aws_route,
        openstack_floating, script_provider;

/* Records the first failure of the job. Returns false. */
bool job_fail(struct job *j, enum cloud_result result, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Records where the address is. `holder` may be "". Returns true. */
bool job_found(struct job *j, enum cloud_place place, const char *holder);
/* Records that the machine `holder` has the address, or none if `holder` is "". Returns true. */
bool job_found_at(struct job *j, const char *holder);
/* Asks haven-core whether this node may still assign the address. */
bool job_permit(struct job *j);
/* Stores an ID that the provider has sent, after checking that it is safe to use in a request. `what` names
 * the ID in the error. */
bool job_keep_id(struct job *j, char to[static PROVIDER_ID_SIZE], const char *id, const char *what);
/* Returns the MAC address of the address's interface, by which the provider knows that interface. */
bool job_mac(struct job *j, char mac[static JOB_MAC_SIZE]);
/* Returns true if `text` is the job's address. */
bool job_is_address(const struct job *j, const char *text);
