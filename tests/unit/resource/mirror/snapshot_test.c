/* SQLite databases and other files that change continuously arrive in a consistent state (M23, M24, M41). */
#include "scene.h"

#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/scan/exclude.h"
#include "mirror/snapshot/scan.h"
#include "mirror/snapshot/snapshot.h"

#include <fcntl.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/fanotify.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define FILL                                                                                                 \
        "CREATE TABLE t(n, filler)\n"                                                                        \
        "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 300) "                     \
        "INSERT INTO t SELECT 1, randomblob(900) FROM r\n"
/* Does not fit into the cache, so a part of it is written before the commit. */
#define LARGE_TRANSACTION                                                                                    \
        "PRAGMA cache_size = 10\nBEGIN\nUPDATE t SET n = n + 1\nINSERT INTO t SELECT * FROM t\n"

/* The application is another process, because closing any descriptor of a file releases all of a process's locks on it. */
static struct {
        pid_t pid;
        int socket;
} app;

static void app_start(int node)
{
        static const char program[] =
                "import sqlite3, sys\n"
                "db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=0)\n"
                "for line in sys.stdin:\n"
                "    if line.startswith('-- reopen'):\n"
                "        db.close()\n"
                "        db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=0)\n"
                "    db.execute(line).fetchall()\n"
                "    print(flush=True)\n";
        char path[300];
        int ends[2];

        text_format(path, sizeof(path), "%s/a/shop.db", p.node[node].path);
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
        app.pid = fork();
        if (app.pid == 0) {
                dup2(ends[1], STDIN_FILENO);
                dup2(ends[1], STDOUT_FILENO);
                execlp("python3", "python3", "-S", "-c", program, path, (char *)nullptr);
                _exit(127);
        }
        assert_true(app.pid > 0);
        close(ends[1]);
        app.socket = ends[0];
}

/* Each statement ends with a newline. */
static void app_run(const char *statements)
{
        char done;

        assert_true(dprintf(app.socket, "%s", statements) >= 0);
        for (const char *at = statements; *at; at++)
                if (*at == '\n')
                        assert_int_equal(read(app.socket, &done, 1), 1);
}

static void app_kill(void)
{
        if (app.pid <= 0)
                return;
        kill(app.pid, SIGKILL);
        waitpid(app.pid, nullptr, 0);
        close(app.socket);
        app.pid = 0;
}

static int end(void **state)
{
        app_kill();
        return scene_end(state);
}

/* The sum of n in an intact database file, without any log. */
static int sum_in(const char *path)
{
        char uri[600];
        sqlite3_stmt *s;
        sqlite3 *db;

        text_format(uri, sizeof(uri), "file:%s?immutable=1", path);
        assert_int_equal(sqlite3_open_v2(uri, &db, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, nullptr),
                         SQLITE_OK);
        assert_int_equal(sqlite3_prepare_v2(db,
                                            "SELECT (SELECT * FROM pragma_integrity_check), sum(n) FROM t",
                                            -1, &s, nullptr),
                         SQLITE_OK);
        assert_int_equal(sqlite3_step(s), SQLITE_ROW);
        assert_string_equal((const char *)sqlite3_column_text(s, 0), "ok");
        int sum = sqlite3_column_int(s, 1);
        sqlite3_finalize(s);
        sqlite3_close(db);
        return sum;
}

static int sum_on(int node)
{
        char path[300];

        sh(node, "! ls a | grep -q shop.db-");
        text_format(path, sizeof(path), "%s/a/shop.db", p.node[node].path);
        return sum_in(path);
}

static struct scan *primary(void)
{
        return &p.node[p.owner].lead.scan;
}

/* Does not wait for files that rest. */
static void publish(void)
{
        busy_files_end_cooldowns(p.node[p.owner].m.busy_files);
        p.node[p.owner].lead.next_busy_scan_ms = 0;
        play_look(&p);
}

static void replicate(void)
{
        publish();
        play_level(&p);
}

static void assert_nothing_quarantined(int node)
{
        sh(node, "test -z \"$(find ../.haven/tree/aside -type f)\"");
}

