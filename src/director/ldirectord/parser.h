/* A parser for ldirectord.cf(5) that reads files as ldirectord (resource-agents 4.12) does. Used by
 * haven-core, haven-ldirectord and `haven import`.
 *
 * The parser performs no I/O itself. Like ldirectord, it stops at the first error. Where ldirectord's manual
 * and its code differ, the parser follows the code, because existing files depend on that behavior:
 *
 * - A section ends at an empty line, or at a line that is not indented by four spaces or a tab.
 * - In a section, '#' starts a comment even inside quotes.
 * - A number is the first run of digits in the value.
 *
 * The parser is more lenient than ldirectord in that it ignores trailing whitespace and carriage returns. It
 * is stricter in that it rejects an address that is part of a longer token ("my_host", "10.0.0.1::80"), where
 * ldirectord uses only part of the token. docs/import.md lists all differences. */
#pragma once

#include "base/net/ip.h"
#include "config/resource/director.h"

#include <stddef.h>
#include <stdint.h>

enum ldirectord_checktype {
        LD_CHECK_NEGOTIATE,
        LD_CHECK_CONNECT,
        LD_CHECK_PING,
        LD_CHECK_EXTERNAL,
        LD_CHECK_EXTERNAL_PERL,
        LD_CHECK_ON,
        LD_CHECK_OFF,
        /* `checktype` is a number N (ldirectord_service.connects): N checks that only connect are followed by
         * one that sends a request. */
        LD_CHECK_CONNECT_AND_NEGOTIATE
};

/* Settings that can appear both globally and in a service's section. */
struct ldirectord_common_settings {
        /* Bit mask of the keywords that are set explicitly in this section (or globally). Bit N stands for
         * ldirectord_keywords[N]. */
        unsigned given;
        /* The two timeouts and `checkinterval` are in seconds. `checkcount` is the number of pings per check,
         * and `failurecount` is the number of failed checks before a server is down. */
        unsigned checktimeout, negotiatetimeout, checkinterval, checkcount, failurecount;
        bool quiescent, cleanstop;
        bool has_fallback;
        struct config_real_server fallback; /* port 0 means the service's port */
        char *fallbackcommand;
        char *emailalert, *emailalertstatus, *smtp;
        unsigned emailalertfreq;
};

struct ldirectord_server {
        int line;
        struct ip ip, last; /* `last` is the end of an address range */
        uint16_t port;
        enum forward_method forward;
        unsigned weight, upper, lower;
        char *request, *receive; /* NULL to use the service's values */
};

struct ldirectord_service {
        int line;
        struct ip ip; /* Virtual IP; its family is 0 if the service is identified by a firewall mark. */
        sa_family_t family;
        uint16_t port;
        uint32_t mark;
        uint8_t protocol; /* IPPROTO_TCP or IPPROTO_UDP; 0 for a firewall mark */
        char scheduler[SCHEDULER_SIZE];
        char *schedflags;
        unsigned persistent; /* persistence timeout in seconds; 0 if not persistent */
        uint8_t mask_bits;   /* 0 if no netmask was given */
        bool ops;
        enum ldirectord_checktype checktype;
        unsigned connects; /* number of connect checks, for LD_CHECK_CONNECT_AND_NEGOTIATE */
        char service[16];  /* service type, such as "http" or "none" */
        char *checkcommand, *request, *receive, *virtualhost, *login, *passwd, *database, *secret;
        int request_line, receive_line;
        bool head; /* httpmethod = HEAD */
        uint16_t checkport;
        char *monitorfile, *servicename, *comment;
        struct ldirectord_common_settings common; /* unset values are inherited from the global settings */
        size_t server_count;
        struct ldirectord_server *server; /* an address range is expanded to one entry per address */
};

#define LDIRECTORD_EXECUTE_MAX 64

struct ldirectord_file {
        bool autoreload, fork, supervised, readdquiescent;
        char *callback, *logfile, *maintenancedir, *emailalertfrom;
        size_t execute_count;
        char **execute; /* The values of the `execute` lines, without duplicates. */
        struct ldirectord_common_settings common;
        /* `fallback6` is set. It is the global fallback server for IPv6 services (`virtual6`); the one for
         * IPv4 is in `common`. */
        bool has_fallback6;
        struct config_real_server fallback6;
        size_t service_count;
        struct ldirectord_service *service;
};

/* Callbacks through which the parser accesses the system. `resolve_host` and `resolve_port` resolve a name,
 * and return 0 or -ENOENT. `check_writable` tests whether a log file is writable. `warn` receives warnings
 * about lines that are valid but might not do what their author intended. `check_writable` and `warn` may be
 * NULL. A caller may also pass NULL instead of the whole structure. */
struct ldirectord_callbacks {
        int (*resolve_host)(void *user, const char *name, sa_family_t family, struct ip *ret_ip);
        int (*resolve_port)(void *user, const char *name, uint8_t protocol /* 0 for any */,
                            uint16_t *ret_port);
        int (*check_writable)(void *user, const char *path);  /* 0 if the file is writable, or -errno */
        void (*warn)(void *user, int line, const char *text); /* line 0 means the whole file */
        void *user;
};

struct ldirectord_error {
        int line; /* 0 if the error concerns the whole file */
        char text[200];
};

/* Checks that the `n` bytes, which must be followed by a NUL, are text and are not blank. Returns 0, or
 * -EINVAL with `ret_error` set. */
int ldirectord_validate_text(const char *bytes, size_t n, struct ldirectord_error *ret_error);
/* Parses `text`. Returns 0, -EINVAL with `ret_error` set, or -ENOMEM. The caller must call
 * ldirectord_free() even on failure. */
int ldirectord_parse(const char *text, const struct ldirectord_callbacks *lookup,
                     struct ldirectord_file *ret_file, struct ldirectord_error *ret_error);
void ldirectord_free(struct ldirectord_file *f);
/* Returns the well-known port of a service type, or 0 if there is none. */
uint16_t ldirectord_default_port(const char *service);

struct director_plan;
/* Converts a parsed file to a director's plan, which the caller frees with plan_free(). Returns 0, -EINVAL
 * with `ret_error` set, or -ENOMEM. */
int ldirectord_build_plan(const struct ldirectord_file *f, const struct ldirectord_callbacks *lookup,
                          struct director_plan *ret_plan, struct ldirectord_error *ret_error);
