/* Writes haven's PostgreSQL configuration files, and changes parameters of the running server
 * (settings.h). */
#include "database/postgresql/config/settings.h"

#include "base/child/run.h"
#include "base/file.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/postgresql/replication/apply_delay.h"
#include "database/postgresql/replication/history_check.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define PROGRAM_TIMEOUT        span_s(10)
#define REVALIDATE_INTERVAL_MS 5000

struct memory_stream {
        FILE *file;
        char *bytes;
        size_t size;
};

static FILE *open_memory_stream(struct memory_stream *t)
{
        t->file = memory_stream_open(&t->bytes, &t->size);
        return t->file;
}

/* Writes the contents of the memory stream to `path`, and frees the stream. Returns the result of
 * pg_conf_write_if_changed(), and sets the status text on failure. */
static int save_memory_stream(struct data_context *d, struct memory_stream *t, const char *path)
{
        int r = fclose(t->file) == 0 ? pg_conf_write_if_changed(path, t->bytes) : -ENOMEM;

        free(t->bytes);
        if (r < 0)
                data_set_status(d, "cannot write %s: %s", path, data_error_text(-r));
        return r;
}

/* Extracts the error from the output of the validation. The line number is added, because PostgreSQL names
 * only the parameter that has an invalid value. */
static void record_validation_error(struct pg_config_files *f, char *output)
{
        char name[128], *line;

        while ((line = strsep(&output, "\n")) != nullptr && strstr(line, "skipping missing") != nullptr)
                ;
        const char *severity = line == nullptr ? nullptr : strstr(line, ":  ");
        const char *message = severity != nullptr                ? severity + 3
                              : line != nullptr && *line != '\0' ? line
                                                                 : "unknown error";
        const char *parameter = strstr(message, "parameter \"");
        const struct pg_conf_entry *e =
                parameter != nullptr && sscanf(parameter, "parameter \"%127[^\"]", name) == 1
                        ? pg_conf_find(&f->conf, name)
                        : nullptr;

        f->blocks_reload = strstr(message, " file \"") != nullptr ||
                           strstr(message, " directory \"") != nullptr ||
                           strstr(message, "configuration file ") != nullptr ||
                           strstr(message, "configuration directory ") != nullptr;
        if (e != nullptr && !f->blocks_reload)
                text_format(f->error, sizeof(f->error), "%s in file \"%s\" line %u", message, e->file,
                            e->line);
        else
                text_copy(f->error, sizeof(f->error), message);
}

static void validate_config(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        struct pg_config_files *f = &pg->files;
        char config[PG_PATH_SIZE], output[4096];
        char *argv[] = {
                PG_PROGRAM_PATH(d, "postgres"), "-D", d->settings.data, "-c", config, "-C", "port", nullptr};
        struct child_run run = {.argv = argv,
                                .limit = PROGRAM_TIMEOUT,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};

        text_format(config, sizeof(config), "config_file=%s", pg->install.config);
        f->validated = child_run(&run) == 0 && run.status != -1;
        f->digest = f->conf.digest;
        f->revalidate_at = data_now_ms() + REVALIDATE_INTERVAL_MS;
        f->error[0] = '\0';
        f->blocks_reload = false;
        if (!f->validated)
                text_format(
                        f->error, sizeof(f->error),
                        "%s did not finish checking the configuration files; check the node's load and its disks",
                        argv[0]);
        else if (run.status != 0)
                record_validation_error(f, output);
}

bool pg_settings_read(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        struct pg_config_files *f = &pg->files;

        pg_conf_read(&f->conf, pg->install.config, d->settings.data);
        if (!f->validated || f->digest != f->conf.digest ||
            (f->error[0] != '\0' && data_now_ms() > f->revalidate_at)) {
                f->generated = false;
                validate_config(d);
        }
        return f->error[0] == '\0';
}

