import com.fasterxml.jackson.databind.JsonNode;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;

/**
 * Threads on one session that lock a new key in every cycle, or sometimes a hot key that they all share. The keys follow
 * {@code key_name} in coordinator/workloads.py.
 */
final class KeysWorkload {
    private final CuratorContender contender;

    KeysWorkload(CuratorContender contender) {
        this.contender = contender;
    }

    Object perform(JsonNode request) throws Exception {
        int tasks = request.path("tasks").asInt(1);
        int cycles = request.path("cycles").asInt(100);
        int hotKeys = request.path("hot_keys").asInt(0);
        int interval = request.path("hot_interval").asInt(10);
        boolean reusesKeys = request.path("reuses_keys").asBoolean(false);
        String parent = request.path("path").asText();
        CuratorFramework session = contender.session(0);
        GrantLog log = new GrantLog(1, 0);
        GrantLog[] hotLogs = new GrantLog[hotKeys];
        Arrays.setAll(hotLogs, index -> new GrantLog(tasks, tasks * cycles));
        long[] times = new long[tasks * cycles];
        CountDownLatch done = new CountDownLatch(tasks);
        long begin = System.nanoTime();
        for (int index = 0; index < tasks; index++) {
            int task = index;
            log.run(done, () -> {
                for (int cycle = 0; cycle < cycles; cycle++) {
                    int step = task + cycle;
                    int hot = hotKeys > 0 && step % interval == 0 ? step / interval % hotKeys : -1;
                    String key = hot >= 0 ? "hot-" + hot : "key-" + (task * cycles + (reusesKeys ? 0 : cycle));
                    long start = System.nanoTime();
                    InterProcessMutex mutex = new InterProcessMutex(session, parent + "/" + key);
                    mutex.acquire();
                    if (hot >= 0) {
                        hotLogs[hot].granted(task, -1, start);
                        hotLogs[hot].releases();
                    }
                    mutex.release();
                    times[task * cycles + cycle] = System.nanoTime() - start;
                }
            });
        }
        done.await();
        Map<String, Object> answer = log.answer(System.nanoTime() - begin, times);
        answer.put("overlaps", Arrays.stream(hotLogs).mapToInt(GrantLog::overlaps).sum());
        return answer;
    }
}
