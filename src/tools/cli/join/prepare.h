/* Makes a joining node able to run the inviting node's services. */
#pragma once

#include <jansson.h>

enum join_preparation {
        JOIN_PREPARED,
        JOIN_DECLINED, /* Nothing was changed. */
        JOIN_PREPARATION_FAILED,
};

/* Lists what this machine lacks of the needs (needs.h), asks unless `is_confirmed`, and provides it. `fd` leads to
 * haven-join. Prints errors, and may be repeated after an interruption at any point. */
enum join_preparation join_prepare_node(int fd, const json_t *needs, const char *inviter, bool is_confirmed);
