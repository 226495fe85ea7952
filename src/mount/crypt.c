#include "mount/layers.h"

#include "agent/agent.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAM   "/sbin/cryptsetup"
#define WRONG_KEY 2  /* its exit status */
#define WORDS_MAX 64 /* of the command that prints the key */

bool crypt_is_wanted(const struct work *w)
{
        return w->key[0] || w->key_command[0];
}

static void __attribute__((noreturn)) print_key(const struct work *w, int output)
{
        static char *env[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", NULL};
        char words[4096], *rest = words, *argv[WORDS_MAX + 1];
        size_t n = 0;

        text_copy(words, sizeof(words), w->key_command);
        while (rest && n < WORDS_MAX)
                argv[n++] = strsep(&rest, "\n");
        argv[n] = NULL;
        int null = open("/dev/null", O_RDWR);
        if (dup2(null, STDIN_FILENO) != -1 && dup2(output, STDOUT_FILENO) != -1)
                execve(argv[0], argv, env);
        fprintf(stderr, "%s: %s\n", argv[0], strerror(errno));
        _exit(127);
}

/* What it prints goes to cryptsetup, and nowhere else. Returns where that reads it; 0: the key is in a file. */
static int start_key_command(const struct work *w, pid_t *ret_pid)
{
        int key[2];

        *ret_pid = -1;
        if (!w->key_command[0])
                return 0;
        if (pipe2(key, O_CLOEXEC) == -1 || (*ret_pid = fork()) == -1)
                fail(AGENT_FAILED, "cannot run key-command: %s", strerror(errno));
        if (*ret_pid == 0)
                print_key(w, key[1]);
        close(key[1]);
        return key[0];
}

static void judge_key_command(const struct work *w, pid_t pid)
{
        int status = 0;

        while (pid != -1 && waitpid(pid, &status, 0) == -1 && errno == EINTR)
                ;
        if (pid != -1 && status != 0)
                fail(AGENT_FAILED, "cannot get the key for %s: key-command ended with %s %d", w->device,
                     WIFEXITED(status) ? "exit status" : "signal",
                     WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
}

void crypt_open(const struct work *w, const char *name)
{
        char said[SAID];
        char *argv[] = {PROGRAM,
                        "open",
                        "--type",
                        "luks",
                        (char *)w->device,
                        (char *)name,
                        w->key[0] ? "--key-file" : NULL,
                        (char *)w->key,
                        NULL};
        pid_t pid;

        if (access(PROGRAM, X_OK) == -1)
                fail(AGENT_NOT_INSTALLED, "%s is not installed; install the package cryptsetup-bin", PROGRAM);
        int key = start_key_command(w, &pid);
        int status = run_with(argv, key, said);
        if (key)
                close(key);
        if (status == 0)
                return;
        judge_key_command(w, pid);
        fail(status == WRONG_KEY ? AGENT_ARGUMENTS : AGENT_FAILED, "cannot open the encrypted device %s: %s",
             w->device, said[0] ? said : "cryptsetup printed no error message");
}

bool crypt_close(const char *name, char said[static SAID])
{
        char *argv[] = {PROGRAM, "close", (char *)name, NULL};

        return run(argv, said) == 0;
}
