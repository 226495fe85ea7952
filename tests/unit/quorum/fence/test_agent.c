/* Fence agents, played by a shell script that keeps the power of a node in a file: what they are told, what
 * is believed, and what happens when they fail. */
#include "base/text.h"
#include "quorum/fence/agent.h"
#include "quorum/fence/fencer.h"
#include "quorum/fence/metadata.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

/* Options it obeys: fail=ACTION, lie=1 (says that off worked, and leaves it on), slow=1. */
static const char script[] =
        "#!/bin/sh\n"
        "cd \"${0%/*}\" || exit 9\n"
        "name=${0##*/}\n"
        "while IFS= read -r line; do\n"
        "    echo \"$line\" >> \"$name.heard\"\n"
        "    case $line in action=*) action=${line#*=};; fail=*) fail=${line#*=};; lie=*) lie=1;; slow=*) "
        "slow=1;; esac\n"
        "done\n"
        "echo \"$name $action $#\" >> calls\n"
        "[ \"$slow\" ] && sleep 60\n"
        "[ \"$fail\" = \"$action\" ] && { echo 'starting'; echo 'Unable to connect/login' >&2; exit 1; }\n"
        "power=on; [ -f \"$name.off\" ] && power=off\n"
        "case $action in\n"
        "off) [ \"$lie\" ] || : > \"$name.off\"; exit 0;;\n"
        "metadata) cat metadata; exit;;\n"
        "list) cat \"$name.list\"; exit;;\n"
        "on) rm -f \"$name.off\"; exit 0;;\n"
        "status) [ $power = off ] && exit 2; exit 0;;\n"
        "esac\n"
        "exit 1\n";

#define ACTIONS(list)                                                                                        \
        "<?xml version=\"1.0\"?>\n<resource-agent name=\"x\"><actions>" list "</actions></resource-agent>\n"
#define REBOOT "<action name=\"reboot\" />"
#define ON     "<action name=\"on\" automatic=\"0\"/>"

struct bench {
        uv_loop_t loop;
        char dir[64];
        struct fencer *fencer;
        bool told, off;
        char text[FENCER_TEXT_SIZE];
        char outcome[2 * FENCER_TEXT_SIZE];
};

static void write_file(const char *dir, const char *name, const char *text, mode_t mode)
{
        char path[256];

        snprintf(path, sizeof(path), "%s/%s", dir, name);
        FILE *f = fopen(path, "w");
        assert_non_null(f);
        fputs(text, f);
        fclose(f);
        assert_int_equal(chmod(path, mode), 0);
}

/* "" if there is none. */
static const char *read_text(const struct bench *b, const char *name)
{
        static char text[4096];
        char path[256];

        snprintf(path, sizeof(path), "%s/%s", b->dir, name);
        FILE *f = fopen(path, "r");
        size_t n = f ? fread(text, 1, sizeof(text) - 1, f) : 0;
        if (f)
                fclose(f);
        text[n] = '\0';
        return text;
}

static void on_end(void *user, int node, bool off, instant asked, const char *text)
{
        struct bench *b = user;

        assert_false(b->told);
        assert_true(asked.us > 0);
        b->told = true;
        b->off = off;
        text_copy(b->text, sizeof(b->text), text);
}

static void on_outcome(void *user, int node, const char *text)
{
        struct bench *b = user;

        text_copy(b->outcome, sizeof(b->outcome), text);
}

static int setup(void **state)
{
        struct bench *b = calloc(1, sizeof(*b));

        assert_non_null(b);
        strcpy(b->dir, "/tmp/haven-fence-XXXXXX");
        assert_non_null(mkdtemp(b->dir));
        assert_int_equal(chmod(b->dir, 0755), 0);
        write_file(b->dir, "one", script, 0755);
        write_file(b->dir, "two", script, 0755);
        uv_loop_init(&b->loop);
        assert_int_equal(fencer_new(&b->loop, on_end, b, &b->fencer), 0);
        fencer_set_outcome_callback(b->fencer, on_outcome);
        write_file(b->dir, "metadata", ACTIONS(ON REBOOT), 0644);
        *state = b;
        return 0;
}

static int teardown(void **state)
{
        struct bench *b = *state;
        char command[128];

        fencer_free(b->fencer);
        uv_run(&b->loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&b->loop), 0);
        snprintf(command, sizeof(command), "rm -r %s", b->dir);
        assert_int_equal(system(command), 0);
        free(b);
        return 0;
}

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        fail_msg("%s:%d: %s", file, line, text);
}

/* `fences` with %1$s for the directory. */
static struct config *config_of(const struct bench *b, const char *fences)
{
        char text[4096];
        size_t n = (size_t)snprintf(text, sizeof(text),
                                    "cluster c { }\nnode alpha { address = 10.0.0.1 }\n"
                                    "node beta { address = 10.0.0.2 }\n"
                                    "group g { nodes = {alpha, beta}  address 10.0.0.9/24 { } }\n");

