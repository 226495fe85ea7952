haven-replay-binlog(8)

# NAME

haven-replay-binlog - replay MariaDB's binary logs into a restored backup

# SYNOPSIS

*haven-replay-binlog* _BACKUP_ _SOCKET_ _TIME_|*end* _LOG_...

# DESCRIPTION

*haven-replay-binlog* replays the transactions that follow a backup, after it has checked that none is missing. _mariadb.md_ has the
procedure. Run the command once for each restored copy.

_BACKUP_
	The directory that *mariadb-backup* has written. If the backup was taken on a replica with *--slave-info*, its end is found by GTID, in
	the logs of any node. Any other backup needs the logs of the node on which it was taken.

_SOCKET_
	The socket of a temporary server that runs on the restored backup, with *--skip-log-bin*.

_TIME_
	The replay stops before the first transaction at or after this time, in the syntax of *date*(1). The logs must contain such a
	transaction. With *end*, all transactions are replayed; check the time of the last one, which the command prints.

_LOG_
	The binary logs of one node, in any order. Files without a number, such as the index, are ignored. Encrypted logs cannot be read.

# EXIT STATUS

0
	All transactions up to _TIME_ were replayed.

1
	The logs have a gap, do not continue from the backup, end before _TIME_ or are damaged, or the backup ended after _TIME_. The server is
	then unchanged. If a transaction fails in the server, the message says so, and the backup must be restored again.

2
	An argument is missing.

# SEE ALSO

*haven-database*(8), *haven-databases*(5), *mariadb-binlog*(1)
