#= reads: first / first / deep gone link
#= reads: 751
#= reads: first second / deep link moved
#= writes: answer
x-box: &box { image: localhost/box, x-hogwash: { image: ./box.tar }, stop_grace_period: 0s }
services:
  fills:
    <<: *box
    network_mode: none
    volumes: [files:/out]
    command: sh -c 'cd /out; mkdir -p deep/er; echo first >deep/er/file; ln -s deep/er/file link; touch gone; chmod 751 /out'
  writes:
    <<: *box
    network_mode: none
    volumes: [files:/srv/files]
    command:
      - sh
      - -c
      - |
        cd /srv/files
        until [ -e seen ]; do sleep 0.2; done
        rm seen gone; echo second >>deep/er/file; touch new; mv new moved
        until [ -s answer ]; do sleep 0.2; done
        echo = $$(cat answer)
  reads:
    <<: *box
    network_mode: none
    depends_on: { fills: { condition: service_completed_successfully } }
    volumes: [files:/in]
    command:
      - sh
      - -c
      - |
        echo = $$(cat /in/deep/er/file) / $$(cat /in/link) / $$(ls /in)
        echo = $$(stat -c %a /in)
        touch /in/seen
        until [ -e /in/moved ]; do sleep 0.2; done
        echo = $$(cat /in/link) / $$(ls /in)
        echo answer >/in/answer
volumes: { files: }