static void commits_in_the_wal_arrive_in_the_database(void **state)
{
        app_start(0);
        app_run(FILL "PRAGMA journal_mode = WAL\n");
        replicate();
        assert_int_equal(sum_on(1), 300);
        app_run("UPDATE t SET n = 2\n");
        replicate();
        assert_int_equal(sum_on(1), 600);
        app_run(LARGE_TRANSACTION);
        replicate();
        assert_int_equal(sum_on(1), 600);
        app_run("COMMIT\nPRAGMA wal_checkpoint\nDELETE FROM t WHERE rowid > 10\nVACUUM\n");
        replicate();
        assert_int_equal(sum_on(2), 30);
        assert_nothing_quarantined(1);
}

static void a_commit_in_the_wal_counts_as_lag_until_it_is_published(void **state)
{
        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        replicate();
        busy_files_start_cooldown(primary()->busy_files, "a", "shop.db", instant_now().us * 1000,
                                  3600000000000);
        play_look(&p);
        assert_null(busy_files_oldest_pending(primary()->busy_files));
        app_run("UPDATE t SET n = 2\n");
        path_set_add_name(&p.node[0].m.dirty_paths, "a", "shop.db-wal");
        primary_scan_and_publish(&p.node[0].lead);
        assert_string_equal(busy_files_oldest_pending(primary()->busy_files)->path, "a/shop.db");
}

static void an_unfinished_transaction_is_not_published(void **state)
{
        static const char *const modes[] = {"PRAGMA journal_mode = DELETE\n",
                                            "PRAGMA journal_mode = TRUNCATE\n",
                                            "PRAGMA journal_mode = PERSIST\n", "PRAGMA synchronous = OFF\n",
                                            "PRAGMA locking_mode = EXCLUSIVE\n"};

        app_start(0);
        app_run(FILL);
        for (size_t i = 0; i < ARRAY_SIZE(modes); i++) {
                app_run(modes[i]);
                app_run("UPDATE t SET n = 1\n" LARGE_TRANSACTION);
                replicate();
                assert_int_equal(sum_on(1), 300);
                app_run("COMMIT\n");
                replicate();
                assert_int_equal(sum_on(1), 1200);
                app_run("DELETE FROM t WHERE rowid > 300\n");
        }
}

static void a_commit_that_shrinks_an_exclusive_database_arrives(void **state)
{
        app_start(0);
        app_run("PRAGMA auto_vacuum = FULL\nPRAGMA locking_mode = EXCLUSIVE\n" FILL
                "DELETE FROM t WHERE rowid > 200\n");
        sh(0, "touch -d -1second a/shop.db-journal"); /* The clock may tick before the truncation. */
        replicate();
        assert_int_equal(sum_on(1), 200);
        app_run("PRAGMA journal_mode = OFF\n" LARGE_TRANSACTION); /* The journal stays, but is closed. */
        replicate();
        assert_int_equal(sum_on(1), 200);
}

static void a_transaction_without_a_journal_counts_as_lag(void **state)
{
        app_start(0);
        app_run("PRAGMA journal_mode = MEMORY\n" FILL);
        replicate();
        app_run(LARGE_TRANSACTION);
        replicate();
        assert_int_equal(sum_on(1), 300);
        assert_string_equal(busy_files_oldest_pending(primary()->busy_files)->path, "a/shop.db");
        app_run("COMMIT\n");
        replicate();
        assert_int_equal(sum_on(1), 1200);
}

static void the_transaction_of_a_crashed_application_is_not_published(void **state)
{
        app_start(0);
        app_run(FILL LARGE_TRANSACTION);
        app_kill();
        replicate();
        assert_int_equal(sum_on(1), 300);
        sh(0, "test -s a/shop.db-journal");
        play_lead(&p, 1);
        replicate();
        assert_int_equal(sum_on(0), 300);
        assert_nothing_quarantined(0);
}

static void a_commit_before_the_first_full_scan_is_no_loss(void **state)
{
        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        replicate();
        app_kill();
        usleep(20000);
        use_file_events();
        p.trusts = true;
        play_lead(&p, 1);
        app_start(1);
        app_run("UPDATE t SET n = 2\n");
        replicate();
        assert_int_equal(sum_on(2), 600);
        assert_nothing_quarantined(2);
}

static void a_database_that_is_being_uploaded_is_not_published(void **state)
{
        char path[300];

        app_start(0);
        app_run(FILL);
        app_kill();
        replicate();
        text_format(path, sizeof(path), "%s/a/shop.db", p.node[0].path);
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        assert_int_equal(ftruncate(fd, 100000), 0);
        replicate();
        close(fd);
        assert_int_equal(sum_on(1), 300);
}

