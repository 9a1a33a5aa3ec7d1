import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.concurrent.BlockingDeque;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;

/**
 * Locks a new key for each arrival of a fixed schedule. See PROTOCOL.md.
 *
 * <p>A call blocks its thread, so a fixed number of threads serve the arrivals. They take the newest first, because an
 * overloaded FIFO queue would pass Curator only calls that are about to time out. All times are in nanoseconds.
 */
final class ArrivalsWorkload {
    private final CuratorFramework session;
    private final String parent;
    private final Thread[] workers;
    private final double rate;
    private final long duration;
    private final long ramp;
    private final long timeout;
    private final long bucket;
    private final long begin = System.nanoTime();
    private final BlockingDeque<Long> pending = new LinkedBlockingDeque<>();
    private final int[] waitCounts;
    private int arrivals;
    private int failures;
    private long longestLag;

    ArrivalsWorkload(CuratorFramework session, JsonNode request) {
        this.session = session;
        parent = request.path("path").asText();
        workers = new Thread[request.path("tasks").asInt()];
        JsonNode schedule = request.path("schedule");
        rate = schedule.path("rate").asDouble();
        duration = (long) (schedule.path("seconds").asDouble() * 1e9);
        ramp = (long) (schedule.path("ramp_seconds").asDouble() * 1e9);
        timeout = (long) (schedule.path("timeout_seconds").asDouble() * 1e9);
        bucket = schedule.path("bucket_us").asLong() * 1000;
        waitCounts = new int[(int) (timeout / bucket) + 1];
    }

    Object perform() throws InterruptedException {
        for (int index = 0; index < workers.length; index++) {
            workers[index] = new Thread(this::work);
            workers[index].start();
        }
        for (long number = 0; elapsed() < duration; number++) {
            while (age(number) < 0) {
                Thread.sleep(1);
            }
            record(number, lag -> {
                arrivals++;
                longestLag = Math.max(longestLag, lag);
            });
            pending.addLast(number);
            for (Long oldest = pending.peekFirst(); oldest != null && age(oldest) >= timeout; oldest = pending.peekFirst()) {
                pending.remove(oldest);
            }
        }
        for (Thread worker : workers) {
            worker.join();
        }
        return Map.of(
                "tally",
                Map.of("arrivals", arrivals, "failures", failures, "longest_lag_ns", longestLag, "wait_counts", waitCounts));
    }

    private void work() {
        try {
            while (elapsed() < duration) {
                Long number = pending.pollLast(duration - elapsed(), TimeUnit.NANOSECONDS);
                if (number != null) {
                    call(number);
                }
            }
        } catch (InterruptedException interruption) {
            Thread.currentThread().interrupt();
        }
    }

    private void call(long number) {
        InterProcessMutex mutex = new InterProcessMutex(session, parent + "/key-" + number);
        long remaining = timeout - age(number);
        try {
            if (remaining > 0 && mutex.acquire(remaining, TimeUnit.NANOSECONDS)) {
                record(number, wait -> waitCounts[(int) (wait / bucket)]++);
                mutex.release();
            }
        } catch (Exception error) {
            record(number, wait -> failures++);
        }
    }

    private synchronized void record(long number, LongConsumer update) {
        long now = elapsed();
        long wait = age(number);
        if (now >= ramp && now < duration && wait < timeout) {
            update.accept(wait);
        }
    }

    private long elapsed() {
        return System.nanoTime() - begin;
    }

    /** The time since a call was due. */
    private long age(long number) {
        return elapsed() - (long) (number / rate * 1e9);
    }
}
