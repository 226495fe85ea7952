/* Sends the requests of this node's virtual IPs to haven-cloud, from haven-core's event loop.
 *
 * Addresses with the same provider, URLs and credentials share an account. An account has one haven-cloud
 * process and one rate budget, and runs one request at a time, urgent ones first. The process is started for
 * the first request, and ends with the account's last address. */
#pragma once

#include "config/config.h"
#include "net/cloud/ipc.h"
#include "net/cloud/reconcile.h"

#include <uv.h>

struct cloud_account;

/* A virtual IP that is moved through a cloud provider's API. The caller sets the members before `account`. */
struct cloud_address {
        struct cloud_request request;
        struct reconcile_state state;
        const char *group;
        /* Returns the time until which this node may start an API call that assigns the address, normally the
         * end of its lease. */
        instant (*permitted_until)(void *user);
        /* Called after `state` has been updated from a reply. Must not call cloud_address_unregister(). */
        void (*on_reply)(void *user, enum cloud_operation operation, instant sent,
                         const struct cloud_reply *reply);
        void *user;

        struct cloud_account *account;
        struct cloud_address *next;
        struct cloud_id_cache ids;
        uint32_t companion_bit; /* The address's bit in the current request for another address, or 0. */
};

struct cloud_setup {
        uv_loop_t *loop;
        struct cloud_account **accounts; /* The head of the list of all accounts. */
        const char *program;             /* The path of haven-cloud, or "" if it is not installed. */
        size_t nodes;                    /* The number of nodes that share the provider's rate limit. */
};

/* Adds the address to the account that matches its request. If the address was in another account, it leaves
 * that one. Returns 0, or -ENOMEM without changing anything. */
int cloud_address_register(struct cloud_address *a, const struct cloud_setup *setup);
void cloud_address_unregister(struct cloud_address *a);
/* Must be called after a change of `state`, so that a request that has become due is sent. */
void cloud_address_reschedule(struct cloud_address *a);
/* Returns how often to ask the provider where the address is assigned. The result is the interval `wanted`,
 * or a longer one if the rate limit requires it. */
span cloud_address_poll_interval(const struct cloud_address *a, span wanted);

/* Fills `account` and `vip` of a request from the configuration and the providers' default URLs. The caller
 * sets `vip.device`. */
void cloud_request_from_config(const struct config_resource *config, const char *node,
                               struct cloud_request *ret_request);
