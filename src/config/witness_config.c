/* Builds a witness configuration from the syntax tree. The file has the syntax of haven.conf, but does not
 * use the settings table. */
#include "config/witness_config.h"

#include "base/text.h"
#include "config/parser/parser.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static const char *only_value(struct tree *t, const struct entry *e)
{
        if (e->value_count != 1)
                tree_mistake(t, e->place, "%s requires exactly one value, but has %zu values", e->word,
                             e->value_count);
        return e->value_count == 1 ? e->value[0].text : NULL;
}

static void take_port(struct tree *t, const struct entry *e, struct witness_config *c)
{
        const char *text = only_value(t, e);
        long port = text && text[0] != '0' && text[strspn(text, "0123456789")] == '\0'
                            ? strtol(text, NULL, 10)
                            : 0;

        if (text && (port < 1 || port > 65535))
                tree_mistake(t, e->place, "port: '%s' is not a valid port; use a number from 1 to 65535",
                             text);
        c->port = (uint16_t)port;
}

static void take_addresses(struct tree *t, const struct entry *e, struct witness_config *c)
{
        for (size_t i = 0; i < e->value_count; i++) {
                struct config_place place = {e->place.file, e->value[i].line};
                if (c->address_count == WITNESS_ADDRESSES_MAX) {
                        tree_mistake(t, place, "address: the list has %zu addresses, but the maximum is %d",
                                     e->value_count, WITNESS_ADDRESSES_MAX);
                        return;
                }
                if (ip_parse(e->value[i].text, &c->address[c->address_count]) == 0)
                        c->address_count++;
                else
                        tree_mistake(t, place,
                                     "address: '%s' is not a valid IP address; write, for example, 10.0.0.9",
                                     e->value[i].text);
        }
}

/* Returns the path of the cluster's key file, or NULL. */
static const char *find_key(struct tree *t, const struct entry *cluster)
{
        const struct entry *key = NULL;

        for (size_t i = 0; i < cluster->child_count; i++) {
                const struct entry *e = cluster->child[i];
                if (e->section || strcmp(e->word, "key") != 0)
                        tree_mistake(
                                t, e->place,
                                "unknown setting '%s'; the cluster section of a witness accepts only 'key'",
                                e->word);
                else if (key)
                        tree_mistake(t, e->place, "key is set twice; remove one of the two settings");
                else
                        key = e;
        }
        return key ? only_value(t, key) : NULL;
}

static void take_cluster(struct tree *t, const struct entry *e, struct witness_config *c)
{
        struct witness_cluster_config *to = &c->cluster[c->cluster_count];
        const char *name = e->title ? e->title : "", *key = find_key(t, e);

        if (c->cluster_count == WITNESS_CLUSTERS_MAX) {
                tree_mistake(t, e->place, "cluster %s: too many clusters; a witness can serve at most %d",
                             name, WITNESS_CLUSTERS_MAX);
                return;
        }
        if (!text_is_name(name) || !text_copy(to->name, sizeof(to->name), name)) {
                tree_mistake(t, e->place,
                             "'%s' is not a valid cluster name; use the name from the haven.conf of the "
                             "cluster's nodes",
                             name);
                return;
        }
        for (size_t i = 0; i < c->cluster_count; i++)
                if (text_id(c->cluster[i].name) == text_id(name)) {
                        tree_mistake(t, e->place, "cluster %s is defined twice; remove one of the sections",
                                     name);
                        return;
                }
        if (!key || key[0] != '/' || !text_copy(to->key_path, sizeof(to->key_path), key)) {
                tree_mistake(t, e->place,
                             "cluster %s: the 'key' setting must be set to the absolute path of the "
                             "cluster's key file (mode 0600)",
                             name);
                return;
        }
        c->cluster_count++;
}

static void take(struct tree *t, struct witness_config *c)
{
        for (size_t i = 0; i < t->root->child_count && !tree_is_full(t); i++) {
                const struct entry *e = t->root->child[i];
                bool first = entry_find(t->root, e->word) == e;
                if (e->section && strcmp(e->word, "cluster") == 0)
                        take_cluster(t, e, c);
                else if (e->section || (strcmp(e->word, "port") != 0 && strcmp(e->word, "address") != 0))
                        tree_mistake(t, e->place,
                                     "unknown keyword '%s'; a witness configuration accepts only address, "
                                     "port and cluster",
                                     e->word);
                else if (!first)
                        tree_mistake(t, e->place, "%s is set twice; remove one of the two settings", e->word);
                else if (strcmp(e->word, "port") == 0)
                        take_port(t, e, c);
                else
                        take_addresses(t, e, c);
        }
        if (c->cluster_count == 0 && t->mistake_count == 0)
                tree_mistake(t, (struct config_place){0},
                             "no clusters are defined; add cluster NAME { key = /etc/haven/NAME.key }");
}

int witness_config_load(const char *path, struct witness_config *ret_config, config_mistake_fn *on_mistake,
                        void *user)
{
        struct tree t;

        *ret_config = (struct witness_config){.port = WITNESS_PORT};
        tree_init(&t, NULL);
        read_path(&t, path);
        if (!t.cut_short)
                take(&t, ret_config);
        tree_report(&t, on_mistake, user);
        int error = t.mistake_count ? -EINVAL : 0;
        tree_done(&t);
        return error;
}
