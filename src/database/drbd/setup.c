/* Finds the DRBD module and programs on this node, and writes the configuration files of the device. */
#include "database/drbd/drbd.h"

#include "base/child/run.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"
#include "resource/types/volume/settings.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#define RESOURCE_FILE_DIR  "/etc/drbd.d"
#define PROGRAM_TIMEOUT_MS 3000 /* Timeout for a short-lived program; allows for a busy machine. */

int drbd_run_program(char *const argv[], char message[static DRBD_OUTPUT_SIZE])
{
        return child_run_tool(argv, span_ms(PROGRAM_TIMEOUT_MS), message, DRBD_OUTPUT_SIZE);
}

static bool find_program(const struct data_settings *s, const char *name, char path[static DATA_PATH_SIZE])
{
        const char *const places[] = {s->programs, "/usr/sbin", "/sbin", "/usr/local/sbin"};

        for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
                text_format(path, DATA_PATH_SIZE, "%s/%s", places[i], name);
                if (places[i][0] != '\0' && access(path, X_OK) == 0)
                        return true;
        }
        return false;
}

/* Returns the major version of the DRBD kernel module, loading the module if necessary. Returns 0 if it is
 * unavailable. */
static unsigned detect_module_version(void)
{
        char message[DRBD_OUTPUT_SIZE], *modprobe[] = {"/sbin/modprobe", "drbd", nullptr};
        unsigned version = 0;

        if (access(DRBD_PROC_PATH, F_OK) == -1)
                drbd_run_program(modprobe, message);
        (void)file_read_line(DRBD_PROC_PATH, message, sizeof(message));
        return sscanf(message, "version: %u.", &version) == 1 ? version : 0;
}

/* Chooses the DRBD peer: of the other nodes in d->settings, the one with the highest index. There can be two
 * other nodes, because a node that was removed from the group stays in the settings while the primary still
 * waits for it. The node that replaces it is assumed to have a higher index. */
static void find_peer(const struct data_context *d, struct drbd_setup *setup)
{
        setup->peer = DATA_NO_NODE;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (i != d->settings.self && d->settings.node[i].name[0] != '\0')
                        setup->peer = i;
}

/* Writes the resource file if its contents have changed. Refuses to overwrite a file that haven did not
 * write. */
static bool write_resource_file(struct data_context *d, struct drbd_setup *setup,
                                const struct drbd_resource_file *file)
{
        char text[DRBD_RESOURCE_FILE_MAX], there[DRBD_RESOURCE_FILE_MAX];
        size_t n = drbd_resource_file_format(&d->settings, file, text);

        if (n == 0)
                return data_fail(
                        d,
                        "one of the paths %s, %s and %s contains a character that DRBD's configuration does not allow; use paths without special characters",
                        d->settings.disk, file->program, file->socket);
        const char *path = PATH_FORMAT(RESOURCE_FILE_DIR "/%s.res", d->settings.resource);
        ssize_t had = file_read(path, there, sizeof(there));
        if (had == (ssize_t)n && memcmp(text, there, n) == 0)
                return true;
        if (had != -ENOENT &&
            (had < (ssize_t)strlen(DRBD_RESOURCE_FILE_HEADER) ||
             memcmp(there, DRBD_RESOURCE_FILE_HEADER, strlen(DRBD_RESOURCE_FILE_HEADER)) != 0))
                return data_fail(
                        d,
                        "cannot write the DRBD configuration: %s already exists and was not written by haven. Move that file out of " RESOURCE_FILE_DIR
                        ", so that haven can write its own file",
                        path);
        int r = file_replace(path, text, n, 0600);
        if (r != 0)
                return data_fail(d, "cannot write %s: %s", path, data_error_text(-r));
        setup->config_changed = had != -ENOENT;
        return true;
}

/* Writes a private drbd.conf for the commands that haven runs and for the handlers that the kernel runs
 * later. With the system-wide file, DRBD's programs might first contact a server on the internet
 * (usage-count). */
static bool write_drbd_conf(struct data_context *d, struct drbd_setup *setup)
{
        char text[DATA_PATH_SIZE];

        text_format(setup->config, sizeof(setup->config), "%s/drbd.conf", d->settings.data);
        size_t n = text_format(text, sizeof(text),
                               "global { usage-count no; }\ninclude \"" RESOURCE_FILE_DIR "/%s.res\";\n",
                               d->settings.resource);
        int r = file_has_content(setup->config, text, n) ? 0 : file_replace(setup->config, text, n, 0600);
        return r == 0 || data_fail(d, "cannot write %s: %s", setup->config, data_error_text(-r));
}

/* Length in bytes of DRBD's shared secret. DRBD gets a value derived from haven's replication secret, never
 * that secret itself, because DRBD's programs pass the value on the command line, where all local users can
 * see it. */
