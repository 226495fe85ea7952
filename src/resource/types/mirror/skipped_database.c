/* Tracks which node has a database that the mirror skips (mirror rule M45).
 *
 * The primary says so in each reply to a replica, which therefore knows it before it has caught up. The note
 * "NODE DESCRIPTION" keeps that knowledge through restarts, and also reaches a node that receives no files. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/path.h"
#include "base/text.h"

#include <string.h>

/* The note is not deleted, because a node that was offline could then bring back the old text. */
#define NO_DATABASE "-"

void mirror_list_managed_directories(const struct mirror_resource *m, struct mirror_settings *s)
{
        const struct config *c = m->r.context->setup.config;
        size_t n = 0, root = strlen(m->r.config.name);
        char point[RESOURCE_PATH_SIZE];

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        const char *path = resource_kind_is_database(r->kind) ? config_replicated_path(r)
                                           : config_mount_point(r, point)     ? point
                                                                              : "";
                        if (path_is_within(path, m->r.config.name))
                                n += text_format(s->managed + n, sizeof(s->managed) - n, "%s\n",
                                                 path + root + (path[root] == '/'));
                }
}

static const char *format_name(const struct mirror_resource *m, char name[static MIRROR_NOTE_NAME_SIZE])
{
        text_format(name, MIRROR_NOTE_NAME_SIZE, "mirror-database %s %s", m->r.group, m->r.config.name);
        return name;
}

static int read_note(const struct mirror_resource *m, const char **ret_text)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char name[MIRROR_NOTE_NAME_SIZE], node[NAME_SIZE];
        const char *note = setup->notes ? setup->notes->get(setup->user, format_name(m, name)) : nullptr;
        const char *space = note ? strchr(note, ' ') : nullptr;

        if (!space)
                return -1;
        text_format(node, sizeof(node), "%.*s", (int)(space - note), note);
        *ret_text = space + 1;
        return config_find_node(setup->config, node);
}

void mirror_publish_database(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const struct mirror_database_status *d = &m->status.database;
        char name[MIRROR_NOTE_NAME_SIZE], note[NAME_SIZE + sizeof(d->text)] = NO_DATABASE;
        const char *text = d->text;

        if (!m->has_status || m->status.role != MIRROR_ROLE_PRIMARY || !m->promotion_approved ||
            (!text[0] && read_note(m, &text) < 0))
                return;
        /* After an accepted loss, this node's services create a database of their own. Until a scan has shown
         * otherwise, the group must not fail back either. */
        if (d->text[0] || !d->is_known)
                text_format(note, sizeof(note), "%s %s", setup->config->node[setup->self].name, text);
        mirror_update_note(setup, format_name(m, name), note);
}

int mirror_find_database(const struct mirror_resource *m, const char **ret_text)
{
        const char *text = "a directory holds a database and is not replicated";
        int node = read_note(m, &text);

        if (ret_text)
                *ret_text = text;
        /* The note takes up to a heartbeat interval longer than the reply. */
        if (m->has_status && m->status.database.on_primary && m->last_owner >= 0 &&
            (node < 0 || (node == m->r.context->setup.self && mirror_has_remote_primary(m))))
                return m->last_owner;
        return node;
}
