import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.zookeeper.KeeperException;

/** Threads on one session that each compute the results of their own keys once, under a mutex. */
final class OnceWorkload {
    private final CuratorFramework session;
    private final String parent;
    private final int tasks;
    private final int count;

    OnceWorkload(CuratorFramework session, JsonNode request) {
        this.session = session;
        parent = request.path("path").asText();
        tasks = request.path("tasks").asInt(1);
        count = tasks * request.path("cycles").asInt(1);
    }

    Object perform(boolean isCached) throws Exception {
        Object response = callAll((byte) 1);
        return isCached ? callAll((byte) 2) : response;
    }

    /** Only the calls that return the first result count as grants. */
    private Object callAll(byte result) throws Exception {
        GrantLog log = new GrantLog(1, 0);
        AtomicInteger correct = new AtomicInteger();
        CountDownLatch done = new CountDownLatch(tasks);
        long begin = System.nanoTime();
        for (int index = 0; index < tasks; index++) {
            int task = index;
            log.run(done, () -> {
                for (int number = task; number < count; number += tasks) {
                    if (value(parent + "/key-" + number, result)[0] == 1) {
                        correct.incrementAndGet();
                    }
                }
            });
        }
        done.await();
        return Map.of("grants", correct.get(), "elapsed_ns", System.nanoTime() - begin);
    }

    private byte[] value(String path, byte result) throws Exception {
        // Without the sync, which the read follows immediately, a lagging server could return an invalidated result.
        session.getZookeeperClient().getZooKeeper().sync(path, (code, synced, context) -> {}, null);
        byte[] stored = read(path);
        if (stored != null) {
            return stored;
        }
        InterProcessMutex mutex = new InterProcessMutex(session, path + "/lock");
        mutex.acquire();
        try {
            stored = read(path);
            if (stored == null) {
                stored = new byte[] {result};
                session.create().forPath(path + "/result", stored);
            }
            return stored;
        } finally {
            mutex.release();
        }
    }

    private byte[] read(String path) throws Exception {
        try {
            return session.getData().forPath(path + "/result");
        } catch (KeeperException.NoNodeException missing) {
            return null;
        }
    }
}
