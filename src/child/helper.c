/* What each program that havend starts does before its own work: it tells its release to who asks, and to the
 * log when the havend that has started it is of another one. That happens between the installation of a
 * release and 'haven restart': a havend that runs on starts what is installed now. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define CORE_FD 3 /* most helpers speak with the core over it */

static int is_socket(int fd)
{
        struct stat st;

        return fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode);
}

/* Before main(), so that no program can forget it; the C library gives it main()'s arguments. */
__attribute__((constructor)) static void tell_release(int argc, char **argv)
{
        const char *release = getenv("HAVEN_RELEASE"); /* child.c */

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
