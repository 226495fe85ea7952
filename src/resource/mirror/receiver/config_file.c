/* Parses a receiver's configuration file, which `haven files --receiver` generates:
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

static const char *only_value(struct tree *t, const struct entry *e)
{
        if (!e->section && e->value_count == 1)
                return e->value[0].text;
        tree_mistake(t, e->place, "%s requires exactly one value", e->word);
        return "";
}

static void take_owners(struct tree *t, const struct entry *e, struct receive_tree *to)
{
        size_t n = 0;
        struct ip ip;

        for (size_t i = 0; i < e->value_count && i < MIRROR_NODES; i++) {
                if (ip_parse(e->value[i].text, &ip) < 0) {
                        tree_mistake(
                                t, e->place,
                                "owners: '%s' is not an IP address; use a numeric address such as 10.0.0.1",
                                e->value[i].text);
                        return;
                }
                char text[IP_TEXT];
                ip_format(&ip, text);
                if (i == 0)
                        text_copy(to->owner, sizeof(to->owner), text);
                n += text_format(to->owners + n, sizeof(to->owners) - n, "%s ", text);
        }
}

/* Returns the definition of the cluster's `mirror` setting that is called `name` in a receiver's file.
 * Returns NULL if there is none. */
static const struct word *find_option(const char *name)
{
        const struct word *w;

        for (size_t i = 0; (w = word_next("mirror", NULL, &i));)
                if (config_mirror_receiver_name(w) && strcmp(config_mirror_receiver_name(w), name) == 0)
                        return w;
        return NULL;
}

static void set_option(struct tree *t, const struct entry *e, const struct word *w, const struct target *to)
{
        char why[256];

        if (e->section || (!w->list && e->value_count != 1)) {
                (void)only_value(t, e);
                return;
        }
        if (!w->list && w->type->drop)
                w->type->drop(w, to);
        for (size_t i = 0; i < e->value_count; i++)
                if (w->type->set(w, to, e->value[i].text, why, sizeof(why)) < 0)
                        tree_mistake(t, e->place, "%s: '%.200s' %s", e->word, e->value[i].text, why);
}

static void take_options(struct tree *t, const struct entry *section, struct mirror_options *ret)
{
        struct config_resource r = {.kind = RESOURCE_MIRROR, .mirror = {.receivers = NULL}};
        struct target to = {.object = &r};
        const struct word *w;
        char why[256];

        for (size_t i = 0; (w = word_next("mirror", NULL, &i));)
                if (config_mirror_receiver_name(w) && w->fallback[0])
                        (void)w->type->set(w, &to, w->fallback, why, sizeof(why));
        for (size_t i = 0; i < section->child_count; i++)
                if ((w = find_option(section->child[i]->word)))
                        set_option(t, section->child[i], w, &to);
        mirror_options_from_config(&r.mirror.options, ret);
        command_free(r.mirror.options.exclude);
        command_free(r.mirror.options.on_change);
}

static void take_setting(struct tree *t, const struct entry *e, struct receive_tree *to)
{
        if (strcmp(e->word, "owners") == 0) {
                take_owners(t, e, to);
                return;
        }
        const char *text = only_value(t, e);
        if (strcmp(e->word, "name") == 0) {
                text_copy(to->name, sizeof(to->name), text);
        } else if (strcmp(e->word, "key") == 0) {
                if (strlen(text) != 64 || text[strspn(text, "0123456789abcdef")])
                        tree_mistake(
                                t, e->place,
                                /* The message must not quote the secret key. */
                                "key: expected 64 hexadecimal digits; copy the key from the output of 'haven files --receiver NAME'");
                else
                        text_copy(to->secret, sizeof(to->secret), text);
        } else if (strcmp(e->word, "port") == 0) {
                char *end;
                long port = strtol(text, &end, 10);
                if (*end || port < 1 || port > 65535)
                        tree_mistake(t, e->place, "port: '%s' is not a valid port; use 1 to 65535", text);
                to->port = (uint16_t)port;
        } else {
                tree_mistake(t, e->place,
                             "unknown setting '%s' in a mirror; see haven-mirror(8) for the valid settings",
                             e->word);
        }
}

static void take_tree(struct tree *t, const struct entry *e, struct receive_file *f)
{
        struct receive_tree *to = &f->tree[f->count];
        const char *path = e->title ? e->title : "";

        if (f->count == RECEIVE_TREES) {
                tree_mistake(t, e->place, "too many mirrors; the maximum is %d", RECEIVE_TREES);
                return;
        }
        *to = (struct receive_tree){.port = 6694};
        if (path[0] != '/' || path[1] == '\0' || !text_copy(to->path, sizeof(to->path), path) ||
            path[strlen(path) - 1] == '/')
                tree_mistake(
                        t, e->place,
                        "'%s' is not a valid directory; use an absolute path without a trailing slash, as in: mirror /srv/www { ... }",
                        path);
        for (size_t i = 0; i < f->count; i++)
                if (strcmp(f->tree[i].path, to->path) == 0)
                        tree_mistake(t, e->place,
                                     "mirror %s is defined twice; remove one of the two sections", path);
        for (size_t i = 0; i < e->child_count; i++)
                if (!find_option(e->child[i]->word))
                        take_setting(t, e->child[i], to);
        take_options(t, e, &to->options);
        if (!to->name[0] || !to->owners[0] || !to->secret[0])
                tree_mistake(
                        t, e->place,
                        "mirror %s requires the settings 'name', 'owners' and 'key'; generate them with 'haven files --receiver NAME' on a node",
                        path);
        f->count++;
}

static void take(struct tree *t, struct receive_file *f)
{
        struct ip ip;

        for (size_t i = 0; i < t->root->child_count && !tree_is_full(t); i++) {
                const struct entry *e = t->root->child[i];
                if (e->section && strcmp(e->word, "mirror") == 0) {
                        take_tree(t, e, f);
                } else if (strcmp(e->word, "receiver") == 0) {
                        if (!text_copy(f->receiver, sizeof(f->receiver), only_value(t, e)))
                                tree_mistake(
                                        t, e->place,
                                        "receiver: the name of this server is too long; use at most 63 characters");
                } else if (strcmp(e->word, "address") == 0) {
                        if (ip_parse(only_value(t, e), &ip) < 0)
                                tree_mistake(t, e->place,
                                             "address: expected a numeric IP address, such as 10.0.0.3");
                        else
                                ip_format(&ip, f->address);
                } else {
                        tree_mistake(t, e->place,
                                     "unknown keyword '%s'; expected receiver, address or mirror", e->word);
                }
        }
        if (t->mistake_count == 0 && (f->count == 0 || !f->receiver[0]))
                tree_mistake(
                        t, (struct config_place){0},
                        "the file must contain a 'receiver' setting (the name of this server) and at least one 'mirror' section; generate it with 'haven files --receiver NAME' on a node");
}

int receive_file_read(const char *path, struct receive_file *ret_file, config_mistake_fn *on_mistake,
                      void *user)
{
        struct stat st;
        struct tree t;

        *ret_file = (struct receive_file){.address = "0.0.0.0"};
        tree_init(&t, NULL);
        read_path(&t, path);
        if (stat(path, &st) == 0 && st.st_mode & 077)
                tree_mistake(&t, (struct config_place){0},
                             "the file contains keys but is accessible to other users; run 'chmod 600 %s'",
                             path);
        if (!t.cut_short)
                take(&t, ret_file);
        tree_report(&t, on_mistake, user);
        int error = t.mistake_count ? -EINVAL : 0;
        tree_done(&t);
        return error;
}
