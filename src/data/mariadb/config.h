/* config.h - what a MariaDB server's option files say, and where its programs are. */
#pragma once

#include "data/talk.h"

struct maria_config {
        char file[DATA_PATH];      /* option file; "": none is there */
        char socket[108];          /* where the server listens on this machine */
        char log_bin[DATA_PATH];   /* whole path of the binary log, without ".000001" */
        char log_index[DATA_PATH]; /* path of its index file */
        char log_error[DATA_PATH]; /* "": what it says goes to where we start it */
        char address[DATA_TEXT];   /* bind-address; "": all */
        char outside[DATA_TEXT];   /* an option that keeps a part of the data in another place; "": none */
        char unlogged[DATA_TEXT];  /* an option that leaves changes out of the binary log; "": none */
        uint16_t port;
        bool expires;     /* they say how long binary logs are kept */
        bool events;      /* and that the server's own schedule runs */
        unsigned workers; /* threads that execute what comes from an owner */
        bool galera;
        char log_engine[32]; /* binlog-storage-engine; "": the binary log is files of its own */
};

/* Reads the files by the server's own program for it. 0, or a negative errno and `why` in words. */
int maria_config_read(const struct data_settings *s, struct maria_config *ret_config,
                      char why[static DATA_TEXT]);

/* The command line cannot cancel some options, such as binlog_do_db. If the option files contain any, this writes all
 * other options to `path` and returns 1. Returns 0 if there are none, or a negative errno and `why`. Updates
 * config->unlogged. */
int maria_config_filter(const struct data_settings *s, struct maria_config *config, const char *path,
                        char why[static DATA_TEXT]);

/* Finds one of the server's programs, by its first name that is there. False: none, and `why` says so. */
bool maria_program(const struct data_settings *s, const char *const names[], char path[static DATA_PATH],
                   char why[static DATA_TEXT]);
