#= inside: reaches store
#= outsider: finds no such name
#= outsider: doesn't reach its address
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  store: { <<: *box, networks: [back], command: nc -ll -p 7000 -e echo store }
  inside:
    <<: *box
    networks: [front, back]
    volumes: [networks:/signs]
    command:
      - sh
      - -c
      - |
        find() { nslookup -type=a store. 2>&1 | sed -n 's/^Address: \([0-9.]*\)$$/\1/p' | head -1; }
        until address=$$(find); said=$$(nc -w 2 $$address 7000 2>&1); [ "$$said" = store ]; do sleep 0.2; done
        echo = reaches $$said
        echo $$address >/signs/address
  outsider:
    <<: *box
    networks: [front]
    volumes: [networks:/signs]
    command:
      - sh
      - -c
      - |
        until [ -s /signs/address ]; do sleep 0.2; done
        nslookup -type=a store. 2>&1 | grep -q '^Address: [0-9.]*$$' || echo = finds no such name
        nc -w 2 $$(cat /signs/address) 7000 2>&1 | grep -qx store || echo "= doesn't reach its address"
volumes: { networks: }
networks: { front: { internal: true }, back: { internal: true } }
