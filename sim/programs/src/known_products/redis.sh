case "${1:--}" in
  -* | *.conf) set -- redis-server "$@" ;;
esac
case "$1" in
  redis-server | redis-stack-server | valkey-server | /entrypoint.sh) shift ;;
  redis-sentinel | valkey-sentinel) shift && exec redis-server "$@" --sentinel ;;
  *) exec "$@" ;;
esac
mkdir -p /data && cd /data
exec redis-server "$@" --protected-mode no --daemonize no
