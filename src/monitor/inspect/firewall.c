/* Compares the nftables rules with those of the active node. Only the names of the chains and digests of the
 * rules are sent. Before a rule is digested, the parts that differ between equal nodes are replaced. */
#include "monitor/inspect/inspect.h"

#include "base/child/run.h"
#include "base/parse.h"
#include "base/text.h"

#include <fnmatch.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdlib.h>

#define RULES_MAX    1000
#define LISTING_SIZE (1 << 20)
#define RULE_SIZE    4096

/* The tables, chains and interfaces of programs that keep their own state in the firewall. */
static const char *const ignored_names[] = {
        "haven*", "f2b-*",     "DOCKER*",  "docker*", "br-*", "LIBVIRT*", "libvirt*",  "virbr*",    "KUBE-*",
        "CNI-*",  "NETAVARK*", "netavark", "cali*",   "ts-*", "sshguard", "crowdsec*", "miniupnpd*"};

static bool is_ignored(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(ignored_names); i++)
                if (fnmatch(ignored_names[i], name, 0) == 0)
                        return true;
        return false;
}

static int on_table(const struct nlmsghdr *m, void *user)
{
        const struct nlattr *name = inspect_netlink_attribute(m, sizeof(struct nfgenmsg), NFTA_TABLE_NAME);

        *(bool *)user |= name && !is_ignored(mnl_attr_get_str(name));
        return MNL_CB_OK;
}

/* Starting nft costs more than all other inspections together. */
static bool has_tables(void)
{
        bool found = false;

        (void)inspect_netlink_dump(NETLINK_NETFILTER, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETTABLE,
                                   &(struct nfgenmsg){0}, sizeof(struct nfgenmsg), on_table, &found);
        return found;
}

/* Replaces the addresses of the nodes with one word, and each interface with its network. Returns false if the
 * line is to be ignored. */
static bool normalize(const struct inspection *in, const char *line, char result[static RULE_SIZE])
{
        char words[RULE_SIZE], *rest;
        size_t used = 0;

        text_copy(words, sizeof(words), line);
        result[0] = '\0';
        for (const char *word = strtok_r(words, " \t\",{}", &rest); word && strcmp(word, "comment") != 0;
             word = strtok_r(NULL, " \t\",{}", &rest)) {
                const char *network = word > words && line[word - words - 1] == '"'
                                              ? json_get_string(in->interfaces, word)
                                              : "";
                if (is_ignored(word))
                        return false;
                if (inspect_is_node_address(in, word))
                        word = "NODE";
                if (strcmp(word, "counter") != 0)
                        used += text_format(result + used, RULE_SIZE - used, "%s%s", used ? " " : "",
                                            network[0] ? network : word);
        }
        return used > 0;
}

/* Returns {CHAIN: {digest: rule}}, or NULL if there are too many rules. nft indents a chain by one tab, and its
 * rules by two. */
static json_t *parse_rules(const struct inspection *in, char *listing)
{
        char table[RULE_SIZE] = "", text[RULE_SIZE], name[128], digest[DIGEST_TEXT_SIZE], *rest;
        json_t *chains = json_object(), *chain = NULL;
        size_t count = 0;

        for (char *line = strtok_r(listing, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
                size_t depth = strspn(line, "\t");
                bool counts = normalize(in, line, text);
                if (depth < 2)
                        chain = NULL;
                if (text_starts_with(line, "table ")) {
                        text_copy(table, sizeof(table), counts ? text + 6 : "");
                } else if (text_starts_with(line, "\tchain ") && counts && table[0]) {
                        text_format(name, sizeof(name), "%s %s", table, text + 6);
                        json_object_set_new(chains, text_sanitize(name), json_object());
                        chain = json_object_get(chains, name);
                } else if (chain && counts && !strstr(line, "; policy accept;") && ++count <= RULES_MAX) {
                        json_object_set_new(chain, inspect_digest(in, text, strlen(text), digest),
                                            json_string(text_sanitize(line + depth)));
                }
        }
        if (count <= RULES_MAX)
                return chains;
        json_decref(chains);
        return NULL;
}

static json_t *read_rules(struct inspection *in)
{
        static char listing[LISTING_SIZE];
        struct child_run run = {.argv = (char *[]){"nft", "--stateless", "--terse", "list", "ruleset", NULL},
                                .search_path = true,
                                .limit = span_s(15),
                                .output = listing,
                                .size = sizeof(listing)};

        if (!has_tables())
                return json_object();
        int error = child_run(&run);
        if (error || run.status != 0) {
                error = error ? -error : run.exec_error;
                inspect_report_skipped(in, "firewall", "the firewall rules cannot be read with nft: %s",
                                       error ? strerror(error) : "the command has failed");
                return NULL;
        }
        json_t *chains = run.used + 1 < sizeof(listing) ? parse_rules(in, listing) : NULL;
        if (!chains)
                inspect_report_skipped(in, "firewall", "the firewall has more than %d rules", RULES_MAX);
        return chains;
}

static void report_chain(struct inspection *in, const char *name, const char *node, const char *rule)
{
        char object[160];

        text_format(object, sizeof(object), "chain %s", name);
        if (rule)
                inspect_report(in, "firewall-differs", NULL, object, "%s has a rule that %s lacks: %s",
                               in->self, node, rule);
        else
                inspect_report(in, "firewall-differs", NULL, object,
                               "%s lacks a rule of %s; compare the output of 'nft list ruleset'", in->self,
                               node);
}

/* Returns the value of the first member of `a` that `b` lacks, or NULL. */
static const json_t *find_extra(json_t *a, const json_t *b)
{
        const char *key;
        json_t *value;

        json_object_foreach(a, key, value)
        {
                if (!json_object_get(b, key))
                        return value;
        }
        return NULL;
}

static void compare_rules(struct inspection *in, json_t *own, const char *node, const json_t *peer)
{
        const json_t *firewall = json_object_get(json_object_get(peer, "description"), "firewall");
        json_t *other = json_object_get(firewall, "chains"), *rules;
        const char *name;

        if (!inspect_has_same_secret(in, firewall))
                return;
        json_object_foreach(own, name, rules)
        {
                const json_t *extra = find_extra(rules, json_object_get(other, name));
                if (extra)
                        report_chain(in, name, node, json_string_value(extra));
        }
        json_object_foreach(other, name, rules)
        {
                if (find_extra(rules, json_object_get(own, name)) && !json_get_bool(peer, "has_scripts"))
                        report_chain(in, name, node, NULL);
        }
}

void inspect_firewall_rules(struct inspection *in)
{
        json_t *chains = json_object_size(in->peers) > 0 ? read_rules(in) : NULL, *value, *rule;
        char key[DIGEST_TEXT_SIZE];
        const char *name, *digest;

        if (!chains)
                return;
        json_object_foreach(in->peers, name, value)
        {
                if (inspect_is_standby_of(in, name))
                        compare_rules(in, chains, name, value);
        }
        json_object_foreach(chains, name, value)
        {
                json_object_foreach(value, digest, rule)
                {
                        json_object_set_new(value, digest, json_true());
                }
        }
        json_object_set_new(in->description, "firewall",
                            json_pack("{s:s, s:o}", "key", inspect_digest(in, "", 0, key), "chains", chains));
}