        for (const char *c = fences; *c && n < sizeof(text) - 64; c++) {
                if (*c == '@')
                        n += (size_t)snprintf(text + n, sizeof(text) - n, "%s", b->dir);
                else
                        text[n++] = *c;
        }
        text[n] = '\0';
        struct config *config = config_parse(text, "test", on_mistake, nullptr);
        assert_non_null(config);
        return config;
}

static void fence_beta(struct bench *b, const char *fences)
{
        struct config *c = config_of(b, fences);

        assert_int_equal(fencer_fence_node(b->fencer, c, 1), 0);
        assert_int_equal(fencer_fence_node(b->fencer, c, 1), -EALREADY);
        config_free(c); /* a reload may happen meanwhile */
        uv_run(&b->loop, UV_RUN_DEFAULT);
        assert_true(b->told);
}

static void power_off_is_confirmed_before_power_on(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence bmc { agent = @/one  node = beta }\n");
        assert_true(b->off);
        assert_string_equal(b->text, "by fence device bmc, confirmed by a status query");
        assert_string_equal(read_text(b, "calls"), "one off 0\none status 0\none metadata 0\none on 0\n");
        assert_string_equal(fencer_get_outcome_text(b->fencer, 1), "powered off and on again");
}

static void action_off_leaves_the_node_off(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence bmc { agent = @/one  node = beta  action = off }\n");
        assert_true(b->off);
        assert_string_equal(read_text(b, "calls"), "one off 0\none status 0\n");
}

static void parameters_are_passed_on_standard_input(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "secret", "pass word=x\nsecond line\n", 0600);
        fence_beta(b,
                   "fence bmc { agent = @/one  node = {alpha, beta}  action = off  confirm = no\n"
                   "option = {\"ip=10.0.0.3\", \"community=a = b # c\"}  plug = {\"alpha=1\", \"beta=2\"}\n"
                   "password-file = @/secret }\n");
        assert_true(b->off);
        assert_string_equal(read_text(b, "one.heard"),
                            "action=off\nip=10.0.0.3\ncommunity=a = b # c\nplug=2\nnodename=beta\n"
                            "password=pass word=x\n");
        assert_string_equal(b->text, "by fence device bmc, not confirmed by a status query");
}

/* As fencing.py reads it: without the blanks at the end of the line, then without a pair of quotes. */
static void a_password_reaches_the_agent_as_it_is(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "secret", "\"quoted\"\n", 0600);
        fence_beta(b, "fence bmc { agent = @/one  node = beta  action = off  confirm = no\n"
                      "option = \"community=ends with a blank \"  password-file = @/secret }\n");
        assert_string_equal(read_text(b, "one.heard"), "action=off\ncommunity=\"ends with a blank \"\n"
                                                       "nodename=beta\npassword=\"\"quoted\"\"\n");
}

static void fencing_fails_while_the_status_is_on(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence bmc { agent = @/one  node = beta  option = \"lie=1\" }\n");
        assert_false(b->off);
        assert_string_equal(
                b->text,
                "fence bmc: the action 'off' succeeded, but the status query still reports 'on', so the node might still be running");
}

static void fencing_fails_while_the_status_is_unknown(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence bmc { agent = @/one  node = beta  option = \"fail=status\" }\n");
        assert_false(b->off);
        assert_string_equal(b->text, "fence bmc: exit status 1: Unable to connect/login");
}

static void the_next_level_is_tried_when_one_failed(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence bmc { agent = @/one  node = beta  option = \"fail=off\" }\n"
                      "fence pdu { agent = @/two  node = beta  level = 3  action = off }\n");
        assert_true(b->off);
        assert_string_equal(b->text, "by fence device pdu, confirmed by a status query");
        assert_string_equal(read_text(b, "calls"), "one off 0\ntwo off 0\ntwo status 0\n");
}

/* Two power supplies: one that is off is not enough. */
static void all_devices_of_a_level_must_be_off(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence a { agent = @/one  node = beta  action = off }\n"
                      "fence b { agent = @/two  node = beta  option = \"fail=off\" }\n");
        assert_false(b->off);
        assert_string_equal(b->text, "fence b: exit status 1: Unable to connect/login");
}

