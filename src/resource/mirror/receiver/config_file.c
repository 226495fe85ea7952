/* Parses the configuration file of a receiver (a replica outside the cluster), which `haven files --receiver`
 * generates:
 *
 *     receiver = web3
 *     mirror /srv/www {
 *         name = "shop web /srv/www"
 *         owners = {192.168.0.1, 192.168.0.2}
 *         port = 6694
 *         key = 5b1f...
 *     } */
#include "resource/mirror/receiver/receiver.h"

#include "base/text.h"
#include "config/parser/argv.h"
#include "config/parser/parser.h"
#include "config/schema/schema.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static const char *get_single_value(struct config_tree *t, const struct config_entry *e)
{
        if (!e->is_section && e->value_count == 1)
                return e->value[0].text;
        config_error(t, e->place, "%s requires exactly one value", e->keyword);
        return "";
}

static void parse_node_addresses(struct config_tree *t, const struct config_entry *e,
                                 struct receiver_mirror *to)
{
        size_t n = 0;
        struct ip ip;

        for (size_t i = 0; i < e->value_count && i < MIRROR_NODES_MAX; i++) {
                if (ip_parse(e->value[i].text, &ip) < 0) {
                        config_error(
                                t, e->place,
                                "owners: '%s' is not an IP address; use a numeric address such as 10.0.0.1",
                                e->value[i].text);
                        return;
                }
                char text[IP_TEXT_SIZE];
                ip_format(&ip, text);
                if (i == 0)
                        text_copy(to->first_node_address, sizeof(to->first_node_address), text);
                n += text_format(to->owners + n, sizeof(to->owners) - n, "%s ", text);
        }
}

/* Looks up a keyword from the configuration file of a receiver (a replica outside the cluster). Returns the
 * corresponding setting of the `mirror` resource, or NULL if there is none. */
static const struct config_setting *find_option(const char *name)
{
        const struct config_setting *w;

        for (size_t i = 0; (w = schema_next_setting("mirror", NULL, &i));)
                if (config_receiver_setting_name(w) && strcmp(config_receiver_setting_name(w), name) == 0)
                        return w;
        return NULL;
}

static void set_option(struct config_tree *t, const struct config_entry *e, const struct config_setting *w,
                       const struct setting_target *to)
{
        char why[256];

        if (e->is_section || (!w->is_list && e->value_count != 1)) {
                (void)get_single_value(t, e);
                return;
        }
        if (!w->is_list && w->type->destroy)
                w->type->destroy(w, to);
        for (size_t i = 0; i < e->value_count; i++)
                if (w->type->parse(w, to, e->value[i].text, why, sizeof(why)) < 0)
                        config_error(t, e->place, "%s: '%.200s' %s", e->keyword, e->value[i].text, why);
}

static void parse_options(struct config_tree *t, const struct config_entry *section,
                          struct mirror_options *ret)
{
        struct config_resource r = {.kind = RESOURCE_MIRROR, .mirror = {.receivers = NULL}};
        struct setting_target to = {.object = &r};
        const struct config_setting *w;
        char why[256];

        for (size_t i = 0; (w = schema_next_setting("mirror", NULL, &i));)
                if (config_receiver_setting_name(w) && w->default_value[0])
                        (void)w->type->parse(w, &to, w->default_value, why, sizeof(why));
        for (size_t i = 0; i < section->child_count; i++)
                if ((w = find_option(section->child[i]->keyword)))
                        set_option(t, section->child[i], w, &to);
        mirror_options_from_config(&r.mirror.options, ret);
        argv_free(r.mirror.options.exclude);
        argv_free(r.mirror.options.on_change);
}

