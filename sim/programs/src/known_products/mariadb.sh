secret() {
  for name in "MARIADB_$1" "MYSQL_$1"; do
    eval "value=\${$name:-} file=\${${name}_FILE:-}"
    if [ -z "$value" ] && [ -n "$file" ]; then value=$(cat "$file"); fi
    if [ -n "$value" ]; then break; fi
  done
  printf %s "$value"
}
case "${1:--}" in -*) set -- mariadbd "$@" ;; esac
case "$1" in mysqld | mariadbd) shift ;; *) start "$@" ;; esac
root=$(secret ROOT_PASSWORD) user=$(secret USER) password=$(secret PASSWORD) database=$(secret DATABASE)
mkdir -p /run/mysqld /var/log/mysql /var/lib/mysql-files
socket=/run/mysqld/mysqld.sock
data=/mysql-data
# MariaDB warns of options that only MySQL has.
for word; do
  shift
  case "$word" in --default?authentication?plugin* | --mysql?native?password* | --authentication?policy* | --mysqlx*) word=--loose-${word#--} ;; esac
  set -- "$@" "$word"
done
# In files, every option may be one of those. The folders that they include are among them, and else the host's.
loosened() {
  sed -s -e '/^!includedir/d' -e '/^secure.file.priv *= *NULL/d' -e s/utf8mb4_0900_ai_ci/utf8mb4_general_ci/ \
    -e 's/^[[:space:]]*\([a-zA-Z]\)/loose-\1/' -e '$G' "$@" 2>/dev/null
}
{
  printf '[mysqld]\ncharacter-set-server=utf8mb4\n'
  with_own loosened
  # A setup or an init container may have written some.
  loosened /etc/mysql/conf.d/*.cnf
} >/tmp/my.cnf
options="--defaults-file=/tmp/my.cnf --user=root --datadir=$data --socket=$socket --pid-file=/tmp/mysqld.pid"
options="$options --skip-name-resolve --innodb-log-file-size=8M --innodb-use-native-aio=0"
if ! [ -f $data/hogwash-ready ]; then
  if [ -z "$root$(secret ALLOW_EMPTY_ROOT_PASSWORD)$(secret ALLOW_EMPTY_PASSWORD)$(secret RANDOM_ROOT_PASSWORD)" ]; then
    echo "Error: Database is uninitialized and password option is not specified: set MYSQL_ROOT_PASSWORD"
    exit 1
  fi
  rm -rf $data && mkdir -p $data
  mariadb-install-db --no-defaults --user=root --datadir=$data --auth-root-authentication-method=normal \
    --skip-test-db --skip-name-resolve --innodb-log-file-size=8M --innodb-use-native-aio=0 >/tmp/install.log 2>&1 || { cat /tmp/install.log; exit 1; }
  {
    # The server reads one statement a line.
    echo "FLUSH PRIVILEGES;"
    echo "CREATE USER IF NOT EXISTS 'root'@'%' IDENTIFIED BY '$root';"
    echo "GRANT ALL ON *.* TO 'root'@'%' WITH GRANT OPTION;"
    echo "DROP USER IF EXISTS 'root'@'127.0.0.1', 'root'@'::1';"
    echo "ALTER USER 'root'@'localhost' IDENTIFIED BY '$root';"
    if [ -n "$database" ]; then echo "CREATE DATABASE IF NOT EXISTS \`$database\`;"; fi
    # For hogwash's own clients.
    printf '%s;\n' "CREATE DATABASE hogwash" "CREATE USER hogwash" "GRANT ALL ON hogwash.* TO hogwash" "GRANT SELECT, INSERT, DELETE ON *.* TO hogwash"
    if [ -n "$user" ] && [ "$user" != root ]; then
      echo "CREATE USER IF NOT EXISTS '$user'@'%' IDENTIFIED BY '$password';"
      if [ -n "$database" ]; then echo "GRANT ALL ON \`$database\`.* TO '$user'@'%';"; fi
    fi
  } >/tmp/init.sql
  mariadbd $options --bootstrap </tmp/init.sql >/tmp/init.log 2>&1 || { cat /tmp/init.log; exit 1; }
  if ls /docker-entrypoint-initdb.d/* >/dev/null 2>&1; then
    mariadbd $options "$@" --skip-networking --socket=$socket >/tmp/init.log 2>&1 &
    sql() { MYSQL_PWD=$root mariadb --no-defaults --socket=$socket --user=root ${database:+"--database=$database"}; }
    until echo "SELECT 1" | sql >/dev/null 2>&1; do
      kill -0 $! 2>/dev/null || { cat /tmp/init.log; exit 1; }
      sleep 0.5
    done
    # The image sources scripts, which may call this function of its own.
    sourced='docker_process_sql() { MYSQL_PWD=$root mariadb --no-defaults --socket=$socket --user=root ${database:+"--database=$database"} "$@"; }; . "$0"'
    for file in /docker-entrypoint-initdb.d/*; do
      case "$file" in
        *.sh) root=$root socket=$socket database=$database bash -c "$sourced" "$file" ;;
        # Dumps of MySQL 8 name a collation that MariaDB lacks.
        *.sql | *.sql.gz)
          { [ "${file##*.}" = sql ] || gunzip -t "$file"; } &&
            gunzip -cf "$file" | sed s/utf8mb4_0900_ai_ci/utf8mb4_general_ci/g | sql ;;
        *.sql.xz) xzcat "$file" >/tmp/more.sql && sql </tmp/more.sql ;;
        *.sql.zst) zstd -dc "$file" >/tmp/more.sql && sql </tmp/more.sql ;;
        *) true ;;
      esac || { echo "error: $file failed"; exit 1; }
    done
    kill $! && wait
  fi
  sync
  touch $data/hogwash-ready
  sync
fi
# As in the image, a member of a cluster isn't root: the rsync that brings its data would drop that right, and then fail to write.
if { cat /tmp/my.cnf; echo "$*"; } | grep -q '^[^#]*wsrep.cluster.address'; then
  chown -R nobody $data /run/mysqld /var/log/mysql /var/lib/mysql-files
  options=$(echo "$options" | sed s/--user=root/--user=nobody/)
fi
start mariadbd $options --bind-address=0.0.0.0 "$@"
