#= after-slow: finds its service ready
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  slow:
    <<: *box
    network_mode: none
    volumes: [health:/signs]
    command: sh -c 'sleep 3; touch /signs/ready; sleep 600'
    healthcheck: { test: "[ -e /signs/ready ]", interval: 1s, retries: 1, start_period: 60s }
  after-slow:
    <<: *box
    network_mode: none
    volumes: [health:/signs]
    depends_on: { slow: { condition: service_healthy } }
    command: sh -c '[ -e /signs/ready ] && echo = finds its service ready'
  # Its check would succeed after its last try.
  sick:
    <<: *box
    network_mode: none
    command: sleep 600
    healthcheck: { test: "echo >>/tries; [ $$(wc -l </tries) -gt 6 ]", interval: 1s, retries: 2 }
  after-sick:
    <<: *box
    network_mode: none
    depends_on: { sick: { condition: service_healthy } }
    command: echo = starts
  sluggish:
    <<: *box
    network_mode: none
    command: sleep 600
    healthcheck: { test: [CMD, sleep, "2"], interval: 1s, timeout: 1s, retries: 1 }
  after-sluggish:
    <<: *box
    network_mode: none
    depends_on: { sluggish: { condition: service_healthy } }
    command: echo = starts
volumes: { health: }
