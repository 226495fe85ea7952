/* The endpoint /metrics of haven-web. */
#pragma once

#include <jansson.h>
#include <stdio.h>

/* Prints the cluster status, the health checks and the load balancers (directors) in the Prometheus text
 * format 0.0.4. `checks` and `directors` may be NULL. */
void web_metrics_print(const json_t *view, const json_t *checks, const json_t *directors, FILE *to);
