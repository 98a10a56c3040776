case "${1:-rabbitmq-server}" in rabbitmq-server | -*) true ;; *) exec "$@" ;; esac
mkdir -p /etc/rabbitmq /rabbitmq/mnesia /rabbitmq/log
# Its own settings, and the list of plugins, which is a term of Erlang.
split() {
  for file; do
    case "$file" in */enabled_plugins) cat "$file" >/rabbitmq/plugins ;; *.conf) cat "$file" && echo ;; esac
  done
}
{
  echo "loopback_users.guest = false"
  with_own split
  echo "${RABBITMQ_DEFAULT_USER:+default_user = $RABBITMQ_DEFAULT_USER}"
  echo "${RABBITMQ_DEFAULT_PASS:+default_pass = $RABBITMQ_DEFAULT_PASS}"
  echo "${RABBITMQ_DEFAULT_VHOST:+default_vhost = $RABBITMQ_DEFAULT_VHOST}"
} >/rabbitmq/rabbitmq.conf
# Images have these plugins, which are slow to start, so they run only if they are configured.
if ! [ -s /rabbitmq/plugins ]; then
  echo "[$(sed -nE 's/^(management|prometheus)\..*/rabbitmq_\1/p' /rabbitmq/rabbitmq.conf | sort -u | paste -sd,)]." >/rabbitmq/plugins
fi
export HOME=/rabbitmq RABBITMQ_CONFIG_FILE=/rabbitmq/rabbitmq RABBITMQ_MNESIA_BASE=/rabbitmq/mnesia \
  RABBITMQ_LOG_BASE=/rabbitmq/log RABBITMQ_LOGS=- RABBITMQ_NODENAME="${RABBITMQ_NODENAME:-rabbit@localhost}" \
  RABBITMQ_ENABLED_PLUGINS_FILE=/rabbitmq/plugins
if ! [ -s /rabbitmq/.erlang.cookie ]; then
  rm -f /rabbitmq/.erlang.cookie
  printf %s "${RABBITMQ_ERLANG_COOKIE:-hogwash}" >/rabbitmq/.erlang.cookie
  chmod 400 /rabbitmq/.erlang.cookie
  sync
  # It never syncs what it installs at its first start. On a server that is older than a minute, that is on disk.
  for _ in $(seq 60); do
    sleep 1
    if ls /rabbitmq/mnesia/*/msg_stores/vhosts/*/.config >/dev/null 2>&1; then sync && break; fi
  done &
fi
exec "${HOGWASH_SERVER:-/usr/lib/rabbitmq/bin/rabbitmq-server}"
