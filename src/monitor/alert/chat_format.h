/* Formats notifications as JSON for the webhooks of chat services such as Slack, Teams and Discord. These
 * functions have no side effects.
 *
 * The text of a notification is quoted, so that the chat service neither turns any of it into a link nor
 * treats it as a mention of a user. */
#pragma once

#include "monitor/alert/notification.h"

/* Returns the number of notifications that always fit into one chat message. `style` must be a chat service,
 * not haven's own JSON format (WEBHOOK_HAVEN). */
size_t chat_max_batch_size(enum webhook_style style);
/* Returns the request body for `count` notifications (at least one) and their subject line. The caller owns the returned
 * reference. */
json_t *chat_build_payload(enum webhook_style style, const char *subject, const struct notification *n,
                           size_t count);
