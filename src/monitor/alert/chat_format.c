/* Builds the webhook messages for chat services. haven-core passes them to haven-alert, which posts them. */
#include "monitor/alert/chat_format.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The limits keep a message within the size that each chat service accepts. One notification has at most
 * about 500 characters. Discord accepts 4096 characters in an embed, Mattermost 16383 in a post, and Teams 28
 * KB including the surrounding JSON. */
size_t chat_most(enum webhook_style style)
{
        return style == WEBHOOK_DISCORD ? 7 : style == WEBHOOK_TEAMS ? 15 : 25;
}

/* Writes `text` for use inside a Markdown code block. Replaces backticks, which would end the block, and the
 * characters that the chat service interprets even inside a code block. */
static void put(FILE *to, enum webhook_style style, const char *text)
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

static void put_notice(FILE *to, enum webhook_style style, const struct notice *n, bool alone)
{
        char when[NOTICE_TIME];

        if (!alone) {
                fprintf(to, "%s: ", alert_on_name(n->on));
                put(to, style, n->subject[0] != '\0' ? n->subject : n->kind);
                fputc('\n', to);
        }
        put(to, style, n->text);
        fprintf(to, "%sreported by %s, %s\n", n->text[0] != '\0' ? "\n" : "", n->node,
                notice_time(n->wall_us, when));
}

static void set_text(json_t *object, const char *key, const char *text)
{
        json_object_set_new(object, key, notice_json_text(text));
}

/* Builds a Markdown message with `subject` as inline code and `body` as a code block. */
static json_t *marked(enum webhook_style style, const char *subject, const char *body)
{
        json_t *message = json_object();
        char *text = NULL;

        if (style == WEBHOOK_DISCORD) {
                json_t *block = json_object();

                if (asprintf(&text, "```\n%s```", body) == -1)
                        abort();
                set_text(block, "description", text);
                json_object_set_new(message, "embeds", json_pack("[o]", block));
                json_object_set_new(message, "allowed_mentions", json_pack("{s:[]}", "parse"));
                free(text);
        }
        if (asprintf(&text, style == WEBHOOK_DISCORD ? "`%s`" : "`%s`\n```\n%s```", subject, body) == -1)
                abort();
        set_text(message, style == WEBHOOK_DISCORD ? "content" : "text", text);
        free(text);
        return message;
}

/* Builds an Adaptive Card for Teams. Each line becomes a RichTextBlock of its own, because Teams interprets
 * no markup in such a block, not even a newline. */
static json_t *card(const char *subject, char *body)
{
        json_t *lines = json_array(), *message = json_object();

        json_array_append_new(lines,
                              json_pack("{s:s,s:[{s:s,s:o,s:s}]}", "type", "RichTextBlock", "inlines", "type",
                                        "TextRun", "text", notice_json_text(subject), "weight", "Bolder"));
        for (char *rest = body, *line; (line = strsep(&rest, "\n")) != NULL;)
                if (line[0] != '\0')
                        json_array_append_new(lines,
                                              json_pack("{s:s,s:s,s:[{s:s,s:o}]}", "type", "RichTextBlock",
                                                        "spacing", "None", "inlines", "type", "TextRun",
                                                        "text", notice_json_text(line)));
        set_text(message, "type", "message");
        set_text(message, "summary", subject);
        set_text(message, "text", subject); /* For legacy Teams connectors, which ignore the card. */
        json_object_set_new(message, "attachments",
                            json_pack("[{s:s,s:{s:s,s:s,s:o}}]", "contentType",
                                      "application/vnd.microsoft.card.adaptive", "content", "type",
                                      "AdaptiveCard", "version", "1.2", "body", lines));
        return message;
}

json_t *chat_json(enum webhook_style style, const char *cluster, const struct notice *n, size_t count)
{
        char *subject = notices_subject(cluster, n, count), *head = NULL, *body = NULL;
        size_t size;
        FILE *to = open_memstream(&head, &size);

        assert(style != WEBHOOK_HAVEN && count > 0);
        if (to == NULL)
                abort();
        put(to, style, subject);
        fclose(to);
        to = open_memstream(&body, &size);
        if (to == NULL)
                abort();
        for (size_t i = 0; i < count; i++)
                put_notice(to, style, &n[i], count == 1);
        fclose(to);
        json_t *message = style == WEBHOOK_TEAMS ? card(subject, body) : marked(style, head, body);
        free(subject);
        free(head);
        free(body);
        return message;
}
