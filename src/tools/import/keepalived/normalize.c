/* Finds what keepalived itself would reject or ignore. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <ctype.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>

/* --- Fatal errors --- */

/* Reports the errors that keep keepalived 2.2 from starting. A file with such an error cannot be the
 * configuration that is actually in use. */

#define FATAL_MESSAGE_PREFIX "keepalived does not start with this file, because "
#define RETRY_KEYWORDS       "retry,delay_before_retry,warmup,delay_loop,"
#define CHECKER_KEYWORDS     "TCP_CHECK,HTTP_GET,SSL_GET,SMTP_CHECK,DNS_CHECK,UDP_CHECK"

static const struct {
        /* comma-separated names of the blocks in which `keywords` require a parameter; NULL for the top level
         * of the file */
        const char *blocks;
        const char *keywords;
} keywords_with_parameter[] = {
        {nullptr, "vrrp_script,vrrp_track_process,virtual_server,virtual_server_group"},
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

/* Reports a keyword that lacks a parameter which keepalived requires. Returns whether `d` is such a
 * keyword. */
static bool ka_report_missing_parameter(struct import *im, const struct directive *d)
{
        if (d->count != 1 || !requires_parameter(d))
                return false;
        import_add_remark(
                im, REMARK_NEEDS_EDIT, d->location, nullptr,
                FATAL_MESSAGE_PREFIX "%s has no %s; complete line %d of %.200s and repeat the import",
                d->word[0], d->is_block ? "name or address" : "value", d->location.line, d->location.file);
        return true;
}

static const struct directive *first_block_entry(const struct directive *instance, const char *list)
{
        const struct directive *block = directive_peek(instance, list);

        return block ? block->first : nullptr;
}

static const char *peek_directive_value(const struct directive *in, const char *keyword)
{
        const struct directive *d = directive_peek(in, keyword);

        return d ? directive_word(d, 1) : "";
}

/* Returns a string made of the instance's virtual_router_id, interface, multicast address and IP version.
 * keepalived does not start if two multicast instances in one file agree in all of these. */
static const char *multicast_instance_identity(struct import *im, const struct directive *instance)
{
        const struct directive *address = first_block_entry(instance, "virtual_ipaddress");

        return arena_format(
                &im->arena, "%d %s %s %d", ka_parse_int(directive_peek(instance, "virtual_router_id"), 0),
                peek_directive_value(instance, "interface"), peek_directive_value(instance, "mcast_dst_ip"),
                address && strchr(directive_word(address, 0), ':'));
}

/* Returns a description of an error in the VRRP instance that would keep keepalived from starting, or NULL if
 * there is none. */
static const char *find_fatal_error(struct keepalived_importer *k, const struct ka_instance *i, int node,
                                    struct arena_map *keys)
{
        const struct directive *in = i->block[node], *version = directive_peek(in, "version");
        bool is_unicast = first_block_entry(in, "unicast_peer"), is_strict = ka_is_strict_mode(k, i, node);
        int id = ka_parse_int(directive_peek(in, "virtual_router_id"), 0);
        const char *key = multicast_instance_identity(k->im, in);

        if (id < 1 || id > 255)
                return "has no virtual_router_id between 1 and 255";
        if (!directive_peek(in, "interface") && !is_unicast)
                return "has neither an interface nor a unicast_peer";
        if (!directive_peek(in, "interface") && !directive_peek(in, "unicast_src_ip") &&
            !directive_peek(in, "mcast_src_ip"))
                return "has neither an interface nor a unicast_src_ip";
        if (!first_block_entry(in, "virtual_ipaddress") &&
            (is_strict ||
             ka_parse_int(version ? version : directive_peek(k->node[node].global, "vrrp_version"), 2) == 3))
                return "has no virtual IP, which vrrp_strict and VRRP version 3 require";
        if (is_unicast)
                return nullptr;
        if (arena_map_get(keys, key))
                return "has the same virtual_router_id and interface as another instance";
        arena_map_put(keys, key, i->block[node]);
        return nullptr;
}

void ka_report_invalid_instances(struct keepalived_importer *k)
{
        for (int n = 0; n < k->node_count; n++) {
                struct arena_map keys = {.arena = &k->im->arena};
                const char *error = nullptr; /* Like keepalived, stop at the first error. */
                for (const struct ka_instance *i = k->instance; i && !error; i = i->next) {
                        error = i->block[n] ? find_fatal_error(k, i, n, &keys) : nullptr;
                        if (error)
                                import_add_remark(
                                        k->im, REMARK_CHANGED, i->block[n]->location, nullptr,
                                        FATAL_MESSAGE_PREFIX
                                        "vrrp_instance %.100s %s. The instance was imported nevertheless; "
                                        "verify that this file is the one that the node uses",
                                        i->name, error);
                }
        }
}

/* --- Ignored lines --- */

/* Normalizes a parsed keepalived.conf as keepalived 2 does: removes the lines that keepalived ignores, and
 * merges repeated blocks. The rest of the importer then finds each setting only once. */

#define LAST_WINS_KEYWORDS                                                                                   \
        "priority,interface,virtual_router_id,advert_int,preempt_delay,version,down_timer_adverts,"          \
        "unicast_src_ip,mcast_src_ip,script,interval,timeout,weight,rise,fall,user,process,quorum,"          \
        "hysteresis,script_user,smtp_server,notification_email_from,delay_loop,lvs_sched,lvs_method,"        \
        "protocol,persistence_timeout,persistence_granularity,sorry_server,virtualhost,connect_timeout,"     \
        "connect_port,connect_ip,bindto,retry,delay_before_retry,misc_path,misc_timeout,path,uthreshold,"    \
        "lthreshold,nopreempt,garp_master_refresh,garp_master_refresh_repeat,vrrp_garp_master_refresh,"      \
        "vrrp_garp_master_refresh_repeat"
#define FIRST_WINS_KEYWORDS                                                                                  \
        "notify,notify_master,notify_backup,notify_fault,notify_stop,notify_up,notify_down,quorum_up,quorum_down"
#define MERGED_BLOCK_KEYWORDS                                                                                \
        "global_defs,notification_email,virtual_ipaddress,virtual_ipaddress_excluded,virtual_routes,"        \
        "virtual_rules,track_script,track_interface,track_process"
#define LIST_BLOCK_KEYWORDS                                                                                  \
        "notification_email,virtual_ipaddress,virtual_ipaddress_excluded,virtual_routes,virtual_rules,"      \
        "track_script,track_interface,track_process,group,unicast_peer,virtual_server_group"

static void mark_ignored(struct directive *d)
{
        d->count = 0;
        d->used = true;
}

static void remove_ignored_directives(struct directive *in)
{
        struct directive **at = &in->first;

        in->last = nullptr;
        while (*at)
                if ((*at)->count == 0 && (*at)->used) {
                        *at = (*at)->next;
                } else {
                        in->last = *at;
                        at = &(*at)->next;
                }
}

static void merge_blocks(struct directive *to, struct directive *from)
{
        for (struct directive *d = from->first; d; d = d->next)
                d->parent = to;
        if (from->first) {
                *(to->last ? &to->last->next : &to->first) = from->first;
                to->last = from->last;
        }
        mark_ignored(from);
}

/* Returns the keyword of `d`, with an alias such as lb_algo replaced by its canonical name, so that duplicate
 * settings can be detected. */
static const char *canonical_keyword(const struct directive *d)
{
        static const char *const aliases[][2] = {{"lb_algo", "lvs_sched"},
                                                 {"lb_kind", "lvs_method"},
                                                 {"nb_get_retry", "retry"},
                                                 {"preempt", "nopreempt"}};

        for (size_t i = 0; i < ARRAY_SIZE(aliases); i++)
                if (strcmp(directive_word(d, 0), aliases[i][0]) == 0)
                        return aliases[i][1];
        return directive_word(d, 0);
}

static void drop_duplicate_directives(struct import *im, struct directive *in)
{
        struct arena_map seen = {.arena = &im->arena};

        for (struct directive *d = in->first; d; d = d->next) {
                const char *key = canonical_keyword(d);
                struct directive *before = arena_map_get(&seen, key);
                bool last_wins = before && text_list_contains(LAST_WINS_KEYWORDS, key);
                if (before && text_list_contains(MERGED_BLOCK_KEYWORDS, key)) {
                        merge_blocks(before, d);
                } else if (last_wins || (before && text_list_contains(FIRST_WINS_KEYWORDS ",digest", key))) {
                        struct directive *loser = last_wins ? before : d;
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, loser->location, nullptr,
                                "%s is set more than once; keepalived uses the %s value, and so does the new configuration",
                                directive_word(loser, 0), last_wins ? "last" : "first");
                        mark_ignored(loser);
                }
                if (d->count > 0)
                        arena_map_put(&seen, key, d);
        }
}

