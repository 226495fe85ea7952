/* Decides what a received ARP or neighbor discovery packet means for a virtual IP: another host claims the
 * address, another host is checking whether it is free, or a neighbor confirms that it sends the traffic to
 * this node. */
#include "net/address/neighbor/classify.h"

#include <string.h>

static bool is_unspecified(const struct ip *ip)
{
        static const uint8_t zero[16];

        return memcmp(ip->bytes, zero, ip_size(ip)) == 0;
}

struct neighbor_event neighbor_classify_arp(const struct arp_packet *arp, bool to_us, const struct ip *ip,
                                            struct mac own)
{
        struct neighbor_event heard = {.has_mac = true, .mac = arp->sender_mac, .neighbour = arp->sender_ip};

        if (mac_equal(arp->sender_mac, own))
                return (struct neighbor_event){
                        0}; /* This node's own packet, reflected by a bridge or bond. */
        if (ip_equal(&arp->sender_ip, ip))
                heard.type = NEIGHBOR_EVENT_CLAIM;
        else if (!ip_equal(&arp->target_ip, ip))
                heard.type = NEIGHBOR_EVENT_NONE;
        else if (is_unspecified(&arp->sender_ip))
                heard.type = NEIGHBOR_EVENT_PROBE;
        else if (to_us)
                /* The frame was unicast, so the neighbor has this node's MAC address cached for the virtual
                 * IP. */
                heard.type = NEIGHBOR_EVENT_CONFIRMATION;
        return heard;
}

struct neighbor_event neighbor_classify_ndp(const struct ndp_message *ndp, const struct ip *source,
                                            const struct ip *destination, const struct ip *ip, struct mac own)
{
        struct neighbor_event heard = {.has_mac = ndp->has_mac, .mac = ndp->mac};
        bool about_it = ip_equal(&ndp->target, ip);

        if (ndp->has_mac && mac_equal(ndp->mac, own))
                return (struct neighbor_event){0};
        if (ndp->type == NDP_ADVERTISEMENT && about_it) {
                heard.type = NEIGHBOR_EVENT_CLAIM;
        } else if (ndp->type == NDP_SOLICITATION && about_it && is_unspecified(source)) {
                if (ndp->has_nonce && memcmp(ndp->nonce, own.bytes, sizeof(ndp->nonce)) == 0)
                        return (struct neighbor_event){0};
                heard.type = NEIGHBOR_EVENT_PROBE;
                /* If two hosts probe for an address at once, the lower MAC address wins. An IPv6 probe has no
                 * MAC address option, so its nonce is compared instead. haven sends its MAC address as the
                 * nonce. The random nonce of other software breaks the tie just as well. */
                heard.has_mac = ndp->has_nonce;
                memcpy(heard.mac.bytes, ndp->nonce, sizeof(ndp->nonce));
        } else if (ip_equal(destination, ip) && !is_unspecified(source)) {
                heard.type = NEIGHBOR_EVENT_CONFIRMATION;
                heard.neighbour = ndp->type == NDP_ADVERTISEMENT ? ndp->target : *source;
        }
        return heard;
}
