/* The settings of health checks. The tables drive both the configuration parser and the encoding of checks
 * for haven-checker. See schema.h for the columns. Each table ends with an empty row. */
#include "config/schema/schema.h"

#include "base/text.h"

#define SOCKET_PATH_SIZE 108 /* The size of sun_path in unix(7). */

static const char *const http_methods[] = {"GET", "HEAD", "OPTIONS", "POST", nullptr};
static const char *const redirect_modes[] = {"stay", "follow", nullptr};
static const char *const dns_types[] = {"A",   "AAAA", "CNAME", "MX",  "NS",
                                        "PTR", "SOA",  "SRV",   "TXT", nullptr};
static const char *const http_versions[] = {"1.1", "2", nullptr};

static const char *const command_styles[] = {"exit", "nagios", "mon", nullptr};
static const char *const nagios_warning_modes[] = {"works", "fails", nullptr};
static const char *const load_minutes[] = {"1", "5", "15", nullptr};
static const char *const login_tls_modes[] = {"none", "starttls", "tls", nullptr};
static const char *const redis_tls_modes[] = {"none", "tls", nullptr};
static const char *const sip_transports[] = {"udp", "tcp", nullptr};
static const char *const sql_tls_modes[] = {"none", "starttls", nullptr};

/* clang-format off */
/* The first settings of every protocol with a login. */
#define ACCOUNT_SETTINGS(section, default_port) \
        CHECK_ADDRESS_SETTING(section, "host to connect to"), \
        CHECK_PORT_SETTING(section, default_port, "port to connect to"), \
        {section, "user", &value_type_line, .offset = CHECK_OFFSET(login.user), .max = 128, \
         .default_value = "", .help = "user name for the login"}, \
        {section, "password", &value_type_line, .offset = CHECK_OFFSET(login.password), .max = 128, \
         .default_value = "", .help = "password for the login"}

/* The settings that FTP and the mail protocols share. */
#define LOGIN_SETTINGS(section, default_port) \
        ACCOUNT_SETTINGS(section, default_port), \
        {section, "tls", &value_type_choice, .choices = login_tls_modes, .offset = CHECK_OFFSET(login.tls), \
         .default_value = "none", .help = "whether and how TLS is used"}, \
        {section, "server-name", &value_type_string, .offset = CHECK_OFFSET(login.name), .max = 254, \
         .default_value = "", .help = "server name for SNI and certificate verification", \
         .original_default = ""}, \
        {section, "days", &value_type_int, .offset = CHECK_OFFSET(login.days), .min = 0, .max = 1000, \
         .default_value = "0", .help = "minimum remaining validity of the certificate in days", \
         .original_default = ""}, \
        {section, "verify", &value_type_bool, .offset = CHECK_OFFSET(login.verify), .default_value = "no", \
         .help = "whether the certificate is verified"}, \
        {section, "ca", &value_type_file, .offset = CHECK_OFFSET(login.ca), .max = 256, \
         .default_value = "", .help = "CA file for verifying the server"}

/* The settings of the checks that run an SQL query. */
#define SQL_SETTINGS(section, default_port, default_database) \
        CHECK_ADDRESS_SETTING(section, "host to connect to"), \
        CHECK_PORT_SETTING(section, default_port, "port to connect to"), \
        {section, "user", &value_type_line, .offset = CHECK_OFFSET(sql.user), .max = 128, \
         .default_value = "haven", .help = "user name for the login"}, \
        {section, "password", &value_type_line, .offset = CHECK_OFFSET(sql.password), .max = 128, \
         .default_value = "", .help = "password for the login"}, \
        {section, "password-file", &value_type_file, .offset = CHECK_OFFSET(sql.password_file), .max = 256, \
         .default_value = "", .help = "file whose first line is the password"}, \
        {section, "database", &value_type_line, .offset = CHECK_OFFSET(sql.database), .max = 128, \
         .default_value = (default_database), .help = "database to connect to"}, \
        {section, "tls", &value_type_choice, .choices = sql_tls_modes, .offset = CHECK_OFFSET(sql.tls), \
         .default_value = "none", .help = "whether and how TLS is used"}, \
        {section, "verify", &value_type_bool, .offset = CHECK_OFFSET(sql.verify), .default_value = "no", \
         .help = "whether the certificate is verified"}, \
        {section, "ca", &value_type_file, .offset = CHECK_OFFSET(sql.ca), .max = 256, .default_value = "", \
         .help = "CA file for verifying the server"}, \
        {section, "query", &value_type_line, .offset = CHECK_OFFSET(sql.query), .max = 512, \
         .default_value = "SELECT 1", .help = "SQL query to run"}, \
        {section, "expect", &value_type_regex, .offset = CHECK_OFFSET(sql.expect), .max = 256, \
         .default_value = "", .help = "regular expression that the first value of the result must match"}
