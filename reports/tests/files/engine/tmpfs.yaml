#= forgets: /disk/file
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  forgets:
    <<: *box
    restart: on-failure
    network_mode: none
    tmpfs: /short
    volumes: [{ type: tmpfs, target: /long }, /disk]
    command:
      - sh
      - -c
      - |
        if [ -e /disk/file ]; then echo = $$(find /disk /short /long -mindepth 1); exit; fi
        mkdir /long/folder && touch /short/file /long/folder/file /disk/file
        exit 1
