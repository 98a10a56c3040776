#= deaf: outlives a stop signal that it doesn't handle
#= late: is asked to stop
#= patient: has saved
#= quits: gets SIGQUIT
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  quits:
    <<: *box
    network_mode: none
    stop_signal: SIGQUIT
    stop_grace_period: 10s
    command: sh -c 'trap "echo = gets SIGQUIT; exit" QUIT; trap "echo = gets SIGTERM; exit" TERM; sleep 600 & wait'
  late:
    <<: *box
    network_mode: none
    stop_grace_period: 2s
    command: sh -c 'trap "echo = is asked to stop; sleep 8; echo = has saved; exit" TERM; sleep 600 & wait'
  patient:
    image: localhost/box
    x-hogwash: { image: ./box.tar }
    network_mode: none
    volumes: [stops:/signs]
    command: sh -c 'trap "sleep 3; touch /signs/asked; echo = has saved; exit" TERM; sleep 600 & wait'
  deaf:
    <<: *box
    network_mode: none
    stop_grace_period: 20s
    volumes: [stops:/signs]
    command: [sh, -c, "until [ -e /signs/asked ]; do sleep 0.5; done; rm /signs/asked; echo \"= outlives a stop signal that it doesn't handle\""]
volumes: { stops: }