/* clang-format on */

/* The common settings that are printed before those of the type. */
static const struct config_setting leading_settings[] = {
        {"check", "name", &value_type_name, .offset = CHECK_OFFSET(name), .max = NAME_SIZE,
         .default_value = "<its type>", .help = "name of the check, unique within its section"},
        {"check", "penalty", &value_type_optional_int, .offset = CHECK_OFFSET(penalty), .min = 0, .max = 1000,
         .default_value = "0", .help = "amount subtracted from the node's preference while the check fails",
         .original_default = ""},
        {"check", "everywhere", &value_type_optional_bool, .offset = CHECK_OFFSET(everywhere),
         .default_value = "no", .original_default = "",
         .help = "whether a group's check runs on all nodes of the group"},
        {"check", "report-only", &value_type_optional_bool, .offset = CHECK_OFFSET(report_only),
         .default_value = "no", .original_default = "",
         .help = "whether a group's check is only reported, and never restarts or moves the group"},
        {"check", "strict", &value_type_optional_bool, .offset = CHECK_OFFSET(strict), .default_value = "no",
         .original_default = "",
         .help = "whether a pool's check also excludes servers if all of them fail it"},
        {0},
};

const struct config_setting check_settings_tcp[] = {
        {"check tcp", "address", &value_type_host, .required = true, .defaults_to_host = true,
         .replaced_by_socket = true, .offset = CHECK_OFFSET(ip), .help = "host to connect to"},
        {"check tcp", "port", &value_type_port, .required = true, .replaced_by_socket = true,
         .offset = CHECK_OFFSET(port), .help = "port to connect to"},
        {"check tcp", "socket", &value_type_file, .offset = CHECK_OFFSET(socket), .max = SOCKET_PATH_SIZE,
         .default_value = "", .original_default = "",
         .help = "Unix socket to connect to, instead of address and port"},
        {"check tcp", "send", &value_type_string, .offset = CHECK_OFFSET(tcp.send), .max = 512,
         .default_value = "", .help = "data to send after connecting"},
        {"check tcp", "expect", &value_type_regex, .offset = CHECK_OFFSET(tcp.expect), .max = 256,
         .default_value = "", .help = "regular expression that the response must match"},
        {0},
};

const struct config_setting check_settings_http[] = {
        {"check http", "url", &value_type_allocated_url, .required = true, .offset = CHECK_OFFSET(http.url),
         .max = 512, .help = "URL to request"},
        {"check http", "address", &value_type_ip, .offset = CHECK_OFFSET(ip), .default_value = "",
         .help = "address to connect to; default: the host in url"},
        {"check http", "socket", &value_type_file, .offset = CHECK_OFFSET(socket), .max = SOCKET_PATH_SIZE,
         .default_value = "", .original_default = "",
         .help = "Unix socket to connect to, instead of the host in url"},
        {"check http", "proxy-protocol", &value_type_optional_bool,
         .offset = CHECK_OFFSET(http.proxy_protocol), .default_value = "no", .original_default = "",
         .help = "whether the connection begins with a PROXY protocol header"},
        {"check http", "method", &value_type_choice, .choices = http_methods,
         .offset = CHECK_OFFSET(http.method), .default_value = "GET", .help = "HTTP request method"},
        {"check http", "host", &value_type_string, .offset = CHECK_OFFSET(http.host), .max = 128,
         .default_value = "", .help = "Host header; default: the host in url"},
        {"check http", "header", &value_type_headers, .is_list = true, .offset = CHECK_OFFSET(http.header),
         .max = 16, .default_value = "", .help = "additional request headers, as \"Name: value\""},
        {"check http", "body", &value_type_string, .offset = CHECK_OFFSET(http.body), .max = 2048,
         .default_value = "", .help = "request body", .original_default = ""},
        {"check http", "status", &value_type_status_ranges, .is_list = true,
         .offset = CHECK_OFFSET(http.status), .max = STATUS_RANGES_MAX, .default_value = "200-399",
         .help = "accepted status codes"},
        {"check http", "expect", &value_type_regex, .offset = CHECK_OFFSET(http.expect), .max = 256,
         .default_value = "", .help = "regular expression that the body must match"},
        {"check http", "digest", &value_type_digest, .offset = CHECK_OFFSET(http.digest), .max = 65,
         .default_value = "", .help = "MD5 or SHA-256 digest that the body must have",
         .original_default = ""},
        {"check http", "redirect", &value_type_choice, .choices = redirect_modes,
         .offset = CHECK_OFFSET(http.redirect), .default_value = "stay",
         .help = "whether redirects are followed"},
        {"check http", "version", &value_type_choice, .choices = http_versions,
         .offset = CHECK_OFFSET(http.version), .default_value = "1.1", .help = "HTTP version"},
        {"check http", "verify", &value_type_bool, .offset = CHECK_OFFSET(http.verify), .default_value = "no",
         .help = "whether the HTTPS certificate is verified"},
        {"check http", "ca", &value_type_file, .offset = CHECK_OFFSET(http.ca), .max = 256,
         .default_value = "", .help = "CA file for verifying the server"},
        {"check http", "certificate", &value_type_file, .offset = CHECK_OFFSET(http.certificate), .max = 256,
         .default_value = "", .help = "path of the client certificate", .original_default = ""},
        {"check http", "key", &value_type_file, .offset = CHECK_OFFSET(http.key), .max = 256,
         .default_value = "", .help = "path of the private key; default: the certificate file",
         .original_default = ""},
        {0},
};

