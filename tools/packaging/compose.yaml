# A fleet of three on one machine (docs/guides/image.md). Node one founds it, and leaves a token for the other two.
x-node: &node
  image: ${KATYDID_IMAGE:-localhost/katydid}
  restart: unless-stopped

services:
  one:
    <<: *node
    hostname: one
    volumes: ["one:/var/lib/katydid", "keys:/keys", "invite:/invite"]
    entrypoint:
      - sh
      - -ec
      - |
        test -e /var/lib/katydid/runner/pin || katydid init --default-user job
        (umask 077; until test -s /invite/token; do sleep 1; katydid invite --uses 2 > /invite/token || true; done) &
        exec katydid agent --http 5280 --seed two --seed three
  two:
    <<: *node
    hostname: two
    volumes: ["two:/var/lib/katydid", "invite:/invite:ro"]
    command: [--join, /invite/token, --at, one, --seed, one, --seed, three]
  three:
    <<: *node
    hostname: three
    volumes: ["three:/var/lib/katydid", "invite:/invite:ro"]
    command: [--join, /invite/token, --at, one, --seed, one, --seed, two]

volumes:
  one:
  two:
  three:
  keys:
  invite:
