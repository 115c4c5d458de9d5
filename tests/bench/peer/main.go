// The baseline for `tools/bench starts`: robfig/cron jobs that each start a command every second.
//
//	peer COUNT COMMAND ARGUMENT...
//
// Like katydid by default, it skips a run if the previous one is still running.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"

	"github.com/robfig/cron/v3"
)

func main() {
	count, err := strconv.Atoi(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "usage: peer COUNT COMMAND ARGUMENT...")
		os.Exit(2)
	}
	schedule := cron.New(cron.WithChain(cron.SkipIfStillRunning(cron.DiscardLogger)))
	for i := 0; i < count; i++ {
		schedule.AddFunc("@every 1s", func() {
			if err := exec.Command(os.Args[2], os.Args[3:]...).Run(); err != nil {
				fmt.Fprintln(os.Stderr, err)
			}
		})
	}
	schedule.Run()
}
