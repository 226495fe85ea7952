/* Entry points of haven-data's engine for MariaDB 10.5 and later. See engine.h and mariadb.h. */
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/config/compatibility.h"
#include "resource/database/mariadb/saved_state.h"
#include "resource/database/mariadb/operations.h"
#include "resource/database/mariadb/sessions.h"

#include "base/text.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Derives a 32-character password from the secret, because MariaDB silently truncates longer replication
 * passwords. */
static void make_password(const struct data_settings *s, char password[static 33])
{
        static const char purpose[] = "haven mariadb";
        uint8_t hash[16];

        crypto_generichash(hash, sizeof(hash), (const uint8_t *)s->secret, strlen(s->secret),
                           (const uint8_t *)purpose, sizeof(purpose) - 1);
        sodium_bin2hex(password, 33, hash, sizeof(hash));
}

static struct maria maria = {.owner = DATA_NOBODY};

static bool read_installation(struct data *d, char why[static DATA_TEXT])
{
        static const char *const names[] = {"mariadbd", "mysqld", NULL};
        unsigned version;

        d->own = &maria;
        if (!maria_program(&d->settings, names, maria.server, why) ||
            maria_config_identify(&d->settings, maria.server, &version, why) != 0 ||
            maria_config_read(&d->settings, &maria.config, why) != 0)
                return false;
        maria.config.version = version;
        return true;
}

static void check(struct data *d)
{
        char why[DATA_TEXT];

        if (read_installation(d, why))
                maria_handover_print(d);
        else
                printf("incompatible: %s\n", text_clean(why));
}

static int begin(struct data *d)
{
        char why[DATA_TEXT];

        /* Keep the client library from parsing the system's CA certificates for each connection. haven never
         * uses them. */
        setenv("SSL_CERT_FILE", "/dev/null", 1);
        if (sodium_init() < 0 || mysql_library_init(0, NULL, NULL) != 0) {
                data_text(
                        d,
                        "cannot initialize the MariaDB client library or libsodium; check the installation of these libraries");
                return -ENOTSUP;
        }
        /* Refuse an incompatible server now, before haven has taken control of it, so that it keeps running
         * undisturbed. For data that haven already manages, the faults that maria_handover_is_possible()
         * finds are only reported. */
        if (!read_installation(d, why) || !maria_config_is_supported(&maria.config, why) ||
            (!maria_data_belongs(&d->settings) && !maria_handover_is_possible(d, why))) {
                data_text(d, "%s", why);
                return -ENOENT;
        }
        make_password(&d->settings, maria.password);
        text_copy(maria.log, sizeof(maria.log), d->settings.memory);
        char *slash = strrchr(maria.log, '/');
        size_t at = slash == NULL ? 0 : (size_t)(slash + 1 - maria.log);
        text_copy(maria.log + at, sizeof(maria.log) - at, "mariadb.log");
        text_format(maria.options, sizeof(maria.options), "%.*smariadb.cnf", (int)at, maria.log);
        int r = maria_clone_resume(d);
        maria_read_files(d);
        maria_note_judge_crash(d);
        return r;
}

static enum data_step down(struct data *d)
{
        struct maria *m = maria_of(d);

        if (data_job_runs(d)) {
                data_job_end(d);
                return DATA_AGAIN;
        }
        data_job_clear(d);
        m->want_clone = false;
        if (m->now.pid <= 0) {
                m->since = 0;
                data_text(d, "the server is stopped");
                return DATA_DONE;
        }
        /* Demote first, because a clean shutdown would complete the waiting commits as if they had been
         * acknowledged. */
        if (m->now.ours && m->now.answers && d->is.role == DATA_ROLE_LEADER)
                return maria_demote(d) == DATA_FAILED ? DATA_FAILED : DATA_AGAIN;
        data_text(d, "the server is shutting down");
        return maria_end(d);
}

const struct data_engine data_engine = {
        .name = "mariadb",
        .set_max = 2,
        .begin = begin,
        .look = maria_look,
        .follow = maria_follow,
        .lead = maria_lead,
        .down = down,
        .probe = maria_probe,
        .unblock = maria_unblock,
        .check = check,
        .operations = &maria_operations,
};
