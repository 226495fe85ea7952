/* What the webhooks of Slack and its like are given. */
#include "monitor/alert/chat_format.h"
#include "monitor/alert/delivery.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const struct notification one = {.event = ALERT_DOWN,
                                        .kind = "watch",
                                        .subject = "web:http@10.1.0.1",
                                        .text = "said ``` <!channel> & \"no\"",
                                        .node = "alpha",
                                        .wall_us = 1700000000000000};

#define HEAD "[shop] down: web:http@10.1.0.1"

static void expect(enum webhook_style style, const char *text)
{
        json_t *message = chat_build_payload(style, HEAD, &one, 1);
        char *made = json_dumps(message, JSON_COMPACT | JSON_SORT_KEYS);

        assert_string_equal(made, text);
        free(made);
        json_decref(message);
}

/* And a text calls nobody, ends no block and makes no link. */
static void each_service_gets_its_format(void **state)
{
#define SEEN "\\nreported by alpha, 2023-11-14T22:13:20Z"
        expect(WEBHOOK_SLACK,
               "{\"text\":\"`" HEAD "`\\n```\\nsaid ''' &lt;!channel&gt; &amp; \\\"no\\\"" SEEN "\\n```\"}");
        expect(WEBHOOK_MATTERMOST,
               "{\"text\":\"`" HEAD "`\\n```\\nsaid ''' <!channel> & \\\"no\\\"" SEEN "\\n```\"}");
        expect(WEBHOOK_GOOGLE_CHAT,
               "{\"text\":\"`" HEAD "`\\n```\\nsaid ''' \u2039!channel> & \\\"no\\\"" SEEN "\\n```\"}");
        expect(WEBHOOK_DISCORD,
               "{\"allowed_mentions\":{\"parse\":[]},\"content\":\"`" HEAD
               "`\",\"embeds\":[{\"description\":\"```\\nsaid ''' <!channel> & \\\"no\\\"" SEEN
               "\\n```\"}]}");
        expect(WEBHOOK_TEAMS,
               "{\"attachments\":[{\"content\":{\"body\":["
               "{\"inlines\":[{\"text\":\"" HEAD
               "\",\"type\":\"TextRun\",\"weight\":\"Bolder\"}],\"type\":\"RichTextBlock\"},"
               "{\"inlines\":[{\"text\":\"said ''' <!channel> & \\\"no\\\"\",\"type\":\"TextRun\"}],"
               "\"spacing\":\"None\",\"type\":\"RichTextBlock\"},"
               "{\"inlines\":[{\"text\":\"reported by alpha, 2023-11-14T22:13:20Z\",\"type\":\"TextRun\"}],"
               "\"spacing\":\"None\",\"type\":\"RichTextBlock\"}"
               "],\"type\":\"AdaptiveCard\",\"version\":\"1.2\"},"
               "\"contentType\":\"application/vnd.microsoft.card.adaptive\"}],"
               "\"summary\":\"" HEAD "\",\"text\":\"" HEAD "\",\"type\":\"message\"}");
}

static size_t length(enum webhook_style style, const struct notification *n)
{
        json_t *message = chat_build_payload(style, HEAD, n, chat_max_batch_size(style));
        const char *text = json_string_value(json_object_get(message, "text"));
        size_t size = 0;

        if (style == WEBHOOK_DISCORD)
                text = json_string_value(json_object_get(
                        json_array_get(json_object_get(message, "embeds"), 0), "description"));
        if (style == WEBHOOK_TEAMS) {
                char *all = json_dumps(message, 0);
                size = strlen(all);
                free(all);
        } else {
                size = strlen(text);
        }
        json_decref(message);
        return size;
}

/* As many as go into one message fit the limits of the service, however long they are. */
static void messages_fit_the_length_limits(void **state)
{
        static struct notification n[DELIVERY_BATCH_MAX];

        for (size_t i = 0; i < ARRAY_SIZE(n); i++) {
                n[i] = one;
                memset(n[i].subject, 's', sizeof(n[i].subject) - 1);
                memset(n[i].text, 't', sizeof(n[i].text) - 1);
                memset(n[i].node, 'n', sizeof(n[i].node) - 1);
        }
        assert_in_range(length(WEBHOOK_DISCORD, n), 1, 4096);
        assert_in_range(length(WEBHOOK_MATTERMOST, n), 1, 16383);
        assert_in_range(length(WEBHOOK_SLACK, n), 1, 40000);
        assert_in_range(length(WEBHOOK_GOOGLE_CHAT, n), 1, 32000);
        assert_in_range(length(WEBHOOK_TEAMS, n), 1, 28 * 1024);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_service_gets_its_format),
                cmocka_unit_test(messages_fit_the_length_limits),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
