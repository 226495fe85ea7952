/* Parses the output of `systemctl show` (systemd_units.h). */
#include "base/system/systemd_units.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

/* An empty line separates the units. */
static json_t *parse_units(char *text)
{
        json_t *units = json_array(), *unit = nullptr;

        for (char *value; (value = strsep(&text, "\n"));) {
                const char *name = strsep(&value, "=");
                if (!value) {
                        unit = nullptr;
                        continue;
                }
                if (!unit)
                        json_array_append_new(units, unit = json_object());
                const char *earlier = json_get_string(unit, name);
                json_object_set_new(
                        unit, name,
                        json_sprintf("%s%s%s", earlier, earlier[0] ? " " : "", text_sanitize(value)));
        }
        return units;
}

json_t *systemd_read_units(struct systemd_options options, const json_t *names, const char *properties)
{
        const char *const command[] = {"show", "--all", "--property", properties, "--"};
        size_t count = ARRAY_SIZE(command);
        auto_free char *text = nullptr;

        if (json_object_size(names) == 0) /* systemctl would describe systemd itself. */
                return json_array();
        const char **words = calloc(count + json_object_size(names) + 1, sizeof(*words));
        if (!words)
                abort();
        memcpy(words, command, sizeof(command));
        for (void *at = json_object_iter((json_t *)names); at;
             at = json_object_iter_next((json_t *)names, at))
                words[count++] = json_object_iter_key(at);
        (void)systemd_run(options, words, &text);
        free(words);
        return parse_units(text);
}

json_t *systemd_read_unit(struct systemd_options options, const char *unit, const char *properties)
{
        json_auto_t *names = json_pack("{s:b}", unit, true),
                    *units = systemd_read_units(options, names, properties);

        return json_array_size(units) > 0 ? json_incref(json_array_get(units, 0)) : json_object();
}
