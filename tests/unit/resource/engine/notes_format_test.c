/* The recorded notes of promotable resources, cloud addresses and mirrors are read, and are written in the same form. */
#include "resource/types/address/address_provider.c" /* NOLINT(bugprone-suspicious-include) */
#include "resource/types/mirror/last_use.h"
#include "resource/types/mirror/mirror_internal.h"
#include "resource/types/ocf/accept_loss.h"
#include "resource/types/ocf/crm_tools.h"
#include "resource/types/ocf/promotable_internal.h"

#include "base/file.h"
#include "recording.h"
#include "resource/types/compose/compose_internal.h"
#include "resource/types/volume/volume_internal.h"
#include "stage.h"

#include <string.h>

#define HISTORY "7421569873310452861"

enum { ALPHA, BETA };

static struct note {
        char name[CRM_TEXT_SIZE], text[CRM_TEXT_SIZE], recorded[CRM_TEXT_SIZE];
        bool exists;
} notes[32];
static struct stage s;
static struct resource_context context;
static struct promotable_resource *p;

static struct note *find(const char *name)
{
        struct note *n = notes;

        while (n->name[0] && strcmp(n->name, name) != 0)
                assert_true(++n < notes + ARRAY_SIZE(notes));
        if (!n->name[0])
                text_copy(n->name, sizeof(n->name), name);
        return n;
}

static int put(void *user, const char *name, const char *text)
{
        find(name)->exists = text != nullptr;
        text_copy(find(name)->text, CRM_TEXT_SIZE, text ? text : "");
        return 0;
}

static const char *get(void *user, const char *name)
{
        return find(name)->exists ? find(name)->text : nullptr;
}

static bool is_propagating(void *user, const char *name, int *ret_node)
{
        return false;
}

static bool is_synced(void *user)
{
        return true;
}

static bool is_offline(void *user, int node)
{
        return false;
}

static void erase(const char *name)
{
        put(nullptr, name, nullptr);
}

static void assert_as_recorded(const char *name)
{
        assert_true(find(name)->exists);
        assert_string_equal(find(name)->text, find(name)->recorded);
}

static void load_sample(const char *path)
{
        char sample[4096] = "", *rest = sample;

        memset(notes, 0, sizeof(notes));
        assert_true(file_read(path, sample, sizeof(sample) - 1) > 0);
        for (char *line; (line = strsep(&rest, "\n")) && line[0];) {
                if (line[0] == '#')
                        continue;
                const char *name = strsep(&line, "=");
                put(nullptr, name, line);
                text_copy(find(name)->recorded, CRM_TEXT_SIZE, line);
        }
}

/* Loads the sample, and creates the resource on node `self`. */
static void begin(int self, enum instance_role role)
{
        static const struct engine_note_store store = {
                .put = put, .get = get, .is_propagating = is_propagating, .is_synced = is_synced};
        static struct config_node nodes[] = {{.name = "alpha"}, {.name = "beta"}};
        static char guard[sizeof(s.directory) + 16];
        struct resource *r;

        load_sample(GOLDEN "/notes-1.txt");
        stage_init(&s, false);
        s.config.node = nodes;
        s.config.node_count = s.group.node_count = 2;
        s.group.node[BETA] = BETA;
        s.resource[0] = (struct config_resource){
                .kind = RESOURCE_OCF, .name = "db", .ocf = {.agent = "heartbeat:pgsql", .promotable = true}};
        text_format(guard, sizeof(guard), "%s/haven-guard", s.directory);
        context = (struct resource_context){.setup = {.loop = &s.loop,
                                                      .config = &s.config,
                                                      .self = self,
                                                      .cgroup_root = "",
                                                      .run_dir = s.directory,
                                                      .guard_path = guard,
                                                      .is_offline = is_offline,
                                                      .notes = &store},
                                            .lease_end = INSTANT_NEVER};
        assert_int_equal(resource_new(&context, "g", &s.resource[0], nullptr, nullptr, &r), 0);
        p = (struct promotable_resource *)r;
        p->role = role;
        p->held = p->planned = true;
}

static int end(void **state)
{
        resource_free(&p->r);
        uv_run(&s.loop, UV_RUN_DEFAULT);
        return stage_clear(state);
}

/* Runs the next query, for which haven-agent prints `output`. */
static void run_query(const char *output)
{
        char path[sizeof(s.directory) + 16], script[256];

        text_format(path, sizeof(path), "%s/haven-agent", s.directory);
        text_format(script, sizeof(script), "#!/bin/sh\nprintf %%s '%s'\n", output);
        assert_int_equal(file_replace(path, script, strlen(script), 0755), 0);
        p->replication.query_ended = INSTANT_LONG_AGO;
        ocf_replication_step(p);
        assert_non_null(p->replication.query);
        while (p->replication.query)
                uv_run(&s.loop, UV_RUN_ONCE);
}

static void answer_query(const char *offset)
{
        char output[128];

        text_format(output, sizeof(output), "1 0 " HISTORY " %s\n", offset);
        run_query(output);
}

