/* Lets a program test its own configuration on a standby node. */
#include "monitor/inspect/inspect.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define TEST_TIMEOUT span_s(15)
#define WORDS_MAX    128

struct known_program {
        const char *names; /* The names of the executable or, with a leading '@', of the unit. */
        /* The test: either an option for the program's own command line, or a tool. The tool gets the
         * program's -c argument, after `option` if that is set. */
        const char *tool, *option;
        /* The configuration. A relative name is in the directory of the file on the command line. */
        const char *config[6];
};

static const struct known_program known_programs[] = {
        {"nginx openresty", nullptr, "-tq", {"/etc/nginx/nginx.conf"}},
        {"haproxy", nullptr, "-c", {nullptr}},
        {"php-fpm", nullptr, "-t", {"php.ini", "conf.d", "/etc/php-fpm.conf", "/etc/php.ini", "/etc/php.d"}},
        {"httpd apache2",
         nullptr,
         "-t",
         {"/etc/httpd/conf", "/etc/httpd/conf*.d", "/etc/apache2/apache2.conf"}},
        {"apachectl apache2ctl",
         "/usr/sbin/apachectl configtest",
         nullptr,
         {"/etc/apache2/apache2.conf", "/etc/apache2/envvars"}},
        {"named", "named-checkconf", nullptr, {"/etc/bind", "/etc/named.conf", "/etc/named"}},
        {"unbound", "unbound-checkconf", nullptr, {"/etc/unbound"}},
        {"postfix postmulti @postfix.service", "postconf -n", "-c", {"/etc/postfix"}},
        {"dovecot", "doveconf -n", "-c", {"/etc/dovecot"}},
};

static const struct known_program *find_known_program(const struct program *p)
{
        const char *program = basename(string_at(p->argv, 0));
        char unit[160];

        if (text_starts_with(program, "php-fpm")) /* Debian appends the version. */
                program = "php-fpm";
        text_format(unit, sizeof(unit), "@%s", json_get_string(p->unit, "Id"));
        for (size_t i = 0; program[0] && i < ARRAY_SIZE(known_programs); i++)
                if (text_has_word(known_programs[i].names, program) ||
                    text_has_word(known_programs[i].names, unit))
                        return &known_programs[i];
        return nullptr;
}

const char *const *program_config_paths(const struct program *p)
{
        const struct known_program *known = find_known_program(p);

        return known ? known->config : nullptr;
}

/* Returns the default test of a well-known program, or NULL. */
static json_t *build_default_test(const struct program *p)
{
        const struct known_program *known = find_known_program(p);
        char words[64], *rest;

        /* The files of a program with its own root directory are elsewhere. BIND changes it with -t. */
        if (!known || json_get_string(p->unit, "RootDirectory")[0] ||
            json_get_string(p->unit, "RootImage")[0] || (known->tool && inspect_list_contains(p->argv, "-t")))
                return nullptr;
        if (!known->tool) {
                json_t *argv = json_copy(p->argv);
                json_array_insert_new(argv, 1, json_string(known->option));
                return argv;
        }
        json_t *argv = json_array();
        text_copy(words, sizeof(words), known->tool);
        for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(nullptr, " ", &rest))
                json_array_append_new(argv, json_string(word));
        for (size_t i = 1; i + 1 < json_array_size(p->argv); i++) {
                if (strcmp(string_at(p->argv, i), "-c") != 0)
                        continue;
                if (known->option)
                        json_array_append_new(argv, json_string(known->option));
                json_array_append(argv, json_array_get(p->argv, i + 1));
        }
        return argv;
}

/* --- Running the test --- */

/* A test might create log files, so it must run as the program's user. */
static struct {
        uid_t uid;
        gid_t gid, groups[64];
        int group_count;
        const char *directory;
} identity;
static int errors_fd;

static bool find_identity(const struct program *p)
{
        const char *user = p->unit ? json_get_string(p->unit, "User") : json_get_string(p->settings, "user");
        const struct passwd *account = user[0] ? getpwnam(user) : nullptr;
        const struct group *group = getgrnam(json_get_string(p->unit, "Group"));

        identity.directory = p->unit ? json_get_string(p->unit, "WorkingDirectory")
                                     : json_get_string(p->settings, "directory");
        identity.uid = account ? account->pw_uid : getuid();
        if (!account)
                return !user[0] && !json_get_bool(p->unit, "DynamicUser");
        identity.gid = group ? group->gr_gid : account->pw_gid;
        identity.group_count = ARRAY_SIZE(identity.groups);
        return getgrouplist(user, identity.gid, identity.groups, &identity.group_count) >= 0;
}

static void prepare_test(void)
{
        (void)dup2(errors_fd, STDERR_FILENO);
        if (identity.uid != getuid() && (setgroups((size_t)identity.group_count, identity.groups) == -1 ||
                                         setgid(identity.gid) == -1 || setuid(identity.uid) == -1))
                _exit(EXIT_FAILURE);
        if (identity.directory[0] == '/' && chdir(identity.directory) == -1)
                return; /* The directory might be on a file system of the group. */
}

