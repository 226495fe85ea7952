/* Reports the errors that keep keepalived 2.2 from starting. A file with such an error cannot be the
 * configuration that is actually in use. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <string.h>

#define FATAL    "keepalived does not start with this file, because "
#define RETRIES  "retry,delay_before_retry,warmup,delay_loop,"
#define CHECKERS "TCP_CHECK,HTTP_GET,SSL_GET,SMTP_CHECK,DNS_CHECK,UDP_CHECK"

static const struct {
        const char *blocks; /* NULL means the top level */
        const char *keywords;
} required[] = {
        {NULL, "vrrp_script,vrrp_track_process,virtual_server,virtual_server_group"},
        {"global_defs",
         "smtp_connect_timeout,vrrp_version,vrrp_mcast_group4,vrrp_mcast_group6,vrrp_garp_master_delay,"
         "vrrp_garp_master_repeat,vrrp_garp_master_refresh,vrrp_garp_master_refresh_repeat,vrrp_garp_interval,"
         "vrrp_gna_interval,vrrp_down_timer_adverts,vrrp_startup_delay,vmac_prefix"},
        {"vrrp_instance",
         "state,interface,mcast_src_ip,unicast_src_ip,virtual_router_id,version,priority,advert_int,preempt_delay,"
         "debug,garp_master_delay,garp_master_refresh,garp_master_repeat,garp_master_refresh_repeat,"
         "garp_lower_prio_repeat,down_timer_adverts"},
        {"authentication", "auth_type,auth_pass"},
        {"vrrp_script", "interval,timeout,weight,rise,fall,user"},
        {"vrrp_track_process", "process,quorum"},
        {"virtual_server", RETRIES
         "connect_timeout,ip_family,lb_algo,lvs_sched,persistence_granularity,protocol,quorum,hysteresis,"
         "weight,sorry_server,real_server"},
        {"real_server", RETRIES "connect_timeout,weight,uthreshold,lthreshold"},
        {CHECKERS, RETRIES "connect_timeout,connect_ip,connect_port,bindto,bind_port"},
        {"HTTP_GET,SSL_GET", "nb_get_retry"},
        {"url", "path,digest"},
        {"virtual_server,real_server", "lb_kind,lvs_method"},
        {"global_defs", "smtp_server"},
        {"virtual_server", "quorum_up,quorum_down"},
        {"real_server", "notify_up,notify_down"},
        {"vrrp_instance,vrrp_sync_group", "notify,notify_master,notify_backup,notify_fault,notify_stop"},
        {"DNS_CHECK", "type,name"},
        {"MISC_CHECK", RETRIES "misc_timeout"},
};

static bool requires_parameter(const struct directive *d)
{
        bool at_top = !d->in->in;

        for (size_t i = 0; i < COUNT(required); i++)
                if ((required[i].blocks ? text_has_word(required[i].blocks, directive_word(d->in, 0))
                                        : at_top) &&
                    text_has_word(required[i].keywords, directive_word(d, 0)))
                        return true;
        return false;
}

bool ka_report_missing_parameter(struct import *im, const struct directive *d)
{
        if (d->count != 1 || !requires_parameter(d))
                return false;
        remark(im, REMARK_WRITE, d->at, NULL,
               FATAL "%s has no %s; complete line %d of %.200s and repeat the import", d->word[0],
               d->block ? "name or address" : "value", d->at.line, d->at.file);
        return true;
}

/* Like directive_use(), but does not mark the line as used, so that it still appears in the final report. */
static const struct directive *find(const struct directive *in, const char *keyword)
{
        const struct directive *d = in ? in->first : NULL;

        while (d && strcmp(directive_word(d, 0), keyword) != 0)
                d = d->next;
        return d;
}

static const struct directive *first_entry(const struct directive *instance, const char *list)
{
        const struct directive *block = find(instance, list);

        return block ? block->first : NULL;
}

static const char *value_of(const struct directive *in, const char *keyword)
{
        const struct directive *d = find(in, keyword);

        return d ? directive_word(d, 1) : "";
}

/* Returns a string made of the instance's virtual_router_id, interface, multicast address and IP version.
 * keepalived does not start if two multicast instances in one file agree in all of these. */
static const char *multicast_key(struct import *im, const struct directive *instance)
{
        const struct directive *address = first_entry(instance, "virtual_ipaddress");

        return arena_format(&im->arena, "%d %s %s %d", ka_number(find(instance, "virtual_router_id"), 0),
                            value_of(instance, "interface"), value_of(instance, "mcast_dst_ip"),
                            address && strchr(directive_word(address, 0), ':'));
}

/* Returns a description of the instance's fatal error, or NULL if it has none. */
static const char *find_error(struct ka *k, const struct ka_instance *i, int node, struct names *keys)
{
        const struct directive *in = i->of[node], *version = find(in, "version");
        bool is_unicast = first_entry(in, "unicast_peer"), is_strict = ka_is_strict(k, i, node);
        int id = ka_number(find(in, "virtual_router_id"), 0);
        const char *key = multicast_key(k->im, in);

        if (id < 1 || id > 255)
                return "has no virtual_router_id between 1 and 255";
        if (!find(in, "interface") && !is_unicast)
                return "has neither an interface nor a unicast_peer";
        if (!find(in, "interface") && !find(in, "unicast_src_ip") && !find(in, "mcast_src_ip"))
                return "has neither an interface nor a unicast_src_ip";
        if (!first_entry(in, "virtual_ipaddress") &&
            (is_strict || ka_number(version ? version : find(k->node[node].global, "vrrp_version"), 2) == 3))
                return "has no virtual IP, which vrrp_strict and VRRP version 3 require";
        if (is_unicast)
                return NULL;
        if (names_find(keys, key))
                return "has the same virtual_router_id and interface as another instance";
        names_put(keys, key, i->of[node]);
        return NULL;
}

void ka_report_invalid_instances(struct ka *k)
{
        for (int n = 0; n < k->node_count; n++) {
                struct names keys = {.arena = &k->im->arena};
                const char *error = NULL; /* Like keepalived, stop at the first error. */
                for (const struct ka_instance *i = k->instance; i && !error; i = i->next) {
                        error = i->of[n] ? find_error(k, i, n, &keys) : NULL;
                        if (error)
                                remark(k->im, REMARK_OTHER, i->of[n]->at, NULL,
                                       FATAL
                                       "vrrp_instance %.100s %s. The instance was imported nevertheless; "
                                       "verify that this file is the one that the node uses",
                                       i->name, error);
                }
        }
}
