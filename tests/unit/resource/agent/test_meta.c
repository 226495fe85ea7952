/* test_meta.c - what agents say of themselves, as they write it and as nobody should. */
#include "resource/agent/metadata.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define BEGIN                                                                                                \
        "<?xml version=\"1.0\"?><!DOCTYPE resource-agent SYSTEM \"ra-api-1.dtd\"><resource-agent "           \
        "name=\"a\">"

static void metadata_is_converted_to_json(void **state)
{
        static const struct {
                const char *xml, *json;
        } row[] = {
                {BEGIN "</resource-agent>", "{'parameters': [], 'actions': []}"},
                {BEGIN "<shortdesc lang='en'> A &amp; B </shortdesc><shortdesc "
                       "lang='de'>C</shortdesc></resource-agent>",
                 "{'title': 'A & B', 'parameters': [], 'actions': []}"},
                {BEGIN "<parameters><parameter name='ip' required='1'><longdesc>the\n address</longdesc>"
                       "<content type='string' default=''/></parameter><parameter name='mode'>"
                       "<content type='select' default='a'><option value='a'/><option value='b'/></content>"
                       "</parameter></parameters></resource-agent>",
                 "{'actions': [], 'parameters': [{'name': 'ip', 'required': true, 'text': 'the\\n address', "
                 "'type': "
                 "'string', 'default': ''}, {'name': 'mode', 'required': false, 'type': 'select', 'default': "
                 "'a', "
                 "'choices': ['a', 'b']}]}"},
                {BEGIN "<actions><action name='start' timeout='20s'/><action name='stop' timeout='2min'/>"
                       "<action name='monitor' timeout='500ms' interval='10' depth='10' role='Master'/>"
                       "<action name='x' timeout='soon'/></actions></resource-agent>",
                 "{'parameters': [], 'actions': [{'name': 'start', 'timeout': 20000}, {'name': 'stop', "
                 "'timeout': "
                 "120000}, {'name': 'monitor', 'timeout': 500, 'interval': 10000, 'depth': 10, 'role': "
                 "'Master'}, "
                 "{'name': 'x', 'timeout': 0}]}"},
        };

        for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
                char why[256] = "", wanted[1024] = "";
                json_t *said = agent_parse_metadata(row[i].xml, strlen(row[i].xml), why, sizeof(why));
                for (size_t k = 0; row[i].json[k]; k++)
                        wanted[k] = row[i].json[k] == '\'' ? '"' : row[i].json[k];
                json_t *expected = json_loads(wanted, 0, nullptr);
                assert_non_null(expected);
                if (!json_equal(said, expected))
                        fail_msg("%s: %s", row[i].xml, said ? json_dumps(said, 0) : why);
                json_decref(said);
                json_decref(expected);
        }
}

static void invalid_metadata_is_refused_with_a_reason(void **state)
{
        static const char *const row[] = {
                "",
                "usage: a {start|stop}",
                BEGIN,
                BEGIN "<parameters></resource-agent>",
                "<html></html>",
                "<!DOCTYPE x [<!ENTITY a \"aaaa\">]><resource-agent>&c;</resource-agent>",
                "<resource-agent name=\"\xff\"/>",
        };

        for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
                char why[256] = "";
                if (agent_parse_metadata(row[i], strlen(row[i]), why, sizeof(why)) || !why[0])
                        fail_msg("taken: %s", row[i]);
        }
}

/* Elements where no agent has them must not write to what is not there. */
static void misplaced_elements_are_harmless(void **state)
{
        const char *xml =
                "<resource-agent><content type='a'/><option value='b'/><longdesc><shortdesc>c</shortdesc>"
                "<parameter><action/></parameter></longdesc><parameter/><action><longdesc>d</longdesc>"
                "</action></resource-agent>";
        char why[256];
        json_t *said = agent_parse_metadata(xml, strlen(xml), why, sizeof(why));

        assert_non_null(said);
        json_decref(said);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(metadata_is_converted_to_json),
                cmocka_unit_test(invalid_metadata_is_refused_with_a_reason),
                cmocka_unit_test(misplaced_elements_are_harmless),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
