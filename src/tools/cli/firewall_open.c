/* Finds the active firewall, and changes its rules (firewall_open.h). */
#include "tools/cli/firewall_open.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/system/systemd.h"
#include "config/parser/syntax_tree.h"
#include "state/paths.h"
#include "tools/cli/cli.h"
#include "tools/cli/firewall_rules.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NFTABLES_FILE "/etc/nftables.conf"
#define FILE_SIZE_MAX (16 << 20)
/* The shell commands that remove the rules from another firewall than nftables. */
#define CLOSING_SCRIPT PATH_STATE_DEFAULT "/close-ports"
/* The script of release 0.6.0 ends with this command, which would overwrite the saved rules. */
#define FORMER_SAVE_COMMAND "if command -v netfilter-persistent;"
#define IPTABLES_MARK       " -m comment --comment haven -j ACCEPT"

struct ports {
        const char *comment;         /* Marks the rules of nftables. */
        const struct config *config; /* NULL for a witness */
        const json_t *addresses;
        int witness_port;
};

static void print_rules(const struct ports *p, const struct firewall *f, FILE *to)
{
        struct ip ip;

        if (p->config) {
                firewall_print_openings(p->config, f, to);
                return;
        }
        firewall_print_preamble(f, to);
        SET_FOREACH (p->addresses, address)
                if (ip_parse(address, &ip) == 0)
                        firewall_print_opening(f, &ip, "udp", p->witness_port, p->witness_port, to);
}

/* --- nftables --- */

/* Returns an array of {chain: ...} and {rule: ...}. */
static json_t *read_ruleset(void)
{
        auto_free char *text = TOOL_READ("nft", "--json", "--terse", "list", "ruleset");
        json_auto_t *all = json_loads(text, 0, nullptr);

        return json_incref(json_object_get(all, "nftables"));
}

/* `member` is "name" for a chain, and "chain" for a rule. */
#define CHAIN_NAME(object, member)                                                                           \
        PATH_FORMAT("%s %s %s", json_get_string(object, "family"), json_get_string(object, "table"),         \
                    json_get_string(object, member))

static bool drops_everything(const json_t *rule)
{
        const json_t *steps = json_object_get(rule, "expr");
        bool drops = false;

        for (size_t i = 0; i < json_array_size(steps); i++) {
                const json_t *step = json_array_get(steps, i);
                if (json_object_get(step, "match"))
                        return false;
                drops |= json_object_get(step, "drop") || json_object_get(step, "reject");
        }
        return drops;
}

/* Returns the set of the input chains that drop whatever they do not accept. iptables owns the chains named INPUT. */
static json_t *list_closed_chains(const json_t *ruleset)
{
        json_auto_t *input = json_object();
        json_t *closed = json_object();

        for (size_t i = 0; i < json_array_size(ruleset); i++) {
                const json_t *chain = json_object_get(json_array_get(ruleset, i), "chain"),
                             *rule = json_object_get(json_array_get(ruleset, i), "rule");
                const char *name = chain ? CHAIN_NAME(chain, "name") : CHAIN_NAME(rule, "chain");
                if (json_has_string(chain, "hook", "input") && text_starts_with(name, "i") &&
                    !TEXT_IS_ONE_OF(name, "ip filter INPUT", "ip6 filter INPUT"))
                        set_add(input, name);
                if (json_object_get(input, name) &&
                    (json_has_string(chain, "policy", "drop") || drops_everything(rule)))
                        set_add(closed, name);
        }
        return closed;
}

static void print_deletions(const json_t *ruleset, const char *comment, FILE *to)
{
        for (size_t i = 0; i < json_array_size(ruleset); i++) {
                const json_t *rule = json_object_get(json_array_get(ruleset, i), "rule");
                if (json_has_string(rule, "comment", comment) && !json_has_string(rule, "chain", "INPUT"))
                        fprintf(to, "delete rule %s handle %lld\n", CHAIN_NAME(rule, "chain"),
                                (long long)json_get_integer(rule, "handle"));
        }
}

