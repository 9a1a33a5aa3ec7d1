import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMultiLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;

/** Threads on many sessions that lock new keys, optionally at a fixed total rate. */
final class FleetWorkload {
    static Object perform(CuratorContender contender, JsonNode request) throws Exception {
        int sessions = request.path("sessions").asInt(1);
        int tasks = request.path("tasks").asInt(1);
        int locks = request.path("locks").asInt(1);
        double rate = request.path("rate").asDouble(0);
        String parent = request.path("path").asText();
        contender.session(sessions - 1);
        GrantLog log = new GrantLog(1, 0);
        long[] times = new long[tasks * request.path("cycles").asInt(1)];
        CountDownLatch done = new CountDownLatch(tasks);
        // Starting the threads takes a large part of a short run, so the measurement begins when all are ready.
        AtomicLong begin = new AtomicLong();
        Phaser ready = new Phaser(tasks) {
            @Override
            protected boolean onAdvance(int phase, int parties) {
                begin.set(System.nanoTime());
                return true;
            }
        };
        for (int index = 0; index < tasks; index++) {
            int task = index;
            CuratorFramework session = contender.session(task % sessions);
            log.run(done, () -> {
                ready.arriveAndAwaitAdvance();
                for (int number = task; number < times.length; number += tasks) {
                    if (rate > 0) {
                        TimeUnit.NANOSECONDS.sleep(begin.get() + (long) (number / rate * 1e9) - System.nanoTime());
                    }
                    long start = System.nanoTime();
                    List<InterProcessLock> mutexes = new ArrayList<>();
                    for (int key = 0; key < locks; key++) {
                        mutexes.add(new InterProcessMutex(session, parent + "/key-" + number + "-" + key));
                    }
                    InterProcessLock lock = locks == 1 ? mutexes.get(0) : new InterProcessMultiLock(mutexes);
                    lock.acquire();
                    lock.release();
                    times[number] = System.nanoTime() - start;
                }
            });
        }
        done.await();
        return log.answer(System.nanoTime() - begin.get(), times);
    }
}
