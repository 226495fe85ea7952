/* One request that haven-cloud is serving, and the interface that each provider implements.
 *
 * A function that returns bool returns false after it has recorded the cause with cloud_job_fail(). */
#pragma once

#include "net/cloud/helper/credentials.h"
#include "net/cloud/ipc.h"

#define CLOUD_MAC_TEXT_SIZE 18

struct cloud_job {
        enum cloud_operation operation;
        const struct cloud_account_settings *account;
        const struct credentials *credentials;
        const struct cloud_vip *vip;
        char ip[IP_TEXT_SIZE];
        const struct ip *companion; /* See struct cloud_request_message. */
        uint32_t companion_count;
        /* Set by read(): the alias IPs that this server has, and those of the job that it lacks. */
        unsigned own_aliases, missing_aliases;
        struct cloud_id_cache *cache;
        struct cloud_session *session;
        instant deadline;
        struct cloud_reply reply;
        char refusal
                [CLOUD_ERROR_SIZE]; /* A refusal that cloud_job_tolerate_failure() has set aside, or "". */
};

/* The operations that each cloud provider implements. None of the operations waits for an assignment to take
 * effect, and none retries: haven-core does both (reconcile.h). */
struct cloud_provider_ops {
        /* Finds out where the address is, and records that with cloud_job_set_location(). */
        bool (*read)(struct cloud_job *j);
        /* Called after read(). Tests as far as possible that assign() would work, without changing
         * anything. */
        bool (*check)(struct cloud_job *j);
        /* Asks the provider to move the address to this node, wherever it is currently assigned, and sets
         * `reply.accepted`. Depends on a read only where the API leaves no choice. */
        bool (*assign)(struct cloud_job *j);
};

extern const struct cloud_provider_ops hetzner_floating_ip_ops, hetzner_alias_ip_ops, aws_private_ip_ops,
        aws_elastic_ip_ops, aws_route_ops, openstack_floating_ip_ops, script_provider_ops;

/* Stores the result and the error message in the job's reply, unless the job has already failed. Always
 * returns false. */
bool cloud_job_fail(struct cloud_job *j, enum cloud_result result, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Clears the job's failure, because the job can go on with what was last known. A refusal needs an operator,
 * so CLOUD_CHECK_ASSIGNABLE still fails with it in the end. Always returns true. */
bool cloud_job_tolerate_failure(struct cloud_job *j);
/* Stores in the job's reply where the address is assigned. `holder` names the machine that has it, and may be
 * "". Always returns true. */
bool cloud_job_set_location(struct cloud_job *j, enum cloud_location place, const char *holder);
/* Records that the machine `holder` has the address, or none if `holder` is "". Returns true. */
bool cloud_job_set_assigned_machine(struct cloud_job *j, const char *holder);
/* Asks haven-core whether this node may still assign the address. */
bool cloud_job_ask_permission_to_assign(struct cloud_job *j);
/* Stores an ID that the provider has sent, after checking that it is safe to use in a request. `what` names
 * the ID in the error. */
bool cloud_job_store_id(struct cloud_job *j, char to[static PROVIDER_ID_SIZE], const char *id,
                        const char *what);
/* Returns the MAC address of the address's interface, by which the provider knows that interface. */
bool cloud_job_get_mac(struct cloud_job *j, char mac[static CLOUD_MAC_TEXT_SIZE]);
/* Returns true if `text` is the job's address. */
bool cloud_job_matches_address(const struct cloud_job *j, const char *text);