static void drop_mixed_family_addresses(struct import *im, struct directive *addresses)
{
        int family = 0;

        for (struct directive *d = addresses->first; d; d = d->next) {
                uint8_t bits;
                struct ip ip;
                if (ip_parse_prefix(directive_word(d, 0), &ip, &bits) != 0)
                        continue;
                family = family ? family : ip.family;
                if (ip.family == family)
                        continue;
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, d->location, nullptr,
                        "keepalived 2 ignores this address, because one virtual_ipaddress block cannot mix IPv4 and "
                        "IPv6; if you want the address, add an 'address' section for it to the group");
                mark_ignored(d);
        }
}

/* Returns whether the word could be a user or group name. Directory services permit more characters than
 * useradd(8) does. */
static bool is_possible_account_name(const char *word)
{
        for (const unsigned char *c = (const unsigned char *)word; *c; c++)
                if (*c < 0x80 && !isalnum(*c) && !strchr("._-@$\\ ", *c))
                        return false;
        return word[0] && !strchr("-$", word[0]);
}

/* Checks the user and group that follow the command of a notify script, because keepalived ignores the script
 * if they do not exist. Drops the script if the words cannot be account names at all. If the account is
 * merely missing on this machine, keeps the script and warns in the import report. */
static void drop_script_if_account_invalid(struct import *im, struct directive *d)
{
        if (!is_possible_account_name(d->word[2]) ||
            (d->count > 3 && !is_possible_account_name(d->word[3]))) {
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, d->location, nullptr,
                        "%s: keepalived never runs this script, because it takes the unquoted words after the program for a "
                        "user and a group; to import the script, put quotes around the whole command and repeat the import",
                        d->word[0]);
                mark_ignored(d);
        } else if (!getpwnam(d->word[2]) || (d->count > 3 && !getgrnam(d->word[3]))) {
                import_add_remark(
                        im, REMARK_CHANGED, d->location, nullptr,
                        "the unquoted words after the program name an account (%.40s%s%.40s) that does not exist on this "
                        "machine. Neither keepalived nor haven runs the script on a node without that account; if the words "
                        "are arguments, put quotes around the whole command and repeat the import",
                        d->word[2], d->count > 3 ? ":" : "", directive_word(d, 3));
        }
}

