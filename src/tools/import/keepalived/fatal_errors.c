/* Reports the errors that keep keepalived 2.2 from starting. A file with such an error cannot be the
 * configuration that is actually in use. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <string.h>

#define FATAL_MESSAGE_PREFIX "keepalived does not start with this file, because "
#define RETRY_KEYWORDS       "retry,delay_before_retry,warmup,delay_loop,"
#define CHECKER_KEYWORDS     "TCP_CHECK,HTTP_GET,SSL_GET,SMTP_CHECK,DNS_CHECK,UDP_CHECK"

static const struct {
        /* comma-separated names of the blocks in which `keywords` require a parameter; NULL for the top level
         * of the file */
        const char *blocks;
        const char *keywords;
} keywords_with_parameter[] = {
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
        {"virtual_server", RETRY_KEYWORDS
         "connect_timeout,ip_family,lb_algo,lvs_sched,persistence_granularity,protocol,quorum,hysteresis,"
         "weight,sorry_server,real_server"},
        {"real_server", RETRY_KEYWORDS "connect_timeout,weight,uthreshold,lthreshold"},
        {CHECKER_KEYWORDS, RETRY_KEYWORDS "connect_timeout,connect_ip,connect_port,bindto,bind_port"},
        {"HTTP_GET,SSL_GET", "nb_get_retry"},
        {"url", "path,digest"},
        {"virtual_server,real_server", "lb_kind,lvs_method"},
        {"global_defs", "smtp_server"},
        {"virtual_server", "quorum_up,quorum_down"},
        {"real_server", "notify_up,notify_down"},
        {"vrrp_instance,vrrp_sync_group", "notify,notify_master,notify_backup,notify_fault,notify_stop"},
        {"DNS_CHECK", "type,name"},
        {"MISC_CHECK", RETRY_KEYWORDS "misc_timeout"},
};

static bool requires_parameter(const struct directive *d)
{
        bool at_top = !d->parent->parent;

        for (size_t i = 0; i < ARRAY_SIZE(keywords_with_parameter); i++)
                if ((keywords_with_parameter[i].blocks ? text_list_contains(keywords_with_parameter[i].blocks,
                                                                            directive_word(d->parent, 0))
                                                       : at_top) &&
                    text_list_contains(keywords_with_parameter[i].keywords, directive_word(d, 0)))
                        return true;
        return false;
}

bool ka_report_missing_parameter(struct import *im, const struct directive *d)
{
        if (d->count != 1 || !requires_parameter(d))
                return false;
        import_add_remark(
                im, REMARK_NEEDS_EDIT, d->location, NULL,
                FATAL_MESSAGE_PREFIX "%s has no %s; complete line %d of %.200s and repeat the import",
                d->word[0], d->is_block ? "name or address" : "value", d->location.line, d->location.file);
        return true;
}

/* Like directive_lookup(), but does not mark the line as used, so that it is still reported as "not imported"
 * unless other code uses it. */
static const struct directive *peek_directive(const struct directive *in, const char *keyword)
{
        const struct directive *d = in ? in->first : NULL;

        while (d && strcmp(directive_word(d, 0), keyword) != 0)
                d = d->next;
        return d;
}

static const struct directive *first_block_entry(const struct directive *instance, const char *list)
{
        const struct directive *block = peek_directive(instance, list);

        return block ? block->first : NULL;
}

static const char *peek_directive_value(const struct directive *in, const char *keyword)
{
        const struct directive *d = peek_directive(in, keyword);

        return d ? directive_word(d, 1) : "";
}

/* Returns a string made of the instance's virtual_router_id, interface, multicast address and IP version.
 * keepalived does not start if two multicast instances in one file agree in all of these. */
static const char *multicast_instance_identity(struct import *im, const struct directive *instance)
{
        const struct directive *address = first_block_entry(instance, "virtual_ipaddress");

        return arena_format(
                &im->arena, "%d %s %s %d", ka_parse_int(peek_directive(instance, "virtual_router_id"), 0),
                peek_directive_value(instance, "interface"), peek_directive_value(instance, "mcast_dst_ip"),
                address && strchr(directive_word(address, 0), ':'));
}

/* Returns a description of an error in the VRRP instance that would keep keepalived from starting, or NULL if
 * there is none. */
static const char *find_fatal_error(struct keepalived_importer *k, const struct ka_instance *i, int node,
                                    struct arena_map *keys)
{
        const struct directive *in = i->block[node], *version = peek_directive(in, "version");
        bool is_unicast = first_block_entry(in, "unicast_peer"), is_strict = ka_is_strict_mode(k, i, node);
        int id = ka_parse_int(peek_directive(in, "virtual_router_id"), 0);
        const char *key = multicast_instance_identity(k->im, in);

        if (id < 1 || id > 255)
                return "has no virtual_router_id between 1 and 255";
        if (!peek_directive(in, "interface") && !is_unicast)
                return "has neither an interface nor a unicast_peer";
        if (!peek_directive(in, "interface") && !peek_directive(in, "unicast_src_ip") &&
            !peek_directive(in, "mcast_src_ip"))
                return "has neither an interface nor a unicast_src_ip";
        if (!first_block_entry(in, "virtual_ipaddress") &&
            (is_strict ||
             ka_parse_int(version ? version : peek_directive(k->node[node].global, "vrrp_version"), 2) == 3))
                return "has no virtual IP, which vrrp_strict and VRRP version 3 require";
        if (is_unicast)
                return NULL;
        if (arena_map_get(keys, key))
                return "has the same virtual_router_id and interface as another instance";
        arena_map_put(keys, key, i->block[node]);
        return NULL;
}

void ka_report_invalid_instances(struct keepalived_importer *k)
{
        for (int n = 0; n < k->node_count; n++) {
                struct arena_map keys = {.arena = &k->im->arena};
                const char *error = NULL; /* Like keepalived, stop at the first error. */
                for (const struct ka_instance *i = k->instance; i && !error; i = i->next) {
                        error = i->block[n] ? find_fatal_error(k, i, n, &keys) : NULL;
                        if (error)
                                import_add_remark(
                                        k->im, REMARK_CHANGED, i->block[n]->location, NULL,
                                        FATAL_MESSAGE_PREFIX
                                        "vrrp_instance %.100s %s. The instance was imported nevertheless; "
                                        "verify that this file is the one that the node uses",
                                        i->name, error);
                }
        }
}
