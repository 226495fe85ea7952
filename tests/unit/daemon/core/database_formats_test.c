/* Recorded samples of the calls of `haven database` and `haven apply` in heartbeats. Every later release must read them. */
#include "daemon/core/control/database.h"

#include "../../cluster/sample.h"
#include "base/text.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/group/connections.h"
#include "daemon/core/group/encryption.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/problems/missing_files.h"
#include "daemon/core/problems/problems.h"
#include "resource/types/database/data_helper.h"
#include "resource/types/database/database.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define ID         0x11223344
#define ID_AT      9
#define ID_SIZE    4
#define SAMPLE_MAX 512

enum { ALPHA, BETA };

static const char configuration[] =
        "cluster lab { }\n"
        "node alpha { address = {10.0.0.1} }\n"
        "node beta { address = {10.0.0.2} }\n"
        "arbiter witness { address = {10.0.0.9} }\n"
        "group shop { nodes = {alpha, beta}  postgresql main { data = /srv/data } }\n";
static uv_loop_t loop;
static struct core core = {.loop = &loop};
static struct replica_view view = {
        .has_report = true,
        .helper = (struct data_helper *)&view,
        .status = {.role = DATA_ROLE_REPLICA, .text = "paused", .warning[DATA_WARN_PAUSED] = "paused"}};
static struct data_operation_report report;
static struct data_operation_request received;
static char replied[512];
static bool asks_for_port, port_was_asked_for;

/* Replacements for the rest of haven-core. */
int core_find_group(const struct core *of, const char *name, char *text, size_t size)
{
        return 0;
}
int core_find_node(const struct core *of, const char *name, char *text, size_t size)
{
        return BETA;
}
bool core_connections_write_post(struct core *of, int node, struct writer *w)
{
        return false;
}
void core_connections_read_post(int node, struct reader *r)
{
}
bool core_encryption_write_post(struct core *of, int node, struct writer *w)
{
        return false;
}
void core_encryption_read_post(struct core *of, int node, struct reader *r)
{
}
bool core_missing_files_write(int node, struct writer *w)
{
        return false;
}
void core_missing_files_read(struct core *of, int node, struct reader *r)
{
}
enum node_state node_is_online(const struct cluster *c, uint8_t node, instant now, char *text, size_t size);
enum node_state node_is_online(const struct cluster *c, uint8_t node, instant now, char *text, size_t size)
{
        return NODE_ONLINE;
}
const struct replica_view *engine_get_replica_view(const struct engine *e, int group)
{
        return &view;
}
const struct data_operation_report *data_helper_last_report(const struct data_helper *p)
{
        return &report;
}
bool data_helper_send_request(struct data_helper *p, const struct data_operation_request *call)
{
        received = *call;
        return true;
}
void api_reply_error(struct api_reply *reply, enum api_error code, const char *text)
{
        text_copy(replied, sizeof(replied), text);
}
void api_reply_object(struct api_reply *reply, const char *key, json_t *value)
{
        replied[json_dumpb(value, replied, sizeof(replied) - 1, JSON_COMPACT)] = '\0';
        json_decref(value);
}
size_t core_alert_state_write(void *user, int node, uint8_t *bytes, size_t size)
{
        return 0;
}
void core_alert_state_read(void *user, int node, const uint8_t *bytes, size_t n)
{
        fail();
}
bool core_inspection_write(struct core *of, int node, struct writer *w)
{
        return false;
}

void core_inspection_read(struct core *of, int node, struct reader *r)
{
}

bool core_problems_write_report(struct core *of, int node, struct writer *w)
{
        return false;
}
void core_problems_read_report(struct core *of, int node, struct reader *r)
{
        fail();
}
bool core_admin_take_listen_request(int node)
{
        return asks_for_port;
}
void core_admin_open_port(struct core *of)
{
        port_was_asked_for = true;
}
void api_reply_send(struct api_reply *reply, int error, const char *text)
{
        fail_msg("%s", text);
}
void api_reply_events(struct api_reply *reply, json_t *events, json_t *silent)
{
        fail();
}

static size_t read_sample(const char *path, uint8_t to[static SAMPLE_MAX])
{
        return sample_golden(path, to, SAMPLE_MAX);
}

static void on_error(void *user, const char *file, int line, const char *text)
{
}

static int start(void **state)
{
        core.config = config_parse(configuration, "haven.conf", on_error, nullptr);
        return core.config == nullptr || uv_loop_init(&loop) != 0 ? -1 : core_event_collector_open(&core);
}

