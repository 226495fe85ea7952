/* The list of check types in haven-checker. Each type is built in, is loaded from a shared object on first
 * use, or both. */
#include "monitor/check/probe.h"
#include "monitor/check/runner/host_lookup.h"

#include "base/log.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>

static const struct {
        /* The built-in implementation. If it is NULL or does not support the check, the shared object
         * `object` is loaded, and its symbol probe_TYPE (for example probe_http) is used instead. */
        const struct probe_ops *here;
        const char *object;
} probe_implementations[CHECK_TYPE_COUNT] = {
        [CHECK_TCP] = {.here = &probe_tcp},
        [CHECK_ICMP] = {.here = &probe_icmp},
        [CHECK_TLS] = {.object = "haven-check-tls.so"},
        [CHECK_DNS] = {.object = "haven-check-dns.so"},
        [CHECK_COMMAND] = {.here = &probe_command},
        [CHECK_FILE] = {.here = &probe_local},
        [CHECK_HEARTBEAT] = {.here = &probe_local},
        [CHECK_DISK] = {.here = &probe_local},
        [CHECK_LOAD] = {.here = &probe_local},
        [CHECK_PROCESS] = {.here = &probe_local},
        [CHECK_INTERFACE] = {.here = &probe_local},
        [CHECK_SYSTEMD] = {.here = &probe_local},
        [CHECK_MIRROR] = {.here = &probe_mirror},
        [CHECK_FTP] = {.object = "haven-check-curl.so"},
        [CHECK_SMTP] = {.object = "haven-check-curl.so"},
        [CHECK_IMAP] = {.object = "haven-check-curl.so"},
        [CHECK_POP3] = {.object = "haven-check-curl.so"},
        [CHECK_LDAP] = {.object = "haven-check-curl.so"},
        [CHECK_REDIS] = {.here = &probe_redis_plain, .object = "haven-check-tls.so"},
        [CHECK_POSTGRESQL] = {.here = &probe_local},
        [CHECK_MYSQL] = {.here = &probe_local},
        [CHECK_TRAP] = {.here = &probe_trap},
        [CHECK_SIP] = {.here = &probe_sip},
        [CHECK_RADIUS] = {.object = "haven-check-radius.so"},
        [CHECK_HTTP] = {.here = &probe_http_builtin, .object = "haven-check-curl.so"},
};

int probe_find_plugin_ops(const struct config_check *check, const char *object_dir,
                          const struct probe_ops **ret_kind)
{
        enum check_type kind = check->type;
        static bool complained[CHECK_TYPE_COUNT];
        char path[512], symbol[64];
        void *object;

        snprintf(path, sizeof(path), "%s/%s", object_dir, probe_implementations[kind].object);
        snprintf(symbol, sizeof(symbol), "probe_%s", config_check_type_name(kind));
        object = dlopen(path, RTLD_NOW | RTLD_LOCAL); /* Returns the same handle if already loaded. */
        *ret_kind = object == NULL ? NULL : dlsym(object, symbol);
        if (*ret_kind != NULL)
                return 0;
        if (!complained[kind])
                log_error(
                        "checker: cannot run %s checks: %s; install the missing library, or reinstall haven",
                        config_check_type_name(kind), dlerror());
        complained[kind] = true;
        return -ELIBACC;
}

int probe_find_ops(const struct config_check *check, const char *object_dir,
                   const struct probe_ops **ret_kind)
{
        const struct probe_ops *here = probe_implementations[check->type].here;

        if (here == NULL || (here->supports != NULL && !here->supports(check)))
                return probe_find_plugin_ops(check, object_dir, ret_kind);
        *ret_kind = here;
        return 0;
}

int lookup_load_resolver(const char *object_dir, const struct lookup_ops **ret_kind)
{
        static bool complained;
        char path[512];
        void *object;

        snprintf(path, sizeof(path), "%s/haven-check-dns.so", object_dir);
        object = dlopen(path, RTLD_NOW | RTLD_LOCAL);
        *ret_kind = object == NULL ? NULL : dlsym(object, "lookup_names");
        if (*ret_kind != NULL)
                return 0;
        if (!complained)
                log_error(
                        "checker: cannot resolve host names: %s; install the missing library, or reinstall haven",
                        dlerror());
        complained = true;
        return -ELIBACC;
}