static void parse_setting(struct config_tree *t, const struct config_entry *e, struct receiver_mirror *to)
{
        if (strcmp(e->keyword, "owners") == 0) {
                parse_node_addresses(t, e, to);
                return;
        }
        const char *text = get_single_value(t, e);
        if (strcmp(e->keyword, "name") == 0) {
                text_copy(to->name, sizeof(to->name), text);
        } else if (strcmp(e->keyword, "key") == 0) {
                if (strlen(text) != 64 || text[strspn(text, "0123456789abcdef")])
                        config_error(
                                t, e->place,
                                /* The message must not quote the secret key. */
                                "key: expected 64 hexadecimal digits; copy the key from the output of 'haven files --receiver NAME'");
                else
                        text_copy(to->secret, sizeof(to->secret), text);
        } else if (strcmp(e->keyword, "port") == 0) {
                char *end;
                long port = strtol(text, &end, 10);
                if (*end || port < 1 || port > 65535)
                        config_error(t, e->place, "port: '%s' is not a valid port; use 1 to 65535", text);
                to->port = (uint16_t)port;
        } else {
                config_error(t, e->place,
                             "unknown setting '%s' in a mirror; see haven-mirror(8) for the valid settings",
                             e->keyword);
        }
}

static void parse_mirror_section(struct config_tree *t, const struct config_entry *e,
                                 struct receiver_config *f)
{
        struct receiver_mirror *to = &f->mirrors[f->count];
        const char *path = e->title ? e->title : "";

        if (f->count == RECEIVER_MIRRORS_MAX) {
                config_error(t, e->place, "too many mirrors; the maximum is %d", RECEIVER_MIRRORS_MAX);
                return;
        }
        *to = (struct receiver_mirror){.port = 6694};
        if (path[0] != '/' || path[1] == '\0' || !text_copy(to->path, sizeof(to->path), path) ||
            path[strlen(path) - 1] == '/')
                config_error(
                        t, e->place,
                        "'%s' is not a valid directory; use an absolute path without a trailing slash, as in: mirror /srv/www { ... }",
                        path);
        for (size_t i = 0; i < f->count; i++)
                if (strcmp(f->mirrors[i].path, to->path) == 0)
                        config_error(t, e->place,
                                     "mirror %s is defined twice; remove one of the two sections", path);
        for (size_t i = 0; i < e->child_count; i++)
                if (!find_option(e->child[i]->keyword))
                        parse_setting(t, e->child[i], to);
        parse_options(t, e, &to->options);
        if (!to->name[0] || !to->owners[0] || !to->secret[0])
                config_error(
                        t, e->place,
                        "mirror %s requires the settings 'name', 'owners' and 'key'; generate them with 'haven files --receiver NAME' on a node",
                        path);
        f->count++;
}

static void parse_receiver_config(struct config_tree *t, struct receiver_config *f)
{
        struct ip ip;

        for (size_t i = 0; i < t->root->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *e = t->root->child[i];
                if (e->is_section && strcmp(e->keyword, "mirror") == 0) {
                        parse_mirror_section(t, e, f);
                } else if (strcmp(e->keyword, "receiver") == 0) {
                        if (!text_copy(f->receiver, sizeof(f->receiver), get_single_value(t, e)))
                                config_error(
                                        t, e->place,
                                        "receiver: the name of this server is too long; use at most 63 characters");
                } else if (strcmp(e->keyword, "address") == 0) {
                        if (ip_parse(get_single_value(t, e), &ip) < 0)
                                config_error(t, e->place,
                                             "address: expected a numeric IP address, such as 10.0.0.3");
                        else
                                ip_format(&ip, f->address);
                } else {
                        config_error(t, e->place,
                                     "unknown keyword '%s'; expected receiver, address or mirror",
                                     e->keyword);
                }
        }
        if (t->error_count == 0 && (f->count == 0 || !f->receiver[0]))
                config_error(
                        t, (struct config_location){0},
                        "the file must contain a 'receiver' setting (the name of this server) and at least one 'mirror' section; generate it with 'haven files --receiver NAME' on a node");
}

int receiver_config_read(const char *path, struct receiver_config *ret_file, config_error_fn *on_error,
                         void *user)
{
        struct stat st;
        struct config_tree t;

        *ret_file = (struct receiver_config){.address = "0.0.0.0"};
        config_tree_init(&t, NULL);
        config_tree_parse_file(&t, path);
        if (stat(path, &st) == 0 && st.st_mode & 077)
                config_error(&t, (struct config_location){0},
                             "the file contains keys but is accessible to other users; run 'chmod 600 %s'",
                             path);
        if (!t.incomplete)
                parse_receiver_config(&t, ret_file);
        config_report_errors(&t, on_error, user);
        int error = t.error_count ? -EINVAL : 0;
        config_tree_destroy(&t);
        return error;
}