static void a_former_primary_keeps_only_unpublished_commits(void **state)
{
        char path[300];

        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        replicate();
        app_kill();
        play_lead(&p, 1);
        app_start(1);
        app_run("UPDATE t SET n = 2\n");
        replicate();
        assert_int_equal(sum_on(0), 600);
        assert_nothing_quarantined(0);

        app_run("UPDATE t SET n = 3\n");
        app_kill();
        play_lead(&p, 2);
        replicate();
        assert_int_equal(sum_on(1), 600);
        sh(1, "cp ../.haven/tree/aside/*/a/shop.db ../kept");
        text_format(path, sizeof(path), "%s/../kept", p.node[1].path);
        assert_int_equal(sum_in(path), 900);
}

static void a_log_that_is_in_use_on_a_replica_is_quarantined_with_its_database(void **state)
{
        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        replicate();
        play_lead(&p, 1);
        app_run("UPDATE t SET n = 2\n");
        replicate();
        assert_int_equal(sum_on(0), 300);
        sh(0, "cd ../.haven/tree/aside/*/a; test -s shop.db; test -s shop.db-wal");
}

static void a_database_is_not_placed_beside_a_log_that_no_scan_has_seen(void **state)
{
        char path[300];

        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        replicate();
        sh(1, "cp ../../0/tree/a/shop.db-wal a/");
        app_run("PRAGMA wal_checkpoint(TRUNCATE)\nUPDATE t SET n = 2\n");
        publish();
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
        assert_false(p.node[1].m.fully_scanned);
        text_format(path, sizeof(path), "%s/a/shop.db", p.node[1].path);
        assert_int_equal(sum_in(path), 300);
        replicate();
        sh(1, "test ! -e a/shop.db-wal");
        assert_int_equal(sum_on(1), 600);
}

static void an_excluded_database_keeps_its_log_on_a_replica(void **state)
{
        static const struct exclude_patterns databases = {.local = "*.db\n"};

        app_start(1);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        app_kill();
        p.node[1].follow.scan.exclude = &databases;
        replicate();
        sh(1, "test -s a/shop.db; test -s a/shop.db-wal");
}

static void other_files_with_such_names_are_replicated(void **state)
{
        sh(0, "head -c 512 /dev/zero >a/notes; echo diary >a/notes-journal; echo wall >a/x-wal");
        replicate();
        sh(1, "grep -q diary a/notes-journal; grep -q wall a/x-wal");
}

static void foreign_files_beside_a_database_are_replicated_and_survive_a_failover(void **state)
{
        static const char check[] =
                "grep -q diary a/shop.db-journal; grep -q wall a/shop.db-wal; test -s a/shop.db-shm; "
                "grep -q entry b/c.db-journal/monday; test -L b/c.db-wal; grep -q end b/c.db-shm";

        app_start(0);
        app_run(FILL);
        app_kill();
        sh(0,
           "echo diary >a/shop.db-journal; yes wall | head -c 5000 >a/shop.db-wal; head -c 32k /dev/urandom >a/shop.db-shm; "
           "cp a/shop.db b/c.db; mkdir b/c.db-journal; echo entry >b/c.db-journal/monday; ln -s y b/c.db-wal; "
           "{ head -c 32764 /dev/zero; echo end; } >b/c.db-shm");
        replicate();
        sh(1, check);
        play_lead(&p, 1);
        replicate();
        for (int node = 0; node < NODES; node++) {
                sh(node, check);
                assert_nothing_quarantined(node);
        }
}

static void a_former_primary_quarantines_a_foreign_file_beside_a_database(void **state)
{
        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        replicate();
        app_kill();
        play_lead(&p, 1);
        sh(0, "echo diary >a/shop.db-journal");
        replicate();
        assert_int_equal(sum_on(0), 300);
        assert_true(is_aside(0, "diary"));
        sh(0, "test $(find ../.haven/tree/aside -type f | wc -l) = 1");
}

static void a_foreign_file_that_sqlite_overwrites_is_withdrawn(void **state)
{
        app_start(0);
        app_run(FILL);
        sh(0, "echo memo >a/shop.db-shm");
        replicate();
        sh(1, "grep -q memo a/shop.db-shm");
        app_run("PRAGMA journal_mode = WAL\nUPDATE t SET n = 2\n");
        replicate();
        assert_int_equal(sum_on(1), 600);
}

