/* Finds the implementation of a check type in haven-checker. Each type is built in, is loaded from a shared
 * object on first use, or both. */
#include "base/log.h"
#include "base/path.h"
#include "monitor/check/probe.h"
#include "monitor/check/runner/host_lookup.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>

#define CHECK_TYPE(constant, name, builtin, plugin) extern const struct probe_ops builtin;
#include "config/check_list.def"
#undef CHECK_TYPE

const struct probe_ops probe_none = {0};

static const struct {
        const struct probe_ops *builtin;
        const char *plugin;
} probe_implementations[CHECK_TYPE_COUNT] = {
#define CHECK_TYPE(constant, name, builtin, plugin) {&(builtin), plugin},
#include "config/check_list.def"
#undef CHECK_TYPE
};

int probe_find_plugin_ops(const struct config_check *check, const char *object_dir,
                          const struct probe_ops **ret_ops)
{
        enum check_type kind = check->type;
        static bool complained[CHECK_TYPE_COUNT];
        char path[512], symbol[64];
        void *object;

        snprintf(path, sizeof(path), "%s/haven-check-%s.so", object_dir, probe_implementations[kind].plugin);
        snprintf(symbol, sizeof(symbol), "probe_%s", config_check_type_name(kind));
        object = dlopen(path, RTLD_NOW | RTLD_LOCAL); /* Returns the same handle if already loaded. */
        *ret_ops = object == nullptr ? nullptr : dlsym(object, symbol);
        if (*ret_ops != nullptr)
                return 0;
        if (!complained[kind])
                log_error(
                        "checker: cannot run %s checks: %s; install the missing library, or reinstall haven",
                        config_check_type_name(kind), dlerror());
        complained[kind] = true;
        return -ELIBACC;
}

int probe_find_ops(const struct config_check *check, const char *object_dir, const struct probe_ops **ret_ops)
{
        const struct probe_ops *builtin = probe_implementations[check->type].builtin;

        if (builtin == &probe_none || (builtin->supports != nullptr && !builtin->supports(check)))
                return probe_find_plugin_ops(check, object_dir, ret_ops);
        *ret_ops = builtin;
        return 0;
}

int lookup_load_resolver(const char *object_dir, const struct lookup_ops **ret_ops)
{
        static bool complained;
        void *object;

        object = dlopen(PATH_FORMAT("%s/haven-check-dns.so", object_dir), RTLD_NOW | RTLD_LOCAL);
        *ret_ops = object == nullptr ? nullptr : dlsym(object, "lookup_names");
        if (*ret_ops != nullptr)
                return 0;
        if (!complained)
                log_error(
                        "checker: cannot resolve host names: %s; install the missing library, or reinstall haven",
                        dlerror());
        complained = true;
        return -ELIBACC;
}
