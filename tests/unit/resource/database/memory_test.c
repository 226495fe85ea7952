/* K7: a copy proves itself by a mark beside the data and a memory that lies elsewhere. */
#include "database/persistent_state.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/keep_data.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static char place[] = "/tmp/haven-memory-XXXXXX";
static struct data_settings s;

static int begin(void **state)
{
        if (mkdtemp(place) == nullptr)
                return -1;
        s = (struct data_settings){
                .cluster = "lab", .group = "g", .resource = "r", .node[0] = {.name = "alpha"}};
        text_format(s.data, sizeof(s.data), "%s/data", place);
        text_format(s.memory, sizeof(s.memory), "%s/memory", place);
        return mkdir(s.data, 0700);
}

static int end(void **state)
{
        char mark[DATA_PATH_SIZE + 16];

        text_format(mark, sizeof(mark), "%s/%s", s.data, DATA_MARKER_FILE);
        unlink(mark);
        text_format(mark, sizeof(mark), "%s.spare", s.memory);
        unlink(mark);
        unlink(s.memory);
        rmdir(s.data);
        return rmdir(place);
}

static void test_state_follows_the_replica_lifecycle(void **state)
{
        struct data_desired_state want = {.epoch = {3, 4}, .serial = 5};
        struct data_persistent_state m, older;

        assert_int_equal(data_state_load(&s, &m), 0);
        assert_false(data_state_node_ever_had_data(&m));
        assert_int_equal(data_marker_validate(&s, &m), DATA_REPLICA_UNVERIFIED);

        assert_int_equal(data_marker_write(&s, &m, &want), 0);
        assert_int_equal(data_state_load(&s, &m), 0);
        assert_int_equal(m.serial, 5);
        assert_int_equal(data_marker_validate(&s, &m), DATA_REPLICA_VERIFIED);

        /* `haven init` has deleted the memory: this may be a backup. */
        assert_int_equal(data_marker_validate(&s, &(struct data_persistent_state){0}),
                         DATA_REPLICA_UNVERIFIED);

        /* A directory that was put back: the memory is newer than its mark. */
        older = m;
        older.serial = 6;
        assert_int_equal(data_marker_validate(&s, &older), DATA_REPLICA_STALE);
        older.epoch.n = 3; /* of the epoch before: the mark is newer, as after a crash between the two */
        assert_int_equal(data_marker_validate(&s, &older), DATA_REPLICA_VERIFIED);

        /* What another node's directory bears says nothing of ours. */
        text_copy(s.node[0].name, sizeof(s.node[0].name), "beta");
        assert_int_equal(data_marker_validate(&s, &(struct data_persistent_state){0}), DATA_REPLICA_STALE);
        assert_int_equal(data_state_load(&s, &older), -EBADMSG);
        text_copy(s.node[0].name, sizeof(s.node[0].name), "alpha");

        assert_int_equal(data_state_mark_invalid(&s, &m), 0);
        assert_int_equal(data_state_load(&s, &m), 0);
        assert_int_equal(data_marker_validate(&s, &m), DATA_REPLICA_STALE);
        want.serial = 7;
        assert_int_equal(data_marker_write(&s, &m, &want), 0);
        assert_int_equal(data_marker_validate(&s, &m), DATA_REPLICA_VERIFIED);
}

static void load_recorded_state(const char *more, struct data_persistent_state *ret_state)
{
        char text[512];
        size_t n = text_format(
                text, sizeof(text),
                "{\"cluster\": \"lab\", \"group\": \"g\", \"resource\": \"r\", \"node\": \"alpha\", "
                "\"epoch\": \"3.4\", \"serial\": 5, \"led\": \"0.0\"%s}",
                more);

        assert_int_equal(file_replace(s.memory, text, n, 0600), 0);
        assert_int_equal(data_state_load(&s, ret_state), 0);
}

static void test_recorded_mount_point_applies_only_to_its_data_directory(void **state)
{
        static const char recorded[] =
                "{\n \"cluster\": \"lab\",\n \"group\": \"g\",\n \"resource\": \"r\",\n \"node\": \"alpha\",\n"
                " \"data\": \"/srv/db/main\",\n \"epoch\": \"3.4\",\n \"serial\": 5,\n \"unproven\": false,\n"
                " \"seen_out\": false,\n \"followed\": \"\",\n \"led\": \"3.4\",\n \"left\": true,\n"
                " \"choice\": \"0.0\",\n \"restored\": false,\n \"mount\": \"/srv/db\",\n \"note\": \"\"\n}";
        struct data_settings settings = s;
        struct data_persistent_state loaded;
        char saved[4096];

        text_copy(settings.data, sizeof(settings.data), "/srv/db/main");
        assert_int_equal(file_replace(s.memory, recorded, strlen(recorded), 0600), 0);
        assert_int_equal(data_state_load(&settings, &loaded), 0);
        assert_string_equal(loaded.mount, "/srv/db");
        assert_int_equal(data_state_save(&settings, &loaded), 0);
        assert_int_equal(file_read(s.memory, saved, sizeof(saved)), strlen(recorded));
        assert_memory_equal(saved, recorded, strlen(recorded));

        assert_int_equal(data_state_load(&s, &loaded), 0);
        assert_string_equal(loaded.mount, "");

        load_recorded_state(", \"data\": \"/srv/db/main\"", &loaded); /* as earlier releases write it */
        assert_int_equal(data_state_load(&settings, &loaded), 0);
        assert_string_equal(loaded.mount, "");
}