static void sidecar_files_are_listed_and_a_cleared_journal_is_never_removed(void **state)
{
        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        publish();
        assert_int_equal(backlog_count(BACKLOG_SQLITE_SIDECARS, BACKLOG_SKIPPED), 2);
        app_run("PRAGMA journal_mode = PERSIST\nUPDATE t SET n = 2\n");
        publish();
        assert_int_equal(backlog_count(BACKLOG_SQLITE_SIDECARS, BACKLOG_SKIPPED), 1);
        app_kill();
        replicate();
        assert_int_equal(sum_on(1), 600);
        play_lead(&p, 1);
        replicate();
        sh(0, "test -s a/shop.db-journal");
        assert_nothing_quarantined(0);
}

#define REOPEN         "-- reopen\n"
#define SMALL_COMMIT   "UPDATE t SET n = n + 1 WHERE rowid = (SELECT 1 + sum(n) * 37 % 300 FROM t)\n"
#define GROWING_COMMIT "INSERT INTO big VALUES(randomblob(9000))\n"

/* Creates a database that is large enough for its pages to be tracked. */
static void begin_large_database(const char *settings)
{
        app_start(0);
        app_run(settings);
        app_run(FILL "CREATE TABLE big AS SELECT randomblob(12000) AS b FROM t\nPRAGMA wal_checkpoint\n");
        for (int i = 0; i < 3; i++) {
                app_run(SMALL_COMMIT);
                replicate();
        }
        assert_non_null(snapshots_find(primary()->snapshots, "a/shop.db")->pages);
        assert_true(play_follow(&p, 2)); /* releases the snapshot */
}

/* Replicates to node 1, whose file must equal the one that SQLite recovers from the primary's files. Returns the
 * cost of both nodes. */
static struct cost replicate_exactly(void)
{
        struct cost before = cost_since((struct cost){0});
        char path[300];
        sqlite3 *db;

        publish();
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
        struct cost cost = cost_since(before);
        sh(0, "rm -f ../shop.db*; cp a/shop.db* ..");
        text_format(path, sizeof(path), "%s/../shop.db", p.node[0].path);
        assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
        assert_int_equal(
                sqlite3_exec(db, "PRAGMA synchronous = OFF; SELECT * FROM t", nullptr, nullptr, nullptr),
                SQLITE_OK);
        sqlite3_close(db);
        sh(0, "cmp ../shop.db ../../1/tree/a/shop.db");
        return cost;
}

static void expect_cheap(const char *statements)
{
        int events = fanotify_init(FAN_CLASS_NOTIF, O_RDONLY);

        if (events == -1)
                skip();
        close(events);
        app_run(statements);
        struct cost cost = replicate_exactly();
        assert_in_range(cost.read, 0, 1 << 20);
        assert_in_range(cost.written, 0, 1 << 20);
}

static void commits_with_a_journal_cost_their_pages(void **state)
{
        begin_large_database("");
        expect_cheap(SMALL_COMMIT);
        expect_cheap(SMALL_COMMIT GROWING_COMMIT REOPEN SMALL_COMMIT);
        expect_cheap("DELETE FROM big WHERE rowid < 4\n");
        expect_cheap(GROWING_COMMIT); /* reuses free pages */
        expect_cheap("BEGIN\n" SMALL_COMMIT "ROLLBACK\n" SMALL_COMMIT);
        struct cost before = cost_since((struct cost){0});
        assert_int_equal(replica_pull_changes(&p.node[2].follow), 0);
        assert_in_range(cost_since(before).read, 0, 1 << 20);
        sh(2, "cmp a/shop.db ../../0/shop.db");
}

static void commits_in_a_wal_cost_their_pages(void **state)
{
        begin_large_database("PRAGMA journal_mode = WAL\nPRAGMA wal_autocheckpoint = 0\n");
        expect_cheap(SMALL_COMMIT GROWING_COMMIT);
        expect_cheap(SMALL_COMMIT "PRAGMA wal_checkpoint\n" SMALL_COMMIT);
        expect_cheap(SMALL_COMMIT REOPEN);
        expect_cheap(SMALL_COMMIT REOPEN "SELECT * FROM t\n" REOPEN GROWING_COMMIT REOPEN);
        expect_cheap(SMALL_COMMIT REOPEN SMALL_COMMIT);
}

