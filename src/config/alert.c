/* Interprets the setting `on` of an alert. */
#include "config/alert.h"

#include "config/value/template.h"

bool config_alert_reports_all_incidents(const struct config_alert *a)
{
        return a->on == ALERT_DEFAULT_EVENTS || a->on == ALERT_ON_INCIDENTS;
}

bool config_alert_is_pager(const struct config_alert *a)
{
        return config_template_uses(a, TEMPLATE_ACTION) && config_template_uses(a, TEMPLATE_INCIDENT);
}

unsigned config_alert_get_types(const struct config_alert *a)
{
        if (config_alert_reports_all_incidents(a))
                return ALERT_DEFAULT_EVENTS;
        if (!config_alert_is_pager(a))
                return a->on;
        return a->on | ALERT_RESOLVED |
               (a->on & (ALERT_DOWN | ALERT_UNKNOWN | ALERT_FAILING | ALERT_FLAPPING) ? ALERT_UP : 0);
}

bool config_alert_follows_groups(const struct config_alert *a)
{
        return a->type == ALERT_EXEC && a->on == ALERT_DEFAULT_EVENTS && a->unacknowledged.us == 0;
}
