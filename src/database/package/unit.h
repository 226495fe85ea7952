/* Runs the server in the systemd unit of its package (database/unit/protocol.h). Without systemd or such a unit, these
 * functions do nothing, and the server is a child of haven-data. */
#pragma once

#include "database/engine.h"

#define DATA_SUSPENSION_SIZE 64

/* Must be called before root privileges are dropped. Returns a descriptor to poll for data_unit_accept(), or -1. */
int data_unit_open(const char *engine, const struct data_settings *s, uid_t uid);
/* Reads the environment of the unit's last start. Must be called without root privileges. */
void data_unit_load_environment(void);
/* Takes control of the unit. Called after the engine has accepted the server. */
void data_unit_adopt(struct data_context *d);

const char *data_unit_name(void);

/* Keep the record of a suspended primary (suspension.h) for the next haven-data, until the node boots. */
void data_unit_save_suspension(const char *text);
void data_unit_read_suspension(char text[static DATA_SUSPENSION_SIZE]);

/* Sets d->unit_request and d->hold, and returns true if the unit has sent a request. */
bool data_unit_accept(struct data_context *d);
/* Answers the request if possible. Called after each iteration. */
void data_unit_respond(struct data_context *d);

/* Makes the unit's main process run the server. Returns its process ID, 0 without a unit, or a negative errno. */
pid_t data_unit_run(struct data_context *d, char *const argv[], char *const environment[]);

/* Returns the environment of the unit's last start, as consecutive strings that end with an empty one. */
char *data_unit_environment(void);
/* Returns the value of one of those variables, or NULL. */
const char *data_unit_getenv(const char *name);
