/* The `systemd` check type in haven-look. It reads a unit's state over the system bus, which requires no
 * privileges. */
#include "local_probe.h"

#include "base/system/libsystemd.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define SYSTEMD_NAME "org.freedesktop.systemd1"
#define STATE_SIZE   32

struct unit_state {
        char load[STATE_SIZE], active[STATE_SIZE], sub[STATE_SIZE];
};

static struct libsystemd lib;

static int read_property(sd_bus *bus, const char *path, const char *name, char ret_text[static STATE_SIZE])
{
        sd_bus_message *reply = NULL;
        const char *value = "";
        int r = lib.sd_bus_call_method(bus, SYSTEMD_NAME, path, "org.freedesktop.DBus.Properties", "Get",
                                       NULL, &reply, "ss", SYSTEMD_NAME ".Unit", name);

        if (r >= 0)
                r = lib.sd_bus_message_read(reply, "v", "s", &value);
        text_copy(ret_text, STATE_SIZE, value);
        lib.sd_bus_message_unref(reply);
        return r;
}

/* Returns a negative errno if systemd cannot be asked. */
static int read_unit_state(const char *unit, struct unit_state *ret_state)
{
        sd_bus *bus = NULL;
        char *path = NULL;
        int r = libsystemd_load(&lib);

        if (r >= 0)
                r = libsystemd_open_bus(&lib, &bus);
        if (r < 0)
                return r;
        r = lib.sd_bus_path_encode("/org/freedesktop/systemd1/unit", unit, &path);
        if (r >= 0)
                r = read_property(bus, path, "ActiveState", ret_state->active);
        if (r >= 0)
                r = read_property(bus, path, "SubState", ret_state->sub);
        if (r >= 0)
                r = read_property(bus, path, "LoadState", ret_state->load);
        free(path);
        lib.sd_bus_close_unref(bus);
        return r;
}

static bool has_unit_type(const char *name)
{
        const char *dot = strrchr(name, '.');

        return dot &&
               text_has_word("service socket target mount automount swap device timer path slice scope",
                             dot + 1);
}

enum probe_exit_status probe_systemd_unit(const char *name)
{
        struct unit_state state = {0};
        char unit[256];

        text_format(unit, sizeof(unit), "%s%s", name, has_unit_type(name) ? "" : ".service");
        int r = read_unit_state(unit, &state);
        if (r < 0) {
                printf("cannot ask systemd over the system bus (D-Bus): %s\n", strerror(-r));
                return PROBE_EXIT_ERROR;
        }
        bool active = text_has_word("active reloading refreshing", state.active);
        if (!active && strcmp(state.load, "not-found") == 0) {
                printf("systemd has no unit %s\n", unit);
                return PROBE_EXIT_MISSING;
        }
        printf("the unit is %s (%s)\n", state.active, state.sub);
        return active ? PROBE_EXIT_OK : PROBE_EXIT_MISMATCH;
}
