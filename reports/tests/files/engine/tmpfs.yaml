#= forgets: /tmp/file
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  forgets:
    <<: *box
    restart: on-failure
    network_mode: none
    tmpfs: /short
    volumes: [{ type: tmpfs, target: /long }]
    command:
      - sh
      - -c
      - |
        if [ -e /tmp/file ]; then echo = $$(find /tmp /short /long -mindepth 1); exit; fi
        mkdir /long/folder && touch /short/file /long/folder/file /tmp/file
        exit 1
