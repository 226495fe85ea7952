haven-protocol-checks(7)

# NAME

haven-protocol-checks - haven health checks for FTP, mail, LDAP, database, SIP and RADIUS servers

# DESCRIPTION

These checks test a server with its application protocol. *haven-checks*(7) describes the states, the failure reasons, the types _HOST_ and
_REGEX_, and the settings that all checks accept.

The following settings have the same meaning in every check type that accepts them.

- *address* and *port* identify the server.
- *user* is the account to log in as. Its *password* is stored in the configuration as plain text, so use an account without privileges.
- *tls* is *none* for no encryption, *starttls* to start TLS after the greeting, or *tls* for TLS from the first byte. With *tls*, also set
  *port* to the server's TLS port.
- *server-name* is the name to request in TLS (SNI), if *address* is not the server's TLS name.
- *verify* requires a certificate that is valid for *server-name* or, without that setting, for *address*.
- *ca* is the file of trusted CA certificates.
- *days* fails the check if the certificate expires in fewer than this number of days.

# CHECK TYPES

## check ftp

Logs in to an FTP server. The check opens a data connection, in passive mode, only to download *path*. To check only the greeting, use
*check tcp* with port = 21 and expect = "^220".

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 21.

*user* = _NAME_
	Default: anonymous.

*password* = _TEXT_
	Default: none.

*tls* = *none*|*starttls*|*tls*
	Default: none.

*server-name* = _NAME_
	Default: none.

*days* = _NUMBER_
	Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Default: no.

*ca* = _PATH_
	Default: the system's certificates.

*path* = _PATH_
	File to download, relative to the login directory or, with a leading _/_, to the server's root. A missing or unreadable file has the
	reason _missing_. Default: none.

*expect* = _REGEX_
	Expression that the first 64 KiB of the file must match. Default: any content is accepted.

## check smtp

Checks that a mail server sends its greeting and responds to EHLO and NOOP. No mail is sent. If *user* is set, the check logs in with the
strongest authentication mechanism that the server offers. If that login is rejected, the check tries PLAIN or, if that is not offered,
LOGIN.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 25.

*user* = _NAME_
	Default: no login.

*password* = _TEXT_
	Default: none.

*tls* = *none*|*starttls*|*tls*
	Default: none.

*server-name* = _NAME_
	Default: none.

*days* = _NUMBER_
	Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Default: no.

*ca* = _PATH_
	Default: the system's certificates.

## check imap

Checks that an IMAP server sends its greeting and responds to NOOP.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 143.

*user* = _NAME_
	Default: no login.

*password* = _TEXT_
	Default: none.

*tls* = *none*|*starttls*|*tls*
	Default: none.

*server-name* = _NAME_
	Default: none.

*days* = _NUMBER_
	Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Default: no.

*ca* = _PATH_
	Default: the system's certificates.

## check pop3

Checks that a POP3 server sends its greeting and responds to CAPA. An error response is acceptable, because CAPA is optional. If the server
offers only APOP and plain-text login, the check tries only APOP.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 110.

*user* = _NAME_
	Default: no login.

*password* = _TEXT_
	Default: none.

*tls* = *none*|*starttls*|*tls*
	Default: none.

*server-name* = _NAME_
	Default: none.

*days* = _NUMBER_
	Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Default: no.

*ca* = _PATH_
	Default: the system's certificates.

## check ldap

Checks that an LDAP server has the entry *base*.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 389.

*user* = _NAME_
	Distinguished name (DN) to log in as. Default: no login.

*password* = _TEXT_
	Default: none.

*tls* = *none*|*starttls*|*tls*
	The TLS port is usually 636. *starttls* is rejected if haven was built with libcurl 7.87 to 8.5 (Debian
	12), because StartTLS for LDAP is broken in these versions. Default: none.

*server-name* = _NAME_
	Default: none.

*verify* = yes|no
	Default: no.

*ca* = _PATH_
	Default: the system's certificates.

