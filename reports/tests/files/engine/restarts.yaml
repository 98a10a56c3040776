#= always: start
#= always: start
#= always: start
#= limited: start
#= limited: start
#= limited: start
#= never: start
#= succeeds: start
#= succeeds: start
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  always:
    <<: *box
    restart: always
    network_mode: none
    command: sh -c 'echo = start | tee -a /starts; [ $$(wc -l </starts) -lt 3 ] || sleep 600'
  limited: { <<: *box, network_mode: none, restart: "on-failure:2", command: sh -c 'echo = start; exit 1' }
  never: { <<: *box, network_mode: none, command: sh -c 'echo = start; exit 1' }
  succeeds:
    <<: *box
    restart: on-failure
    network_mode: none
    command: sh -c 'echo = start | tee -a /starts; [ $$(wc -l </starts) = 2 ]'
