/* `haven files --receiver NAME`: prints the configuration file for haven-mirror on a server that receives
 * mirrored files but is not a cluster node. */
#include "tools/cli/offline.h"

#include "base/parse.h"
#include "config/schema/schema.h"
#include "net/heartbeat/key.h"
#include "resource/mirror/ipc.h"
#include "resource/mirror/net/keys.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

static bool has_receiver(const struct config_resource *r, const char *name)
{
        return text_is_listed(name, config_as_mirror(r)->receivers);
}

/* Prints those settings of the mirror that also apply on a receiver, a server outside the cluster that gets a
 * copy of the files. Settings that have their default value are omitted. */
static void print_receiver_settings(const struct config_resource *r)
{
        struct setting_target from = {.object = (void *)r};
        const struct config_setting *setting;

        for (size_t i = 0; (setting = schema_next_setting("mirror", NULL, &i));) {
                const char *name = config_receiver_setting_name(setting);
                char *text = name ? config_format_setting(setting, &from) : NULL;
                if (text && text[0] && strcmp(text, "{}") != 0)
                        printf("    %s = %s\n", name, text);
                free(text);
        }
}

static void print_mirror_section(const struct config *c, const struct config_group *g,
                                 const struct config_resource *r, const char *receiver,
                                 const uint8_t secret[static MIRROR_KEY_SIZE])
{
        char name[MIRROR_NAME_SIZE], key[2 * MIRROR_KEY_SIZE + 1], address[IP_TEXT_SIZE];
        uint8_t own[MIRROR_KEY_SIZE];
        const char *separator = "";

        mirror_format_name(c->cluster, g->name, r->name, name);
        mirror_derive_receiver_key(secret, name, receiver, own);
        sodium_bin2hex(key, sizeof(key), own, sizeof(own));
        fputs("mirror ", stdout);
        config_print_quoted(r->name, stdout);
        fputs(" {\n    name = ", stdout);
        config_print_quoted(name, stdout);
        fputs("\n    owners = {", stdout);
        for (size_t i = 0; i < g->node_count; i++) {
                const struct ip *ip = config_node_ip(&c->node[g->node[i]]);
                if (!ip)
                        continue;
                printf("%s%s", separator, ip_format(ip, address));
                separator = ", ";
        }
        printf("}\n    port = %d\n    key = %s\n", config_as_mirror(r)->port, key);
        print_receiver_settings(r);
        puts("}");
        sodium_memzero(key, sizeof(key));
        sodium_memzero(own, sizeof(own));
}

enum cli_status cli_print_receiver_config(const struct config *c, const char *receiver)
{
        char why[KEY_ERROR_SIZE], data[KEY_REPLICATION_PASSWORD_SIZE];
        uint8_t secret[MIRROR_KEY_SIZE];
        struct keyring keys;
        size_t count = 0;

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        count += has_receiver(&c->group[g].resource[i], receiver);
        if (count == 0)
                return cli_fail(
                        "%s has no mirror with receivers = {%s}; add that setting to a mirror section and run 'haven "
                        "reload'",
                        c->path, receiver);
        if (key_load(c->key_path, &keys, why) < 0)
                return cli_fail("%s", why);
        key_derive_replication_password(&keys, data);
        mirror_derive_node_key(data, secret);
        printf("# Install as /etc/haven/mirror.conf on %s with mode 0600. The keys in this file give "
               "read access to the mirrored files.\n"
               "receiver = %s\n",
               receiver, receiver);
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (has_receiver(&c->group[g].resource[i], receiver))
                                print_mirror_section(c, &c->group[g], &c->group[g].resource[i], receiver,
                                                     secret);
        key_wipe(&keys);
        sodium_memzero(data, sizeof(data));
        sodium_memzero(secret, sizeof(secret));
        return CLI_OK;
}