const struct config_setting check_settings_icmp[] = {
        CHECK_ADDRESS_SETTING("check icmp", "host to ping"),
        {"check icmp", "packets", &value_type_int, .offset = CHECK_OFFSET(icmp.packets), .min = 1, .max = 20,
         .default_value = "1", .help = "number of packets per check"},
        {"check icmp", "loss", &value_type_int, .offset = CHECK_OFFSET(icmp.loss_max), .min = 0, .max = 99,
         .default_value = "0", .help = "maximum packet loss in percent"},
        {"check icmp", "rtt", &value_type_span, .offset = CHECK_OFFSET(icmp.rtt_max), .min = 0,
         .max = 60 * SECOND, .default_value = "0s", .help = "maximum mean round-trip time; 0s is unlimited"},
        {"check icmp", "size", &value_type_int, .offset = CHECK_OFFSET(icmp.size), .min = 16, .max = 8192,
         .default_value = "56", .help = "bytes of data in each packet"},
        {0},
};

const struct config_setting check_settings_tls[] = {
        CHECK_ADDRESS_SETTING("check tls", "host to connect to"),
        CHECK_PORT_SETTING("check tls", "443", "port to connect to"),
        {"check tls", "server-name", &value_type_string, .offset = CHECK_OFFSET(tls.name), .max = 254,
         .default_value = "", .help = "server name for SNI and certificate verification"},
        {"check tls", "days", &value_type_int, .offset = CHECK_OFFSET(tls.days), .min = 0, .max = 1000,
         .default_value = "0", .help = "minimum remaining validity of the certificate in days"},
        {"check tls", "verify", &value_type_bool, .offset = CHECK_OFFSET(tls.verify), .default_value = "no",
         .help = "whether the certificate is verified"},
        {"check tls", "ca", &value_type_file, .offset = CHECK_OFFSET(tls.ca), .max = 256, .default_value = "",
         .help = "CA file for verifying the server"},
        {0},
};

const struct config_setting check_settings_dns[] = {
        CHECK_ADDRESS_SETTING("check dns", "address of the name server"),
        CHECK_PORT_SETTING("check dns", "53", "port of the name server"),
        {"check dns", "query", &value_type_string, .required = true, .offset = CHECK_OFFSET(dns.name),
         .max = 254, .help = "name to look up"},
        {"check dns", "type", &value_type_choice, .choices = dns_types, .offset = CHECK_OFFSET(dns.type),
         .default_value = "A", .help = "DNS record type"},
        {"check dns", "expect", &value_type_dns_answers, .is_list = true, .offset = CHECK_OFFSET(dns.expect),
         .max = 16, .default_value = "", .help = "accepted answers, of which at least one must be returned"},
        {"check dns", "others", &value_type_bool, .offset = CHECK_OFFSET(dns.others), .default_value = "no",
         .original_default = "", .help = "whether additional answers are accepted"},
        {0},
};

