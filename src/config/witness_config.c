/* Builds a witness configuration from the syntax tree. The file has the syntax of haven.conf, but does not
 * use the settings table. */
#include "config/witness_config.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/parser/parser.h"

#include <errno.h>
#include <string.h>

static const char *require_single_value(struct config_tree *t, const struct config_entry *e)
{
        if (e->value_count != 1)
                config_error(t, e->place, "%s requires exactly one value, but has %zu values", e->keyword,
                             e->value_count);
        return e->value_count == 1 ? e->value[0].text : nullptr;
}

static void parse_port(struct config_tree *t, const struct config_entry *e, struct witness_config *c)
{
        const char *text = require_single_value(t, e);

        if (text && (text[0] == '0' || !number_parse_u16(text, &c->port)))
                config_error(t, e->place, "port: '%s' is not a valid port; use a number from 1 to 65535",
                             text);
}

static void parse_addresses(struct config_tree *t, const struct config_entry *e, struct witness_config *c)
{
        for (size_t i = 0; i < e->value_count; i++) {
                struct config_location place = {e->place.file, e->value[i].line};
                if (c->address_count == WITNESS_ADDRESSES_MAX) {
                        config_error(t, place, "address: the list has %zu addresses, but the maximum is %d",
                                     e->value_count, WITNESS_ADDRESSES_MAX);
                        return;
                }
                if (ip_parse(e->value[i].text, &c->address[c->address_count]) == 0)
                        c->address_count++;
                else
                        config_error(t, place,
                                     "address: '%s' is not a valid IP address; write, for example, 10.0.0.9",
                                     e->value[i].text);
        }
}

/* Returns the path of the cluster's key file, or NULL. */
static const char *find_key_path(struct config_tree *t, const struct config_entry *cluster)
{
        const struct config_entry *key = nullptr;

        for (size_t i = 0; i < cluster->child_count; i++) {
                const struct config_entry *e = cluster->child[i];
                if (e->is_section || strcmp(e->keyword, "key") != 0)
                        config_error(
                                t, e->place,
                                "unknown setting '%s'; the cluster section of a witness accepts only 'key'",
                                e->keyword);
                else if (key)
                        config_error(t, e->place, "key is set twice; remove one of the two settings");
                else
                        key = e;
        }
        return key ? require_single_value(t, key) : nullptr;
}

static void parse_cluster_section(struct config_tree *t, const struct config_entry *e,
                                  struct witness_config *c)
{
        struct witness_cluster_config *to = &c->cluster[c->cluster_count];
        const char *name = e->title ? e->title : "", *key = find_key_path(t, e);

        if (c->cluster_count == WITNESS_CLUSTERS_MAX) {
                config_error(t, e->place, "cluster %s: too many clusters; a witness can serve at most %d",
                             name, WITNESS_CLUSTERS_MAX);
                return;
        }
        if (!text_is_valid_name(name) || !text_copy(to->name, sizeof(to->name), name)) {
                config_error(t, e->place,
                             "'%s' is not a valid cluster name; use the name from the haven.conf of the "
                             "cluster's nodes",
                             name);
                return;
        }
        for (size_t i = 0; i < c->cluster_count; i++)
                if (text_hash(c->cluster[i].name) == text_hash(name)) {
                        config_error(t, e->place, "cluster %s is defined twice; remove one of the sections",
                                     name);
                        return;
                }
        if (!key || key[0] != '/' || !text_copy(to->key_path, sizeof(to->key_path), key)) {
                config_error(t, e->place,
                             "cluster %s: the 'key' setting must be set to the absolute path of the "
                             "cluster's key file (mode 0600)",
                             name);
                return;
        }
        c->cluster_count++;
}

static void build_witness_config(struct config_tree *t, struct witness_config *c)
{
        for (size_t i = 0; i < t->root->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *e = t->root->child[i];
                bool first = config_entry_find(t->root, e->keyword) == e;
                if (e->is_section && strcmp(e->keyword, "cluster") == 0)
                        parse_cluster_section(t, e, c);
                else if (e->is_section || !TEXT_IS_ONE_OF(e->keyword, "port", "address"))
                        config_error(t, e->place,
                                     "unknown keyword '%s'; a witness configuration accepts only address, "
                                     "port and cluster",
                                     e->keyword);
                else if (!first)
                        config_error(t, e->place, "%s is set twice; remove one of the two settings",
                                     e->keyword);
                else if (strcmp(e->keyword, "port") == 0)
                        parse_port(t, e, c);
                else
                        parse_addresses(t, e, c);
        }
        if (c->cluster_count == 0 && t->error_count == 0)
                config_error(t, (struct config_location){0},
                             "no clusters are defined; add cluster NAME { key = /etc/haven/NAME.key }");
}

int witness_config_load(const char *path, struct witness_config *ret_config, config_error_fn *on_error,
                        void *user)
{
        struct config_tree t;

        *ret_config = (struct witness_config){.port = WITNESS_PORT};
        config_tree_init(&t, nullptr);
        config_tree_parse_file(&t, path);
        if (!t.incomplete)
                build_witness_config(&t, ret_config);
        config_report_errors(&t, on_error, user);
        int error = t.error_count ? -EINVAL : 0;
        config_tree_destroy(&t);
        return error;
}
