/* `haven init`, `haven firewall` and `haven keygen`: prepare a node, without a running havend. */
#include "tools/cli/cli.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "net/heartbeat/voting_key.h"
#include "state/state_file.h"
#include "tools/cli/firewall_rules.h"
#include "tools/cli/json_result.h"
#include "tools/cli/offline.h"

#include <errno.h>
#include <limits.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

bool cli_get_local_node_name(const struct arguments *a, const struct config *c, char node[NAME_SIZE])
{
        char host[HOST_NAME_MAX + 1] = "";

        gethostname(host, sizeof(host) - 1);
        const char *name = a->given[OPTION_NODE] ? a->value[OPTION_NODE] : host;
        int known = c ? config_find_node_by_hostname(c, name) : -1;
        if (known >= 0)
                return text_copy(node, NAME_SIZE, c->node[known].name);
        if (c && !a->given[OPTION_NODE]) {
                cli_fail("%s has no node that matches the host name '%s'; specify the node with -n", c->path,
                         name);
                return false;
        }
        if (strlen(host) >= NAME_SIZE)
                host[strcspn(host, ".")] = '\0';
        if (text_is_valid_name(name) && text_copy(node, NAME_SIZE, name))
                return true;
        cli_fail("'%s' is not a valid node name (up to 31 letters, digits, '.', '_' or '-'); specify "
                 "the node with -n",
                 name);
        return false;
}

enum cli_status command_init(const struct command *command, const struct arguments *a)
{
        const char *dir = a->given[OPTION_STATE_DIR] ? a->value[OPTION_STATE_DIR] : CLI_STATE_DIR;
        char node[NAME_SIZE];
        char text[STATE_ERROR_SIZE] = "";

        if (a->given[OPTION_FORCE] && a->given[OPTION_IF_MISSING])
                return command_usage_error(command, "--if-missing cannot be combined with --force");
        /* Errors are ignored, because the configuration may be written after `haven init`. */
        auto_config struct config *c = config_load(cli_default_config_path(), nullptr, nullptr);
        if (!cli_get_local_node_name(a, c, node))
                return CLI_FAILED;
        int error = state_init(dir, node, a->given[OPTION_FORCE], text);
        if (error == -EEXIST && a->given[OPTION_IF_MISSING]) {
                printf("%s is already initialized\n", dir);
                return CLI_OK;
        }
        if (error)
                return cli_fail("%s", text);
        cli_result_mark_changed();
        printf("initialized %s for node %s; start havend, or restart it if it is running\n", dir, node);
        return CLI_OK;
}

enum cli_status command_firewall(const struct command *command, const struct arguments *a)
{
        char node[NAME_SIZE];
        int product = a->given[OPTION_OPEN] ? text_index(a->value[OPTION_OPEN], firewall_product_names,
                                                         FIREWALL_PRODUCT_COUNT)
                                            : 0;

        if (product < 0)
                return command_usage_error(command,
                                           "--open: '%s' is not nftables, iptables, ufw or firewalld",
                                           a->value[OPTION_OPEN]);
        if (a->given[OPTION_OPEN] && (a->given[OPTION_REMOVE] || a->given[OPTION_NODE]))
                return command_usage_error(command, "--open cannot be combined with --remove or --node");
        if (a->given[OPTION_REMOVE]) {
                firewall_print_removal(stdout);
                return CLI_OK;
        }
        auto_config struct config *c = cli_load_config(a);
        if (c && a->given[OPTION_OPEN]) {
                if (product == FIREWALL_NFTABLES)
                        puts("# If your input chain is not 'inet filter input', change that name.");
                firewall_print_openings(c,
                                        &(struct firewall){.product = (enum firewall_product)product,
                                                           .chain = "inet filter input",
                                                           .comment = "haven"},
                                        stdout);
                return CLI_OK;
        }
        if (!c || !cli_get_local_node_name(a, c, node))
                return CLI_FAILED;
        int self = config_find_node(c, node);
        if (self == -1)
                return cli_fail("%s has no node '%s'; specify the node with -n", c->path, node);
        firewall_print_rules(c, self, stdout);
        return CLI_OK;
}

static enum cli_status report_write_error(const char *path, int error)
{
        if (error == -ENOENT)
                return cli_fail("cannot write %s: its directory does not exist; create it with 'mkdir -p'",
                                path);
        if (error == -EACCES || error == -EPERM)
                return cli_fail("cannot write %s: %s; try again with sudo", path, strerror(-error));
        return cli_fail("cannot write %s: %s", path, strerror(-error));
}

static enum cli_status rotate_key_file(const char *path)
{
        char why[KEY_ERROR_SIZE];
        struct keyring keys;

        if (key_load(path, &keys, why) < 0)
                return cli_fail("%s", why);
        const char *step = key_rotate(&keys);
        bool last = keys.count == 1;
        int error = key_save(path, &keys);
        key_wipe(&keys);
        if (error)
                return report_write_error(path, error);
        printf("%s: %s\n"
               "now copy the file to every node and run 'haven reload' on each%s\n",
               path, step, last ? "" : "; then run 'haven keygen --rotate' here again");
        return CLI_OK;
}

static enum cli_status keep_existing_key(const char *path)
{
        char why[KEY_ERROR_SIZE];
        struct keyring keys;

        if (key_load(path, &keys, why) < 0)
                return cli_fail("%s", why);
        key_wipe(&keys);
        printf("%s already contains a key\n", path);
        return CLI_OK;
}

static enum cli_status write_voting_key(const char *path)
{
        auto_config struct config *c = cli_load_config_file(nullptr);
        char text[KEY_FILE_SIZE_MAX], why[KEY_ERROR_SIZE];

        if (!c)
                return CLI_FAILED;
        int n = voting_key_export(c->cluster, c->key_path, text, why);
        if (n < 0)
                return cli_fail("%s", why);
        int error = file_replace(path, text, (size_t)n, 0600);
        sodium_memzero(text, sizeof(text));
        if (error)
                return report_write_error(path, error);
        cli_result_mark_changed();
        printf("created %s; copy it to the witness of cluster %s, and keep it readable only by root\n", path,
               c->cluster);
        return CLI_OK;
}

enum cli_status command_keygen(const struct command *command, const struct arguments *a)
{
        const char *path = a->count ? a->positional[0] : CLI_DEFAULT_KEY_FILE;
        struct keyring keys = {.count = 1};

        if (a->given[OPTION_ROTATE] && a->given[OPTION_IF_MISSING])
                return command_usage_error(command, "--if-missing cannot be combined with --rotate");
        if (a->given[OPTION_WITNESS] &&
            (a->count == 0 || a->given[OPTION_ROTATE] || a->given[OPTION_IF_MISSING]))
                return command_usage_error(command,
                                           "--witness needs the name of a new file, and no other option");
        if (a->given[OPTION_ROTATE])
                return cli_result_mark_changed_if_ok(rotate_key_file(path));
        if (a->given[OPTION_IF_MISSING] && access(path, F_OK) == 0)
                return keep_existing_key(path);
        if (access(path, F_OK) == 0)
                return cli_fail(
                        "%s already exists and might be in use as the cluster key; rename that file first, or "
                        "specify another file",
                        path);
        if (a->given[OPTION_WITNESS])
                return write_voting_key(path);
        key_generate(1, &keys.key[0]);
        int error = key_save(path, &keys);
        key_wipe(&keys);
        if (error)
                return report_write_error(path, error);
        cli_result_mark_changed();
        printf("created %s; copy it to every node, and keep it readable only by root\n", path);
        return CLI_OK;
}
