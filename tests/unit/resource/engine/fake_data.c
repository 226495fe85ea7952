/* fake_data.c - speaks as haven-data does, for a server that is a file in the data directory.
 *
 * DIR/server holds the epoch in which it leads, DIR/left the one that it has left last. DIR/log gets a line
 * for each change. These files make it behave otherwise while they are there: "crash" ends the server (once),
 * "deaf" keeps it from stopping, "slow" from leading, "exit" ends this program (once). "before" is a server from
 * before haven, which serves until there is an owner. */
#include "base/file.h"
#include "database/protocol.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define TALK 3

static struct data_decoded_message heard;
static struct data_settings settings;
static struct data_desired_state want = {.owner = DATA_NO_NODE};
static uint64_t obeyed;

static const char *path_of(const char *name)
{
        static char path[DATA_PATH_SIZE + 32];

        snprintf(path, sizeof(path), "%s/%s", settings.data, name);
        return path;
}

static bool flagged(const char *name)
{
        return access(path_of(name), F_OK) == 0;
}

static struct epoch epoch_in(const char *name)
{
        char text[DATA_EPOCH_TEXT_SIZE] = "";
        struct epoch e = {0};
        ssize_t n = file_read(path_of(name), text, sizeof(text) - 1);

        text[n < 0 ? 0 : n] = '\0';
        data_epoch_parse(text, &e);
        return e;
}

static void write_epoch(const char *name, struct epoch e)
{
        char text[DATA_EPOCH_TEXT_SIZE];

        data_epoch_format(e, text);
        (void)file_replace(path_of(name), text, strlen(text), 0644);
}

static void note(const char *what)
{
        FILE *log = fopen(path_of("log"), "ae");

        fprintf(log, "%s\n", what);
        fclose(log);
}

static void end_server(const char *why)
{
        write_epoch("left", epoch_in("server"));
        unlink(path_of("server"));
        note(why);
}

static void step(void)
{
        char text[64], epoch[DATA_EPOCH_TEXT_SIZE];
        bool leads = flagged("server");

        if (flagged("crash")) {
                unlink(path_of("crash"));
                end_server("crash");
        } else if (want.goal == DATA_GOAL_PRIMARY && !leads && !flagged("slow") &&
                   epoch_compare(want.epoch, epoch_in("left")) > 0) {
                write_epoch("server", want.epoch);
                snprintf(text, sizeof(text), "lead %s waiting for %llx", data_epoch_format(want.epoch, epoch),
                         (unsigned long long)want.wait);
                note(text);
        } else if (want.goal != DATA_GOAL_PRIMARY && leads && !flagged("deaf")) {
                end_server(want.goal == DATA_GOAL_DOWN ? "down" : "follow");
        }
        if (want.owner != DATA_NO_NODE && !flagged("deaf"))
                unlink(path_of("before"));
        obeyed = want.order;
}

static void tell(void)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        bool before = flagged("before");
        struct data_observed_state is = {.role = flagged("server") || before   ? DATA_ROLE_PRIMARY
                                                 : want.goal == DATA_GOAL_DOWN ? DATA_ROLE_DOWN
                                                                               : DATA_ROLE_REPLICA,
                                         .epoch = epoch_in("server"),
                                         .left = epoch_in("left"),
                                         .data = before ? DATA_REPLICA_UNVERIFIED : DATA_REPLICA_VERIFIED,
                                         .position = 7,
                                         .waits = want.wait,
                                         .order = obeyed};

        send(TALK, text, data_observed_state_encode(&settings, &is, text, sizeof(text)),
             MSG_DONTWAIT | MSG_NOSIGNAL);
}

static bool hear(int flags)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        ssize_t n = recv(TALK, text, sizeof(text), flags);

        if (n == 0)
                exit(EXIT_SUCCESS);
        if (n < 0)
                return false;
        switch (data_message_decode(settings.data[0] ? &settings : nullptr, text, (size_t)n, &heard)) {
        case DATA_MESSAGE_SETTINGS: settings = heard.settings; break;
        case DATA_MESSAGE_DESIRED_STATE: want = heard.desired; break;
        default: note(heard.error);
        }
        return true;
}

int main(void)
{
        struct pollfd talk = {.fd = TALK, .events = POLLIN};

        hear(0);
        for (;;) {
                while (hear(MSG_DONTWAIT))
                        ;
                if (flagged("exit")) {
                        unlink(path_of("exit"));
                        exit(3);
                }
                if (want.order)
                        step();
                tell();
                poll(&talk, 1, 20);
        }
}