static void test_recorded_resync_of_the_peer_is_read(void **state)
{
        struct data_persistent_state loaded;

        load_recorded_state(", \"resync_peer\": true", &loaded);
        assert_true(loaded.resync_peer);
}

static void test_recorded_sole_copy_is_read_without_a_configuration(void **state)
{
        static const char recorded[] =
                "{\n \"cluster\": \"lab\",\n \"group\": \"g\",\n \"resource\": \"r\",\n \"node\": \"alpha\",\n"
                " \"data\": \"/srv/db/main\",\n \"epoch\": \"3.4\",\n \"serial\": 5,\n \"unproven\": false,\n"
                " \"seen_out\": false,\n \"followed\": \"\",\n \"led\": \"3.4\",\n \"left\": true,\n"
                " \"choice\": \"0.0\",\n \"restored\": false,\n \"sole_copy\": true,\n \"note\": \"\"\n}";
        static struct data_settings settings;
        struct data_persistent_state loaded;

        assert_int_equal(file_replace(s.memory, recorded, strlen(recorded), 0600), 0);
        assert_int_equal(data_state_identify(s.memory, &settings), 0);
        assert_string_equal(settings.data, "/srv/db/main");
        assert_int_equal(data_state_load(&settings, &loaded), 0);
        assert_true(loaded.sole_copy);
        assert_int_equal(data_state_save(&settings, &loaded), 0);
        assert_true(file_has_content(s.memory, recorded, strlen(recorded)));

        load_recorded_state("", &loaded); /* as earlier releases write it */
        assert_false(loaded.sole_copy);
        assert_int_equal(data_state_identify("/nonexistent", &settings), -ENOENT);
}

static void test_data_from_before_a_choice_must_be_kept(void **state)
{
        static struct data_context d;

        load_recorded_state("", &d.persistent);
        assert_false(data_must_be_kept(&d));
        d.desired.stale = true;
        assert_true(data_must_be_kept(&d));
        d.desired = (struct data_desired_state){.epoch = {6, 1}, .serial = 9, .choice = {5, 64}};
        assert_true(data_must_be_kept(&d));
        /* Becoming synchronous again does not show that the chosen data is complete. */
        assert_int_equal(data_marker_write(&s, &d.persistent, &d.desired), 0);
        assert_true(data_must_be_kept(&d));

        load_recorded_state(", \"choice\": \"5.64\", \"restored\": true", &d.persistent);
        assert_true(data_must_be_kept(&d));
        load_recorded_state(", \"choice\": \"5.64\", \"restored\": false", &d.persistent);
        assert_int_equal(data_state_save(&s, &d.persistent), 0);
        assert_int_equal(data_state_load(&s, &d.persistent), 0);
        assert_false(data_must_be_kept(&d));
        d.desired.choice = (struct epoch){7, 128};
        assert_true(data_must_be_kept(&d));

        d.persistent = (struct data_persistent_state){0}; /* a replica from before haven */
        assert_int_equal(data_marker_write(&s, &d.persistent, &d.desired), 0);
        assert_false(data_must_be_kept(&d));
}

static void test_damaged_state_is_detected(void **state)
{
        struct data_persistent_state m;
        FILE *file = fopen(s.memory, "w");

        assert_non_null(file);
        fputs("{\"cluster\"", file);
        fclose(file);
        assert_int_equal(data_state_load(&s, &m), -EBADMSG);
}

/* The file names the database anew: what this node remembers of its data tells how it is called. */
static void test_another_name(void **state)
{
        char directory[DATA_PATH_SIZE], name[DATA_NAME_SIZE];
        struct data_settings called = s, other = s;
        struct data_persistent_state m = {0};

        text_format(directory, sizeof(directory), "%s/g.main", place);
        assert_int_equal(mkdir(directory, 0700), 0);
        text_copy(called.resource, sizeof(called.resource), "main");
        text_format(called.memory, sizeof(called.memory), "%s/memory", directory);
        assert_int_equal(data_state_save(&called, &m), 0);

        data_state_find_resource_name(&s, place, name);
        assert_string_equal(name, "main");
        text_copy(other.data, sizeof(other.data), "/srv/another");
        data_state_find_resource_name(&other, place, name);
        assert_string_equal(name, "");
        other = s;
        text_copy(other.group, sizeof(other.group), "another");
        data_state_find_resource_name(&other, place, name);
        assert_string_equal(name, "");

        unlink(called.memory);
        assert_int_equal(mkfifo(called.memory, 0600), 0);
        data_state_find_resource_name(&s, place, name);
        assert_string_equal(name, "");
        unlink(called.memory);
        unlink(PATH_FORMAT("%s.spare", called.memory));
        assert_int_equal(rmdir(directory), 0);
        data_state_find_resource_name(&s, "/nonexistent", name);
        assert_string_equal(name, "");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_state_follows_the_replica_lifecycle),
                cmocka_unit_test(test_data_from_before_a_choice_must_be_kept),
                cmocka_unit_test(test_recorded_mount_point_applies_only_to_its_data_directory),
                cmocka_unit_test(test_recorded_sole_copy_is_read_without_a_configuration),
                cmocka_unit_test(test_recorded_resync_of_the_peer_is_read),
                cmocka_unit_test(test_damaged_state_is_detected),
                cmocka_unit_test(test_another_name)};

        return cmocka_run_group_tests(tests, begin, end);
}
