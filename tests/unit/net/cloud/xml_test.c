/* The conversion of EC2's XML responses. */
#include "net/cloud/helper/xml.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void elements_become_objects_arrays_and_strings(void **state)
{
        static const char xml[] = "<?xml version=\"1.0\"?>\n<r xmlns=\"x\">\n <a>1 &amp; 2</a>\n <none/>\n"
                                  " <set>\n  <item><b>3</b></item>\n  <item>4</item>\n </set>\n</r>";
        json_t *json = cloud_xml_to_json(xml, strlen(xml));
        char *text = json_dumps(json, JSON_COMPACT);

        assert_string_equal(text, "{\"a\":\"1 & 2\",\"none\":\"\",\"set\":[{\"b\":\"3\"},\"4\"]}");
        free(text);
        json_decref(json);
}

static void other_documents_are_rejected(void **state)
{
        static const char *const rows[] = {
                "",
                "Bad Gateway",
                "<r><a><b>1</b></a>",
                "<r><a>1</a></r><r/>",
                "<r><item>1</item><a>2</a></r>",
                "<!DOCTYPE r [<!ENTITY e \"e\">]><r>&e;</r>",
                "<a><a><a><a><a><a><a><a><a><a><a><a><a><a><a><a><a/></a></a></a></a></a></a></a></a></a></a></a></a></a></a></a></a>",
        };

        for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
                assert_null(cloud_xml_to_json(rows[i], strlen(rows[i])));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(elements_become_objects_arrays_and_strings),
                cmocka_unit_test(other_documents_are_rejected),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
