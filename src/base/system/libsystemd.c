/* Loads libsystemd, and connects to the systemd manager. */
#include "base/system/libsystemd.h"

#include "base/system/systemd.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PRIVATE_SOCKET "unix:path=/run/systemd/private"

int libsystemd_load(struct libsystemd *lib)
{
        if (lib->handle)
                return 0;
        void *handle = dlopen("libsystemd.so.0", RTLD_LAZY | RTLD_LOCAL);
        if (!handle)
                return -ENOENT;
#define X(name)                                                                                              \
        lib->name = (typeof(lib->name))dlsym(handle, #name);                                                 \
        if (!lib->name) {                                                                                    \
                dlclose(handle);                                                                             \
                return -ENOSYS;                                                                              \
        }
        LIBSYSTEMD_SYMBOLS(X)
#undef X
        lib->handle = handle;
        return 0;
}

bool libsystemd_has_manager(void)
{
        return secure_getenv(SYSTEMD_BUS_VARIABLE) || systemd_is_running();
}

static int open_bus_at_address(const struct libsystemd *lib, const char *address, sd_bus **ret_bus)
{
        sd_bus *bus = nullptr;
        int r = lib->sd_bus_new(&bus);

        if (r < 0)
                return r;
        r = lib->sd_bus_set_address(bus, address);
        if (r >= 0)
                r = lib->sd_bus_set_bus_client(bus, !strstr(address, "systemd/private"));
        if (r >= 0)
                r = lib->sd_bus_start(bus);
        if (r < 0) {
                lib->sd_bus_close_unref(bus);
                return r;
        }
        *ret_bus = bus;
        return 0;
}

int libsystemd_open_private_socket(const struct libsystemd *lib, sd_bus **ret_bus)
{
        return open_bus_at_address(lib, secure_getenv(SYSTEMD_BUS_VARIABLE) ?: PRIVATE_SOCKET, ret_bus);
}

int libsystemd_open_bus(const struct libsystemd *lib, sd_bus **ret_bus)
{
        const char *address = secure_getenv(SYSTEMD_BUS_VARIABLE);

        if (address)
                return open_bus_at_address(lib, address, ret_bus);
        int r = lib->sd_bus_open_system(ret_bus);
        if (r >= 0)
                return 0;
        *ret_bus = nullptr;
        return libsystemd_open_private_socket(lib, ret_bus) == 0 ? 0 : r;
}