bool pg_read_startup_parameter(struct data_context *d, const char *name, char *to, size_t size)
{
        char *program = PG_PROGRAM_PATH(d, "postgres"), config[PG_PATH_SIZE];
        char *argv[] = {program, "-D", d->settings.data, "-c", config, "-C", (char *)name, nullptr};

        text_format(config, sizeof(config), "config_file=%s", pg_get_engine(d)->install.config);
        if (!pg_run_and_capture(argv, to, size, (uint32_t)span_to_ms(PROGRAM_TIMEOUT)))
                return false;
        to[strcspn(to, "\n")] = '\0';
        return true;
}

uint16_t pg_port(const struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        struct pg_conf conf = {0};

        if (d->settings.port != 0)
                return d->settings.port;
        if (pg->state.managed && pg->postmaster.port != 0)
                return pg->postmaster.port;
        pg_conf_read(&conf, pg->install.config, d->settings.data);
        uint16_t port = (uint16_t)pg_conf_number(&conf, "port", 5432);
        pg_conf_free(&conf);
        return port;
}

/* postmaster.opts has each argument in double quotes. */
bool pg_read_cmdline_option(const struct data_context *d, const char *name, char *to, size_t size)
{
        char start[96], *text = pg_conf_load_text(PG_DATA_PATH(d, "postmaster.opts"));
        size_t n = text_format(start, sizeof(start), "\"%s=", name);
        bool found = false;

        for (const char *at = text; at != nullptr && (at = strstr(at, start)) != nullptr; at += n) {
                text_format(to, size, "%.*s", (int)strcspn(at + n, "\""), at + n);
                found = true;
        }
        free(text);
        return found;
}

bool pg_uses_generated_config(const struct data_context *d)
{
        char file[PG_PATH_SIZE];

        return pg_read_cmdline_option(d, "config_file", file, sizeof(file)) &&
               strstr(file, "/" PG_MAIN_CONF_FILE) != nullptr;
}

/* Returns the path of the last valid copy of the user's settings. The copy is kept outside the data
 * directory, so that it is not transferred to other nodes. */
static char *last_valid_config_path(const struct data_context *d, char to[static PG_PATH_SIZE])
{
        return data_state_path(&d->settings, "last-valid.conf", to, PG_PATH_SIZE);
}

static void save_last_valid_config(const struct data_context *d)
{
        const struct pg_conf *conf = &pg_get_engine(d)->files.conf;
        char path[PG_PATH_SIZE];
        struct memory_stream t;
        FILE *to = open_memory_stream(&t);

        for (size_t i = 0; i < conf->count; i++)
                if (!conf->entry[i].in_auto_conf)
                        pg_conf_print_setting(to, conf->entry[i].name, conf->entry[i].value);
        last_valid_config_path(d, path);
        if (fclose(to) != 0 || pg_conf_write_if_changed(path, t.bytes) < 0)
                /* Delete the previous copy, so that outdated settings are never used as the last valid
                 * ones. */
                (void)unlink(path);
        free(t.bytes);
}

static int write_main_conf_file(struct data_context *d)
{
        const struct pg_overrides *all = pg_overrides_compute(d, nullptr);
        const char *config = pg_get_engine(d)->install.config;
        struct memory_stream t;
        FILE *to = open_memory_stream(&t);

        fprintf(to, "# Generated by haven. Edit %s instead.\n", config);
        pg_conf_print_setting(to, "include", config);
        for (size_t i = 0; i < all->count; i++)
                if (all->item[i].in_file)
                        pg_conf_print_setting(to, all->item[i].name, all->item[i].value);
        pg_conf_print_setting(to, "include", PG_REPLICATION_CONF_FILE);
        save_last_valid_config(d);
        return save_memory_stream(d, &t, PG_DATA_PATH(d, PG_MAIN_CONF_FILE));
}

/* Replaces the first line for a parameter in one of haven's files, or appends one. A NULL `value` removes the
 * line. */
