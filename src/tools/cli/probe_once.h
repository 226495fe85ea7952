/* Runs one probe of a health check in a haven-checker process of its own. Used by `haven checks --try` and by
 * `haven apply`. */
#pragma once

#include "config/config.h"
#include "monitor/check/protocol.h"

/* Blocks until the probe has a result. Returns 0, or a negative errno if there is none. The secrets of the
 * configuration must have been registered for redaction. */
[[nodiscard]] int cli_probe_once(const struct config_check *check, struct checker_packet *ret_report);
void cli_format_probe_report(const struct config_check *check, const struct checker_packet *report,
                             char text[static REASON_TEXT_SIZE]);
