"""Imitates the installation of Debian's package of MariaDB on a server."""
import data_mariadb

OPTIONS = "/etc/mysql/mariadb.conf.d/50-server.cnf"
# The tests depend only on the package with the server's programs, which has neither a unit nor option files.
UNIT = """[Service]
Type=notify
User=mysql
Environment=TMPDIR=/run/mysqld
ExecStartPre=+/usr/bin/install -d -o mysql -g mysql /run/mysqld
ExecStart=/usr/sbin/mariadbd
[Install]
WantedBy=multi-user.target
"""
PACKAGED = data_mariadb.CONFIG + "pid-file = /run/mysqld/mysqld.pid\nbind-address = 127.0.0.1\nexpire_logs_days = 10\n"


def install_mariadb(play, name):
    """As Debian's package does, starts an empty database unless there is one."""
    server = play.server[name]
    server.add_unit("mariadb.service", UNIT)
    server.write(OPTIONS, PACKAGED)
    server.sh("""
        [ -d /var/lib/mysql ] || TMPDIR=/var/lib/mysql mariadb-install-db --user=mysql --datadir=/var/lib/mysql --skip-test-db --force
        systemctl daemon-reload
        systemctl enable --now mariadb""")
