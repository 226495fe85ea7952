/* Startup code that is linked into each program that havend starts. It implements --version, and logs a
 * warning if the program was started by a havend of a different release. That happens between the
 * installation of a release and `haven restart`, because the running havend starts the newly installed
 * helpers. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define CORE_FD 3 /* Most helpers communicate with haven-core through this descriptor. */

static int is_socket(int fd)
{
        struct stat st;

        return fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode);
}

/* Runs as a constructor before main(), so that no program can omit the check. The C library passes the
 * arguments of main() to constructors. */
__attribute__((constructor)) static void check_helper_version(int argc, char **argv)
{
        const char *release = getenv("HAVEN_RELEASE"); /* The parent's haven version, which child.c sets. */

        if (argc == 2 && strcmp(argv[1], "--version") == 0) {
                printf("%s %s\n", program_invocation_short_name, HAVEN_VERSION);
                exit(fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
        }
        if (release ? strcmp(release, HAVEN_VERSION) == 0 : !is_socket(CORE_FD))
                return;
        fprintf(stderr,
                "%s %s was started by havend %s; run 'haven restart' to switch havend to the installed "
                "release\n",
                program_invocation_short_name, HAVEN_VERSION, release ? release : "of an earlier release");
}
