/* The configuration of one health check: its timing, its target, and the options of its type. haven-core
 * encodes this definition and sends it to haven-checker. check_list.def lists the types. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"

#include <stddef.h>
#include <stdint.h>

#define NAME_SIZE 32 /* Size of the name of a cluster, node, group, resource or check, including the NUL. */

/* A position in the configuration, for error messages. */
struct config_location {
        int file; /* 0 is the main file; included files follow. */
        int line;
};

enum check_type {
#define CHECK_TYPE(constant, ...) constant,
#include "config/check_list.def"
#undef CHECK_TYPE
        CHECK_TYPE_COUNT
};

struct check_tcp {
        char *send;   /* Data to send, or NULL. \r \n \t \0 and \xHH are escapes. */
        char *expect; /* Regular expression for the response; if NULL, connecting is enough. */
};

#define STATUS_RANGES_MAX 8
struct status_ranges {
        size_t count;
        struct {
                uint16_t from, to;
        } range[STATUS_RANGES_MAX];
};

enum check_http_method { METHOD_GET, METHOD_HEAD, METHOD_OPTIONS, METHOD_POST };
enum http_redirect { HTTP_REDIRECT_NO_FOLLOW, HTTP_REDIRECT_FOLLOW };
enum http_version { HTTP_VERSION_1_1, HTTP_VERSION_2 };

struct check_http {
        char *url;
        int method; /* An enum check_http_method. */
        char *host; /* Host header; NULL for the host in `url`. */
        char **header;
        char *body; /* Request body, or NULL. With a body, the request is a POST regardless of `method`. */
        struct status_ranges status;
        char *expect; /* Regular expression for the body; NULL accepts any. */
        char *digest; /* MD5 or SHA-256 of the body in lower-case hex; NULL accepts any. */
        int redirect; /* An enum http_redirect. */
        int version;  /* An enum http_version. */
        bool verify;  /* For HTTPS, the certificate must be valid for the host in `url`. */
        char *ca;     /* CA file; NULL for the system's trust store. */
        /* Client certificate and key files, or NULL. Without `key`, the key is in the certificate file. */
        char *certificate, *key;
        bool proxy_protocol; /* Each connection begins with a header of the PROXY protocol. */
};

struct check_icmp {
        int packets;  /* Packets per probe. */
        int loss_max; /* Highest tolerated packet loss, in percent. */
        span rtt_max; /* Limit for the mean round-trip time; 0 for no limit. */
        int size;     /* Bytes of data per packet. */
};

struct check_tls {
        char *name;  /* Server name for SNI, or NULL. */
        int days;    /* Minimum remaining validity of the certificate. */
        bool verify; /* The certificate must be valid for `name`. */
        char *ca;    /* CA file; NULL for the system's trust store. */
};

enum dns_type { DNS_A, DNS_AAAA, DNS_CNAME, DNS_MX, DNS_NS, DNS_PTR, DNS_SOA, DNS_SRV, DNS_TXT };

struct check_dns {
        char *name;
        int type;      /* An enum dns_type. */
        char **expect; /* Accepted answers; NULL accepts any. */
        bool others;   /* If true, one answer in `expect` suffices, and the other answers may be anything. */
};

enum command_style { COMMAND_EXIT, COMMAND_NAGIOS, COMMAND_MON };
enum command_warning { WARNING_IS_SUCCESS, WARNING_IS_FAILURE };

struct check_command {
        char **argv;
        int style;          /* An enum command_style. */
        int warning;        /* An enum command_warning: the meaning of Nagios exit status 1. */
        char **hosts;       /* Hosts that are appended to the arguments, or NULL. */
        char **environment; /* NAME=VALUE strings. */
        char *user;         /* USER or USER:GROUP that runs the command; NULL for the checker's account. */
        /* The command's first output line is a percentage that scales the real server's weight. */
        bool weight;
};

struct check_file {
        char *path;
        span age_max; /* Maximum time since the last modification; 0 for no limit. */
        int size_min; /* In bytes. */
};

/* Options for a check on a program that shows it is alive by regularly updating the modification time of a
 * file. haven_beat() in libhaven makes such an update. */
