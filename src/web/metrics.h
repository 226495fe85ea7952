/* metrics.h - a view, and the directors of `haven lvs --json` (or NULL), as Prometheus reads them (text format 0.0.4). */
#pragma once

#include <jansson.h>
#include <stdio.h>

void metrics_print(const json_t *view, const json_t *checks, const json_t *directors, FILE *to);