static void test_answers_of_haven_agent_are_read(void **state)
{
        begin(BETA, ROLE_UNPROMOTED);
        const struct replication_state *r = &p->replication;

        run_query(recording_get("4301bd2a/agent-replication.txt", "copied").text);
        assert_true(r->has_copy && !r->empty && !r->replicating && r->position.offset == 93);
        assert_string_equal(r->position.history, "3aac5e973e87455016d6e2659a26ea2da9e12ab7");
        assert_string_equal(r->error, "the link to 127.0.0.1 is down");
        run_query(recording_get("4301bd2a/agent-replication.txt", "empty").text);
        assert_true(!r->has_copy && r->empty && r->position.offset == 0);
}

static void test_loading_server_might_have_a_copy(void **state)
{
        begin(BETA, ROLE_UNPROMOTED);
        run_query("0 0 none 0 the link to alpha is down\nloading\n");
        assert_false(p->replication.has_copy || p->replication.lacks_copy);
        run_query("0 0 none 0 the link to alpha is down\n");
        assert_true(p->replication.lacks_copy);
}

static void test_wait_for_the_last_primary_is_published_and_accepted(void **state)
{
        begin(BETA, ROLE_UNPROMOTED);
        load_sample(GOLDEN "/wait-notes-1.txt");
        erase("waiting/db/beta");
        p->standing = STANDING_NONE;
        promotion_update_standing(p);
        assert_as_recorded("waiting/db/beta");
        assert_false(last_primary_is_loss_accepted(p));

        text_copy(p->r.config.name, sizeof(p->r.config.name), "cache");
        assert_true(last_primary_is_loss_accepted(p));
        put(nullptr, "primary/cache", "alpha");
        put(nullptr, "waiting/cache/beta", "waiting");
        assert_false(last_primary_accept_loss(context.setup.notes, nullptr, "cache", "alpha"));
        assert_true(last_primary_accept_loss(context.setup.notes, nullptr, "cache", "beta"));
        assert_as_recorded("primary/cache");
        assert_as_recorded("waiting/cache/beta");
}

static void test_source_publishes_its_standing_and_positions(void **state)
{
        begin(ALPHA, ROLE_PROMOTED);
        assert_int_equal(promotion_get_standing(p, BETA), STANDING_SURVIVOR);
        erase("attribute/alpha/haven-standing-db");
        erase("primary/db");
        erase("position/db/beta");
        erase("final/db");
        p->change = CHANGE_PROMOTE;
        promotion_update_standing(p);
        assert_as_recorded("attribute/alpha/haven-standing-db");
        assert_as_recorded("primary/db");
        answer_query("50331744");
        assert_as_recorded("position/db/beta");

        p->role = ROLE_UNPROMOTED;
        erase("attribute/beta/haven-switchover-db");
        erase("attribute/beta/haven-reached-db");
        ocf_replication_begin_handover(p);
        answer_query("50331809");
        assert_as_recorded("final/db");
        ocf_replication_step(p);
        assert_int_equal(p->replication.handover, HANDOVER_WAITING);
        put(nullptr, "attribute/beta/haven-reached-db", find("attribute/beta/haven-reached-db")->recorded);
        ocf_replication_step(p);
        assert_int_equal(p->replication.handover, HANDOVER_NONE);
}

static void test_target_reads_the_positions_and_confirms_them(void **state)
{
        char text[CRM_TEXT_SIZE];

        begin(BETA, ROLE_UNPROMOTED);
        assert_int_equal(promotion_get_standing(p, ALPHA), STANDING_PRIMARY);
        assert_int_equal(ocf_replication_find_demoted_node(p), ALPHA);
        erase("attribute/beta/haven-standing-db");
        promotion_update_standing(p);
        assert_as_recorded("attribute/beta/haven-standing-db");

        /* The serial number of a request is its time. */
        p->replication.target = TARGET_CATCHING_UP;
        p->replication.target_since = instant_now();
        answer_query("50331744");
        ocf_replication_step(p);
        assert_int_equal(p->replication.target, TARGET_CATCHING_UP);
        text_format(text, sizeof(text), "3 %llx", (unsigned long long)p->replication.requested_at.us);
        assert_string_equal(get(nullptr, "attribute/beta/haven-switchover-db"), text);
        text_format(find("position/db/beta")->text, CRM_TEXT_SIZE, "%s%s", text + 2,
                    strchr(find("position/db/beta")->recorded, ' '));
        ocf_replication_step(p);
        assert_int_equal(p->replication.target, TARGET_ACCEPTED);

        assert_false(ocf_replication_has_final_position(p));
        assert_null(get(nullptr, "attribute/beta/haven-reached-db"));
        answer_query("50331809");
        ocf_replication_step(p);
        ocf_replication_step(p);
        assert_as_recorded("attribute/beta/haven-reached-db");
}

