// The second baseline for `tools/bench starts`: clustered Quartz jobs that each start a command every second.
//
//   JDBC_URL=... Peer COUNT WARM_SECONDS COMMAND ARGUMENT...
//
// Prints a line when warm-up is over and the measured jobs start. katydid's runs do not overlap, but
// @DisallowConcurrentExecution is omitted, because it would cost Quartz more SQL statements under its global
// lock.
import java.io.*;
import java.sql.DriverManager;
import java.time.format.*;
import java.util.*;
import org.quartz.*;
import org.quartz.impl.StdSchedulerFactory;

public class Peer implements Job {
    static final DateTimeFormatter DUE = new DateTimeFormatterBuilder().appendInstant(3).toFormatter();
    // A batch acquires only triggers that are already due, and no more than there are free threads.
    static final String SETTINGS = """
        org.quartz.scheduler.instanceId=AUTO
        org.quartz.scheduler.batchTriggerAcquisitionMaxCount=50
        org.quartz.scheduler.batchTriggerAcquisitionFireAheadTimeWindow=0
        org.quartz.threadPool.threadCount=50
        org.quartz.jobStore.class=org.quartz.impl.jdbcjobstore.JobStoreTX
        org.quartz.jobStore.driverDelegateClass=org.quartz.impl.jdbcjobstore.PostgreSQLDelegate
        org.quartz.jobStore.isClustered=true
        org.quartz.jobStore.acquireTriggersWithinLock=true
        org.quartz.jobStore.dataSource=store
        org.quartz.dataSource.store.provider=hikaricp
        org.quartz.dataSource.store.driver=org.postgresql.Driver
        org.quartz.dataSource.store.maxConnections=54
        org.quartz.dataSource.store.URL=""";
    static List<String> command;

    public void execute(JobExecutionContext context) throws JobExecutionException {
        Date due = context.getScheduledFireTime();
        ProcessBuilder builder = new ProcessBuilder(command).inheritIO();
        builder.environment().put("KATYDID_DUE", DUE.format(due.toInstant()));
        try {
            Thread.sleep(Math.max(0, due.getTime() - System.currentTimeMillis())); // Quartz may be 2 ms early
            builder.start().waitFor();
        } catch (IOException | InterruptedException error) {
            throw new JobExecutionException(error);
        }
    }

    // Schedules the jobs and returns when the first is due. Late runs still execute, oldest first, with no
    // misfire handling.
    static void schedule(Scheduler scheduler, String group, int count) throws Exception {
        long firstMs = System.currentTimeMillis() + 1000 + 5 * count; // allow time to store the jobs
        var every = SimpleScheduleBuilder.repeatSecondlyForever().withMisfireHandlingInstructionIgnoreMisfires();
        Map<JobDetail, Set<? extends Trigger>> jobs = new HashMap<>();
        for (int i = 0; i < count; i++) {
            Date first = new Date(firstMs + i * 1000 / count);
            jobs.put(JobBuilder.newJob(Peer.class).withIdentity("tick-" + i, group).build(),
                     Set.of(TriggerBuilder.newTrigger().startAt(first).withSchedule(every).build()));
        }
        scheduler.scheduleJobs(jobs, false);
        Thread.sleep(Math.max(0, firstMs - System.currentTimeMillis()));
    }

    public static void main(String[] arguments) throws Exception {
        int count = Integer.parseInt(arguments[0]);
        command = List.of(arguments).subList(2, arguments.length);
        try (var tables = Job.class.getResourceAsStream("impl/jdbcjobstore/tables_postgres.sql");
             var connection = DriverManager.getConnection(System.getenv("JDBC_URL"))) {
            connection.createStatement().execute(new String(tables.readAllBytes()));
        }
        Properties settings = new Properties();
        settings.load(new StringReader(SETTINGS + System.getenv("JDBC_URL")));
        Scheduler scheduler = new StdSchedulerFactory(settings).getScheduler();
        try {
            scheduler.start();
            schedule(scheduler, "cold", count);
            Thread.sleep(1000 * Long.parseLong(arguments[1]));
            scheduler.clear(); // discard the backlog from JVM warm-up
            schedule(scheduler, "warm", count);
            System.out.println("going");
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1); // otherwise Quartz's threads keep the JVM alive
        }
    }
}
