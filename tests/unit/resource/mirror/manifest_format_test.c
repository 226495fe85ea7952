/* The recorded manifest in golden/ is read as it was written. */
#include "scene.h"

#include "base/text.h"
#include "mirror/fs/tree_metadata.h"
#include "mirror/scan/name_history.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#define THING(name) "name = CAST('" name "' AS BLOB)"

static struct mirror m;
static sqlite3 *db;

static void execute(const char *sql)
{
        if (sqlite3_exec(db, sql, nullptr, nullptr, nullptr) != SQLITE_OK)
                fail_msg("%s", sqlite3_errmsg(db));
}

/* The first value of the result, or "". */
static const char *query(const char *sql)
{
        static char text[256];
        sqlite3_stmt *s;

        assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &s, nullptr), SQLITE_OK);
        text_copy(text, sizeof(text),
                  sqlite3_step(s) == SQLITE_ROW ? (const char *)sqlite3_column_text(s, 0) : "");
        sqlite3_finalize(s);
        return text;
}

static void open_manifest(void)
{
        assert_int_equal(manifest_open(sqlite3_db_filename(db, "main"), true, &m.manifest), 0);
}

static int load_sample(void **state)
{
        char sql[8192] = "", path[256];
        FILE *f = fopen(GOLDEN "/manifest-1.sql", "re");

        assert_non_null(f);
        assert_in_range(fread(sql, 1, sizeof(sql) - 1, f), 1, sizeof(sql) - 2);
        fclose(f);
        play_begin(&p);
        text_format(path, sizeof(path), "%s/sample", p.place);
        assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
        execute("PRAGMA synchronous = OFF");
        execute(sql);
        m = (struct mirror){.tree = p.node[0].m.tree};
        return 0;
}

static int remove_sample(void **state)
{
        manifest_close(m.manifest);
        hash_free(m.hash);
        sqlite3_close(db);
        play_end(&p);
        return 0;
}

static bool count_row(void *user, const char *dir, const struct manifest_row *r)
{
        ++*(int *)user;
        return true;
}

static void check_links(void)
{
        struct manifest_row r;
        int names = 0;

        manifest_begin(m.manifest);
        assert_true(manifest_get(m.manifest, "", "one", &r));
        manifest_visit(manifest_find_hard_links(m.manifest, &r.item), count_row, &names);
        assert_int_equal(names, 2);
        assert_int_equal(manifest_count_links(m.manifest, 77, 77), 2);
        assert_true(scan_is_replacement(m.manifest, &r, 0));
        manifest_row_destroy(&r);
        assert_int_equal(manifest_commit(m.manifest), 0);
}

/* A query that names an index fails if another release has created that index differently. */
static void a_new_manifest_has_the_recorded_tables_and_indexes(void **state)
{
        char attach[300];

        text_format(attach, sizeof(attach), "ATTACH '%s' AS new", p.node[0].manifest);
        execute(attach);
        assert_string_equal(
                query("SELECT sql FROM main.sqlite_master EXCEPT SELECT sql FROM new.sqlite_master"), "");
        assert_string_equal(query("PRAGMA new.user_version"), "1");
        open_manifest();
        check_links();
}

static void the_indexes_of_an_earlier_release_are_replaced(void **state)
{
        execute("DROP INDEX by_state; DROP INDEX links; CREATE INDEX by_inode ON entry(inode) WHERE kind = 2");
        open_manifest();
        check_links();
        assert_string_equal(query("SELECT name FROM sqlite_master WHERE name = 'by_inode'"), "");
}

static void the_state_after_a_reboot_is_read_and_written(void **state)
{
        open_manifest();
        struct mirror_reboot_check r = history_verify_after_reboot(&m);
        assert_true(r.damaged && r.unpublished);

        execute("DELETE FROM thing WHERE " THING("damaged") " OR " THING("unpublished"));
        r = history_verify_after_reboot(&m);
        assert_false(r.damaged || r.unpublished);
        m.hash = hash_new(m.seed);
        assert_true(history_verify_after_reboot(&m).damaged);
        assert_string_equal(query("SELECT hex(value) FROM thing WHERE " THING("damaged")),
                            "0000000000000009");
}