static int replace_parameter_line(struct data_context *d, const char *file, const char *name,
                                  const char *value)
{
        char path[PG_PATH_SIZE], start[96], *old = pg_conf_load_text(pg_data_path(d, file, path)), *at = old,
                                            *line;
        size_t n = text_format(start, sizeof(start), "%s = ", name);
        bool done = false;
        struct memory_stream t;

        if (old == nullptr) {
                data_set_status(d, "cannot read %s: %s", path, data_error_text(errno));
                return -EIO;
        }
        FILE *to = open_memory_stream(&t);
        while ((line = strsep(&at, "\n")) != nullptr) {
                bool here = !done && (at == nullptr || strncmp(line, start, n) == 0);

                if (here && value != nullptr)
                        pg_conf_print_setting(to, name, value);
                else if (!here && line[0] != '\0')
                        fprintf(to, "%s\n", line);
                done |= here;
        }
        free(old);
        return save_memory_stream(d, &t, path);
}

static bool reload_server_config(struct data_context *d)
{
        return pg_execute(pg_get_engine(d)->conn, "select pg_reload_conf()");
}

void pg_settings_refresh(struct data_context *d)
{
        struct pg_config_files *f = &pg_get_engine(d)->files;

        if (pg_settings_read(d) && !f->generated) {
                int r = pg_uses_generated_config(d) ? write_main_conf_file(d) : 0;

                f->generated = r >= 0;
                f->reload_due |= r > 0;
        }
        if (f->reload_due && reload_server_config(d))
                f->reload_due = false;
}

void pg_hba_refresh(struct data_context *d)
{
        struct pg_config_files *f = &pg_get_engine(d)->files;

        /* Skip this while the configuration files are invalid, because the hba_file line that names the
         * user's pg_hba.conf might then be missing. */
        if (f->validated && !f->blocks_reload && !f->conf.incomplete) {
                f->hba_error = pg_hba_write(d);
                f->reload_due |= f->hba_error > 0;
                if (f->hba_error == PG_HBA_RESTORED)
                        data_log_event(d, "discarded a change of " PG_HBA_FILE
                                          ", which haven generates; change pg_hba.conf instead");
        }
        if (f->reload_due && reload_server_config(d))
                f->reload_due = false;
}

bool pg_is_reload_blocked(const struct data_context *d)
{
        const struct pg_config_files *f = &pg_get_engine(d)->files;
        char path[PG_PATH_SIZE];

        return f->blocks_reload &&
               (!pg_uses_generated_config(d) || strstr(f->error, PG_AUTO_CONF_FILE) != nullptr ||
                access(last_valid_config_path(d, path), R_OK) == -1);
}

static bool alter_system(struct data_context *d, const char *name, const char *value)
{
        PGconn *conn = pg_get_engine(d)->conn;
        char *literal = value == nullptr ? nullptr : PQescapeLiteral(conn, value, strlen(value)), sql[8192];

        if (value == nullptr)
                text_format(sql, sizeof(sql), "alter system reset %s", name);
        else if (literal != nullptr)
                text_format(sql, sizeof(sql), "alter system set %s = %s", name, literal);
        else
                return false;
        PQfreemem(literal);
        return pg_execute(conn, sql);
}

static bool is_set_in_auto_conf(const struct pg_conf *conf, const char *name)
{
        for (size_t i = 0; i < conf->count; i++)
                if (conf->entry[i].in_auto_conf && strcmp(conf->entry[i].name, name) == 0)
                        return true;
        return false;
}

/* Logs an event if a value of synchronized_standby_slots has been removed from postgresql.auto.conf. The
 * value may have named the slots of standbys outside the cluster. */
static void report_removed_sync_slots(struct data_context *d)
{
        const struct pg_conf *conf = &pg_get_engine(d)->files.conf;

        for (const struct pg_conf_entry *e = conf->entry; e < conf->entry + conf->count; e++)
                if (e->in_auto_conf && e->value[0] != '\0' && strcmp(e->name, PG_SYNC_SLOTS_PARAMETER) == 0)
                        data_log_event(
                                d,
                                "haven has removed %s = '%s' from %s, because haven maintains the parameter; to add your own slots, list them in postgresql.conf",
                                e->name, e->value, PG_AUTO_CONF_FILE);
}

