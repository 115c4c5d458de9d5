# first.yaml - a starter job file. Apply it with: katydid apply tools/examples/first.yaml
#
# Contains two periodic tasks with different intervals and durations, three jobs that depend on the first, a backup that is
# verified afterwards, a disk check that fails above a threshold, a log rotation on every node, and a cron schedule in a
# named time zone. The jobs write only below /tmp/katydid-first.
katydid: 1
defaults: {zone: Europe/Berlin}
jobs:
  task-1:
    every: 1m
    shell: "echo task 1 of $KATYDID_DUE on $KATYDID_NODE; sleep 5; echo done"
    note: every minute, takes five seconds

  compress:
    after: task-1
    shell: "echo compressed on $KATYDID_NODE"

  checksum:
    after: task-1
    shell: "echo summed on $KATYDID_NODE"

  publish:
    after: {jobs: [compress, checksum]}
    shell: "echo published on $KATYDID_NODE"
    note: runs once for each run of task-1, when both branches have succeeded

  task-2:
    every: 2m
    shell: "echo task 2 of $KATYDID_DUE on $KATYDID_NODE; sleep 3; echo done"
    note: every two minutes, takes three seconds

  backup-etc:
    every: 10m
    shell: |
      set -e
      directory=/tmp/katydid-first/backup
      mkdir -p "$directory"
      file=$directory/etc-$KATYDID_RUN.tar.gz
      tar -czf "$file" --ignore-failed-read -C / etc 2>/dev/null || [ $? = 1 ]
      members=$(tar -tzf "$file" | wc -l)
      echo "backup of /etc: $members members, $(wc -c <"$file") bytes, read back without an error"
      ls -t "$directory"/etc-*.tar.gz | tail -n +4 | xargs -r rm --
    time_limit: 5m
    retry: {times: 2, delay: 10s}
    note: the archive is read back before the run counts as ok; three are kept

  disk-space:
    every: 5m
    spread: all
    env: {LIMIT_PERCENT: "95"}
    shell: |
      used=$(df --output=pcent / | tail -n 1 | tr -dc 0-9)
      echo "the root file system is $used % full, the limit is $LIMIT_PERCENT %"
      [ "$used" -le "$LIMIT_PERCENT" ]
    note: fails above the threshold, so that `katydid runs --failed` shows it

  rotate-logs:
    every: 15m
    spread: all
    shell: |
      set -e
      directory=/tmp/katydid-first/log/$KATYDID_NODE
      mkdir -p "$directory"
      echo "$KATYDID_DUE rotated" >>"$directory/app.log"
      for old in 3 2 1; do
        [ ! -f "$directory/app.log.$old" ] || mv "$directory/app.log.$old" "$directory/app.log.$((old + 1))"
      done
      mv "$directory/app.log" "$directory/app.log.1"
      rm -f "$directory/app.log.4"
      echo "kept: $(ls "$directory" | tr '\n' ' ')"
    note: each node rotates its own files, also while it is cut off

  night-report:
    cron: "30 2 * * mon-fri"
    zone: America/New_York
    shell: "echo the week so far: $(date)"
    note: half past two in New York, whatever zone the node is in