static void pages_are_tracked_until_half_an_hour_after_the_last_commit(void **state)
{
        begin_large_database("");
        advance_clocks(1740);
        snapshot_free_unneeded(&p.node[0].lead.scan);
        assert_non_null(snapshots_find(primary()->snapshots, "a/shop.db")->pages);
        advance_clocks(61);
        snapshot_free_unneeded(&p.node[0].lead.scan);
        assert_null(snapshots_find(primary()->snapshots, "a/shop.db")->pages);
}

static void a_backup_that_is_copied_over_a_database_arrives(void **state)
{
        begin_large_database("PRAGMA journal_mode = WAL\n");
        app_run(REOPEN);
        sh(0, "cp a/shop.db ../backup");
        for (int i = 0; i < 2; i++) {
                app_run("UPDATE t SET n = 5\n" REOPEN);
                replicate_exactly();
                sh(0, "cp ../backup a/shop.db");
                app_run(i ? SMALL_COMMIT : "");
                replicate_exactly();
        }
}

/* HAVEN_SEED selects another sequence. */
static void random_transactions_arrive_exactly(void **state)
{
        static const char *const modes[] = {
                "PRAGMA journal_mode = DELETE\n",
                "PRAGMA journal_mode = WAL\nPRAGMA wal_autocheckpoint = 20\nPRAGMA journal_size_limit = 50000\n",
                "PRAGMA journal_mode = TRUNCATE\n",
                "PRAGMA locking_mode = EXCLUSIVE\nPRAGMA journal_mode = WAL\n",
                "PRAGMA journal_mode = PERSIST\n",
                "PRAGMA locking_mode = EXCLUSIVE\n"};
        static const char *const steps[] = {SMALL_COMMIT,
                                            GROWING_COMMIT,
                                            REOPEN,
                                            "DELETE FROM big WHERE rowid = (SELECT min(rowid) FROM big)\n",
                                            ("BEGIN\n" GROWING_COMMIT "UPDATE t SET n = 0\nROLLBACK\n"),
                                            "PRAGMA wal_checkpoint(TRUNCATE)\n",
                                            "PRAGMA incremental_vacuum\n"};
        const char *chosen = getenv("HAVEN_SEED");
        unsigned seed = chosen ? (unsigned)strtoul(chosen, nullptr, 10) : 1;

        begin_large_database(seed % 2 ? "PRAGMA page_size = 1024\nPRAGMA auto_vacuum = INCREMENTAL\n" : "");
        for (size_t round = 0; round < 8 * ARRAY_SIZE(modes); round++) {
                app_run(round % 8 == 0 ? REOPEN : "");
                app_run("PRAGMA synchronous = OFF\nPRAGMA cache_size = 10\nPRAGMA secure_delete = OFF\n");
                app_run(modes[round / 8]);
                for (int n = rand_r(&seed) % 5; n >= 0; n--)
                        app_run(steps[(size_t)rand_r(&seed) % ARRAY_SIZE(steps)]);
                bool unfinished = rand_r(&seed) % 3 == 0;
                app_run(unfinished ? "BEGIN\n" GROWING_COMMIT "UPDATE t SET n = n + 1\n" : "");
                replicate_exactly();
                app_run(unfinished ? "COMMIT\n" : "");
        }
        app_run(REOPEN "PRAGMA page_size = 65536\nVACUUM\n");
        for (int i = 0; i < 3; i++) {
                app_run(SMALL_COMMIT);
                replicate_exactly();
        }
        play_level(&p); /* Node 2 verifies the hash from the summary. */
        assert_nothing_quarantined(1);
}

static struct mirror_reboot_check reboot_after(const char *damage)
{
        struct node *n = &p.node[0];

        app_start(0);
        app_run("PRAGMA journal_mode = WAL\n" FILL);
        replicate();
        manifest_set_number(n->m.manifest, "shared", primary()->version);
        app_kill();
        play_power_cut(&p, 0);
        sh(0, damage);
        return history_verify_after_reboot(&n->m);
}

static void a_wal_that_has_survived_a_reboot_is_no_loss(void **state)
{
        assert_false(reboot_after("true").damaged);
}

