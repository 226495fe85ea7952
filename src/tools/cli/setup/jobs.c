/* Finds the timers and the cron jobs of the application. */
#include "tools/cli/setup/proposal.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/system/packages.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "tools/cli/tools.h"

#include <glob.h>
#include <sys/stat.h>

#define CRON_FILES "{/etc/crontab,/etc/cron.{d,hourly,daily,weekly,monthly}/*,/var/spool/cron/{,crontabs/}*}"
#define CRON_SIZE_MAX (1 << 20)
#define SEPARATORS    " \t\n\"'`;&|<>=()"

/* What identifies the application, as sets. */
struct application {
        json_t *packages, *accounts;
        json_t *places;      /* its data, its code, and its files and directories in /etc */
        json_t *of_packages; /* the paths of its own packages */
};

static void add_program(const struct proposal *p, const char *unit, struct application *app)
{
        const json_t *inventory = proposal_get_inventory(p, unit),
                     *packages = json_object_get(inventory, "packages");

        json_object_update(app->accounts, json_object_get(inventory, "accounts"));
        SET_FOREACH (packages, name) {
                if (!json_get_bool(json_object_get(packages, name), "is_own"))
                        continue;
                set_add(app->packages, name);
                packages_add_paths(name, app->of_packages);
        }
}

static void add_places(const struct proposal *p, struct application *app)
{
        json_object_update(app->places, p->state);
        json_object_update(app->places, p->installed);
        SET_FOREACH (p->files, path)
                set_add(app->places, proposal_get_configuration_root(path));
}

/* Returns the first place of the application that the package of the file has, or "" if that is one of the application's own
 * packages, or else NULL. */
static const char *find_common_place(const struct application *app, const char *file)
{
        json_auto_t *files = json_pack("{s:b}", file, true), *owners = packages_find_own(files, false),
                    *paths = json_object();

        SET_FOREACH (owners, name) {
                if (json_object_get(app->packages, name))
                        return "";
                packages_add_paths(name, paths);
        }
        SET_FOREACH (app->places, place)
                if (json_object_get(paths, place))
                        return place;
        return nullptr;
}

static bool is_packaged(const char *file)
{
        json_auto_t *files = json_pack("{s:b}", file, true);

        packages_remove_shipped(files);
        return json_object_size(files) == 0;
}

/* --- Timers --- */

static void examine_timer(struct proposal *p, const struct application *app, const char *name)
{
        const json_t *timer = json_object_get(p->units, name);
        const char *file = json_get_string(timer, "FragmentPath");

        if (!text_ends_with(name, ".timer") || !json_has_string(timer, "ActiveState", "active") ||
            proposal_is_machine_unit(timer))
                return;
        if (!is_packaged(file)) {
                proposal_add(p->timers, name, "a local timer, which must run on one node only");
                proposal_add(p->files, file, "a local unit");
                proposal_add_unit_files(p, json_get_string(timer, "Triggers"));
                return;
        }
        const char *place = find_common_place(app, file);
        if (!place)
                return;
        proposal_add(p->timers, name, "maintains %s", place[0] ? place : "the application");
        /* A service reads what another package's timer writes, such as a renewed certificate. */
        if (path_is_within(place, "/etc") && !json_object_get(app->of_packages, place))
                proposal_add(p->installed, place, "%s changes it", name);
}

/* --- cron --- */

/* A package's job that tests for systemd leaves the work to a timer. */
static char *read_jobs(const char *file)
{
        auto_free char *text = nullptr;
        char *jobs = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&jobs, &size);

        (void)file_read_all(file, CRON_SIZE_MAX, &text);
        bool is_script = text && text_starts_with(text, "#!"),
             yields = text && strstr(text, "/run/systemd/system");
        for (char *rest = yields ? nullptr : text, *line; (line = strsep(&rest, "\n"));) {
                line += strspn(line, " \t");
                if (line[0] && line[0] != '#' && (is_script || strchr("0123456789*@", line[0])))
                        fprintf(to, "%s\n", line);
        }
        fclose(to);
        return jobs;
}

static bool mentions_application(const struct application *app, const char *jobs)
{
        auto_free char *copy = config_xstrdup(jobs);

        for (char *rest = copy, *word; (word = strsep(&rest, SEPARATORS));)
                if (json_object_get(app->accounts, word) ||
                    (word[0] == '/' && proposal_find_enclosing(app->places, word)))
                        return true;
        return false;
}

static void add_called_scripts(struct proposal *p, const char *file, char *jobs)
{
        struct stat st;

        for (char *rest = jobs, *word; (word = strsep(&rest, SEPARATORS));)
                if (word[0] == '/' && stat(word, &st) == 0 && S_ISREG(st.st_mode) && st.st_mode & S_IXUSR &&
                    !path_is_within(word, "/usr/bin") && !is_packaged(word))
                        proposal_add(p->files, word, "%s runs it", file);
}

static void examine_cron_file(struct proposal *p, const struct application *app, const char *file)
{
        auto_free char *jobs = read_jobs(file);
        bool is_local = jobs[0] && !is_packaged(file);

        if (!jobs[0])
                return;
        if (!mentions_application(app, jobs) && !json_object_get(app->accounts, basename(file)) &&
            (is_local || !find_common_place(app, file))) {
                if (is_local)
                        proposal_note(
                                p->doubts,
                                "The cron jobs in %s seem to serve this machine, and will run only here.",
                                file);
                return;
        }
        proposal_add(p->files, file, "cron jobs");
        if (!strstr(jobs, "haven run"))
                set_add(p->cron_jobs, file);
        add_called_scripts(p, file, jobs);
}

void proposal_find_jobs(struct proposal *p)
{
        json_auto_t *packages = json_object(), *accounts = json_object(), *places = json_object(),
                    *of_packages = json_object();
        struct application app = {packages, accounts, places, of_packages};
        glob_t files;

        SET_FOREACH (p->services, unit)
                add_program(p, unit, &app);
        SET_FOREACH (p->databases, unit)
                add_program(p, unit, &app);
        json_object_del(accounts, "root");
        json_object_del(accounts, "nobody");
        add_places(p, &app);
        SET_FOREACH (p->units, name)
                examine_timer(p, &app, name);
        if (glob(CRON_FILES, GLOB_BRACE, nullptr, &files) != 0)
                return;
        for (char **file = files.gl_pathv; *file; file++)
                if (text_is_sanitized(*file) && !strpbrk(basename(*file), ".~")) /* cron skips such names. */
                        examine_cron_file(p, &app, *file);
        globfree(&files);
}
