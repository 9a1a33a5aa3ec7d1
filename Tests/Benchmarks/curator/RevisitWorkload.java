import com.fasterxml.jackson.databind.JsonNode;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;

/** Takes each of several free locks once, pauses, and starts again, so that every lock is idle between its uses. */
final class RevisitWorkload {
    private RevisitWorkload() {}

    static Object perform(CuratorContender contender, JsonNode request) throws Exception {
        InterProcessMutex[] mutexes = new InterProcessMutex[request.path("locks").asInt(1)];
        for (int number = 0; number < mutexes.length; number++) {
            mutexes[number] = contender.lock(request.path("path").asText() + "-" + number, 0);
            mutexes[number].acquire();
            mutexes[number].release();
        }
        long[] times = new long[mutexes.length * request.path("cycles").asInt(1)];
        long begin = System.nanoTime();
        for (int index = 0; index < times.length; index++) {
            if (index % mutexes.length == 0) {
                Thread.sleep(request.path("pause_ms").asLong(0));
            }
            long start = System.nanoTime();
            mutexes[index % mutexes.length].acquire();
            mutexes[index % mutexes.length].release();
            times[index] = System.nanoTime() - start;
        }
        return new GrantLog(1, times.length).answer(System.nanoTime() - begin, times);
    }
}