/* Sets a parameter in haven_replication.conf, the generated file for settings that depend on the server's
 * role. PostgreSQL rejects a whole reload if any file has a syntax error or an unknown parameter, so such an
 * error in the user's files would block the change. In that case, haven_postgresql.conf is made to include
 * the last valid copy of the user's settings instead. pg_settings_refresh() undoes this once the user's files
 * are repaired. */
static bool set_in_replication_conf(struct data_context *d, const char *name, const char *value)
{
        const struct pg_config_files *f = &pg_get_engine(d)->files;
        char path[PG_PATH_SIZE];

        pg_settings_read(d);
        if (f->blocks_reload && !pg_is_reload_blocked(d) &&
            replace_parameter_line(d, PG_MAIN_CONF_FILE, "include", last_valid_config_path(d, path)) < 0)
                return false;
        return replace_parameter_line(d, PG_REPLICATION_CONF_FILE, name, value) >= 0;
}

bool pg_set_parameter(struct data_context *d, const char *name, const char *value)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool by_role = pg_conf_is_role_parameter(name) || strcmp(name, PG_DELAY_PARAMETER) == 0;
        bool temporary = strcmp(name, "wal_init_zero") == 0;
        bool alter_allowed = pg_conf_is_on(pg_conf_value(&pg->files.conf, "allow_alter_system", "on"));
        char why[DATA_TEXT_SIZE];
        bool done;

        if (!pg_uses_generated_config(d) || (!by_role && !temporary && alter_allowed)) {
                done = alter_system(d, name, value);
        } else if (set_in_replication_conf(d, name, value)) {
                done = temporary || !is_set_in_auto_conf(&pg->files.conf, name) ||
                       alter_system(d, name, nullptr);
                if (done && strcmp(name, PG_SYNC_SLOTS_PARAMETER) == 0)
                        report_removed_sync_slots(d);
        } else {
                return false;
        }
        if (!done || !reload_server_config(d))
                pg_copy_error_message(pg->conn, why, sizeof(why));
        else if (pg_is_reload_blocked(d))
                text_copy(why, sizeof(why), pg->files.error);
        else
                return true;
        return data_fail(d, "cannot set %s: %s", name, why);
}

bool pg_write_replication_conf(struct data_context *d)
{
        char conninfo[2048] = "", slot[64] = "", delay[PG_DELAY_TEXT_SIZE];
        struct memory_stream t;
        FILE *to = open_memory_stream(&t);

        /* Set primary_conninfo before the server starts, because after a rewind, the server needs the
         * primary's WAL before it accepts connections. */
        if (pg_may_replicate(d)) {
                pg_build_primary_conninfo(d, conninfo, sizeof(conninfo));
                pg_slot_name(d, d->settings.self, slot, sizeof(slot));
        }
        fputs("# Generated by haven according to the server's role.\n", to);
        pg_conf_print_setting(to, "synchronous_standby_names", PG_SYNC_NAMES_BLOCK_ALL);
        pg_conf_print_setting(to, "primary_conninfo", conninfo);
        pg_conf_print_setting(to, "primary_slot_name", slot);
        if (pg_format_apply_delay(d, delay) != nullptr)
                pg_conf_print_setting(to, PG_DELAY_PARAMETER, delay);
        /* Do not fill new WAL segments with zeros at first. After a promotion, commits would otherwise wait
         * while the first segment of the new timeline is filled. */
        pg_conf_print_setting(to, "wal_init_zero", "off");
        return save_memory_stream(d, &t, PG_DATA_PATH(d, PG_REPLICATION_CONF_FILE)) >= 0;
}

static bool remove_obsolete_settings(struct data_context *d)
{
        int r = pg_conf_remove_obsolete(&pg_get_engine(d)->files.conf, d->settings.data);

        return r >= 0 || data_fail(d, "cannot update %s/" PG_AUTO_CONF_FILE ": %s", d->settings.data,
                                   data_error_text(-r));
}

