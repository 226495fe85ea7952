/* Formats the headers and the body of a mail for haven-alert. */
#include "monitor/alert/mail_format.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ENCODED_WORD_BYTES 45 /* Bytes of text per RFC 2047 encoded word (at most 75 characters). */

/* Writes `text` with control characters replaced by spaces, so that a header value never contains a line
 * break. */
static void write_sanitized(FILE *to, const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                fputc(iscntrl((unsigned char)text[i]) ? ' ' : text[i], to);
}

static void write_header(FILE *to, const char *name, const char *value)
{
        fprintf(to, "%s: ", name);
        write_sanitized(to, value, strlen(value));
        fputs("\r\n", to);
}

static bool is_ascii(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if ((unsigned char)text[i] >= 0x80)
                        return false;
        return true;
}

static void write_base64(FILE *to, const char *text, size_t n)
{
        static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

        for (size_t i = 0; i < n; i += 3) {
                unsigned a = (unsigned char)text[i], b = i + 1 < n ? (unsigned char)text[i + 1] : 0,
                         c = i + 2 < n ? (unsigned char)text[i + 2] : 0;
                fprintf(to, "%c%c%c%c", digits[a >> 2], digits[(a & 3) << 4 | b >> 4],
                        i + 1 < n ? digits[(b & 15) << 2 | c >> 6] : '=', i + 2 < n ? digits[c & 63] : '=');
        }
}

/* Writes `text` as RFC 2047 encoded words in base64, one per line, without splitting a UTF-8 character. */
static void write_encoded_words(FILE *to, const char *text, size_t left)
{
        const char *before = "=?UTF-8?B?";

        while (left > 0) {
                size_t n = left < ENCODED_WORD_BYTES ? left : ENCODED_WORD_BYTES;
                while (n > 1 && n < left && ((unsigned char)text[n] & 0xc0) == 0x80)
                        n--;
                fputs(before, to);
                write_base64(to, text, n);
                fputs("?=", to);
                before = "\r\n =?UTF-8?B?";
                text += n;
                left -= n;
        }
}

static void write_subject(FILE *to, const char *text)
{
        if (is_ascii(text, strlen(text))) {
                write_header(to, "Subject", text);
                return;
        }
        fputs("Subject: ", to);
        write_encoded_words(to, text, strlen(text));
        fputs("\r\n", to);
}

/* Returns true if `text` can be a display name without quotes: it has only atom characters (RFC 5322 3.2.3)
 * and spaces. */
static bool needs_no_quotes(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (!isalnum((unsigned char)text[i]) && !strchr("!#$%&'*+-/=?^_`{|}~ ", text[i]))
                        return false;
        return true;
}

static void write_quoted(FILE *to, const char *text, size_t n)
{
        fputc('"', to);
        for (size_t i = 0; i < n; i++) {
                if (text[i] == '"' || text[i] == '\\')
                        fputc('\\', to);
                write_sanitized(to, text + i, 1);
        }
        fputc('"', to);
}

/* Writes the display name that precedes an address, encoded or quoted as necessary. */
static void write_display_name(FILE *to, const char *name, size_t n)
{
        if (n >= 2 && name[0] == '"' && name[n - 1] == '"') {
                name++;
                n -= 2;
        }
        if (!is_ascii(name, n))
                write_encoded_words(to, name, n);
        else if (needs_no_quotes(name, n))
                write_sanitized(to, name, n);
        else
                write_quoted(to, name, n);
}

static void write_address(FILE *to, const char *address)
{
        const char *open = strrchr(address, '<');
        size_t n = open ? (size_t)(open - address) : 0;

        while (n > 0 && isspace((unsigned char)address[n - 1]))
                n--;
        if (n > 0) {
                write_display_name(to, address, n);
                fputc(' ', to);
                address = open;
        }
        write_sanitized(to, address, strlen(address));
}

/* Writes a single To header for all recipients (RFC 5322 3.6), with one recipient per line. */
static void write_recipients(FILE *to, const json_t *addresses)
{
        const json_t *address;
        size_t i;

        json_array_foreach(addresses, i, address)
        {
                fputs(i == 0 ? "To: " : ",\r\n ", to);
                write_address(to, json_string_value(address));
        }
        if (json_array_size(addresses) > 0)
                fputs("\r\n", to);
}

static void write_body(FILE *to, const char *body)
{
        for (; *body; body++) {
                if (*body == '\n')
                        fputc('\r', to);
                if (*body == '\n' || *body == '\t' || !iscntrl((unsigned char)*body))
                        fputc(*body, to);
        }
}

char *mail_format_message(const struct mail *m, size_t *ret_size)
{
        char *mail = NULL, text[512];
        FILE *to = open_memstream(&mail, ret_size);
        time_t now = time(NULL);
        struct tm tm;

        if (!to)
                abort();
        strftime(text, sizeof(text), "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &tm));
        write_header(to, "Date", text);
        fputs("From: ", to);
        write_address(to, m->from);
        fputs("\r\n", to);
        write_recipients(to, m->to);
        snprintf(text, sizeof(text), "<haven.%s@%s>", m->id, m->cluster);
        write_header(to, "Message-ID", text);
        write_subject(to, m->subject);
        write_header(to, "Auto-Submitted", "auto-generated");
        write_header(to, "X-Haven-Cluster", m->cluster);
        write_header(to, "MIME-Version", "1.0");
        write_header(to, "Content-Type", "text/plain; charset=utf-8");
        write_header(to, "Content-Transfer-Encoding", "8bit");
        fputs("\r\n", to);
        write_body(to, m->body);
        fclose(to);
        return mail;
}

const char *mail_format_envelope_address(const char *address, char to[static ENVELOPE_ADDRESS_SIZE])
{
        const char *open = strrchr(address, '<'), *from = open ? open + 1 : address;

        snprintf(to, ENVELOPE_ADDRESS_SIZE, "<%.*s>", (int)strcspn(from, "> \t"), from);
        return to;
}
