/* `haven checks --try`: runs one health check in a real haven-checker process, and prints the result. Does
 * not require a running havend. */
#include "tools/cli/cli.h"

#include "base/duration.h"
#include "config/output/secret.h"
#include "tools/cli/probe_once.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        fprintf(stderr, "haven: %s\n", text);
}

/* Parses a single check by wrapping it in a minimal configuration. */
static struct config *parse_check_section(const char *text)
{
        char *whole = NULL;
        struct config *c;

        if (asprintf(&whole,
                     "cluster try { } node here { address = 192.0.2.1 } group try { nodes = here "
                     "process try { command = /bin/true } check %s }",
                     text) == -1)
                abort();
        c = config_parse(whole, "--try", on_config_error, NULL);
        free(whole);
        return c;
}

static const char *probe_result_text(enum probe_status finding)
{
        switch (finding) {
        case PROBE_SUCCEEDED: return "works";
        case PROBE_FAILED: return "broken";
        case PROBE_INCONCLUSIVE: return "unknown";
        }
        return "unknown";
}

static void print_probe_report(const struct config_check *check, const struct checker_packet *report,
                               bool as_json)
{
        const struct probe_outcome o = report->outcome;
        char target[CHECK_TARGET_SIZE], text[REASON_TEXT_SIZE], took[DURATION_TEXT_SIZE];
        const char *finding = probe_result_text(reason_to_probe_status(o.reason));

        config_check_format_target(check, target);
        cli_format_probe_report(check, report, text);
        if (as_json) {
                json_t *j = json_pack("{s:s, s:s, s:s, s:s, s:i, s:I, s:s, s:s}", "kind",
                                      config_check_type_name(check->type), "target", target, "finding",
                                      finding, "reason", reason_name(o.reason), "detail", o.detail, "took_us",
                                      (json_int_t)o.duration.us, "said", report->message, "text", text);
                json_dumpf(j, stdout, JSON_INDENT(2));
                putchar('\n');
                json_decref(j);
                return;
        }
        if (reason_to_probe_status(o.reason) == PROBE_FAILED)
                printf("check failed after %s: ", duration_format(o.duration, took));
        else if (reason_to_probe_status(o.reason) == PROBE_INCONCLUSIVE)
                fputs("check has no result: ", stdout);
        fputs(text, stdout);
        if (check->type == CHECK_HTTP && o.reason == REASON_OK)
                printf(", status %d", o.detail);
        putchar('\n');
}

enum cli_status command_try_check(const char *text, bool as_json)
{
        struct config *c = parse_check_section(text);
        struct checker_packet report = {0};

        if (!c)
                return CLI_FAILED;
        secret_register_for_redaction(c);
        struct config_check *check = &c->group[0].check[0];
        enum cli_status status = CLI_FAILED;
        int error = cli_probe_once(check, &report);
        if (error == -EPIPE || error == -ECONNRESET)
                cli_fail("haven-checker exited before the check had a result; run the command again");
        else if (error == -ETIMEDOUT || error == -EBADMSG)
                cli_fail(
                        "no response from haven-checker: %s; the check was not completed; run the command again",
                        strerror(-error));
        else if (error)
                cli_fail("cannot run haven-checker: %s; check that haven is installed completely",
                         strerror(-error));
        else
                print_probe_report(check, &report, as_json);
        if (!error && reason_to_probe_status(report.outcome.reason) == PROBE_SUCCEEDED)
                status = CLI_OK;
        config_free(c);
        return status;
}
