/* Passes the plan of `haven teardown` to the other nodes, which then run that command themselves
 * (tools/cli/teardown/teardown.h). */
#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "state/paths.h"
#include "tools/admin/session.h"
#include "tools/cli/teardown/former.h"

#include <string.h>

/* Prints the names of the nodes that have accepted the plan. */
bool admin_teardown_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = admin_session_new(run_dir, why);

        if (!s)
                return false;
        (void)admin_session_connect(s, false, why);
        bool good = admin_session_request_all(
                s, json_pack("{s:s, s:O*}", "op", "leave", "teardown", json_object_get(a, "teardown")), why);
        for (int i = 0; i < s->count; i++)
                if (s->node[i].response)
                        puts(s->node[i].name);
        admin_session_free(s);
        return good;
}

/* The command stops havend, and so must run outside its unit. */
bool admin_leave_cluster(const json_t *plan, char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *record = json_pack("{s:o}", "teardown", json_deep_copy(plan));
        char program[PATH_SIZE];
        bool started;

        if (json_object_set_new(json_object_get(record, "teardown"), "is_leaving", json_true()) != 0)
                return admin_fail(why, "the request has no plan");
        auto_free char *text = json_dumps(record, JSON_INDENT(2));
        int error = file_replace(FORMER_PATH, text, strlen(text), 0600);
        if (error)
                return admin_fail(why, "cannot write %s: %s", FORMER_PATH, strerror(-error));
        if (path_find_program("haven", program) != 0)
                text_copy(program, sizeof(program), HAVEN_SBINDIR "/haven");
        auto_free char *output =
                admin_run_program((char *[]){"/usr/bin/env", "systemd-run", "--collect",
                                             "--description=haven teardown", program, "teardown", nullptr},
                                  &started);
        return started || admin_fail(why, "%s", output);
}