/* Replaces the marked block in the file that is loaded at boot. An invalid file would leave the machine without a firewall. */
static bool save_nftables_rules(const char *comment, const char *rules)
{
        const char *first = PATH_FORMAT("# BEGIN %s\n", comment), *last = PATH_FORMAT("# END %s\n", comment);
        auto_free char *old = nullptr;
        char path[PATH_MAX];
        struct stat st;

        if (!realpath(NFTABLES_FILE, path) || stat(path, &st) == -1 ||
            file_read_all(path, FILE_SIZE_MAX, &old) < 0)
                return !rules[0];
        char *begin = strstr(old, first), *end = begin ? strstr(begin, last) : nullptr;
        if (!end && !rules[0])
                return true;
        if (end)
                memmove(begin, end + strlen(last), strlen(end + strlen(last)) + 1);
        auto_free char *text =
                rules[0] ? config_xasprintf("%s%s%s%s%s", old, text_ends_with(old, "\n") ? "" : "\n", first,
                                            rules, last)
                         : config_xstrdup(old);
        return tool_run_with_input(TOOL_ARGV("nft", "--check", "--file", "-"), text) &&
               file_replace(path, text, strlen(text), st.st_mode & 0777) == 0;
}

/* Replaces the rules that have the comment, in one transaction. Without `chains`, only removes them. */
static bool change_nftables(const struct ports *p, const json_t *ruleset, const json_t *chains)
{
        auto_free char *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        print_deletions(ruleset, p->comment, to);
        long start = ftell(to);
        SET_FOREACH (chains, chain)
                print_rules(p,
                            &(struct firewall){
                                    .product = FIREWALL_NFTABLES, .chain = chain, .comment = p->comment},
                            to);
        fclose(to);
        if (size > 0 && !tool_run_with_input(TOOL_ARGV("nft", "--file", "-"), text))
                return false;
        if (chains)
                puts("opened haven's ports in nftables");
        if ((chains && !systemd_is_enabled("nftables")) || !save_nftables_rules(p->comment, text + start))
                printf("the rules with the comment \"%s\" are changed only until the next boot; make the same change in the file that loads your rules\n",
                       p->comment);
        return true;
}

/* --- iptables --- */

/* Prints the lines that are haven's rules, or those that are not. */
static void print_selected_lines(const char *text, const char *end, bool of_haven, FILE *to)
{
        for (size_t n; text < end; text += n) {
                n = strcspn(text, "\n");
                n += text[n] == '\n';
                bool is_own = text[0] != '#' && memmem(text, n, IPTABLES_MARK, strlen(IPTABLES_MARK));
                if (is_own == of_haven)
                        fwrite(text, 1, n, to);
        }
}

/* Returns the first rule of the table `filter`, its COMMIT if it has no rule, or NULL. */
static const char *find_filter_rules(const char *text)
{
        bool is_filter = false;

        for (; *text; text += strcspn(text, "\n"), text += *text == '\n') {
                const char *line = text + strspn(text, " \t");
                if (line[0] == '*')
                        is_filter = text_starts_with(line, "*filter");
                else if (is_filter && (line[0] == '-' || line[0] == '[' || text_starts_with(line, "COMMIT")))
                        return text;
        }
        return nullptr;
}

/* Makes haven's rules in the file that is loaded at boot equal to those in the kernel, and changes no other line. */
static bool save_iptables_rules(const char *tool, const char *file)
{
        auto_free char *present = TOOL_READ(tool, "--list-rules", "INPUT"), *old = nullptr, *text = nullptr;
        char path[PATH_MAX];
        struct stat st;
        size_t size;

        if (!realpath(file, path) || stat(path, &st) == -1 || file_read_all(path, FILE_SIZE_MAX, &old) < 0)
                return !strstr(present, IPTABLES_MARK);
        const char *rules = find_filter_rules(old);
        if (!rules)
                return !strstr(present, IPTABLES_MARK);
        FILE *to = memory_stream_open(&text, &size);
        fwrite(old, 1, (size_t)(rules - old), to);
        print_selected_lines(present, present + strlen(present), true, to);
        print_selected_lines(rules, rules + strlen(rules), false, to);
        fclose(to);
        return strcmp(text, old) == 0 ||
               (tool_run_with_input(TOOL_ARGV(PATH_FORMAT("%s-restore", tool), "--test"), text) &&
                file_replace(path, text, size, st.st_mode & 0777) == 0 &&
                chown(path, st.st_uid, st.st_gid) == 0);
}

