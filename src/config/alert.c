/* Interprets the setting `on` of an alert. */
#include "config/alert.h"

bool config_alert_reports_all_incidents(const struct config_alert *a)
{
        return a->on == ALERT_DEFAULT_EVENTS || a->on == ALERT_ON_INCIDENTS;
}

unsigned config_alert_get_types(const struct config_alert *a)
{
        return config_alert_reports_all_incidents(a) ? ALERT_DEFAULT_EVENTS : a->on;
}

bool config_alert_follows_groups(const struct config_alert *a)
{
        return a->type == ALERT_EXEC && a->on == ALERT_DEFAULT_EVENTS && a->unacknowledged.us == 0;
}