const struct config_setting check_settings_command[] = {
        {"check command", "command", &value_type_command, .required = true,
         .offset = CHECK_OFFSET(command.argv), .help = "the program and its arguments"},
        {"check command", "style", &value_type_choice, .choices = command_styles,
         .offset = CHECK_OFFSET(command.style), .default_value = "exit",
         .help = "calling convention of the command"},
        {"check command", "hosts", &value_type_hostnames, .is_list = true, .defaults_to_host = true,
         .offset = CHECK_OFFSET(command.hosts), .max = 64, .default_value = "",
         .help = "hosts to pass as arguments"},
        {"check command", "warning", &value_type_choice, .choices = nagios_warning_modes,
         .offset = CHECK_OFFSET(command.warning), .default_value = "works",
         .help = "how a Nagios WARNING result is treated"},
        {"check command", "environment", &value_type_environment, .is_list = true,
         .offset = CHECK_OFFSET(command.environment), .max = 32, .default_value = "",
         .help = "NAME=VALUE environment variables"},
        {"check command", "weight", &value_type_bool, .offset = CHECK_OFFSET(command.weight),
         .default_value = "no",
         .help = "whether the first output line scales the real server's weight, in percent"},
        {"check command", "user", &value_type_line, .offset = CHECK_OFFSET(command.user), .max = 128,
         .default_value = "", .help = "USER or USER:GROUP that runs the command; default: the checker user",
         .original_default = ""},
        {0},
};

const struct config_setting check_settings_file[] = {
        {"check file", "path", &value_type_file, .required = true, .names_target = true,
         .offset = CHECK_OFFSET(file.path), .max = 512, .help = "the file that must exist"},
        {"check file", "age", &value_type_span, .offset = CHECK_OFFSET(file.age_max), .min = 0,
         .max = 8784 * HOUR, .default_value = "0s",
         .help = "maximum time since the last modification; 0s is unlimited"},
        {"check file", "size", &value_type_int, .offset = CHECK_OFFSET(file.size_min), .min = 0,
         .max = 2147483647, .default_value = "0", .help = "minimum size in bytes"},
        {0},
};

const struct config_setting check_settings_heartbeat[] = {
        {"check heartbeat", "path", &value_type_file, .required = true, .names_target = true,
         .offset = CHECK_OFFSET(heartbeat.path), .max = 512,
         .help = "the file that the application updates regularly"},
        {"check heartbeat", "age", &value_type_span, .offset = CHECK_OFFSET(heartbeat.age_max),
         .min = 100 * MS, .max = 24 * HOUR, .default_value = "10s", .help = "maximum time between updates"},
        {0},
};

const struct config_setting check_settings_disk[] = {
        {"check disk", "path", &value_type_file, .names_target = true, .offset = CHECK_OFFSET(disk.path),
         .max = 512, .default_value = "/", .help = "any path on the file system"},
        {"check disk", "free", &value_type_int, .offset = CHECK_OFFSET(disk.free_min), .min = 0, .max = 100,
         .default_value = "5", .help = "minimum free space in percent"},
        {"check disk", "inodes", &value_type_int, .offset = CHECK_OFFSET(disk.inodes_min), .min = 0,
         .max = 100, .default_value = "0", .help = "minimum free inodes in percent"},
        {"check disk", "space", &value_type_bytes, .offset = CHECK_OFFSET(disk.space_min),
         .default_value = "0", .help = "minimum free space in bytes, such as 500M", .original_default = ""},
        {0},
};

const struct config_setting check_settings_load[] = {
        {"check load", "percent", &value_type_int, .required = true, .offset = CHECK_OFFSET(load.percent_max),
         .min = 1, .max = 100000, .help = "maximum load average as a percentage of the CPU count"},
        {"check load", "minutes", &value_type_choice, .choices = load_minutes,
         .offset = CHECK_OFFSET(load.minutes), .default_value = "5", .help = "averaging period in minutes"},
        {0},
};

const struct config_setting check_settings_process[] = {
        {"check process", "program", &value_type_string, .required = true, .names_target = true,
         .offset = CHECK_OFFSET(process.program), .max = 128,
         .help = "name of the program that must be running"},
        {"check process", "least", &value_type_int, .offset = CHECK_OFFSET(process.least), .min = 1,
         .max = 100000, .default_value = "1", .help = "minimum number of processes"},
        {0},
};

const struct config_setting check_settings_systemd[] = {
        {"check systemd", "unit", &value_type_unit, .required = true, .offset = CHECK_OFFSET(systemd.unit),
         .max = 128, .help = "the systemd unit that must be active"},
        {0},
};

