/* control.h - what people change from the page: who they are, and where groups run. */
#pragma once

#include "web/answer.h"

/* A POST: /login, /logout, /order. Requires TLS, and either the dashboard's own page or an API token. */
enum MHD_Result control_answer(struct web *w, struct visit *v, const char *url);
/* Who looks, and whether and where one may log in. */
enum MHD_Result control_me(struct web *w, struct visit *v);
