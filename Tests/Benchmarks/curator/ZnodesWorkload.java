import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.api.BackgroundCallback;
import org.apache.zookeeper.Watcher;

/** Reads, writes, watches or lists the numbered children of a path. Callbacks keep {@code tasks} requests in flight. */
final class ZnodesWorkload {
    private static final int LISTINGS = 20;

    private final CuratorFramework session;
    private final String parent;
    private final String operation;
    private final int count;
    private final int tasks;
    private final byte[] data = new byte[100];
    private final CountDownLatch done;

    ZnodesWorkload(CuratorFramework session, JsonNode request) {
        this.session = session;
        parent = request.path("path").asText();
        operation = request.path("operation").asText();
        count = request.path("count").asInt(1);
        tasks = request.path("tasks").asInt(1);
        // A watched znode is done after both the response to its write and its event.
        done = new CountDownLatch(operation.equals("watches") ? 2 * count : count);
    }

    Object perform() throws Exception {
        long begin = System.nanoTime();
        if (operation.equals("listings")) {
            int listed = 0;
            for (int listing = 0; listing < LISTINGS; listing++) {
                listed += session.getChildren().forPath(parent).size();
            }
            return Map.of("grants", listed / LISTINGS, "elapsed_ns", (System.nanoTime() - begin) / LISTINGS);
        }
        for (int task = 0; task < tasks; task++) {
            send(task);
        }
        done.await();
        return Map.of("grants", count, "elapsed_ns", System.nanoTime() - begin);
    }

    private void send(int number) throws Exception {
        if (number >= count) {
            return;
        }
        String path = parent + "/" + number;
        BackgroundCallback next = (client, event) -> {
            // A failure leaves the count incomplete, so the round times out.
            if (event.getResultCode() == 0) {
                done.countDown();
                send(number + tasks);
            }
        };
        switch (operation) {
            case "reads":
                session.getData().inBackground(next).forPath(path);
                break;
            case "writes":
                session.setData().inBackground(next).forPath(path, data);
                break;
            default:
                session.getData().usingWatcher((Watcher) event -> done.countDown())
                        .inBackground((client, event) -> session.setData().inBackground(next).forPath(path, data))
                        .forPath(path);
        }
    }
}
