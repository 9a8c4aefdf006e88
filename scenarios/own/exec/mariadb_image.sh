#!/bin/sh
# Creates a small MariaDB data directory with the tables of mariadb_replica.py, and the my.cnf to start it with.
# Usage: mariadb_image.sh DIRECTORY. MariaDB's programs must be in PATH.
set -eu
mkdir -p "$1"
cd "$1"
# Every boot copies the whole directory, so the files are as small as possible, and there are no grant tables.
cat >my.cnf <<END
[mariadbd]
user = $(id -un)
datadir = $PWD
bind-address = 127.0.0.1
socket =
skip-grant-tables
skip-name-resolve
innodb-data-file-path = ibdata1:12M:autoextend
innodb-log-file-size = 4M
innodb-buffer-pool-size = 8M
innodb-temp-data-file-path = ibtmp1:3M:autoextend
END
mariadbd --defaults-file=my.cnf --bootstrap --silent-startup <<END
CREATE DATABASE replay;
CREATE TABLE replay.seen (id varchar(200) PRIMARY KEY);
END
sed -i /^datadir/d my.cnf
