/* Authenticates the requests of haven-web by their API token or session cookie. */
#include "tools/web/auth/authentication.h"

#include "base/instant.h"
#include "base/log.h"
#include "base/text.h"
#include "tools/web/auth/accounts_format.h"

#include <string.h>

#define LOGGED_PER_SECOND 5

/* Returns the API token of the request, or NULL. A bearer token without haven's prefix is ignored, because a
 * single sign-on proxy may forward a token of its own. */
static const char *api_token(struct MHD_Connection *c)
{
        const char *value = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Authorization");

        if (!value || strncasecmp(value, "Bearer ", 7) != 0)
                return NULL;
        value += 7 + strspn(value + 7, " ");
        return strncmp(value, ACCOUNT_TOKEN_PREFIX, strlen(ACCOUNT_TOKEN_PREFIX)) == 0 ? value : NULL;
}

/* Logs a rejected token, with a rate limit. Unlike a wrong password, a wrong token is rejected without any
 * delay, so a client could otherwise flood the log. */
static void log_rejection(const struct client *client, const char *why)
{
        static instant period_end;
        static int logged;
        instant now = instant_now();

        if (instant_reached(now, period_end)) {
                period_end = instant_add(now, span_s(1));
                logged = 0;
        }
        if (logged < LOGGED_PER_SECOND) {
                logged++;
                log_warning("web: failed login from %s: %s", client->address, why);
        }
}

struct identity identity_of(struct MHD_Connection *c, const struct client *client)
{
        struct identity id = {.error = NULL};
        const char *token = api_token(c);

        if (token) {
                const char *name = client->secure ? people_find_token(token) : NULL;
                if (name)
                        text_copy(id.name, sizeof(id.name), name);
                else
                        id.error = client->secure ? "unknown API token"
                                                  : "an API token is accepted only over HTTPS";
        } else if (client->secure) {
                const struct session *s = session_of(c);
                text_copy(id.name, sizeof(id.name), s ? s->name : "");
                text_copy(id.session, sizeof(id.session), s ? s->token : "");
        }
        if (id.error)
                log_rejection(client, id.error);
        id.mark = people_mark(id.name);
        return id;
}

bool identity_is_valid(const struct identity *id)
{
        return id->mark != 0 && people_mark(id->name) == id->mark &&
               (!id->session[0] || session_find(id->session));
}