struct check_heartbeat {
        char *path;
        span age_max;
};

struct check_disk {
        char *path;   /* Any path on the file system. */
        int free_min; /* Percentage of space available to unprivileged users. */
        /* Minimum percentage of free inodes; ignored if the file system does not count inodes. */
        int inodes_min;
        int64_t space_min; /* Minimum free space in bytes; 0 for no limit. */
};

enum load_minutes { LOAD_1, LOAD_5, LOAD_15 };

struct check_load {
        int percent_max; /* Load average as a percentage of the CPU count. */
        int minutes;     /* An enum load_minutes: the averaging period. */
};

struct check_process {
        char *program;
        int least; /* Minimum number of processes. */
};

struct check_systemd {
        char *unit; /* As the user wrote it, so possibly without ".service". */
};

enum login_tls { LOGIN_TLS_NONE, LOGIN_TLS_STARTTLS, LOGIN_TLS_TLS };

/* Options for the protocols with a login: ftp, smtp, imap, pop3, ldap and redis. */
struct check_login {
        char *user, *password;   /* If NULL, there is no login; ftp logs in anonymously. */
        int tls;                 /* An enum login_tls. For redis, 0 or 1, where 1 means implicit TLS. */
        int days;                /* Minimum remaining validity of the certificate; not for ldap or redis. */
        bool verify;             /* The certificate must be valid for `name`, or else for the address. */
        char *name;              /* TLS server name; NULL for the address. */
        char *ca;                /* CA file; NULL for the system's trust store. */
        char *certificate, *key; /* For redis: client certificate and key files, as in struct check_http. */
        char *base;              /* For ldap: the entry to look up; NULL for the server's root entry. */
        char *path;              /* For ftp: a file to download, or NULL. */
        char *expect;            /* For ftp: regular expression for that file; NULL accepts any content. */
};

/* Options for the checks that run an SQL query. */
struct check_sql {
        char *user;
        char *password, *password_file; /* At most one is set. */
        char *database;                 /* May be NULL. */
        int tls;                        /* An enum login_tls, but never LOGIN_TLS_TLS. */
        bool verify;                    /* The certificate must be valid for the address. */
        char *ca;                       /* CA file. */
        char *query;
        char *expect; /* Regular expression for the first value of the result; NULL accepts any. */
};

/* Options for a passive check, which sends no probes. Instead, an external program reports the result by
 * sending a trap, a message in the format of the monitoring program mon. */
struct check_trap {
        char *group, *service; /* Names that the trap must contain. */
        char *user, *password; /* NULL accepts any. */
        span within;           /* Maximum time between traps; 0 for no limit. */
        span duration;         /* How long a reported failure stays in effect; 0 means until the next trap. */
};

enum sip_transport { SIP_UDP, SIP_TCP };

struct check_sip {
        char *uri;     /* Request URI; NULL for sip:ADDRESS:PORT. */
        int transport; /* An enum sip_transport. */
        struct status_ranges status;
};

struct check_radius {
        char *user, *password; /* A NULL password is sent as an empty one. */
        char *secret;          /* The secret that this node shares with the server. */
};

struct check_interface {
        char *device;
        int speed_min; /* In Mbit/s; 0 accepts any speed. */
};

/* A type in a file of its own (check_list.def) keeps its settings struct `type` in `private_settings`, and
 * asserts that the struct fits. CHECK_PRIVATE() returns the settings of a check, and CHECK_PRIVATE_OFFSET() the
 * offset of one member. */
#define CHECK_PRIVATE_SIZE         128
#define CHECK_PRIVATE(type, check) ((const type *)(const void *)(check)->private_settings)
#define CHECK_PRIVATE_OFFSET(type, member)                                                                   \
        (offsetof(struct config_check, private_settings) + offsetof(type, member))