/* Handles the words that follow a script's command. keepalived takes only the first word after the keyword as
 * the command line, so a command with arguments must be quoted. For a check script, further words are
 * ignored, and are dropped here. For a notify script, they are a user and a group. */
static void drop_unquoted_arguments(struct import *im, struct directive *d)
{
        const char *keyword = directive_word(d, 0);

        if (d->count > 2 && text_list_contains("script,misc_path", keyword)) {
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, d->location, nullptr,
                        "%s: keepalived passes no arguments that are outside the quotes, and neither does the new "
                        "configuration; if the program needs these arguments, add them to the check's 'command'",
                        keyword);
                d->count = 2;
        } else if (d->count > 2 && text_list_contains(FIRST_WINS_KEYWORDS, keyword)) {
                drop_script_if_account_invalid(im, d);
        }
}

static void drop_misnamed_block(struct import *im, struct directive *d)
{
        if (d->parent->parent || d->count == 2 ||
            !text_list_contains("vrrp_instance,vrrp_sync_group", directive_word(d, 0)))
                return;
        import_add_remark(
                im, REMARK_NEEDS_EDIT, d->location, nullptr,
                "keepalived ignores a %s whose name is not exactly one word, so the block is not imported; correct "
                "the name in line %d of %.200s, or remove the block, and repeat the import",
                d->word[0], d->location.line, d->location.file);
        mark_ignored(d);
}