#define SECRET_SIZE (DRBD_SECRET_SIZE / 2)
static void derive_secret(const struct data_settings *s, char text[static DRBD_SECRET_SIZE])
{
        uint8_t secret[SECRET_SIZE];

        crypto_generichash(secret, sizeof(secret), (const uint8_t *)s->resource, strlen(s->resource),
                           (const uint8_t *)s->secret, strnlen(s->secret, crypto_generichash_KEYBYTES_MAX));
        sodium_bin2hex(text, DRBD_SECRET_SIZE, secret, sizeof(secret));
}

static bool write_config_files(struct data_context *d, struct drbd_setup *setup, bool compares)
{
        struct utsname host;
        const char *program = PATH_FORMAT("%s/haven-drbd", data_program_directory());

        if (uname(&host) == -1)
                return data_fail(d, "cannot generate the DRBD configuration: cannot read the host name");
        const struct drbd_resource_file file = {.version = setup->version,
                                                .host = host.nodename,
                                                .device = setup->device,
                                                .program = program,
                                                .socket = setup->socket,
                                                .peer = setup->peer,
                                                .is_volume = setup->is_volume,
                                                .compares = compares,
                                                .secret = setup->secret};
        if (!write_resource_file(d, setup, &file))
                return false;
        setup->compares = compares;
        text_copy(setup->host, sizeof(setup->host), host.nodename);
        return write_drbd_conf(d, setup);
}

void drbd_setup_update(struct data_context *d, struct drbd_setup *setup)
{
        /* The peer's release is known before DRBD may connect. */
        bool compares =
                !d->has_desired || d->desired.unconfirmed ? setup->compares : !d->desired.has_older_peer;
        char status[DATA_TEXT_SIZE];
        struct utsname host;

        if (compares == setup->compares && uname(&host) == 0 && strcmp(host.nodename, setup->host) == 0 &&
            access(setup->config, F_OK) == 0)
                return;
        memcpy(status, d->observed.text, sizeof(status));
        if (!write_config_files(d, setup, compares))
                data_set_warning(d, DATA_WARN_CANNOT_BE_PRIMARY, d->observed.text);
        memcpy(d->observed.text, status, sizeof(status));
}

/* Keeps the device and disk of the existing resource file while that device is up, even if haven.conf
 * specifies others. Otherwise drbdadm would detach the old disk while it is in use. */
static void retain_active_device(struct data_context *d, struct drbd_setup *setup, const char *text)
{
        char device[DATA_PATH_SIZE], disk[DATA_PATH_SIZE];

        if (!drbd_resource_file_parse(text, device, disk) ||
            (strcmp(device, setup->device) == 0 && strcmp(disk, d->settings.disk) == 0))
                return;
        if (access(PATH_FORMAT("/sys/block/%s", strrchr(device, '/') + 1), F_OK) == -1)
                return;
        data_log_event(d,
                       "DRBD still uses device %s on disk %s, but haven.conf now specifies "
                       "device %s on disk %s. To apply the change, run 'systemctl restart "
                       "havend' on this node while the other node is in sync",
                       device, disk, setup->device, d->settings.disk);
        text_copy(setup->device, sizeof(setup->device), device);
        text_copy(d->settings.disk, sizeof(d->settings.disk), disk);
}

bool drbd_setup_init(struct data_context *d, struct drbd_setup *setup)
{
        char text[DRBD_RESOURCE_FILE_MAX + 1];

        (void)file_read_text(PATH_FORMAT(RESOURCE_FILE_DIR "/%s.res", d->settings.resource), text,
                             sizeof(text));
        text_copy(setup->device, sizeof(setup->device), d->settings.data);
        retain_active_device(d, setup, text);
        setup->minor = (unsigned)strtoul(setup->device + strcspn(setup->device, "0123456789"), nullptr, 10);
        /* haven normally identifies the data by a marker file in the data directory. A raw disk has no such
         * directory, so use the directory of the state file instead. DRBD's generation identifiers identify
         * the data itself. */
        text_copy(d->settings.data, sizeof(d->settings.data), d->settings.memory);
        *strrchr(d->settings.data, '/') = '\0';
        text_format(setup->socket, sizeof(setup->socket), "%s/ask", d->settings.data);
        find_peer(d, setup);
        setup->is_volume = path_is_within(d->settings.disk, VOLUME_RUN_DIR);
        if (!find_program(&d->settings, "drbdadm", setup->drbdadm) ||
            !find_program(&d->settings, "drbdsetup", setup->drbdsetup))
                return data_fail(d, "drbdadm or drbdsetup not found: install drbd-utils");
        setup->version = detect_module_version();
        if (setup->version < 8)
                return data_fail(d,
                                 "the DRBD kernel module is not available; run 'modprobe drbd' to see why");
        derive_secret(&d->settings, setup->secret);
        return write_config_files(d, setup, strstr(text, " verify-alg ") != nullptr);
}