static void an_outlet_of_a_failed_level_is_switched_on_again(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "three", script, 0755);
        fence_beta(b, "fence a { agent = @/one  node = beta }\n"
                      "fence b { agent = @/two  node = beta  option = \"fail=off\" }\n"
                      "fence bmc { agent = @/three  node = beta  level = 2 }\n");
        assert_true(b->off);
        const char *calls = read_text(b, "calls"), *confirmed = strstr(calls, "three status");
        assert_non_null(confirmed);
        assert_true(strstr(calls, "one on") > confirmed);
        assert_true(strstr(calls, "three on") > confirmed);
        assert_null(strstr(calls, "two on"));
        assert_string_equal(fencer_get_outcome_text(b->fencer, 1), "powered off and on again");
}

static void a_failed_level_does_not_boot_a_node_that_must_stay_off(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence pdu { agent = @/two  node = beta  level = 2  action = off }\n"
                      "fence a { agent = @/one  node = beta }\n"
                      "fence b { agent = @/one  node = beta  option = \"fail=off\" }\n");
        assert_true(b->off);
        assert_null(strstr(read_text(b, "calls"), "one on"));
        assert_string_equal(fencer_get_outcome_text(b->fencer, 1), "device left off");
}

static void hanging_agent_is_killed_and_fails(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence bmc { agent = @/one  node = beta  timeout = 1s  option = \"slow=1\" }\n");
        assert_false(b->off);
        assert_string_equal(b->text, "fence bmc: the agent timed out after 1s");
}

static void missing_agent_fails(void **state)
{
        struct bench *b = *state;

        fence_beta(b, "fence bmc { agent = fence_of_nobody  node = beta }\n");
        assert_false(b->off);
        assert_non_null(strstr(b->text, "/usr/sbin/fence_of_nobody: No such file"));
}

static void a_password_that_others_may_read_is_refused(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "secret", "x\n", 0644);
        fence_beta(b, "fence bmc { agent = @/one  node = beta  password-file = @/secret }\n");
        assert_false(b->off);
        assert_non_null(strstr(b->text, "mode 644; run 'chown root' and 'chmod 600' on the file"));
        assert_string_equal(read_text(b, "calls"), "");
}

static void a_node_without_a_device_cannot_be_switched(void **state)
{
        struct bench *b = *state;
        struct config *c = config_of(b, "fence bmc { agent = @/one  node = alpha }\n");

        assert_int_equal(fencer_fence_node(b->fencer, c, 1), -ENODEV);
        config_free(c);
}

static void fencer_can_be_freed_during_an_operation(void **state)
{
        struct bench *b = *state;
        struct config *c = config_of(b, "fence bmc { agent = @/one  node = beta  option = \"slow=1\" }\n");

        assert_int_equal(fencer_fence_node(b->fencer, c, 1), 0);
        config_free(c);
        uv_run(&b->loop, UV_RUN_NOWAIT);
        uv_run(&b->loop, UV_RUN_NOWAIT); /* by now it is started */
        fencer_free(b->fencer);
        b->fencer = nullptr;
        uv_run(&b->loop, UV_RUN_DEFAULT);
        assert_false(b->told);
}

/* Debian's package fence-agents, if it is there; FENCE_DUMMY names it elsewhere. */
static void a_real_agent_is_understood(void **state)
{
        struct bench *b = *state;
        const char *agent = getenv("FENCE_DUMMY");
        char text[512];

        agent = agent ? agent : "/usr/sbin/fence_dummy";
        if (access(agent, X_OK) == -1) {
                print_message("no %s (Debian: fence-agents)\n", agent);
                skip();
        }
        write_file(b->dir, "power", "on", 0644);
        snprintf(text, sizeof(text),
                 "fence dummy { agent = \"%s\"  node = beta  action = off\n"
                 "option = {\"type=file\", \"status_file=@/power\"} }\n",
                 agent);
        fence_beta(b, text);
        assert_true(b->off);
        assert_string_equal(b->text, "by fence device dummy, confirmed by a status query");
        assert_string_equal(read_text(b, "power"), "off");
}

static void only_metadata_with_a_reboot_action_describes_a_power_switch(void **state)
{
        static const struct {
                const char *xml;
                enum fence_type type;
        } row[] = {
                {ACTIONS(ON REBOOT), FENCE_TYPE_POWER},
                {ACTIONS("<action\ttimeout='60s'\nname = 'reboot'/><action name='on'/>"), FENCE_TYPE_POWER},
                {ACTIONS(ON), FENCE_TYPE_OTHER},
                {ACTIONS(REBOOT), FENCE_TYPE_OTHER},
                {ACTIONS(ON "<!-- " REBOOT " -->"), FENCE_TYPE_OTHER},
                {ACTIONS(ON "<![CDATA[" REBOOT "]]>"), FENCE_TYPE_OTHER},
                {ACTIONS(ON "<parameter name=\"reboot\"/><action name=\"off\" note=\"name='reboot'\"/>"),
                 FENCE_TYPE_OTHER},
                {ACTIONS(REBOOT "<action name=\"on\" automatic=\"1\"/>"), FENCE_TYPE_OTHER},
                {ACTIONS(REBOOT "<action name=\"on\" on_target=\"1\"/>"), FENCE_TYPE_OTHER},
                {"<resource-agent><actions>" ON REBOOT "<action name=\"", FENCE_TYPE_UNKNOWN},
                {"", FENCE_TYPE_UNKNOWN},
        };

        for (size_t i = 0; i < ARRAY_SIZE(row); i++)
                if (fence_type_from_metadata(row[i].xml) != row[i].type)
                        fail_msg("%s", row[i].xml);
}

