/* The template for the body of a webhook's request (setting `body`). */
#pragma once

#include "config/schema/schema.h"

/* The values that a template can insert as {{NAME}}, in the order of their names in template.c. */
enum template_value {
        TEMPLATE_SUMMARY,
        TEMPLATE_TEXT,
        TEMPLATE_ALERT,
        TEMPLATE_EVENT,
        TEMPLATE_SUBJECT,
        TEMPLATE_CLUSTER,
        TEMPLATE_NODE,
        TEMPLATE_TIME,
        TEMPLATE_ID,
        TEMPLATE_INCIDENT,
        TEMPLATE_ACTION,
        TEMPLATE_SEVERITY,
        TEMPLATE_VALUE_COUNT
};

/* A list of lines, in which every placeholder must be known. */
extern const struct value_type value_type_template;

/* Writes the alert's body. The values are escaped for the alert's Content-Type header, by default for JSON. */
void config_expand_template(const struct config_alert *a,
                            const char *const values[static TEMPLATE_VALUE_COUNT], FILE *to);
bool config_template_uses(const struct config_alert *a, enum template_value value);
bool config_has_placeholder(const char *text);
/* Returns the number of the first line of the body with a syntax error, from 1. Returns 0 if the body is valid JSON
 * for all values, or is not sent as JSON. */
int config_find_template_error(const struct config_alert *a);