static void the_patterns_are_read_and_written(void **state)
{
        open_manifest();
        assert_true(history_is_manifest_rebuilt(&m));
        assert_int_equal(exclude_apply_patterns(&m.exclude, m.manifest, "*.o\n", nullptr), 0);
        assert_string_equal(m.exclude.primary, "/tmp/\n");

        execute("DELETE FROM thing WHERE " THING("rebuilt"));
        assert_int_equal(exclude_apply_patterns(&m.exclude, m.manifest, "a\n", "b\n"), 1);
        assert_string_equal(query("SELECT value FROM thing WHERE " THING("exclude")), "a\n");
        assert_string_equal(query("SELECT value FROM thing WHERE " THING("exclude-primary")), "b\n");
        assert_string_equal(query("SELECT hex(value) FROM thing WHERE " THING("rebuilt")),
                            "0000000000000001");
}

/* The primary never had timeline 9. A takeover decides against this node's changes unless "strict" is set. */
static void the_strict_flag_is_read_and_written(void **state)
{
        const uint64_t restart = 10, takeover = 1ULL << 32;
        const struct timelines theirs = {.count = 2, .entries = {{5, 1}, {takeover, 1}}};

        execute("INSERT INTO thing VALUES(CAST('seen' AS BLOB), x'0000000000000009');"
                "INSERT INTO thing VALUES(CAST('strict' AS BLOB), x'0000000000000001')");
        open_manifest();
        m.keep_fork = true;
        assert_true(history_keeps_fork(&m, &theirs, takeover));

        execute("DELETE FROM thing WHERE " THING("strict"));
        assert_false(history_keeps_fork(&m, &theirs, takeover));
        assert_true(history_keeps_fork(&m, &(struct timelines){.count = 2, .entries = {{5, 1}, {restart, 1}}},
                                       restart));
        assert_string_equal(query("SELECT hex(value) FROM thing WHERE " THING("strict")), "0000000000000001");
}

static void the_recorded_translation_needs_no_comparison(void **state)
{
        static const uint8_t message[] = {0, 0, 0, 0x10, 0x92, 0, 4, 'r', 'o', 'o', 't'};
        struct id_map o = {0};
        struct reader r;

        open_manifest();
        id_map_begin(&o, m.manifest, true);
        assert_true(id_map_refresh(&o, m.manifest, false, false));
        id_map_begin(&o, m.manifest, true);
        reader_init(&r, message, sizeof(message));
        id_map_receive_name(&o, &r);
        assert_false(id_map_refresh(&o, m.manifest, false, false));
        id_map_end(&o);
}

static void the_directory_is_recorded_by_file_system_inode_and_birth(void **state)
{
        struct tree_metadata own = {0};
        struct statvfs fs;
        struct statx st;
        char expected[96];

        open_manifest();
        assert_int_equal(statx(m.tree.root, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st), 0);
        assert_int_equal(fstatvfs(m.tree.root, &fs), 0);
        if (!(st.stx_mask & STATX_BTIME) || st.stx_btime.tv_sec <= 0)
                skip();
        assert_false(tree_metadata_verify_identity(&own, &m.tree, m.manifest, "", "mark"));
        assert_true(tree_metadata_verify_identity(&own, &m.tree, m.manifest, "mark", "mark"));
        text_format(expected, sizeof(expected), "%llx %llu %lld.%09u", (unsigned long long)fs.f_fsid,
                    (unsigned long long)st.stx_ino, (long long)st.stx_btime.tv_sec, st.stx_btime.tv_nsec);
        assert_string_equal(query("SELECT value FROM thing WHERE " THING("directory")), expected);
}

#define WITH_SAMPLE(f) cmocka_unit_test_setup_teardown(f, load_sample, remove_sample)

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                WITH_SAMPLE(a_new_manifest_has_the_recorded_tables_and_indexes),
                WITH_SAMPLE(the_indexes_of_an_earlier_release_are_replaced),
                WITH_SAMPLE(the_state_after_a_reboot_is_read_and_written),
                WITH_SAMPLE(the_patterns_are_read_and_written),
                WITH_SAMPLE(the_strict_flag_is_read_and_written),
                WITH_SAMPLE(the_recorded_translation_needs_no_comparison),
                WITH_SAMPLE(the_directory_is_recorded_by_file_system_inode_and_birth),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