const struct config_setting check_settings_interface[] = {
        {"check interface", "device", &value_type_interface, .required = true, .names_target = true,
         .offset = CHECK_OFFSET(interface.device), .max = 16,
         .help = "the interface that must be up and have a carrier"},
        {"check interface", "speed", &value_type_int, .offset = CHECK_OFFSET(interface.speed_min), .min = 0,
         .max = 1000000, .default_value = "0", .help = "minimum speed in Mbit/s; 0 accepts any"},
        {0},
};

const struct config_setting check_settings_ftp[] = {
        LOGIN_SETTINGS("check ftp", "21"),
        {"check ftp", "path", &value_type_line, .offset = CHECK_OFFSET(login.path), .max = 256,
         .default_value = "", .help = "file to download"},
        {"check ftp", "expect", &value_type_regex, .offset = CHECK_OFFSET(login.expect), .max = 256,
         .default_value = "", .help = "regular expression that the file must match"},
        {0},
};

const struct config_setting check_settings_smtp[] = {LOGIN_SETTINGS("check smtp", "25"), {0}};
const struct config_setting check_settings_imap[] = {LOGIN_SETTINGS("check imap", "143"), {0}};
const struct config_setting check_settings_pop3[] = {LOGIN_SETTINGS("check pop3", "110"), {0}};

const struct config_setting check_settings_ldap[] = {
        ACCOUNT_SETTINGS("check ldap", "389"),
        {"check ldap", "tls", &value_type_choice, .choices = login_tls_modes,
         .offset = CHECK_OFFSET(login.tls), .default_value = "none", .help = "whether and how TLS is used"},
        {"check ldap", "server-name", &value_type_string, .offset = CHECK_OFFSET(login.name), .max = 254,
         .default_value = "", .help = "server name for SNI and certificate verification",
         .original_default = ""},
        {"check ldap", "verify", &value_type_bool, .offset = CHECK_OFFSET(login.verify),
         .default_value = "no", .help = "whether the certificate is verified"},
        {"check ldap", "ca", &value_type_file, .offset = CHECK_OFFSET(login.ca), .max = 256,
         .default_value = "", .help = "CA file for verifying the server"},
        {"check ldap", "base", &value_type_line, .offset = CHECK_OFFSET(login.base), .max = 256,
         .default_value = "", .help = "DN of the entry that must exist"},
        {0},
};

const struct config_setting check_settings_redis[] = {
        ACCOUNT_SETTINGS("check redis", "6379"),
        {"check redis", "tls", &value_type_choice, .choices = redis_tls_modes,
         .offset = CHECK_OFFSET(login.tls), .default_value = "none", .help = "whether and how TLS is used",
         .original_default = ""},
        {"check redis", "server-name", &value_type_string, .offset = CHECK_OFFSET(login.name), .max = 254,
         .default_value = "", .help = "server name for SNI and certificate verification",
         .original_default = ""},
        {"check redis", "verify", &value_type_bool, .offset = CHECK_OFFSET(login.verify),
         .default_value = "no", .help = "whether the certificate is verified", .original_default = ""},
        {"check redis", "ca", &value_type_file, .offset = CHECK_OFFSET(login.ca), .max = 256,
         .default_value = "", .help = "CA file for verifying the server", .original_default = ""},
        {"check redis", "certificate", &value_type_file, .offset = CHECK_OFFSET(login.certificate),
         .max = 256, .default_value = "", .help = "path of the client certificate", .original_default = ""},
        {"check redis", "key", &value_type_file, .offset = CHECK_OFFSET(login.key), .max = 256,
         .default_value = "", .help = "path of the private key; default: the certificate file",
         .original_default = ""},
        {0},
};

const struct config_setting check_settings_postgresql[] = {
        SQL_SETTINGS("check postgresql", "5432", "postgres"), {0}};
const struct config_setting check_settings_mysql[] = {SQL_SETTINGS("check mysql", "3306", ""), {0}};