struct config_check {
        enum check_type type;
        char name[NAME_SIZE]; /* Unique within the enclosing section; defaults to the type's name. */
        uint32_t id;          /* Set for the checks of groups and nodes; see build/build.h. */
        struct config_location place;
        span interval;
        /* Used instead of `interval` while the latest result disagrees with the check's up or down state. */
        span quick;
        span timeout;
        /* The check can cause a restart or a move, and its `timeout` is only the default. A probe that exceeds
         * `timeout` is then slow, and fails only after CHECK_PATIENCE. The digest does not include this. */
        bool patient;
        int fall; /* Consecutive failures before the check is down. */
        int rise; /* Consecutive successes before the check is up. */
        /* Amount that is subtracted from the node's preference score while the check is down. If 0, a check
         * that is down makes the node ineligible to run the group instead. */
        int penalty;
        bool everywhere; /* For a check of a group: it runs on all nodes of the group, and only ranks them. */
        bool report_only; /* For a check of a group: its failure has no effect on the group. */
        bool strict;      /* For a check of a pool: a server that fails it is never used. */
        struct ip source; /* Source address; with family 0, the kernel chooses. */
        /* Target address; family 0 if the type needs none, or if the URL or `host` names the target. */
        struct ip ip;
        char *host; /* Host name that is resolved before each probe and replaces `ip`; or NULL. */
        uint16_t port;
        char *socket; /* For tcp and http: a Unix socket that replaces the address and the port; or NULL. */
        union {       /* Selected by `type`. The check owns all memory that the members point to. */
                struct check_tcp tcp;
                struct check_http http;
                struct check_icmp icmp;
                struct check_tls tls;
                struct check_dns dns;
                struct check_command command;
                struct check_file file;
                struct check_heartbeat heartbeat;
                struct check_disk disk;
                struct check_load load;
                struct check_process process;
                struct check_login login;
                struct check_sql sql;
                struct check_trap trap;
                struct check_sip sip;
                struct check_radius radius;
                struct check_interface interface;
                struct check_systemd systemd;
                unsigned char private_settings[CHECK_PRIVATE_SIZE];
        };
};

#define CHECK_PATIENCE span_s(10)

/* Returns the time after which a probe fails. */
static inline span config_check_time_limit(const struct config_check *c)
{
        return c->patient ? span_max(c->timeout, CHECK_PATIENCE) : c->timeout;
}

const char *config_check_type_name(enum check_type kind);
/* Looks up a type by name. Returns 0, or -EINVAL if the name is unknown. */
int config_check_type_parse(const char *name, enum check_type *ret_kind);

/* Returns true if this build includes the libraries that the type needs. */
bool config_check_type_is_supported(enum check_type kind);

/* Initializes `c` with the defaults of its type, and zeroes all other fields. */
void config_check_init(struct config_check *c, enum check_type kind);
/* Makes a deep copy, which the caller releases with config_check_destroy(). Returns 0, or an error of
 * config_check_encode(). */
int config_check_copy(const struct config_check *from, struct config_check *ret_copy);
/* Frees the memory that `c` points to, but not `c` itself. Accepts a zeroed struct. */
void config_check_destroy(struct config_check *c);

/* Buffer size for config_check_format_target(). */
#define CHECK_TARGET_SIZE 400
/* Describes the check's target, for example its URL or "tcp 10.0.0.1:80". Returns `text`. */
const char *config_check_format_target(const struct config_check *c, char text[static CHECK_TARGET_SIZE]);

/* Maximum size of an encoded check. */
#define CHECK_ENCODED_MAX 6000
/* Serializes the check into `bytes`, without its name and its position in the file. Two checks can be
 * compared by comparing their encodings. The encoding starts with the settings that all types share, such as
 * the timing, and `*ret_common_size` receives the length of that part. The type and its options follow.
 * Returns the total length, -E2BIG if it would exceed CHECK_ENCODED_MAX, or -EINVAL if a required setting is
 * missing. */
int config_check_encode(const struct config_check *c, uint8_t bytes[static CHECK_ENCODED_MAX],
                        size_t *ret_common_size);
/* Decodes the output of config_check_encode(). The caller releases the result with config_check_destroy().
 * Returns 0, or -EBADMSG if the bytes are malformed or contain a value that a configuration file could not
 * contain. */
int config_check_decode(const uint8_t *bytes, size_t size, struct config_check *ret_check);