*base* = _DN_
	Distinguished name of the entry. Default: the server's root DSE.

## check redis

Checks that a Redis server responds to PING with PONG. The check fails while the server loads its data, or if a required *password* is
missing.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 6379.

*user* = _NAME_
	Default: none; *password* alone logs in as the default user.

*password* = _TEXT_
	Default: none.

*tls* = *none*|*tls*
	Default: none.

*server-name* = _NAME_
	Default: none.

*verify* = yes|no
	Default: no.

*ca* = _PATH_
	Default: the system's certificates.

*certificate* = _PATH_
	As in *check http*. Default: none.

*key* = _PATH_
	As in *check http*. Default: the key is read from the certificate file.

## check postgresql

Logs in to a PostgreSQL server and runs a query. The check uses libpq, which cannot choose a *source* address. If the server is still
starting or has no free connection slot, the check fails with the reason *mismatch* and shows the server's error message.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 5432.

*user* = _NAME_
	Default: haven.

*password* = _TEXT_
	Default: none.

*password-file* = _PATH_
	File whose first line is the password. Default: none.

*database* = _NAME_
	Default: postgres.

*tls* = *none*|*starttls*
	Default: none.

*verify* = yes|no
	Requires *tls = starttls*. Default: no.

*ca* = _PATH_
	Needed with *verify = yes*, because libpq does not use the system's certificates. On Debian, those are in
	/etc/ssl/certs/ca-certificates.crt. Default: none.

*query* = _SQL_
	Default: SELECT 1.

*expect* = _REGEX_
	Expression that the first column of the first result row must match. Default: any result is accepted.

## check mysql

Logs in to a MariaDB or MySQL server and runs a query. A lack of connection slots is reported as in *check postgresql*.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 3306.

*user* = _NAME_
	Default: haven.

*password* = _TEXT_
	Default: none.

*password-file* = _PATH_
	File whose first line is the password. Default: none.

*database* = _NAME_
	Default: none.

*tls* = *none*|*starttls*
	Default: none.

*verify* = yes|no
	Requires *tls = starttls*. Default: no.

*ca* = _PATH_
	Default: the system's certificates.

*query* = _SQL_
	Default: SELECT 1.

*expect* = _REGEX_
	Expression that the first column of the first result row must match. Default: any result is accepted.

## check sip

Sends a SIP OPTIONS request, which every server answers without a login (RFC 3261). Over UDP, the request is retransmitted after 500 ms, 1 s
and 2 s, and then every 4 s. The check ignores responses that do not belong to its request.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 5060.

*transport* = *udp*|*tcp*
	Default: udp.

*uri* = _URI_
	Request URI, such as sip:monitor@example.org. Default: the server itself, sip:ADDRESS:PORT.

*status* = _LIST_
	Accepted status codes, as in *check http*. A working server might respond with 404 if it does not know the user, or with 401 if it
	requires a login. At most 8. Default: 200-299.

## check radius

Checks that a RADIUS server accepts a password login (PAP, RFC 2865). The request is retransmitted as in *check sip*. The server must know
this node as a client. The request is signed (Message-Authenticator), and the response must be signed too. Responses with a wrong signature
fail the probe with the reason *bad-answer*. If the *secret* setting is wrong, most servers do not respond at all, and the probe fails with
the reason *silent*.

*address* = _HOST_
	Required.

*port* = _NUMBER_
	Range: 1 to 65535. Default: 1812.

*user* = _NAME_
	Required.

*password* = _TEXT_
	Default: an empty password.

*secret* = _TEXT_
	Secret that this node shares with the server. Required.

# EXAMPLES

Check that a mail server offers STARTTLS and that its certificate is valid for at least two more weeks:

```
check smtp { address = 10.0.0.25  tls = starttls  days = 14  interval = 30s  timeout = 5s }
```

# SEE ALSO

*haven-checks*(7), *haven*(8), *haven.conf*(5), *haven-director*(5)
