# home.yaml - what a job file can say, by the jobs of a small fleet. Copy it and keep what you need.
#
#   katydid check home.yaml              when each job runs, in plain words; needs no agent
#   katydid apply home.yaml --dry-run    what would change
#   katydid apply home.yaml --prune      also what would be deleted because the file no longer has it
#
# `katydid help job-file` lists all keys. Unknown keys are errors.
katydid: 1                    # how to read the file
namespace: main               # --prune looks no further than this

defaults:                     # for each job that does not say otherwise; no triggers and no commands
  zone: Europe/Berlin         # without one: UTC
  user: ops
  time_limit: 1h

jobs:
  backup:
    note: the only copy of the photos
    daily: "02:30"
    node: nas                 # without node and where: on any one machine
    run: [/usr/local/bin/backup, /srv]  # a program and its words; no shell looks at them
    time_limit: 4h
    retry: {times: 3, delay: 10m, growth: 2}
    catch_up: {run: last, within: 12h}  # the machine was off at 02:30: then when it is back
    group: disk               # the jobs of a group take turns

  upload:
    after: {job: backup, outcome: ok}
    node: nas
    shell: rsync -a /backup/ offsite:nas/ && date > ~/uploaded  # a line for /bin/sh
    env: {RSYNC_RSH: ssh -p 2222}       # every member can read a job: secrets belong in files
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
    spread: all               # on each of them
    directory: /var/lib/sensor
    shell: |
      set -e
      read-sensor >> readings
      tail -n 1 readings
    pause_after: 10           # failures in a row, until katydid resume

  clean-up:
    daily: "03:10"
    zone: local               # by the clock of each machine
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
    at: 2040-01-01T00:00      # once
    expires: 10m
    run: [/usr/local/bin/lights, all]