static void save_both_families(void)
{
        bool is_saved = save_iptables_rules("iptables", "/etc/iptables/rules.v4");

        if (!save_iptables_rules("ip6tables", "/etc/iptables/rules.v6") || !is_saved)
                puts("the rules with the comment \"haven\" are changed only until the next boot; make the same change in the file that loads your rules");
}

/* --- Firewalls that a script changes --- */

static char *build_script(const struct ports *p, enum firewall_product product, bool closes)
{
        char *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        print_rules(p, &(struct firewall){.product = product, .closes = closes}, to);
        fclose(to);
        return text;
}

static bool open_with_script(const struct ports *p, enum firewall_product product)
{
        auto_free char *opening = build_script(p, product, false), *closing = build_script(p, product, true);

        if (p->config && directory_create(PATH_STATE_DEFAULT, 0700) == 0)
                (void)file_replace(CLOSING_SCRIPT, closing, strlen(closing), 0600);
        if (!tool_run_with_input(TOOL_ARGV("sh", "-e"), opening))
                return false;
        printf("opened haven's ports in %s\n", firewall_product_names[product]);
        if (product == FIREWALL_IPTABLES)
                save_both_families();
        return true;
}

static bool close_with_script(void)
{
        auto_free char *script = nullptr;
        ssize_t error = file_read_all(CLOSING_SCRIPT, FILE_SIZE_MAX, &script);

        if (error < 0 && error != -ENOENT)
                cli_fail("cannot read " CLOSING_SCRIPT ": %s", strerror((int)-error));
        if (error < 0)
                return error == -ENOENT;
        char *save = strstr(script, FORMER_SAVE_COMMAND);
        if (save)
                *save = '\0';
        if (!tool_run_with_input(TOOL_ARGV("sh"), script))
                return false;
        if (strstr(script, "\nrule ip"))
                save_both_families();
        return true;
}

static bool is_ufw_active(void)
{
        auto_free char *status = TOOL_READ("ufw", "status");

        return text_starts_with(status, "Status: active");
}

static bool is_iptables_closed(void)
{
        auto_free char *rules = TOOL_READ("iptables", "--list-rules", "INPUT");

        return strstr(rules, "-P INPUT DROP") || strstr(rules, "-A INPUT -j DROP") ||
               strstr(rules, "-A INPUT -j REJECT");
}

/* A packet must pass every input chain, so the rules of iptables and of nftables can both apply. */
static bool open_ports(const struct ports *p)
{
        if (TOOL_TEST("firewall-cmd", "--state"))
                return open_with_script(p, FIREWALL_FIREWALLD);
        json_auto_t *ruleset = read_ruleset(), *chains = list_closed_chains(ruleset);
        if (json_object_size(chains) > 0 && !change_nftables(p, ruleset, chains))
                return false;
        if (is_ufw_active())
                return open_with_script(p, FIREWALL_UFW);
        return !is_iptables_closed() || open_with_script(p, FIREWALL_IPTABLES);
}

bool firewall_open_ports(const struct config *c)
{
        return open_ports(&(struct ports){.comment = "haven", .config = c});
}

bool firewall_open_witness_port(const char *cluster, const json_t *addresses, int port)
{
        return open_ports(&(struct ports){.comment = PATH_FORMAT("haven witness of %s", cluster),
                                          .addresses = addresses,
                                          .witness_port = port});
}

bool firewall_close_ports(void)
{
        (void)TOOL_TEST("nft", "delete", "table", "inet", "haven");
        json_auto_t *ruleset = read_ruleset();
        return close_with_script() && change_nftables(&(struct ports){.comment = "haven"}, ruleset, nullptr);
}
