/* metrics.h - the status, the checks and the directors in Prometheus's text format 0.0.4. The last two may be NULL. */
#pragma once

#include <jansson.h>
#include <stdio.h>

void metrics_print(const json_t *view, const json_t *checks, const json_t *directors, FILE *to);
