# home.yaml - a tour of job-file features, using the jobs of a small fleet. Copy it and keep what you need.
#
#   katydid check home.yaml              explain when each job runs; needs no agent
#   katydid apply home.yaml --dry-run    show what would change
#   katydid apply home.yaml --prune      also delete jobs that are no longer in the file
#
# `katydid help job-file` lists all keys. Unknown keys are errors.
katydid: 1                    # version of the file format
namespace: main               # --prune deletes only jobs in this namespace

defaults:                     # apply to every job unless overridden; triggers and commands are not allowed here
  zone: Europe/Berlin         # the default is UTC
  user: ops
  time_limit: 1h

jobs:
  backup:
    note: the only copy of the photos
    daily: "02:30"
    node: nas                 # without `node` or `where`, the job runs on any one node
    run: [/usr/local/bin/backup, /srv]  # a program and its arguments, run without a shell
    time_limit: 4h
    retry: {times: 3, delay: 10m, growth: 2}
    catch_up: {run: last, within: 12h}  # if the node was off at 02:30, run when it is back
    group: disk               # jobs in the same group run one at a time

  upload:
    after: {job: backup, outcome: ok}
    node: nas
    shell: rsync -a /backup/ offsite:nas/ && date > ~/uploaded  # run by /bin/sh
    env: {RSYNC_RSH: ssh -p 2222}       # every node can read this, so keep secrets in files
    blackout: "0 8 * * mon-fri for 10h"

  certificates:
    weekly: mon,thu 04:00
    jitter: 30m
    user: root
    run: [certbot, renew, --quiet]

  scrub:
    cron: "0 3 1 * *"         # minute, hour, day, month, weekday
    node: nas
    user: root
    run: [btrfs, scrub, start, -B, /srv]
    time_limit: 12h
    ionice: idle
    group: disk

  sensor:
    every: 5m
    where: {role: sensor}     # katydid label pi1 role=sensor
    spread: all               # run on every matching node
    directory: /var/lib/sensor
    shell: |
      set -e
      read-sensor >> readings
      tail -n 1 readings
    pause_after: 10           # pause after 10 consecutive failures, until `katydid resume`

  clean-up:
    daily: "03:10"
    zone: local               # each node's own time zone
    spread: all
    run: [find, /var/tmp, -type, f, -mtime, "+30", -delete]

  scans:
    file: {path: /srv/scans, match: "*.pdf", quiet_for: 10s}
    node: nas
    run: [/usr/local/bin/file-away]

  deploy:
    event: deploy             # katydid emit deploy --data v42
    rolling: {batch: 1, wait: 1m}
    stdin: event
    run: [/usr/local/bin/deploy]

  new-year:
    at: 2040-01-01T00:00      # run once
    expires: 10m
    run: [/usr/local/bin/lights, all]
