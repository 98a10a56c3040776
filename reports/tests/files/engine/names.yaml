#= asks: a running service resolves
#= asks: an alias of two services has 2 addresses
#= asks: a stopped service doesn't resolve
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  ends:
    <<: *box
    volumes: [names:/signs]
    command: sh -c 'until [ -e /signs/seen ]; do sleep 0.2; done'
  blue: { <<: *box, command: sleep 600, networks: { default: { aliases: [both] } } }
  green: { <<: *box, command: sleep 600, networks: { default: { aliases: [both] } } }
  asks:
    <<: *box
    depends_on: [ends, blue, green]
    volumes: [names:/signs]
    command:
      - sh
      - -c
      - |
        count() { nslookup -type=a $$1. 2>&1 | grep -c '^Address: [0-9.]*$$'; }
        until [ $$(count ends) = 1 ]; do sleep 0.2; done
        echo "= a running service resolves"
        until [ $$(count both) = 2 ]; do sleep 0.2; done
        echo "= an alias of two services has 2 addresses"
        touch /signs/seen
        until [ $$(count ends) = 0 ]; do sleep 0.5; done
        echo "= a stopped service doesn't resolve"
volumes: { names: }
networks: { default: { internal: true } }