static void drop_invalid_routes(struct import *im, struct directive *routes)
{
        for (struct directive *d = routes->first; d; d = d->next)
                for (size_t w = 0; w < d->count; w++) {
                        uint8_t bits;
                        struct ip ip;
                        if (!strchr(d->word[w], '/') || !strpbrk(d->word[w], ".:") ||
                            ip_parse_prefix(d->word[w], &ip, &bits) == 0)
                                continue;
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                "keepalived ignores this line, because %.60s is not a valid network; to import the line, "
                                "correct it and repeat the import",
                                d->word[w]);
                        mark_ignored(d);
                }
}

static void drop_invalid_number(struct import *im, struct directive *d)
{
        const char *keyword = directive_word(d, 0), *block = directive_word(d->parent, 0);
        bool is_priority = strcmp(block, "vrrp_instance") == 0 && strcmp(keyword, "priority") == 0;
        bool is_timing = strcmp(block, "vrrp_script") == 0 &&
                         text_list_contains("interval,timeout,fall,rise", keyword);

        if ((is_priority && (ka_parse_int(d, 1) < 1 || ka_parse_int(d, 1) > VRRP_OWNER_PRIORITY)) ||
            (is_timing && ka_parse_time_us(d, 1) == 0)) {
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, d->location, nullptr,
                        "%s %.20s is out of range; keepalived uses the default instead, and so does the new configuration",
                        keyword, directive_word(d, 1));
                mark_ignored(d);
        }
}

static void drop_invalid_digest(struct import *im, struct directive *d)
{
        const char *digest = directive_word(d, 1);

        if (strcmp(directive_word(d, 0), "digest") != 0 ||
            (strlen(digest) == 32 && strspn(digest, "0123456789abcdefABCDEF") == 32))
                return;
        import_add_remark(
                im, REMARK_NOT_IMPORTED, d->location, nullptr,
                "keepalived ignores this line, because an MD5 sum has 32 hexadecimal digits; the new check ignores it too");
        mark_ignored(d);
}

static void drop_misplaced_retry(struct import *im, struct directive *d)
{
        if (strcmp(directive_word(d, 0), "nb_get_retry") != 0 ||
            text_list_contains("HTTP_GET,SSL_GET", directive_word(d->parent, 0)))
                return;
        import_add_remark(
                im, REMARK_NOT_IMPORTED, d->location, nullptr,
                "nb_get_retry: keepalived ignores this keyword outside HTTP_GET and SSL_GET, and so does the new "
                "configuration; to allow more retries, increase 'fall' in the check");
        mark_ignored(d);
}

static void drop_empty_script(struct import *im, struct directive *d)
{
        const char *keyword = strcmp(directive_word(d, 0), "MISC_CHECK") == 0 ? "misc_path" : "script";

        if (!text_list_contains("vrrp_script,MISC_CHECK", directive_word(d, 0)))
                return;
        for (const struct directive *line = d->first; line; line = line->next)
                if (strcmp(directive_word(line, 0), keyword) == 0 && line->count > 1)
                        return;
        import_add_remark(
                im, REMARK_NOT_IMPORTED, d->location, nullptr,
                "%s%s%.100s has no '%s' line for this node, so keepalived ignores it and it is not imported",
                d->word[0], d->count > 1 ? " " : "", directive_word(d, 1), keyword);
        mark_ignored(d);
}

void ka_normalize_config(struct import *im, struct directive *in)
{
        if (strcmp(directive_word(in, 0), "virtual_ipaddress") == 0)
                drop_mixed_family_addresses(im, in);
        if (text_list_contains("virtual_routes,virtual_rules", directive_word(in, 0)))
                drop_invalid_routes(im, in);
        if (!text_list_contains(LIST_BLOCK_KEYWORDS, directive_word(in, 0))) {
                for (struct directive *d = in->first; d; d = d->next) {
                        if (ka_report_missing_parameter(im, d) ||
                            (d->count == 1 && strcmp(d->word[0], "status_code") == 0))
                                mark_ignored(d);
                        drop_misnamed_block(im, d);
                        drop_unquoted_arguments(im, d);
                        drop_invalid_number(im, d);
                        drop_invalid_digest(im, d);
                        drop_misplaced_retry(im, d);
                        drop_empty_script(im, d);
                }
                drop_duplicate_directives(im, in);
        }
        remove_ignored_directives(in);
        for (struct directive *d = in->first; d; d = d->next)
                if (d->first)
                        ka_normalize_config(im, d);
}