static void a_wal_that_a_reboot_has_shortened_is_a_loss(void **state)
{
        assert_true(
                reboot_after(
                        "touch -r a/shop.db-wal ../time; truncate -s 20000 a/shop.db-wal; touch -r ../time a/shop.db-wal")
                        .damaged);
}

/* The file changes between its publication and its transfer, each time. Returns whether any of these versions has arrived. */
static bool arrives_despite(const char *change)
{
        bool arrived = false;

        sh(0, "head -c 2M /dev/urandom >a/busy");
        replicate();
        sh(0, change);
        for (int i = 0; i < 3 && !arrived; i++) {
                publish();
                sh(0, "cp a/busy ../published");
                sh(0, change);
                arrived = play_follow(&p, 1);
        }
        if (arrived)
                sh(1, "cmp a/busy ../../0/published");
        return arrived;
}

static void a_file_that_is_rewritten_in_place_arrives(void **state)
{
        assert_true(arrives_despite(
                "dd if=/dev/urandom of=a/busy bs=4k count=1 seek=7 conv=notrunc status=none"));
        publish();
        snapshots_find(primary()->snapshots, "a/busy")->used_ms = 0;
        snapshot_free_unneeded(primary());
        assert_null(snapshots_find(primary()->snapshots, "a/busy"));
        replicate();
        sh(1, "cmp a/busy ../../0/tree/a/busy");
}

static void a_file_that_is_replaced_again_and_again_arrives(void **state)
{
        assert_true(arrives_despite("head -c 100k /dev/urandom >../new; mv ../new a/busy"));
        sh(0, "mv b/y a/busy");
        replicate();
        sh(1, "grep -q two a/busy");
}

static void a_growing_file_is_not_copied(void **state)
{
        assert_true(arrives_despite("echo line >>a/busy"));
        assert_null(snapshots_find(primary()->snapshots, "a/busy"));

        /* likewise if the file has needed a snapshot earlier */
        assert_true(arrives_despite("dd if=/dev/urandom of=a/busy bs=4k count=1 conv=notrunc status=none"));
        publish();
        assert_non_null(snapshots_find(primary()->snapshots, "a/busy"));
        sh(0, "echo line >>a/busy");
        publish();
        assert_null(snapshots_find(primary()->snapshots, "a/busy"));
}

int main(int argc, char **argv)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, scene_begin, end)
        const struct CMUnitTest tests[] = {
                CASE(commits_in_the_wal_arrive_in_the_database),
                CASE(a_commit_in_the_wal_counts_as_lag_until_it_is_published),
                CASE(an_unfinished_transaction_is_not_published),
                CASE(a_commit_that_shrinks_an_exclusive_database_arrives),
                CASE(a_transaction_without_a_journal_counts_as_lag),
                CASE(the_transaction_of_a_crashed_application_is_not_published),
                CASE(a_commit_before_the_first_full_scan_is_no_loss),
                CASE(a_database_that_is_being_uploaded_is_not_published),
                CASE(a_former_primary_keeps_only_unpublished_commits),
                CASE(a_log_that_is_in_use_on_a_replica_is_quarantined_with_its_database),
                CASE(a_database_is_not_placed_beside_a_log_that_no_scan_has_seen),
                CASE(an_excluded_database_keeps_its_log_on_a_replica),
                CASE(other_files_with_such_names_are_replicated),
                CASE(foreign_files_beside_a_database_are_replicated_and_survive_a_failover),
                CASE(a_former_primary_quarantines_a_foreign_file_beside_a_database),
                CASE(a_foreign_file_that_sqlite_overwrites_is_withdrawn),
                CASE(sidecar_files_are_listed_and_a_cleared_journal_is_never_removed),
                CASE(commits_with_a_journal_cost_their_pages),
                CASE(commits_in_a_wal_cost_their_pages),
                CASE(a_backup_that_is_copied_over_a_database_arrives),
                CASE(random_transactions_arrive_exactly),
                CASE(a_wal_that_has_survived_a_reboot_is_no_loss),
                CASE(a_wal_that_a_reboot_has_shortened_is_a_loss),
                CASE(a_file_that_is_rewritten_in_place_arrives),
                CASE(a_file_that_is_replaced_again_and_again_arrives),
                CASE(a_growing_file_is_not_copied),
                CASE(pages_are_tracked_until_half_an_hour_after_the_last_commit),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
