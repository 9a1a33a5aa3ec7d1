import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;

/** Locks the first key of each call when it is due, while the coordinator causes a fault. See PROTOCOL.md. */
final class RecoveryWorkload {
    private static final int THREADS = 200;
    private final JsonNode request;

    RecoveryWorkload(JsonNode request) {
        this.request = request;
    }

    Object perform(CuratorContender contender) throws Exception {
        List<List<Double>> connections = new ArrayList<>();
        for (int index = 0; index < request.path("sessions").asInt(); index++) {
            List<Double> times = new CopyOnWriteArrayList<>();
            connections.add(times);
            contender.session(index).getConnectionStateListenable().addListener((client, state) -> {
                if (state.isConnected()) {
                    times.add(elapsed());
                }
            });
        }
        ExecutorService pool = Executors.newFixedThreadPool(THREADS);
        List<Future<Object>> futures = new ArrayList<>();
        for (JsonNode call : request.path("calls")) {
            String recipe = call.path("recipe").asText();
            String path = request.path("path").asText() + "/" + recipe + "/" + call.path("keys").path(0).asText();
            InterProcessMutex mutex = contender.lock(path, call.path("session").asInt());
            double due = call.path("due").asDouble();
            TimeUnit.MILLISECONDS.sleep((long) ((due - elapsed()) * 1e3));
            futures.add(pool.submit(() -> call(mutex, due, request.path("recipes").path(recipe))));
        }
        pool.shutdown();
        List<Object> outcomes = new ArrayList<>();
        for (Future<Object> future : futures) {
            outcomes.add(future.get());
        }
        return Map.of("outcomes", outcomes, "connections", connections);
    }

    private Object call(InterProcessMutex mutex, double due, JsonNode recipe) {
        long remaining = (long) ((due + recipe.path("timeout_seconds").asDouble() - elapsed()) * 1e3);
        try {
            if (remaining <= 0 || !mutex.acquire(remaining, TimeUnit.MILLISECONDS)) {
                return Map.of("end", elapsed(), "category", remaining <= 0 ? "no thread" : "timeout");
            }
            Thread.sleep((long) (recipe.path("body_seconds").asDouble() * 1e3));
            mutex.release();
            return Map.of("end", elapsed());
        } catch (Exception error) {
            return Map.of("end", elapsed(), "category", error.getClass().getSimpleName());
        }
    }

    private double elapsed() {
        return System.currentTimeMillis() / 1e3 - request.path("start").asDouble();
    }
}