static void report_legacy_setting(struct data_context *d, const char *name)
{
        const struct pg_conf *conf = &pg_get_engine(d)->files.conf;
        const struct pg_conf_entry *e = pg_conf_find(conf, name);

        if (conf->legacy && e != nullptr && e->in_auto_conf)
                data_log_event(
                        d,
                        "%s = %s in %s might come from an earlier release of haven; to use the value in "
                        "postgresql.conf, run ALTER SYSTEM RESET %s",
                        e->name, e->value, e->file, e->name);
}

/* Logs an event when the set of overridden user settings changes. Defaults that haven changes on every server
 * are omitted. */
static void report_overrides(struct data_context *d)
{
        struct pg_config_files *f = &pg_get_engine(d)->files;
        const struct pg_overrides *all = pg_overrides_compute(d, nullptr);
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        for (size_t i = 0; i < all->count; i++) {
                const struct pg_override *o = &all->item[i];

                if (o->differs && o->reason != nullptr &&
                    (o->user_entry != nullptr || strcmp(o->name, "listen_addresses") == 0))
                        pg_name_list_add(&names, o->name);
        }
        if (names.text[0] != '\0' && text_hash(names.text) != f->reported_digest)
                data_log_event(
                        d,
                        "haven overrides %s; run 'haven check' on this node for the values and the reasons",
                        pg_name_list_format(&names, text));
        f->reported_digest = text_hash(names.text);
        report_legacy_setting(d, "listen_addresses");
        for (int i = 0; i < PG_LIMIT_COUNT; i++)
                report_legacy_setting(d, pg_limit_name(i));
}

bool pg_create_standby_signal(const struct data_context *d)
{
        int r = pg_touch_file(PG_DATA_PATH(d, "standby.signal"));

        if (r == 0)
                pg_remove_marker(d, PG_MARKER_PROMOTING);
        errno = -r;
        return r == 0;
}

/* The format is HOST:PORT:DATABASE:USER:PASSWORD; a colon or backslash in a field is escaped. */
bool pg_passfile_write(struct data_context *d)
{
        char text[2 * DATA_SECRET_SIZE + 64];
        size_t n = text_format(text, sizeof(text), "*:*:*:%s:", PG_REPLICATION_USER);
        const char *path = pg_get_engine(d)->install.passfile;

        for (const char *c = d->settings.secret; *c != '\0'; c++) {
                if (*c == ':' || *c == '\\')
                        text[n++] = '\\';
                text[n++] = *c;
        }
        text[n++] = '\n';
        if (file_has_content(path, text, n))
                return true;
        int r = file_replace(path, text, n, 0600);
        if (r != 0)
                data_set_status(d, "cannot write %s: %s", path, data_error_text(-r));
        return r == 0;
}

bool pg_settings_write(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        const char *mode = pg_conf_value(&pg->files.conf, "archive_mode", "off");
        char path[PG_PATH_SIZE];

        pg->archive.mode = strcasecmp(mode, "always") == 0 ? PG_ARCHIVE_ALWAYS
                           : pg_conf_is_on(mode)           ? PG_ARCHIVE_ON
                                                           : PG_ARCHIVE_OFF;
        if (!pg_create_standby_signal(d))
                return data_fail(d, "cannot write %s/standby.signal: %s", d->settings.data,
                                 data_error_text(errno));
        /* A suspended primary keeps the list of its synchronous replicas. */
        if ((d->suspension != DATA_SUSPENDED && !pg_write_replication_conf(d)) ||
            write_main_conf_file(d) < 0 || !remove_obsolete_settings(d) || !pg_passfile_write(d))
                return false;
        report_overrides(d);
        report_removed_sync_slots(d);
        int r = pg_hba_write(d);
        if (r < 0)
                data_set_status(d, "cannot generate %s/" PG_HBA_FILE " from %s: %s", d->settings.data,
                                pg_hba_path(d, path), data_error_text(-r));
        return r >= 0;
}
