/* Access control for the sockets of haven-core: decides which users may read the status, give commands or
 * take locks, and records each command with the user's name in the event log. */
#include "daemon/core/core.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CACHED_USERS_MAX 256

/* The users in /etc/passwd when haven-core started. The names are cached so that the event loop never has to
 * read the disk for them. */
struct user_name_cache {
        size_t count;
        struct {
                uid_t uid;
                char name[32];
        } user[CACHED_USERS_MAX];
};

void core_access_open(struct core *core)
{
        struct user_name_cache *n = calloc(1, sizeof(*n));
        auto_fclose FILE *file = file_open_stream("/etc/passwd");
        const struct passwd *p;

        while (n && file && n->count < CACHED_USERS_MAX && (p = fgetpwent(file))) {
                n->user[n->count].uid = p->pw_uid;
                text_copy(n->user[n->count++].name, sizeof(n->user[0].name), p->pw_name);
        }
        core->user_names = n;
}

static bool is_in_access_list(const struct config_access_entry *list, size_t count,
                              const struct peer_credentials *p)
{
        for (size_t i = 0; i < count; i++) {
                bool group = list[i].name[0] == '@';
                if (strcmp(list[i].name, ACCESS_EVERYBODY) == 0 ||
                    (list[i].id >= 0 &&
                     (group ? peer_in_group(p, (gid_t)list[i].id) : p->uid == (uid_t)list[i].id)))
                        return true;
        }
        return false;
}

enum api_access core_access_get_rights(void *user, const struct peer_credentials *p)
{
        const struct core *core = user;
        const struct config *c = core->config;

        /* The control socket belongs to the group root, so members of that group can give commands when no
         * operators are configured. Configuring operators must not take this right away from them. */
        if (p->uid == 0 || peer_in_group(p, 0) || is_in_access_list(c->operators, c->operator_count, p))
                return API_ACCESS_FULL;
        if (core_is_web_process(core, p->pid))
                return c->web.users[0] ? API_ACCESS_ROUTINE : API_ACCESS_READ;
        return is_in_access_list(c->viewers, c->viewer_count, p) ? API_ACCESS_READ : API_ACCESS_NONE;
}

bool core_client_may_use_locks(const struct core *core, const struct peer_credentials *p)
{
        const struct config *c = core->config;

        return p->uid == 0 || peer_in_group(p, 0) || is_in_access_list(c->operators, c->operator_count, p) ||
               is_in_access_list(c->lockers, c->locker_count, p);
}

static void format_user_name(const struct core *core, uid_t uid, char *name, size_t size)
{
        for (size_t i = 0; core->user_names && i < core->user_names->count; i++)
                if (core->user_names->user[i].uid == uid) {
                        text_copy(name, size, core->user_names->user[i].name);
                        return;
                }
        snprintf(name, size, "uid %u", (unsigned)uid);
}

void core_access_log_command(struct core *core, const struct request *r, const struct peer_credentials *by)
{
        char what[REQUEST_TEXT_SIZE], name[32], login[32], text[REQUEST_TEXT_SIZE + 80];
        bool behind = by->login != (uid_t)-1 && by->login != by->uid;

        /* An "admin" request is not logged, because such requests are frequent and change nothing by
         * themselves. */
        if (r->type == REQUEST_ADMIN)
                return;
        request_describe(r, what, sizeof(what));
        if (core_is_web_process(core,
                                by->pid)) /* haven-web sends the name of the logged-in user in the request. */
                snprintf(name, sizeof(name), "%.24s (web)", r->who);
        else
                format_user_name(core, by->uid, name, sizeof(name));
        format_user_name(core, by->login, login, sizeof(login));
        snprintf(text, sizeof(text), "%s%s%s%s: %s", name, behind ? " (" : "", behind ? login : "",
                 behind ? ")" : "", what);
        core_log_event(core, "order", CODE_COMMAND_RECEIVED, r->group[0] ? r->group : r->node, 0, text);
}