static void test_holder_of_a_cloud_address_is_read_and_written(void **state)
{
        static const char *const addresses[] = {[ALPHA] = "192.0.2.10", [BETA] = "2001:db8::10"};

        begin(ALPHA, ROLE_STOPPED);
        for (int node = ALPHA; node <= BETA; node++) {
                struct address_provider provider = {.r = &p->r};
                char name[CRM_TEXT_SIZE];

                context.setup.self = node;
                assert_int_equal(ip_parse(addresses[node], &provider.cloud.request.vip.ip), 0);
                assert_int_equal(find_holder(&provider), node);
                record_holder(&provider, false);
                assert_int_equal(find_holder(&provider), -1);
                record_holder(&provider, true);
                text_format(name, sizeof(name), "provider/%s", addresses[node]);
                assert_as_recorded(name);
        }
}

static void test_notes_of_a_mirror_are_read_and_written(void **state)
{
        static struct mirror_resource m = {
                .r = {.context = &context,
                      .group = "web",
                      .config = {.kind = RESOURCE_MIRROR, .name = "/srv/www"}},
                .status = {.role = MIRROR_ROLE_PRIMARY, .mark = MIRROR_TREE_REPLICATED},
                .has_status = true,
                .promotion_approved = true};
        const char *text;

        begin(BETA, ROLE_STOPPED);
        load_sample(GOLDEN "/mirror-notes-1.txt");
        text_copy(s.group.name, sizeof(s.group.name), "web");
        struct mirror_last_use last = mirror_last_use_find(&context.setup, &s.group, "/srv/www");
        assert_true(last.node == BETA && last.mirrored && last.epoch.term == 3 && last.epoch.n == 64);
        assert_false(mirror_last_use_find(&context.setup, &s.group, "/srv/mail").mirrored);
        mirror_last_use_withdraw(&context.setup, "web");
        assert_int_equal(mirror_last_use_find(&context.setup, &s.group, "/srv/www").node, ALPHA);
        mirror_last_use_record(&context.setup, "web", (struct engine_epoch){3, 64},
                               &(struct resource *){&m.r}, 1);
        assert_as_recorded("last-use web beta");

        /* Only a full scan ends the record. */
        mirror_publish_database(&m);
        assert_int_equal(mirror_find_database(&m, &text), BETA);
        text_copy(m.status.database.text, sizeof(m.status.database.text), text);
        erase("mirror-database web /srv/www");
        mirror_publish_database(&m);
        assert_as_recorded("mirror-database web /srv/www");
        m.status.database = (struct mirror_database_status){.is_known = true};
        mirror_publish_database(&m);
        assert_int_equal(mirror_find_database(&m, nullptr), -1);
}

static void test_note_of_a_volume_is_read(void **state)
{
        const char *note = "7 4 2 8192 50331648 1 1|5d0a6c1e |u:redis:104 g:redis:110 ";
        const struct volume_facts f = volume_parse_note(note, 7);

        assert_true(f.rank == RANK_RUNS && f.content == CONTENT_PRESENT && f.is_mounted && f.incoming == 1);
        assert_int_equal(f.data_bytes, 8192);
        assert_int_equal(f.size, 48 << 20);
        assert_string_equal(f.paths, "5d0a6c1e ");
        assert_string_equal(f.owners, "u:redis:104 g:redis:110 ");
        assert_false(volume_parse_note(note, 8).is_mounted);
        assert_false(volume_parse_note("7 4 2 8192 50331648 1 1|5d0a", 7).is_mounted);
        assert_string_equal(volume_parse_note("7 4 2 0 0 1 0 9||u:a:1 |later", 7).owners, "u:a:1 ");
        const struct volume_facts growing =
                volume_parse_note("7 0 2 0 50331648 1 0|5d0a6c1e ||50331648 83886080", 7);
        assert_true(f.device_size == 0 && growing.device_size == 48 << 20 && growing.wanted_size == 80 << 20);
        assert_int_equal(f.encryption, 0);
        assert_int_equal(volume_parse_note("7 4 2 8192 50331648 1 1 3|5d0a6c1e |", 7).encryption, 3);
}

static void test_record_of_a_compose_project_is_read(void **state)
{
        const struct compose_record record = compose_parse_record("web1 2 1 1f6a83c0de0123456789ab later");

        assert_string_equal(record.node, "web1");
        assert_true(record.remedy == REMEDY_NONE && record.has_unreplicated_state);
        assert_string_equal(record.services, "1f6a83c0de0123456789ab");
        assert_string_equal(compose_parse_record("web1 2 1").node, "");
        assert_string_equal(compose_parse_record("-").node, "");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_teardown(test_answers_of_haven_agent_are_read, end),
                cmocka_unit_test_teardown(test_loading_server_might_have_a_copy, end),
                cmocka_unit_test_teardown(test_wait_for_the_last_primary_is_published_and_accepted, end),
                cmocka_unit_test_teardown(test_source_publishes_its_standing_and_positions, end),
                cmocka_unit_test_teardown(test_target_reads_the_positions_and_confirms_them, end),
                cmocka_unit_test_teardown(test_holder_of_a_cloud_address_is_read_and_written, end),
                cmocka_unit_test_teardown(test_notes_of_a_mirror_are_read_and_written, end),
                cmocka_unit_test(test_note_of_a_volume_is_read),
                cmocka_unit_test(test_record_of_a_compose_project_is_read),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
