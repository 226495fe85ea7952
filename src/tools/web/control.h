/* The requests to haven-web that change something: logins, logouts, and commands such as moving a group. */
#pragma once

#include "tools/web/routes.h"

/* Answers a POST request to /login, /logout or /order (which runs a cluster command). The request must use
 * TLS, and must either come from the dashboard's own page or carry an API token. */
enum MHD_Result web_handle_post(struct web_context *w, struct web_request *request, const char *url);
/* Answers /me, which tells the dashboard who is logged in, whether logins are enabled, and on which port TLS
 * is available. */
enum MHD_Result web_handle_current_user(struct web_context *w, struct web_request *request);
