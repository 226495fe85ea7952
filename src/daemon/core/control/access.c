/* Access control for the sockets of haven-core: decides which users may read the status, give commands or
 * take locks, and records each command with the user's name in the event log. */
#include "daemon/core/core.h"

#include "base/text.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAMES_MAX 256

/* The users in /etc/passwd when haven-core started. The names are cached so that the event loop never has to
 * read the disk for them. */
struct names {
        size_t count;
        struct {
                uid_t uid;
                char name[32];
        } one[NAMES_MAX];
};

void core_access_open(struct core *core)
{
        struct names *n = calloc(1, sizeof(*n));
        FILE *file = fopen("/etc/passwd", "re");
        const struct passwd *p;

        while (n && file && n->count < NAMES_MAX && (p = fgetpwent(file))) {
                n->one[n->count].uid = p->pw_uid;
                text_copy(n->one[n->count++].name, sizeof(n->one[0].name), p->pw_name);
        }
        if (file)
                fclose(file);
        core->names = n;
}

static bool is_among(const struct config_person *list, size_t count, const struct peer *p)
{
        for (size_t i = 0; i < count; i++) {
                bool group = list[i].name[0] == '@';
                if (strcmp(list[i].name, PEOPLE_ALL) == 0 ||
                    (list[i].id >= 0 &&
                     (group ? peer_in_group(p, (gid_t)list[i].id) : p->uid == (uid_t)list[i].id)))
                        return true;
        }
        return false;
}

enum api_right core_access(void *user, const struct peer *p)
{
        const struct core *core = user;
        const struct config *c = core->config;

        /* The control socket belongs to the group root, so members of that group can give commands when no
         * operators are configured. Configuring operators must not take this right away from them. */
        if (p->uid == 0 || peer_in_group(p, 0) || is_among(c->operators, c->operator_count, p))
                return API_MAY_ORDER;
        if (core_web_is(core, p->pid))
                return c->web.users[0] ? API_MAY_MOVE : API_MAY_LOOK;
        return is_among(c->viewers, c->viewer_count, p) ? API_MAY_LOOK : API_MAY_NOTHING;
}

bool core_may_lock(const struct core *core, const struct peer *p)
{
        const struct config *c = core->config;

        return p->uid == 0 || peer_in_group(p, 0) || is_among(c->operators, c->operator_count, p) ||
               is_among(c->lockers, c->locker_count, p);
}

static void name_user(const struct core *core, uid_t uid, char *name, size_t size)
{
        for (size_t i = 0; core->names && i < core->names->count; i++)
                if (core->names->one[i].uid == uid) {
                        text_copy(name, size, core->names->one[i].name);
                        return;
                }
        snprintf(name, size, "uid %u", (unsigned)uid);
}

void core_access_tell(struct core *core, const struct request *r, const struct peer *by)
{
        char what[REQUEST_TEXT], name[32], login[32], text[REQUEST_TEXT + 80];
        bool behind = by->login != (uid_t)-1 && by->login != by->uid;

        /* An "admin" request is not logged, because such requests are frequent and change nothing by
         * themselves. */
        if (r->kind == REQUEST_ADMIN)
                return;
        request_describe(r, what, sizeof(what));
        if (core_web_is(core, by->pid)) /* haven-web sends the name of the logged-in user in the request. */
                snprintf(name, sizeof(name), "%.24s (web)", r->who);
        else
                name_user(core, by->uid, name, sizeof(name));
        name_user(core, by->login, login, sizeof(login));
        snprintf(text, sizeof(text), "%s%s%s%s: %s", name, behind ? " (" : "", behind ? login : "",
                 behind ? ")" : "", what);
        core_tell(core, "order", CODE_COMMAND_RECEIVED, r->group[0] ? r->group : r->node, 0, text);
}
