/* Builds the webhook messages for chat services. haven-core passes them to haven-alert, which posts them. */
#include "monitor/alert/chat_format.h"

#include "base/json_map.h"
#include "base/system/memory_file.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The limits keep a message within the size that each chat service accepts. One notification has at most
 * about 750 characters. Discord accepts 4096 characters in an embed, Mattermost 16383 in a post, and Teams 28
 * KB including the surrounding JSON. */
size_t chat_max_batch_size(enum webhook_style style)
{
        return style == WEBHOOK_DISCORD ? 5 : style == WEBHOOK_TEAMS ? 15 : 20;
}

/* Writes `text` for use inside a Markdown code block. Replaces backticks, which would end the block, and the
 * characters that the chat service interprets even inside a code block. */
static void write_escaped(FILE *to, enum webhook_style style, const char *text)
{
        for (; *text != '\0'; text++) {
                if (*text == '`')
                        fputc('\'', to);
                else if (*text == '<' && style == WEBHOOK_GOOGLE_CHAT)
                        /* Google Chat has no escape for '<', which can begin a mention. */
                        fputs("\u2039", to);
                else if (*text == '<' && style == WEBHOOK_SLACK)
                        fputs("&lt;", to);
                else if (*text == '>' && style == WEBHOOK_SLACK)
                        fputs("&gt;", to);
                else if (*text == '&' && style == WEBHOOK_SLACK)
                        fputs("&amp;", to);
                else
                        fputc(*text, to);
        }
}

static void write_notification(FILE *to, enum webhook_style style, const struct notification *n, bool alone)
{
        char when[NOTIFICATION_TIME_SIZE];

        if (!alone) {
                fprintf(to, "%s: ", config_alert_event_name(n->event));
                write_escaped(to, style, n->subject[0] != '\0' ? n->subject : n->kind);
                fputc('\n', to);
        }
        write_escaped(to, style, n->text);
        fprintf(to, "%sreported by %s, %s\n", n->text[0] != '\0' ? "\n" : "", n->node,
                notification_format_time(n->wall_us, when));
}

/* Builds a Markdown message with `subject` as inline code and `body` as a code block. */
static json_t *build_markdown_message(enum webhook_style style, const char *subject, const char *body)
{
        json_t *message = json_object();
        char *text = nullptr;

        if (style == WEBHOOK_DISCORD) {
                json_t *block = json_object();

                if (asprintf(&text, "```\n%s```", body) == -1)
                        abort();
                alert_json_set(block, "description", text);
                json_object_set_new(message, "embeds", json_pack("[o]", block));
                json_object_set_new(message, "allowed_mentions", json_pack("{s:[]}", "parse"));
                free(text);
        }
        if (asprintf(&text, style == WEBHOOK_DISCORD ? "`%s`" : "`%s`\n```\n%s```", subject, body) == -1)
                abort();
        alert_json_set(message, style == WEBHOOK_DISCORD ? "content" : "text", text);
        free(text);
        return message;
}

/* Builds an Adaptive Card for Teams. Each line becomes a RichTextBlock of its own, because Teams interprets
 * no markup in such a block, not even a newline. */
static json_t *build_teams_card(const char *subject, char *body)
{
        json_t *lines = json_array(), *message = json_object();

        json_array_append_new(lines, json_pack("{s:s,s:[{s:s,s:o,s:s}]}", "type", "RichTextBlock", "inlines",
                                               "type", "TextRun", "text", json_string_sanitized(subject),
                                               "weight", "Bolder"));
        for (char *rest = body, *line; (line = strsep(&rest, "\n")) != nullptr;)
                if (line[0] != '\0')
                        json_array_append_new(lines,
                                              json_pack("{s:s,s:s,s:[{s:s,s:o}]}", "type", "RichTextBlock",
                                                        "spacing", "None", "inlines", "type", "TextRun",
                                                        "text", json_string_sanitized(line)));
        alert_json_set(message, "type", "message");
        alert_json_set(message, "summary", subject);
        alert_json_set(message, "text", subject); /* For legacy Teams connectors, which ignore the card. */
        json_object_set_new(message, "attachments",
                            json_pack("[{s:s,s:{s:s,s:s,s:o}}]", "contentType",
                                      "application/vnd.microsoft.card.adaptive", "content", "type",
                                      "AdaptiveCard", "version", "1.2", "body", lines));
        return message;
}

json_t *chat_build_payload(enum webhook_style style, const char *subject, const struct notification *n,
                           size_t count)
{
        char *head = nullptr, *body = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&head, &size);

        assert(style != WEBHOOK_HAVEN && count > 0);
        write_escaped(to, style, subject);
        fclose(to);
        to = memory_stream_open(&body, &size);
        for (size_t i = 0; i < count; i++)
                write_notification(to, style, &n[i], count == 1);
        fclose(to);
        json_t *message = style == WEBHOOK_TEAMS ? build_teams_card(subject, body)
                                                 : build_markdown_message(style, head, body);
        free(head);
        free(body);
        return message;
}