static int run_test(const struct program *p, const json_t *command, struct child_run *run)
{
        char *const defaults[] = {(char *)CHILD_PATH_VARIABLE, (char *)"LC_ALL=C", nullptr};
        char *argv[WORDS_MAX + 1] = {0}, *environment[WORDS_MAX + ARRAY_SIZE(defaults)] = {0};
        size_t count = 0;
        const char *name;
        json_t *value;

        for (size_t i = 0; i < json_array_size(command) && i < WORDS_MAX; i++)
                argv[i] = (char *)string_at(command, i);
        json_object_foreach (p->environment, name, value) {
                if (count < WORDS_MAX &&
                    asprintf(&environment[count++], "%s=%s", name, json_string_value(value)) < 0)
                        abort();
        }
        memcpy(environment + count, defaults, sizeof(defaults));
        run->argv = argv;
        run->env = environment;
        errors_fd = memfd_create("errors", MFD_CLOEXEC);
        int error = child_run(run);
        /* Standard output is quoted only if there is no error message, because it can hold the configuration. */
        ssize_t n = pread(errors_fd, run->output, run->size - 1, 0);
        if (n > 0)
                run->output[n] = '\0';
        cleanup_close(&errors_fd);
        run->argv = run->env = nullptr;
        while (count > 0)
                free(environment[--count]);
        return error;
}

/* nginx -t leaves an empty PID file behind, which log rotation would take for that of a running server. */
static void remove_empty_pid_file(const struct program *p)
{
        const char *path = json_get_string(p->unit, "PIDFile");
        struct stat st;

        if (lstat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0)
                unlink(path);
}

/* Returns whether a default test may have failed only because the group does not run on this node, or because
 * the test lacks privileges that systemd would grant. */
static bool is_inconclusive(const struct inspection *in, const struct program *p, const char *output)
{
        const json_t *provided = json_object_get(in->request, "provided");
        const json_t *first = json_array_get(json_object_get(p->unit, "ExecStartPre"), 0);
        bool is_prepared = (json_get_bool(p->settings, "after_program") && !strstr(output, "/var/log/")) ||
                           (first && strcmp(string_at(first, 0), string_at(p->argv, 0)) != 0);
        bool lacks_file = strstr(output, "No such file") || strstr(output, "does not exist");

        for (size_t i = 0; i < json_array_size(provided); i++)
                if (strstr(output, string_at(provided, i)))
                        return true;
        return strstr(output, "Cannot assign requested address") || strstr(output, "/run/") ||
               (identity.uid != 0 && strstr(output, "Permission denied")) ||
               (lacks_file &&
                (json_get_bool(p->settings, "after_mount") || (is_prepared && !strstr(output, "\"/etc/"))));
}

/* Returns the part of the output that explains the failure. */
static const char *skip_warnings(const char *output)
{
        for (const char *end; (end = strchr(output, '\n')) && end[1]; output = end + 1) {
                char line[256];
                text_format(line, sizeof(line), "%.*s", (int)(end - output), output);
                if (!strcasestr(line, "[warn") && !strcasestr(line, "warning:") &&
                    !strstr(line, "[NOTICE]") && !strstr(line, "AH00558"))
                        break;
        }
        return output;
}

/* Removes the time and the process ID from a message, so that the cause stays the same between tests. */
static const char *skip_log_prefix(const char *line)
{
        if (line[0] == '[' && line[1] >= '0' && line[1] <= '9' && strstr(line, "] "))
                return strstr(line, "] ") + 2;
        const char *first = line + strcspn(line, "]\n"), *colon = strstr(first, ": ");

        return *first == ']' && colon && (size_t)(colon - first) <= strspn(first, "] 0123456789#()")
                       ? colon + 2
                       : line;
}

void inspect_test_configuration(struct inspection *in, const struct program *p)
{
        json_auto_t *command = json_incref(json_object_get(p->settings, "test"));
        bool is_default = !command;
        char output[4096];
        struct child_run run = {.search_path = true,
                                .limit = TEST_TIMEOUT,
                                .prepare = prepare_test,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};

        if (is_default)
                command = build_default_test(p);
        if (!command || !find_identity(p))
                return;
        const char *name = basename(string_at(command, 0));
        if (json_array_size(command) > WORDS_MAX || json_object_size(p->environment) > WORDS_MAX)
                inspect_report_skipped(in, p->object, "the test %s gets only %d arguments and variables",
                                       name, WORDS_MAX);
        int error = run_test(p, command, &run);
        remove_empty_pid_file(p);
        if (error || run.exec_error)
                inspect_report(in, "service-test-unknown", p, nullptr,
                               "cannot run the configuration test %s: %s", name,
                               strerror(error ? -error : run.exec_error));
        else if (run.status == -1)
                inspect_report(in, "service-test-unknown", p, nullptr,
                               "the configuration test %s has not ended within 15 s", name);
        else if (run.status != 0 && !(is_default && is_inconclusive(in, p, skip_warnings(output))))
                inspect_report(in, "service-test-failed", p, nullptr, "the configuration test %s fails%s%s",
                               name, output[0] ? ": " : "", skip_log_prefix(skip_warnings(output)));
}
