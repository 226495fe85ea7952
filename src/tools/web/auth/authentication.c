/* Authenticates the requests of haven-web by their API token or session cookie. */
#include "tools/web/auth/authentication.h"

#include "base/instant.h"
#include "base/log.h"
#include "base/text.h"
#include "tools/web/auth/accounts_format.h"

#include <string.h>

#define LOG_LINES_PER_SECOND_MAX 5

/* Returns the API token of the request, or NULL. A bearer token without haven's prefix is ignored, because a
 * single sign-on proxy may forward a token of its own. */
static const char *get_api_token(struct MHD_Connection *c)
{
        const char *value = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Authorization");

        if (!value || strncasecmp(value, "Bearer ", 7) != 0)
                return NULL;
        value += 7 + strspn(value + 7, " ");
        return strncmp(value, ACCOUNT_TOKEN_PREFIX, strlen(ACCOUNT_TOKEN_PREFIX)) == 0 ? value : NULL;
}

/* Logs a rejected token, with a rate limit. Unlike a wrong password, a wrong token is rejected without any
 * delay, so a client could otherwise flood the log. */
static void log_rejected_token(const struct web_client *client, const char *why)
{
        static instant period_end;
        static int logged;
        instant now = instant_now();

        if (instant_reached(now, period_end)) {
                period_end = instant_add(now, span_s(1));
                logged = 0;
        }
        if (logged < LOG_LINES_PER_SECOND_MAX) {
                logged++;
                log_warning("web: failed login from %s: %s", client->address, why);
        }
}

struct web_identity web_authenticate(struct MHD_Connection *c, const struct web_client *client)
{
        struct web_identity id = {.error = NULL};
        const char *token = get_api_token(c);

        if (token) {
                const char *name = client->secure ? web_account_find_by_token(token) : NULL;
                if (name)
                        text_copy(id.name, sizeof(id.name), name);
                else
                        id.error = client->secure ? "unknown API token"
                                                  : "an API token is accepted only over HTTPS";
        } else if (client->secure) {
                const struct web_session *s = web_session_from_request(c);
                text_copy(id.name, sizeof(id.name), s ? s->name : "");
                text_copy(id.session, sizeof(id.session), s ? s->token : "");
        }
        if (id.error)
                log_rejected_token(client, id.error);
        id.fingerprint = web_account_fingerprint(id.name);
        return id;
}

bool web_identity_is_valid(const struct web_identity *id)
{
        return id->fingerprint != 0 && web_account_fingerprint(id->name) == id->fingerprint &&
               (!id->session[0] || web_session_find(id->session));
}
