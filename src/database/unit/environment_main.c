/* haven-unit-env PROGRAM [ARGUMENT...] runs haven-unit without the environment of a database server's unit.
 *
 * systemd starts some commands of such a unit as root, although the server's account may be able to write its
 * EnvironmentFile=. This program is linked statically, so no dynamic loader obeys those variables. It passes them on in a
 * file, which haven-unit reads after it has given up root. */
#include "database/unit/protocol.h"

#include <err.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

int main(int argc, char **argv)
{
        char variable[64];
        int fd = memfd_create("environment", 0);

        if (argc < 2)
                errx(2, "this program is started by systemd, and cannot be run manually");
        if (fd == -1)
                err(UNIT_FAILURE, "cannot create a file for the environment");
        for (char **e = environ; *e != nullptr; e++)
                if (write(fd, *e, strlen(*e) + 1) != (ssize_t)strlen(*e) + 1)
                        err(UNIT_FAILURE, "cannot save the environment");
        snprintf(variable, sizeof(variable), UNIT_ENVIRONMENT_FD "=%d", fd);
        execve(argv[1], argv + 1, (char *[]){variable, nullptr});
        err(UNIT_FAILURE, "cannot run %s", argv[1]);
}
