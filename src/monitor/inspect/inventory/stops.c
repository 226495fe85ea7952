/* Finds the programs that keep their data in memory, and write it when they stop. A replica of their files lacks what
 * clients have stored since the last save.
 *
 * The nodes pass a record of each program's last stop around in their descriptions. The group's owner compares it with
 * the times of the files, which replication preserves, and adds the result. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/instant.h"
#include "base/path.h"
#include "base/text.h"

#include <fcntl.h>

#define CODE        "state-saved-at-stop"
#define ENTRIES_MAX 500 /* A larger tree is not written at once. */
#define DEPTH_MAX   4
#define QUIET_TIME                                                                                           \
        span_s(5) /* A write shortly before the stop shows that the program writes while it runs. */
#define CLOCK_TICK span_ms(10) /* by which the time of a file can be early */

struct writes {
        const struct program *program;
        int64_t began_us, ended_us;
        int entries_left;
        bool at_stop, while_running;
};

/* NOLINTNEXTLINE(misc-no-recursion): `levels` limits the depth. */
static void find_writes(struct writes *w, const char *directory, int levels)
{
        auto_closedir DIR *d = opendir(directory);
        struct stat st;

        for (const struct dirent *e; !w->while_running && w->entries_left-- > 0 && (e = directory_next(d));) {
                const char *path = PATH_FORMAT("%s/%s", directory, e->d_name);
                if (inventory_is_transient_name(e->d_name) ||
                    fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == -1)
                        continue;
                if (S_ISDIR(st.st_mode) && levels > 1)
                        find_writes(w, path, levels - 1);
                if (!S_ISREG(st.st_mode) || st.st_size == 0 || json_object_get(w->program->open_files, path))
                        continue;
                int64_t at = inspect_time_us(st.st_mtim);
                /* The last tick before the stop also has the writes of the program that was stopped before. */
                int64_t tick = inventory_is_writable_by(w->program->accounts, &st) ? CLOCK_TICK.us : 0;
                if (at >= w->began_us - tick && at <= w->ended_us)
                        w->at_stop = true;
                else if (at > w->began_us - QUIET_TIME.us)
                        w->while_running = true;
        }
}

/* A program that has a journal open loses nothing, even if it also writes a snapshot when it stops. */
static bool has_journal(const struct program *p, const char *directory)
{
        const char *path;
        json_t *is_data;

        json_object_foreach (p->open_files, path, is_data) {
                if (json_is_true(is_data) && path_is_within(path, directory) &&
                    !inventory_is_transient_name(basename(path)))
                        return true;
        }
        return false;
}

static const char *find_directory_saved_at_stop(const struct inspection *in, const struct program *p,
                                                const json_t *stop)
{
        const char *path;
        json_t *group;

        json_object_foreach (in->replicated, path, group) {
                struct writes w = {p, json_get_integer(stop, "began_us"), json_get_integer(stop, "ended_us"),
                                   .entries_left = ENTRIES_MAX};
                if (!json_equal(group, json_object_get(p->group, "name")) || has_journal(p, path))
                        continue;
                find_writes(&w, path, DEPTH_MAX);
                if (w.at_stop && !w.while_running && w.entries_left > 0)
                        return path;
        }
        return "";
}

/* The last result stays valid until a later stop has been judged. */
static void merge_record(json_t *record, const json_t *other)
{
        if (json_get_integer(other, "ended_us") > json_get_integer(record, "ended_us")) {
                json_object_set(record, "began_us", json_object_get(other, "began_us"));
                json_object_set(record, "ended_us", json_object_get(other, "ended_us"));
        }
        if (json_get_integer(other, "judged_us") > json_get_integer(record, "judged_us")) {
                json_object_set(record, "judged_us", json_object_get(other, "judged_us"));
                json_object_set(record, "path", json_object_get(other, "path"));
        }
}

static void judge_stop(const struct inspection *in, const struct program *p, json_t *record)
{
        json_int_t ended = json_get_integer(record, "ended_us"),
                   judged = json_get_integer(record, "judged_us");
        const char *path = json_get_string(record, "path");
        /* A periodic save opens its file too, but not during two runs. */
        bool is_open = path[0] && has_journal(p, path),
             has_gained_journal = is_open && json_get_bool(p->memory, "was_open");

        json_object_set_new(p->memory, "was_open", json_boolean(is_open));
        if (ended <= judged && !has_gained_journal)
                return;
        json_object_set_new(record, "judged_us", json_integer(ended > judged ? ended : judged + 1));
        json_object_set_new(record, "path", json_string(find_directory_saved_at_stop(in, p, record)));
}

void inventory_report_late_writes(struct inspection *in, const struct program *p)
{
        json_t *record = inspect_ensure_object(p->memory, "stop"), *peer;
        const char *node, *key = PATH_FORMAT("%s %s", json_get_string(p->group, "name"), p->object);

        merge_record(record, json_object_get(p->settings, "stop"));
        json_object_foreach (in->peers, node, peer) {
                merge_record(
                        record,
                        json_object_get(json_object_get(json_object_get(peer, "description"), "stops"), key));
        }
        if (json_object_size(record) == 0)
                return;
        if (json_has_string(p->group, "owner", in->self) && p->started_us)
                judge_stop(in, p, record);
        json_object_set(inspect_ensure_object(in->description, "stops"), key, record);
        const char *path = json_get_string(record, "path");
        if (!json_object_get(in->replicated, path))
                return;
        json_t *finding = inspect_report(
                in, CODE, p, PATH_FORMAT("path %s", path),
                "%s wrote its data to %s only when it stopped; a failover loses all that clients have stored since its last save",
                p->object, path);
        json_object_set_new(
                finding, "remedy",
                json_sprintf(
                        "make the service write each change at once, for example to a journal; if the data may be lost, add \"" CODE
                        " %s\" to the cluster's 'accept' setting",
                        path));
}
