/* Interprets the setting `on` of an alert. */
#pragma once

#include "config/config.h"

/* The value `incidents`. It is no notification type, and is never combined with one. */
#define ALERT_ON_INCIDENTS (1U << ALERT_EVENT_COUNT)

/* Returns whether the alert reports all incidents, rather than a list of types. */
bool config_alert_reports_all_incidents(const struct config_alert *a);
/* Returns whether the alert's template opens and closes incidents at the receiver, which must therefore learn of
 * the end of each. */
bool config_alert_is_pager(const struct config_alert *a);
/* Returns the notification types that the alert receives, as bits of enum alert_event. */
unsigned config_alert_get_types(const struct config_alert *a);
/* Returns whether the alert runs a program for every start and move of a group, besides the incidents. */
bool config_alert_follows_groups(const struct config_alert *a);