static int stop(void **state)
{
        core_event_collector_close(&core);
        uv_run(&loop, UV_RUN_DEFAULT);
        config_free(core.config);
        return uv_loop_close(&loop);
}

/* The ID is random, so the samples get the ID that the call has. */
static void call_and_receive(const char *answer)
{
        const struct request request = {.group = "shop",
                                        .node = "beta",
                                        .operation = "pause",
                                        .duration = span_s(3600),
                                        .accept_loss = true};
        uint8_t sample[SAMPLE_MAX], written[SAMPLE_MAX];
        size_t n = read_sample(GOLDEN "/database-call-1.hex", sample);

        core.self = ALPHA;
        core_database_command(&core, &request, nullptr);
        assert_int_equal(core_piggyback_write(&core, BETA, written, sizeof(written)), n);
        memcpy(sample + ID_AT, written + ID_AT, ID_SIZE);
        assert_memory_equal(written, sample, n);

        n = read_sample(answer, sample);
        memcpy(sample + ID_AT, written + ID_AT, ID_SIZE);
        core_piggyback_read(&core, BETA, sample, n);
        assert_int_equal(core_piggyback_write(&core, BETA, written, sizeof(written)), 0);
}

static void test_the_call_is_written_and_the_answers_are_read(void **state)
{
        call_and_receive(GOLDEN "/database-answer-1.hex");
        assert_string_equal(
                replied,
                "{\"role\":\"follows\",\"text\":\"paused\",\"paused\":true,\"restart_pending\":false,"
                "\"id\":287454020,\"operation\":\"pause\",\"state\":\"done\",\"error\":\"\",\"ready\":true,"
                "\"lowers_limits\":false,\"pid\":1234}");
        call_and_receive(GOLDEN "/database-answer-1-refusal.hex");
        assert_string_equal(replied, "beta is the primary");
}

static void receive_and_answer(const char *answer)
{
        uint8_t sample[SAMPLE_MAX], written[SAMPLE_MAX];
        size_t n = read_sample(GOLDEN "/database-call-1.hex", sample);

        core.self = BETA;
        view.reported_at = instant_now();
        core_piggyback_read(&core, ALPHA, sample, n);
        n = read_sample(answer, sample);
        assert_int_equal(core_piggyback_write(&core, ALPHA, written, sizeof(written)), n);
        assert_memory_equal(written, sample, n);
}

static void test_the_call_is_read_and_the_answers_are_written(void **state)
{
        report = (struct data_operation_report){.call = ID,
                                                .id = ID,
                                                .operation = DATA_OP_PAUSE,
                                                .state = DATA_OP_STATE_DONE,
                                                .ready = true,
                                                .pid = 1234};
        receive_and_answer(GOLDEN "/database-answer-1.hex");
        assert_int_equal(received.id, ID);
        assert_int_equal(received.operation, DATA_OP_PAUSE);
        assert_int_equal(received.seconds, 3600);
        assert_true(received.accept_loss);

        text_copy(report.refusal, sizeof(report.refusal), "beta is the primary");
        receive_and_answer(GOLDEN "/database-answer-1-refusal.hex");
}

static void test_admin_request_matches_its_sample(void **state)
{
        uint8_t sample[SAMPLE_MAX], written[SAMPLE_MAX];
        size_t n = read_sample(GOLDEN "/admin-request-1.hex", sample);

        core_piggyback_read(&core, BETA, sample, n);
        assert_true(port_was_asked_for);
        asks_for_port = true;
        assert_int_equal(core_piggyback_write(&core, BETA, written, sizeof(written)), n);
        asks_for_port = false;
        assert_memory_equal(written, sample, n);
}

static void test_operation_names_are_stable(void **state)
{
        assert_int_equal(data_operation_from_name("status"), DATA_OP_STATUS);
        assert_int_equal(data_operation_from_name("resume"), DATA_OP_RESUME);
        assert_int_equal(data_operation_from_name("check"), DATA_OP_CHECK_RESTART);
        assert_int_equal(data_operation_from_name("restart"), DATA_OP_RESTART);
        assert_int_equal(data_operation_from_name("rebuild"), DATA_OP_REBUILD);
        assert_int_equal(data_operation_from_name("adopt"), DATA_OP_ADOPT);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_admin_request_matches_its_sample),
                cmocka_unit_test(test_the_call_is_written_and_the_answers_are_read),
                cmocka_unit_test(test_the_call_is_read_and_the_answers_are_written),
                cmocka_unit_test(test_operation_names_are_stable)};

        return cmocka_run_group_tests(tests, start, stop);
}
