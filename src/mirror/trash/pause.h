/* Has haven-core keep the group's services stopped while a restore changes their files (mirror rule M46). There is
 * at most one pause at a time. The functions for a request return false after calling request_fail(), or if the
 * client has disconnected. */
#pragma once

#include "mirror/request/request.h"

/* Waits until the services have stopped. After a success, the caller must call pause_end(), and then
 * pause_await_services(). */
bool pause_begin(struct mirror_request *r);
/* Returns true if the services are still stopped. */
bool pause_is_in_effect(struct mirror_request *r);
/* Extends the pause, which ends by itself after a minute without this call. */
void pause_record_progress(void);
void pause_end(const struct mirror_request *r);
/* After pause_end(), waits until the services run again, and lets the next pause begin. */
bool pause_await_services(struct mirror_request *r);
/* Returns the value for mirror_status.pause. */
uint64_t pause_get_request(void);
