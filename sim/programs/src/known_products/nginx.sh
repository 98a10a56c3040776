for script in /docker-entrypoint.d/*; do
  case "$script" in *.envsh) . "$script" ;; *.sh) sh "$script" ;; esac
done
suffix=${NGINX_ENVSUBST_TEMPLATE_SUFFIX:-.template}
for template in "${NGINX_ENVSUBST_TEMPLATE_DIR:-/etc/nginx/templates}"/*"$suffix"; do
  if [ -f "$template" ]; then
    # Only variables of the environment: nginx has its own.
    names=$(env | sed -n 's/^\([A-Za-z_][A-Za-z0-9_]*\)=.*/\1/p' | grep -E "${NGINX_ENVSUBST_FILTER:-.}" | sed 's/.*/${&}/')
    envsubst "$names" <"$template" >"${NGINX_ENVSUBST_OUTPUT_DIR:-/etc/nginx/conf.d}/$(basename "$template" "$suffix")"
  fi
done
# Debian's own configuration has another layout than the image's.
if [ -f /etc/nginx/nginx.conf ] && ! grep -q sites-enabled /etc/nginx/nginx.conf; then
  sed -E 's/^[[:space:]]*user[[:space:]].*;/user root;/' /etc/nginx/nginx.conf >/etc/nginx/hogwash.conf
else
  ls /etc/nginx/conf.d/*.conf >/dev/null 2>&1 || {
    printf 'server { listen 80; location / { root /usr/share/nginx/html; index index.html; } }\n' >/etc/nginx/conf.d/default.conf
    persist /etc/nginx/conf.d/default.conf
  }
  printf '%s\n' 'user root;' 'worker_processes 1;' 'error_log /dev/stderr notice;' 'events { worker_connections 1024; }' \
    'http { include /etc/nginx/mime.types; default_type application/octet-stream; access_log off; sendfile on;' \
    'keepalive_timeout 65; include /etc/nginx/conf.d/*.conf; }' >/etc/nginx/hogwash.conf
fi
mkdir -p /var/log/nginx /var/lib/nginx /var/cache/nginx /run
case "${1:-}" in /docker-entrypoint.sh) shift ;; esac
case "${1:-}" in
  "") exec nginx -c /etc/nginx/hogwash.conf -g 'daemon off;' ;;
  # A later `-c` counts.
  nginx | nginx-debug | */nginx) shift && exec nginx -c /etc/nginx/hogwash.conf "$@" ;;
  *) cp /etc/nginx/hogwash.conf /etc/nginx/nginx.conf && persist /etc/nginx/nginx.conf && exec "$@" ;;
esac
