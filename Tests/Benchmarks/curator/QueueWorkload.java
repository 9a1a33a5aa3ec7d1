import com.fasterxml.jackson.databind.JsonNode;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;

/** Fills the queue of a read-write lock or a semaphore, and times how long its waiters take to pass. */
final class QueueWorkload {
    private static final int READER_CAPACITY = 1 << 20;

    private QueueWorkload() {}

    static Object perform(CuratorContender contender, JsonNode request) throws Exception {
        int waiters = request.path("waiters").asInt(1);
        int sessions = request.path("sessions").asInt(8);
        int permits = request.path("recipe").path("permits").asInt(0);
        boolean isSemaphore = permits > 0;
        int capacity = isSemaphore ? permits : READER_CAPACITY;
        String path = request.path("path").asText();
        AutoCloseable head = acquire(contender.session(0), path, permits, capacity);

        GrantLog log = new GrantLog(1, 0);
        CountDownLatch done = new CountDownLatch(waiters);
        AtomicInteger occupied = new AtomicInteger();
        AtomicInteger overlaps = new AtomicInteger();
        for (int number = 1; number <= waiters; number++) {
            CuratorFramework session = contender.session(number % sessions);
            int weight = !isSemaphore && number % 3 == 0 ? capacity : 1;
            log.run(done, () -> {
                AutoCloseable grant = acquire(session, path, permits, weight);
                if (occupied.addAndGet(weight) > capacity) {
                    overlaps.incrementAndGet();
                }
                occupied.addAndGet(-weight);
                grant.close();
            });
            if (number % 64 == 0 || number == waiters) {
                // The waiters of a semaphore queue for an inner mutex, which its holders have left.
                contender.awaitLength(isSemaphore ? path + "/locks" : path, isSemaphore ? number : number + 1);
            }
        }
        // The last waiters may still be listing the queue and setting their watches.
        for (int index = 0; index < 3 * sessions; index++) {
            contender.session(index % sessions).checkExists().forPath(path);
        }
        Thread.sleep(100 + waiters / 5);

        long begin = System.nanoTime();
        head.close();
        done.await();
        Map<String, Object> answer = log.answer(System.nanoTime() - begin, new long[0]);
        answer.put("grants", waiters);
        answer.put("overlaps", overlaps.get());
        return answer;
    }

    /** Takes {@code weight} permits, or without permits a read lock for the weight 1 and otherwise a write lock. */
    private static AutoCloseable acquire(CuratorFramework session, String path, int permits, int weight) throws Exception {
        if (permits > 0) {
            InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(session, path, permits);
            Collection<Lease> leases = semaphore.acquire(weight);
            return () -> semaphore.returnAll(leases);
        }
        InterProcessReadWriteLock both = new InterProcessReadWriteLock(session, path);
        InterProcessLock lock = weight == 1 ? both.readLock() : both.writeLock();
        lock.acquire();
        return lock::release;
    }
}
