/* Entry points of haven-data's engine for MariaDB 10.5 and later. See engine.h and mariadb.h. */
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/config/compatibility.h"
#include "resource/database/mariadb/operations.h"
#include "resource/database/mariadb/saved_state.h"
#include "resource/database/mariadb/sessions.h"

#include "base/text.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Derives a 32-character password from the replication secret that the nodes share, because MariaDB silently
 * truncates longer replication passwords. */
static void derive_password(const struct data_settings *s, char password[static 33])
{
        static const char purpose[] = "haven mariadb";
        uint8_t hash[16];

        crypto_generichash(hash, sizeof(hash), (const uint8_t *)s->secret, strlen(s->secret),
                           (const uint8_t *)purpose, sizeof(purpose) - 1);
        sodium_bin2hex(password, 33, hash, sizeof(hash));
}

static struct maria_engine engine_state = {.owner = DATA_NO_NODE};

static bool detect_installation(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        static const char *const names[] = {"mariadbd", "mysqld", NULL};
        unsigned version;

        d->engine_state = &engine_state;
        if (!maria_find_program(&d->settings, names, engine_state.server_path, why) ||
            maria_detect_version(&d->settings, engine_state.server_path, &version, why) != 0 ||
            maria_config_read(&d->settings, &engine_state.config, why) != 0)
                return false;
        engine_state.config.version = version;
        return true;
}

static void check_config(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        if (detect_installation(d, why))
                maria_print_compatibility(d);
        else
                printf("incompatible: %s\n", text_sanitize(why));
}

static int engine_init(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        /* Keep the client library from parsing the system's CA certificates for each connection. haven never
         * uses them. */
        setenv("SSL_CERT_FILE", "/dev/null", 1);
        if (sodium_init() < 0 || mysql_library_init(0, NULL, NULL) != 0) {
                data_set_status(
                        d,
                        "cannot initialize the MariaDB client library or libsodium; check the installation of these libraries");
                return -ENOTSUP;
        }
        /* Refuse an incompatible server now, before haven has taken control of it, so that it keeps running
         * undisturbed. For data that haven already manages, the faults that maria_is_compatible()
         * finds are only reported. */
        if (!detect_installation(d, why) || !maria_config_is_supported(&engine_state.config, why) ||
            (!maria_data_belongs_to_group(&d->settings) && !maria_is_compatible(d, why))) {
                data_set_status(d, "%s", why);
                return -ENOENT;
        }
        derive_password(&d->settings, engine_state.password);
        text_copy(engine_state.log_path, sizeof(engine_state.log_path), d->settings.memory);
        char *slash = strrchr(engine_state.log_path, '/');
        size_t at = slash == NULL ? 0 : (size_t)(slash + 1 - engine_state.log_path);
        text_copy(engine_state.log_path + at, sizeof(engine_state.log_path) - at, "mariadb.log");
        text_format(engine_state.options_path, sizeof(engine_state.options_path), "%.*smariadb.cnf", (int)at,
                    engine_state.log_path);
        int r = maria_clone_resume_install(d);
        maria_read_on_disk_state(d);
        maria_invalidate_if_crashed(d);
        return r;
}

static const struct data_role_phases phases = {
        .start_as_primary = maria_start_as_primary,
        .promote = maria_promote,
        .update_sync_set = maria_update_sync_set,
        .serve = maria_serve,
        .demote = maria_demote_if_primary,
        .resynchronize = maria_resynchronize,
        .start_as_replica = maria_start_as_replica,
        .follow = maria_follow,
};

const struct data_engine data_engine = {
        .name = "mariadb",
        .sync_set_max = 2,
        .init = engine_init,
        .inspect = maria_inspect,
        .phases = &phases,
        .step_to_shutdown = maria_step_to_shutdown,
        .probe = maria_probe_server,
        .kill_blocking_sessions = maria_kill_blocking_sessions,
        .end_client_sessions = maria_end_client_sessions,
        .check_config = check_config,
        .operations = &maria_operations,
};