static void storage_fencing_is_not_undone(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "metadata", ACTIONS(ON), 0644);
        fence_beta(b, "fence san { agent = @/one  node = beta }\n");
        assert_true(b->off);
        assert_string_equal(read_text(b, "calls"), "one off 0\none status 0\none metadata 0\n");
        assert_string_equal(fencer_get_outcome_text(b->fencer, 1),
                            "device left off; the node might still be running");
}

static void an_agent_without_metadata_is_not_switched_on(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "metadata", "usage: agent on|off\n", 0644);
        fence_beta(b, "fence bmc { agent = @/one  node = beta }\n");
        assert_true(b->off);
        assert_null(strstr(read_text(b, "calls"), "one on"));
        assert_non_null(strstr(b->outcome, "the agent's metadata is unavailable"));
}

static void a_known_storage_agent_stays_off_beside_a_power_switch(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "fence_scsi", script, 0755);
        fence_beta(
                b,
                "fence san { agent = @/fence_scsi  node = beta }\nfence bmc { agent = @/one  node = beta }\n");
        assert_true(b->off);
        assert_non_null(strstr(read_text(b, "calls"), "one on"));
        assert_null(strstr(read_text(b, "calls"), "fence_scsi on"));
}

#define LISTING(name, more)                                                                                  \
        "fence " name " { agent = @/" name "  node = beta  list-nodes = yes  action = off " more " }\n"

static void only_a_device_that_lists_the_node_is_used(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "one.list", "beta2,\nalpha,beta\n", 0644);
        write_file(b->dir, "two.list", "alpha,\nbeta,6f1c\n", 0644);
        fence_beta(b, LISTING("one", "") LISTING("two", "level = 2"));
        assert_true(b->off);
        assert_string_equal(read_text(b, "calls"), "one list 0\ntwo list 0\ntwo off 0\ntwo status 0\n");
        assert_non_null(strstr(read_text(b, "two.heard"), "action=off\nplug=beta\n"));
}

static void a_level_switches_nothing_unless_every_plug_is_listed(void **state)
{
        struct bench *b = *state;

        write_file(b->dir, "one.list", "1,web\n", 0644);
        fence_beta(b, LISTING("one", "plug = \"beta=1,2\"") "fence two { agent = @/two  node = beta }\n");
        assert_false(b->off);
        assert_string_equal(b->text, "at every level, a fence device does not list the node");
        assert_string_equal(read_text(b, "calls"), "one list 0\n");
}

static void a_failed_list_is_reported(void **state)
{
        struct bench *b = *state;

        fence_beta(b, LISTING("one", "option = \"fail=list\""));
        assert_false(b->off);
        assert_non_null(strstr(b->text, "Unable to connect/login"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        const struct CMUnitTest tests[] = {
                TEST(power_off_is_confirmed_before_power_on),
                TEST(action_off_leaves_the_node_off),
                TEST(only_a_device_that_lists_the_node_is_used),
                TEST(a_level_switches_nothing_unless_every_plug_is_listed),
                TEST(a_failed_list_is_reported),
                TEST(parameters_are_passed_on_standard_input),
                TEST(a_password_reaches_the_agent_as_it_is),
                TEST(fencing_fails_while_the_status_is_on),
                TEST(fencing_fails_while_the_status_is_unknown),
                TEST(the_next_level_is_tried_when_one_failed),
                TEST(all_devices_of_a_level_must_be_off),
                TEST(an_outlet_of_a_failed_level_is_switched_on_again),
                TEST(a_failed_level_does_not_boot_a_node_that_must_stay_off),
                TEST(hanging_agent_is_killed_and_fails),
                TEST(missing_agent_fails),
                TEST(a_password_that_others_may_read_is_refused),
                TEST(a_node_without_a_device_cannot_be_switched),
                TEST(fencer_can_be_freed_during_an_operation),
                TEST(a_real_agent_is_understood),
                TEST(only_metadata_with_a_reboot_action_describes_a_power_switch),
                TEST(storage_fencing_is_not_undone),
                TEST(an_agent_without_metadata_is_not_switched_on),
                TEST(a_known_storage_agent_stays_off_beside_a_power_switch),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
