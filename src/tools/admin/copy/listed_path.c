/* Decides which paths another node may read or replace (listed_path.h). */
#include "tools/admin/copy/listed_path.h"

#include "base/json.h"
#include "base/path.h"
#include "base/text.h"
#include "config/same.h"
#include "monitor/inspect/file_tree.h"
#include "resource/types/compose/settings.h"

#include <stdlib.h>
#include <string.h>

/* The configuration rejects the default locations of these files, but does not know havend's options. */
static const char *find_own_file(const struct daemon_options *o, const char *path)
{
        const char *const own[] = {o->config, o->state_dir, o->run_dir};
        char real[PATH_MAX];

        for (size_t i = 0; i < ARRAY_SIZE(own); i++)
                if (realpath(own[i], real) && (path_is_within(real, path) || path_is_within(path, real)))
                        return own[i];
        return nullptr;
}

json_t *copy_read_listed_path(const struct daemon_options *o, const char *path,
                              char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *status = admin_daemon_request(o->run_dir, json_pack("{s:s}", "command", "status"), why);
        auto_config struct config *c = status ? admin_load_running_config(o->run_dir, why) : nullptr;
        const char *own = find_own_file(o, path);
        bool listed = false;

        if (!c)
                return nullptr;
        int self = config_find_node(c, json_get_string(json_object_get(status, "view"), "self"));
        for (size_t g = 0; g < c->group_count; g++)
                listed |= config_group_keeps_same(&c->group[g], self, path) ||
                          (memchr(c->group[g].node, self, c->group[g].node_count) &&
                           config_implies_same_path(c, &c->group[g], path));
        if (!listed)
                admin_fail(why, "%s is not in the setting 'same' of this node; run 'haven apply' first",
                           path);
        else if (own)
                admin_fail(why, "%s overlaps %s, which belongs to havend; remove it from the setting 'same'",
                           path, own);
        return listed && !own ? file_tree_read(path, nullptr, why) : nullptr;
}
