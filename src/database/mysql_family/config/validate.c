/* Validates MariaDB's option files by running the server with --help --verbose, which parses all options and
 * exits. The process gets a nonexistent data directory, so that it cannot disturb a running server. */
#include "database/mysql_family/config/validate.h"
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/family.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define VALIDATION_TIMEOUT    span_s(30)
#define PLUGIN_TABLE_SIZE_MAX (256 << 10)
#define PLUGINS_MAX           48

static void add_plugin(struct maria_cmdline *o, const char *name, size_t n)
{
        char option[128];

        text_format(option, sizeof(option), "--plugin-load-add=%.*s", (int)n, name);
        for (size_t i = 0; i < o->argc; i++)
                if (strcmp(o->argv[i], option) == 0)
                        return;
        if (o->argc < PLUGINS_MAX)
                maria_cmdline_add(o, "%s", option);
}

static bool is_name_character(char c)
{
        return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* Adds options that load the plugins installed with INSTALL SONAME, because a plugin's options are valid only
 * if its library is loaded. The data file of the table mysql.plugin contains the library names as plain
 * text. */
static void add_installed_plugins(struct maria_cmdline *o, const char *data, const char *file)
{
        auto_free char *table = nullptr;
        ssize_t n = file_read_all(PATH_FORMAT("%s/mysql/%s", data, file), PLUGIN_TABLE_SIZE_MAX, &table);

        for (ssize_t end = 0, begin; end + 3 <= n; end++) {
                if (memcmp(table + end, ".so", 3) != 0)
                        continue;
                for (begin = end; begin > 0 && is_name_character(table[begin - 1]);)
                        begin--;
                add_plugin(o, table + begin, (size_t)(end + 3 - begin));
        }
}

static char *const *build_shell_command(const struct data_context *d, const char *script, const char *program,
                                        bool validates)
{
        static struct maria_cmdline o;
        const struct maria_engine *m = d->engine_state;

        maria_cmdline_begin_script(&o, "sh", script);
        maria_cmdline_add(&o, "%s", program);
        maria_cmdline_add(&o, "--defaults-file=%s", m->config.file);
        if (validates) {
                add_installed_plugins(&o, d->settings.data, "plugin.MAD");
                add_installed_plugins(&o, d->settings.data, "plugin.MYD");
        }
        return o.argv;
}

char *const *maria_build_validation_command(const struct data_context *d)
{
        const struct maria_engine *m = d->engine_state;

        return build_shell_command(d,
                                   "cd / && exec \"$@\" --datadir=/nonexistent --help --verbose >/dev/null",
                                   m->server_path, true);
}

/* Returns true if the validation found the options valid; otherwise stores the reason in `why`. Both the exit
 * status and the output are needed. The output alone is not enough, because the server also logs errors that
 * do not keep it from starting. The status alone is not enough, because it is 0 even if an option of a
 * storage engine has an invalid value. */
static bool has_validation_passed(const struct data_context *d, int status, const char *output,
                                  char why[static DATA_TEXT_SIZE])
{
        static const char *const signs[] = {"Error while setting value", "unknown variable", "unknown option",
                                            "[ERROR] "};
        const struct maria_engine *m = d->engine_state;
        const char *at = nullptr;

        if (status == 0 && strstr(output, signs[0]) == nullptr)
                return true;
        for (size_t i = 0; i < ARRAY_SIZE(signs) && at == nullptr; i++)
                at = strstr(output, signs[i]);
        if (at == nullptr)
                at = output[0] != '\0' ? output : "the server exited without an error message";
        text_format(why, DATA_TEXT_SIZE, "the server cannot start with the options in %s: %.*s",
                    m->config.file, (int)strcspn(at, "\n"), at);
        return false;
}

bool maria_validate_options(const struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        const struct maria_engine *m = d->engine_state;
        char output[16384];

        if (m->config.file[0] == '\0')
                return true;
        struct child_run run = {.argv = maria_flavor.build_validation_command(d),
                                .limit = VALIDATION_TIMEOUT,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};
        int r = child_run(&run);
        if (r == 0 && run.status != -1)
                return has_validation_passed(d, run.status, output, why);
        text_format(why, DATA_TEXT_SIZE, "cannot check the options in %s: %s", m->config.file,
                    data_error_text(r != 0 ? -r : ETIMEDOUT));
        return false;
}

void maria_record_series(struct data_context *d)
{
        unsigned long series = mysql_get_server_version(maria_get_engine(d)->sql) / 100;
        const char *path = MARIA_PRIVATE_PATH(&d->settings, MARIA_SERIES_FILE);
        char text[32];
        size_t n = text_format(text, sizeof(text), "%lu.%lu\n", series / 100, series % 100);

        if (!file_has_content(path, text, n))
                data_file_note_error(path, file_replace(path, text, n, 0600));
}

bool maria_may_start_program(struct data_context *d)
{
        static struct stat known;
        static unsigned version;
        const char *program = maria_get_engine(d)->server_path;
        const char *path = MARIA_PRIVATE_PATH(&d->settings, MARIA_SERIES_FILE);
        char text[32] = "", why[DATA_TEXT_SIZE];
        unsigned major, minor;
        struct stat st = {0};

        (void)data_file_read(path, text, sizeof(text) - 1);
        if (data_file_error() != nullptr)
                return data_fail(d, "%s", data_file_error());
        if (sscanf(text, "%u.%u", &major, &minor) != 2)
                return true;
        if ((stat(program, &st) == -1 || st.st_ino != known.st_ino || st.st_ctime != known.st_ctime) &&
            maria_detect_version(&d->settings, program, &version, why) != 0)
                return data_fail(d, "%s", why);
        known = st;
        if (version / 100 <= major * 100 + minor)
                return true;
        return data_fail(d, "the upgrade from %u.%u to %u.%u is irreversible; to allow it, delete %s", major,
                         minor, version / 10000, version / 100 % 100, path);
}

int maria_start_option_validation(struct data_context *d, const char *job)
{
        return data_side_job_start(d, job, maria_flavor.build_validation_command(d), nullptr);
}

bool maria_option_validation_passed(const struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        return has_validation_passed(d, d->side_job.status, d->side_job.output_tail, why);
}

int maria_start_option_checksum(struct data_context *d, const char *job)
{
        static const char *const names[] = {"my_print_defaults", nullptr};
        char program[DATA_PATH_SIZE], why[DATA_TEXT_SIZE];

        if (!maria_find_program(&d->settings, names, program, why))
                return -ENOENT;
        char script[256];
        size_t n = text_format(script, sizeof(script), "2>&1 \"$@\"");
        for (size_t i = 0; i < 4 && maria_flavor.option_groups[i] != nullptr; i++)
                n += text_format(script + n, sizeof(script) - n, " %s", maria_flavor.option_groups[i]);
        text_format(script + n, sizeof(script) - n, " | cksum");
        return data_side_job_start(d, job, build_shell_command(d, script, program, false), nullptr);
}