const struct config_setting check_settings_trap[] = {
        {"check trap", "group", &value_type_line, .required = true, .offset = CHECK_OFFSET(trap.group),
         .max = 128, .help = "group name that the trap must contain"},
        {"check trap", "service", &value_type_line, .required = true, .offset = CHECK_OFFSET(trap.service),
         .max = 128, .help = "service name that the trap must contain"},
        {"check trap", "address", &value_type_host, .defaults_to_host = true, .offset = CHECK_OFFSET(ip),
         .default_value = "", .help = "host from which traps are accepted"},
        CHECK_PORT_SETTING("check trap", "2583", "local port to listen on"),
        {"check trap", "user", &value_type_line, .offset = CHECK_OFFSET(trap.user), .max = 128,
         .default_value = "", .help = "user name that the trap must contain"},
        {"check trap", "password", &value_type_line, .offset = CHECK_OFFSET(trap.password), .max = 128,
         .default_value = "", .help = "password that the trap must contain"},
        {"check trap", "within", &value_type_span, .offset = CHECK_OFFSET(trap.within), .min = 0,
         .max = 8784 * HOUR, .default_value = "0s", .help = "maximum time between traps; 0s is unlimited"},
        {"check trap", "lasts", &value_type_span, .offset = CHECK_OFFSET(trap.duration), .min = 0,
         .max = 8784 * HOUR, .default_value = "0s",
         .help = "duration of a reported failure; 0s: until the next trap"},
        {0},
};

const struct config_setting check_settings_sip[] = {
        CHECK_ADDRESS_SETTING("check sip", "address of the server"),
        CHECK_PORT_SETTING("check sip", "5060", "port of the server"),
        {"check sip", "transport", &value_type_choice, .choices = sip_transports,
         .offset = CHECK_OFFSET(sip.transport), .default_value = "udp", .help = "transport protocol"},
        {"check sip", "uri", &value_type_sip_uri, .offset = CHECK_OFFSET(sip.uri), .max = 256,
         .default_value = "", .help = "request URI; default: the server"},
        {"check sip", "status", &value_type_status_ranges, .is_list = true,
         .offset = CHECK_OFFSET(sip.status), .max = STATUS_RANGES_MAX, .default_value = "200-299",
         .help = "accepted status codes"},
        {0},
};

const struct config_setting check_settings_radius[] = {
        CHECK_ADDRESS_SETTING("check radius", "address of the server"),
        CHECK_PORT_SETTING("check radius", "1812", "port of the server"),
        {"check radius", "user", &value_type_line, .required = true, .offset = CHECK_OFFSET(radius.user),
         .max = 128, .help = "user name for the login"},
        {"check radius", "password", &value_type_line, .offset = CHECK_OFFSET(radius.password), .max = 128,
         .default_value = "", .help = "password for the login"},
        {"check radius", "secret", &value_type_line, .required = true, .offset = CHECK_OFFSET(radius.secret),
         .max = 128, .help = "the RADIUS shared secret"},
        {0},
};

/* The common settings that are printed after those of the type. */
static const struct config_setting trailing_settings[] = {
        {"check", "interval", &value_type_span, .offset = CHECK_OFFSET(interval), .min = 50 * MS,
         .max = 24 * HOUR, .default_value = "1s", .help = "interval between checks"},
        {"check", "quick", &value_type_span, .offset = CHECK_OFFSET(quick), .min = 50 * MS, .max = 24 * HOUR,
         .default_value = "<interval>",
         .help = "interval between rechecks that confirm a failure or recovery"},
        {"check", "timeout", &value_type_span, .offset = CHECK_OFFSET(timeout), .min = 10 * MS, .max = HOUR,
         .default_value = "1s", .help = "timeout for one check"},
        {"check", "fall", &value_type_int, .offset = CHECK_OFFSET(fall), .min = 1, .max = 64,
         .default_value = "3", .help = "consecutive failures before the check is down"},
        {"check", "rise", &value_type_int, .offset = CHECK_OFFSET(rise), .min = 1, .max = 64,
         .default_value = "2", .help = "consecutive successes before the check is up"},
        {"check", "source", &value_type_ip, .offset = CHECK_OFFSET(source), .default_value = "",
         .help = "local address to connect from"},
        {0},
};

#define CHECK_TYPE(constant, name, ...) extern const struct config_setting check_settings_##name[];
#include "config/check_list.def"
#undef CHECK_TYPE

static const struct config_setting *const tables[] = {
        leading_settings,
#define CHECK_TYPE(constant, name, ...) check_settings_##name,
#include "config/check_list.def"
#undef CHECK_TYPE
        trailing_settings,
};

const struct config_setting *schema_check_setting_at(size_t i)
{
        for (size_t k = 0; k < ARRAY_SIZE(tables); k++)
                for (const struct config_setting *setting = tables[k]; setting->name; setting++)
                        if (i-- == 0)
                                return setting;
        return nullptr;
}
