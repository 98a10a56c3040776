#!/bin/sh
cd "$PGDATA" || exit
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db -keyout server.key -out server.crt
printf '%s\n' "ssl = on" "ssl_max_protocol_version = 'TLSv1.3'" >>postgresql.conf
