/* The settings with which an `address` or `anycast` resource is announced by a routing daemon. */
#pragma once

#include <string.h>

enum bgp_daemon_type { BGP_NONE, BGP_BIRD, BGP_FRR };

struct config_bgp {
        enum bgp_daemon_type daemon;
        char socket[108]; /* The daemon's control socket; "" for its default. */
        /* The BGP sessions through which clients reach the address, separated by commas; "" for all. */
        char sessions[256];
};

static inline const char *config_bgp_daemon_name(enum bgp_daemon_type daemon)
{
        return daemon == BGP_BIRD ? "BIRD" : "FRR";
}

static inline const char *config_bgp_socket(const struct config_bgp *bgp)
{
        return bgp->socket[0]            ? bgp->socket
               : bgp->daemon == BGP_BIRD ? "/run/bird/bird.ctl"
                                         : "/run/frr/bgpd.vty";
}

/* Returns true for the name of a BIRD protocol, or for the address or interface of an FRR neighbor. Such a
 * name can be put into a command for the daemon without escaping. */
static inline bool config_bgp_is_session_name(const char *name)
{
        size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:-");

        return length > 0 && length <= 64 && name[length] == '\0';
}
